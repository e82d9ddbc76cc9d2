package engine_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"strings"
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/mems3"
)

// completeStore gives a store in memory the abilities of a server, and records their use.
type completeStore struct {
	*mems3.Store
	used map[string]bool
}

func (s completeStore) DeleteVersion(context.Context, string, string) error {
	s.used["DeleteVersion"] = true
	return nil
}

func (s completeStore) StreamPart(_ context.Context, _ engine.Upload, number int, _ io.Reader, size int64) (engine.Part, error) {
	s.used["StreamPart"] = true
	return engine.Part{Number: number, Size: size, ETag: `"streamed"`}, nil
}

func (completeStore) Traits() engine.Traits { return engine.Traits{StreamsParts: true} }

func (s completeStore) Drain(context.Context) { s.used["Drain"] = true }

func (completeStore) Outlasts(context.Context, error) bool { return true }

func (completeStore) Annotated(context.Context, string, string) (bool, error) { return true, nil }

func TestStoreWithAndWithoutEachAbility(t *testing.T) {
	large := make([]byte, 2*engine.DefaultPartSize)
	outcome := func(err error) string {
		if reason := engine.ReasonOf(err); reason != "" {
			return string(reason)
		}
		return fmt.Sprint("failed: ", err != nil)
	}
	for name, c := range map[string]struct {
		use           func(e *exclusiveFixture, g *engine.Guard, used map[string]bool) string
		with, without string
		warns         bool
	}{
		"DeleteVersion": {func(e *exclusiveFixture, g *engine.Guard, used map[string]bool) string {
			e.store.Configure(func(s *engine.Settings) { s.Versioning = engine.VersioningOn })
			_, err := g.Put(e.Context(), e.token(1), "out/k", engine.Bytes(large), &engine.PutOptions{Stage: true})
			e.is(err, nil)
			return fmt.Sprint("version deleted: ", used["DeleteVersion"])
		}, "version deleted: true", "version deleted: false", true},
		"StreamPart": {func(e *exclusiveFixture, g *engine.Guard, used map[string]bool) string {
			_, err := e.programUpload(g, nil).SendPart(e.Context(), 2, bytes.NewBuffer(large), int64(len(large)))
			e.is(err, nil)
			return fmt.Sprint("streamed: ", used["StreamPart"])
		}, "streamed: true", "streamed: false", false},
		"Drain": {func(e *exclusiveFixture, g *engine.Guard, used map[string]bool) string {
			e.is(g.Release(e.Context()), nil)
			return fmt.Sprint("drained: ", used["Drain"])
		}, "drained: true", "drained: false", false},
		"Outlasts": {func(e *exclusiveFixture, g *engine.Guard, _ map[string]bool) string {
			attempts := 0
			return outcome(g.Retry(e.Context(), func(context.Context) error {
				if attempts++; attempts < 20 {
					return engine.ErrNotSent
				}
				return nil
			}))
		}, "failed: false", "failed: true", false},
		"Annotated": {func(e *exclusiveFixture, g *engine.Guard, _ map[string]bool) string {
			e.putEnds(g, 1, "out/from", nil)
			_, _, err := g.Move(e.Context(), e.token(1), "out/to", "out/from", nil)
			return fmt.Sprint("annotations protected: ", errors.Is(err, engine.ErrInvalid))
		}, "annotations protected: true", "annotations protected: false", false},
	} {
		t.Run(name, func(t *testing.T) {
			for able, want := range map[bool]string{true: c.with, false: c.without} {
				withExclusiveFixture(t, func(e *exclusiveFixture) {
					complete := completeStore{e.store, map[string]bool{}}
					var store engine.Store = complete
					if !able {
						store = e.store
					}
					var log strings.Builder
					g := engine.New(store, &engine.Options{Logger: slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelWarn}))})
					got := c.use(e, g, complete.used)
					e.is(g.Release(e.Context()), nil)
					if warned := log.Len() > 0; got != want || warned != (c.warns && !able) {
						e.Errorf("able %v: %s, want %s\n%s", able, got, want, &log)
					}
				})
			}
		})
	}
}

// restoredCounter is a counter that was rolled back to 1.
type restoredCounter struct{ last int64 }

func (c *restoredCounter) Issue(_ context.Context, scope string) (engine.Token, error) {
	c.last++
	return engine.Counter{Issuer: jobIssuerID, Home: memHome}.Token(scope, c.last)
}

func (c *restoredCounter) IssueAfter(ctx context.Context, claim engine.Record) (engine.Token, error) {
	if c.last < claim.Number {
		return engine.Token{}, engine.ErrIssuerRefuses
	}
	return c.Issue(ctx, claim.Scope)
}

// Repeated calls don't advance a rolled-back counter past the claim.
func TestRolledBackCounterStaysRefused(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		g, iss := e.guard(nil), &restoredCounter{1}
		e.claimEnds(g, 3, false, engine.Claimed)
		for range 5 {
			e.is(errorOf(g.Issue(e.Context(), iss, "job")), engine.ErrIssuerRefuses)
		}
	})
}
