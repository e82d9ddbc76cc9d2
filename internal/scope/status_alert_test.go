package scope_test

import (
	"context"
	"errors"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/scope"
)

// run makes a run of an exclusive scope. An unfinished one records no end.
func (f *fixture) run(name string, outcome engine.RunOutcome) {
	f.Helper()
	g, run := f.guard(), engine.NewRunRecorder(name)
	run.Watch(g)
	_, err := g.Issue(f.Context(), f.Issuer, name)
	f.is(err, nil)
	if outcome != engine.RunUnfinished {
		f.is(run.End(f.Context(), engine.RunResult{Outcome: outcome}), nil)
	}
}

// alarms returns what makes status --max-age 26h fail: "no success", the scopes whose runs count as failed, and "problem".
func (f *fixture) alarms(url string) string {
	var all []string
	alert := scope.Alert{MaxAge: 26 * time.Hour}
	for st, err := range f.Status(f.Context(), scope.StatusOptions{URL: url, ForAlert: true}) {
		if err != nil || len(st.Problems) > 0 {
			all = append(all, "problem")
		}
		if errors.Is(alert.Check(st), scope.ErrRunFailed) {
			all = append(all, st.Scope)
		}
	}
	if errors.Is(alert.End("here"), scope.ErrNoSuccess) {
		all = append(all, "no success")
	}
	return strings.Join(all, ", ")
}

func TestAlert(t *testing.T) {
	t.Parallel()
	// Each step is a run of the scope a or b, a claim that is no run, leaving the scope, or a time that passes.
	for steps, want := range map[string]string{
		"":                                   "no success",
		"a:succeeded 26h":                    "",
		"a:succeeded 26h1s":                  "no success",
		"a:succeeded 99h b:succeeded":        "",
		"a:succeeded 99h a:claim":            "no success",
		"a:succeeded 99h a:unknown":          "no success",
		"a:succeeded a:unknown a:claim":      "",
		"a:succeeded a:failed":               "a",
		"a:failed a:succeeded":               "",
		"a:failed":                           "a, no success",
		"a:failed 999h b:succeeded":          "a",
		"a:replaced b:failed a:claim":        "a, b, no success",
		"b:succeeded a:failed a:unknown":     "a",
		"b:succeeded a:failed a:unfinished":  "a",
		"b:succeeded a:unfinished a:claim":   "a",
		"b:succeeded a:unfinished a:unnamed": "a",
		"a:succeeded 24h a:unfinished 1h":    "",
		"a:unfinished 26h b:succeeded":       "",
		"a:unfinished 26h1s b:succeeded":     "a",
		"a:unfinished 99h a:succeeded":       "",
		"b:succeeded a:failed a:leave":       "",
		"a:succeeded a:leave":                "no success",
	} {
		t.Run(steps, func(t *testing.T) {
			t.Parallel()
			inFixture(t, func(f *fixture) {
				f.exclusive("a", "s3://data/")
				f.exclusive("b", "s3://data/")
				for step := range strings.FieldsSeq(steps) {
					f.take(step)
				}
				if got := f.alarms("s3://data/"); got != want {
					f.Errorf("got %q, want %q", got, want)
				}
			})
		})
	}
}

// take takes one step of TestAlert.
func (f *fixture) take(step string) {
	f.Helper()
	name, what, _ := strings.Cut(step, ":")
	var err error
	switch what {
	case "":
		var d time.Duration
		d, err = time.ParseDuration(step)
		time.Sleep(d)
	case "claim":
		f.claim(name)
	case "unnamed": // a Guard that does not add itself to the list
		_, err = engine.New(f.guard().Store(), nil).Issue(f.Context(), f.Issuer, name)
	case "leave":
		id, _, _ := f.Issuer.Peek(f.Context(), name)
		_, err = f.guard().Leave(f.Context(), "", name, id)
	default:
		f.run(name, engine.RunOutcome(what))
	}
	f.is(err, nil)
}

// A withoutRead is a store that denies reads of the keys that contain a text.
type withoutRead struct {
	engine.Store
	text string
}

func (s withoutRead) Get(ctx context.Context, key string, o engine.ReadOptions) (engine.Object, io.ReadCloser, error) {
	if strings.Contains(key, s.text) {
		return engine.Object{}, nil, engine.ErrDenied
	}
	return s.Store.Get(ctx, key, o)
}

func TestAlertFailsClosed(t *testing.T) {
	t.Parallel()
	for _, denied := range []string{"claims/a.json", "scopes/a.json"} {
		inFixture(t, func(f *fixture) {
			for _, name := range []string{"a", "b"} {
				f.exclusive(name, "s3://data/")
				f.run(name, engine.RunSucceeded)
			}
			f.wrap = func(s engine.Store) engine.Store { return withoutRead{s, denied} }
			if got := f.alarms("s3://data/"); got != "problem" {
				f.Errorf("without %s: %q", denied, got)
			}
		})
	}
}
