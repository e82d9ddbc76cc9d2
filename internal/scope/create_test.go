package scope_test

import (
	"context"
	"strings"
	"sync"
	"testing"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/scope"
)

func TestCreationRepeatsNoSearch(t *testing.T) {
	inWorld(t, "one overlap check before the fence, and one after", func(w *world) {
		found, err := scope.Find(w.Context(), w.process(nil), reports)
		w.is(err, nil)
		var steps []string
		g := w.process(func(_ int64, verb, key string) error {
			if verb == "PUT" || key == ".s3fence/scopes/" {
				steps = append(steps, verb+" "+strings.Split(key, "/")[1])
			}
			return nil
		})
		s, err := scope.Use(w.Context(), g, reports, scope.UseOptions{Found: &found})
		w.is(err, nil)
		if got := strings.Join(steps, ", "); got != "PUT counters, LIST scopes, PUT scopes, LIST scopes" || !s.Created {
			w.Errorf("%s; created: %v", got, s.Created)
		}
	})
}

func TestInterruptedCreationIsFinished(t *testing.T) {
	for name, tt := range map[string]struct{ url, denied string }{
		"at the counter":                 {reports, "counters"},
		"at the fence":                   {reports, "scopes"},
		"at the fence, with a backslash": {`s3://data/a\b/`, "scopes"},
	} {
		inWorld(t, name, func(w *world) {
			g := w.process(func(_ int64, verb, key string) error {
				if verb == "PUT" && strings.HasPrefix(key, ".s3fence/"+tt.denied) {
					return guard.ErrDenied
				}
				return nil
			})
			for range 2 {
				s, err := scope.Use(w.Context(), g, tt.url, scope.UseOptions{})
				w.is(err, guard.ErrDenied)
				if s.Created || w.keys(".s3fence/scopes/") != nil {
					w.Fatalf("a failed creation returned %+v", s)
				}
			}
			if s := w.mustOwn(tt.url, 0); !s.Created || s.Fence == nil {
				w.Errorf("the next use returned %+v", s)
			}
		})
	}
}

func TestCreationKeepsAConcurrentlyCreatedCounter(t *testing.T) {
	inWorld(t, "the other process finishes first", func(w *world) {
		overtake := sync.OnceFunc(func() { w.mustOwn(reports, 0) })
		g := w.process(func(_ int64, verb, _ string) error {
			if verb == "PUT" {
				overtake()
			}
			return nil
		})
		s, _, err := w.own(g, reports, 0) // this fails if the counter's issuer id is no longer the fence's
		w.is(err, nil)
		if s.Created {
			w.Error("both processes created the scope")
		}
	})
}

func TestRefusedBackslashLeavesNoCounter(t *testing.T) {
	inWorld(t, "keys are paths", func(w *world) {
		const url = `s3://data/a\b/`
		g := guard.New(w.local.Store("data"), &guard.Options{Profile: func(context.Context) (guard.Profile, error) {
			return guard.Profile{Pass: true, LimitedWrites: true, KeysArePaths: true}, nil
		}})
		_, err := scope.Use(w.Context(), g, url, scope.UseOptions{})
		w.says(err, guard.ErrInvalid, "backslash")
		if keys := w.keys(""); keys != nil {
			w.Errorf("the bucket has %q", keys)
		}
		w.mustOwn(url, 0) // other stores accept it
	})
}
