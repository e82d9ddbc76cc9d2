package probe_test

import (
	"context"
	"errors"
	"io"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/s3store/probe"
)

// A starving store lets a write in only when nobody has read for a moment, like a MinIO cluster.
type starving struct {
	*liar
	reads atomic.Int64
}

func (s *starving) Head(ctx context.Context, key string, opts guard.HeadOptions) (guard.Object, error) {
	s.reads.Add(1)
	return s.liar.Head(ctx, key, opts)
}

func (s *starving) Get(ctx context.Context, key string, opts guard.ReadOptions) (guard.Object, io.ReadCloser, error) {
	s.reads.Add(1)
	return s.liar.Get(ctx, key, opts)
}

func (s *starving) Put(ctx context.Context, key string, req guard.PutRequest) (guard.PutResult, error) {
	for range 100 {
		before := s.reads.Load()
		time.Sleep(20 * latency)
		if s.reads.Load() == before {
			return s.liar.Put(ctx, key, req)
		}
	}
	return guard.PutResult{}, errors.New("the lock was never free")
}

func TestReadersLetTheWriterIn(t *testing.T) {
	bubble(t, "quick", func(t *testing.T) {
		l := newLiar(lies{})
		r, err := probe.Run(t.Context(), probe.Target{Store: &starving{liar: l}, Remove: l.remove}, &probe.Options{Quick: true})
		if err != nil || r.Verdict != probe.Pass {
			t.Errorf("verdict %q: %v", r.Verdict, err)
		}
	})
}

// A tearing store has slow writes, and shows no metadata in the last moment of each.
type tearing struct {
	*liar
	torn sync.Map
}

func (s *tearing) Head(ctx context.Context, key string, opts guard.HeadOptions) (guard.Object, error) {
	obj, err := s.liar.Head(ctx, key, opts)
	if _, torn := s.torn.Load(key); torn {
		obj.Metadata = nil
	}
	return obj, err
}

func (s *tearing) Put(ctx context.Context, key string, req guard.PutRequest) (guard.PutResult, error) {
	time.Sleep(200 * latency)
	s.torn.Store(key, true)
	defer s.torn.Delete(key)
	time.Sleep(latency)
	return s.liar.Put(ctx, key, req)
}

func TestReadersStayForASlowWrite(t *testing.T) {
	bubble(t, "quick", func(t *testing.T) {
		l := newLiar(lies{})
		r, err := probe.Run(t.Context(), probe.Target{Store: &tearing{liar: l}, Remove: l.remove}, &probe.Options{Quick: true})
		if c := got(r, "head-not-torn"); err != nil || c.Verdict != probe.Fail {
			t.Errorf("%+v: %v", c, err)
		}
	})
}

// A tear is rare, so the proof of a first use looks for it as often on a slow store as on a fast one.
func TestFirstUseMakesAllOverwrites(t *testing.T) {
	bubble(t, "slow", func(t *testing.T) {
		l := newLiar(lies{gap: 20 * latency})
		r, err := probe.Run(t.Context(), probe.Target{Store: l, Remove: l.remove}, &probe.Options{Quick: true, TimeLimited: true})
		if c := got(r, "head-not-torn"); err != nil || !strings.HasSuffix(c.Got, "during 100 overwrites") {
			t.Errorf("%+v: %v", c, err)
		}
	})
}

// An impatient store closes the connection of a write that has waited for ten seconds.
type impatient struct{ queueing }

func (s impatient) Put(ctx context.Context, key string, req guard.PutRequest) (guard.PutResult, error) {
	begin := time.Now()
	res, err := s.queueing.Put(ctx, key, req)
	if time.Since(begin) > 10*time.Second {
		return guard.PutResult{}, io.ErrUnexpectedEOF
	}
	return res, err
}

func TestRacesGrowWhileTheStoreKeepsUp(t *testing.T) {
	bubble(t, "slow", func(t *testing.T) {
		l := newLiar(lies{})
		s := impatient{queueing{l, make(chan struct{}, 1)}}
		r, err := probe.Run(t.Context(), probe.Target{Store: s, Remove: l.remove}, &probe.Options{Quick: true})
		if c := got(r, "create-race"); err != nil || !strings.HasSuffix(c.Got, "rounds of 4 writers") {
			t.Errorf("%+v: %v", c, err)
		}
	})
	bubble(t, "fast", func(t *testing.T) {
		l := newLiar(lies{})
		r, err := probe.Run(t.Context(), probe.Target{Store: l, Remove: l.remove}, nil)
		if c := got(r, "create-race"); err != nil || !strings.HasSuffix(c.Got, "22 rounds of 4 to 16 writers") {
			t.Errorf("%+v: %v", c, err)
		}
	})
}
