package gateway_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/anishathalye/porcupine"
	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/gateway"
	"github.com/s3fence/s3fence/internal/testhelp/lincheck"
	"github.com/s3fence/s3fence/internal/testhelp/mems3"
)

const (
	markerKey = "out/"
	// The store takes one step for a HEAD, and two for a PUT or a DELETE, which it applies after the first. So these
	// moments lie within a write that begins at 0.
	storeStep    = 10 * time.Millisecond
	duringHead   = storeStep / 2
	duringPut    = storeStep + storeStep/2
	afterApplied = 2*storeStep + storeStep/2
)

// A markerFixture is a gateway to a store that takes time for the requests at markerKey.
type markerFixture struct {
	*testing.T
	*gatewayFixture
	o     *owner
	mem   *mems3.Store
	calls atomic.Int64
	// rejection replaces the next PUT, and loss the response to it.
	rejection, loss atomic.Pointer[error]
}

func withMarkers(t *testing.T, name string, test func(f *markerFixture)) {
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			f := &markerFixture{T: t, mem: mems3.New()}
			f.mem.Bucket.Versioning = engine.VersioningOn
			slowly := func(fault *atomic.Pointer[error]) func(op, key string) error {
				return func(op, key string) error {
					if key != markerKey {
						return nil
					}
					time.Sleep(storeStep)
					if op != "put" {
						return nil
					}
					return *cmp.Or(fault.Swap(nil), new(error))
				}
			}
			f.mem.Before = slowly(&f.rejection)
			f.mem.After = slowly(&f.loss)
			f.gatewayFixture = &gatewayFixture{store: f.mem, bucket: "mem", forward: gateway.FromStore(f.mem)}
			f.o = f.unserved(t)
			test(f)
			time.Sleep(time.Second) // for the requests of cancelled writes
		})
	})
}

// A markerRequest is a request to the gateway. The zero value is the first attempt of a new call that puts the marker.
type markerRequest struct {
	at, timeout       time.Duration
	method, key, body string
	headers           []string
	secret            string
	to                *owner
}

// attemptOf returns the headers of the n-th attempt of a call.
func attemptOf(call string, n int) []string {
	return []string{"Amz-Sdk-Invocation-Id", call, "Amz-Sdk-Request", fmt.Sprint("attempt=", n)}
}

func (f *markerFixture) send(q markerRequest) *httptest.ResponseRecorder {
	time.Sleep(q.at)
	ctx, cancel := context.WithCancel(f.Context())
	defer cancel()
	defer time.AfterFunc(cmp.Or(q.timeout, time.Hour), cancel).Stop()
	r := httptest.NewRequestWithContext(ctx, cmp.Or(q.method, http.MethodPut), "http://localhost/mem/"+cmp.Or(q.key, markerKey), strings.NewReader(q.body))
	for pair := range slices.Chunk(append(attemptOf(fmt.Sprint(f.calls.Add(1)), 1), q.headers...), 2) {
		r.Header.Set(pair[0], pair[1])
	}
	r.Header.Set("Content-Length", fmt.Sprint(len(q.body)))
	r.Header.Set("X-Amz-Content-Sha256", "UNSIGNED-PAYLOAD")
	to := cmp.Or(q.to, f.o)
	key := aws.Credentials{AccessKeyID: to.key.Access, SecretAccessKey: cmp.Or(q.secret, to.key.Secret)}
	if err := v4.NewSigner().SignHTTP(ctx, key, r, "UNSIGNED-PAYLOAD", "s3", "us-east-1", time.Now()); err != nil {
		f.Error(err)
	}
	w := httptest.NewRecorder()
	to.gateway.ServeHTTP(w, r)
	return w
}

// expect sends requests concurrently, and checks their statuses and how often the marker is written meanwhile.
func (f *markerFixture) expect(statuses string, writes int, requests ...markerRequest) []*httptest.ResponseRecorder {
	f.Helper()
	before := len(f.mem.Written(markerKey))
	responses := make([]*httptest.ResponseRecorder, len(requests))
	var all sync.WaitGroup
	for i, q := range requests {
		all.Go(func() { responses[i] = f.send(q) })
	}
	all.Wait()
	var got []string
	for _, w := range responses {
		got = append(got, fmt.Sprint(w.Code))
	}
	if n := len(f.mem.Written(markerKey)) - before; strings.Join(got, " ") != statuses || n != writes {
		f.Errorf("statuses %s after %d writes, want %s after %d; the last body is %s", got, n, statuses, writes, responses[len(responses)-1].Body)
	}
	return responses
}

func (f *markerFixture) markerExists() {
	f.Helper()
	if _, err := f.mem.Head(f.Context(), markerKey, engine.HeadOptions{}); err != nil {
		f.Error(err)
	}
}

func TestIdenticalMarkersShareAWrite(t *testing.T) {
	for name, headers := range map[string][]string{"SDK": nil, "client without call ids": {"Amz-Sdk-Invocation-Id", ""}} {
		withMarkers(t, name, func(f *markerFixture) {
			joins := markerRequest{at: duringHead, headers: headers}
			responses := f.expect("200 200 200", 1, markerRequest{headers: headers}, joins, joins)
			written := f.mem.Newest(markerKey)
			if len(written.Body) > 0 {
				f.Errorf("the marker holds %q", written.Body)
			}
			for _, w := range responses {
				if h := w.Header(); h.Get("ETag") != written.ETag || h.Get("X-Amz-Version-Id") != written.VersionID || written.VersionID == "" {
					f.Errorf("the response has %v, and the store %+v", h, written)
				}
			}
			outcomes := make(map[engine.Outcome]int)
			for _, e := range f.o.events {
				outcomes[e.Outcome]++
				if !e.Write || e.Key != markerKey || e.Status != http.StatusOK || `"`+e.ETag+`"` != written.ETag {
					f.Errorf("event %+v", e)
				}
			}
			if outcomes[engine.Created] != 1 || outcomes[engine.AlreadyApplied] != 2 {
				f.Errorf("outcomes %v", outcomes)
			}
		})
	}
	withMarkers(t, "another marker is written meanwhile", func(f *markerFixture) {
		f.expect("200 200 200", 1, markerRequest{}, markerRequest{at: duringHead - 1, key: "other/"}, markerRequest{at: duringHead})
	})
}

func TestRequestsThatShareNoWrite(t *testing.T) {
	with := func(headers ...string) markerRequest { return markerRequest{headers: headers} }
	for name, c := range map[string]struct {
		second markerRequest
		status string
		writes int
	}{
		"another type":     {with("Content-Type", "application/x-directory"), "200", 2},
		"other metadata":   {with("X-Amz-Meta-Mode", "755"), "200", 2},
		"other tags":       {with("X-Amz-Tagging", "a=b"), "200", 2},
		"other encryption": {with("X-Amz-Server-Side-Encryption", "AES256"), "200", 2},
		"another ACL":      {with("X-Amz-Acl", "bucket-owner-full-control"), "200", 2},
		"content":          {markerRequest{body: "x"}, "200", 2},
		"a retry":          {with(attemptOf("call", 2)...), "200", 2},
		"If-None-Match":    {with("If-None-Match", "*"), "412", 1},
		"If-Match":         {with("If-Match", `"other"`), "412", 1},
		"a wrong secret":   {markerRequest{secret: "wrong"}, "403", 1},
		"a wrong checksum": {with("X-Amz-Checksum-Crc32", "AAAAAQ=="), "400", 1},
		"a refused header": {with("X-Amz-Object-Lock-Legal-Hold", "ON"), "501", 1},
	} {
		withMarkers(t, name, func(f *markerFixture) {
			c.second.at = duringHead
			f.expect("200 "+c.status, c.writes, markerRequest{}, c.second)
		})
	}
	withMarkers(t, "another key", func(f *markerFixture) {
		f.expect("200 200", 1, markerRequest{}, markerRequest{at: duringHead, key: "other/"})
		if len(f.mem.Written("other/")) != 1 {
			f.Error("other/ was not written")
		}
	})
}

func TestMarkerJoinsNoWriteInFlight(t *testing.T) {
	withMarkers(t, "later requests share the next write", func(f *markerFixture) {
		f.expect("200 200 200", 2, markerRequest{}, markerRequest{at: duringPut}, markerRequest{at: afterApplied})
	})
	withMarkers(t, "another process deletes the marker before the response", func(f *markerFixture) {
		time.AfterFunc(afterApplied, func() { f.mem.Remove(markerKey) })
		f.expect("200 200", 2, markerRequest{}, markerRequest{at: afterApplied + 1})
		f.markerExists()
	})
	withMarkers(t, "a delete precedes the shared write", func(f *markerFixture) {
		f.expect("200 204 200 200", 2,
			markerRequest{}, markerRequest{at: duringPut, method: http.MethodDelete}, markerRequest{at: afterApplied}, markerRequest{at: 6*storeStep + duringHead})
		f.markerExists()
	})
	withMarkers(t, "a retry succeeds with an earlier write", func(f *markerFixture) {
		f.expect("200", 1, markerRequest{headers: attemptOf("call", 1)})
		f.expect("200 200", 1, markerRequest{headers: attemptOf("call", 2)}, markerRequest{at: duringHead})
	})
}

func TestFailureOfASharedWrite(t *testing.T) {
	joins := markerRequest{at: duringHead}
	withMarkers(t, "the leader is cancelled before its PUT", func(f *markerFixture) {
		f.expect("503 200 200", 1, markerRequest{timeout: duringHead + 1}, joins, joins)
	})
	withMarkers(t, "the leader is cancelled during its PUT", func(f *markerFixture) {
		f.expect("200 200 200", 1, markerRequest{timeout: duringPut}, joins, joins)
	})
	withMarkers(t, "another request is cancelled", func(f *markerFixture) {
		f.expect("200 503 200", 1, markerRequest{}, markerRequest{at: duringHead, timeout: storeStep}, joins)
	})
	withMarkers(t, "the store rejects the write", func(f *markerFixture) {
		f.rejection.Store(new(engine.ErrDenied))
		f.expect("403 200 200", 1, markerRequest{}, joins, joins)
		if refused, more := f.o.gateway.Refused(); len(refused)+more > 0 {
			f.Errorf("refused: %v", refused)
		}
	})
	withMarkers(t, "the store's response is lost", func(f *markerFixture) {
		f.loss.Store(&io.ErrUnexpectedEOF)
		f.expect("200 200 200", 1, markerRequest{}, joins, joins)
	})
	withMarkers(t, "the gateway stops", func(f *markerFixture) {
		time.AfterFunc(duringHead+1, func() { _ = f.o.gateway.Stop(f.Context(), engine.ErrLeaseLost) })
		f.expect("412 412 412", 0, markerRequest{}, joins, joins)
	})
	withMarkers(t, "a newer owner has claimed the scope", func(f *markerFixture) {
		f.unserved(f.T)
		f.expect("412 412 412", 0, markerRequest{}, joins, joins)
		for _, e := range f.o.events {
			if !e.Superseded || e.Refused != 1 || e.Outcome != "" {
				f.Errorf("event %+v", e)
			}
		}
	})
}

// The response to the request that joined a write is lost, so its client sends a second attempt.
func TestRetryOfASharedWrite(t *testing.T) {
	retry := markerRequest{headers: attemptOf("call", 2)}
	after := func(name string, test func(f *markerFixture)) {
		withMarkers(t, name, func(f *markerFixture) {
			f.expect("200 200", 1, markerRequest{}, markerRequest{at: duringHead, headers: attemptOf("call", 1)})
			test(f)
		})
	}
	after("the marker is unchanged", func(f *markerFixture) { f.expect("200", 0, retry) })
	after("the marker was deleted", func(f *markerFixture) {
		f.mem.Remove(markerKey)
		f.expect("200", 1, retry)
	})
	after("the retry can't be written", func(f *markerFixture) {
		f.mem.Remove(markerKey)
		must(f, f.o.gateway.Stop(f.Context(), engine.ErrLeaseLost))
		if w := f.send(retry); !strings.Contains(w.Body.String(), "may have been applied") {
			f.Errorf("%d %s", w.Code, w.Body)
		}
	})
}

// TestRepeatedMarkerCostsNoGuess: a parent's marker alternates with new keys, as in the output of Arrow.
func TestRepeatedMarkerCostsNoGuess(t *testing.T) {
	withMarkers(t, "requests", func(f *markerFixture) {
		f.expect("200", 1, markerRequest{})
		heads, puts := f.mem.Heads, f.mem.Puts
		for _, key := range []string{"out/a/", markerKey, "out/b/", markerKey, "out/c/"} {
			f.send(markerRequest{key: key})
		}
		if f.mem.Heads-heads != 2 || f.mem.Puts-puts != 5 {
			f.Errorf("%d HEADs and %d PUTs, want 2 and 5", f.mem.Heads-heads, f.mem.Puts-puts)
		}
	})
}

// TestSharedMarkersAreLinearizable: threads put two kinds of marker, delete it and read it, through two gateways with
// one token. Some of them cancel their requests.
func TestSharedMarkersAreLinearizable(t *testing.T) {
	shared := 0
	for seed := range uint64(20) {
		withMarkers(t, fmt.Sprint(seed), func(f *markerFixture) {
			var responses atomic.Int64
			f.mem.After = func(op, key string) error { // a late response leaves time for a whole delete
				if op == "put" && key == markerKey && responses.Add(1)%2 == 0 {
					time.Sleep(10 * storeStep)
				}
				return nil
			}
			f.token = f.o.token
			gateways := []*owner{f.o, f.o, f.o, f.o, f.unserved(f.T)}
			var h history
			var threads sync.WaitGroup
			for i, to := range gateways {
				r := lincheck.Rand(seed, i)
				threads.Go(func() {
					for range 8 {
						time.Sleep(time.Duration(r.Int64N(int64(8 * storeStep))))
						c := call{effect: wrote, owner: 1, content: oneOf(r, "text/a", "text/a", "text/a", "text/b")}
						q := markerRequest{to: to, headers: []string{"Content-Type", c.content}, timeout: oneOf(r, 0, 0, 0, 0, 0, duringHead)}
						if to != f.o || r.IntN(8) == 0 {
							c.content = ""
							q.method = http.MethodDelete
						}
						from := h.clock.Add(1)
						w := f.send(q)
						until := h.clock.Add(1)
						if w.Code >= http.StatusMultipleChoices {
							c.effect = mayWrite
							until = math.MaxInt64
						}
						h.add(c, from, until)

						from = h.clock.Add(1)
						seen, err := f.mem.Head(f.Context(), markerKey, engine.HeadOptions{})
						if err != nil && !errors.Is(err, engine.ErrNotFound) {
							f.Error(err)
						}
						h.add(call{effect: read, content: seen.ContentType}, from, h.clock.Add(1))
					}
				})
			}
			threads.Wait()
			if !porcupine.CheckOperations(fenced, h.ops) {
				f.Errorf("no order of the calls fits a register\n%s", &h)
			}
			for _, e := range f.o.events {
				if e.Operation == "PutObject" && e.Outcome == engine.AlreadyApplied {
					shared++
				}
			}
		})
	}
	if shared == 0 {
		t.Error("no write was shared")
	}
}
