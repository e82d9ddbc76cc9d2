package owner_test

import (
	"context"
	"errors"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/owner"
)

func TestWorkersWriteOnlyBelowTheirPrefixes(t *testing.T) {
	withOwnerFixture(t, "shared", func(w *ownerFixture) {
		w.shared()
		for url, owned := range map[string]bool{reports + "out": true, reports: true, top + "reports": false, top + "logs/out": false} {
			_, err := w.take(w.find("job"), owner.Options{AsWorker: true, Writes: url})
			r, refused := errors.AsType[*engine.Refusal](err)
			if owned {
				w.is(err, nil)
			} else if !refused || r.Reason != engine.ErrScopeMismatch || r.URL != url || r.Detail != "the workers' scope owns only "+reports {
				w.Errorf("%s: got %#v", url, r)
			}
		}
		_, err := w.take(w.find("job"), owner.Options{Writes: reports + "out"})
		if w.is(err, engine.ErrForWorkers); !errors.As(err, new(owner.OutsideError)) {
			w.Errorf("an owner got a %T", err)
		}
	})
}

func TestPassedTokenOfWorkersNeedsTheirIssuer(t *testing.T) {
	withOwnerFixture(t, "shared", func(w *ownerFixture) {
		w.shared()
		first, err := w.take(w.find("job"), asWorker)
		w.is(err, nil)
		for _, want := range []error{nil, io.EOF} {
			w.configure = issuerIs(w.counter, want)
			o, err := w.take(&owner.Scope{Name: "job", Site: w.site().At(top), Token: first.Token}, asWorker)
			if w.is(err, want); o.Token != first.Token || o.Fresh {
				w.Errorf("%+v after %v", o, first.Token)
			}
		}
	})
}

func TestTakeStopsAtAnUnreadableFence(t *testing.T) {
	for name, given := range map[string]string{"by name": "job", "by URL": reports} {
		withOwnerFixture(t, name, func(w *ownerFixture) {
			w.exclusive()
			w.own("job")
			hook := w.hookGets()
			s := w.find(given)
			time.Sleep(time.Minute) // the fence must be read again
			hook.before = func(context.Context, string) error {
				hook.before = nil
				return engine.ErrDenied
			}
			_, err := w.take(s, owner.Options{})
			w.is(err, engine.ErrDenied)
		})
	}
}

func TestDryRunIgnoresAHeldLease(t *testing.T) {
	withOwnerFixture(t, "exclusive", func(w *ownerFixture) {
		w.exclusive()
		_, err := w.take(w.find("job"), owner.Options{Lease: &owner.Lease{}})
		w.is(err, nil)
		_, err = w.take(w.find("job"), dryRun)
		w.is(err, nil)
	})
}

func TestOnlyAWriteOutsideGetsAFixForItsURL(t *testing.T) {
	withOwnerFixture(t, "a URL without its bucket", func(w *ownerFixture) {
		w.exclusive()
		_, err := w.take(w.find("job"), owner.Options{Writes: "s3://reports/out"})
		w.cureHas(err, engine.ErrScopeMismatch, "the URL should be "+reports+"out")
	})
	withOwnerFixture(t, "a file whose fence can't be read", func(w *ownerFixture) {
		const file = top + "out.csv"
		w.is(w.claimURL(file, func() {}), nil)
		hook := w.hookGets()
		s, err := owner.Find(w.Context(), w.site(), owner.Query{Name: file, File: true})
		w.is(err, nil)
		time.Sleep(time.Minute) // the fence must be read again
		hook.before = func(context.Context, string) error { return engine.ErrDenied }
		_, err = w.take(s, owner.Options{Writes: file})
		if w.cureHas(err, engine.ErrDenied, ""); strings.Contains(err.Error(), "only one file") {
			w.Errorf("the key is not at fault: %v", err)
		}
	})
}

func TestOnlyARunGetsAResult(t *testing.T) {
	withOwnerFixture(t, "exclusive", func(w *ownerFixture) {
		w.exclusive()
		for _, run := range []bool{false, true} {
			o, err := w.take(w.find("job"), owner.Options{Run: run})
			if w.is(err, nil); (o.Result != nil) != run {
				w.Errorf("as a run: %v, but the result is %v", run, o.Result)
			}
		}
	})
}
