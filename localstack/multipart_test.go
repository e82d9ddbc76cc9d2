package localstack

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
)

func mustCreate(t testing.TB, s engine.Store, key string, req engine.UploadRequest) engine.Upload {
	t.Helper()
	up, err := s.CreateUpload(t.Context(), key, req)
	if err != nil {
		t.Fatal(err)
	}
	return up
}

func mustSend(t testing.TB, s engine.Store, up engine.Upload, number int, body string) engine.Part {
	t.Helper()
	p, err := s.UploadPart(t.Context(), up, number, engine.Bytes([]byte(body)))
	if err != nil {
		t.Fatal(err)
	}
	return p
}

func mustComplete(t testing.TB, s engine.Store, up engine.Upload, c engine.Condition, parts ...engine.Part) string {
	t.Helper()
	res, err := s.CompleteUpload(t.Context(), up, engine.CompleteRequest{Condition: c, Parts: parts})
	if err != nil {
		t.Fatal(err)
	}
	return res.ETag
}

// zeros is a part of the minimum size, so it need not be the last.
var zeros = string(make([]byte, minPart))

// partBlob is the file of a part, wherever it is.
func partBlob(t testing.TB, l *Local, up engine.Upload, number int) string {
	t.Helper()
	for name := range texts(t, l, "SELECT blob FROM parts WHERE upload = ? AND number = ?", up.ID, number) {
		return name
	}
	t.Fatalf("no row for part %d", number)
	return ""
}

// The values are Python's: md5(md5(first) + md5(second)).
func TestMultipartETags(t *testing.T) {
	s := front.Unseal(open(t, t.TempDir(), &Options{MD5ETags: true}).Store("bucket"))
	for _, c := range []struct {
		parts []string
		want  string
	}{
		{[]string{zeros, "123456789"}, "4f71ea28b759fb81d89dfa86e3a269cb-2"},
		{[]string{"123456789"}, "5927c5d64d94a5786f90003aa26d0159-1"},
		{[]string{""}, "59adb24ef3cdbe0297f05b395827453f-1"},
	} {
		up := mustCreate(t, s, c.want, engine.UploadRequest{})
		var parts []engine.Part
		for i, body := range c.parts {
			parts = append(parts, mustSend(t, s, up, 2*i+1, body))
		}
		etag := mustComplete(t, s, up, engine.IfAbsent(), parts...)
		if o, body := mustRead(t, s, c.want); etag != c.want || o.ETag != c.want || body != strings.Join(c.parts, "") {
			t.Errorf("ETags are %q and %q, want %q", etag, o.ETag, c.want)
		}
	}

	// A Local can finish an upload that was begun with different options.
	dir := t.TempDir()
	unique, repeatable := open(t, dir, nil), open(t, dir, &Options{MD5ETags: true})
	up := mustCreate(t, front.Unseal(unique.Store("bucket")), "key", engine.UploadRequest{})
	p := mustSend(t, front.Unseal(unique.Store("bucket")), up, 1, "123456789")
	if len(p.ETag) != 2*etagBytes {
		t.Errorf("the part's ETag is %q, want a random one", p.ETag)
	}
	if etag := mustComplete(t, front.Unseal(repeatable.Store("bucket")), up, engine.IfAbsent(), p); etag != "5927c5d64d94a5786f90003aa26d0159-1" {
		t.Errorf("ETag is %q", etag)
	}
	up = mustCreate(t, front.Unseal(repeatable.Store("bucket")), "key", engine.UploadRequest{})
	p = mustSend(t, front.Unseal(repeatable.Store("bucket")), up, 1, "123456789")
	if etag := mustComplete(t, front.Unseal(unique.Store("bucket")), up, engine.IfMatch("5927c5d64d94a5786f90003aa26d0159-1"), p); len(etag) != 2*etagBytes {
		t.Errorf("ETag is %q, want a random one", etag)
	}
}

// The object's checksum uses the algorithm that its last write asked for.
func TestMultipartChecksum(t *testing.T) {
	s := front.Unseal(open(t, t.TempDir(), nil).Store("bucket"))
	headers := engine.Headers{ContentType: "text/plain", Metadata: map[string]string{"a": "1"}}
	c := engine.IfAbsent()
	for _, want := range []engine.Checksum{
		// The check values of the algorithms.
		{Algorithm: "CRC32", Value: "y/Q5Jg=="},
		{Algorithm: "CRC64NVME", Value: "rosUhgp5mIg="},
		{Algorithm: "CRC32C", Value: "4waSgw=="},
		{Value: "4waSgw=="},
	} {
		up := mustCreate(t, s, "key", engine.UploadRequest{Checksum: want.Algorithm, Headers: headers})
		up.Checksum = "" // as it is when it was found in a listing
		p := mustSend(t, s, up, 1, "123456789")
		want.Algorithm = cmp.Or(want.Algorithm, "CRC32C")
		c = engine.IfMatch(mustComplete(t, s, up, c, p))
		o, err := s.Head(t.Context(), "key", engine.HeadOptions{Checksum: true})
		if err != nil || p.Checksum != want || o.Checksum != want || !reflect.DeepEqual(o.Headers, headers) {
			t.Errorf("part %+v, object %+v, %v, want %+v", p, o, err, want)
		}
	}
	mustPut(t, s, "key", c, "")
	if o, err := s.Head(t.Context(), "key", engine.HeadOptions{Checksum: true}); err != nil || o.Checksum != checksum(0) {
		t.Errorf("checksum is %v, %v", o.Checksum, err)
	}
}

// A refused completion always leaves the upload as it was.
func TestMultipartRefusals(t *testing.T) {
	dir := t.TempDir()
	l := open(t, dir, nil)
	s := front.Unseal(l.Store("bucket"))
	up := mustCreate(t, s, "key", engine.UploadRequest{})
	one, small, last := mustSend(t, s, up, 1, zeros), mustSend(t, s, up, 2, "small"), mustSend(t, s, up, 10_000, "last")
	old := mustSend(t, s, up, 3, "old")
	mustSend(t, s, up, 3, "new")
	wrong := last
	wrong.Checksum.Value = "AAAAAA=="
	unsent := last
	unsent.Number = 4
	there := engine.CompleteRequest{Condition: engine.IfMatch("etag")}
	with := func(sum engine.Checksum, parts ...engine.Part) engine.CompleteRequest {
		return engine.CompleteRequest{Condition: engine.IfAbsent(), Parts: parts, Checksum: sum}
	}
	none := engine.Checksum{}
	for _, c := range []struct {
		name  string
		req   engine.CompleteRequest
		want  error
		words string
	}{
		{"no condition", engine.CompleteRequest{Parts: []engine.Part{one}}, engine.ErrRejected, "condition"},
		{"no parts", with(none), engine.ErrRejected, "without parts"},
		{"small in the middle", with(none, one, small, last), engine.ErrRejected, "part 2 has 5 bytes"},
		{"out of order", with(none, last, one), engine.ErrRejected, "part 1 after part 10000"},
		{"twice", with(none, one, one), engine.ErrRejected, "part 1 after part 1"},
		{"never sent", with(none, one, unsent), engine.ErrRejected, "part 4 was never sent"},
		{"sent again", with(none, one, old), engine.ErrRejected, "part 3 has ETag"},
		{"part's checksum", with(none, one, wrong), engine.ErrRejected, "part 10000: "},
		{"checksum", with(wrong.Checksum, one, last), engine.ErrRejected, "its CRC32C is"},
		{"checksum of no algorithm", with(engine.Checksum{Algorithm: "ADLER", Value: "x"}, one), engine.ErrRejected, "ADLER"},
		{"nothing to match", engine.CompleteRequest{Condition: there.Condition, Parts: []engine.Part{one}}, engine.ErrNotFound, "not found"},
	} {
		t.Run(c.name, func(t *testing.T) {
			_, err := s.CompleteUpload(t.Context(), up, c.req)
			if !errors.Is(err, c.want) || !strings.Contains(err.Error(), c.words) || !strings.Contains(err.Error(), s.URL("key")) {
				t.Errorf("got %v, want %v with %q", err, c.want, c.words)
			}
			if _, err := s.Head(t.Context(), "key", engine.HeadOptions{}); !errors.Is(err, engine.ErrNotFound) {
				t.Errorf("the refused completion made an object: %v", err)
			}
			if in := files(t, filepath.Join(dir, incomingDir)); len(in) > 0 {
				t.Errorf("left in incoming: %v", in)
			}
		})
	}
	etag := mustPut(t, s, "key", engine.IfAbsent(), "there")
	if _, err := s.CompleteUpload(t.Context(), up, with(none, one)); !errors.Is(err, engine.ErrPreconditionFailed) {
		t.Errorf("got %v, want precondition failed", err)
	}
	mustComplete(t, s, up, engine.IfMatch(etag), one, last)
	if o, body := mustRead(t, s, "key"); body != zeros+"last" || o.Size != minPart+4 {
		t.Errorf("%d bytes, size %d", len(body), o.Size)
	}
	// Nothing is left of the parts, used and unused, nor of the old object.
	if kept := files(t, filepath.Join(dir, blobsDir)); len(kept) != 1 {
		t.Errorf("%d bodies are kept, want 1", len(kept))
	}
	mustClose(t, l)
	checkTidy(t, dir)
}

func TestUploadRefusals(t *testing.T) {
	dir := t.TempDir()
	l := open(t, dir, nil)
	s := front.Unseal(l.Store("bucket"))
	for _, c := range []struct {
		name, bucket, key string
		req               engine.UploadRequest
		want              error
		words             string
	}{
		{"encryption", "bucket", "key", engine.UploadRequest{SSE: "rot13"}, engine.ErrRejected, "rot13"},
		{"encryption key", "bucket", "key", engine.UploadRequest{SSE: "AES256", SSEKMSKeyID: "key"}, engine.ErrRejected, "a KMS key requires"},
		{"checksum of parts only", "bucket", "key", engine.UploadRequest{Checksum: "SHA256"}, engine.ErrRejected, "SHA256"},
		{"tag not UTF-8", "bucket", "key", engine.UploadRequest{Tags: map[string]string{"a": "\xe9"}}, engine.ErrRejected, "UTF-8"},
		{"bad key", "bucket", "nul\x00byte", engine.UploadRequest{}, engine.ErrRejected, "NUL"},
		{"bad bucket", "Bucket", "key", engine.UploadRequest{}, engine.ErrNoBucket, "lower-case"},
	} {
		t.Run(c.name, func(t *testing.T) {
			if _, err := front.Unseal(l.Store(c.bucket)).CreateUpload(t.Context(), c.key, c.req); !errors.Is(err, c.want) || !strings.Contains(err.Error(), c.words) {
				t.Errorf("got %v, want %v with %q", err, c.want, c.words)
			}
		})
	}
	if ids := texts(t, l, "SELECT id FROM uploads"); len(ids) > 0 {
		t.Errorf("refused and begun: %v", ids)
	}

	up := mustCreate(t, s, "key", engine.UploadRequest{})
	etag := mustPut(t, s, "source", engine.IfAbsent(), "source")
	kept := mustSend(t, s, up, 1, "kept")
	send := func(s engine.Store, number int, body engine.Body) error {
		_, err := s.UploadPart(t.Context(), up, number, body)
		return err
	}
	copies := func(src engine.CopySource) error {
		_, err := s.CopyPart(t.Context(), up, 1, src)
		return err
	}
	unread := engine.ReaderAt(at{before: func(int64) error { t.Error("the body was read"); return io.ErrUnexpectedEOF }}, 1<<40)
	for _, c := range []struct {
		name  string
		err   error
		want  error
		words string
	}{
		{"part 0", send(s, 0, unread), engine.ErrRejected, "from 1 to 10000"},
		{"part 10001", send(s, 10_001, unread), engine.ErrRejected, "from 1 to 10000"},
		{"other bucket", send(front.Unseal(l.Store("bucket-2")), 1, unread), engine.ErrNoUpload, "no such multipart upload"},
		{"short body", send(s, 1, engine.ReaderAt(strings.NewReader("short"), 6)), engine.ErrRejected, "5 of 6 bytes"},
		{"abort in other bucket", front.Unseal(l.Store("bucket-2")).AbortUpload(t.Context(), up), engine.ErrNoUpload, ""},
		{"copy of nothing", copies(engine.CopySource{Key: "missing", ETag: etag}), engine.ErrNotFound, "missing"},
		{"copy of no key", copies(engine.CopySource{ETag: etag}), engine.ErrRejected, "empty"},
		{"copy of a version", copies(engine.CopySource{Key: "source", ETag: etag, VersionID: "v1"}), engine.ErrNotFound, "no versions"},
		{"copy of another", copies(engine.CopySource{Key: "source", ETag: "other"}), engine.ErrPreconditionFailed, etag},
		{"copy of whatever", copies(engine.CopySource{Key: "source"}), engine.ErrRejected, "expected ETag"},
		{"copy past the end", copies(engine.CopySource{Key: "source", ETag: etag, Offset: 2, Size: 5}), engine.ErrRejected, "6 bytes"},
		{"copy from past the end", copies(engine.CopySource{Key: "source", ETag: etag, Offset: 7, Size: 1}), engine.ErrRejected, "6 bytes"},
		{"copy from an offset", copies(engine.CopySource{Key: "source", ETag: etag, Offset: 1}), engine.ErrRejected, "6 bytes"},
		{"copy from before", copies(engine.CopySource{Key: "source", ETag: etag, Offset: -1, Size: 1}), engine.ErrRejected, "6 bytes"},
		{"copy of less than nothing", copies(engine.CopySource{Key: "source", ETag: etag, Size: -1}), engine.ErrRejected, "6 bytes"},
		{"copy of too much", copies(engine.CopySource{Key: "source", ETag: etag, Offset: 1, Size: 1<<63 - 1}), engine.ErrRejected, "6 bytes"},
	} {
		if !errors.Is(c.err, c.want) || !strings.Contains(c.err.Error(), c.words) {
			t.Errorf("%s: got %v, want %v with %q", c.name, c.err, c.want, c.words)
		}
	}
	if _, err := s.CopyPart(t.Context(), up, 2, engine.CopySource{Key: "source", ETag: etag, VersionID: "null", Offset: 1, Size: 5}); err != nil {
		t.Error(err)
	}
	mustComplete(t, s, up, engine.IfAbsent(), kept)
	if _, body := mustRead(t, s, "key"); body != "kept" {
		t.Errorf("body is %q", body)
	}
	mustClose(t, l)
	checkTidy(t, dir)
}

// A damaged part or source creates no object, and the part can be sent again.
func TestDamagedParts(t *testing.T) {
	for name, damage := range map[string]func(path string) error{
		"flipped byte": func(path string) error { return os.WriteFile(path, []byte("Body"), 0o600) },
		"cut":          func(path string) error { return os.Truncate(path, 3) },
		"longer":       func(path string) error { return os.Truncate(path, 5) },
		"gone":         os.Remove,
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			l := open(t, dir, nil)
			s := front.Unseal(l.Store("bucket"))
			etag := mustPut(t, s, "source", engine.IfAbsent(), "body")
			up := mustCreate(t, s, "key", engine.UploadRequest{})
			p := mustSend(t, s, up, 1, "body")
			for _, blob := range []string{blobOf(t, l, "source"), partBlob(t, l, up, 1)} {
				if err := damage(l.blobs.settled(blob)); err != nil {
					t.Fatal(err)
				}
			}
			_, complete := s.CompleteUpload(t.Context(), up, engine.CompleteRequest{Condition: engine.IfAbsent(), Parts: []engine.Part{p}})
			_, copied := s.CopyPart(t.Context(), up, 1, engine.CopySource{Key: "source", ETag: etag})
			for _, err := range []error{complete, copied} {
				if !errors.Is(err, engine.ErrRejected) || !strings.Contains(err.Error(), "damaged") {
					t.Errorf("got %v, want damage", err)
				}
			}
			if in := files(t, filepath.Join(dir, incomingDir)); len(in) > 0 {
				t.Errorf("left in incoming: %v", in)
			}
			mustComplete(t, s, up, engine.IfAbsent(), mustSend(t, s, up, 1, "again"))
			if _, body := mustRead(t, s, "key"); body != "again" {
				t.Errorf("body is %q", body)
			}
		})
	}
}

// A part may be replaced between reading its row and opening its file. The same bytes under the
// same ETag will do; anything else ends the completion.
func TestPartsReplacedDuringCompletion(t *testing.T) {
	for _, c := range []struct {
		name   string
		change func(t *testing.T, s engine.Store, up engine.Upload)
		want   error
	}{
		{"the same bytes", func(t *testing.T, s engine.Store, up engine.Upload) { mustSend(t, s, up, 1, "body") }, nil},
		{"other bytes", func(t *testing.T, s engine.Store, up engine.Upload) { mustSend(t, s, up, 1, "other") }, engine.ErrRejected},
		{"aborted", func(t *testing.T, s engine.Store, up engine.Upload) {
			if err := s.AbortUpload(t.Context(), up); err != nil {
				t.Error(err)
			}
		}, engine.ErrNoUpload},
	} {
		t.Run(c.name, func(t *testing.T) {
			l := open(t, t.TempDir(), &Options{MD5ETags: true})
			s := &store{l: l, bucket: "bucket"}
			up := mustCreate(t, s, "key", engine.UploadRequest{})
			want := []engine.Part{mustSend(t, s, up, 1, "body")}
			_, parts, err := s.completionNow(t.Context(), up, want)
			if err != nil {
				t.Fatal(err)
			}
			c.change(t, s, up)
			from := &joined{ctx: t.Context(), s: s, up: up, want: want, parts: parts}
			defer from.close()
			body, err := io.ReadAll(from)
			if !errors.Is(err, c.want) || err == nil && string(body) != "body" {
				t.Errorf("got %q, %v, want %v", body, err, c.want)
			}
		})
	}
}

// endAt is a context that ends after it has been checked n times.
type endAt struct {
	context.Context
	n      *atomic.Int64
	cancel context.CancelFunc
}

func (c endAt) Err() error {
	if c.n.Add(-1) == 0 {
		c.cancel()
	}
	return c.Context.Err()
}

// Wherever in a completion the context ends, nothing has changed.
func TestCancelledCompletion(t *testing.T) {
	dir := t.TempDir()
	l := open(t, dir, nil)
	s := front.Unseal(l.Store("bucket"))
	up := mustCreate(t, s, "key", engine.UploadRequest{})
	parts := []engine.Part{mustSend(t, s, up, 1, zeros), mustSend(t, s, up, 2, "last")}
	stops := 0
	for step := 1; ; step += 1 + step/4 {
		ctx, cancel := context.WithCancel(t.Context())
		var left atomic.Int64
		left.Store(int64(step))
		_, err := s.CompleteUpload(endAt{ctx, &left, cancel}, up, engine.CompleteRequest{Condition: engine.IfAbsent(), Parts: parts})
		cancel()
		if err == nil {
			break
		}
		stops++
		if !errors.Is(err, context.Canceled) || !errors.Is(err, engine.ErrNotSent) {
			t.Errorf("step %d: got %v, want context canceled and not sent", step, err)
		}
		if _, err := s.Head(t.Context(), "key", engine.HeadOptions{}); !errors.Is(err, engine.ErrNotFound) {
			t.Fatalf("step %d: the cancelled completion made an object: %v", step, err)
		}
		if in := files(t, filepath.Join(dir, incomingDir)); len(in) > 0 {
			t.Errorf("step %d: left in incoming: %v", step, in)
		}
	}
	if _, body := mustRead(t, s, "key"); body != zeros+"last" || stops < 8 {
		t.Errorf("%d bytes after %d stops", len(body), stops)
	}
	mustClose(t, l)
	checkTidy(t, dir)
}

// A COMMIT that fails leaves the outcome unknown, and the upload as it was if
// it turns out to have failed.
func TestFailedCommitOfCompletion(t *testing.T) {
	dir := t.TempDir()
	l := open(t, dir, nil)
	s := front.Unseal(l.Store("bucket"))
	up := mustCreate(t, s, "key", engine.UploadRequest{})
	p := mustSend(t, s, up, 1, "body")
	exec(t, l, `PRAGMA foreign_keys = ON;
		CREATE TABLE bad (n INTEGER REFERENCES scopes (scope) DEFERRABLE INITIALLY DEFERRED);
		CREATE TRIGGER spoil AFTER INSERT ON objects BEGIN INSERT INTO bad VALUES ('none'); END;`)
	_, err := s.CompleteUpload(t.Context(), up, engine.CompleteRequest{Condition: engine.IfAbsent(), Parts: []engine.Part{p}})
	if err == nil || isAnswer(err) {
		t.Fatalf("got %v, want an error of no kind", err)
	}
	exec(t, l, "DROP TRIGGER spoil; DROP TABLE bad")
	mustComplete(t, s, up, engine.IfAbsent(), p)
	mustClose(t, l)
	checkTidy(t, dir)
}

// A process's upload leftovers are kept or removed depending on whether its transaction was
// committed. A part that is kept can be used.
func TestUploadsOfTheDead(t *testing.T) {
	dir := t.TempDir()
	l := open(t, dir, nil)
	s := front.Unseal(l.Store("bucket"))
	up := mustCreate(t, s, "key", engine.UploadRequest{})
	parts := []engine.Part{mustSend(t, s, up, 1, zeros), mustSend(t, s, up, 2, "arriving")}

	// One part committed and not yet in its place, another never committed, a
	// completion that was still joining, and a part thrown away with its upload.
	const dead = "00000000deadbeef"
	var names []string
	for _, body := range []string{"arriving", "uncommitted", "half of th", "aborted"} {
		name := newBlobName(dead)
		if err := os.WriteFile(l.blobs.incoming(name), []byte(body), 0o600); err != nil {
			t.Fatal(err)
		}
		names = append(names, name)
	}
	own := partBlob(t, l, up, 2)
	if err := l.blobs.remove(own); err != nil {
		t.Fatal(err)
	}
	exec(t, l, "UPDATE parts SET blob = ? WHERE blob = ?", names[0], own)
	exec(t, l, "INSERT INTO garbage VALUES (?)", names[3])
	mustClose(t, l)

	checkTidy(t, dir)
	l = open(t, dir, nil)
	s = front.Unseal(l.Store("bucket"))
	mustComplete(t, s, up, engine.IfAbsent(), parts...)
	if _, body := mustRead(t, s, "key"); body != zeros+"arriving" {
		t.Errorf("%d bytes", len(body))
	}
	mustClose(t, l)
	checkTidy(t, dir)
}

// Open in another process spares a part and a completion in progress.
func TestSweepSparesParts(t *testing.T) {
	dir := t.TempDir()
	l := open(t, dir, nil)
	s := front.Unseal(l.Store("bucket"))
	up := mustCreate(t, s, "key", engine.UploadRequest{})
	body := at{bytes: []byte("slow"), before: func(int64) error {
		other, err := Open(dir, nil)
		if err != nil {
			return err
		}
		return other.Close()
	}}
	p, err := s.UploadPart(t.Context(), up, 1, engine.ReaderAt(body, 4))
	if err != nil {
		t.Fatal(err)
	}
	mustComplete(t, s, up, engine.IfAbsent(), p)
	if _, got := mustRead(t, s, "key"); got != "slow" {
		t.Errorf("body is %q", got)
	}
	mustClose(t, l)
	checkTidy(t, dir)
}

// More parts than a batch of garbage, and a body of many files.
func TestManyParts(t *testing.T) {
	dir := t.TempDir()
	l := open(t, dir, nil)
	s := front.Unseal(l.Store("bucket"))
	up := mustCreate(t, s, "key", engine.UploadRequest{})
	for number := range flushAt + 10 {
		mustSend(t, s, up, number+1, fmt.Sprint(number))
	}
	last := mustSend(t, s, up, maxParts, "last")
	mustComplete(t, s, up, engine.IfAbsent(), last)
	if kept := files(t, filepath.Join(dir, blobsDir)); len(kept) != 1 {
		t.Errorf("%d bodies are kept, want 1", len(kept))
	}
	if g := texts(t, l, "SELECT blob FROM garbage"); len(g) != 0 {
		t.Errorf("%d garbage rows stand", len(g))
	}
	up = mustCreate(t, s, "key-2", engine.UploadRequest{})
	o, _ := mustRead(t, s, "key")
	var parts []engine.Part
	for i := range 3 {
		parts = append(parts, mustSend(t, s, up, i+1, zeros))
	}
	p, err := s.CopyPart(t.Context(), up, 4, engine.CopySource{Key: "key", ETag: o.ETag})
	if err != nil {
		t.Fatal(err)
	}
	mustComplete(t, s, up, engine.IfAbsent(), append(parts, p)...)
	if _, body := mustRead(t, s, "key-2"); !bytes.Equal([]byte(body), append(make([]byte, 3*minPart), "last"...)) {
		t.Errorf("%d bytes", len(body))
	}
	mustClose(t, l)
	checkTidy(t, dir)
}

func TestConflictAsAWS(t *testing.T) {
	for asAWS, want := range map[bool]error{true: engine.ErrConflict, false: nil} {
		s := front.Unseal(open(t, t.TempDir(), &Options{ConflictAsAWS: asAWS}).Store("bucket"))
		if got, err := s.Settings(t.Context()); err != nil || got.CompletesAfterChange == asAWS {
			t.Errorf("as AWS %v: settings are %+v, %v", asAWS, got, err)
		}
		begin := func(key string) func(engine.Condition) error {
			up := mustCreate(t, s, key, engine.UploadRequest{})
			parts := []engine.Part{mustSend(t, s, up, 1, "upload")}
			return func(c engine.Condition) error {
				_, err := s.CompleteUpload(t.Context(), up, engine.CompleteRequest{Condition: c, Parts: parts})
				return err
			}
		}
		mustPut(t, s, "deleted", engine.IfAbsent(), "old")
		written, deleted, untouched := begin("written"), begin("deleted"), begin("untouched")
		etag := mustPut(t, s, "written", engine.IfAbsent(), "put")
		if err := s.Delete(t.Context(), "deleted"); err != nil {
			t.Fatal(err)
		}
		if err := written(engine.IfAbsent()); !errors.Is(err, engine.ErrPreconditionFailed) {
			t.Errorf("as AWS %v, a condition that fails: %v", asAWS, err)
		}
		for key, err := range map[string]error{"written": written(engine.IfMatch(etag)), "deleted": deleted(engine.IfAbsent())} {
			if !errors.Is(err, want) {
				t.Errorf("as AWS %v, %s: %v, want %v", asAWS, key, err, want)
			}
		}
		o, _ := mustRead(t, s, "written")
		if err := errors.Join(untouched(engine.IfAbsent()), begin("written")(engine.IfMatch(o.ETag))); err != nil {
			t.Errorf("as AWS %v: uploads that nothing overtook: %v", asAWS, err)
		}
	}
}
