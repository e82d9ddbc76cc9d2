package probe_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/storetest/probe"
	"github.com/s3fence/s3fence/internal/testhelp/tier"
)

// A troubled store answers a request with the error of its trouble, if there is one.
type troubled struct {
	*liar
	trouble func(method, key string, metadata map[string]string) error
}

func (s troubled) Head(ctx context.Context, key string, opts engine.HeadOptions) (engine.Object, error) {
	if err := s.trouble("HEAD", key, nil); err != nil {
		time.Sleep(latency)
		return engine.Object{}, err
	}
	return s.liar.Head(ctx, key, opts)
}

func (s troubled) Get(ctx context.Context, key string, opts engine.ReadOptions) (engine.Object, io.ReadCloser, error) {
	if err := s.trouble("GET", key, nil); err != nil {
		time.Sleep(latency)
		return engine.Object{}, nil, err
	}
	return s.liar.Get(ctx, key, opts)
}

func (s troubled) Put(ctx context.Context, key string, req engine.PutRequest) (engine.PutResult, error) {
	if err := s.trouble("PUT", key, req.Headers.Metadata); err != nil {
		time.Sleep(latency)
		return engine.PutResult{}, err
	}
	return s.liar.Put(ctx, key, req)
}

func (s troubled) DeleteWithin(ctx context.Context, key string, req engine.DeleteRequest) (engine.PutResult, error) {
	if s.trouble("DELETE", key, nil) == engine.ErrNotFound {
		return engine.PutResult{}, nil // as the real stores report it
	}
	return s.liar.DeleteWithin(ctx, key, req)
}

func (s troubled) prove(t *testing.T) (probe.Report, error) {
	return probe.Run(t.Context(), probe.Target{Store: s, Remove: s.remove}, &probe.Options{Quick: true, Overwrites: 5})
}

// An outage with false 404s may begin at any request of the store test, which passes all the same.
func TestFalse404s(t *testing.T) {
	tier.Second(t)
	for methods, step := range map[string]int{"HEAD GET": 7, "HEAD GET PUT DELETE": 1} {
		for first, reached := 0, true; reached; first += step {
			synctest.Test(t, func(t *testing.T) {
				var mu sync.Mutex
				var until time.Time
				requests := 0
				r, err := troubled{newLiar(lies{}), func(method, _ string, _ map[string]string) error {
					mu.Lock()
					defer mu.Unlock()
					if requests == first {
						until = time.Now().Add(time.Duration(1+first%2*9) * time.Second / 2)
					}
					requests++
					if time.Now().Before(until) && strings.Contains(methods, method) {
						return engine.ErrNotFound
					}
					return nil
				}}.prove(t)
				reached = requests > first
				if err != nil || r.Verdict != probe.Pass || len(r.Limits) > 0 || !r.LimitedWrites || !r.TimeLimited {
					show(t, r)
					t.Fatalf("404 to %s from request %d: %v", methods, first, err)
				}
			})
		}
	}
}

// A verdict rests on what the store test has seen, and no store passes that it could not test.
func TestOnlyWhatWasShown(t *testing.T) {
	reset := errors.New("connection reset")
	on := func(methods, inKey string, after int, err error) func(string, string, map[string]string) error {
		var mu sync.Mutex
		left := after
		return func(method, key string, _ map[string]string) error {
			mu.Lock()
			defer mu.Unlock()
			if !strings.Contains(methods, method) || !strings.Contains(key, inKey) {
				return nil
			}
			if left--; left >= 0 {
				return nil
			}
			return err
		}
	}
	oddNames := func(err error) func(string, string, map[string]string) error {
		return func(_, _ string, metadata map[string]string) error {
			for name := range metadata {
				if strings.ContainsAny(name, "_.") {
					return err
				}
			}
			return nil
		}
	}
	racy := lies{gap: 50 * time.Millisecond}
	for _, tt := range []struct {
		name     string
		lies     lies
		trouble  func(string, string, map[string]string) error
		verdict  probe.Verdict
		property string
		says     string // the property's finding, or else the error
	}{
		{"odd names are rejected", lies{}, oddNames(engine.ErrRejected), probe.Pass, "metadata-roundtrip", "ignore_invalid_headers"},
		{"odd names are denied", lies{}, oddNames(engine.ErrDenied), probe.Pass, "metadata-roundtrip", "ignore_invalid_headers"},
		{"odd names, and the record is cut", lies{short: 100}, oddNames(engine.ErrRejected), probe.Fail, "metadata-roundtrip", "gives"},
		{"a test can't be set up", lies{}, on("PUT", "/merge-", 0, engine.ErrRejected), "", "", "metadata-replaced could not be tried"},
		{"the outage lasts", lies{}, on("HEAD GET", "", 20, engine.ErrNotFound), "", "", "404 for an object that exists"},
		{"every create gets 404", lies{}, on("PUT", "", 0, engine.ErrNotFound), "", "", "404 to a write"},
		{"the store loses objects again", lies{}, on("HEAD", "/hunt-", 0, engine.ErrNotFound), probe.Fail, "head-not-torn", "not there at all"},
		{"a race, then the network", racy, on("PUT", "/replace-", 0, reset), probe.Fail, "create-race", "several winners"},
		{"a round, then a denial", racy, on("PUT", "/create-", 16, engine.ErrDenied), probe.Fail, "create-race", "several winners"},
		{"a round, then a 404", racy, on("PUT", "/create-", 16, engine.ErrNotFound), probe.Fail, "create-race", "several winners"},
		{"a denial in the round", racy, on("PUT", "/create-", 8, engine.ErrDenied), probe.Fail, "create-race", "several winners"},
	} {
		bubble(t, tt.name, func(t *testing.T) {
			r, err := troubled{newLiar(tt.lies), tt.trouble}.prove(t)
			said := got(r, tt.property).Got
			if tt.property == "" {
				said = fmt.Sprint(err)
			}
			p := r.Profile("host", "bucket")
			if r.Verdict != tt.verdict || !strings.Contains(said, tt.says) || p.Pass != (tt.verdict == probe.Pass) ||
				slices.Contains(p.Failed, tt.property) != (tt.verdict == probe.Fail) {
				show(t, r)
				t.Errorf("verdict %q, error %v", r.Verdict, err)
			}
		})
	}
}
