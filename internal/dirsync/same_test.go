package dirsync

import (
	"context"
	"strings"
	"testing"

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
	if with(mirror).want(t, nil, "a unchanged"); p.heads.Load() != 0 {
		t.Errorf("%d HEADs for a remembered file", p.heads.Load())
	}
}

// Rebuilt files with the same bytes take no request, also with the ETag of one part, which earlier releases gave to every other write.
func TestSyncUpEqualBytes(t *testing.T) {
	p := placeIn(t, withMD5s(t))
	p.put("s", "m/a", "equal")
	parts, err := p.g.NewParts(t.Context(), p.owner(), "m/b", nil)
	if err != nil {
		t.Fatal(err)
	}
	part, err := parts.SendPart(t.Context(), 1, strings.NewReader("equal"), 5)
	if err != nil {
		t.Fatal(err)
	}
	if b, err := parts.Complete(t.Context(), []engine.Part{part}, nil); err != nil || !strings.HasSuffix(b.ETag, "-1") {
		t.Fatalf("the ETag of one part is %s, %v", b.ETag, err)
	}
	p.heads.Store(0)
	p.gets.Store(0)
	p.mirror(tree(t, map[string]string{"a": "equal", "b": "equal"}), SyncUpOptions{}).want(t, nil, "a unchanged", "b unchanged")
	if n := p.heads.Load() + p.gets.Load(); n != 0 {
		t.Errorf("%d requests for objects", n)
	}
}
