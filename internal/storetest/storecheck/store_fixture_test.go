package storecheck_test

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/mems3"
)

const roundTrip = 10 * time.Millisecond

// A store behaves as MinIO and Ceph were seen to. It runs on a bubble's clock.
type store struct {
	mems3.Stub
	t *testing.T

	mu     sync.Mutex
	random *rand.Rand
	// pools each check a condition by themselves. A write draws one.
	pools      []map[string]engine.Object
	versioning bool
	// ceph checks a condition before the commit under versioning, and afterwards refuses the ETags of that time.
	ceph        bool
	uniqueETags bool
	// slowLosers answers a refused write of the marker late, as SeaweedFS does.
	slowLosers bool
	noDeletes  bool
	// fail, if it returns an error, takes the place of a request.
	fail func(ctx context.Context, name string) error

	writes, versions, races int
}

func newStore(t *testing.T) *store {
	return &store{t: t, random: rand.New(rand.NewPCG(1, 2)), pools: []map[string]engine.Object{{}}}
}

func (s *store) addPool() { s.pools = append(s.pools, map[string]engine.Object{}) }

func (*store) URL(key string) string { return "s3://b/" + key }

func (s *store) arrive(ctx context.Context, key string) error {
	time.Sleep(roundTrip)
	name, ok := strings.CutPrefix(key, "team/.s3fence/staging/check/")
	if !ok {
		s.t.Errorf("a request for %s", key)
	}
	if s.fail != nil {
		return s.fail(ctx, name)
	}
	return nil
}

func (s *store) Head(ctx context.Context, key string, _ engine.HeadOptions) (newest engine.Object, err error) {
	if err := s.arrive(ctx, key); err != nil {
		return newest, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	err = engine.ErrNotFound
	for _, pool := range s.pools {
		if obj := pool[key]; obj.LastModified.After(newest.LastModified) {
			newest = obj
			err = nil
		}
	}
	return newest, err
}

func (s *store) Put(ctx context.Context, key string, req engine.PutRequest) (engine.PutResult, error) {
	if err := s.arrive(ctx, key); err != nil {
		return engine.PutResult{}, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if strings.Contains(key, "/race-") {
		s.races++
	}
	pool := s.pools[s.random.IntN(len(s.pools))]
	old, exists := pool[key]
	stuck := s.ceph && !s.versioning && old.VersionID != ""
	switch {
	case !exists && !req.Condition.Absent():
		return engine.PutResult{}, engine.ErrNotFound
	case old.ETag != req.Condition.ETag(), stuck:
		if s.slowLosers && strings.HasSuffix(key, "/tested") {
			s.sleepUnlocked(time.Minute)
		}
		return engine.PutResult{}, engine.ErrPreconditionFailed
	case s.ceph && s.versioning:
		s.sleepUnlocked(time.Millisecond)
	}
	s.writes++
	obj := engine.Object{ETag: "empty", LastModified: time.Now(), Headers: engine.Headers{Metadata: maps.Clone(req.Headers.Metadata)}}
	if s.uniqueETags || req.Body.Size() > 0 {
		obj.ETag = fmt.Sprint(s.writes)
	}
	if s.versioning {
		obj.VersionID = fmt.Sprint("v", s.writes)
		s.versions++
	}
	pool[key] = obj
	return engine.PutResult{ETag: obj.ETag, VersionID: obj.VersionID}, nil
}

func (s *store) Delete(ctx context.Context, key string) error {
	if err := s.arrive(ctx, key); err != nil {
		return err
	}
	if s.noDeletes {
		return engine.ErrDenied
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, pool := range s.pools {
		delete(pool, key)
	}
	return nil
}

func (s *store) sleepUnlocked(d time.Duration) {
	s.mu.Unlock()
	time.Sleep(d)
	s.mu.Lock()
}
