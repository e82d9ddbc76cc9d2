//go:build unix

package engines

import (
	"bytes"
	"crypto/md5"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/s3fence/s3fence/internal/engine"
)

// input writes the jobs' input to the folder in: n rows, in a CSV file for each day of 100. All
// rows and the size of every file depend on n. It returns the rows.
func (s *site) input(n int) (rows []string) {
	dir := filepath.Join(s.dir, "in")
	s.check(os.RemoveAll(dir))
	s.check(os.Mkdir(dir, 0o700))
	for id := range n {
		rows = append(rows, fmt.Sprintf("%d,%d,%s", id, id/100, strings.Repeat("x", n/100)))
	}
	for day := range n / 100 {
		text := "id,day,note\n" + strings.Join(rows[day*100:][:100], "\n") + "\n"
		s.check(os.WriteFile(filepath.Join(dir, fmt.Sprintf("%d.csv", day)), []byte(text), 0o600))
	}
	return rows
}

// wantRows reads each table under a prefix from the store, without s3fence. A table is a pattern
// of files, or a folder that has a program to read it.
func (s *site) wantRows(prefix string, tables, want []string) {
	s.Helper()
	for _, table := range tables {
		line := "duckdb -bail -csv -noheader -f read.sql"
		if table == "restic" {
			line = "sh read_restic.sh"
		} else if !strings.Contains(table, ".") {
			line = "python read_" + table + ".py"
		}
		s.run(line+" >rows", "TABLE=s3://"+bucket+"/"+prefix+table)
		rows, err := os.ReadFile(filepath.Join(s.dir, "rows"))
		s.check(err)
		if got := strings.Fields(string(rows)); !slices.Equal(got, want) {
			s.Fatalf("%s%s has %d rows, want the %d of the input: %.100q", prefix, table, len(got), len(want), rows)
		}
	}
}

// An object is what a reader of the store sees at a key.
type object struct {
	key     string // without the prefix
	headers string // without the guard's metadata
	size    int
	sum     string
	record  string // empty if it was written without the guard
	version string // changes at each write
}

// objects returns everything under a prefix, straight from the store.
func (s *site) objects(prefix string) (objects []object) {
	for _, key := range s.keys(prefix) {
		o, body := s.get(key)
		sum := md5.Sum(body)
		if o.Metadata[engine.MD5Key] == base64.StdEncoding.EncodeToString(sum[:]) { // it stands in for the ETag
			delete(o.Metadata, engine.MD5Key)
		}
		names := slices.DeleteFunc(slices.Sorted(maps.Keys(o.Metadata)), func(name string) bool { return strings.HasPrefix(name, "fence-") })
		objects = append(objects, object{
			key:     strings.TrimPrefix(key, prefix),
			headers: fmt.Sprint(aws.ToString(o.ContentType), " ", aws.ToString(o.ContentEncoding), names),
			size:    len(body),
			sum:     fmt.Sprintf("%.6x", sha256.Sum256(body)),
			record:  o.Metadata[engine.RecordKey],
			version: fmt.Sprint(aws.ToString(o.ETag), o.LastModified),
		})
	}
	return objects
}

// duplicate gives another prefix the same objects, without the guard.
func (s *site) duplicate(from, to string) {
	for _, key := range s.keys(from) {
		o, body := s.get(key)
		_, err := s.s3.PutObject(s.Context(), &s3.PutObjectInput{
			Bucket: new(bucket), Key: new(to + key[len(from):]), Body: bytes.NewReader(body), ContentType: o.ContentType, Metadata: o.Metadata,
		})
		s.check(err)
	}
}

// empty deletes the objects under the prefixes, without the guard.
func (s *site) empty(prefixes ...string) {
	for _, prefix := range prefixes {
		for _, key := range s.keys(prefix) {
			_, err := s.s3.DeleteObject(s.Context(), &s3.DeleteObjectInput{Bucket: new(bucket), Key: &key})
			s.check(err)
		}
	}
}

func (s *site) get(key string) (*s3.GetObjectOutput, []byte) {
	o, err := s.s3.GetObject(s.Context(), &s3.GetObjectInput{Bucket: new(bucket), Key: &key})
	s.check(err)
	defer o.Body.Close()
	body, err := io.ReadAll(o.Body)
	s.check(err)
	return o, body
}

func (s *site) keys(prefix string) (keys []string) {
	for pages := s3.NewListObjectsV2Paginator(s.s3, &s3.ListObjectsV2Input{Bucket: new(bucket), Prefix: &prefix}); pages.HasMorePages(); {
		page, err := pages.NextPage(s.Context())
		s.check(err)
		for _, o := range page.Contents {
			keys = append(keys, *o.Key)
		}
	}
	return keys
}

// uploads returns the keys of the unfinished multipart uploads under a prefix.
func (s *site) uploads(prefix string) (keys []string) {
	// MinIO takes a prefix for a whole key.
	list, err := s.s3.ListMultipartUploads(s.Context(), &s3.ListMultipartUploadsInput{Bucket: new(bucket)})
	s.check(err)
	for _, u := range list.Uploads {
		if key, ok := strings.CutPrefix(*u.Key, prefix); ok {
			keys = append(keys, key)
		}
	}
	return keys
}

var (
	random = regexp.MustCompile(`([0-9a-f]{2}/)?[0-9a-f]{64}|[0-9a-f]{8}(-?[0-9a-f]{4}){3}-?[0-9a-f]{12}`)
	// These hold times and random names.
	anySize = regexp.MustCompile(`_delta_log/|_SUCCESS|^restic/`)
	// Each JVM lists the encodings in a Parquet file's footer in its own order.
	anyBytes = regexp.MustCompile(`^parquet/.*\.snappy\.parquet$`)
)

// listing describes what is under a prefix, apart from what differs between two unguarded runs.
func (s *site) listing(prefix string) string {
	var lines []string
	for _, o := range s.objects(prefix) {
		if o.size > 0 && anySize.MatchString(o.key) {
			o.size, o.sum = -1, ""
		} else if anyBytes.MatchString(o.key) {
			o.sum = ""
		}
		lines = append(lines, fmt.Sprint(o.key, " ", o.headers, " ", o.size, " ", o.sum))
	}
	for _, key := range s.uploads(prefix) {
		lines = append(lines, key+" unfinished")
	}
	for i := range lines {
		lines[i] = random.ReplaceAllString(lines[i], "*")
	}
	slices.Sort(lines)
	return strings.Join(lines, "\n")
}

// wantGuarded fails if an object under the prefix was written around the guard since before.
func (s *site) wantGuarded(prefix string, before []object) {
	s.Helper()
	for _, o := range s.objects(prefix) {
		if o.record == "" && !slices.Contains(before, o) {
			s.Fatalf("%s%s was written around the guard", prefix, o.key)
		}
	}
}
