package scope_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/issuer"
	"github.com/s3fence/s3fence/internal/scope"
)

const heartbeatTTL = time.Minute

// withEachCounter runs test with a scope "a" whose first run has succeeded. A bucket dates its leases, and a table does not.
func withEachCounter(t *testing.T, name string, test func(f *fixture)) {
	for _, counter := range []string{"bucket", "table"} {
		t.Run(name+" in a "+counter, func(t *testing.T) {
			t.Parallel()
			inFixture(t, func(f *fixture) {
				if counter == "bucket" {
					f.Issuer = issuer.NewS3(front.Unseal(f.local.Store("data")), "")
				}
				f.exclusive("a", "s3://data/")
				f.run("a", engine.RunSucceeded)
				test(f)
			})
		})
	}
}

// liveLease takes the lease of the scope "a", and renews it.
func (f *fixture) liveLease() *issuer.Lease {
	f.Helper()
	lease, err := issuer.Acquire(f.Context(), f.Issuer, "a", issuer.LeaseOptions{Owner: "cron", TTL: heartbeatTTL})
	f.is(err, nil)
	f.Cleanup(func() { lease.Release(context.Background()) })
	return lease
}

// deadLease takes the lease of the scope "a", and never renews it.
func (f *fixture) deadLease() engine.Token {
	f.Helper()
	r := issuer.LeaseRecord{Owner: "killed", Version: engine.WriteID{1}, TTL: heartbeatTTL, Since: time.Now(), Beat: time.Now()}
	r, err := f.Issuer.SwapLease(f.Context(), "a", engine.WriteID{}, r, engine.Record{})
	f.is(err, nil)
	return r.Token
}

// beginRun claims a scope as a run.
func (f *fixture) beginRun(tok engine.Token) *engine.RunRecorder {
	f.Helper()
	g, run := f.guard(), engine.NewRunRecorder(tok.Scope())
	run.Watch(g)
	_, err := g.Claim(f.Context(), tok, nil)
	f.is(err, nil)
	return run
}

func TestAlertOnAStoppedHeartbeat(t *testing.T) {
	t.Parallel()
	for steps, want := range map[string]string{
		"killed 59s":                "",
		"killed 61s":                "a",
		"killed 1h":                 "a",
		"killed 1h token":           "a",
		"killed 1h alive":           "a",
		"killed 1h unclaimed":       "a",
		"killed 1h waiting 1m":      "a",
		"killed 1h a:succeeded":     "",
		"killed 1h a:leave":         "no success",
		"alive 10m":                 "",
		"alive standby 10m":         "",
		"killed-early 1h":           "",
		"killed-late 1h":            "",
		"a:unfinished 1h":           "",
		"killed-early a:unfinished": "",
	} {
		withEachCounter(t, steps, func(f *fixture) {
			for step := range strings.FieldsSeq(steps) {
				f.takeWithLease(step)
			}
			if got := f.alarms("s3://data/"); got != want {
				f.Errorf("got %q, want %q", got, want)
			}
		})
	}
}

// takeWithLease takes one step of TestAlertOnAStoppedHeartbeat.
func (f *fixture) takeWithLease(step string) {
	f.Helper()
	switch step {
	case "alive":
		f.beginRun(f.liveLease().Token())
	case "killed":
		f.beginRun(f.deadLease())
	case "killed-early": // before its claim
		f.deadLease()
	case "killed-late": // after it has recorded its success
		f.is(f.beginRun(f.deadLease()).End(f.Context(), engine.RunResult{Outcome: engine.RunSucceeded}), nil)
	case "token": // this releases an expired lease, and claims nothing
		_, err := f.Issuer.Issue(f.Context(), "a")
		f.is(err, nil)
	case "waiting": // for the lease of another scope
		f.liveLease()
	case "unclaimed": // the other scope's lease was held
		f.is(f.liveLease().Release(f.Context()), nil)
	case "standby":
		ended := make(chan error)
		go func() {
			_, err := issuer.Acquire(f.Context(), f.Issuer, "a", issuer.LeaseOptions{Owner: "standby", Wait: time.Hour})
			ended <- err
		}()
		f.Cleanup(func() { f.is(<-ended, context.Canceled) })
	default:
		f.take(step)
	}
}

// A scan of a table, or a slow reader of the output, can delay the check of a scope that was read.
func TestSlowAlertSparesAHealthyRun(t *testing.T) {
	t.Parallel()
	withEachCounter(t, "a lease", func(f *fixture) {
		f.beginRun(f.liveLease().Token())
		st := f.shows(inData, "a")[0]
		time.Sleep(2 * heartbeatTTL)
		alert := scope.Alert{MaxAge: time.Hour}
		f.is(alert.Check(st), nil)
	})
}
