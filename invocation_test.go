package s3fence_test

import (
	"context"
	"errors"
	"fmt"
	"io"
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
	"github.com/s3fence/s3fence/internal/base/pool"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/testhelp/locked"
	"github.com/s3fence/s3fence/localstack"
)

const outputKey = "out/report.csv"

type work = func(context.Context, *s3.Client) error

// A function is a handler that owns one output file, in an embedded store whose PUTs can be slow.
type function struct {
	*localstack.Local
	t   *testing.T
	log locked.Buffer
	// putTime returns how long a PUT takes. The store applies it after half of that time.
	putTime func(key string) time.Duration
}

// withFunction runs a test in virtual time.
func withFunction(t *testing.T, test func(*testing.T, *function)) {
	synctest.Test(t, func(t *testing.T) {
		defer time.Sleep(time.Hour) // for a release that goes on in the background
		test(t, &function{Local: open(t), t: t, putTime: func(string) time.Duration { return 0 }})
	})
}

func (f *function) Store(bucket string) guard.Store {
	s := front.Unseal(f.Local.Store(bucket))
	return front.Seal(slowPuts{s, f.putTime})
}

type slowPuts struct {
	engine.Store
	putTime func(key string) time.Duration
}

func (s slowPuts) Put(ctx context.Context, key string, r engine.PutRequest) (engine.PutResult, error) {
	half := s.putTime(key) / 2
	if err := pool.Sleep(ctx, half); err != nil {
		return engine.PutResult{}, err
	}
	result, err := s.Store.Put(ctx, key, r)
	if err := pool.Sleep(ctx, half); err != nil {
		return engine.PutResult{}, err
	}
	return result, err
}

func (f *function) own(ctx context.Context, key string, w work) error {
	opts := &s3fence.Options{File: true, Embedded: f, Logger: slog.New(slog.NewTextHandler(&f.log, nil))}
	return s3fence.OwnForInvocation(ctx, nil, "s3://bucket/"+key, opts, w)
}

func (f *function) invoke(timeout time.Duration, w work) (time.Duration, error) {
	ctx, cancel := context.WithTimeout(f.t.Context(), timeout)
	defer cancel()
	start := time.Now()
	err := f.own(ctx, outputKey, w)
	return time.Since(start), err
}

// write ignores its context, as a deferred flush usually does.
func write(text string) work {
	return func(ctx context.Context, c *s3.Client) error {
		_, err := c.PutObject(context.WithoutCancel(ctx), &s3.PutObjectInput{Bucket: new("bucket"), Key: new(outputKey), Body: strings.NewReader(text)})
		return err
	}
}

// output returns the content of the output file, or "" if it does not exist.
func (f *function) output() string {
	_, body, err := front.Unseal(f.Local.Store("bucket")).Get(f.t.Context(), outputKey, engine.ReadOptions{})
	if errors.Is(err, engine.ErrNotFound) {
		return ""
	}
	if err != nil {
		f.t.Fatal(err)
	}
	defer body.Close()
	text, _ := io.ReadAll(body)
	return string(text)
}

// wantReleased checks that the next owner can write without waiting.
func (f *function) wantReleased() {
	f.t.Helper()
	start := time.Now()
	opts := &s3fence.Options{File: true, Embedded: f.Local, Wait: -1, Logger: slog.New(slog.DiscardHandler)}
	err := s3fence.OwnForInvocation(f.t.Context(), nil, "s3://bucket/"+outputKey, opts, write("next"))
	if waited := time.Since(start); err != nil || waited > 0 {
		f.t.Errorf("the next owner waited for %v: %v", waited, err)
	}
}

func wantTimeout(t *testing.T, err error) {
	t.Helper()
	if !errors.Is(err, context.DeadlineExceeded) || strings.Count(err.Error(), "raise the function's timeout") != 1 {
		t.Errorf("want a timeout with its fix, got %v", err)
	}
	if errors.Is(err, s3fence.ErrStale) || errors.Is(err, s3fence.ErrLeaseLost) || strings.Contains(fmt.Sprint(err), "PreconditionFailed") {
		t.Errorf("the error suggests that another owner does the work: %v", err)
	}
}

func TestInvocationRefusesADeferredFlush(t *testing.T) {
	for timeout, reserve := range map[time.Duration]time.Duration{
		2 * time.Second: time.Second, 3 * time.Second: time.Second, 9 * time.Second: 3 * time.Second, time.Minute: 5 * time.Second,
	} {
		withFunction(t, func(t *testing.T, f *function) {
			if _, err := f.invoke(timeout, write("old")); err != nil {
				t.Fatal(err)
			}
			took, err := f.invoke(timeout, func(ctx context.Context, c *s3.Client) error {
				if _, has := ctx.Deadline(); has {
					t.Error("the work's context reports a deadline")
				}
				<-ctx.Done()
				refusal := write("truncated")(ctx, c)
				wantTimeout(t, refusal)
				if api, ok := errors.AsType[smithy.APIError](refusal); !ok || api.ErrorCode() != "WriteRefused" {
					t.Errorf("the flush: %v", refusal)
				}
				return nil
			})
			wantTimeout(t, err)
			if took != timeout-reserve || f.output() != "old" {
				t.Errorf("after %v of %v, the output is %q", took, timeout, f.output())
			}
			f.wantReleased()
		})
	}
}

func TestInvocationReleasesWhileWorkIgnoresItsContext(t *testing.T) {
	withFunction(t, func(t *testing.T, f *function) {
		_, err := f.invoke(3*time.Second, func(ctx context.Context, c *s3.Client) error {
			ctx = context.WithoutCancel(ctx)
			if err := write("first")(ctx, c); err != nil {
				t.Fatal(err)
			}
			upload := &s3.CreateMultipartUploadInput{Bucket: new("bucket"), Key: new(outputKey)}
			if _, err := c.CreateMultipartUpload(ctx, upload); err != nil {
				t.Fatal(err)
			}
			time.Sleep(2*time.Second + time.Millisecond)
			f.wantReleased()
			if left, err := c.ListMultipartUploads(ctx, &s3.ListMultipartUploadsInput{Bucket: new("bucket")}); err != nil || len(left.Uploads) > 0 {
				t.Errorf("the upload was not aborted: %v", err)
			}

			// There is a newer owner by now, but it has not done this invocation's work.
			time.Sleep(time.Minute)
			wantTimeout(t, write("stale")(ctx, c))
			_, err := c.CreateMultipartUpload(ctx, upload)
			wantTimeout(t, err)
			_, err = c.DeleteObject(ctx, &s3.DeleteObjectInput{Bucket: new("bucket"), Key: new(outputKey)})
			wantTimeout(t, err)
			err = f.own(ctx, "out/nested", write("nested"))
			if !errors.Is(err, s3fence.ErrStale) {
				t.Errorf("a nested owner: %v", err)
			}
			return err
		})
		wantTimeout(t, err)
		if f.output() != "next" || !strings.Contains(f.log.String(), "raise the function's timeout") {
			t.Errorf("the output is %q, and the log:\n%s", f.output(), &f.log)
		}
	})
}

func TestInvocationReleasesDespiteAStalledBody(t *testing.T) {
	withFunction(t, func(t *testing.T, f *function) {
		_, err := f.invoke(3*time.Second, func(ctx context.Context, c *s3.Client) error {
			body, producer := io.Pipe()
			go func() {
				defer producer.Close()
				_, _ = producer.Write(make([]byte, 1000))
				time.Sleep(2*time.Second + time.Millisecond)
				f.wantReleased()
			}()
			_, err := c.PutObject(context.WithoutCancel(ctx), &s3.PutObjectInput{Bucket: new("bucket"), Key: new(outputKey), Body: io.MultiReader(body), ContentLength: new(int64(2000))})
			return err
		})
		wantTimeout(t, err)
	})
}

// The cut-off falls before, during and after each PUT of entering, writing and releasing.
func TestInvocationAtEveryDeadline(t *testing.T) {
	const putTime = 90 * time.Millisecond
	for _, old := range []string{"", "old"} {
		outcomes := make(map[string]int)
		for timeout := time.Second; outcomes["done"] < 10 && timeout < 5*time.Second; timeout += putTime / 3 {
			t.Run(fmt.Sprintf("old=%s/%v", old, timeout), func(t *testing.T) {
				withFunction(t, func(t *testing.T, f *function) {
					if old != "" {
						if _, err := f.invoke(time.Minute, write(old)); err != nil {
							t.Fatal(err)
						}
					}
					f.putTime = func(string) time.Duration { return putTime }
					outcome := "not started"
					took, err := f.invoke(timeout, func(ctx context.Context, c *s3.Client) error {
						outcome = "cut off"
						if pool.Sleep(ctx, putTime) != nil {
							return write("truncated")(ctx, c)
						}
						return write("complete")(ctx, c)
					})
					if err == nil {
						outcome = "done"
					} else {
						wantTimeout(t, err)
					}
					outcomes[outcome]++
					if got := f.output(); got != "complete" && (err == nil || got != old) {
						t.Errorf("the output is %q: %v", got, err)
					}
					if took >= timeout {
						t.Errorf("it returned after %v: %v", took, err)
					}
					f.wantReleased()
				})
			})
		}
		if len(outcomes) != 3 {
			t.Errorf("the sweep missed a phase: %v", outcomes)
		}
	}
}

func TestInvocationWithSlowPuts(t *testing.T) {
	for delay := time.Duration(0); delay < 2*time.Second; delay += 200 * time.Millisecond {
		withFunction(t, func(t *testing.T, f *function) {
			f.putTime = func(key string) time.Duration {
				if key == outputKey {
					return 2 * time.Second
				}
				return 25 * time.Millisecond
			}
			took, err := f.invoke(10*time.Second, func(ctx context.Context, c *s3.Client) (err error) {
				time.Sleep(delay)
				for err == nil {
					err = write(time.Now().String())(ctx, c)
				}
				return err
			})
			wantTimeout(t, err)
			if took >= 10*time.Second {
				t.Errorf("it returned after %v", took)
			}
			f.wantReleased()
		})
	}
}

// unresponsiveFrom makes the nth PUT from now take this long, and all later ones too. A cancelled PUT
// keeps waiting for its response, as it does on a real store.
func (f *function) unresponsiveFrom(n int64, silence time.Duration) {
	var puts atomic.Int64
	f.putTime = func(string) time.Duration {
		if puts.Add(1) >= n {
			time.Sleep(silence)
		}
		return 0
	}
}

// The store stops responding at each PUT of the start in turn.
func TestInvocationWithASlowStart(t *testing.T) {
	for _, kind := range []string{"first use", "later use", "nested"} {
		for n, begun := int64(1), false; !begun; n++ {
			withFunction(t, func(t *testing.T, f *function) {
				if kind != "first use" {
					f.wantReleased()
				}
				ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
				defer cancel()
				start := time.Now()
				slow := func(ctx context.Context, _ *s3.Client) error {
					f.unresponsiveFrom(n, 8*time.Second)
					return f.own(ctx, outputKey, func(context.Context, *s3.Client) error {
						begun = true
						return nil
					})
				}
				var err error
				if kind == "nested" {
					err = s3fence.OwnForInvocation(ctx, nil, reports, &s3fence.Options{Embedded: f.Local, Logger: slog.New(slog.DiscardHandler)}, slow)
				} else {
					err = slow(ctx, nil)
				}
				if took := time.Since(start); took >= 3*time.Second {
					t.Errorf("%s, PUT %d: it returned after %v: %v", kind, n, took, err)
				}
				if begun {
					return
				}
				wantTimeout(t, err)
				time.Sleep(time.Hour)
				if begun {
					t.Errorf("%s, PUT %d: the work was called after the timeout", kind, n)
				}
				f.wantReleased()
			})
		}
	}
}

func TestInvocationWhoseStartPanics(t *testing.T) {
	withFunction(t, func(t *testing.T, f *function) {
		f.putTime = func(string) time.Duration { panic("bug") }
		defer func() {
			if p := recover(); p != "bug" || !strings.Contains(f.log.String(), "slowPuts.Put") {
				t.Errorf("recovered %v, and the log is:\n%s", p, &f.log)
			}
		}()
		_, _ = f.invoke(time.Minute, doNothing)
	})
}

func TestInvocationSucceedsWithoutItsRelease(t *testing.T) {
	for timeout, warning := range map[time.Duration]string{3 * time.Second: "the release has not finished", 10 * time.Minute: "the release failed"} {
		withFunction(t, func(t *testing.T, f *function) {
			var putTime atomic.Int64
			f.putTime = func(string) time.Duration { return time.Duration(putTime.Load()) }
			took, err := f.invoke(timeout, func(ctx context.Context, c *s3.Client) error {
				defer putTime.Store(int64(time.Hour))
				return write("complete")(ctx, c)
			})
			time.Sleep(time.Hour)
			synctest.Wait()
			if err != nil || took >= timeout || !strings.Contains(f.log.String(), warning) {
				t.Errorf("after %v of %v: %v\n%s", took, timeout, err, &f.log)
			}
		})
	}
}

func TestInvocationCancelled(t *testing.T) {
	withFunction(t, func(t *testing.T, f *function) {
		shutdown := errors.New("shutting down")
		ctx, cancel := context.WithCancelCause(t.Context())
		defer cancel(nil)
		err := f.own(ctx, outputKey, func(ctx context.Context, c *s3.Client) error {
			cancel(shutdown)
			_ = write("truncated")(ctx, c)
			return nil
		})
		if !errors.Is(err, shutdown) || !errors.Is(err, context.Canceled) || strings.Contains(err.Error(), "timeout") || f.output() != "" {
			t.Errorf("the output is %q: %v", f.output(), err)
		}
		f.wantReleased()
	})
}

func TestNestedInvocationsAreCutOffTogether(t *testing.T) {
	withFunction(t, func(t *testing.T, f *function) {
		took, err := f.invoke(9*time.Second, func(ctx context.Context, outer *s3.Client) error {
			defer write("truncated")(ctx, outer)
			return f.own(ctx, "out/inner", func(ctx context.Context, inner *s3.Client) error {
				<-ctx.Done()
				_, err := inner.PutObject(t.Context(), &s3.PutObjectInput{Bucket: new("bucket"), Key: new("out/inner")})
				wantTimeout(t, err)
				return nil
			})
		})
		wantTimeout(t, err)
		if took != 6*time.Second || f.output() != "" {
			t.Errorf("after %v, the output is %q", took, f.output())
		}
	})
}

func TestInvocationWhoseOuterOwnerCloses(t *testing.T) {
	withFunction(t, func(t *testing.T, f *function) {
		outer := own(t, s3fence.Options{Embedded: f.Local})
		err := f.own(outer.Context(), outputKey, func(ctx context.Context, c *s3.Client) error {
			_ = outer.Close()
			<-ctx.Done()
			_ = write("truncated")(ctx, c)
			return nil
		})
		if !errors.Is(err, context.Canceled) || f.output() != "" {
			t.Errorf("the output is %q: %v", f.output(), err)
		}
		f.wantReleased()
	})
}

func TestInvocationReleasesAfterAFailure(t *testing.T) {
	withFunction(t, func(t *testing.T, f *function) {
		failure := errors.New("bad input")
		if _, err := f.invoke(time.Minute, func(context.Context, *s3.Client) error { return failure }); !errors.Is(err, failure) {
			t.Error(err)
		}
		f.wantReleased()
		defer func() {
			if p := recover(); p != "bug" {
				t.Errorf("recovered %v", p)
			}
			f.wantReleased()
		}()
		_, _ = f.invoke(time.Minute, func(ctx context.Context, c *s3.Client) error {
			_ = write("first")(ctx, c)
			panic("bug")
		})
	})
}

func invokeOnReports(t *testing.T, timeout time.Duration, opts s3fence.Options, w work) (time.Duration, error) {
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	defer cancel()
	start := time.Now()
	err := s3fence.OwnForInvocation(ctx, nil, reports, &opts, w)
	return time.Since(start), err
}

func doNothing(context.Context, *s3.Client) error { return nil }

func TestInvocationWaitsForHalfOfItsTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := open(t)
		own(t, s3fence.Options{Embedded: l})
		for wait, want := range map[time.Duration]time.Duration{0: time.Minute, 20 * time.Second: 20 * time.Second, -1: 0} {
			took, err := invokeOnReports(t, 125*time.Second, s3fence.Options{Embedded: l, Wait: wait}, doNothing)
			if !errors.Is(err, s3fence.ErrLeaseHeld) || (took-want).Abs() > 2*time.Second {
				t.Errorf("with Wait %v, after %v: %v", wait, took, err)
			}
		}
	})
}

func TestInvocationKeepsWaitingAfterACrash(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		opts := s3fence.Options{Embedded: withKilledOwner(t)}
		took, err := invokeOnReports(t, 25*time.Second, opts, doNothing)
		wantTimeout(t, err)
		if took != 20*time.Second || !strings.Contains(err.Error(), "the killed one") {
			t.Errorf("after %v: %v", took, err)
		}
		if _, err := invokeOnReports(t, 25*time.Second, opts, doNothing); err != nil {
			t.Errorf("the retry: %v", err)
		}
	})
}

func TestInvocationThatIsFencedOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := open(t)
		_, err := invokeOnReports(t, time.Minute, s3fence.Options{Embedded: l, Number: engine.Number{Run: 1}}, func(ctx context.Context, c *s3.Client) error {
			own(t, s3fence.Options{Embedded: l, Number: engine.Number{Run: 2}})
			_, _ = c.PutObject(ctx, &s3.PutObjectInput{Bucket: new("bucket"), Key: new("reports/k")})
			return nil
		})
		if !errors.Is(err, s3fence.ErrStale) || errors.Is(err, context.DeadlineExceeded) {
			t.Error(err)
		}
	})
}
