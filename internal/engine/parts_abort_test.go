package engine_test

import (
	"context"
	"errors"
	"fmt"
	"net/http/httptrace"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/store/linger"
	"github.com/s3fence/s3fence/internal/testhelp/mems3"
)

// A slowCompleter is a store whose completions take a while, and go on without their callers as those of
// package s3store do.
type slowCompleter struct {
	*mems3.Store
	takes  time.Duration
	writes linger.Set
}

func (s *slowCompleter) CompleteUpload(ctx context.Context, up engine.Upload, req engine.CompleteRequest) (engine.PutResult, error) {
	return s.writes.Send(ctx, linger.Write{Upload: up.ID}, func(ctx context.Context, _ engine.Body) (engine.PutResult, error) {
		httptrace.ContextClientTrace(linger.Watch(ctx)).GotConn(httptrace.GotConnInfo{})
		time.Sleep(s.takes)
		return s.Store.CompleteUpload(ctx, up, req)
	})
}

func (s *slowCompleter) AbortUpload(ctx context.Context, up engine.Upload) error {
	return s.writes.Abort(ctx, "abort", up.ID, func(ctx context.Context) error { return s.Store.AbortUpload(ctx, up) })
}

// interruptedSoon returns a context that is cancelled after a second. It has no deadline.
func interruptedSoon(t *testing.T) context.Context {
	ctx, cancel := context.WithCancel(t.Context())
	time.AfterFunc(time.Second, cancel)
	return ctx
}

// noStagedCopyStays lets a minute pass, and then looks for staged objects and uploads.
func noStagedCopyStays(t *testing.T, s *mems3.Store) {
	t.Helper()
	time.Sleep(time.Minute)
	for o, err := range s.List(t.Context(), engine.ListOptions{Prefix: ".s3fence/staging/"}) {
		t.Errorf("left behind: %s, %v", o.Key, err)
	}
	noUploads(t, s)
}

func TestInterruptedPutLeavesNoStagedCopy(t *testing.T) {
	for _, takes := range []time.Duration{2 * time.Second, 30 * time.Second} {
		t.Run(fmt.Sprint(takes), func(t *testing.T) {
			withExclusiveFixture(t, func(e *exclusiveFixture) {
				g := engine.New(&slowCompleter{Store: e.store, takes: takes}, nil)
				begun := time.Now()
				e.store.Before = func(op, _ string) error {
					if op == "delete" && time.Since(begun) < takes {
						e.Error("the delete has come before the answer")
					}
					return nil
				}
				_, err := g.Put(interruptedSoon(e.T), e.token(1), "out/k", engine.Bytes(make([]byte, 7<<20)), &engine.PutOptions{Stage: true})
				if !errors.Is(err, context.Canceled) || time.Since(begun) != min(takes, 4*time.Second) {
					e.Errorf("after %s: %v", time.Since(begun), err)
				}
				noStagedCopyStays(e.T, e.store)
			})
		})
	}
}

func TestAbortWhileTheStagedCompletionIsOut(t *testing.T) {
	for takes, want := range map[time.Duration]error{2 * time.Second: nil, 30 * time.Second: engine.ErrConflict} {
		withExclusiveFixture(t, func(e *exclusiveFixture) {
			u := e.programUpload(engine.New(&slowCompleter{Store: e.store, takes: takes}, nil), &engine.PutOptions{Stage: true})
			_, err := u.Complete(interruptedSoon(e.T), u.sent, nil)
			e.is(err, context.Canceled)
			e.is(u.Abort(e.Context()), want)
			noStagedCopyStays(e.T, e.store)
			u.completes(nil, engine.ErrNoUpload)
		})
	}
}

func TestAbortWhileTheCopyIsOut(t *testing.T) {
	for name, c := range map[string]struct {
		takes        time.Duration
		answer, want error
	}{
		"applied":   {2 * time.Second, nil, engine.ErrNoUpload},
		"refused":   {2 * time.Second, engine.ErrDenied, nil},
		"still out": {5 * time.Second, nil, engine.ErrConflict},
	} {
		t.Run(name, func(t *testing.T) {
			withExclusiveFixture(t, func(e *exclusiveFixture) {
				g := e.guard(nil)
				e.putsBetween(g, e.token(1), "old", 1)
				u := e.programUpload(g, &engine.PutOptions{Stage: true, Sequence: 2})
				another := e.programUpload(g, &engine.PutOptions{Stage: true, Sequence: 3})
				e.store.Before = func(op, key string) error {
					if (op != "put" && op != "complete") || !strings.HasPrefix(key, "out/") {
						return nil
					}
					time.Sleep(c.takes)
					return c.answer
				}
				go u.Complete(e.Context(), u.sent, nil)
				time.Sleep(time.Second)
				e.is(another.Abort(e.Context()), nil)
				e.is(u.Abort(e.Context()), c.want)
				noStagedCopyStays(e.T, e.store)
			})
		})
	}
}

// A store that is putting the parts together may no longer know the upload, and not yet have the staged object.
func TestAbortWhileCompleteAwaitsTheStagedObject(t *testing.T) {
	for name, c := range map[string]struct {
		takes         time.Duration
		answer        error // to the abort
		want, written error
	}{
		"in time":   {2 * time.Second, nil, nil, engine.ErrNoUpload},
		"too late":  {2 * time.Second, engine.ErrNoUpload, engine.ErrNoUpload, nil},
		"still out": {5 * time.Second, engine.ErrNoUpload, engine.ErrConflict, nil},
	} {
		t.Run(name, func(t *testing.T) {
			withExclusiveFixture(t, func(e *exclusiveFixture) {
				u := e.programUpload(e.guard(nil), &engine.PutOptions{Stage: true})
				e.store.Before = func(op, key string) error {
					if op == "abort" {
						return c.answer
					}
					if op == "complete" && engine.IsOwn(key) {
						time.Sleep(c.takes)
					}
					return nil
				}
				written := make(chan error, 1)
				go func() {
					_, err := u.Complete(e.Context(), u.sent, nil)
					written <- err
				}()
				time.Sleep(time.Second)
				aborted := u.Abort(e.Context())
				e.is(<-written, c.written)
				e.is(aborted, c.want)
				noStagedCopyStays(e.T, e.store)
			})
		})
	}
}

// The object is later than the upload's beginning, but earlier than its completion, which may still replace it.
func TestAbortGoesByTheSequenceOfTheCompletion(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		g := e.guard(nil)
		u := e.programUpload(g, &engine.PutOptions{Stage: true, Sequence: 1})
		e.putsBetween(g, e.token(1), "between", 2)
		aborted := make(chan struct{})
		e.store.SwapBefore(func(op, key string) error {
			if (op == "put" || op == "complete") && strings.HasPrefix(key, "out/") {
				<-aborted
			}
			return nil
		})
		completed := make(chan error)
		go func() {
			_, err := u.Complete(e.Context(), u.sent, &engine.PutOptions{Sequence: 3})
			completed <- err
		}()
		synctest.Wait()
		err := u.Abort(e.Context())
		close(aborted)
		e.is(<-completed, nil)
		e.is(err, engine.ErrConflict)
	})
}

// A role that can't delete may abort, unless that leaves a write that can still be completed.
func TestAbortWithoutDeletePermission(t *testing.T) {
	for _, c := range []struct {
		state      string
		idempotent bool
		want       error
	}{
		{"begun", false, nil}, {"begun", true, nil},
		{"aborted", false, nil}, {"aborted", true, nil},
		{"assembled", false, engine.ErrNoUpload}, {"assembled", true, engine.ErrNoUpload},
		{"completed", false, engine.ErrNoUpload}, {"completed", true, nil},
	} {
		t.Run(fmt.Sprint(c), func(t *testing.T) {
			withExclusiveFixture(t, func(e *exclusiveFixture) {
				e.store.IdempotentUploads = c.idempotent
				g := e.guard(nil)
				e.putsBetween(g, e.token(1), "y", 1)
				u := e.programUpload(g, &engine.PutOptions{Sequence: 2})
				if c.state == "assembled" {
					u.interrupt()
				}
				e.store.Before = always("delete", engine.ErrDenied)
				switch c.state {
				case "aborted":
					e.is(u.Abort(e.Context()), nil)
				case "completed":
					u.completes(nil, nil)
				}
				e.is(u.Abort(e.Context()), c.want)
			})
		})
	}
}
