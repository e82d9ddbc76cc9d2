package gateway_test

import (
	"errors"
	"flag"
	"fmt"
	"math"
	"math/rand/v2"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/faultproxy"
	"github.com/s3fence/s3fence/internal/testhelp/lincheck"
	"github.com/s3fence/s3fence/internal/testhelp/servers"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/s3store"
)

var (
	handOverSeeds = flag.Int("lincheck.exclusive", 2, "how many seeds TestHandOvers runs for each way to write, from 1 up")
	outwaitFlag   = flag.Bool("lincheck.outwait", false, "TestHandOvers holds a write until the next owner has started: takes a quarter of an hour for eight seeds")
)

// TestHandOvers: three owners of an exclusive scope put, upload, delete and read one key on MinIO,
// with options and SDKs that the seed draws. Each claims while a write of the former one is held in
// the network. Reads and changes of the fence meet faults. Other writes get their answers, or nobody
// could hand over. Some of those answers are SlowDown.
func TestHandOvers(t *testing.T) {
	t.Parallel()
	for _, by := range []string{"library", "gateway"} {
		t.Run(by, func(t *testing.T) {
			t.Parallel()
			m := serverstest.SharedMinIO(t)
			var mu sync.Mutex
			told := make(map[string]int)
			serverstest.Seeds(t, *handOverSeeds, *seedFlag, func(t *testing.T, seed uint64) {
				s := &succession{history: history{key: "k", drawn: draw(seed)}, t: t, minio: m, seed: seed, library: by == "library"}
				s.run()
				if !porcupine.CheckOperations(fenced, s.ops) {
					t.Error("no order of the calls fits a fenced register")
				}
				if t.Failed() {
					t.Logf("run it again with -lincheck.seed %d\n%s", seed, &s.history)
				}
				mu.Lock()
				defer mu.Unlock()
				told["histories"]++
				told["hand-overs"] += s.handOvers
				told["full waits"] += s.fullWaits
				for _, op := range s.ops {
					told[op.Input.(call).effect]++
				}
			})
			t.Logf("through the %s: %v", by, told)
		})
	}
}

// A succession is the history of an exclusive scope.
type succession struct {
	history
	t       *testing.T
	minio   *servers.Server
	seed    uint64
	library bool

	handOvers, fullWaits int
}

// A tenure is one owner's programs, and the proxy that their requests go through.
type tenure struct {
	network  *faultproxy.Proxy
	programs []func()
}

func (s *succession) run() {
	t, r := s.t, lincheck.Rand(s.seed)
	w := minioFixture(t, s.minio, nil, s.completesAfterChange).exclusive(t, "")
	reader := w.reader(t)
	w.guard = engine.Options{Backoff: func(int) time.Duration { return time.Millisecond }}
	former := s.begin(*w, 1)
	for n := 2; n <= 3; n++ {
		outwaited := *outwaitFlag && n == 2
		former.programs[0]()
		at := oneOf(r, commits...)
		if at.Method == http.MethodPost && !s.completesAfterChange {
			at = commits[0] // the upload is staged, and then copied
		}
		at.Key, at.Fault.Kind = s.key, oneOf(r, faultproxy.Hold, faultproxy.Hold, faultproxy.HoldAnswer)
		held := former.network.Hold(at)
		gaveUp := make(chan struct{}, len(former.programs))
		var programs sync.WaitGroup
		t.Cleanup(programs.Wait)
		for _, next := range former.programs {
			pause := time.Duration(r.Int64N(int64(time.Second)))
			programs.Go(func() {
				for calls := 0; !reached(held) && t.Context().Err() == nil; calls++ {
					if calls == maxCalls {
						gaveUp <- struct{}{}
						return
					}
					next()
				}
				time.Sleep(pause) // the seed's own pause; no event to wait for
				next()
			})
		}
		select {
		case <-held.Reached():
		case <-gaveUp:
			t.Fatalf("owner %d has not sent %s in %d calls", n-1, at, maxCalls)
		}

		// The longer hold outlasts the time in which both owners notice a change of the fence.
		hold := oneOf(r, time.Duration(r.Int64N(int64(time.Second))), 2500*time.Millisecond)
		var announced time.Time
		w.guard.Waiting = func(wait engine.Waiting) {
			if !engine.IsOwn(wait.Key) {
				return
			}
			if announced = time.Now().Add(wait.For); !outwaited {
				time.AfterFunc(hold, held.Release)
			}
		}
		from := s.clock.Add(1)
		s.add(call{effect: fencesOut, owner: n}, from, s.clock.Add(1))
		newer := s.begin(*w, n)
		s.add(call{effect: claimed, owner: n}, from, s.clock.Add(1))
		landed := former.landed(s.key)
		switch early := time.Until(announced) > 30*time.Second; {
		case announced.IsZero() || early == outwaited:
			t.Errorf("owner %d started at %s, and was to wait until %s", n, time.Now(), announced)
		case early:
			s.handOvers++
		default:
			s.fullWaits++
		}
		must(t, s.read(reader, 0))

		held.Release()
		programs.Wait()
		former.programs[0]()
		serverstest.Until(t, "the held request has its answer", func() bool { return former.arrived(at.Fault) })
		_, err := former.network.SendDuplicates(t.Context())
		must(t, errors.Join(err, s.read(reader, 0)))
		if late := former.landed(s.key) - landed; late > 0 {
			t.Errorf("%d writes of owner %d landed after owner %d had started", late, n-1, n)
		}
		former = newer
	}
	former.programs[0]()
	must(t, s.read(reader, 0))
}

// maxCalls is far more calls than a program needs to draw each kind of commit.
const maxCalls = 1000

func reached(held *faultproxy.Injection) bool {
	select {
	case <-held.Reached():
		return true
	default:
		return false
	}
}

func oneOf[T any](r *rand.Rand, values ...T) T { return values[r.IntN(len(values))] }

// commits are the requests that change an object.
var commits = []faultproxy.Rule{
	{Method: http.MethodPut, Query: "!uploadId"}, {Method: http.MethodDelete, Query: "!uploadId"}, {Method: http.MethodPost, Query: "uploadId"},
}

// landed counts the owner's changes of key that the store has accepted.
func (o tenure) landed(key string) (n int) {
	for _, q := range o.network.Requests() {
		for _, c := range commits {
			if q.Key == key && q.Upstream/100 == 2 && q.Method == c.Method && strings.Contains(q.Query, "uploadId") == (c.Query == "uploadId") {
				n++
			}
		}
	}
	return n
}

// arrived reports whether the store has answered the request that met this fault.
func (o tenure) arrived(f faultproxy.Fault) bool {
	for _, q := range o.network.Requests() {
		if len(q.Faults) > 0 && q.Faults[0] == f {
			return q.Upstream != 0 || q.Err != nil
		}
	}
	return false
}

// begin returns when the n-th owner has started.
func (s *succession) begin(w gatewayFixture, n int) tenure {
	t, r := s.t, lincheck.Rand(s.seed, n)
	slow, err := faultproxy.Random(r.Uint64(), faultproxy.Weight{Weight: 5}, faultproxy.Weight{Weight: 1, Fault: faultproxy.Fault{Kind: faultproxy.Delay, Delay: 30 * time.Millisecond}})
	must(t, err)
	o := tenure{network: proxyTo(t, s.minio.URL, slow)}
	fence := engine.ScopeFenceKey("", "scope")
	for _, at := range []faultproxy.Rule{{Method: http.MethodHead, Key: s.key}, {Method: http.MethodGet, Key: fence}, {Method: http.MethodPut, Key: fence}} {
		at.Nth, at.Fault.Kind = 1+r.IntN(3), oneOf(r, faultproxy.Reset, faultproxy.DropAnswer, faultproxy.DuplicateLater)
		o.network.Add(at)
	}
	for _, at := range commits {
		at.Key = s.key
		at.Nth = 1 + r.IntN(4)
		at.Fault = faultproxy.Fault{Kind: faultproxy.Status, Status: http.StatusServiceUnavailable}
		o.network.Add(at)
	}
	w.reach(t, s.minio, o.network)
	if (s.seed+uint64(n))%2 == 0 {
		through := serverstest.At(s.minio, o.network.URL())
		w.store = untilTestEnds(t, s3store.NewMinIO(serverstest.MinIOClient(t, through), w.bucket, nil))
	}
	first := w.owner(t)
	releaseAtEnd(t, first.guard)
	session, err := first.guard.ResumeSession(t.Context(), first.token, nil)
	must(t, err)
	for i := range s.gateways {
		r := lincheck.Rand(s.seed, n, i)
		next := func() { s.call(first.guard, session, n, r) }
		if !s.library {
			g := first
			if i > 0 {
				g = w.join(t, first)
				releaseAtEnd(t, g.guard)
			}
			g.loseAnswers(t, r.Uint64())
			next = func() { s.play(g, n, r) }
		}
		o.programs = append(o.programs, next)
	}
	return o
}

// releaseAtEnd releases g's permit while its proxy is still open. Otherwise the Guards of thousands of
// finished histories would go on trying, and leave no time for the others.
func releaseAtEnd(t *testing.T, g *engine.Guard) {
	t.Cleanup(func() { _ = g.Release(t.Context()) }) // the history is complete without it
}

// call is [history.play] for a program that uses the library.
func (s *succession) call(g *engine.Guard, session *engine.Session, n int, r *rand.Rand) {
	ctx, c := s.t.Context(), call{effect: wrote, owner: n, content: oneOf(r, "A", "B", "C", "D")}
	body, o := c.content, engine.PutOptions{}
	if body == "D" {
		body = strings.Repeat(body, s.size)
	}
	if r.IntN(2) < s.kms {
		o.SSE = "aws:kms"
	}
	from := s.clock.Add(1)
	var err error
	switch c.text = oneOf(r, "put", "put", "upload", "delete"); c.text {
	case "put":
		c.creates = r.IntN(5) == 0
		o.CreateOnly = c.creates
		_, err = session.Put(ctx, s.key, engine.Bytes([]byte(body)), &o)
	case "upload":
		err = session.Do(ctx, s.key, func(tok engine.Token, sequence int64) error {
			o.Sequence = sequence
			up, err := g.NewParts(ctx, tok, s.key, &o)
			if err != nil {
				return err
			}
			part, err := up.SendPart(ctx, 1, strings.NewReader(body), int64(len(body)))
			if err == nil {
				_, err = up.Complete(ctx, []engine.Part{part}, &o)
			}
			return err
		})
	default:
		c.content = ""
		_, err = session.Delete(ctx, s.key, nil)
	}
	to := s.clock.Add(1)
	refusal, refused := errors.AsType[*engine.Refusal](err)
	switch {
	case err == nil:
	case refused && (refusal.MayHaveApplied || refusal.Reason == engine.ErrOutcomeUnknown):
		c.effect, to = mayWrite, math.MaxInt64
	case errors.Is(err, engine.ErrStale):
		c.effect = overtaken
	case errors.Is(err, engine.ErrExists):
		c.effect = exists
	case errors.Is(err, engine.ErrNotFound) && c.content == "":
		c.effect = read
	default:
		s.t.Errorf("%s by owner %d: %v", c.text, n, err)
		return
	}
	c.text += fmt.Sprint(": ", err)
	s.add(c, from, to)
}
