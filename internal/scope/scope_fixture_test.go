package scope_test

import (
	"context"
	"errors"
	"io"
	"iter"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/scope"
	"github.com/s3fence/s3fence/localstack"
)

// A world is the embedded store, with its bucket "data".
type world struct {
	testing.TB
	local *localstack.Local
}

func newWorld(t testing.TB) *world {
	l, err := localstack.Open(t.TempDir(), nil)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	return &world{t, l}
}

// inWorld runs test in fake time.
func inWorld(t *testing.T, name string, test func(w *world)) {
	t.Run(name, func(t *testing.T) { synctest.Test(t, func(t *testing.T) { test(newWorld(t)) }) })
}

func (w *world) is(err, want error) {
	w.Helper()
	if !errors.Is(err, want) {
		w.Fatalf("got %v, want %v", err, want)
	}
}

func (w *world) says(err, want error, words string) {
	w.Helper()
	if w.is(err, want); !strings.Contains(err.Error(), words) {
		w.Fatalf("%q lacks %q", err, words)
	}
}

// A watched store is one process's view of a bucket. Like S3, it lists no metadata.
type watched struct {
	guard.Store
	// before, if set, may fail a request.
	before           func(n int64, verb, key string) error
	requests, listed atomic.Int64
}

func (s *watched) request(verb, key string) error {
	if n := s.requests.Add(1); s.before != nil {
		return s.before(n, verb, key)
	}
	return nil
}

func (s *watched) Head(ctx context.Context, key string, o guard.HeadOptions) (guard.Object, error) {
	if err := s.request("HEAD", key); err != nil {
		return guard.Object{}, err
	}
	return s.Store.Head(ctx, key, o)
}

func (s *watched) Get(ctx context.Context, key string, o guard.ReadOptions) (guard.Object, io.ReadCloser, error) {
	if err := s.request("GET", key); err != nil {
		return guard.Object{}, nil, err
	}
	return s.Store.Get(ctx, key, o)
}

func (s *watched) Put(ctx context.Context, key string, r guard.PutRequest) (guard.PutResult, error) {
	if err := s.request("PUT", key); err != nil {
		return guard.PutResult{}, err
	}
	return s.Store.Put(ctx, key, r)
}

func (s *watched) DeleteWithin(ctx context.Context, key string, r guard.DeleteRequest) (guard.PutResult, error) {
	if err := s.request("DELETE", key); err != nil {
		return guard.PutResult{}, err
	}
	return s.Store.(guard.LimitedDeleter).DeleteWithin(ctx, key, r)
}

func (s *watched) List(ctx context.Context, o guard.ListOptions) iter.Seq2[guard.Listed, error] {
	return func(yield func(guard.Listed, error) bool) {
		if err := s.request("LIST", o.Prefix); err != nil {
			yield(guard.Listed{}, err)
			return
		}
		for l, err := range s.Store.List(ctx, o) {
			s.listed.Add(1)
			if l.Metadata = nil; !yield(l, err) {
				return
			}
		}
	}
}

// process returns a new process's Guard.
func (w *world) process(before func(n int64, verb, key string) error) *guard.Guard {
	return guard.New(&watched{Store: w.local.Store("data"), before: before}, &guard.Options{Owner: guard.Owner{User: "cron"}})
}

// own becomes the owner of url, with a counter's token or with the number run, and writes an object.
func (w *world) own(g *guard.Guard, url string, run int64) (s scope.Scope, tok guard.Token, err error) {
	ctx := w.Context()
	defer g.Release(ctx)
	switch s, err = scope.Use(ctx, g, url, scope.UseOptions{Numbered: run > 0}); {
	case err != nil:
	case run > 0:
		tok, _, err = g.ClaimNumber(ctx, s.Name, guard.Number{Run: run}, nil)
	default:
		tok, err = g.Issue(ctx, scope.Counter(g.Store()), s.Name)
	}
	if err == nil {
		_, err = g.Put(ctx, tok, strings.TrimPrefix(s.URL, "s3://data/")+"out", guard.Bytes(nil), nil)
	}
	return s, tok, err
}

func (w *world) mustOwn(url string, run int64) scope.Scope {
	w.Helper()
	s, _, err := w.own(w.process(nil), url, run)
	w.is(err, nil)
	return s
}

func (w *world) keys(prefix string) (keys []string) {
	for l, err := range w.local.Store("data").List(w.Context(), guard.ListOptions{Prefix: prefix}) {
		w.is(err, nil)
		keys = append(keys, l.Key)
	}
	return keys
}

// lose deletes objects around the guard.
func (w *world) lose(prefixes ...string) {
	for _, prefix := range prefixes {
		for _, key := range w.keys(prefix) {
			w.is(w.local.Store("data").Delete(w.Context(), key), nil)
		}
	}
}

// plain writes an object around the guard.
func (w *world) plain(key string) {
	_, err := w.local.Store("data").Put(w.Context(), key, guard.PutRequest{Condition: guard.IfAbsent(), Body: guard.Bytes(nil)})
	w.is(err, nil)
}
