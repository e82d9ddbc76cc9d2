package engine_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/mems3"
)

// withNamedScope runs f in fake time, with the shared scope "many", which owns out/. carried is the claim of its conversion, or 0.
func withNamedScope(t *testing.T, carried int64, f func(e *workersFixture)) {
	withoutWorkers(t, func(e *workersFixture) {
		o := sharingFolders("out/")
		o.Carried = carried
		e.is(errorOf(e.guard(nil).MakeWorkers(e.Context(), "many", o)), nil)
		e.table.Counter.Number, e.table.Counter.Home = carried, memHome
		f(e)
	})
}

func (e *workersFixture) issue(scope string) (engine.Token, error) {
	return e.g.Issue(e.Context(), e.table, scope)
}

func TestIssueInASharedScope(t *testing.T) {
	withNamedScope(t, 0, func(e *workersFixture) {
		for i, scope := range []string{"many", "s3://mem/out/", "s3://mem/out"} {
			g := e.guard(nil) // it has no Options.Issuer
			tok, err := g.Issue(e.Context(), e.table, scope)
			e.is(err, nil)
			e.deeplyEqual(tok, e.oldToken(int64(i+1)))
			e.is(errorOf(g.Put(e.Context(), tok, outputKey, engine.Bytes(nil), nil)), nil)
			e.deeplyEqual(e.sortedRequests("", func() { e.is(errorOf(g.OpenShared(e.Context(), e.table, scope)), nil) }), []string(nil))
		}
		e.deeplyEqual(e.table.CounterReads, 0) // a token verifies the counter
	})
}

func TestOpenSharedRefuses(t *testing.T) {
	withNamedScope(t, 0, func(e *workersFixture) {
		e.plantScope("job", 1, "job/")
		plantUnconverted(e.store, e.scopeToken(jobIssuerID, "old", 3, ""))
		e.table.Counter.Home = ""
		for scope, want := range map[string]struct {
			err  error
			says string
		}{
			"s3://mem/new/":   {engine.ErrIssuerRefuses, "s3fence init --workers --scope s3://mem/new/"},
			"s3://mem/out/a/": {engine.ErrScopeMismatch, "it overlaps s3://mem/out/"},
			"s3://other/out/": {engine.ErrInvalid, "not a prefix in the Guard's bucket"},
			"s3://mem/job/":   {engine.ErrScopeMismatch, "it is a job's scope"},
			"job":             {engine.ErrScopeMismatch, "it is a job's scope"},
			"old":             {engine.ErrUnconverted, "s3fence init --workers --scope old PREFIX"},
			"never claimed":   {engine.ErrInvalid, "never claimed"},
			"unclaimed":       {engine.ErrUnconverted, "docs/convert.md"},
		} {
			err := errorOf(e.g.OpenShared(e.Context(), e.table, scope))
			e.is(err, want.err)
			e.says(err, want.says)
		}
		for _, scope := range []string{"many", "unknown"} {
			e.is(errorOf(e.g.OpenShared(e.Context(), neverAsked{}, scope)), engine.ErrUnsupported)
		}
		e.leave("many")
		e.says(errorOf(e.issue("many")), "was left")
	})
}

// The items of a restored table, or of another one, are not those that the other workers use.
func TestPassedTokenNeedsTheScopesCounter(t *testing.T) {
	for name, c := range map[string]struct {
		damage func(*engine.MemTable)
		want   error
	}{
		"restored":        {func(m *engine.MemTable) { m.Refusal = engine.ErrIssuerRefuses }, engine.ErrIssuerRefuses},
		"another id":      {func(m *engine.MemTable) { m.Counter.Issuer = otherID }, engine.ErrIssuerMismatch},
		"below the floor": {func(m *engine.MemTable) { m.Counter.Number = 4 }, engine.ErrIssuerRefuses},
	} {
		t.Run(name, func(t *testing.T) {
			withNamedScope(t, 5, func(e *workersFixture) {
				time.Sleep(time.Hour)
				put := func(n int64) error {
					return errorOf(e.g.Put(e.Context(), e.oldToken(n), outputKey, engine.Bytes(nil), nil))
				}
				e.is(errors.Join(put(5), put(6)), nil)
				e.deeplyEqual(e.table.CounterReads, 1)
				e.requests()

				intact := e.table.Counter
				c.damage(e.table)
				time.Sleep(time.Minute)
				e.is(put(7), c.want)
				e.sentOf("swap", 0)
				e.table.Counter, e.table.Refusal = intact, nil
				e.is(put(7), nil)
			})
		})
	}
}

func TestRollbackLastsUntilARepair(t *testing.T) {
	withWorkers(t, func(e *workersFixture) {
		e.table.Refusal = engine.ErrRolledBack
		e.is(errorOf(e.issue(workersURL)), engine.ErrRolledBack)
		e.table.Refusal = nil // other processes have advanced the counter
		e.is(errorOf(e.issue(workersURL)), engine.ErrRolledBack)
		e.is(e.write(1, "A"), engine.ErrRolledBack)
		e.is(e.repair(100), nil)
		e.is(errorOf(e.issue(workersURL)), nil)
	})
}

func TestTokensOfEvents(t *testing.T) {
	withNamedScope(t, 5, func(e *workersFixture) {
		e.table.Counter.Number = 3
		e.is(errorOf(e.table.IssueFor(e.Context(), "many", "fenced out")), nil)
		e.table.Counter.Number = 5
		gets := func(event string, want int64) func(context.Context) error {
			e.Helper()
			s, err := e.guard(nil).OpenShared(e.Context(), e.table, "many")
			e.is(err, nil)
			tok, forget, err := s.IssueFor(e.Context(), event)
			e.is(err, nil)
			e.deeplyEqual(tok.Number(), want)
			return forget
		}
		gets("fenced out", 4) // a new token would let it win
		gets("a", 6)
		e.is(gets("a", 6)(e.Context()), nil)
		gets("a", 7)

		e.table.Counter.Number = 100
		e.is(errorOf(e.guard(nil).RepairWorkers(e.Context(), e.oldToken(100), engine.WorkersRepair{})), nil)
		gets("a", 101)
		gets("a", 101)
	})
}

// interrupt leaves the delete of token n in flight.
func (e *workersFixture) interrupt(n int64) {
	e.Helper()
	e.next("send", losingRequest)
	e.is(errorOf(e.writeWith(e.Context(), e.worker(engine.Options{MaxAttempts: 1}), n, noObject, engine.PutOptions{})), engine.ErrOutcomeUnknown)
}

func TestAwaitKeys(t *testing.T) {
	withWorkers(t, func(e *workersFixture) {
		s := e.openScope()
		e.writes(1, "A", engine.Created)
		e.interrupt(2)
		until, err := s.BlockedUntil(e.Context(), outputKey, time.Now())
		e.is(err, nil)
		e.deeplyEqual(time.Until(until), 166*time.Second)

		var waits []engine.Waiting
		write := func(ctx context.Context, n int64, o engine.Options, dryRun bool) error {
			o.Waiting = func(w engine.Waiting) { waits = append(waits, w) }
			return errorOf(e.writeWith(ctx, e.worker(o), n, "B", engine.PutOptions{DryRun: dryRun}))
		}
		awaits := engine.Options{AwaitKeys: true}
		for _, err := range []error{
			write(e.Context(), 3, engine.Options{}, false), write(e.Context(), 3, engine.Options{AwaitKeys: true, NoWait: true}, false), write(e.Context(), 3, awaits, true),
		} {
			e.deeplyEqual(wantRefusal(e.T, err, engine.ErrLeaseHeld).PossibleFrom, until)
		}
		e.deeplyEqual(len(waits), 0)
		hinted := wantRefusal(e.T, write(e.Context(), 3, engine.Options{AwaitKeys: true, NoWait: true}, false), engine.ErrLeaseHeld)
		e.deeplyEqual(hinted.Cures, []engine.Cure{{Kind: engine.CureWriteLater, Until: until}})
		e.is(write(e.within(10*time.Second), 3, awaits, false), context.DeadlineExceeded)
		e.is(write(e.Context(), 3, awaits, false), nil)
		if late := time.Since(until); late < 0 || late > 2*time.Second || len(waits) != 2 || !waits[1].Until.Equal(until) {
			e.Errorf("it was written %s after the attempt had expired, with the waits %v", late, waits)
		}
		until, err = s.BlockedUntil(e.Context(), outputKey, time.Now())
		e.deeplyEqual([]any{until, err}, []any{time.Time{}, nil})

		e.is(e.repair(100), nil)
		e.takes(workersWait*time.Second, (workersWait+2)*time.Second, func() { e.is(write(e.Context(), 100, awaits, false), nil) })
	})
}

func TestLastDelete(t *testing.T) {
	withWorkers(t, func(e *workersFixture) {
		s := e.openScope()
		last := func(want *engine.Deletion) {
			e.Helper()
			got, err := s.LastDelete(e.Context(), outputKey)
			e.is(err, nil)
			e.deeplyEqual(got, want)
		}
		last(nil)
		e.writes(1, "A", engine.Created)
		e.interrupt(2)
		last(nil) // the item has the mark, but the object is still there

		time.Sleep(997 * time.Second)
		e.writes(3, noObject, engine.Removed)
		time.Sleep(time.Hour)
		last(&engine.Deletion{Record: e.record(3, engine.Deleted), At: fakeDate(1000)})
		e.next("head", followedBy(func() { e.another(4, noObject) }))
		last(nil)

		e.next("send", losingRequest)
		e.is(errorOf(e.writeWith(e.Context(), e.worker(engine.Options{MaxAttempts: 1}), 5, "B", engine.PutOptions{})), engine.ErrOutcomeUnknown)
		last(nil) // that create can still be applied
	})
}

func TestUniqueKeyHasNoItem(t *testing.T) {
	withWorkers(t, func(e *workersFixture) {
		e.openScope()
		write := func(n int64, text string) error {
			return errorOf(e.writeWith(e.Context(), e.g, n, text, engine.PutOptions{UniqueKey: true, ExpectAbsent: true}))
		}
		e.is(write(1, "A"), nil)
		e.sent("send")
		e.deeplyEqual(last(e.store).Limit().IsZero(), false)
		e.is(write(1, "A"), nil)
		e.is(write(2, "B"), engine.ErrExists)
		e.sentOf("item", 0)

		e.store.Remove(outputKey)
		e.is(e.end(), nil)
		time.Sleep(time.Second)
		e.is(write(3, "C"), engine.ErrStale)
	})
}

// A copy and an edit open an attempt as a put does, and respect the mark of a delete.
func TestCopiesAndEditsUseTheItem(t *testing.T) {
	copying := func(size int) func(*workersFixture, int64) error {
		return func(e *workersFixture, n int64) error {
			e.store.Overwrite("in", strings.Repeat("x", size), nil)
			return errorOf(e.g.Copy(e.Context(), e.token(n), outputKey, engine.CopyFrom{Key: "in"}, nil))
		}
	}
	for name, write := range map[string]func(*workersFixture, int64) error{
		"a small copy": copying(1),
		"a large copy": copying(6 * mib),
		"an edit": func(e *workersFixture, n int64) error {
			return errorOf(e.g.Edit(e.Context(), e.token(n), outputKey, add("line"), nil))
		},
	} {
		t.Run(name, func(t *testing.T) {
			withWorkers(t, func(e *workersFixture) {
				e.writes(5, noObject, engine.Removed)
				e.is(write(e, 4), engine.ErrStale)
				e.next("send", precededBy(func() { e.open(attemptText(165, "absent")) }))
				e.is(write(e, 6), nil)
				e.open()

				first := e.store.Newest(outputKey).ETag
				e.is(write(e, 7), nil)
				e.deeplyEqual(e.store.Newest(outputKey).ETag == first, name == "a small copy")
				e.interrupt(8)
				e.is(write(e, 9), engine.ErrLeaseHeld)
			})
		})
	}
}

// Two buckets of a named scope can have the same key.
func TestItemsOfANamedScopeIncludeTheBucket(t *testing.T) {
	m := mems3.New()
	other := sharing(m, engine.Options{}).Options()
	mustDelete(t, newGuard(m), 5, "k", &engine.DeleteOptions{Absent: true})
	mustPut(t, engine.New(elsewhere{mems3.New()}, &other), 4, "k", "", nil)
	wantRefusal(t, tryPut(t, newGuard(m), 4, "k", "", nil), engine.ErrStale)
}
