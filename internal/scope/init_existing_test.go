package scope_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/s3fence/s3fence/internal/base/usage"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/issuer"
	"github.com/s3fence/s3fence/internal/scope"
	"github.com/s3fence/s3fence/internal/site"
)

// writeWithLostCounter leaves an object of the scope "job", whose counter does not exist.
func (w *scopeFixture) writeWithLostCounter() {
	w.written("out/report", "job", 5)
}

// initByName reports whether the scope "job" has a counter after its init.
func (w *scopeFixture) initByName(at site.Site) (counted bool, err error) {
	_, err = w.initWith(at, scope.Setup{Name: "job", Stores: []string{"s3://data"}})
	_, _, missing := w.local.Peek(w.Context(), "job")
	return missing == nil, err
}

var errBroken = errors.New("broken")

// unreadCounters is an issuer whose counters can't be read.
type unreadCounters struct{ issuer.ExclusiveIssuer }

func (unreadCounters) Reconcile(context.Context, string, issuer.ReconcileOptions) (issuer.Reconciled, error) {
	return issuer.Reconciled{}, errBroken
}

func TestInitDoesNotTakeAFailedLookForANewScope(t *testing.T) {
	withScopeFixture(t, "the store fails from some request on", func(w *scopeFixture) {
		w.writeWithLostCounter()
		for failing := range int64(30) { // more than init sends
			counted, err := w.initByName(w.site(func(n int64, _, _ string) error {
				if n > failing {
					return errBroken
				}
				return nil
			}))
			if counted || err == nil {
				w.Fatalf("the store failed after %d requests: the scope has a counter: %t, error: %v", failing, counted, err)
			}
		}
	})
	withScopeFixture(t, "the counter can't be read", func(w *scopeFixture) {
		w.writeWithLostCounter()
		at := w.site(nil)
		at.Table = func(context.Context) (issuer.ExclusiveIssuer, error) { return unreadCounters{w.local}, nil }
		counted, err := w.initByName(at)
		w.is(err, errBroken)
		w.equal(counted, false)
	})
	withScopeFixture(t, "the store is slow", func(w *scopeFixture) {
		w.writeWithLostCounter()
		counted, err := w.initByName(w.site(func(int64, string, string) error {
			time.Sleep(3 * time.Second)
			return nil
		}))
		w.says(err, engine.ErrIssuerRefuses, "it is not new")
		w.equal(counted, false)
	})
	withScopeFixture(t, "the role may not look", func(w *scopeFixture) {
		counted, err := w.initByName(w.site(func(int64, string, string) error { return engine.ErrDenied }))
		w.is(err, usage.Err)
		w.equal(counted, false)
	})
}

func TestInitWithoutPrefixesCreatesNothing(t *testing.T) {
	withScopeFixture(t, "with a counter", func(w *scopeFixture) {
		counted, err := w.initByName(w.site(nil))
		w.says(err, usage.Err, "s3fence init --workers --scope job s3://data/PREFIX/;")
		w.equal(counted, false)
	})
	withScopeFixture(t, "numbered", func(w *scopeFixture) {
		_, err := w.initWith(w.site(nil), scope.Setup{Name: "job", Numbered: true, Stores: []string{"s3://data"}})
		w.says(err, usage.Err, "--exclusive")
		w.equal(len(w.keys("")), 0)
	})
}
