//go:build unix

package fight

import (
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/issuer"
)

// pace is how much faster time passes for the guard. A permit then lasts two
// seconds, and the wait after an unclean takeover eleven.
const pace = 15

// A hurried store has a clock that runs faster than the server's, which is this machine's. The
// server still enforces every limit.
type hurried struct {
	engine.Store
	since time.Time
}

func (a *fighterConfig) hurried() hurried {
	return hurried{a.store(), a.Begun}
}

func (h hurried) date(t time.Time) time.Time {
	return h.since.Add(pace * t.Sub(h.since)).UTC().Truncate(time.Second)
}

// limit returns l by the server's clock, rounded down to the seconds of a signature.
func (h hurried) limit(l engine.Limit) engine.Limit {
	end := h.since.Add(l.From.Add(l.For).Sub(h.since) / pace).Truncate(time.Second)
	return engine.Limit{From: end.Add(-time.Minute), For: time.Minute}
}

// Head implements engine.Store.
func (h hurried) Head(ctx context.Context, key string, opts engine.HeadOptions) (engine.Object, error) {
	o, err := h.Store.Head(ctx, key, opts)
	o.Date = h.date(time.Now())
	return o, err
}

// Get implements engine.Store.
func (h hurried) Get(ctx context.Context, key string, opts engine.ReadOptions) (engine.Object, io.ReadCloser, error) {
	asked := time.Now()
	o, r, err := h.Store.Get(ctx, key, opts)
	o.Date, o.LastModified = h.date(asked), h.date(o.LastModified)
	return o, r, err
}

// Put implements engine.Store.
func (h hurried) Put(ctx context.Context, key string, req engine.PutRequest) (engine.PutResult, error) {
	if l := req.Condition.Limit(); l != (engine.Limit{}) {
		req.Condition = req.Condition.Within(h.limit(l))
	}
	res, err := h.Store.Put(ctx, key, req)
	res.Date = h.date(time.Now())
	return res, err
}

// DeleteWithin implements engine.Store.
func (h hurried) DeleteWithin(ctx context.Context, key string, req engine.DeleteRequest) (engine.PutResult, error) {
	req.Limit = h.limit(req.Limit)
	res, err := h.Store.DeleteWithin(ctx, key, req)
	res.Date = h.date(time.Now())
	return res, err
}

// seize takes the lease from a holder that is alive, which must then hand the scope over.
func seize(ctx context.Context, leases issuer.LeaseStore, rng *rand.Rand) (holder engine.Token) {
	if rng.IntN(2) == 0 {
		time.Sleep(time.Duration(rng.Int64N(int64(8 * ttl))))
		if r, err := leases.Lease(ctx, scope); err == nil && !r.Free() {
			return r.Token
		}
	}
	return holder
}

// enter claims the scope, and asks again and again, since the guard's own wait has the normal pace.
func (a *fighterConfig) enter(ctx context.Context, g *engine.Guard, tok engine.Token, log *diary) (*engine.Session, error) {
	var announced time.Time
	for ; ; time.Sleep(200 * time.Millisecond) {
		s, err := g.ResumeSession(ctx, tok, nil)
		if err == nil {
			e := event{What: entered}
			if announced.Sub(a.hurried().date(time.Now())) > time.Minute {
				e.Text = handedOver
			}
			return s, log.write(e)
		}
		r, ok := errors.AsType[*engine.Refusal](err)
		if !ok || r.Reason != engine.ErrLeaseHeld {
			return nil, err
		}
		if announced.IsZero() {
			announced = r.PossibleFrom
		}
	}
}

// handedOver marks the entry of an owner whose wait the former one has ended early.
const handedOver = "handed over"

// handOvers counts those entries.
func (h history) handOvers() (n int) {
	for _, p := range h.Processes {
		for _, e := range p.Events {
			if e.What == entered && e.Text == handedOver {
				n++
			}
		}
	}
	return n
}

// checkVersions dates every version and delete marker: none is younger than the entry of a newer
// owner than its own, and every reported write exists.
func checkVersions(t *testing.T, a *fighterConfig, h history, made []report) {
	t.Helper()
	reported := make(map[string]report)
	for _, r := range made {
		if r.VersionID != "" { // a write that was found applied after a lost answer has none
			reported[r.VersionID] = r
		}
	}
	store, owners := a.store(), make(map[int64]bool)
	versions, markers := 0, 0
	for l, err := range store.List(t.Context(), engine.ListOptions{Prefix: "k", Versions: true}) {
		if err != nil {
			t.Fatal(err)
		}
		number := reported[l.ID].Number
		delete(reported, l.ID)
		if !l.DeleteMarker {
			obj, err := store.Head(t.Context(), l.Key, engine.HeadOptions{VersionID: l.ID})
			rec, perr := engine.ParseRecord(obj.Metadata[engine.RecordKey])
			if err = errors.Join(err, perr); err != nil || rec.State != engine.Live {
				t.Fatalf("%s, version %s: %v, %v", l.Key, l.ID, rec, err)
			}
			number = rec.Number
			versions++
		} else if markers++; number == 0 {
			continue // its process was killed before it could report it
		}
		owners[number] = true
		for _, p := range h.Processes {
			for _, e := range p.Events {
				if e.What == entered && e.Owner > number && l.LastModified.After(e.At) {
					t.Errorf("token %d changed %s at %s, and token %d had stopped waiting at %s", number, l.Key, l.LastModified, e.Owner, e.At)
				}
			}
		}
	}
	for _, r := range reported {
		t.Errorf("lost: %+v", r)
	}
	t.Logf("%d versions and %d delete markers by %d owners, %d hand-overs", versions, markers, len(owners), h.handOvers())
	if len(owners) < 2 || h.handOvers() == 0 {
		t.Error("nobody took over from a live owner: nothing was shown")
	}
}
