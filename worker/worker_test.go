package worker_test

import (
	"errors"
	"os"
	"slices"
	"sync"
	"testing"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/issuer"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/worker"
)

func TestMain(m *testing.M) {
	if dir := os.Getenv(childEnv); dir != "" {
		serve(dir)
	}
	os.Exit(serverstest.Main(m))
}

// Case 23: an event is delivered three times at once; there is one write.
func TestDeliveredAtOnce(t *testing.T) {
	w, g, _ := open(t)
	var mu sync.Mutex
	var outcomes []engine.Outcome
	var tokens []engine.Token
	var wg sync.WaitGroup
	start := make(chan struct{})
	for range 3 {
		wg.Go(func() {
			<-start
			j, err := w.Begin(t.Context(), "A")
			if err != nil {
				t.Error(err)
				return
			}
			res, err := j.Put(t.Context(), "key", engine.Bytes([]byte("good")), nil)
			if err != nil {
				t.Error(err)
			}
			mu.Lock()
			defer mu.Unlock()
			outcomes, tokens = append(outcomes, res.Outcome), append(tokens, j.Token())
		})
	}
	close(start)
	wg.Wait()
	slices.Sort(outcomes)
	if !slices.Equal(outcomes, []engine.Outcome{engine.AlreadyApplied, engine.AlreadyApplied, engine.Created}) {
		t.Errorf("outcomes %q", outcomes)
	}
	if len(slices.Compact(tokens)) != 1 {
		t.Errorf("tokens %s", tokens)
	}
	if got := read(t, g, "key"); got != "good" {
		t.Errorf("the object holds %q", got)
	}
}

func TestOldEventAgain(t *testing.T) {
	w, g, _ := open(t)
	put(t, begin(t, w, "A"), "key", "of A", nil, engine.Created)
	put(t, begin(t, w, "B"), "key", "of B", nil, engine.Replaced)
	put(t, begin(t, w, "A"), "key", "of A", nil, worker.Superseded)
	put(t, begin(t, w, "A"), "key", "", nil, worker.Superseded)
	put(t, begin(t, w, "B"), "key", "of B", nil, engine.AlreadyApplied)
	if got := read(t, g, "key"); got != "of B" {
		t.Errorf("the object holds %q", got)
	}
}

// A paused delivery: it took its token before the newer event came, and writes after it. Keys
// that only it writes are still written.
func TestLateWriteGoesOnWithOtherKeys(t *testing.T) {
	w, g, _ := open(t)
	paused := begin(t, w, "A")
	put(t, begin(t, w, "B"), "one", "of B", nil, engine.Created)
	put(t, paused, "one", "of A", nil, worker.Superseded)
	put(t, paused, "two", "of A", nil, engine.Created)
	if one, two := read(t, g, "one"), read(t, g, "two"); one != "of B" || two != "of A" {
		t.Errorf("the objects hold %q and %q", one, two)
	}
}

// Case 23: a late retry with a different result, of the same size or empty.
func TestLateRetryWithOtherOutput(t *testing.T) {
	w, g, _ := open(t)
	put(t, begin(t, w, "A"), "key", "good", nil, engine.Created)
	for _, other := range []string{"", "bad!", "longer than the good one"} {
		put(t, begin(t, w, "A"), "key", other, nil, worker.Kept)
		if got := read(t, g, "key"); got != "good" {
			t.Errorf("after %q the object holds %q", other, got)
		}
	}
	if _, err := begin(t, w, "A").Delete(t.Context(), "key", nil); err != nil {
		t.Error(err)
	}
	put(t, begin(t, w, "A"), "key", "good", nil, engine.AlreadyApplied)
}

// A key that an event writes several times, and a delivery that is behind
// another one of the same event.
func TestSequence(t *testing.T) {
	w, g, _ := open(t)
	seq := func(n int64) *guard.PutOptions { return &guard.PutOptions{Sequence: n} }
	first, second := begin(t, w, "A"), begin(t, w, "A")
	put(t, first, "status", "begun", seq(1), engine.Created)
	put(t, second, "status", "begun", seq(1), engine.AlreadyApplied)
	put(t, first, "status", "done", seq(2), engine.Replaced)
	put(t, second, "status", "done", seq(2), engine.AlreadyApplied)
	put(t, begin(t, w, "A"), "status", "begun", seq(1), worker.Superseded)
	for _, opts := range []*guard.PutOptions{nil, seq(1), seq(2)} {
		if res, err := first.Put(t.Context(), "status", engine.Bytes([]byte("again")), opts); !errors.Is(err, engine.ErrInvalid) {
			t.Errorf("%+v: %q, %v", opts, res.Outcome, err)
		}
	}
	if got := read(t, g, "status"); got != "done" {
		t.Errorf("the object holds %q", got)
	}
}

func TestDelete(t *testing.T) {
	w, _, _ := open(t)
	put(t, begin(t, w, "A"), "key", "of A", nil, engine.Created)
	for _, tt := range []struct {
		event string
		want  engine.Outcome
	}{{"B", engine.Removed}, {"B", engine.AlreadyApplied}, {"A", worker.Superseded}} {
		if res, err := begin(t, w, tt.event).Delete(t.Context(), "key", nil); err != nil || res.Outcome != tt.want {
			t.Errorf("event %s deletes: %q, %v; want %q", tt.event, res.Outcome, err, tt.want)
		}
	}
	put(t, begin(t, w, "A"), "key", "of A", nil, worker.Superseded)
	put(t, begin(t, w, "C"), "key", "of C", nil, engine.Created)
	if _, err := begin(t, w, "D").Delete(t.Context(), "key", &guard.DeleteOptions{WriteID: engine.WriteID{1}}); !errors.Is(err, engine.ErrInvalid) {
		t.Errorf("a write id was given: %v", err)
	}
}

// A refusal is an error, not an outcome, if the event itself can't have caused it or nothing
// was written.
func TestErrors(t *testing.T) {
	w, g, _ := open(t)
	for name, tt := range map[string]struct {
		before func(j *worker.Job) error
		opts   *guard.PutOptions
		want   error
	}{
		"write id given": {nil, &guard.PutOptions{WriteID: engine.WriteID{1}}, engine.ErrInvalid},
		"another write with the event's token": {func(j *worker.Job) error {
			_, err := g.Put(t.Context(), j.Token(), "another write with the event's token", engine.Bytes(nil), nil)
			return err
		}, nil, engine.ErrReplayed},
	} {
		t.Run(name, func(t *testing.T) {
			j := begin(t, w, name)
			if tt.before != nil {
				if err := tt.before(j); err != nil {
					t.Fatal(err)
				}
			}
			for range 2 { // a failed write can be retried
				if res, err := j.Put(t.Context(), name, engine.Bytes([]byte("x")), tt.opts); !errors.Is(err, tt.want) {
					t.Errorf("%q, %v; want %v", res.Outcome, err, tt.want)
				}
			}
		})
	}
	if _, err := w.Begin(t.Context(), ""); !errors.Is(err, engine.ErrInvalid) {
		t.Errorf("no event: %v", err)
	}
}

func TestDryRun(t *testing.T) {
	w, g, _ := open(t)
	j := begin(t, w, "A")
	put(t, j, "key", "x", &guard.PutOptions{DryRun: true}, engine.Created)
	if _, err := g.Stat(t.Context(), "key"); !errors.Is(err, engine.ErrNotFound) {
		t.Errorf("a dry run wrote: %v", err)
	}
	put(t, j, "key", "x", nil, engine.Created)
}

// Each event and each key has a write id of its own, the same at each delivery.
func TestWriteIDs(t *testing.T) {
	w, _, _ := open(t)
	seen := map[engine.WriteID][2]string{}
	for _, ek := range [][2]string{{"A", "b c"}, {"A b", "c"}, {"A", "c"}, {"B", "c"}, {"A", "A c"}, {"1:A", "c"}} {
		var ids [2]engine.WriteID
		for i := range ids {
			res, err := begin(t, w, ek[0]).Put(t.Context(), ek[1], engine.Bytes(nil), &guard.PutOptions{DryRun: true})
			if err != nil {
				t.Fatal(err)
			}
			ids[i] = res.Record.WriteID
		}
		if ids[0] != ids[1] || ids[0].IsZero() {
			t.Errorf("%q has the write ids %s", ek, ids)
		}
		if other, twice := seen[ids[0]]; twice {
			t.Errorf("%q has the write id of %q", ek, other)
		}
		seen[ids[0]] = ek
	}
}

func TestExclusiveScopeIsRefused(t *testing.T) {
	w, g, l := open(t)
	if _, err := issuer.InitExclusive(t.Context(), g, l, "scope", issuer.ExclusiveOptions{Owns: []string{"s3://bucket/out/"}}); err != nil {
		t.Fatal(err)
	}
	_, err := w.Begin(t.Context(), "A")
	failsWith(t, err, engine.ErrScopeMismatch, "give the workers another prefix")
	failsWith(t, w.Do(t.Context(), nil), engine.ErrScopeMismatch, "give the workers another prefix")
	if claim, err := g.Claimed(t.Context(), "scope"); claim != nil || err != nil {
		t.Errorf("the scope is claimed: %v, %v", claim, err)
	}
}
