package engine_test

import (
	"context"
	"sync"
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/mems3"
)

// A replacingBucket replaces the key "out/source" after the first read of its tags, and delays every HEAD of it until then.
type replacingBucket struct {
	*mems3.Store
	replace  func()
	replaced chan struct{}
}

func (b replacingBucket) Tags(ctx context.Context, key, version string) (map[string]string, error) {
	defer b.replace()
	return b.Store.Tags(ctx, key, version)
}

func (b replacingBucket) Head(ctx context.Context, key string, o engine.HeadOptions) (engine.Object, error) {
	if key == "out/source" {
		<-b.replaced
	}
	return b.Store.Head(ctx, key, o)
}

// The tags that are read concurrently with the source's HEAD may be those of the previous object.
func TestCopyOfSeenSourceMixesNoVersions(t *testing.T) {
	for _, move := range []bool{false, true} {
		withExclusiveFixture(t, func(e *exclusiveFixture) {
			write := func(text string, c engine.Condition) string {
				res, err := e.store.Put(e.Context(), "out/source", engine.PutRequest{Condition: c, Body: engine.Bytes([]byte(text)), Tags: map[string]string{"of": text}})
				if err != nil {
					e.Error(err)
				}
				return res.ETag
			}
			o := engine.CopyOptions{SeenETag: write("old", engine.IfAbsent())}
			b := replacingBucket{Store: e.store, replaced: make(chan struct{})}
			b.replace = sync.OnceFunc(func() {
				write("new", engine.IfMatch(o.SeenETag))
				close(b.replaced)
			})
			g := engine.New(b, nil)
			if move {
				_, _, err := g.Move(e.Context(), e.token(1), "out/copy", "out/source", &engine.MoveOptions{CopyOptions: o})
				e.is(err, nil)
			} else {
				e.is(errorOf(g.Copy(e.Context(), e.token(1), "out/copy", engine.CopyFrom{Key: "out/source"}, &o)), nil)
			}
			e.is(g.Release(e.Context()), nil)
			e.holds("out/copy", "new")
			if tags, err := e.store.Tags(e.Context(), "out/copy", ""); err != nil || tags["of"] != "new" {
				e.Errorf("the copy has the tags %v: %v", tags, err)
			}
		})
	}
}
