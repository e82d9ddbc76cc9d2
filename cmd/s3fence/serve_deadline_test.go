package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/s3fence/s3fence/cmd/s3fence/internal/endpoint"
	"github.com/s3fence/s3fence/cmd/s3fence/internal/jobs"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/site"
	"github.com/s3fence/s3fence/internal/testhelp/bubble"
	"github.com/s3fence/s3fence/internal/testhelp/tier"
)

const (
	blockKey    = "out/report.csv"
	timeoutCure = "raise the function's timeout"
)

// A latency returns how long a request takes. The store applies it after half of that time.
type latency func(method, key string) time.Duration

func noLatency(string, string) time.Duration { return 0 }

// sendSlowly applies a request even if its sender stops waiting, as a real store does.
func sendSlowly[T any](ctx context.Context, takes time.Duration, apply func(context.Context) (T, error)) (T, error) {
	var none, result T
	if err := ctx.Err(); err != nil {
		return none, err
	}
	response := make(chan error, 1)
	go func() {
		time.Sleep(takes / 2)
		var err error
		result, err = apply(context.WithoutCancel(ctx))
		time.Sleep(takes / 2)
		response <- err
	}()
	select {
	case err := <-response:
		return result, err
	case <-ctx.Done():
		return none, ctx.Err()
	}
}

type distantStore struct {
	engine.Store
	latency
}

func (s distantStore) Put(ctx context.Context, key string, r engine.PutRequest) (engine.PutResult, error) {
	return sendSlowly(ctx, s.latency("PUT", key), func(ctx context.Context) (engine.PutResult, error) { return s.Store.Put(ctx, key, r) })
}

func (s distantStore) Head(ctx context.Context, key string, o engine.HeadOptions) (engine.Object, error) {
	return sendSlowly(ctx, s.latency("HEAD", key), func(ctx context.Context) (engine.Object, error) { return s.Store.Head(ctx, key, o) })
}

func (s distantStore) Get(ctx context.Context, key string, o engine.ReadOptions) (engine.Object, io.ReadCloser, error) {
	if _, err := sendSlowly(ctx, s.latency("GET", key), func(context.Context) (bool, error) { return true, nil }); err != nil {
		return engine.Object{}, nil, err
	}
	return s.Store.Get(ctx, key, o)
}

// A blockSite is an embedded store in which Python blocks own one file.
type blockSite struct {
	t   *testing.T
	dir string
}

// withBlockSite runs a test in virtual time.
func withBlockSite(t *testing.T, name string, test func(*testing.T, blockSite)) {
	t.Run(name, func(t *testing.T) {
		t.Setenv("GOMEMLIMIT", "off")
		replaceDuring(t, &jobs.CatchSignals, context.WithCancel)
		synctest.Test(t, func(t *testing.T) {
			defer time.Sleep(time.Hour) // a bubble must end empty
			test(t, blockSite{t, t.TempDir()})
		})
	})
}

// killedIn returns the flag for a program with this timeout.
func killedIn(timeout time.Duration) string {
	return fmt.Sprintf("--deadline=%d,%d", time.Now().UnixMilli(), time.Now().Add(timeout).UnixMilli())
}

// A pythonBlock uses serve as the Python package does.
type pythonBlock struct {
	t      *testing.T
	start  time.Time
	stdin  io.Closer
	lines  *json.Decoder
	exited chan struct{}
	client *s3.Client
	last   struct {
		Outcome, Reason, Error string
		jobs.AttachedJSON
		jobs.BypassJSON
	}
}

// enter returns when serve is ready or has failed.
func (s blockSite) enter(l latency, flags ...string) *pythonBlock {
	listener, dial := bubble.Listen()
	replaceDuring(s.t, &endpoint.OpenListener, func(context.Context, string, bool) (net.Listener, string, error) { return listener, bubble.URL, nil })
	stdin, input := io.Pipe()
	lines, stdout := io.Pipe()
	a := newApp(stdin, stdout, s.t.Output(), nil)
	a.adapt = func(s *site.Site) {
		open := s.Bucket
		s.Bucket = func(ctx context.Context, name string) (site.Bucket, error) {
			b, err := open(ctx, name)
			if err == nil {
				b.Store = distantStore{b.Store, l}
			}
			return b, err
		}
	}
	b := &pythonBlock{t: s.t, start: time.Now(), stdin: input, lines: json.NewDecoder(lines), exited: make(chan struct{})}
	args := []string{"serve", "--attached", "--json", "--lease", "--file", "--scope=s3://bucket/" + blockKey + "/", "--local=" + s.dir}
	go func() {
		defer close(b.exited)
		defer stdout.Close()
		a.main(s.t.Context(), append(args, flags...))
	}()
	b.readLine()
	b.client = s3.New(s3.Options{
		Region: "us-east-1", BaseEndpoint: new(bubble.URL), UsePathStyle: true, Retryer: aws.NopRetryer{},
		Credentials: credentials.NewStaticCredentialsProvider(b.last.Credentials.AccessKeyID, b.last.Credentials.SecretAccessKey, ""),
		HTTPClient:  &http.Client{Transport: &http.Transport{DialContext: dial}},
	})
	return b
}

func (b *pythonBlock) readLine() {
	if err := b.lines.Decode(&b.last); err != nil {
		b.t.Fatal(err)
	}
}

func (b *pythonBlock) ready() bool { return b.last.Outcome == "ready" }

func (b *pythonBlock) put(text string) error {
	_, err := b.client.PutObject(b.t.Context(), &s3.PutObjectInput{Bucket: new("bucket"), Key: new(blockKey), Body: strings.NewReader(text)})
	return err
}

func (b *pythonBlock) mustPut(text string) {
	b.t.Helper()
	if err := b.put(text); err != nil {
		b.t.Errorf("%v; serve said %q", err, b.last.Error)
	}
}

// leave returns when serve reported its result and when it exited, both measured from its start.
func (b *pythonBlock) leave() (reported, exited time.Duration) {
	synctest.Wait() // or serve may find the connection still busy, and pause
	b.stdin.Close()
	if b.ready() {
		b.readLine()
	}
	reported = time.Since(b.start)
	<-b.exited
	return reported, time.Since(b.start)
}

func (b *pythonBlock) leaveWithin(limit time.Duration) {
	b.t.Helper()
	if _, exited := b.leave(); exited >= limit {
		b.t.Errorf("serve exited after %v, want less than %v", exited, limit)
	}
}

func (b *pythonBlock) wantOutOfTime() {
	b.t.Helper()
	if b.last.Reason != "out-of-time" || strings.Count(b.last.Error, timeoutCure) != 1 {
		b.t.Errorf("want a timeout with its fix, got %s (%s): %s", b.last.Outcome, b.last.Reason, b.last.Error)
	}
}

func wantCutOffWrite(t *testing.T, err error) {
	t.Helper()
	if text := fmt.Sprint(err); !strings.Contains(text, "WriteRefused") || !strings.Contains(text, timeoutCure) {
		t.Errorf("want a write that is refused for lack of time, got %v", err)
	}
}

// replace checks that a new owner can write without waiting, and returns the previous content, if any.
func (s blockSite) replace(text string) string {
	s.t.Helper()
	b := s.enter(noLatency, "--wait=-1s", "--no-wait")
	defer b.leaveWithin(time.Millisecond)
	defer b.mustPut(text)
	old, err := b.client.GetObject(s.t.Context(), &s3.GetObjectInput{Bucket: new("bucket"), Key: new(blockKey)})
	if _, missing := errors.AsType[*types.NoSuchKey](err); missing {
		return ""
	}
	if err != nil {
		s.t.Fatalf("the next owner: %v; serve said %q", err, b.last.Error)
	}
	defer old.Body.Close()
	content, _ := io.ReadAll(old.Body) // the caller compares it
	return string(content)
}

// The cut-off falls before, during and after each request of entering, writing and releasing. The first
// use of a file sends many more requests, so its steps are longer.
func TestServeDeadlineSweep(t *testing.T) {
	tier.Second(t)
	const trip = 20 * time.Millisecond
	for old, step := range map[string]time.Duration{"": 2*trip - time.Millisecond, "old": trip/2 - time.Millisecond} {
		outcomes := make(map[string]int)
		for timeout := time.Second; outcomes["done"] < int(5*trip/step) && timeout < 3*time.Second; timeout += step {
			withBlockSite(t, fmt.Sprintf("old=%s/%v", old, timeout), func(t *testing.T, s blockSite) {
				if old != "" {
					s.replace(old)
				}
				b := s.enter(func(string, string) time.Duration { return trip }, killedIn(timeout))
				outcome := "not started"
				if b.ready() {
					outcome = "cut off"
					time.Sleep(trip)
					if err := b.put("complete"); err != nil {
						wantCutOffWrite(t, err)
						wantCutOffWrite(t, b.put("truncated"))
					} else if time.Since(b.start) < timeout-time.Second {
						outcome = "done"
					}
				}
				outcomes[outcome]++
				b.leaveWithin(timeout)
				if outcome != "done" {
					b.wantOutOfTime()
				} else if b.last.Outcome != "done" || b.last.Incomplete != "" {
					t.Errorf("completed work failed: %s%s", b.last.Error, b.last.Incomplete)
				}
				if got := s.replace("next"); got != "complete" && (outcome == "done" || got != old) {
					t.Errorf("the work was %s, and the output is %q", outcome, got)
				}
			})
		}
		if len(outcomes) != 3 {
			t.Errorf("the sweep missed a phase: %v", outcomes)
		}
	}
}

func TestServeDeadlineReleasesDuringTheBlock(t *testing.T) {
	for timeout, cutOff := range map[time.Duration]time.Duration{3 * time.Second: 2 * time.Second, 9 * time.Second: 6 * time.Second, time.Minute: 55 * time.Second} {
		withBlockSite(t, timeout.String(), func(t *testing.T, s blockSite) {
			b := s.enter(noLatency, killedIn(time.Hour), killedIn(timeout), killedIn(time.Hour)) // as in nested blocks
			time.Sleep(cutOff - time.Millisecond)
			b.mustPut("complete")
			time.Sleep(time.Millisecond)
			wantCutOffWrite(t, b.put("truncated"))
			synctest.Wait()
			if got := s.replace("next"); got != "complete" {
				t.Errorf("the output is %q", got)
			}
			time.Sleep(time.Minute)
			wantCutOffWrite(t, b.put("stale"))
			b.leave()
			b.wantOutOfTime()
		})
	}
}

func TestServeDeadlineWithAStalledBody(t *testing.T) {
	for _, size := range []int64{2 << 10, 20 << 20} {
		withBlockSite(t, fmt.Sprint(size), func(t *testing.T, s blockSite) {
			b := s.enter(noLatency, killedIn(3*time.Second))
			b.mustPut("old")
			body, producer := io.Pipe()
			defer producer.Close()
			go func() {
				in := &s3.PutObjectInput{Bucket: new("bucket"), Key: new(blockKey), Body: body, ContentLength: &size}
				if _, err := b.client.PutObject(t.Context(), in, s3.WithAPIOptions(v4.SwapComputePayloadSHA256ForUnsignedPayloadMiddleware)); err == nil {
					t.Error("half of a body was accepted")
				}
			}()
			_, _ = producer.Write(make([]byte, size/2))
			time.Sleep(2*time.Second + time.Millisecond)
			if got := s.replace("next"); got != "old" {
				t.Errorf("the output has %d bytes", len(got))
			}
			b.leaveWithin(3 * time.Second)
			b.wantOutOfTime()
		})
	}
}

func dataPutsTake(d time.Duration) latency {
	return func(method, key string) time.Duration {
		if method == "PUT" && key == blockKey {
			return d
		}
		return 25 * time.Millisecond
	}
}

func TestServeDeadlineWithSlowPuts(t *testing.T) {
	for delay := time.Duration(0); delay < 2*time.Second; delay += 500 * time.Millisecond {
		withBlockSite(t, delay.String(), func(t *testing.T, s blockSite) {
			b := s.enter(dataPutsTake(2*time.Second), killedIn(10*time.Second))
			time.Sleep(delay)
			var err error
			for n := 0; err == nil && n < 5; n++ {
				err = b.put(fmt.Sprint(n))
			}
			wantCutOffWrite(t, err)
			b.leaveWithin(10 * time.Second)
			b.wantOutOfTime()
			s.replace("next")
		})
	}
}

// hanging returns a latency under which the requests with this method hang, once begin was called.
func hanging(slowMethod string) (l latency, begin func()) {
	var begun atomic.Bool
	l = func(method, _ string) time.Duration {
		if begun.Load() && method == slowMethod {
			return 10 * time.Minute
		}
		return 0
	}
	return l, func() { begun.Store(true) }
}

func TestServeDeadlineLimitsEntering(t *testing.T) {
	for _, method := range []string{"GET", "PUT"} {
		withBlockSite(t, method, func(t *testing.T, s blockSite) {
			s.replace("old")
			l, hang := hanging(method)
			hang()
			b := s.enter(l, killedIn(3*time.Second))
			b.leaveWithin(3 * time.Second)
			b.wantOutOfTime()
		})
	}
}

func TestServeDeadlineReportsBeforeTheRelease(t *testing.T) {
	withBlockSite(t, "release", func(t *testing.T, s blockSite) {
		l, hang := hanging("PUT")
		b := s.enter(l, killedIn(3*time.Second))
		b.mustPut("complete")
		hang()
		if reported, exited := b.leave(); b.last.Outcome != "done" || reported > 0 || exited < 3*time.Second {
			t.Errorf("%s after %v, and exited after %v: %s", b.last.Outcome, reported, exited, b.last.Error)
		}
	})
}

// A PUT that begins just before the cut-off has the whole reserve to finish.
func TestServeDeadlineWaitsForARequestInFlight(t *testing.T) {
	withBlockSite(t, "data", func(t *testing.T, s blockSite) {
		b := s.enter(dataPutsTake(4500*time.Millisecond), killedIn(time.Minute))
		time.Sleep(time.Until(b.start.Add(54800 * time.Millisecond)))
		if err := b.put("complete"); !strings.Contains(fmt.Sprint(err), "outcome unknown") {
			t.Errorf("a write that may be applied must not be reported as refused: %v", err)
		}
		b.leaveWithin(time.Minute)
		b.wantOutOfTime()
		if got := s.replace("next"); got != "complete" {
			t.Errorf("the output is %q", got)
		}
	})
}

func TestServeDeadlineLimitsTheBypassCheck(t *testing.T) {
	withBlockSite(t, "entering", func(t *testing.T, s blockSite) {
		b := s.enter(noLatency, killedIn(1500*time.Millisecond), "--check-bypass") // the check first waits for a second
		b.leaveWithin(time.Second)
		b.wantOutOfTime()
		s.replace("next")
	})
	withBlockSite(t, "fenced out", func(t *testing.T, s blockSite) {
		l, hang := hanging("HEAD")
		b := s.enter(l, killedIn(time.Minute))
		s.enter(noLatency, "--take-over").leave()
		time.Sleep(time.Until(b.start.Add(56 * time.Second)))
		hang()
		b.leaveWithin(time.Minute)
		if b.last.Reason != "stale" && b.last.Reason != "lease-lost" {
			t.Errorf("%s: %s", b.last.Reason, b.last.Error)
		}
	})
	for _, flag := range []string{"--check-bypass", "--quiet=false"} {
		withBlockSite(t, flag, func(t *testing.T, s blockSite) {
			l, hang := hanging("HEAD")
			b := s.enter(l, killedIn(3*time.Second), flag)
			b.mustPut("complete")
			hang()
			b.leaveWithin(3 * time.Second)
			if b.last.Outcome != "done" || !strings.Contains(b.last.Incomplete, timeoutCure) {
				t.Errorf("%s, and the check says %q", b.last.Outcome, b.last.Incomplete)
			}
			s.replace("next")
		})
	}
}

func TestServeDeadlineLimitsTheWait(t *testing.T) {
	for _, tt := range []struct {
		flags, reason string
		want          time.Duration
	}{
		{"", "lease-held", time.Minute},
		{"--wait=40s", "lease-held", 40 * time.Second},
		{"--wait=-1s", "lease-held", 0},
		{"--wait=1h", "out-of-time", 2 * time.Minute},
	} {
		withBlockSite(t, tt.flags, func(t *testing.T, s blockSite) {
			defer s.enter(noLatency).leave()
			b := s.enter(noLatency, append(strings.Fields(tt.flags), killedIn(125*time.Second))...)
			if _, took := b.leave(); b.last.Reason != tt.reason || (took-tt.want).Abs() > 2*time.Second {
				t.Errorf("%s after %v: %s", b.last.Reason, took, b.last.Error)
			}
		})
	}
}
