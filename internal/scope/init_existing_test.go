package scope_test

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/issuer"
	"github.com/s3fence/s3fence/internal/scope"
	"github.com/s3fence/s3fence/internal/site"
)

// writeWithLostCounter leaves an object of the shared scope "job", whose counter does not exist.
func (w *scopeFixture) writeWithLostCounter() {
	tok, err := engine.NewToken(engine.IssuerID{1}, "job", 5)
	w.is(err, nil)
	_, err = w.process(nil).Put(w.Context(), tok, "out/report", engine.Bytes(nil), nil)
	w.is(err, nil)
}

// initShared reports whether the scope "job" has a counter after its init.
func (w *scopeFixture) initShared(at site.Site) (counted bool, err error) {
	_, err = w.initWith(at, scope.Setup{Name: "job", Stores: []string{"s3://data"}})
	_, _, missing := w.local.Peek(w.Context(), "job")
	return missing == nil, err
}

var errBroken = errors.New("broken")

// unreadCounters is an issuer whose counters can be made, but not read.
type unreadCounters struct{ issuer.ExclusiveIssuer }

func (unreadCounters) Peek(context.Context, string) (engine.IssuerID, int64, error) {
	return engine.IssuerID{}, 0, errBroken
}

func TestInitDoesNotTakeAFailedLookForANewScope(t *testing.T) {
	withScopeFixture(t, "the store fails from some request on", func(w *scopeFixture) {
		w.writeWithLostCounter()
		for failing := range int64(30) { // more than init sends
			counted, err := w.initShared(w.site(func(n int64, _, _ string) error {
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
		counted, err := w.initShared(at)
		w.is(err, errBroken)
		w.equal(counted, false)
	})
	withScopeFixture(t, "the store is slow", func(w *scopeFixture) {
		w.writeWithLostCounter()
		counted, err := w.initShared(w.site(func(int64, string, string) error {
			time.Sleep(3 * time.Second)
			return nil
		}))
		w.says(err, engine.ErrIssuerRefuses, "it is not new")
		w.equal(counted, false)
	})
	withScopeFixture(t, "the role may not look", func(w *scopeFixture) {
		var log strings.Builder
		at := w.site(func(int64, string, string) error { return engine.ErrDenied })
		at.Options.Logger = slog.New(slog.NewTextHandler(&log, nil))
		counted, err := w.initShared(at)
		w.is(err, nil)
		w.equal(counted, true)
		w.equal(strings.Contains(log.String(), "so the scope counts as new"), true)
	})
}
