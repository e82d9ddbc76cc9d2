package scope_test

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/s3fence/s3fence/internal/base/rules"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/issuer"
	"github.com/s3fence/s3fence/internal/scope"
)

// inUnconverted runs test with the unconverted scope "uploads". old has written in/kept, and a newer token has deleted in/gone.
func inUnconverted(t *testing.T, test func(f *sharedFixture, old engine.Token)) {
	inFixture(t, func(base *fixture) {
		f := &sharedFixture{fixture: base, sharedKind: sharedKinds["name in a table"]}
		old := f.writeOld(f.given, "in/kept")
		f.writeOld(f.given, "-in/gone")
		test(f, old)
	})
}

// convert converts the scope, and checks that old can't bring the deleted key back.
func (f *sharedFixture) convert(old engine.Token) {
	f.Helper()
	s := f.setup()
	s.Confirm = func(context.Context, scope.Made) error { return nil }
	if f.is(f.init(s), nil); !f.made.Converted || f.made.Issuer != old.Issuer() || f.made.Tombstones != 1 {
		f.Fatalf("the conversion: %+v", f.made)
	}
	g, _, _ := f.join(f.owns[0])
	_, err := g.Put(f.Context(), old, "in/gone", engine.Bytes(nil), nil)
	f.is(err, engine.ErrStale)
	f.work()
}

func TestConversionAsksFirst(t *testing.T) {
	inUnconverted(t, func(f *sharedFixture, old engine.Token) {
		f.writeOld("other", "in/theirs")
		f.is(f.init(scope.Setup{Name: f.given, Stores: []string{"s3://data"}}), engine.ErrUnconverted)

		no := errors.New("no")
		s := f.setup()
		s.Confirm = func(_ context.Context, plan scope.Made) error {
			if !plan.Converted || plan.Home != "s3://data/" || len(plan.Others) != 1 || plan.Others[0].Scope != "other" {
				t.Errorf("the plan is %+v", plan)
			}
			return no
		}
		f.is(f.init(s), no)
		s.DryRun = true
		if f.is(f.init(s), nil); !f.made.Converted || f.made.Tombstones != 1 {
			t.Errorf("the dry run: %+v", f.made)
		}
		f.shows(inData, "other unconverted", "uploads unconverted")

		f.convert(old)
		f.lists("in/kept", "in/theirs")
	})
}

func TestUnconvertedScopeIsAProblemOnlyWhereItHasWritten(t *testing.T) {
	inUnconverted(t, func(f *sharedFixture, _ engine.Token) {
		f.shows(scope.StatusOptions{URL: "s3://data/in/"}, "uploads unconverted")
		f.shows(scope.StatusOptions{Scope: "uploads"}, "uploads unconverted")
		f.shows(scope.StatusOptions{URL: "s3://data/out/"})
		if st := f.shows(scope.StatusOptions{URL: "s3://more"}, "uploads")[0]; !st.Unconverted() {
			t.Errorf("%+v", st)
		}
	})
}

func TestRestoredCounterCanBeConverted(t *testing.T) {
	inUnconverted(t, func(f *sharedFixture, old engine.Token) {
		f.Issuer = f.folder()
		if r := f.repair(f.given, scanData); !r.Unconverted || r.Counter.After != (issuer.Counter{Issuer: old.Issuer(), Number: 2 + rules.RepairGap}) {
			t.Fatalf("the repair is %+v", r)
		}
		f.convert(old)
	})
}

func TestInterruptedConversionIsAProblem(t *testing.T) {
	inUnconverted(t, func(f *sharedFixture, old engine.Token) {
		_, err := f.Issuer.Reconcile(f.Context(), f.given, issuer.ReconcileOptions{Shared: true})
		f.is(err, nil)
		for _, err := range []error{f.shows(inData, "uploads issuer-refuses")[0].Problems[0], f.init(scope.Setup{Name: f.given})} {
			if err == nil || !strings.Contains(err.Error(), "to finish it, run: s3fence init --workers --scope uploads") {
				t.Errorf("got %v", err)
			}
		}
		f.convert(old)
	})
}

func TestCounterFromBeforeTheConversionIsRepairedAsShared(t *testing.T) {
	inUnconverted(t, func(f *sharedFixture, old engine.Token) {
		f.convert(old)
		f.Issuer = f.folder()
		_, err := f.Issuer.Reconcile(f.Context(), f.given, issuer.ReconcileOptions{Issuer: old.Issuer(), AtLeast: 9})
		f.is(err, nil)
		f.shows(inData, "uploads issuer-refuses")
		f.recovers(f.admin().repair(f.given, scanData), old)
	})
}

func TestUnconvertedScopeCanBeLeftWithoutTimeLimits(t *testing.T) {
	inUnconverted(t, func(f *sharedFixture, _ engine.Token) {
		f.Guard = func(context.Context, string, string) (*engine.Guard, error) {
			return engine.New(unlimited{f.guard().Store()}, &engine.Options{Profile: func(context.Context) (engine.Profile, error) {
				return engine.Profile{Pass: true}, nil
			}}), nil
		}
		g, _ := f.Guard(f.Context(), "", "")
		f.is(g.CheckStore(f.Context(), true), engine.ErrStoreUnsafe)
		_, err := f.Leave(f.Context(), f.given, "s3://data/in/", scope.LeaveOptions{})
		f.is(err, nil)
		f.lists("in/kept")
	})
}

// unlimited is a store whose requests have no time limits.
type unlimited struct{ engine.Store }

func (unlimited) DeleteWithin(context.Context, string, engine.DeleteRequest) (engine.PutResult, error) {
	return engine.PutResult{}, engine.ErrUnsupported
}
