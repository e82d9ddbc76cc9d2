package owner_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/owner"
	"github.com/s3fence/s3fence/internal/site"
)

const job, step = "s3://data/job/", "s3://data/step/"

// A watchedBucket calls before ahead of each reading.
type watchedBucket struct {
	*bucket
	before func() error
}

func (b watchedBucket) Get(ctx context.Context, key string, o engine.ReadOptions) (engine.Object, io.ReadCloser, error) {
	if err := b.before(); err != nil {
		return engine.Object{}, nil, err
	}
	return b.bucket.Get(ctx, key, o)
}

// inside finds a scope for a process inside the run with this token. before precedes each reading of
// that run's fence.
func (w *ownerFixture) inside(run engine.Token, name string, before func() error) *owner.Scope {
	at := w.site().At(run.Home())
	at.Bucket = func(context.Context, string) (site.Bucket, error) {
		return site.Bucket{Store: watchedBucket{w.bucket, before}, Endpoint: site.Local}, nil
	}
	s := w.find(name)
	s.Outer = []*owner.Outer{{Token: run, Site: at}}
	return s
}

// What a step has done when it stops depends on when its run was replaced.
func TestStepOfAReplacedRun(t *testing.T) {
	for reading, want := range []struct{ issued, claimed int64 }{{1, 1}, {2, 1}, {2, 2}} {
		withOwnerFixture(t, fmt.Sprint("before reading ", reading+1), func(w *ownerFixture) {
			run := w.own(job)
			first := w.own(step)
			readings := 0
			s := w.inside(run, step, func() error {
				if readings == reading {
					w.own(job)
				}
				readings++
				return nil
			})
			o, err := w.take(s, owner.Options{Lease: &owner.Lease{}})
			if err == nil {
				_, err = o.Session(w.Context(), o.Guard, nil)
			}
			w.is(err, engine.ErrStale)
			if replaced, _ := errors.AsType[owner.ReplacedError](err); replaced.Token != run {
				w.Errorf("%v is not about %v", err, run)
			}
			w.is(o.Close(w.Context()), nil)
			fence, err := o.Guard.ExclusiveScope(w.Context(), first.Home(), first.Scope())
			w.is(err, nil)
			if issued := w.own(step).Number() - 1; issued != want.issued || fence.Number != want.claimed {
				w.Errorf("token %d was issued and %d has claimed, want %+v", issued, fence.Number, want)
			}
		})
	}
}

func TestStepThatCannotReadTheFence(t *testing.T) {
	for name, tt := range map[string]struct {
		cause, want error
		foreign     bool
	}{
		"denied":            {cause: engine.ErrDenied, want: engine.ErrDenied},
		"a failure":         {cause: engine.ErrRejected, want: engine.ErrRejected},
		"lost":              {cause: engine.ErrNotFound, want: engine.ErrFenceLost},
		"in another store?": {cause: engine.ErrNotFound, foreign: true},
	} {
		withOwnerFixture(t, name, func(w *ownerFixture) {
			s := w.inside(w.own(job), step, func() error { return tt.cause })
			s.Outer[0].Foreign = tt.foreign
			_, err := w.take(s, owner.Options{})
			if err == nil || !strings.Contains(err.Error(), "surrounding run") {
				w.Fatalf("got %v", err)
			}
			if tt.foreign && engine.ReasonOf(err) != "" {
				w.Errorf("%v blames a store that may be the wrong one", err)
			}
			if !tt.foreign {
				w.is(err, tt.want)
			}
		})
	}
}

// Jobs replace each other, and go on with their steps, which pause at random. No step may write after
// a step of a newer job has, or fence one out.
func TestRandomNestedRuns(t *testing.T) {
	for seed := range uint64(12) {
		withOwnerFixture(t, fmt.Sprint("seed ", seed), func(w *ownerFixture) {
			w.own(step)
			h := &nestedHistory{ownerFixture: w}
			var jobs sync.WaitGroup
			for i := range uint64(3) {
				random := rand.New(rand.NewPCG(seed, i))
				h.mu.Lock()
				run := w.own(job)
				h.mu.Unlock()
				jobs.Go(func() {
					for range 3 {
						h.step(run, func() { time.Sleep(time.Duration(random.Int64N(int64(time.Second)))) })
					}
				})
				time.Sleep(time.Duration(rand.New(rand.NewPCG(seed, ^i)).Int64N(int64(6 * time.Second))))
			}
			jobs.Wait()
			if h.newest != 3 {
				w.Errorf("the last write is of job %d, not of the newest", h.newest)
			}
		})
	}
}

type nestedHistory struct {
	*ownerFixture
	mu     sync.Mutex // only one process works at a time; they overlap in their pauses
	newest int64      // the newest job that has written
}

func (h *nestedHistory) step(run engine.Token, sleep func()) {
	h.mu.Lock()
	defer h.mu.Unlock()
	pause := func() {
		h.mu.Unlock()
		defer h.mu.Lock()
		sleep()
	}
	ctx := h.Context()
	pause()
	s := h.inside(run, step, func() error { return nil })
	// A pause right after a reading of the job's fence is the worst.
	open := s.Outer[0].Site.Bucket
	s.Outer[0].Site.Bucket = func(ctx context.Context, name string) (site.Bucket, error) {
		b, err := open(ctx, name)
		b.Store = pausingStore{b.Store, pause}
		return b, err
	}
	o, err := h.take(s, owner.Options{})
	defer o.Close(ctx) //nolint:staticcheck // an Owner is closed even after an error
	if err == nil {
		pause()
		err = o.Claim(ctx)
	}
	if err == nil {
		pause()
		_, err = o.Guard.Put(ctx, o.Token, "step/k", engine.Bytes(nil), nil)
	}
	switch {
	case err == nil && run.Number() < h.newest:
		h.Errorf("job %d has overwritten job %d", run.Number(), h.newest)
	case err == nil:
		h.newest = run.Number()
	case !errors.Is(err, engine.ErrStale) || run.Number() == 3:
		h.Errorf("a step of job %d: %v", run.Number(), err)
	}
}

// A pausingStore pauses after each reading.
type pausingStore struct {
	engine.Store
	pause func()
}

func (s pausingStore) Get(ctx context.Context, key string, o engine.ReadOptions) (engine.Object, io.ReadCloser, error) {
	defer s.pause()
	return s.Store.Get(ctx, key, o)
}
