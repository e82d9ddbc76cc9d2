package engine_test

import (
	"testing"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
)

func TestNextTakesNoToken(t *testing.T) {
	withWorkers(t, func(e *workersFixture) {
		s := e.openScope()
		for _, last := range []int64{0, 5} {
			e.table.Counter.Number = last
			next, err := s.Next(e.Context())
			e.deeplyEqual([]any{next, err}, []any{e.token(last + 1), nil})
			issued, err := s.LastIssued(e.Context(), e.record(1, engine.Live))
			e.deeplyEqual([]any{issued, err}, []any{last, nil})
			tok, err := s.Issue(e.Context())
			e.deeplyEqual([]any{tok, err}, []any{next, nil})
		}
		e.table.Refusal = errNoAnswer
		e.is(errorOf(s.Next(e.Context())), errNoAnswer)
	})
}

func TestNewTokenMustFitTheSharedFence(t *testing.T) {
	replaced := engine.Refusal{Reason: engine.ErrIssuerRefuses, Detail: "its counter was replaced"}
	for name, c := range map[string]struct {
		scope   string
		counter engine.Counter
		want    engine.Refusal
	}{
		"another counter of a URL": {workersScope, engine.Counter{Issuer: otherID, Number: 9, Shared: true}, replaced},
		"the counter of a job":     {"many", engine.Counter{Issuer: jobIssuerID, Number: 9, Home: memHome}, replaced},
		"below the floor": {"many", engine.Counter{Issuer: jobIssuerID, Number: 3, Shared: true}, engine.Refusal{
			Reason: engine.ErrIssuerRefuses, Detail: "it issued 4, but had reached 5",
		}},
		"another counter of a name": {"many", engine.Counter{Issuer: otherID, Number: 9, Shared: true}, engine.Refusal{
			Reason: engine.ErrIssuerMismatch, Detail: "issuer id " + jobIssuerID.String() + ", but this issuer's counter has " + otherID.String(),
			Cures: []engine.Cure{{Kind: engine.CureOtherIssuer}, {Kind: engine.CureReconcileGone, Scope: "many", Issuer: jobIssuerID}},
		}},
	} {
		t.Run(name, func(t *testing.T) {
			withoutWorkers(t, func(e *workersFixture) {
				o := sharingFolders("out/")
				o.Carried = 5
				e.is(errorOf(e.guard(nil).MakeWorkers(e.Context(), c.scope, o)), nil)
				e.table.Counter = c.counter
				c.want.URL = map[string]string{"many": "scope many", workersScope: workersURL}[c.scope]
				if c.want.Cures == nil {
					c.want.Cures = []engine.Cure{{Kind: engine.CureReconcile, Scope: c.scope}}
				}
				tok, err := e.issue(c.scope)
				e.refusedWhole(err, c.want)
				e.deeplyEqual(tok, engine.Token{})
			})
		})
	}
}

// A refusal means that the items may be lost. An outage says nothing about them.
func TestOnlyARefusalOfTheCounterStopsEarlierTokens(t *testing.T) {
	for failure, refuses := range map[error]bool{errNoAnswer: false, engine.ErrIssuerRefuses: true, engine.ErrRolledBack: true} {
		withWorkers(t, func(e *workersFixture) {
			g := e.guard(nil) // without Options.Issuer, a write can't open the scope again
			s, err := g.OpenShared(e.Context(), e.table, workersScope)
			e.is(err, nil)
			e.is(errorOf(s.Issue(e.Context())), nil)

			e.table.Refusal = failure
			e.is(errorOf(s.Issue(e.Context())), failure)
			err = errorOf(e.writeWith(e.Context(), g, 1, "A", engine.PutOptions{}))
			e.deeplyEqual([]bool{s.Outdated(), err != nil}, []bool{refuses, refuses})
		})
	}
}

func TestSharedScopeIsOutdatedOnceItIsSeenToBeLeft(t *testing.T) {
	withWorkers(t, func(e *workersFixture) {
		s := e.openScope()
		e.is(e.end(), nil)
		e.deeplyEqual(s.Outdated(), false)
		e.is(e.write(1, "A"), engine.ErrStale)
		e.deeplyEqual(s.Outdated(), true)
		e.says(errorOf(e.issue(workersScope)), "was left")
	})
}

func TestNotedRollbackSparesTheCounter(t *testing.T) {
	withWorkers(t, func(e *workersFixture) {
		before := e.table.Counter
		e.openScope().NoteRollback(errLost)
		for range 2 {
			s := e.openShared(workersScope)
			s.NoteRollback(errNoAnswer)
			e.is(errorOf(s.Issue(e.Context())), errLost)
			_, _, err := s.IssueFor(e.Context(), "a")
			e.is(err, errLost)
		}
		e.deeplyEqual(e.table.Counter, before)
	})
}

func TestVerificationLastsAMinuteOrUntilARepair(t *testing.T) {
	withWorkers(t, func(e *workersFixture) {
		s := e.openScope()
		e.table.Counter.Number = 0 // a counter that has issued nothing is not below the first floor
		readsAfter := func(d time.Duration) int {
			time.Sleep(d)
			e.is(errorOf(s.LastDelete(e.Context(), outputKey)), nil)
			return e.table.CounterReads
		}
		e.deeplyEqual([]int{readsAfter(0), readsAfter(time.Minute - 1), readsAfter(1)}, []int{1, 1, 2})

		e.table.Counter.Number = 100
		e.is(errorOf(e.g.RepairWorkers(e.Context(), e.token(100), engine.WorkersRepair{})), nil)
		e.deeplyEqual([]int{readsAfter(0), readsAfter(0)}, []int{3, 3})
	})
}

func TestEventNeedsAnIDAndATable(t *testing.T) {
	withWorkers(t, func(e *workersFixture) {
		_, _, err := e.openScope().IssueFor(e.Context(), "")
		e.is(err, engine.ErrInvalid)

		inBucket := struct {
			*engine.MemTable
			IssueFor struct{} // hides the method
		}{MemTable: e.table}
		s, err := e.g.OpenShared(e.Context(), inBucket, workersScope)
		e.is(err, nil)
		_, _, err = s.IssueFor(e.Context(), "a")
		e.is(err, engine.ErrUnsupported)
	})
}

// The id under which an event is recorded is a stored format.
func TestStoredIDOfAnEvent(t *testing.T) {
	for scope, id := range map[string]string{workersScope: "1 a", "many": "a"} {
		withoutWorkers(t, func(e *workersFixture) {
			e.is(errorOf(e.guard(nil).MakeWorkers(e.Context(), scope, sharingFolders("out/"))), nil)
			recorded, err := e.table.IssueFor(e.Context(), scope, id)
			e.is(err, nil)
			tok, _, err := e.openShared(scope).IssueFor(e.Context(), "a")
			e.deeplyEqual([]any{tok, err}, []any{recorded, nil})
		})
	}
}

func TestEventIsForgottenOnlyBelowTheFloor(t *testing.T) {
	withNamedScope(t, 0, func(e *workersFixture) {
		e.table.Counter.Number = 98
		for _, event := range []string{"below", "at"} {
			e.is(errorOf(e.table.IssueFor(e.Context(), "many", event)), nil)
		}
		e.is(errorOf(e.guard(nil).RepairWorkers(e.Context(), e.oldToken(100), engine.WorkersRepair{})), nil)
		s := e.openShared("many")
		gets := func(event string, want int64, wantErr error, requests string) {
			e.Helper()
			tok, _, err := s.IssueFor(e.Context(), event)
			e.is(err, wantErr)
			e.deeplyEqual(tok.Number(), want)
			e.sent(requests)
		}
		gets("at", 100, nil, "")
		e.next("forget", losingRequest)
		gets("below", 0, errNoAnswer, "forget")
		gets("below", 101, nil, "forget")

		e.table.Refusal = errLost
		gets("new", 0, errLost, "")
	})
}

func TestFailureToForgetAnEventIsReported(t *testing.T) {
	withWorkers(t, func(e *workersFixture) {
		_, forget, err := e.openScope().IssueFor(e.Context(), "a")
		e.is(err, nil)
		e.next("forget", losingRequest)
		e.is(forget(e.Context()), errNoAnswer)
	})
}

// Only a token of the scope's own counter can have been fenced out before the conversion.
func TestEventOfAnotherCounterIsRefused(t *testing.T) {
	withNamedScope(t, 5, func(e *workersFixture) {
		for event, last := range map[string]int64{"below the floor": 2, "above it": 9} {
			e.table.Counter.Issuer, e.table.Counter.Number = otherID, last
			_, _, err := e.openShared("many").IssueFor(e.Context(), event)
			e.is(err, engine.ErrIssuerMismatch)
		}
	})
}
