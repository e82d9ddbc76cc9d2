package engine

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"reflect"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// TestClassify checks the class of each store error, however deeply it is wrapped.
func TestClassify(t *testing.T) {
	for _, tt := range []struct {
		err     error
		want    errorClass
		settled bool
	}{
		{nil, unknown, false},
		{errDown, unknown, false},
		{context.Canceled, unknown, false},
		{&Refusal{Reason: ErrStale}, final, true},
		{&gaveUp{3, errDown}, final, false},
		{ErrNoBucket, final, true},
		{ErrDenied, final, true},
		{ErrUnsupported, final, true},
		{ErrRejected, final, true},
		{ErrInvalid, final, true},
		{ErrUnreachable, final, true},
		{ErrPreconditionFailed, moved, false},
		{ErrNotFound, moved, false},
		{ErrNoUpload, moved, false},
		{ErrExpired, moved, false},
		{ErrConflict, retryable, false},
		{ErrNotSent, retryable, false},
		{ErrNotYetValid, retryable, false},
	} {
		for _, err := range []error{tt.err, fmt.Errorf("put: %w", tt.err)} {
			if got := classify(err); got != tt.want || isFinalAnswer(err) != tt.settled {
				t.Errorf("%v: class %d, settled %t; want %d, %t", err, got, isFinalAnswer(err), tt.want, tt.settled)
			}
		}
	}
}

// TestRetries checks the attempts, the waits and the result wherever a request is retried.
func TestRetries(t *testing.T) {
	for name, tt := range map[string]struct {
		errs  []error
		asked int
		waits int
		want  string
	}{
		"success":        {nil, 1, 0, ""},
		"down twice":     {[]error{errDown, errDown}, 3, 2, ""},
		"down for ever":  {[]error{errDown, errDown, errDown, errDown}, 3, 2, "gave up after 3 failed attempts: down"},
		"denied":         {[]error{ErrDenied, ErrDenied}, 1, 0, ErrDenied.Error()},
		"down, then no":  {[]error{errDown, ErrDenied}, 2, 1, ErrDenied.Error()},
		"a conflict":     {[]error{ErrConflict}, 2, 1, ""},
		"denied, deeper": {[]error{fmt.Errorf("so: %w", ErrDenied)}, 1, 0, "so: " + ErrDenied.Error()},
	} {
		t.Run(name, func(t *testing.T) {
			for way, do := range map[string]func(context.Context, *Guard, *call) error{
				"Retry": func(ctx context.Context, g *Guard, _ *call) error {
					return g.Retry(ctx, func(context.Context) error { return g.store.(*answeringStore).next() })
				},
				"head": func(ctx context.Context, g *Guard, c *call) error {
					obj, err := c.head(ctx, "k", HeadOptions{})
					if want := (Object{ETag: "1"}); err == nil && !reflect.DeepEqual(obj, want) || c.requests != g.store.(*answeringStore).asked {
						t.Errorf("%+v after %d requests", obj, c.requests)
					}
					return err
				},
				"settings": func(ctx context.Context, g *Guard, c *call) error {
					s, err := g.bucketSettings(ctx, c)
					if err == nil && s.DefaultSSE != "aws:kms" || c.requests != 2*g.store.(*answeringStore).asked {
						t.Errorf("%+v after %d requests", s, c.requests)
					}
					return err
				},
			} {
				synctest.Test(t, func(t *testing.T) {
					store := &answeringStore{errs: tt.errs}
					g := New(store, &Options{MaxAttempts: 3, Backoff: func(n int) time.Duration { return time.Duration(n) * time.Hour }})
					begun := time.Now()
					err := do(t.Context(), g, &call{g: g})
					text := ""
					if err != nil {
						text = strings.Replace(err.Error(), "read the bucket's settings: ", "", 1)
					}
					waited := map[int]time.Duration{1: time.Hour, 2: 3 * time.Hour}[tt.waits]
					if text != tt.want || store.asked != tt.asked || time.Since(begun) != waited {
						t.Errorf("%s: %q after %d requests and %v; want %q, %d, %v", way, text, store.asked, time.Since(begun), tt.want, tt.asked, waited)
					}
				})
			}
		})
	}
}

// TestCanceled: the end of a context ends each wait, and keeps what the store said before.
func TestCanceled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := &answeringStore{errs: []error{errDown}}
		g := New(store, &Options{Backoff: func(int) time.Duration { return time.Hour }})
		ended, end := context.WithCancel(t.Context())
		end()
		c := &call{g: g}
		if _, err := c.head(ended, "k", HeadOptions{}); err != context.Canceled || store.asked != 0 {
			t.Errorf("before the request: %v after %d requests", err, store.asked)
		}
		if err := c.pause(ended, ErrDenied); !errors.Is(err, context.Canceled) || !errors.Is(err, ErrDenied) {
			t.Errorf("before the wait: %v", err)
		}
		if own := fmt.Errorf("head: %w", context.Canceled); c.pause(ended, own) != own {
			t.Errorf("the context's own error is named twice: %v", c.pause(ended, own))
		}
		soon, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if _, err := c.head(soon, "k", HeadOptions{}); !errors.Is(err, context.DeadlineExceeded) || !errors.Is(err, errDown) {
			t.Errorf("during the wait: %v", err)
		}
		if gave := error(&gaveUp{2, errDown}); !errors.Is(gave, errDown) {
			t.Errorf("%v hides its cause", gave)
		}
	})
}

func TestNaming(t *testing.T) {
	named := errors.New("head s3://here/k: down")
	if got := naming("put", "s3://here/k", named); got != named {
		t.Errorf("named twice: %v", got)
	}
	if got := naming("put", "s3://here/k", errDown); got.Error() != "put s3://here/k: down" || !errors.Is(got, errDown) {
		t.Errorf("got %v", got)
	}
}

// TestProven: the profile is asked for until it vouches for the store, and then never again.
func TestProven(t *testing.T) {
	answers := []struct {
		profile Profile
		err     error
		want    string
	}{
		{Profile{UniqueETags: true}, ErrDenied, ErrDenied.Error()},
		{Profile{Bucket: "b", Failed: []string{"create-race"}}, nil, unproven("b", "its profile says that it fails: create-race").Error()},
		{Profile{Pass: true, UniqueETags: true}, nil, ""},
		{Profile{}, errDown, ""},
	}
	asked := 0
	g := New(&answeringStore{}, &Options{Profile: func(context.Context) (Profile, error) {
		asked++
		return answers[asked-1].profile, answers[asked-1].err
	}})
	for i, a := range answers {
		text := ""
		if err := g.requireProven(t.Context(), &call{g: g}); err != nil {
			text = err.Error()
		}
		if text != a.want || asked != min(i+1, 3) || g.hasRandomETags() != (i >= 2) {
			t.Errorf("call %d: %q after %d questions, %+v", i+1, text, asked, g.profile.known.Load())
		}
	}
	if err := New(&answeringStore{}, nil).requireProven(t.Context(), nil); err != nil {
		t.Errorf("without a source: %v", err)
	}
}

// TestAbsent: "not found" is an answer and is not retried.
func TestAbsent(t *testing.T) {
	store := &answeringStore{errs: []error{ErrNotFound}}
	g := New(store, nil)
	if obj, err := (&call{g: g}).head(t.Context(), "k", HeadOptions{}); err != ErrNotFound || !obj.DeleteMarker || store.asked != 1 {
		t.Errorf("%+v, %v after %d requests", obj, err, store.asked)
	}
}

// TestPause: a loop that counts its own failures gets the budgets and the waits of Retry.
func TestPause(t *testing.T) {
	for cause, want := range map[error]int{errDown: 10, ErrThrottled: 60, ErrDenied: 1} {
		n := 1
		g := New(stub{}, &Options{Backoff: func(got int) time.Duration {
			if got != n {
				t.Errorf("%v: wait %d after failure %d", cause, got, n)
			}
			return 0
		}})
		for g.Pause(t.Context(), n, cause) == nil {
			n++
		}
		if err := g.Pause(t.Context(), n, cause); n != want || !errors.Is(err, cause) {
			t.Errorf("%v after %d failures, want %d", err, n, want)
		}
	}
}

func TestThrottledBudget(t *testing.T) {
	for _, tt := range []struct {
		cause                    error
		most, attempts, warnings int
	}{{ErrThrottled, 0, 60, 1}, {ErrThrottled, 9, 9, 0}, {ErrThrottled, 70, 70, 1}, {errDown, 20, 20, 0}} {
		var log bytes.Buffer
		c := call{g: New(stub{}, &Options{MaxAttempts: tt.most, Backoff: func(int) time.Duration { return 0 }, Logger: slog.New(slog.NewTextHandler(&log, nil))})}
		attempts := 1
		for c.pause(t.Context(), tt.cause) == nil {
			attempts++
		}
		if attempts != tt.attempts || strings.Count(log.String(), "throttling") != tt.warnings {
			t.Errorf("%+v: %d attempts\n%s", tt, attempts, &log)
		}
	}
}

// An outlastingStore always gives the same answer to Outlasts.
type outlastingStore struct {
	answeringStore
	outlasts bool
}

func (s *outlastingStore) Outlasts(context.Context, error) bool { return s.outlasts }

func TestWhichOutagesAreOutlasted(t *testing.T) {
	const long = 3 * defaultAttempts
	for name, tt := range map[string]struct {
		cause                 error
		failures, maxAttempts int
		outlasts, succeeds    bool
	}{
		"no answer":           {cause: errDown, failures: long, outlasts: true, succeeds: true},
		"not sent":            {cause: ErrNotSent, failures: long, outlasts: true, succeeds: true},
		"unreachable":         {cause: ErrUnreachable, failures: long, outlasts: true, succeeds: true},
		"denied":              {cause: ErrDenied, failures: 1, outlasts: true},
		"out of order":        {cause: ErrOutOfOrder, failures: 1, outlasts: true},
		"patience at its end": {cause: errDown, failures: long},
		"few attempts":        {cause: errDown, failures: long, maxAttempts: defaultAttempts - 1, outlasts: true},
		"silent once":         {cause: ErrSilent, failures: 1, succeeds: true},
		"silent twice":        {cause: ErrSilent, failures: 2},
		"silent, one attempt": {cause: ErrSilent, failures: 1, maxAttempts: 1},
	} {
		s := &outlastingStore{answeringStore{errs: slices.Repeat([]error{tt.cause}, tt.failures)}, tt.outlasts}
		g := New(s, &Options{MaxAttempts: tt.maxAttempts, Backoff: func(int) time.Duration { return 0 }})
		want := tt.cause
		if tt.succeeds {
			want = nil
		}
		if err := g.Retry(t.Context(), func(context.Context) error { return s.next() }); !errors.Is(err, want) {
			t.Errorf("%s: got %v, want %v", name, err, want)
		}
	}
}

// Writes that need a fact at the same moment share one request, and a known fact takes no lock.
func TestFactIsAskedForOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFact[int64]()
		var asked atomic.Int64
		get := func() {
			v, err := f.get(t.Context(), nil, func(context.Context) (int64, error) { time.Sleep(time.Second); return asked.Add(1), nil })
			if err != nil || *v != 1 {
				t.Errorf("asked %d times: %v", asked.Load(), err)
			}
		}
		var wg sync.WaitGroup
		wg.Go(get)
		wg.Go(get)
		wg.Wait()
		f.asking.lock(t.Context())
		get()
	})
}

// A write that is interrupted stops waiting for another's request, and makes none of its own.
func TestWaitForAFactIsInterrupted(t *testing.T) {
	f := newFact[int]()
	f.asking.lock(t.Context())
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	v, err := f.get(ctx, (&call{g: New(stub{}, nil)}).pause, func(context.Context) (int, error) { return 1, nil })
	if v != nil || !errors.Is(err, context.Canceled) {
		t.Errorf("%v, %v", v, err)
	}
}
