package owner_test

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/owner"
	"github.com/s3fence/s3fence/internal/scope"
)

// cureHas checks that err is want, and has a fix with these words. Without any, it must have none.
func (w *ownerFixture) cureHas(err, want error, words string) {
	w.Helper()
	w.is(err, want)
	if got := scope.Cures(err, false); !strings.Contains(fmt.Sprint(got), words) || (len(got) == 0) != (words == "") {
		w.Errorf("the way out of %q is %q, want %q", err, got, words)
	}
}

func TestWayOutOfAWriteOutsideAURL(t *testing.T) {
	outside := owner.Options{Writes: top + "logs/today"}
	withOwnerFixture(t, "no other scope is looked up", func(w *ownerFixture) {
		w.own(top + "logs/")
		_, err := w.take(w.find(reports), outside)
		w.cureHas(err, engine.ErrScopeMismatch, "")
	})
	withOwnerFixture(t, "none, if the fence was lost", func(w *ownerFixture) {
		name := w.own(reports).Scope()
		s := w.find(reports)
		w.is(w.bucket.Delete(w.Context(), engine.ScopeFenceKey("", name)), nil)
		time.Sleep(time.Minute)
		_, err := w.take(s, outside)
		w.cureHas(err, engine.ErrFenceLost, "")
	})
}

func TestWayOutOfTheOtherKindOfScope(t *testing.T) {
	for words, runs := range map[string][2]int64{"leave out Options.Number": {0, 7}, "set Options.Number to N": {7, 0}} {
		withOwnerFixture(t, words, func(w *ownerFixture) {
			w.number.Run = runs[0]
			w.own(reports)
			w.number.Run = runs[1]
			_, err := w.take(w.find(reports), owner.Options{})
			w.cureHas(err, map[bool]error{true: engine.ErrIssuerMismatch, false: engine.ErrMissingToken}[w.number.Run > 0], words)
		})
	}
}

// withOverlap runs create, and then makes a scope appear that owns the whole bucket, as a race can.
func (w *ownerFixture) withOverlap(create func()) {
	w.Helper()
	_, err := engine.New(w.bucket, nil).MakeExclusive(w.Context(), "rival", engine.ExclusiveOptions{Issuer: engine.IssuerID{1}, Number: 1, Owns: []string{top}})
	w.is(err, nil)
	key := engine.ScopeFenceKey("", "rival")
	obj, r, err := w.bucket.Get(w.Context(), key, engine.ReadOptions{})
	w.is(err, nil)
	body, err := io.ReadAll(r)
	w.is(errors.Join(err, r.Close()), nil)
	w.is(w.bucket.Delete(w.Context(), key), nil)
	create()
	_, err = w.bucket.Put(w.Context(), key, engine.PutRequest{Condition: engine.IfAbsent(), Body: engine.Bytes(body), Headers: obj.Headers})
	w.is(err, nil)
}

func TestWayOutOfAnOverlap(t *testing.T) {
	inside := owner.Options{Writes: reports + "out"}
	overlap := func() (engine.Token, error) {
		rival := &engine.ExclusiveScope{Scope: "rival", URL: top + engine.ScopeFenceKey("", "rival"), Number: 1, Owns: []string{top}}
		return engine.Token{}, &engine.Refusal{Reason: engine.ErrScopeMismatch, Err: engine.OverlapError{URL: reports, Home: top, Other: rival}}
	}
	withOwnerFixture(t, "with a number", func(w *ownerFixture) {
		w.withOverlap(func() {
			_, err := engine.New(w.bucket, nil).MakeNumbered(w.Context(), "job", reports)
			w.is(err, nil)
		})
		w.number.Run = 7
		_, err := w.take(w.find("job"), inside)
		w.cureHas(err, engine.ErrScopeMismatch, "to end scope rival")
	})
	withOwnerFixture(t, "with a counter", func(w *ownerFixture) {
		w.withOverlap(w.exclusive)
		w.counter.instead = overlap
		_, err := w.take(w.find("job"), inside)
		w.cureHas(err, engine.ErrScopeMismatch, "to take turns with the jobs of scope "+top)
	})
	withOwnerFixture(t, "none for a name without a fence", func(w *ownerFixture) {
		w.counter.instead = overlap
		_, err := w.find("job").Take(w.Context(), nil, asWorker)
		w.cureHas(err, engine.ErrScopeMismatch, "")
	})
}
