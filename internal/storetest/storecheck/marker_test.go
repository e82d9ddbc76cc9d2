package storecheck_test

import (
	"context"
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/storetest/storecheck"
)

const markerKey = "team/.s3fence/staging/check/tested"

// A splitMarker is a store that shows the marker with an ETag, and refuses every write under that ETag. MinIO
// does so if the marker's last write was cut off.
type splitMarker struct {
	*store
	etag    string
	refusal error
}

func (s splitMarker) Put(ctx context.Context, key string, req engine.PutRequest) (engine.PutResult, error) {
	if key == markerKey && req.Condition.ETag() == s.etag {
		return engine.PutResult{}, s.refusal
	}
	return s.store.Put(ctx, key, req)
}

func (s splitMarker) check(ctx context.Context) error {
	_, err := storecheck.New(s, "team", nil).Profile(ctx, func(context.Context) (engine.Profile, error) {
		return engine.Profile{Pass: true}, nil
	})
	return err
}

func TestSplitMarkerCallsForATest(t *testing.T) {
	for _, refusal := range []error{engine.ErrPreconditionFailed, engine.ErrNotFound} {
		split := func(t *testing.T, s *store) splitMarker {
			s.start().accepts(t)
			s.races = 0
			return splitMarker{s, s.pools[0][markerKey].ETag, refusal}
		}
		inBubble(t, refusal.Error()+"/once", func(t *testing.T, s *store) {
			damaged := split(t, s)
			if err := damaged.check(t.Context()); err != nil || s.races == 0 {
				t.Fatalf("the first process has sent %d racers: %v", s.races, err)
			}
			s.races = 0
			if err := damaged.check(t.Context()); err != nil || s.races != 0 {
				t.Errorf("the next process has sent %d racers: %v", s.races, err)
			}
		})
		inBubble(t, refusal.Error()+"/each time if the role may not delete", func(t *testing.T, s *store) {
			damaged := split(t, s)
			s.noDeletes = true
			for range 2 {
				s.races = 0
				if err := damaged.check(t.Context()); err != nil || s.races == 0 {
					t.Fatalf("a process has sent %d racers: %v", s.races, err)
				}
			}
		})
		inBubble(t, refusal.Error()+"/which a faulty store fails", func(t *testing.T, s *store) {
			damaged := split(t, s)
			changes["versioning on Ceph"].apply(s)
			if err := damaged.check(t.Context()); !storecheck.IsFault(err) {
				t.Errorf("the check has returned %v", err)
			}
		})
	}
}
