package gateway_test

import (
	"context"
	"fmt"
	"iter"
	"log/slog"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/gateway"
)

// A panickingStore panics, while it is armed, in a HEAD of the key "bad", a read of tags and an abort.
// Its listings have no metadata.
type panickingStore struct {
	engine.Store
	armed atomic.Bool
}

func (s *panickingStore) bug() {
	if s.armed.Load() {
		panic("a bug")
	}
}

func (s *panickingStore) Head(ctx context.Context, key string, o engine.HeadOptions) (engine.Object, error) {
	if key == "bad" {
		s.bug()
	}
	return s.Store.Head(ctx, key, o)
}

func (s *panickingStore) Tags(ctx context.Context, key, version string) (map[string]string, error) {
	s.bug()
	return s.Store.Tags(ctx, key, version)
}

func (s *panickingStore) AbortUpload(ctx context.Context, up engine.Upload) error {
	s.bug()
	return s.Store.AbortUpload(ctx, up)
}

func (s *panickingStore) List(ctx context.Context, o engine.ListOptions) iter.Seq2[engine.Listed, error] {
	return func(yield func(engine.Listed, error) bool) {
		for l, err := range s.Store.List(ctx, o) {
			l.Metadata = nil
			if !yield(l, err) {
				return
			}
		}
	}
}

// A panic fails only its request or its key, and the log has its stack.
func TestPanicIsRecovered(t *testing.T) {
	for name, request := range map[string]func(*testing.T, *owner){
		"put":        func(t *testing.T, o *owner) { refused(t, o.writes("bad"), "InternalError", "") },
		"copy":       func(t *testing.T, o *owner) { refused(t, o.copy("good", "copy"), "InternalError", "") },
		"delete one": func(t *testing.T, o *owner) { refused(t, ok(o.deleteAll("bad")), "InternalError", "") },
		"delete two": func(t *testing.T, o *owner) {
			out, err := o.deleteAll("bad", "good")
			must(t, err)
			if len(out.Deleted) != 1 || *out.Deleted[0].Key != "good" || len(out.Errors) != 1 || *out.Errors[0].Key != "bad" {
				t.Errorf("%d keys were deleted and %d failed, want good deleted and bad failed", len(out.Deleted), len(out.Errors))
			}
		},
		"list": func(t *testing.T, o *owner) {
			refused(t, ok(o.ListObjects(t.Context(), &s3.ListObjectsInput{Bucket: o.bucket})), "InternalError", "")
		},
		"versions": func(t *testing.T, o *owner) {
			refused(t, ok(o.ListObjectVersions(t.Context(), &s3.ListObjectVersionsInput{Bucket: o.bucket})), "InternalError", "")
		},
		"abort": func(t *testing.T, o *owner) {
			o.begin("upload")
			must(t, o.gateway.Stop(t.Context(), engine.ErrLeaseLost))
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := localFixture(t)
			must(t, w.owner(t).writes("good"))
			w.bury(t, "bad") // listings check a tombstone with a HEAD
			tombstone, err := w.store.Head(t.Context(), "bad", engine.HeadOptions{})
			must(t, err)
			versions := answering(t, func(w http.ResponseWriter, r *http.Request) {
				if !r.URL.Query().Has("versions") {
					w.WriteHeader(http.StatusNotImplemented)
					return
				}
				fmt.Fprintf(w, "<ListVersionsResult><Version><Key>bad</Key><Size>%d</Size></Version></ListVersionsResult>", tombstone.Size)
			})
			store := &panickingStore{Store: w.store}
			w.store = store
			var log strings.Builder
			o := w.owner(t, versions, func(o *gateway.Options) {
				o.Logger = slog.New(slog.NewTextHandler(&log, nil))
				if name == "list" || name == "versions" { // only outside its scopes
					o.Scopes = nil
				}
			})
			store.armed.Store(true)
			request(t, o)
			o.server.Close() // it waits for the handlers, which write the log
			if !strings.Contains(log.String(), "panickingStore).bug") {
				t.Errorf("the log has no stack:\n%s", &log)
			}
		})
	}
}
