package engine_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
)

// neverAsked is an issuer that a scope which was left has no use for.
type neverAsked struct{}

func (neverAsked) Issue(context.Context, string) (engine.Token, error) {
	return engine.Token{}, errNoAnswer
}

func (i neverAsked) IssueAfter(ctx context.Context, claim engine.Record) (engine.Token, error) {
	return i.Issue(ctx, claim.Scope)
}

func TestLeaveRefusesEveryToken(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		for _, tok := range []engine.Token{e.oldToken(1 << 62), e.token(1 << 62)} {
			e.leave(tok.Scope())
			g := func() *engine.Guard { return e.guard(&engine.Options{Issuer: engine.NewMemTable(jobIssuerID).Of}) }
			_, put := g().Put(e.Context(), tok, "out/new", engine.Bytes(nil), nil)
			e.overwrite("out/plain", "from a plain client", nil)
			_, over := g().Put(e.Context(), tok, "out/plain", engine.Bytes(nil), nil)

			_, issue := e.guard(nil).Issue(e.Context(), neverAsked{}, tok.Scope())
			_, convert := e.guard(nil).MakeExclusive(e.Context(), tok.Scope(), engine.ExclusiveOptions{Issuer: jobIssuerID, Owns: []string{"s3://mem/more"}})
			refusals := map[error]error{put: engine.ErrStale, over: engine.ErrStale, issue: engine.ErrIssuerRefuses, convert: engine.ErrIssuerRefuses}
			if !engine.OfWorkers(tok) {
				refusals[errorOf(g().Claim(e.Context(), tok, nil))] = engine.ErrStale
			}
			for err, want := range refusals {
				e.is(err, want)
				if r, _ := errors.AsType[*engine.Refusal](err); !strings.Contains(err.Error(), "was left") || len(r.Cures) > 0 {
					t.Errorf("%v, with the cures %v", err, r.Cures)
				}
			}
		}
		e.holds("out/new", "absent")
	})
}

// The wait counts from the fence, so a second call does not begin it anew.
func TestLeaveWaitsForUnconvertedWriters(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		begun := time.Now()
		_, err := e.guard(&engine.Options{NoWait: true}).Leave(e.Context(), "", "many", jobIssuerID)
		e.is(err, engine.ErrLeaseHeld)
		time.Sleep(100 * time.Second)
		if s, err := e.guard(nil).ScopeState(e.Context(), "", "many"); err != nil || !engine.IsLeft(s.Claim) || s.Waiting.For != 187*time.Second {
			t.Fatalf("got %+v, %v", s, err)
		}
		for range 2 {
			if e.leave("many"); time.Since(begun) != 287*time.Second {
				t.Errorf("it was done after %v", time.Since(begun))
			}
		}
	})
}

func TestLeaveWaitsForPermitsAndGivesPrefixesBack(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		begun := time.Now()
		e.crash(1, "a")
		succeed := func() error {
			_, err := e.guard(nil).MakeExclusive(e.Context(), "next", engine.ExclusiveOptions{Issuer: jobIssuerID, Owns: []string{"s3://mem/out"}})
			return err
		}
		_, err := e.guard(&engine.Options{NoWait: true}).Leave(e.Context(), "s3://mem/", "job", jobIssuerID)
		e.is(err, engine.ErrLeaseHeld)
		e.is(succeed(), engine.ErrScopeMismatch)
		if e.leave("job"); time.Since(begun) < 165*time.Second {
			t.Errorf("it was done after %v", time.Since(begun))
		}
		e.is(succeed(), nil)
	})
}

func TestLeftScopeRemovesOnlyItsOwnLeftovers(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		tok := e.oldToken(1)
		other, _ := engine.NewToken(jobIssuerID, "other", 1)
		namesake, _ := engine.NewToken(engine.IssuerID{2}, "many", 1)
		for key, tok := range map[string]engine.Token{"gone": tok, "rewritten": tok, "other": other, "namesake": namesake} {
			plantTombstone(e.store, tok, key)
		}
		e.plantRecord("live", "many", 1, engine.Live)
		live, _ := e.plain("live")
		gone, _ := e.plain("gone")
		foreign, _ := e.plain("other")
		e.overwrite("rewritten", "data under a tombstone's metadata", gone.Metadata)
		e.overwrite("plain", "data", nil)
		e.overwrite(".s3fence/staging/ours", "data", live.Metadata)
		e.overwrite(".s3fence/staging/theirs", "data", foreign.Metadata)

		left := e.leave("many")
		for key, want := range map[string]bool{
			"gone": true, ".s3fence/staging/ours": true, "rewritten": false, "other": false, "namesake": false, "live": false, "plain": false,
			".s3fence/staging/theirs": false, engine.ScopeFenceKey("", "many"): false,
		} {
			removed, err := left.Remove(e.Context(), key)
			if _, text := e.plain(key); err != nil || removed != want || (text == "absent") != want {
				t.Errorf("%s: removed %v, %v; it holds %q", key, removed, err, text)
			}
		}
	})
}

func TestLeftScopeRemovesConditionally(t *testing.T) {
	for name, tt := range map[string]struct {
		conditional bool
		pause       time.Duration
	}{"by its ETag": {conditional: true}, "by its time limit": {pause: time.Minute}} {
		t.Run(name, func(t *testing.T) {
			withExclusiveFixture(t, func(e *exclusiveFixture) {
				plantTombstone(e.store, e.oldToken(1), "key")
				left := e.leave("many")
				e.store.ConditionalDeletes = tt.conditional
				e.store.Before = func(op, key string) error {
					if op == "delete" {
						time.Sleep(tt.pause)
						e.store.Overwrite(key, "from a plain client", nil)
					}
					return nil
				}
				if removed, err := left.Remove(e.Context(), "key"); removed || err != nil {
					t.Errorf("removed %v, %v", removed, err)
				}
				e.holds("key", "from a plain client")
			})
		})
	}
}

// plainDeleter is a store that answers 501 to a delete with a condition or a limit.
type plainDeleter struct{ engine.Store }

func (plainDeleter) DeleteWithin(context.Context, string, engine.DeleteRequest) (engine.PutResult, error) {
	return engine.PutResult{}, engine.ErrUnsupported
}

func TestLeftScopeRemovesWithoutConditionsAndAfterALostAnswer(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		plantTombstone(e.store, e.oldToken(1), "key")
		left, err := engine.New(plainDeleter{e.store}, nil).Leave(e.Context(), "", "many", jobIssuerID)
		e.is(err, nil)
		e.store.After = func(string, string) error { return errNoAnswer }
		if removed, err := left.Remove(e.Context(), "key"); !removed || err != nil {
			t.Errorf("removed %v, %v", removed, err)
		}
		e.holds("key", "absent")
	})
}

func TestScopesAreListedByTheirNames(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		want := []string{"../a", "a//b/./c", "job", "x.json/y"}
		for _, scope := range slices.DeleteFunc(slices.Clone(want), func(s string) bool { return s == "job" }) {
			e.overwrite(engine.ScopeFenceKey("", scope), "", map[string]string{engine.RecordKey: "damaged"})
		}
		e.overwrite(".s3fence/scopes/notes.txt", "", nil)
		e.store.ListsMetadata = true
		var got []string
		for scope, err := range e.guard(nil).Scopes(e.Context(), "scopes") {
			e.is(err, nil)
			got = append(got, scope)
		}
		if !slices.Equal(got, want) {
			t.Errorf("got %q", got)
		}
	})
}

func TestLeaveEndsEarly(t *testing.T) {
	withoutScopes(t, "for an exclusive scope without requests in flight", func(e *exclusiveFixture) {
		e.plantScope("job", 1, "out/")
		e.takes(0, 0, func() { e.leave("job") })
	})
	withoutScopes(t, "without an issuer id", func(e *exclusiveFixture) {
		_, err := e.guard(nil).Leave(e.Context(), "", "many", engine.IssuerID{})
		e.is(err, engine.ErrInvalid)
	})
	withoutScopes(t, "if an exclusive fence is lost, with its permits", func(e *exclusiveFixture) {
		_, err := e.guard(nil).Leave(e.Context(), "s3://mem/", "job", jobIssuerID)
		e.is(err, engine.ErrFenceLost)
		e.holds(jobFenceKey, "absent")
	})
	withoutScopes(t, "if it can't learn how long to wait", func(e *exclusiveFixture) {
		e.store.After = func(string, string) error { e.denyUnder("head", ""); return nil }
		_, err := e.guard(nil).Leave(e.Context(), "", "many", jobIssuerID)
		e.is(err, engine.ErrDenied)
	})
}

// The key holds a tombstone of the shared scope "many", which was left.
func TestLeftScopeReportsWhatItRemoved(t *testing.T) {
	// undated leaves the date out of the answer to a HEAD, and gives a delete this answer.
	undated := func(answer error) func(*exclusiveFixture) {
		return func(e *exclusiveFixture) {
			e.store.Before = func(op, _ string) error {
				if e.store.Now = nil; op == "delete" {
					return answer
				}
				e.store.Now = func() time.Time { return time.Time{} }
				return nil
			}
		}
	}
	// deletes gives each delete its answer. The key is gone when the last one arrives.
	deletes := func(answers ...error) func(*exclusiveFixture) {
		return func(e *exclusiveFixture) {
			e.store.ConditionalDeletes = true
			e.store.Before = func(op, key string) (err error) {
				if op == "delete" {
					if err, answers = answers[0], answers[1:]; len(answers) == 0 {
						e.store.Remove(key)
					}
				}
				return err
			}
		}
	}
	for name, c := range map[string]struct {
		arrange  func(e *exclusiveFixture)
		removed  bool
		want     error
		requests string
	}{
		"a tombstone": {func(*exclusiveFixture) {}, true, nil, "delete head"},
		"data as long as a tombstone": {func(e *exclusiveFixture) {
			r := engine.Record{Issuer: jobIssuerID, Scope: "many", Number: 1, Sequence: 1, State: engine.Live}
			e.store.SetMetadata("key", engine.RecordKey, r.String())
		}, false, nil, "head"},
		"nothing":                           {func(e *exclusiveFixture) { e.store.Remove("key") }, false, nil, "head"},
		"somebody else was first":           {deletes(nil), false, nil, "delete head head"},
		"an unanswered delete landed later": {deletes(errNoAnswer, nil), true, nil, "delete delete head head head"},
		"no right to delete":                {func(e *exclusiveFixture) { e.denyUnder("delete", "") }, false, engine.ErrDenied, "delete head"},
		"a store without dates":             {undated(nil), true, nil, "delete head"},
		"no dates, and no right":            {undated(engine.ErrDenied), false, engine.ErrDenied, "delete head"},
	} {
		withoutScopes(t, name, func(e *exclusiveFixture) {
			plantTombstone(e.store, e.oldToken(1), "key")
			left := e.leave("many")
			c.arrange(e)
			requests := e.sortedRequests("key", func() {
				removed, err := left.Remove(e.Context(), "key")
				e.is(err, c.want)
				e.deeplyEqual(removed, c.removed)
			})
			e.deeplyEqual(strings.Join(requests, " "), c.requests)
		})
	}
	withoutScopes(t, "a worker's tombstone, on a store without limited deletes", func(e *exclusiveFixture) {
		plantTombstone(e.store, e.scopeToken(engine.IssuerID{2}, "many/s3-"+strings.Repeat("0", 32), 1, ""), "key")
		left, err := engine.New(plainDeleter{e.store}, nil).Leave(e.Context(), "", "many", jobIssuerID)
		e.is(err, nil)
		_, err = left.Remove(e.Context(), "key")
		e.is(err, nil)
		e.holds("key", "absent")
	})
}

// No list of owners shows that these scopes were left.
func TestRebuildDoesNotReviveALeftScope(t *testing.T) {
	for _, scope := range []string{"job", "many"} {
		withExclusiveFixture(t, func(e *exclusiveFixture) {
			e.leave(scope)
			tok := e.scopeToken(engine.IssuerID{2}, scope, 1, memHome)
			owns := []string{memHome + "other/"}
			e.is(e.guard(nil).CheckRebuild(e.Context(), tok, owns), engine.ErrIssuerRefuses)
			e.is(errorOf(e.guard(nil).RebuildFence(e.Context(), tok, owns)), engine.ErrIssuerRefuses)
		})
	}
}

func TestLeavingAnUnconvertedScopeNotesItsLastNumber(t *testing.T) {
	withoutScopes(t, "numbered", func(e *exclusiveFixture) {
		g := e.guard(nil)
		last, err := engine.Number{Run: 9}.Token("site", "")
		e.is(err, nil)
		plantUnconverted(e.store, last)
		e.is(errorOf(g.Leave(e.Context(), "", "site", engine.NumberedIssuer())), nil)
		if owners := e.owners("site"); len(owners) != 1 || owners[0].Issuer.Label(owners[0].Number) != "9" {
			e.Errorf("got %v", owners)
		}
	})
}
