package storecheck_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/storetest/storecheck"
)

// A process has a Guard that goes by a Checker.
type process struct {
	g   *engine.Guard
	log strings.Builder
}

func (s *store) start() *process {
	p := new(process)
	c := storecheck.New(s, "team", slog.New(slog.NewTextHandler(&p.log, nil)))
	p.g = engine.New(s, &engine.Options{Profile: func(ctx context.Context) (engine.Profile, error) {
		return c.Profile(ctx, func(context.Context) (engine.Profile, error) {
			time.Sleep(roundTrip)
			return engine.Profile{Pass: true}, nil
		})
	}})
	return p
}

func (p *process) check() error { return p.g.CheckStore(context.Background(), false) }

func (p *process) accepts(t *testing.T) {
	t.Helper()
	if err := p.check(); err != nil {
		t.Error(err)
	}
}

// refuses reports whether the store is refused, with this advice.
func (p *process) refuses(advice string) bool {
	r, ok := errors.AsType[*engine.Refusal](p.check())
	return ok && r.Reason == engine.ErrStoreUnsafe && strings.Contains(r.Cures[0].String(), advice)
}

func inBubble(t *testing.T, name string, test func(t *testing.T, s *store)) {
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) { test(t, newStore(t)) })
	})
}

var changes = map[string]struct {
	apply  func(*store)
	advice string
}{
	"a second pool": {(*store).addPool, "one pool"},
	"versioning on Ceph": {func(s *store) {
		s.ceph = true
		s.versioning = true
	}, "never had versioning"},
	"suspended on Ceph": {func(s *store) {
		s.ceph = true
		s.versioning = true
		_ = s.start().check()
		s.versioning = false
	}, "never had versioning"},
}

func TestFirstProcessNotices(t *testing.T) {
	for name, change := range changes {
		for _, remembered := range []bool{false, true} {
			inBubble(t, fmt.Sprint(name, ", remembered ", remembered), func(t *testing.T, s *store) {
				if remembered {
					s.start().accepts(t)
				}
				change.apply(s)
				noticed := 0
				for range 200 {
					if s.start().refuses(change.advice) {
						noticed++
					}
				}
				if noticed < 190 {
					t.Errorf("%d of 200 have noticed", noticed)
				}
			})
		}
	}
}

func TestLongLivedProcessNoticesForGood(t *testing.T) {
	for name, change := range changes {
		inBubble(t, name, func(t *testing.T, s *store) {
			p := s.start()
			p.accepts(t)
			change.apply(s)
			for minute := range 300 {
				time.Sleep(61 * time.Second)
				if !p.refuses(change.advice) && minute >= 3 {
					t.Fatalf("accepted in minute %d", minute)
				}
			}
			s.pools = s.pools[:1]
			s.ceph = false
			time.Sleep(time.Minute)
			p.accepts(t)
		})
	}
}

func TestSoundStoreCostsOneRoundTrip(t *testing.T) {
	for options := range 4 {
		inBubble(t, fmt.Sprint(options), func(t *testing.T, s *store) {
			s.uniqueETags = options&1 != 0
			s.noDeletes = options&2 != 0
			expire := func() { clear(s.pools[0]) }
			toggle := func() { s.versioning = !s.versioning }
			for _, step := range []func(){expire, expire, toggle, expire, toggle, expire} {
				step()
				var all sync.WaitGroup
				for range 20 {
					all.Go(func() { s.start().accepts(t) })
				}
				all.Wait()
				stored := func() [3]int { return [3]int{len(s.pools[0]), s.versions, s.races} }
				before := stored()
				begin := time.Now()
				for range 5 {
					s.start().accepts(t)
				}
				if took := time.Since(begin); took != 5*2*roundTrip || stored() != before {
					t.Errorf("five checks took %s; objects, versions and racers went from %v to %v", took, before, stored())
				}
				if !s.noDeletes && len(s.pools[0]) != 9 {
					t.Errorf("it keeps %v", s.pools[0])
				}
			}
		})
	}
}

func TestProcessesDoNotQueueAtTheMarker(t *testing.T) {
	inBubble(t, "slow losers", func(t *testing.T, s *store) {
		s.slowLosers = true
		for range 2 {
			begin := time.Now()
			var all sync.WaitGroup
			for range 20 {
				all.Go(func() { s.start().accepts(t) })
			}
			all.Wait()
			if took := time.Since(begin); took > time.Second {
				t.Errorf("they took %s", took)
			}
			time.Sleep(time.Hour)
		}
	})
}

func TestSignalAloneRefusesNothing(t *testing.T) {
	inBubble(t, "404", func(t *testing.T, s *store) {
		s.start().accepts(t)
		s.races = 0
		s.fail = func(_ context.Context, name string) error {
			if strings.HasPrefix(name, "race-") {
				return nil
			}
			return engine.ErrNotFound
		}
		s.start().accepts(t)
		if s.races == 0 {
			t.Error("the store was not tested")
		}
	})
}

func TestCutShort(t *testing.T) {
	for name, outage := range map[string]func(context.Context) error{
		"reset":     func(context.Context) error { return errors.New("connection reset") },
		"no quorum": func(context.Context) error { return engine.ErrNotFound },
		"conflict":  func(context.Context) error { return engine.ErrConflict },
		"silence": func(ctx context.Context) error {
			<-ctx.Done()
			return ctx.Err()
		},
	} {
		for _, prefix := range []string{"", "race-"} {
			inBubble(t, name+" "+prefix, func(t *testing.T, s *store) {
				running := s.start()
				running.accepts(t)
				changes["versioning on Ceph"].apply(s)
				s.fail = func(ctx context.Context, name string) error {
					if strings.HasPrefix(name, prefix) {
						return outage(ctx)
					}
					return nil
				}
				err := s.start().check()
				if err == nil || engine.ReasonOf(err) != "" || errors.Is(err, engine.ErrNotFound) || !strings.Contains(err.Error(), "10 failed attempts") {
					t.Errorf("a new process gets %v", err)
				}
				time.Sleep(2 * time.Minute)
				running.accepts(t)
				s.fail = nil
				time.Sleep(2 * time.Minute)
				if !running.refuses("") || !s.start().refuses("") {
					t.Error("the test that was cut short counts as a pass")
				}
			})
		}
	}
}

func TestPassesOnABadNetwork(t *testing.T) {
	inBubble(t, "every fifth", func(t *testing.T, s *store) {
		var requests atomic.Int64
		s.fail = func(context.Context, string) error {
			if requests.Add(1)%5 == 0 {
				return errors.New("connection reset")
			}
			return nil
		}
		s.start().accepts(t)
		s.start().accepts(t)
	})
}

// A job must be able to delete objects from a bucket that has reached its quota.
func TestFullBucketIsWarnedOnce(t *testing.T) {
	inBubble(t, "full", func(t *testing.T, s *store) {
		s.fail = func(context.Context, string) error { return engine.ErrRejected }
		p := s.start()
		p.accepts(t)
		time.Sleep(time.Hour)
		p.accepts(t)
		if log := p.log.String(); strings.Count(log, "WARN") != 1 {
			t.Error(log)
		}
	})
}

func TestRoleThatMayNotCheckWritesNothing(t *testing.T) {
	inBubble(t, "denied", func(t *testing.T, s *store) {
		deny := func(context.Context, string) error { return engine.ErrDenied }
		c := storecheck.New(s, "team", nil)
		check := func() error {
			_, err := c.Profile(t.Context(), func(context.Context) (engine.Profile, error) { return engine.Profile{Pass: true}, nil })
			return err
		}
		for range 2 { // the first check, and a running job's
			s.fail = deny
			for range 2 {
				if err := check(); !errors.Is(err, engine.ErrDenied) || !strings.Contains(err.Error(), "s3://b/team/.s3fence/staging/check/") {
					t.Errorf("got %v", err)
				}
			}
			s.fail = nil
			if err := check(); err != nil {
				t.Error(err)
			}
			time.Sleep(time.Hour)
		}
	})
}

// The objects expire, so a worker that has run for days must test the store again.
func TestOutlastsShortDeadlines(t *testing.T) {
	for name, want := range map[string]error{"sound": nil, "second pool": engine.ErrStoreUnsafe} {
		inBubble(t, name, func(t *testing.T, s *store) {
			p := s.start()
			p.accepts(t)
			time.Sleep(24 * time.Hour)
			clear(s.pools[0])
			if want != nil {
				s.addPool()
			}
			s.fail = func(ctx context.Context, name string) error {
				if strings.HasPrefix(name, "race-") {
					time.Sleep(3 * time.Second)
				}
				return ctx.Err()
			}
			var err error
			for range 20 {
				ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
				err = p.g.CheckStore(ctx, false)
				cancel()
			}
			if !errors.Is(err, want) {
				t.Errorf("the last call gets %v, want %v", err, want)
			}
		})
	}
}

// A store with an assumed profile was never tested, so a fault is not a change.
func TestRefusalSaysWhetherTheStoreWasTested(t *testing.T) {
	for want, proven := range map[string]time.Time{"changed since it was tested": time.Unix(1, 0), "only assumes that it is safe": {}} {
		inBubble(t, want, func(t *testing.T, s *store) {
			s.addPool()
			c := storecheck.New(s, "team", nil)
			for range 2 { // the second result is cached
				_, err := c.Profile(t.Context(), func(context.Context) (engine.Profile, error) { return engine.Profile{Pass: true, Proven: proven}, nil })
				if !errors.Is(err, engine.ErrStoreUnsafe) || !strings.Contains(err.Error(), want) {
					t.Error(err)
				}
			}
		})
	}
}
