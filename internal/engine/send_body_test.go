package engine_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/mems3"
	"github.com/s3fence/s3fence/internal/testhelp/noise"
)

// upload is a way to hand over a body.
type uploadForm struct {
	name string
	put  func(g *engine.Guard, tok engine.Token, key string, b []byte, o *engine.PutOptions) (engine.Result, error)
}

func uploadForms(t *testing.T) []uploadForm {
	return []uploadForm{
		{"file", func(g *engine.Guard, tok engine.Token, key string, b []byte, o *engine.PutOptions) (engine.Result, error) {
			return g.Put(t.Context(), tok, key, engine.Bytes(b), o)
		}},
		{"stream", func(g *engine.Guard, tok engine.Token, key string, b []byte, o *engine.PutOptions) (engine.Result, error) {
			return g.PutStream(t.Context(), tok, key, iotest.HalfReader(bytes.NewReader(b)), o)
		}},
	}
}

// unstaging returns a store that completes an upload after a change, so that a stream goes directly to its key.
func unstaging() *mems3.Store {
	m := mems3.New()
	m.Bucket.CompletesAfterChange = true
	return m
}

func TestUploadInParts(t *testing.T) {
	sizes := []int{0, 1, 6*mib - 1, 6 * mib, 8*mib + 1, 8 * mib, 16 * mib, 24*mib + 3}
	if testing.Short() {
		sizes = sizes[:5]
	}
	for _, f := range uploadForms(t) {
		for _, size := range sizes {
			t.Run(fmt.Sprint(f.name, size), func(t *testing.T) {
				m := mems3.New() // MD5 ETags
				b := noise.Bytes(1, size)
				o := &engine.PutOptions{Headers: engine.Headers{ContentType: "text/x"}, Tags: map[string]string{"a": "b"}}
				res, err := f.put(newGuard(m), token(t, 5), "k", b, o)
				if err != nil || res.Outcome != engine.Created || res.Bytes != int64(size) || m.Body("k") != string(b) {
					t.Fatalf("%+v, %v", res, err)
				}
				first := res.ETag
				tags, err := m.Tags(t.Context(), "k", "")
				if obj := stand(t, m, "k"); obj.ContentType != "text/x" || err != nil || tags["a"] != "b" {
					t.Errorf("%+v, tags %v, %v", obj, tags, err)
				}
				// Identical content gets a new ETag if it is sent in parts.
				res, err = f.put(newGuard(m), token(t, 6), "k", b, o)

				if err != nil || res.Outcome != engine.Replaced || (res.ETag == first) != (size < 6*mib) || m.Body("k") != string(b) {
					t.Fatalf("again: %+v, %v", res, err)
				}
				_, err = f.put(newGuard(m), token(t, 5), "k", b, o)
				wantRefusal(t, err, engine.ErrStale)
				noUploads(t, m)
			})
		}
	}
}

// Case 13 for a body in parts.
func TestUploadSameBytes(t *testing.T) {
	for _, f := range uploadForms(t) {
		m := mems3.New()
		b := noise.Bytes(2, 17*mib)
		if _, err := f.put(newGuard(m), token(t, 5), "k", b, nil); err != nil {
			t.Fatal(err)
		}
		paused := false
		m.Before = func(op, _ string) error {
			if op == "complete" && !paused {
				paused = true
				if _, err := f.put(newGuard(m), token(t, 7), "k", b, nil); err != nil {
					t.Error(err)
				}
			}
			return nil
		}
		_, err := f.put(newGuard(m), token(t, 6), "k", b, nil)
		if r := wantRefusal(t, err, engine.ErrStale); r.Held.Number != 7 || r.MayHaveApplied {
			t.Errorf("%s: %+v", f.name, r)
		}
		noUploads(t, m)
	}
}

// The answers to a completion, and what becomes of the parts.
func TestUploadCompletion(t *testing.T) {
	b := noise.Bytes(3, 20*mib)
	for _, f := range uploadForms(t) {
		for _, tt := range []struct {
			name string
			hook func(m *mems3.Store)
			want func(res engine.Result, err error) bool
			all  bool // of the parts are sent again
		}{
			{"lost answer", func(m *mems3.Store) { m.After = once("complete", 1, errLost) },
				func(res engine.Result, err error) bool { return err == nil && res.Outcome == engine.AlreadyApplied }, false},
			{"lost request", func(m *mems3.Store) { m.Before = once("complete", 1, errLost) },
				func(res engine.Result, err error) bool { return err == nil && res.Outcome == engine.Created }, false},
			{"conflict", func(m *mems3.Store) { m.Before = once("complete", 1, engine.ErrConflict) },
				func(res engine.Result, err error) bool { return err == nil && res.Outcome == engine.Created }, false},
			{"conflict for ever", func(m *mems3.Store) { m.Before = always("complete", engine.ErrConflict) },
				func(_ engine.Result, err error) bool {
					return errors.Is(err, engine.ErrConflict) && engine.ReasonOf(err) == ""
				}, true}, // the parts are staged, and that can't be completed either
			{"overtaken by an older one", func(m *mems3.Store) {
				m.Before = func(op, _ string) error {
					if op == "complete" {
						m.Before = nil
						mustPut(t, newGuard(m), 4, "k", "four", nil)
					}
					return nil
				}
			}, func(res engine.Result, err error) bool {
				return err == nil && res.Outcome == engine.Replaced && res.Previous.Number == 4
			}, false},
			{"its upload gone", func(m *mems3.Store) { m.Before = once("complete", 1, engine.ErrNoUpload) },
				func(res engine.Result, err error) bool {
					if f.name == "stream" {
						return errors.Is(err, engine.ErrRejected) && strings.Contains(err.Error(), "run it again from the start")
					}
					return err == nil && res.Outcome == engine.Created
				}, true},
		} {
			t.Run(f.name+" "+tt.name, func(t *testing.T) {
				m := unstaging()
				parts := 0
				tt.hook(m)
				before := m.Before
				var mu sync.Mutex
				m.Before = func(op, key string) error {
					if op == "upload-part" {
						mu.Lock()
						parts++
						mu.Unlock()
					}
					if before != nil {
						return before(op, key)
					}
					return nil
				}
				res, err := f.put(newGuard(m), token(t, 5), "k", b, nil)
				if !tt.want(res, err) {
					t.Errorf("%+v, %v", res, err)
				}
				if err == nil && m.Body("k") != string(b) || err != nil && m.Body("k") != "(absent)" {
					t.Error("holds something else")
				}
				if again := parts > 4; again != (tt.all && f.name == "file") {
					t.Errorf("%d parts were sent", parts)
				}
				if !tt.all || tt.name == "conflict for ever" { // there, the store only said so
					noUploads(t, m)
				}
			})
		}
	}
}

// Case 5: the upload is aborted behind our back while another object exists at the key. Its
// existence proves nothing.
func TestUploadAbortedBehindOurBack(t *testing.T) {
	for _, tt := range []struct {
		name   string
		there  func(m *mems3.Store)
		reason engine.Reason
	}{
		{"theirs", func(m *mems3.Store) { m.Overwrite("k", "theirs", map[string]string{engine.RecordKey: "damaged"}) }, engine.ErrCorruptRecord},
		{"newer", func(m *mems3.Store) { mustPut(t, newGuard(m), 9, "k", "nine", nil) }, engine.ErrStale},
		{"nothing", func(*mems3.Store) {}, ""},
	} {
		m := mems3.New()
		m.Before = func(op, _ string) error {
			if op == "complete" {
				m.Before = nil
				for up := range m.Uploads(t.Context(), "") {
					if err := m.AbortUpload(t.Context(), up); err != nil {
						t.Error(err)
					}
				}
				tt.there(m)
			}
			return nil
		}
		b := noise.Bytes(4, 20*mib)
		res, err := newGuard(m).Put(t.Context(), token(t, 5), "k", engine.Bytes(b), nil)
		if tt.reason != "" {
			wantRefusal(t, err, tt.reason)
		} else if err != nil || res.Outcome != engine.Created || m.Body("k") != string(b) {
			t.Errorf("%s: %+v, %v", tt.name, res, err)
		}
		noUploads(t, m)
	}
}

// Where a refused completion ends the upload, a file is sent again.
func TestUploadForgotten(t *testing.T) {
	m := mems3.New()
	m.ForgetRefused = true
	m.Before = func(op, _ string) error {
		if op == "complete" {
			m.Before = nil
			mustPut(t, newGuard(m), 4, "k", "four", nil)
		}
		return nil
	}
	b := noise.Bytes(4, 20*mib)
	res, err := newGuard(m).Put(t.Context(), token(t, 5), "k", engine.Bytes(b), nil)
	if err != nil || res.Outcome != engine.Replaced || m.Body("k") != string(b) {
		t.Errorf("%+v, %v", res, err)
	}
	noUploads(t, m)
}

// An upload that is too late ends early, and leaves nothing behind.
func TestUploadDoomed(t *testing.T) {
	b := make([]byte, 300*mib)
	synctest.Test(t, func(t *testing.T) {
		for _, f := range uploadForms(t) {
			m := mems3.New()
			s := &counting{Store: m}
			s.each = func(n int) {
				time.Sleep(time.Second) // the check that runs beside the parts takes no time
				if n == 10 {
					mustPut(t, newGuard(m), 9, "k", "nine", nil)
				}
			}
			o := &engine.PutOptions{PartSize: engine.MinPart, Concurrency: 2}
			_, err := f.put(newGuard(s), token(t, 5), "k", b, o)
			if r := wantRefusal(t, err, engine.ErrStale); r.Held.Number != 9 {
				t.Errorf("%+v", r)
			}
			if len(s.parts) > 40 {
				t.Errorf("%s: %d of 60 parts were sent", f.name, len(s.parts))
			}
			noUploads(t, m)
		}
	})
}

// The stream of a refused write is not read.
func TestUploadStreamIsNotReadInVain(t *testing.T) {
	m := mems3.New()
	mustPut(t, newGuard(m), 9, "k", "nine", nil)
	_, err := newGuard(m).PutStream(t.Context(), token(t, 5), "k", iotest.ErrReader(errors.New("it was read")), nil)
	wantRefusal(t, err, engine.ErrStale)
}

func TestUploadBrokenBody(t *testing.T) {
	broken := errors.New("the pipe broke")
	for _, at := range []int{0, 3, 20 * mib} {
		for _, cause := range []error{broken, io.ErrUnexpectedEOF} {
			m := mems3.New()
			r := io.MultiReader(bytes.NewReader(noise.Bytes(6, at)), iotest.ErrReader(cause))
			_, err := newGuard(m).PutStream(t.Context(), token(t, 5), "k", r, nil)
			if !errors.Is(err, cause) || !errors.Is(err, engine.ErrRejected) || engine.ReasonOf(err) != "" {
				t.Errorf("%d: %v", at, err)
			}
			if m.Body("k") != "(absent)" {
				t.Errorf("%d: something was written", at)
			}
			noUploads(t, m)
		}
	}
	m := mems3.New()
	_, err := newGuard(m).Put(t.Context(), token(t, 5), "k", engine.ReaderAt(bytes.NewReader(noise.Bytes(7, 10*mib)), 30*mib), nil)
	if !errors.Is(err, engine.ErrRejected) || m.Body("k") != "(absent)" {
		t.Errorf("a file that became shorter: %v", err)
	}
	noUploads(t, m)
}

func TestUploadCanceled(t *testing.T) {
	for _, op := range []string{"create-upload", "upload-part", "complete"} {
		m := unstaging()
		ctx, cancel := context.WithCancel(t.Context())
		m.Before = func(o, _ string) error {
			if o == op {
				cancel()
				return ctx.Err()
			}
			return nil
		}
		_, err := newGuard(m).PutStream(ctx, token(t, 5), "k", bytes.NewReader(noise.Bytes(8, 20*mib)), nil)
		want := engine.Reason("")
		if op == "complete" {
			want = engine.ErrOutcomeUnknown
		}
		if !errors.Is(err, context.Canceled) || engine.ReasonOf(err) != want {
			t.Errorf("%s: %v", op, err)
		}
		noUploads(t, m)
	}
	// A read that hangs blocks nothing.
	r, w := io.Pipe()
	defer w.Close()
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
	defer cancel()
	m := mems3.New()
	if _, err := newGuard(m).PutStream(ctx, token(t, 5), "k", r, nil); !errors.Is(err, context.DeadlineExceeded) || engine.ReasonOf(err) != "" {
		t.Errorf("%v", err)
	}
}

// A stream of unknown length grows its parts.
func TestUploadGrows(t *testing.T) {
	if testing.Short() {
		t.Skip("left out: moves 10 GB through memory")
	}
	s := &counting{Store: unstaging()}
	const size = 903 * 6 * mib // the random parts have 5 to 6 MiB
	res, err := newGuard(s).PutStream(t.Context(), token(t, 5), "k", io.LimitReader(zeros{}, size), &engine.PutOptions{PartSize: engine.MinPart})
	if err != nil || res.Bytes != size {
		t.Fatalf("%+v, %v", res, err)
	}
	var total int64
	for n, p := range s.parts {
		total += p
		if last := n == len(s.parts)-1; !last && p < engine.MinPart || n >= 900 && !last && p != 2*s.parts[0] {
			t.Errorf("part %d has %d bytes", n+1, p)
		}
	}
	if n := len(s.parts); total != size || n < 902 {
		t.Errorf("%d bytes in %d parts", total, len(s.parts))
	}
}

// counting keeps the sizes of parts and throws the bytes away.
type counting struct {
	*mems3.Store
	each  func(n int)
	mu    sync.Mutex
	parts []int64
}

func (c *counting) UploadPart(_ context.Context, _ engine.Upload, n int, b engine.Body) (engine.Part, error) {
	if _, err := io.Copy(io.Discard, b.Reader()); err != nil {
		return engine.Part{}, err
	}
	if c.each != nil {
		c.each(n)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for len(c.parts) < n {
		c.parts = append(c.parts, 0)
	}
	c.parts[n-1] = b.Size()
	return engine.Part{Number: n, ETag: fmt.Sprint(n), Size: b.Size()}, nil
}

func (c *counting) CompleteUpload(context.Context, engine.Upload, engine.CompleteRequest) (engine.PutResult, error) {
	return engine.PutResult{ETag: `"x-904"`}, nil
}

// A store that does not honour the conditions of a completion gets none.
func TestUploadWhereMultipartIsUnsafe(t *testing.T) {
	m := mems3.New()
	o := engine.Options{Profile: passingWith(engine.Profile{Limits: []string{"multipart-if-match"}})}
	g, b := sharing(m, o), noise.Bytes(9, 20*mib)
	mustPut(t, g, 5, "k", string(b[:6*mib-1]), nil)
	m.Overwrite("theirs", "x", nil)
	for _, err := range []error{
		errorOf(g.Put(t.Context(), token(t, 6), "k", engine.Bytes(b[:6*mib]), nil)),
		errorOf(g.Put(t.Context(), token(t, 6), "k", engine.Bytes(b), &engine.PutOptions{DryRun: true})),
		errorOf(g.PutStream(t.Context(), token(t, 6), "s", bytes.NewReader(b), nil)),
		errorOf(owning(m, o).Adopt(t.Context(), ownerToken(t, 6), "theirs", nil)),
	} {
		if r := wantRefusal(t, err, engine.ErrStoreUnsafe); !strings.Contains(r.Detail, "multipart-if-match") {
			t.Errorf("%+v", r)
		}
	}
}

// sizing keeps the sizes of parts and never looks at their bytes.
type sizing struct{ counting }

func (s *sizing) UploadPart(_ context.Context, _ engine.Upload, n int, b engine.Body) (engine.Part, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for len(s.parts) < n {
		s.parts = append(s.parts, 0)
	}
	s.parts[n-1] = b.Size()
	return engine.Part{Number: n, ETag: fmt.Sprint(n), Size: b.Size()}, nil
}

// Case 26: the parts of a stream grow so that 5 TiB, the maximum object size, fits within the
// part limit, whatever size they begin with. The test observes the first 2,000 parts. Later
// ones would take GiBs of memory, so their sizes are calculated.
func TestUploadOfAllThatFits(t *testing.T) {
	const every, seen = 900, 2000
	for partSize, smallest := range map[int64]int64{engine.MinPart: engine.MinPart, engine.DefaultPartSize + 1: 6*mib + 1} {
		grown := func(n int) int64 { // the size of the n-th part, from 0
			size := smallest
			for range n / every {
				if size < engine.MaxSinglePart/2 {
					size *= 2
				}
			}
			return size
		}
		s := &sizing{counting{Store: unstaging()}}
		var size int64
		for n := range seen {
			size += grown(n)
		}
		g := sharing(s, engine.Options{Rand: fixedRandom(0)})
		res, err := g.PutStream(t.Context(), token(t, 5), "k", io.LimitReader(zeros{}, size), &engine.PutOptions{PartSize: partSize, Concurrency: 1, WriteID: engine.WriteID{1}})
		if err != nil || res.Bytes != size {
			t.Fatalf("%d: %+v, %v", partSize, res, err)
		}
		var total int64
		for n, p := range s.parts {
			total += p
			if want := grown(n); p != want {
				t.Fatalf("%d: part %d has %d bytes, want %d", partSize, n+1, p, want)
			}
		}
		if total != size || len(s.parts) < seen {
			t.Errorf("%d: %d bytes in %d parts, want %d", partSize, total, len(s.parts), size)
		}
		total = engine.MinPart
		for n := 1; n < engine.MaxParts; n++ {
			total += grown(n)
		}
		if total < engine.MaxObject || grown(engine.MaxParts) > engine.MaxSinglePart {
			t.Errorf("%d: all parts have %d bytes, the last %d", partSize, total, grown(engine.MaxParts))
		}
	}
}

// A file is cut into few enough parts from the start.
func TestUploadOfAllThatFitsIntoAFile(t *testing.T) {
	for _, size := range []int64{50 << 30, 100 << 30, engine.MaxObject - 1, engine.MaxObject} {
		for _, partSize := range []int64{0, engine.MinPart, engine.MaxSinglePart} {
			s := &sizing{counting{Store: mems3.New()}}
			res, err := newGuard(s).Put(t.Context(), token(t, 5), "k", engine.ReaderAt(nothing{}, size), &engine.PutOptions{PartSize: partSize})
			if err != nil {
				t.Fatalf("%d by %d: %+v, %v", size, partSize, res, err)
			}
			var total int64
			for i, p := range s.parts {
				total += p
				if last := i == len(s.parts)-1; p > engine.MaxSinglePart || !last && p < engine.MinPart {
					t.Errorf("%d by %d: part %d has %d bytes", size, partSize, i+1, p)
				}
			}
			if total != size || len(s.parts) > engine.MaxParts {
				t.Errorf("%d by %d: %d bytes in %d parts", size, partSize, total, len(s.parts))
			}
		}
	}
	_, err := newGuard(mems3.New()).Put(t.Context(), token(t, 5), "k", engine.ReaderAt(nothing{}, engine.MaxObject+1), nil)
	if !errors.Is(err, engine.ErrInvalid) {
		t.Errorf("more than an object takes: %v", err)
	}
}

// An empty stream is an empty object, however its end comes.
func TestUploadEmptyStream(t *testing.T) {
	for name, r := range map[string]io.Reader{
		"nothing":      bytes.NewReader(nil),
		"its end soon": iotest.DataErrReader(strings.NewReader("")),
		"empty reads":  io.MultiReader(&blank{n: 100}, strings.NewReader("")),
	} {
		m := mems3.New()
		res, err := newGuard(m).PutStream(t.Context(), token(t, 5), "k", r, nil)
		if err != nil || res.Outcome != engine.Created || res.Bytes != 0 || m.Body("k") != "" || stand(t, m, "k").Size != 0 {
			t.Errorf("%s: %+v, %v", name, res, err)
		}
		noUploads(t, m)
	}
}

// blank reads nothing n times, and then ends.
type blank struct{ n int }

func (b *blank) Read([]byte) (int, error) {
	if b.n--; b.n < 0 {
		return 0, io.EOF
	}
	return 0, nil
}

// Case 25: metadata that no header carries is refused before the stream is read and before any
// request to the store.
func TestUploadMetadata(t *testing.T) {
	for name, metadata := range map[string]map[string]string{
		"space":   {"a": " x"},
		"name":    {"é": "a"},
		"control": {"a": "x\ny"},
	} {
		for form, put := range map[string]func(g *engine.Guard, o *engine.PutOptions) error{
			"stream": func(g *engine.Guard, o *engine.PutOptions) error {
				_, err := g.PutStream(t.Context(), token(t, 5), "k", iotest.ErrReader(errors.New("it was read")), o)
				return err
			},
			"file": func(g *engine.Guard, o *engine.PutOptions) error {
				_, err := g.Put(t.Context(), token(t, 5), "k", engine.ReaderAt(nothing{}, 20*mib), o)
				return err
			},
		} {
			m := mems3.New()
			m.Before = func(op, _ string) error {
				t.Errorf("%s, %s: asked the store to %s", name, form, op)
				return nil
			}
			err := put(newGuard(m), &engine.PutOptions{Headers: engine.Headers{Metadata: metadata}})
			if !errors.Is(err, engine.ErrInvalid) || !strings.Contains(err.Error(), "metadata") {
				t.Errorf("%s, %s: %v", name, form, err)
			}
		}
	}
}

// An asked store records the checksum that each upload starts with, and rejects the uploads
// that refuse selects.
type asked struct {
	*mems3.Store
	refuse func(engine.UploadRequest) error

	mu   sync.Mutex
	sums []string
}

func (s *asked) CreateUpload(ctx context.Context, key string, req engine.UploadRequest) (engine.Upload, error) {
	s.mu.Lock()
	s.sums = append(s.sums, req.Checksum)
	s.mu.Unlock()
	if s.refuse != nil {
		if err := s.refuse(req); err != nil {
			return engine.Upload{}, err
		}
	}
	return s.Store.CreateUpload(ctx, key, req)
}

func TestUploadChecksum(t *testing.T) {
	b := noise.Bytes(4, 17*mib)
	withOne := func(err error) func(engine.UploadRequest) error {
		return func(req engine.UploadRequest) error {
			if req.Checksum != "" {
				return fmt.Errorf("%s: %w", req.Checksum, err)
			}
			return nil
		}
	}
	for _, tt := range []struct {
		name   string
		refuse func(engine.UploadRequest) error
		want   []string // of two uploads
		err    error
	}{
		{"taken", nil, []string{"CRC32C", "CRC32C"}, nil},
		{"unsupported", withOne(engine.ErrUnsupported), []string{"CRC32C", "", ""}, nil},
		{"rejected", withOne(engine.ErrRejected), []string{"CRC32C", "", ""}, nil},
		{"denied", withOne(engine.ErrDenied), []string{"CRC32C", "CRC32C"}, engine.ErrDenied},
		{"rejected without, too", func(engine.UploadRequest) error { return engine.ErrRejected }, []string{"CRC32C", "", "CRC32C", ""}, engine.ErrRejected},
	} {
		for _, f := range uploadForms(t) {
			m := &asked{Store: unstaging(), refuse: tt.refuse}
			g := newGuard(m)
			for _, key := range []string{"one", "two"} {
				if _, err := f.put(g, token(t, 5), key, b, nil); !errors.Is(err, tt.err) || err == nil && m.Body(key) != string(b) {
					t.Errorf("%s %s %s: %v", f.name, tt.name, key, err)
				}
			}
			if !slices.Equal(m.sums, tt.want) {
				t.Errorf("%s %s: uploads began with %q, want %q", f.name, tt.name, m.sums, tt.want)
			}
			noUploads(t, m.Store)
		}
	}
}

// MinIO copies no parts into an upload that has a checksum.
func TestAdoptionHasNoChecksum(t *testing.T) {
	m := &asked{Store: mems3.New()}
	if _, err := m.Put(t.Context(), "k", engine.PutRequest{Condition: engine.IfAbsent(), Body: engine.Bytes(noise.Bytes(5, 7*mib))}); err != nil {
		t.Fatal(err)
	}
	if _, err := newOwner(m).Adopt(t.Context(), ownerToken(t, 5), "k", nil); err != nil {
		t.Fatal(err)
	}
	if !slices.Equal(m.sums, []string{""}) {
		t.Errorf("uploads began with %q", m.sums)
	}
}
