package realservers

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/s3fence/s3fence/guard/publish"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/internal/testhelp/tier"
)

// An editedFile has other content once its last byte has been read.
type editedFile struct {
	size   int64
	edited atomic.Bool
}

func (f *editedFile) ReadAt(p []byte, off int64) (int, error) {
	clear(p)
	if off == 0 && f.edited.Load() {
		p[0] = 1
	}
	if off+int64(len(p)) == f.size {
		f.edited.Store(true)
	}
	return len(p), nil
}

// Each adapter reads a body twice, and must not hide the read error or have it retried.
func TestPublishOfAnEditedFile(t *testing.T) {
	tier.Second(t)
	m := serverstest.SharedMinIO(t)
	for sdk, open := range sdks {
		store := open(t, m, newBucket(t, m))
		tok := share(t, store).take(t, 1)[0]
		p := publish.New(front.Guard(guardOn(store, &engine.Options{Backoff: func(int) time.Duration {
			t.Errorf("%s: a request was retried", sdk)
			return 0
		}})))
		for _, size := range []int64{100, 2 * engine.MinPart} {
			f := &editedFile{size: size}
			files := []publish.File{{Name: "a", Open: func() (engine.Body, func() error, error) { return engine.ReaderAt(f, size), nil, nil }}}
			dataset, o := fmt.Sprint(size), &publish.Options{WriteID: engine.WriteID{1}, PartSize: engine.MinPart}
			if _, err := p.Publish(t.Context(), tok, dataset, files, o); err == nil || !strings.Contains(err.Error(), `"a" changed`) {
				t.Fatalf("%s, %d bytes: %v", sdk, size, err)
			}
			if _, err := p.Publish(t.Context(), tok, dataset, files, o); err != nil {
				t.Fatalf("%s, %d bytes, repeated: %v", sdk, size, err)
			}
			set, err := p.Resolve(t.Context(), dataset, nil)
			if err := errors.Join(err, p.Download(t.Context(), set, t.TempDir(), nil)); err != nil {
				t.Errorf("%s, %d bytes: %v", sdk, size, err)
			}
		}
	}
}

// What a real store reports of sizes, ETags and checksums never makes a true repeat look like other content.
func TestRepeatedCopiesAndParts(t *testing.T) {
	tier.Second(t)
	m := serverstest.SharedMinIO(t)
	large := bytes.Repeat([]byte("a"), 6<<20)
	for sdk, open := range sdks {
		for _, sse := range []string{"", "AES256", "aws:kms"} {
			t.Run(sdk+","+sse, func(t *testing.T) {
				g := guardOn(open(t, m, newBucket(t, m)), nil)
				ctx, tok := t.Context(), own(t, g.Store(), 1)[0]
				o := engine.PutOptions{WriteID: engine.WriteID{1}, SSE: sse}
				must := func(_ any, err error) {
					t.Helper()
					if err != nil {
						t.Fatal(err)
					}
				}
				for key, content := range map[string][]byte{"source": large, "other": append(large[1:], 'b')} { // one PUT, whose ETag is an MD5
					must(g.Store().Put(ctx, key, engine.PutRequest{Condition: engine.IfAbsent(), Body: engine.Bytes(content), SSE: sse}))
				}
				for key, store := range map[string]engine.Store{"inside": nil, "across": g.Store()} {
					copyOf := func(source string) (engine.Result, error) {
						return g.Copy(ctx, tok, key, engine.CopyFrom{Key: source, Store: store}, &engine.CopyOptions{PutOptions: o})
					}
					must(copyOf("source"))
					must(copyOf("source"))
					provable := store != nil || sse != "aws:kms" // MinIO keeps no checksum of a server-side copy
					if _, err := copyOf("other"); provable && !errors.Is(err, engine.ErrReplayed) {
						t.Errorf("%s, from another source: %v", key, err)
					}
				}
				o.Stage = true
				for key, content := range map[string][]byte{"small": large[:100], "large": large} {
					upload := func(content []byte) func() (engine.Result, error) {
						p, err := g.NewParts(ctx, tok, key, &o)
						must(p, err)
						part, err := p.SendPart(ctx, 1, bytes.NewReader(content), int64(len(content)))
						must(part, err)
						return func() (engine.Result, error) { return p.Complete(ctx, []engine.Part{part}, nil) }
					}
					first, same, longer := upload(content), upload(content), upload(append([]byte("a"), content...))
					for _, complete := range []func() (engine.Result, error){first, first, same, same} {
						must(complete())
					}
					if _, err := longer(); !errors.Is(err, engine.ErrReplayed) {
						t.Errorf("%s parts of another size: %v", key, err)
					}
				}
			})
		}
	}
}
