package gateway

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"reflect"
	"testing"
	"testing/synctest"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/gateway/internal/calls"
)

// ofCall returns the headers of the n-th request of a call.
func ofCall(id string, n int) []string {
	return []string{"Amz-Sdk-Invocation-Id", id, "Amz-Sdk-Request", fmt.Sprint("attempt=", n)}
}

// ending returns a write of key that ends in this way, and touches no store.
func ending(key string, outcome engine.Outcome, err error) write {
	return write{key: key, do: func(context.Context, attempt) (engine.Result, error) {
		return engine.Result{Key: key, Outcome: outcome}, err
	}}
}

func TestStopCancelsWritesAndWaitsForThem(t *testing.T) {
	withHandlerFixture(t, func(g *handlerFixture) {
		var cause, failed, succeeded error
		for key, result := range map[string]*error{"own/fails": &failed, "own/lands": &succeeded} {
			go func() {
				_, *result = g.write(g.request(), write{key: key, do: func(ctx context.Context, _ attempt) (engine.Result, error) {
					<-ctx.Done()
					if time.Sleep(time.Second); key == "own/lands" {
						return engine.Result{}, nil
					}
					cause = context.Cause(ctx)
					return engine.Result{}, ctx.Err()
				}})
			}()
		}
		synctest.Wait()
		g.is(g.Stop(g.t.Context(), io.EOF), nil)
		g.is(cause, errStopped)
		synctest.Wait()
		g.is(succeeded, nil)
		g.is(failed, context.Canceled)
		_, later := g.write(g.request(), write{key: "own/later"})
		for _, err := range []error{failed, later} {
			g.is(err, errStopped)
			g.is(err, io.EOF)
		}
	})
}

func TestStopIsBlamedOnlyForWhatItCancelled(t *testing.T) {
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	for _, c := range [][2]context.Context{{ended, t.Context()}, {t.Context(), ended}} {
		if err := (&Gateway{stopped: c[0]}).withStopError(c[1], io.EOF); err != io.EOF {
			t.Errorf("stopped: %v, cancelled: %v: %v", c[0].Err(), c[1].Err(), err)
		}
	}
}

// A stale write fences the owner out, so the Gateway may have stopped by the time that the write returns.
func TestStopIsNotBlamedForTheStaleWriteThatCausedIt(t *testing.T) {
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	stale := &engine.Refusal{Reason: engine.ErrStale}
	if err := (&Gateway{stopped: ended}).withStopError(ended, stale); errors.Is(err, errStopped) || !errors.Is(err, stale) {
		t.Error(err)
	}
}

// A listenedContext never ends, and counts those that wait for its end.
type listenedContext struct {
	context.Context
	listeners int
}

func (*listenedContext) Done() <-chan struct{} { return make(chan struct{}) }

func (c *listenedContext) AfterFunc(func()) (stop func() bool) {
	c.listeners++
	return func() bool { c.listeners--; return true }
}

func TestEndedWriteLeavesNothingBehind(t *testing.T) {
	stopped := &listenedContext{Context: context.Background()}
	ctx, end, err := (&Gateway{stopped: stopped}).begin(t.Context())
	if err != nil || stopped.listeners != 1 {
		t.Fatal(err, stopped.listeners)
	}
	if end(); ctx.Err() == nil || stopped.listeners != 0 {
		t.Errorf("its context has ended: %v; %d wait for the stop", ctx.Err(), stopped.listeners)
	}
}

func TestAttemptCarriesItsCondition(t *testing.T) {
	for p, want := range map[precondition]engine.PutOptions{{match: "e"}: {IfETag: "e"}, {none: "*"}: {CreateOnly: true}} {
		want.Stage, want.Sequence, want.WriteID = true, 3, engine.WriteID{1}
		want.Overtake = true
		if got := (attempt{sequence: 3, id: engine.WriteID{1}, precondition: p}).putOptions(engine.PutOptions{Stage: true}); !reflect.DeepEqual(got, &want) {
			t.Errorf("%+v, want %+v", got, want)
		}
	}
}

// Each row is the two requests of one call.
func TestRetryOfAWrite(t *testing.T) {
	withHandlerFixture(t, func(g *handlerFixture) {
		with := func(w write, change func(*write)) write { change(&w); return w }
		create, once := func(w *write) { w.none = "*" }, func(w *write) { w.once = true }
		streams := func(content string) func(*write) {
			return func(w *write) { w.none, w.rest = "*", func() (string, error) { return content, nil } }
		}
		replaced := ending("own/k", engine.Replaced, nil)
		stored := write{key: "own/stored", do: func(ctx context.Context, a attempt) (engine.Result, error) {
			if a.sequence == 0 {
				return engine.Result{}, errors.New("the session gave it no sequence")
			}
			return g.o.Buckets["data"].Guard.Put(ctx, a.tok, "own/stored", engine.Bytes(nil), a.putOptions(engine.PutOptions{}))
		}}
		lost := func(key string) write { return with(ending(key, "", engine.ErrOutcomeUnknown), create) }
		exists := func(key string) write { return with(ending(key, "", engine.ErrExists), create) }
		for name, c := range map[string]struct {
			first, second write
			outcome       engine.Outcome
			err           error
		}{
			"the object shows it":    {stored, stored, engine.AlreadyApplied, nil},
			"the object has changed": {replaced, replaced, engine.Replaced, nil},
			"conditional":            {with(replaced, create), with(replaced, create), engine.AlreadyApplied, nil},
			"other parts":            {with(replaced, once), with(replaced, func(w *write) { w.once, w.content = true, "other" }), "", calls.ErrOtherParts},
			"another stream":         {with(replaced, streams("a")), with(replaced, streams("b")), "", calls.ErrContended},
			"lost":                   {lost("own/k"), exists("own/k"), "", engine.ErrOutcomeUnknown},
		} {
			g.write(g.request(ofCall(name, 1)...), c.first)
			res, err := g.write(g.request(ofCall(name, 2)...), c.second)
			if res.Outcome != c.outcome || !errors.Is(err, c.err) || calls.InDoubt(err) != calls.InDoubt(c.err) {
				g.t.Errorf("%s: %q, %v", name, res.Outcome, err)
			}
		}
		if _, err := g.write(g.request(), write{key: "other"}); g.toS3Error(err).status != http.StatusForbidden {
			g.t.Errorf("outside the scopes: %v", err)
		}
	})
}

// Only a write that has changed the object ends the key's refusal and its alias.
func TestWhatAWriteLeaves(t *testing.T) {
	withHandlerFixture(t, func(g *handlerFixture) {
		type left struct {
			event          Event
			refused, alias bool
		}
		for folder, c := range map[string]struct {
			outcome engine.Outcome
			err     error
			want    left
		}{
			"own/created":   {engine.Created, nil, left{event: Event{Outcome: engine.Created}}},
			"own/removed":   {engine.Removed, nil, left{event: Event{Outcome: engine.Removed}}},
			"own/tagged":    {"", nil, left{refused: true, alias: true}},
			"second/failed": {engine.Created, io.EOF, left{refused: true, alias: true}},
		} {
			key, req := folder+"/k", g.request()
			g.refusals.add(RefusedWrite{Bucket: "data", Key: key})
			g.aliases.put(digest("data", key), alias{})
			_, err := g.write(req, ending(key, c.outcome, c.err))
			g.is(err, c.err)
			got := left{event: req.event, refused: g.refusals.index("data", key) >= 0}
			_, got.alias = g.aliases.get(digest("data", key))
			if got != c.want {
				g.t.Errorf("%s: %+v, want %+v", folder, got, c.want)
			}
		}
	})
}

func TestFailedConditionIsAnsweredAsByS3(t *testing.T) {
	withHandlerFixture(t, func(g *handlerFixture) {
		unmet := engine.ErrOtherETag
		perhaps := fmt.Errorf("%w: %w", engine.ErrOutcomeUnknown, unmet)
		for _, c := range []struct {
			key, header, value string
			err, want          error
		}{
			{"own/missing", "If-Match", "e", unmet, engine.ErrNotFound},
			{"own/old", "If-Match", "e", unmet, unmet},
			{"own/missing", "X-Amz-Copy-Source-If-Match", "e", unmet, unmet},
			{"own/missing", "If-None-Match", "*", unmet, unmet},
			{"own/missing", "If-Match", "e", engine.ErrStale, engine.ErrStale},
			{"own/missing", "If-Match", "e", perhaps, perhaps},
			{"own/missing", "If-Match", "*", nil, engine.ErrNotFound},
			// The object has changed since it met a condition that the guard can't take, and may meet it still.
			{"own/old", "If-Match", "*", unmet, calls.ErrContended},
			{"own/missing", "If-None-Match", "e", engine.ErrExists, calls.ErrContended},
			{"own/old", "If-Match", "*", engine.ErrStale, engine.ErrStale},
			{"own/old", "If-None-Match", "e", perhaps, perhaps},
		} {
			req, w := g.request(c.header, c.value, invocation, fmt.Sprint(c)), ending(c.key, "", c.err)
			w.precondition = req.precondition()
			if _, err := g.write(req, w); !errors.Is(err, c.want) {
				g.t.Errorf("%+v: %v", c, err)
			}
		}
	})
}

func TestGatewayIsNotBlamedIfTheProgramCancelsAWriteBeforeItsTurn(t *testing.T) {
	withHandlerFixture(t, func(g *handlerFixture) {
		finish := make(chan struct{})
		go g.write(g.request(invocation, "first"), write{key: "own/k", do: func(context.Context, attempt) (engine.Result, error) {
			<-finish
			return engine.Result{}, nil
		}})
		synctest.Wait()
		ctx, cancel := context.WithTimeout(g.t.Context(), time.Second)
		defer cancel()
		req := g.request(invocation, "second")
		req.Request = req.WithContext(ctx)
		_, err := g.write(req, ending("own/k", engine.Created, nil))
		close(finish)
		synctest.Wait()
		if !errors.Is(err, context.DeadlineExceeded) || failedHere(err) {
			g.t.Errorf("%v; the gateway is blamed: %v", err, failedHere(err))
		}
	})
}

// The requests of one call differ only in what an SDK sets anew for each attempt.
func TestWhichRequestsLookAlike(t *testing.T) {
	put, complete := write{key: "k"}, write{key: "k", once: true}
	for header, alike := range map[string]bool{
		"X-Amz-Date": true, "X-Amz-Security-Token": true, "Authorization": true, "Amz-Sdk-Request": true,
		"Amz-Sdk-Invocation-Id": false, "X-Amz-Meta-By": false, "Content-Type": false, "Cache-Control": false, "Expires": false,
	} {
		a, b := putRequest(header, "a"), putRequest(header, "b")
		if (a.callName(put) == b.callName(put)) != alike || a.callName(complete) != b.callName(complete) {
			t.Errorf("%s: want alike: %v, and always for a completion", header, alike)
		}
	}
	for what, change := range map[string]func(*request, *write){
		"operation": func(req *request, _ *write) { req.op.name = "CopyObject" },
		"bucket":    func(req *request, _ *write) { req.bucket = "other" },
		"upload":    func(req *request, _ *write) { req.query = url.Values{"uploadId": {"u"}} },
		"key":       func(_ *request, w *write) { w.key = "other" },
		"condition": func(_ *request, w *write) { w.none = "*" },
	} {
		req, w := putRequest(), put
		if change(req, &w); req.callName(w) == putRequest().callName(put) {
			t.Errorf("another %s looks alike", what)
		}
	}
}

func TestNumberOfARequest(t *testing.T) {
	for c, want := range map[[2]string]int{{"id", "attempt=2"}: 2, {"id", "ttl=20260101T000000Z; attempt=3; max=9"}: 3, {"id", ""}: 0, {"", "attempt=2"}: 0} {
		if got := putRequest("Amz-Sdk-Invocation-Id", c[0], "Amz-Sdk-Request", c[1]).number(); got != want {
			t.Errorf("%q: %d, want %d", c, got, want)
		}
	}
}

// By its id, a retry finds out whether the first request has landed.
func TestRetryKeepsTheIDOfItsWrite(t *testing.T) {
	withHandlerFixture(t, func(g *handlerFixture) {
		var ids []engine.WriteID
		w := write{key: "second/k", do: func(_ context.Context, a attempt) (engine.Result, error) {
			ids = append(ids, a.id)
			return engine.Result{}, engine.ErrOutcomeUnknown
		}}
		for n := 1; n <= 2; n++ {
			_, err := g.write(g.request(ofCall("call", n)...), w)
			g.is(err, engine.ErrOutcomeUnknown)
		}
		if len(ids) != 2 || ids[0].IsZero() || ids[1] != ids[0] {
			g.t.Errorf("the ids are %v", ids)
		}
	})
}
