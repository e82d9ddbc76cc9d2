package engine_test

import (
	"context"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/mems3"
)

// A trickle store reads the bodies under out/ at 100 kB a second.
type trickle struct{ *mems3.Store }

func (trickle) carry(ctx context.Context, r io.Reader) error {
	for ctx.Err() == nil {
		if _, err := io.CopyN(io.Discard, r, 10_000); err == io.EOF {
			return nil
		} else if err != nil {
			return err
		}
		time.Sleep(100 * time.Millisecond)
	}
	return ctx.Err()
}

func (s trickle) Put(ctx context.Context, key string, req engine.PutRequest) (engine.PutResult, error) {
	if strings.HasPrefix(key, "out/") {
		if err := s.carry(ctx, req.Body.Reader()); err != nil {
			return engine.PutResult{}, err
		}
	}
	return s.Store.Put(ctx, key, req)
}

func (s trickle) UploadPart(ctx context.Context, up engine.Upload, number int, body engine.Body) (engine.Part, error) {
	return s.StreamPart(ctx, up, number, body.Reader(), body.Size())
}

func (s trickle) StreamPart(ctx context.Context, _ engine.Upload, number int, r io.Reader, _ int64) (engine.Part, error) {
	return engine.Part{Number: number}, s.carry(ctx, r)
}

func (trickle) Traits() engine.Traits { return engine.Traits{StreamsParts: true} }

func TestDeposedOwnerBreaksOffItsBodies(t *testing.T) {
	put := func(size int) func(*exclusiveFixture, *engine.Guard, engine.Token) error {
		return func(e *exclusiveFixture, g *engine.Guard, tok engine.Token) error {
			_, err := g.Put(e.Context(), tok, "out/k", engine.Bytes(make([]byte, size)), nil)
			return err
		}
	}
	part := func(size int64) func(*exclusiveFixture, *engine.Guard, engine.Token) error {
		return func(e *exclusiveFixture, g *engine.Guard, tok engine.Token) error {
			p, err := g.NewParts(e.Context(), tok, "out/k", nil)
			if err == nil {
				defer p.Abort(e.Context()) //nolint:errcheck // the test looks for what is left
				_, err = p.SendPart(e.Context(), 1, io.MultiReader(engine.Bytes(make([]byte, size)).Reader()), size)
			}
			return err
		}
	}
	for name, tt := range map[string]struct {
		shared bool
		write  func(*exclusiveFixture, *engine.Guard, engine.Token) error
	}{
		"one PUT":                 {write: put(2e6)},
		"parts":                   {write: put(2 * engine.DefaultPartSize)},
		"parts in a shared scope": {write: put(2 * engine.DefaultPartSize), shared: true},
		"a program's part":        {write: part(engine.MinPart)},
		"a streamed part":         {write: part(engine.DefaultPartSize + 1)},
	} {
		t.Run(name, func(t *testing.T) {
			withExclusiveFixture(t, func(e *exclusiveFixture) {
				g, tok := engine.New(trickle{e.store}, nil), e.token(1)
				fenceOut := func() error { return e.claimScope("job", 2) }
				if tt.shared {
					g, tok = newGuard(trickle{e.store}), token(e.T, 1)
					fenceOut = func() error { return repairTo(e.T, e.store, 2) }
				}
				ended := make(chan error)
				go func() { ended <- tt.write(e, g, tok) }()
				time.Sleep(5 * time.Second)
				e.takes(0, 3*time.Second, func() {
					e.is(fenceOut(), nil)
					e.is(<-ended, engine.ErrStale)
				})
				e.holds("out/k", "absent")
				for up := range e.store.Uploads(e.Context(), "") {
					e.Fatalf("%+v was left", up)
				}
			})
		})
	}
}

// A request whose body has left may be committed, so it is not broken off: its answer counts.
func TestDeposedOwnerFinishesABodyThatItHasRead(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		s := e.session(engine.New(trickle{e.store}, nil), 1)
		e.store.Before = func(op, key string) error {
			if op == "put" && key == "out/k" { // the store reads the body once more after this
				time.Sleep(10 * time.Second)
			}
			return nil
		}
		ended := make(chan error)
		go func() { ended <- e.put(s, "out/k", "old") }()
		time.Sleep(time.Second)
		e.takes(9*time.Second, 11*time.Second, func() { e.session(e.guard(nil), 2) })
		e.holds("out/k", "old")
		e.is(<-ended, nil)
	})
}

// A prefix that is added during the wait neither ends it nor prevents the hand-over.
func TestHandOverAfterAPrefixWasAdded(t *testing.T) {
	for alive, wait := range map[bool]time.Duration{true: 0, false: 165 * time.Second} {
		withExclusiveFixture(t, func(e *exclusiveFixture) {
			if alive {
				e.is(e.put(e.session(e.guard(nil), 1), "out/a", "a"), nil)
			} else {
				e.crash(1, "a")
			}
			_, err := e.guard(&engine.Options{NoWait: true}).Claim(e.Context(), e.token(2), nil)
			e.is(err, engine.ErrLeaseHeld)
			_, err = e.guard(nil).MakeExclusive(e.Context(), "job", engine.ExclusiveOptions{Issuer: jobIssuerID, Owns: []string{"s3://mem/more"}})
			e.is(err, nil)
			e.takes(wait, wait+2*time.Second, func() { e.is(e.put(e.session(e.guard(nil), 3), "more/b", "b"), nil) })
		})
	}
}
