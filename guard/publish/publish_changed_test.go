package publish_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"strings"
	"sync"
	"testing"

	"github.com/s3fence/s3fence/guard/publish"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/mems3"
)

// A changingFile calls change once, when its last byte has been read for the first time.
type changingFile struct {
	content []byte
	change  func()
	once    sync.Once
}

func (f *changingFile) ReadAt(p []byte, off int64) (int, error) {
	n, err := bytes.NewReader(f.content).ReadAt(p, off)
	if int(off)+n == len(f.content) {
		f.once.Do(f.change)
	}
	return n, err
}

func (f *changingFile) files() []publish.File {
	return []publish.File{{Name: "a", Open: func() (engine.Body, func() error, error) {
		return engine.ReaderAt(f, int64(len(f.content))), nil, nil
	}}}
}

// A previewingStore reads each body before it sends it, as the adapters do for a checksum. It reads
// the second half of a part first.
type previewingStore struct{ *mems3.Store }

func (s previewingStore) Put(ctx context.Context, key string, req engine.PutRequest) (engine.PutResult, error) {
	if _, err := io.Copy(io.Discard, req.Body.Reader()); err != nil {
		return engine.PutResult{}, errors.Join(engine.ErrNotSent, err)
	}
	return s.Store.Put(ctx, key, req)
}

func (s previewingStore) UploadPart(ctx context.Context, up engine.Upload, n int, body engine.Body) (engine.Part, error) {
	b := make([]byte, body.Size())
	half := len(b) / 2
	_, second := body.Reader().ReadAt(b[half:], int64(half))
	_, first := body.Reader().ReadAt(b[:half], 0)
	if err := errors.Join(first, second); err != nil {
		return engine.Part{}, err
	}
	return s.Store.UploadPart(ctx, up, n, engine.Bytes(b))
}

func wantChanged(t *testing.T, m *mems3.Store, err error) {
	t.Helper()
	if word, _ := engine.Explain(err); err == nil || word != engine.Unexplained || !strings.Contains(err.Error(), `"a" changed`) {
		t.Fatalf("got %v, want an error about the changed file", err)
	}
	if len(m.Written(publish.ManifestKey("ds"))) > 0 {
		t.Error("the set was committed")
	}
	for up := range m.Uploads(t.Context(), "") {
		t.Errorf("an upload of %s is left", up.Key)
	}
}

// The changed file is not stored, so the same publish can be repeated with any content.
func TestFileChangesAfterItsChecksum(t *testing.T) {
	for _, size := range []int{1, 1 << 20, 2 * engine.MinPart} {
		for i, at := range []int{0, size - 1} {
			for _, previews := range []bool{false, true} {
				m := mems3.New()
				p := newPublisher(newGuard(t, m))
				if previews {
					p = newPublisher(newGuard(t, previewingStore{m}))
				}
				f := &changingFile{content: make([]byte, size)}
				f.change = func() { f.content[at]++ }
				o := &publish.Options{WriteID: testWriteID, PartSize: engine.MinPart, SSE: "aws:kms"}
				_, err := p.Publish(t.Context(), token(t, 1), "ds", f.files(), o)
				wantChanged(t, m, err)
				f.content[at] = byte(i)
				set, err := p.Publish(t.Context(), token(t, 1), "ds", f.files(), o)
				if err != nil {
					t.Fatalf("%d bytes: %v", size, err)
				}
				if stored := m.Newest(set.Files[0].Key("ds")); stored.Checksum != set.Files[0].Checksum || !bytes.Equal(stored.Body, f.content) {
					t.Errorf("%d bytes: the stored file is not that of the manifest", size)
				}
			}
		}
	}
}

// A resumed publish compares the file with its object, which says nothing about an earlier checksum.
func TestFileChangesBackDuringAResumedPublish(t *testing.T) {
	m := mems3.New()
	p := newPublisher(newGuard(t, m))
	o := &publish.Options{WriteID: testWriteID}
	m.Before = func(op, key string) error {
		if op == "put" && key == publish.ManifestKey("ds") {
			return engine.ErrDenied
		}
		return nil
	}
	if _, err := p.Publish(t.Context(), token(t, 1), "ds", toPublish(bodies{"a": "one"}), o); !errors.Is(err, engine.ErrDenied) {
		t.Fatal(err)
	}
	m.Before = nil
	f := &changingFile{content: []byte("two")}
	f.change = func() { copy(f.content, "one") }
	_, err := p.Publish(t.Context(), token(t, 1), "ds", f.files(), o)
	wantChanged(t, m, err)
	mustPublish(t, newGuard(t, m), 1, bodies{"a": "one"}, o)
	wantSet(t, m, bodies{"a": "one"})
}

// A file may change once it is stored, and the next Open may then reuse its buffer.
func TestFileChangesAfterItsUpload(t *testing.T) {
	m := mems3.New()
	buffer := make([]byte, 3)
	m.After = func(string, string) error {
		clear(buffer)
		return nil
	}
	want := bodies{"a": "one", "b": "two"}
	files := toPublish(want)
	for i, f := range files {
		files[i].Open = func() (engine.Body, func() error, error) {
			copy(buffer, want[f.Name])
			return engine.Bytes(buffer), nil, nil
		}
	}
	if _, err := newPublisher(newGuard(t, m)).Publish(t.Context(), token(t, 1), "ds", files, &publish.Options{Concurrency: 1, SSE: "aws:kms"}); err != nil {
		t.Fatal(err)
	}
	wantSet(t, m, want)
}
