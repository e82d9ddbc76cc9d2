package engine_test

import (
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/mems3"
)

func TestMoveKeepsKMSWithinABucket(t *testing.T) {
	g, other := newGuard(mems3.New()), newGuard(elsewhere{mems3.New()})
	mustPut(t, g, 1, "a", "text", kms)
	if _, _, err := g.Move(t.Context(), token(t, 2), "b", "a", nil); err != nil {
		t.Fatal(err)
	}
	if info, err := g.Stat(t.Context(), "b"); err != nil || info.SSE != "aws:kms" {
		t.Fatalf("within the bucket: %+v, %v", info, err)
	}
	if _, _, err := other.Move(t.Context(), token(t, 3), "b", "b", &engine.MoveOptions{From: g}); err != nil {
		t.Fatal(err)
	}
	if info, err := other.Stat(t.Context(), "b"); err != nil || info.SSE != "" {
		t.Fatalf("in another bucket: %+v, %v", info, err)
	}
}

// elsewhere is a store with another bucket's URLs.
type elsewhere struct{ engine.Store }

func (elsewhere) URL(key string) string { return "s3://elsewhere/" + key }

func TestMoveLosesNoBytes(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		g := e.guard(nil)
		s := e.session(g, 1)
		e.is(e.put(s, "out/a", "one"), nil)
		_, _, err := g.Move(e.Context(), e.token(1), "out/a", "out/a", nil)
		e.is(err, engine.ErrInvalid)

		// A source outside the scope does not fence out the owner.
		_, _, err = e.guard(nil).Move(e.Context(), e.token(2), "out/b", "in/a", nil)
		e.is(err, engine.ErrScopeMismatch)
		if f, err := g.ExclusiveScope(e.Context(), "", "job"); err != nil || f.Number != 1 {
			e.Fatalf("fence: %+v, %v", f, err)
		}

		// The delete fails, and the source is written again before the move is repeated.
		opts := &engine.MoveOptions{}
		opts.WriteID, opts.Sequence = engine.WriteID{1}, 10
		e.store.Before = always("delete", engine.ErrDenied)
		copied, _, err := g.Move(e.Context(), e.token(1), "out/b", "out/a", opts)
		if e.is(err, engine.ErrDenied); copied.Outcome != engine.Created {
			e.Fatalf("copied: %+v", copied)
		}
		e.store.Before = nil
		e.is(e.put(s, "out/a", "two"), nil)
		copied, _, err = g.Move(e.Context(), e.token(1), "out/b", "out/a", opts)
		if e.is(err, engine.ErrReplayed); copied.Outcome != "" {
			e.Fatalf("copied: %+v", copied)
		}
		e.holds("out/a", "two")
		e.holds("out/b", "one")
	})
}

func TestMoveCopiesNothingThatItCannotDelete(t *testing.T) {
	g := newGuard(mems3.New())
	mustPut(t, g, 2, "a", "newer", nil)
	_, _, err := g.Move(t.Context(), token(t, 1), "b", "a", nil)
	wantRefusal(t, err, engine.ErrStale)
	if _, err := g.Stat(t.Context(), "b"); err == nil {
		t.Error("the copy was made")
	}
}
