package worker_test

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/issuer"
	"github.com/s3fence/s3fence/worker"
)

// converted returns a worker of a scope in which release 0.18.0 has recorded the events A, B and C, with the numbers 1 to 3.
// Unless claim is 0, the scope was claimed with that number. It needs a fake clock.
func converted(t *testing.T, claim int64) *worker.Worker {
	ctx := t.Context()
	w, g, l := open(t)
	id := engine.IssuerID{1}
	_, err := l.Reconcile(ctx, "scope", issuer.ReconcileOptions{Create: true, Issuer: id})
	check(t, err)
	for _, event := range []string{"A", "B", "C"} {
		_, err := l.IssueFor(ctx, "scope", event)
		check(t, err)
	}
	if claim > 0 {
		r := engine.Record{Issuer: id, Scope: "scope", Number: claim, Sequence: 1, WriteID: engine.WriteID{1}, State: engine.Live}
		body := fmt.Sprintf(`{"s3fence_scope":1,"scope":"scope","issuer":"%s","token":%d,"sequence":1,"write_id":"%s"}`+"\n", id, claim, r.WriteID)
		putPlain(t, g.Store(), engine.ScopeFenceKey("", "scope"), body, map[string]string{engine.RecordKey: r.String()})
	}

	ended := func(context.Context, issuer.SharedScope) error { return nil }
	made, err := issuer.InitShared(ctx, engine.New(g.Store(), nil), l, "scope", issuer.SharedOptions{Owns: []string{"s3://bucket/"}, Confirm: ended})
	check(t, err)
	time.Sleep(time.Until(made.Fence.Quiet) + time.Second)
	return w
}

func TestPendingEventsKeepTheirTokensInAConversion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := converted(t, 0)
		put(t, begin(t, w, "B"), "k", "B", nil, engine.Created)
		put(t, begin(t, w, "A"), "k", "A", nil, worker.Superseded)
		put(t, begin(t, w, "new"), "k", "new", nil, engine.Replaced)
		put(t, begin(t, w, "C"), "k", "C", nil, worker.Superseded)
	})
}

// The output of an event that a claim has fenced out is not written, so its message must not count as done. A new token must
// not evade the claim either.
func TestClaimFromBeforeAConversion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := converted(t, 2)
		failsWith(t, putError(t, begin(t, w, "A"), "k", nil), engine.ErrStale, "before the scope's conversion")
		for _, take := range takesOfNewTokens {
			failsWith(t, take(t.Context(), begin(t, w, "A")), engine.ErrStale, "as a new event")
			check(t, take(t.Context(), begin(t, w, "C")))
		}
	})
}
