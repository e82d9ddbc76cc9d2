package dirsync

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/fstest"
	"testing/synctest"
	"time"

	"github.com/s3fence/s3fence/internal/base/pool"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/mems3"
)

// A countingStore counts the requests for the keys under m/, each of which takes a millisecond.
type countingStore struct {
	*mems3.Store
	heads, puts atomic.Int64
}

func (s *countingStore) count(n *atomic.Int64, key string) {
	if strings.HasPrefix(key, "m/") {
		n.Add(1)
		time.Sleep(time.Millisecond)
	}
}

func (s *countingStore) Head(ctx context.Context, key string, o engine.HeadOptions) (engine.Object, error) {
	s.count(&s.heads, key)
	return s.Store.Head(ctx, key, o)
}

func (s *countingStore) Put(ctx context.Context, key string, req engine.PutRequest) (engine.PutResult, error) {
	s.count(&s.puts, key)
	return s.Store.Put(ctx, key, req)
}

func TestUploadSendsAboutOnePutPerFile(t *testing.T) {
	const files = 2000
	for name, c := range map[string]struct {
		exists              func(i int) bool
		expectNew           bool
		mostPuts, mostHEADs int64
	}{
		"all new":              {func(int) bool { return false }, false, files, pool.Start},
		"all new, as expected": {func(int) bool { return false }, true, files, 0},
		"all existing":         {func(int) bool { return true }, false, files, files},
		"alternating":          {func(i int) bool { return i%2 == 0 }, false, files * 105 / 100, files},
		"in series of 50":      {func(i int) bool { return i/50%2 == 0 }, false, files * 105 / 100, files},
		"existing, then new":   {func(i int) bool { return i < 200 }, false, files, 200 + 4*pool.Most},
		"a wrong hint":         {func(int) bool { return true }, true, files + 2*pool.Start, files},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				store := &countingStore{Store: mems3.New()}
				tree := fstest.MapFS{}
				for i := range files {
					name := fmt.Sprintf("%04d", i)
					tree[name] = &fstest.MapFile{}
					if c.exists(i) {
						store.Overwrite("m/"+name, "old", nil)
					}
				}
				g := engine.New(store, nil)
				defer g.Release(t.Context())
				fence, err := g.MakeExclusive(t.Context(), "s", engine.ExclusiveOptions{Issuer: engine.IssuerID{1}, Owns: []string{store.URL("m/")}})
				if err != nil {
					t.Fatal(err)
				}
				tok, err := engine.Counter{Issuer: fence.Issuer, Home: g.Home()}.Token("s", 1)
				if err != nil {
					t.Fatal(err)
				}
				store.heads.Store(0) // creating the scope has sampled the objects
				up := collect(Upload(t.Context(), g, tok, FS(tree), "m", &UploadOptions{ExpectNew: c.expectNew}))
				if up.count(" created")+up.count(" replaced") != files {
					t.Fatalf("%v, %.300q", up.err, up.lines)
				}
				t.Log(store.puts.Load(), "PUTs and", store.heads.Load(), "HEADs")
				if store.puts.Load() > c.mostPuts || store.heads.Load() > c.mostHEADs {
					t.Errorf("want at most %d and %d", c.mostPuts, c.mostHEADs)
				}
			})
		})
	}
}
