package publish

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/engine"
)

// Limits of a published set. Its manifest is held in memory.
const (
	// MaxFiles is how many files a set may have.
	MaxFiles = 100_000
	// maxManifest is the largest manifest, in bytes.
	maxManifest = 32 << 20
)

// A Checksum has the fields Algorithm, such as CRC32C, and Value, in the base64 form of S3's headers.
type Checksum = engine.Checksum

// A SetFile is one file of a published set.
type SetFile struct {
	// Name is the path within the set, with slashes.
	Name string
	// Folder is the path segment below <dataset>/data/ that contains the file: the <number>-<write id> of
	// the publish that uploaded it.
	Folder string
	Size   int64
	// Checksum of the bytes, always CRC32C.
	Checksum    Checksum
	ContentType string
}

// ManifestKey returns the key of a dataset's manifest.
func ManifestKey(dataset string) string { return dataset + "/manifest.json" }

func dataPrefix(dataset string) string { return dataset + "/data/" }

// Key returns the key of the file.
func (f SetFile) Key(dataset string) string { return dataPrefix(dataset) + f.Folder + "/" + f.Name }

const numberDigits = 20

// setFolder returns the path segment under which a publish uploads its files.
func setFolder(number int64, id guard.WriteID) string {
	return fmt.Sprintf("%0*d-%s", numberDigits, number, id)
}

// parseFolder reads what setFolder writes.
func parseFolder(s string) (number int64, id guard.WriteID, err error) {
	digits, hex, _ := strings.Cut(s, "-")
	n, err := strconv.ParseUint(digits, 10, 63)
	switch {
	case err != nil:
		return 0, id, err
	case n == 0 || len(digits) != numberDigits:
		return 0, id, fmt.Errorf("%q is not a fencing number of %d digits", digits, numberDigits)
	}
	id, err = engine.ParseWriteID(hex)
	return int64(n), id, err
}

// DataKey returns the number and the write id in the key of a published file. ok is false
// for any other key.
func DataKey(key string) (number int64, id guard.WriteID, ok bool) {
	for rest := key; ; {
		at := strings.Index(rest, "/data/")
		if at < 0 {
			return 0, guard.WriteID{}, false
		}
		rest = rest[at+len("/data"):] // the slash may begin the next match
		if number, id, ok := inFolder(rest[1:]); ok {
			return number, id, true
		}
	}
}

// inFolder is DataKey for a path that begins with a segment from setFolder.
func inFolder(path string) (number int64, id guard.WriteID, ok bool) {
	folder, name, _ := strings.Cut(path, "/")
	number, id, err := parseFolder(folder)
	return number, id, err == nil && name != ""
}

// checkDataset returns an error for an invalid dataset name.
func checkDataset(dataset string) error {
	switch {
	case dataset == "":
		return invalid("the dataset has no name: it needs a prefix of its own, not just a bucket")
	case strings.HasPrefix(dataset, "/") || strings.HasSuffix(dataset, "/"):
		return invalid("dataset %q: leave out the slash at its start or end", dataset)
	case engine.IsOwn(ManifestKey(dataset)):
		return invalid("dataset %q: keys under %s are reserved for s3fence", dataset, engine.OwnPrefix)
	}
	return engine.CheckKey(ManifestKey(dataset))
}

// checkSet returns an error if files can't be a set: there are too many, or a name is
// invalid or conflicts with another.
func checkSet(dataset string, files []SetFile) error {
	if len(files) > MaxFiles {
		return invalid("the set has %d files; it may have at most %d", len(files), MaxFiles)
	}
	names := make(map[string]bool, len(files))
	for _, f := range files {
		switch {
		case !utf8.ValidString(f.Name):
			return invalid("the file name %q is not valid UTF-8", f.Name)
		case !fs.ValidPath(f.Name) || f.Name == ".":
			return invalid("%q can't be the name of a file: names are relative, with single slashes between parts that are not . or ..", f.Name)
		case names[f.Name]:
			return invalid("the file %q appears twice", f.Name)
		}
		if err := engine.CheckKey(f.Key(dataset)); err != nil {
			return fmt.Errorf("file %q: %w", f.Name, err)
		}
		names[f.Name] = true
	}
	for _, f := range files {
		for i, c := range f.Name {
			if c == '/' && names[f.Name[:i]] {
				return invalid("%q can't be a file and the directory of %q", f.Name[:i], f.Name)
			}
		}
	}
	return nil
}

// manifestJSON is the manifest format, as specified in docs/internals/protocol.md.
type manifestJSON struct {
	Format   int           `json:"s3fence_manifest"`
	Scope    string        `json:"scope"`
	Issuer   string        `json:"issuer"`
	Token    int64         `json:"token"`
	Sequence int64         `json:"sequence"`
	WriteID  string        `json:"write_id"`
	Files    []setFileJSON `json:"files"`
}

type setFileJSON struct {
	Name   string `json:"name"`
	Folder string `json:"folder"`
	Size   int64  `json:"size"`
	CRC32C string `json:"crc32c"`
	Type   string `json:"content_type,omitempty"`
}

const manifestFormat = 1

// formatManifest returns the text of a manifest of files, which are sorted by name.
func formatManifest(r guard.Record, files []SetFile) ([]byte, error) {
	m := manifestJSON{manifestFormat, r.Scope, r.Issuer.String(), r.Number, r.Sequence, r.WriteID.String(), make([]setFileJSON, len(files))}
	for i, f := range files {
		m.Files[i] = setFileJSON{f.Name, f.Folder, f.Size, f.Checksum.Value, f.ContentType}
	}
	b, err := json.Marshal(m)
	if err == nil && len(b) >= maxManifest {
		err = invalid("the manifest of %d files has %d bytes; it must have less than %d", len(files), len(b), maxManifest)
	}
	return append(b, '\n'), err
}

// check rejects writer fields that formatManifest would not have produced.
func (m manifestJSON) check() (err error) {
	r := guard.Record{Scope: m.Scope, Number: m.Token, Sequence: m.Sequence, State: guard.Live}
	if r.Issuer, err = engine.ParseIssuerID(m.Issuer); err != nil {
		return fmt.Errorf("issuer: %w", err)
	}
	if r.WriteID, err = engine.ParseWriteID(m.WriteID); err != nil {
		return fmt.Errorf("write id: %w", err)
	}
	_, err = engine.ParseRecord(r.String()) // validates the other fields
	return err
}

// parseManifest reads an untrusted manifest, and refuses one that a writer would not have written. It
// returns only the files: the object's fence record also identifies the writer, unless the object has
// since been adopted.
func parseManifest(dataset string, b []byte) ([]SetFile, error) {
	if !utf8.Valid(b) {
		return nil, errors.New("it is not UTF-8")
	}
	var m manifestJSON
	d := json.NewDecoder(bytes.NewReader(b))
	d.DisallowUnknownFields() // they might matter in an unknown format
	if err := d.Decode(&m); err != nil {
		return nil, err
	}
	if _, err := d.Token(); err != io.EOF {
		return nil, errors.New("it has trailing data")
	}
	if m.Format != manifestFormat {
		return nil, fmt.Errorf("its format is %d, not %d: a newer s3fence may read it", m.Format, manifestFormat)
	}
	if err := m.check(); err != nil {
		return nil, err
	}
	files := make([]SetFile, len(m.Files))
	for i, f := range m.Files {
		if _, _, err := parseFolder(f.Folder); err != nil {
			return nil, fmt.Errorf("file %q: folder %q: %w", f.Name, f.Folder, err)
		}
		sum, err := base64.StdEncoding.Strict().DecodeString(f.CRC32C)
		switch {
		case err != nil || len(sum) != crc32.Size || strings.ContainsAny(f.CRC32C, "\r\n"):
			return nil, fmt.Errorf("file %q: crc32c %q is not 4 bytes in base64", f.Name, f.CRC32C)
		case f.Size < 0 || f.Size > engine.MaxObject:
			return nil, fmt.Errorf("file %q: %d bytes", f.Name, f.Size)
		case i > 0 && f.Name <= m.Files[i-1].Name:
			return nil, fmt.Errorf("file %q is not sorted by name", f.Name)
		}
		files[i] = SetFile{f.Name, f.Folder, f.Size, Checksum{Algorithm: "CRC32C", Value: f.CRC32C}, f.Type}
	}
	return files, checkSet(dataset, files)
}
