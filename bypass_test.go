package s3fence_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/smithy-go"

	"github.com/s3fence/s3fence"
	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/guard/audit"
	"github.com/s3fence/s3fence/internal/base/pool"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/testhelp/locked"
	"github.com/s3fence/s3fence/localstack"
)

// An awsLike is the embedded store with the dates and listings of AWS: an error is dated two seconds early, and a listing
// has whole seconds and no metadata.
type awsLike struct {
	*localstack.Local
	t   *testing.T
	log locked.Buffer
	// listing, unless nil, runs before each listing under reports/, and can make it fail.
	listing atomic.Pointer[func(context.Context) error]
}

// withAWSLike runs a test in virtual time, which begins in the middle of a second.
func withAWSLike(t *testing.T, name string, test func(*testing.T, *awsLike)) {
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			defer time.Sleep(time.Hour) // a bubble must end empty
			time.Sleep(time.Second / 2)
			test(t, &awsLike{Local: open(t), t: t})
		})
	})
}

func (a *awsLike) Store(bucket string) guard.Store {
	return front.Seal(awsLikeStore{front.Unseal(a.Local.Store(bucket)), a})
}

type awsLikeStore struct {
	engine.Store
	of *awsLike
}

func (s awsLikeStore) Head(ctx context.Context, key string, o engine.HeadOptions) (engine.Object, error) {
	obj, err := s.Store.Head(ctx, key, o)
	return backdated(obj, err), err
}

func (s awsLikeStore) Get(ctx context.Context, key string, o engine.ReadOptions) (engine.Object, io.ReadCloser, error) {
	obj, body, err := s.Store.Get(ctx, key, o)
	return backdated(obj, err), body, err
}

func backdated(obj engine.Object, err error) engine.Object {
	if err != nil && !obj.Date.IsZero() {
		obj.Date = obj.Date.Add(-2 * time.Second)
	}
	return obj
}

func (s awsLikeStore) List(ctx context.Context, o engine.ListOptions) iter.Seq2[engine.Listed, error] {
	return func(yield func(engine.Listed, error) bool) {
		if hook := s.of.listing.Load(); hook != nil && strings.HasPrefix(o.Prefix, "reports/") {
			if err := (*hook)(ctx); err != nil {
				yield(engine.Listed{}, err)
				return
			}
		}
		for l, err := range s.Store.List(ctx, o) {
			l.LastModified = l.LastModified.Truncate(time.Second)
			l.Metadata = nil
			if !yield(l, err) {
				return
			}
		}
	}
}

func (a *awsLike) options(o s3fence.Options) *s3fence.Options {
	o.Embedded = a
	o.Logger = slog.New(slog.NewTextHandler(&a.log, &slog.HandlerOptions{Level: slog.LevelWarn}))
	return &o
}

func (a *awsLike) own(o s3fence.Options) *s3fence.Owner { return own(a.t, *a.options(o)) }

// bypass creates an object without s3fence.
func (a *awsLike) bypass(key string) {
	req := engine.PutRequest{Condition: engine.IfAbsent(), Body: engine.Bytes([]byte("x"))}
	if _, err := front.Unseal(a.Local.Store("bucket")).Put(a.t.Context(), key, req); err != nil {
		a.t.Fatal(err)
	}
}

func (a *awsLike) failListings(err error) {
	a.listing.Store(new(func(context.Context) error { return err }))
}

// want checks that err and the log contain these texts, or are empty if a text is.
func (a *awsLike) want(err error, says, logs string) {
	a.t.Helper()
	if (err == nil) != (says == "") || !strings.Contains(fmt.Sprint(err), says) {
		a.t.Errorf("got %v, want %q", err, says)
	}
	if log := a.log.String(); (log == "") != (logs == "") || !strings.Contains(log, logs) {
		a.t.Errorf("the log is %q, want %q", log, logs)
	}
}

var errListingDenied = fmt.Errorf("%w: %w", engine.ErrDenied, &smithy.GenericAPIError{Code: "AccessDenied"})

const (
	bypassedK     = "written without s3fence (objects: 1): s3://bucket/reports/k;"
	checkNotEnded = "the check for writes that bypassed s3fence is incomplete"
)

func TestFinishFindsABypass(t *testing.T) {
	withAWSLike(t, "in the first second", func(t *testing.T, a *awsLike) {
		o := a.own(s3fence.Options{})
		a.bypass("reports/k")
		a.want(o.Finish(nil), bypassedK, "")
		a.want(a.own(s3fence.Options{}).Finish(nil), "", "") // the next owner is not blamed
		wantRuns(t, a.Local, reports, "succeeded failed")
	})
	withAWSLike(t, "work that has failed", func(_ *testing.T, a *awsLike) {
		o := a.own(s3fence.Options{})
		a.bypass("reports/k")
		a.want(o.Finish(errors.New("no rows")), "no rows", bypassedK)
	})
	withAWSLike(t, "work that was cancelled", func(t *testing.T, a *awsLike) {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		o, err := s3fence.Own(ctx, nil, reports, a.options(s3fence.Options{}))
		if err != nil {
			t.Fatal(err)
		}
		a.bypass("reports/k")
		cancel()
		a.want(o.Finish(nil), bypassedK, "")
	})
	withAWSLike(t, "turned off", func(t *testing.T, a *awsLike) {
		start := time.Now()
		o := a.own(s3fence.Options{SkipBypassCheck: true})
		a.bypass("reports/k")
		a.want(o.Finish(nil), "", "")
		if took := time.Since(start); took > 0 {
			t.Errorf("it was delayed by %v", took)
		}
	})
}

func TestGuardedWritesAreNoBypass(t *testing.T) {
	withAWSLike(t, "client, session and token", func(t *testing.T, a *awsLike) {
		ctx := t.Context()
		a.bypass("reports/old")
		a.bypass("reports/adopted")
		previous := a.own(s3fence.Options{SkipBypassCheck: true})
		put(ctx, previous, "bucket", "reports/previous", "x")
		a.want(previous.Finish(nil), "", "")

		o := a.own(s3fence.Options{})
		a.bypass("other/k")
		if code := put(ctx, o, "bucket", "reports/client", "x"); code != "" {
			t.Fatal(code)
		}
		g := guard.New(a.Store("bucket"), nil)
		_, ofSession := o.Session().Put(ctx, "reports/session", guard.Bytes(nil), nil)
		_, ofGuard := g.Put(ctx, o.Session().Token(), "reports/guard", guard.Bytes(nil), nil)
		_, ofAdoption := g.Adopt(ctx, o.Session().Token(), "reports/adopted", nil)
		a.want(o.Finish(errors.Join(ofSession, ofGuard, ofAdoption, g.Release(ctx))), "", "")
	})
}

func TestRoleThatMayNotList(t *testing.T) {
	withAWSLike(t, "from the start", func(t *testing.T, a *awsLike) {
		running := a.own(s3fence.Options{SkipBypassCheck: true})
		a.failListings(errListingDenied)
		_, err := s3fence.Own(t.Context(), nil, reports, a.options(s3fence.Options{TakeOver: true}))
		a.want(err, "the role must be allowed to list s3://bucket/reports/", "")
		if code := put(t.Context(), running, "bucket", "reports/k", "x"); code != "" {
			t.Errorf("the running owner was displaced: %s", code)
		}
		a.want(running.Finish(nil), "", "")
		a.want(a.own(s3fence.Options{SkipBypassCheck: true}).Finish(nil), "", "")
	})
	withAWSLike(t, "at the end", func(t *testing.T, a *awsLike) {
		o := a.own(s3fence.Options{})
		a.failListings(errListingDenied)
		a.want(o.Finish(nil), checkNotEnded, "")
		wantRuns(t, a.Local, reports, "failed")
	})
	withAWSLike(t, "an outage", func(_ *testing.T, a *awsLike) {
		a.want(a.own(s3fence.Options{}).Finish(nil), "", "")
		a.failListings(errors.New("connection reset"))
		a.want(a.own(s3fence.Options{}).Finish(nil), "", checkNotEnded)
	})
}

// invoke runs w in a function that has 9 seconds, and so is cut off after 6. It returns how long that took.
func (a *awsLike) invoke(url string, o s3fence.Options, w work) (time.Duration, error) {
	ctx, cancel := context.WithTimeout(a.t.Context(), 9*time.Second)
	defer cancel()
	start := time.Now()
	err := s3fence.OwnForInvocation(ctx, nil, url, a.options(o), w)
	return time.Since(start), err
}

func TestInvocationFindsABypass(t *testing.T) {
	for url, o := range map[string]s3fence.Options{reports: {}, reports + "k": {File: true}} {
		withAWSLike(t, url, func(t *testing.T, a *awsLike) {
			took, err := a.invoke(url, o, func(context.Context, *s3.Client) error {
				time.Sleep(time.Second)
				a.bypass("reports/k")
				return nil
			})
			a.want(err, bypassedK, "")
			if took != time.Second {
				t.Errorf("it took %v", took)
			}
			_, err = a.invoke(url, o, doNothing)
			a.want(err, "", "")
		})
	}
	withAWSLike(t, "a nested call starts without a delay", func(t *testing.T, a *awsLike) {
		took, err := a.invoke(reports, s3fence.Options{}, func(ctx context.Context, _ *s3.Client) error {
			return s3fence.OwnForInvocation(ctx, nil, "s3://bucket/inner/", a.options(s3fence.Options{}), doNothing)
		})
		if err != nil || took > 0 {
			t.Errorf("after %v: %v", took, err)
		}
	})
}

func TestDeadlineLimitsTheBypassCheck(t *testing.T) {
	for name, tt := range map[string]struct {
		work, listing, took time.Duration
		says, logs, result  string
	}{
		"it ends in the reserve": {5 * time.Second, 2 * time.Second, 7 * time.Second, bypassedK, "", "failed"},
		"it runs out of time":    {5 * time.Second, time.Hour, 7500 * time.Millisecond, "", "it ran out of time", "succeeded"},
		"the work is cut off":    {7 * time.Second, time.Hour, 7 * time.Second, "cut off", "cut off", "failed"},
	} {
		withAWSLike(t, name, func(t *testing.T, a *awsLike) {
			took, err := a.invoke(reports, s3fence.Options{}, func(context.Context, *s3.Client) error {
				time.Sleep(tt.work)
				a.bypass("reports/k")
				a.listing.Store(new(func(ctx context.Context) error { return pool.Sleep(ctx, tt.listing) }))
				return nil
			})
			a.want(err, tt.says, tt.logs)
			if took != tt.took {
				t.Errorf("it took %v", took)
			}
			wantRuns(t, a.Local, reports, tt.result)
			a.listing.Store(nil)
			if took, err := a.invoke(reports, s3fence.Options{}, doNothing); err != nil || took > 0 {
				t.Errorf("the next owner waited for %v: %v", took, err)
			}
		})
	}
}

// The first owner finds no list of owners, and must not take its start from the date of that error.
func TestAuditOfAnObjectFromJustBeforeTheFirstOwner(t *testing.T) {
	withAWSLike(t, "the object is older", func(t *testing.T, a *awsLike) {
		a.bypass("reports/k")
		a.want(a.own(s3fence.Options{}).Finish(nil), "", "")
		var found []audit.Finding
		_, err := audit.Run(t.Context(), a.Store("bucket"), nil, func(f audit.Finding) error {
			if f.Key == "reports/k" {
				found = append(found, f)
			}
			return nil
		})
		if err != nil || len(found) != 1 || !strings.Contains(found[0].Detail, "is older than the first recorded owner") {
			t.Errorf("%+v, %v", found, err)
		}
	})
}
