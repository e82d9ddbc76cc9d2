package storecheck_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/storetest/storecheck"
)

var errTooMany = errors.Join(engine.ErrThrottled, engine.ErrNotSent)

// limitRate answers with refusal beyond a burst of requests and perSecond after that, as a proxy does.
func (s *store) limitRate(burst, perSecond float64, refusal error) {
	var mu sync.Mutex
	var allowed float64
	var last time.Time
	s.fail = func(context.Context, string) error {
		mu.Lock()
		defer mu.Unlock()
		allowed = min(burst, allowed+perSecond*time.Since(last).Seconds())
		last = time.Now()
		if allowed < 1 {
			return refusal
		}
		allowed--
		return nil
	}
}

func TestBehindARateLimit(t *testing.T) {
	for status, refusal := range map[int]error{
		429: errTooMany,
		503: errors.New("service unavailable"),
	} {
		for _, perSecond := range []float64{5, 10, 50} {
			inBubble(t, fmt.Sprint(status, " beyond ", perSecond), func(t *testing.T, s *store) {
				s.limitRate(5, perSecond, refusal)
				s.start().accepts(t)
				s.races = 0
				s.start().accepts(t)
				if s.races != 0 || len(s.pools[0]) != 9 {
					t.Errorf("the second process has sent %d racers, and %d objects stay", s.races, len(s.pools[0]))
				}
				changes["versioning on Ceph"].apply(s)
				if !s.start().refuses("never had versioning") {
					t.Error("the limit hides a fault")
				}
			})
		}
	}
}

// A racer that gets 429 may never have reached the store.
func TestThrottledRacersShowNothing(t *testing.T) {
	inBubble(t, "a proxy without a burst", func(t *testing.T, s *store) {
		s.start().accepts(t)
		changes["versioning on Ceph"].apply(s)
		s.limitRate(1, 100, errTooMany)
		p := s.start()
		p.accepts(t)
		if !strings.Contains(p.log.String(), "must let several writes through concurrently") {
			t.Errorf("the log is %q", &p.log)
		}
		s.fail = nil
		if !s.start().refuses("never had versioning") {
			t.Error("a pass was remembered")
		}
	})
	inBubble(t, "after two winners", func(t *testing.T, s *store) {
		changes["versioning on Ceph"].apply(s)
		var racers atomic.Int64
		var seen sync.Map
		s.fail = func(_ context.Context, name string) error {
			if !strings.HasPrefix(name, "race-") {
				return nil
			}
			if _, second := seen.LoadOrStore(name, true); racers.Add(1) > 16 && second {
				return errTooMany
			}
			return nil
		}
		if !s.start().refuses("never had versioning") {
			t.Error("the limit has cleared a fault")
		}
	})
}

// A disturbed store calls won after a racer has created its object, and answers with that error.
type disturbed struct {
	*store
	won func() error
}

func (d disturbed) Put(ctx context.Context, key string, req engine.PutRequest) (engine.PutResult, error) {
	res, err := d.store.Put(ctx, key, req)
	if err == nil && strings.Contains(key, "/race-") {
		err = d.won()
	}
	return res, err
}

func (d disturbed) passesAndTidies(t *testing.T) {
	t.Helper()
	_, err := storecheck.New(d, "team", nil).Profile(t.Context(), func(context.Context) (engine.Profile, error) {
		return engine.Profile{Pass: true}, nil
	})
	if err != nil {
		t.Error(err)
	}
	for key := range d.pools[0] {
		if strings.Contains(key, "/race-") {
			t.Errorf("%s stays", key)
		}
	}
}

func TestLostAnswerLeavesNoObject(t *testing.T) {
	inBubble(t, "every third winner", func(t *testing.T, s *store) {
		var winners atomic.Int64
		disturbed{s, func() error {
			if winners.Add(1)%3 == 0 {
				return errors.New("connection reset")
			}
			return nil
		}}.passesAndTidies(t)
	})
}

func TestCleanUpDuringARaceRefusesNothing(t *testing.T) {
	for race := range int64(12) {
		inBubble(t, fmt.Sprint(race), func(t *testing.T, s *store) {
			var requests, winners atomic.Int64
			s.fail = func(context.Context, string) error { // the racers arrive one by one
				time.Sleep(time.Duration(requests.Add(1)) * time.Microsecond)
				return nil
			}
			disturbed{s, func() error {
				if winners.Add(1) == race+1 {
					s.mu.Lock()
					defer s.mu.Unlock()
					clear(s.pools[0])
				}
				return nil
			}}.passesAndTidies(t)
		})
	}
}
