package dirsync

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/state"
	"github.com/s3fence/s3fence/internal/store/s3text"
)

// Outcomes of a mirror besides those of uploads and downloads. Deletions have the outcome
// [engine.Removed].
const (
	// Unchanged means that the destination already has the file, so nothing was sent.
	Unchanged engine.Outcome = "unchanged"
	// Kept means that a file or object is missing from the source, but was not deleted. [Result.Why]
	// gives the reason. With [engine.ErrUnfenced] or [engine.ErrScopeMismatch], the mirror then fails. The others are
	// [engine.ErrPreconditionFailed] if it changed after it was listed, [ErrFolderMarker], [ErrSkipped] and [ErrTemporary].
	Kept engine.Outcome = "kept"
)

// Reasons for [Kept] that a mirror only reports.
var (
	// ErrFolderMarker is the reason for a folder marker whose directory the source lacks.
	ErrFolderMarker = errors.New("it is a folder marker")
	// ErrSkipped is the reason for an object at or below a name that exists in the source, but is not uploaded.
	ErrSkipped = errors.New("the source has a skipped link or file in its place")
	// ErrTemporary is the reason for a temporary file or directory that existed before a download began.
	ErrTemporary = errors.New("it belongs to a download that was killed or is still running")
)

// Errors that end a mirror before any deletion.
var (
	// ErrEmptySource means that Delete is set, but the source has no file that the rules include.
	ErrEmptySource = errors.New("the source is empty")
	// ErrTooManyDeletions means that there would be more than MaxDelete deletions.
	ErrTooManyDeletions = errors.New("too many deletions")
	// ErrNotDeleted means that not everything was sent, so nothing was deleted. It comes after the errors
	// for the files that were not sent.
	ErrNotDeleted = errors.New("nothing was deleted, since not everything was transferred")
)

// ErrOutdated means that a file changed just as its upload ended, so the object has the earlier content. The next run
// uploads the file again, unless SizeOnly is set and the size is the same. The error also matches [ErrChanged].
var ErrOutdated = errors.New("has the earlier bytes")

// A DeletionsError wraps [ErrTooManyDeletions] and adds the counts.
type DeletionsError struct {
	// Would is the number of deletions that the mirror needs, and Most is the limit.
	Would, Most int
}

// Error says how many deletions there would be.
func (e *DeletionsError) Error() string {
	return fmt.Sprintf("%v: %d, and the limit is %d; nothing was deleted", ErrTooManyDeletions, e.Would, e.Most)
}

// Unwrap returns ErrTooManyDeletions.
func (e *DeletionsError) Unwrap() error { return ErrTooManyDeletions }

// NoDeletions is a [SyncOptions.MaxDelete] that allows no deletions.
const NoDeletions = -1

// SyncOptions say what counts as unchanged, and what to delete. The zero value of each
// field means its default.
type SyncOptions struct {
	// Checksum compares the content of every file that has the same size as its object, ignoring what
	// Mirror has recorded. It reads the file and makes one request for the store's checksum, or none if
	// the ETag is the content's MD5. If the store keeps no checksum, SyncDown downloads the object.
	// Default: see [SyncUp] and [SyncDown].
	Checksum bool
	// SizeOnly compares only the sizes. Default: the content is compared too.
	SizeOnly bool
	// Mirror remembers which files and objects had identical content, so that unchanged files need not be
	// read. It must belong to this directory and bucket. Default: none.
	Mirror *state.Mirror
	// Delete removes from the destination whatever the source does not have, once everything has been
	// transferred without error. Deletions
	// are permanent. Files that Rules exclude are kept; see also [Rules.FromFile]. Default: nothing is
	// deleted.
	Delete bool
	// MaxDelete is how many deletions are allowed. If there would be more, nothing is
	// deleted. Default: any number. [NoDeletions] allows none.
	MaxDelete int
	// AllowEmptySource lets Delete delete everything if the source is empty. Default:
	// [ErrEmptySource], since the disk may not be mounted.
	AllowEmptySource bool
}

// validate refuses options and rules that no mirror can follow.
func (o SyncOptions) validate(rules Rules) error {
	if o.Checksum && o.SizeOnly {
		return fmt.Errorf("%w: Checksum and SizeOnly are mutually exclusive", engine.ErrInvalid)
	}
	return rules.checkLocal()
}

// tooMany returns an error if n deletions are too many.
func (o SyncOptions) tooMany(n int) error {
	if most := max(o.MaxDelete, 0); o.MaxDelete != 0 && n > most {
		return &DeletionsError{Would: n, Most: most}
	}
	return nil
}

// compared precedes the ETag in a Mirror's entries. An entry without it, from an earlier release, may
// be based on timestamps alone, and is ignored.
const compared = "="

// recalled compares a file and an ETag with the Mirror's entry for key. known is false if there is no
// usable entry.
func (o SyncOptions) recalled(key string, fsys fs.FS, file Entry, fingerprint func(fs.FileInfo) time.Time, etag string) (same, known bool) {
	if o.Mirror == nil || o.Checksum {
		return false, false
	}
	m, _ := o.Mirror.Recall(key)
	was, known := strings.CutPrefix(m.ETag, compared)
	return known && was == s3text.Unquote(etag) && m.Size == file.Size && m.Time.Equal(fingerprint(withInodeAt(fsys, file.Name, file.info))), known
}

func (o SyncOptions) remember(key string, size int64, fingerprint time.Time, etag string) {
	if o.Mirror != nil && etag != "" && !fingerprint.IsZero() {
		o.Mirror.Remember(key, state.Mirrored{Size: size, Time: fingerprint, ETag: compared + s3text.Unquote(etag)})
	}
}

// A listedObject is an object as it was listed.
type listedObject struct{ key, etag string }

// candidates are the objects to delete, at about fifty bytes each. For each key, it stores
// only what differs from the previous key.
type candidates struct {
	b    []byte
	last string
	n    int
}

func (c *candidates) add(l listedObject) {
	shared := 0
	for shared < min(len(c.last), len(l.key)) && c.last[shared] == l.key[shared] {
		shared++
	}
	c.b = binary.AppendUvarint(c.b, uint64(shared))
	for _, s := range []string{l.key[shared:], l.etag} {
		c.b = binary.AppendUvarint(c.b, uint64(len(s)))
		c.b = append(c.b, s...)
	}
	c.last = l.key
	c.n++
}

// all yields the candidates in the order in which they were added.
func (c *candidates) all(yield func(listedObject) bool) {
	b := c.b
	last := ""
	number := func() int {
		n, size := binary.Uvarint(b)
		b = b[size:]
		return int(n)
	}
	text := func() string {
		n := number()
		s := string(b[:n])
		b = b[n:]
		return s
	}
	for len(b) > 0 {
		shared := number()
		last = last[:shared] + text()
		if !yield(listedObject{last, text()}) {
			return
		}
	}
}
