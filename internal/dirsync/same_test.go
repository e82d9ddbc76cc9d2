package dirsync

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/state"
	"github.com/s3fence/s3fence/internal/store/s3text"
)

// Job 1 uploads after job 2 has built a file of the same size.
func TestSyncUpAfterLateOwner(t *testing.T) {
	for name, store := range map[string]func(engine.Store) engine.Store{
		"metadata listed": func(s engine.Store) engine.Store { return s },
		"plain":           func(s engine.Store) engine.Store { return &plain{Store: s} },
		"no checksums":    func(s engine.Store) engine.Store { return unsummed{&plain{Store: s}} },
	} {
		t.Run(name, func(t *testing.T) {
			p := newPlace(t)
			p.g = engine.New(store(front.Unseal(p.l.Store("bucket"))), nil)
			first, second := issue(t, p.l, "s"), issue(t, p.l, "s")
			sync := func(tok engine.Token, text string) summary {
				return collect(SyncUp(t.Context(), p.g, tok, Dir(tree(t, map[string]string{"a": text})), "m", nil))
			}
			sync(claim(t, p.g, first), "total=100").want(t, nil, "a created")
			sync(claim(t, p.g, second), "total=250").want(t, nil, "a replaced")
			sync(second, "total=250").want(t, nil, "a unchanged") // and not a replay
			sync(first, "total=100").want(t, engine.ErrStale)
			if got := p.live("m/")["a"]; got != "total=250" {
				t.Errorf("the object has %s", got)
			}
		})
	}
}

// An unsummed store keeps no checksums.
type unsummed struct{ engine.Store }

func (u unsummed) Head(ctx context.Context, key string, o engine.HeadOptions) (engine.Object, error) {
	o.Checksum = false
	return u.Store.Head(ctx, key, o)
}

// Earlier releases remembered what they had guessed from the times.
func TestSyncUpForgetsGuesses(t *testing.T) {
	p := newPlace(t)
	dir, with := tree(t, map[string]string{"a": "total=250"}), remembering(t)
	p.put("s", "m/a", "total=100")
	info, err := p.g.Stat(t.Context(), "m/a")
	if err != nil {
		t.Fatal(err)
	}
	with(func(o SyncOptions) summary {
		for e := range Dir(dir).Files(t.Context(), Walk{}) {
			o.Mirror.Remember("m/a", state.Mirrored{Size: e.Size, Time: e.Time, ETag: s3text.Unquote(info.ETag)})
		}
		return summary{}
	})
	mirror := func(o SyncOptions) summary { return p.mirror(dir, SyncUpOptions{SyncOptions: o}) }
	with(mirror).want(t, nil, "a replaced")
	p.heads.Store(0)
	if with(mirror).want(t, nil, "a unchanged"); p.heads.Load() != 2 {
		t.Errorf("%d requests for a remembered file, want only two reads of the fence", p.heads.Load())
	}
}

// Rebuilt files with the same bytes take no request and no wait, with either form of the ETag.
func TestSyncUpEqualBytes(t *testing.T) {
	dir := tree(t, map[string]string{"a": "equal", "b": "equal"}) // newer than the bubble's clock
	synctest.Test(t, func(t *testing.T) {
		l, g := limited(t)
		for _, key := range []string{"m/a", "m/b", "m/b"} {
			if _, err := g.Put(t.Context(), issue(t, l, "s"), key, engine.Bytes([]byte("equal")), nil); err != nil {
				t.Fatal(err)
			}
		}
		if b, err := g.Stat(t.Context(), "m/b"); err != nil || !strings.HasSuffix(s3text.Unquote(b.ETag), "-1") {
			t.Fatalf("the second form is %s, %v", b.ETag, err)
		}
		counted := &plain{Store: g.Store()}
		for range 3 {
			time.Sleep(time.Second)
			collect(SyncUp(t.Context(), engine.New(counted, nil), claim(t, engine.New(front.Unseal(l.Store("bucket")), nil), issue(t, l, "s")), Dir(dir), "m", nil)).want(t, nil, "a unchanged", "b unchanged")
		}
		if n := counted.heads.Load() + counted.gets.Load(); n != 3*2 {
			t.Errorf("%d requests besides the listings, want only two reads of the fence in each run", n)
		}
		if err := l.Close(); err != nil {
			t.Error(err)
		}
	})
}
