package owner

import (
	"context"
	"iter"
	"testing"
	"testing/synctest"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/gateway"
	"github.com/s3fence/s3fence/internal/testhelp/mems3"
)

// A oneObjectStore holds one object with a fence record.
type oneObjectStore struct {
	mems3.Stub
	key           string
	record        engine.Record
	modified      time.Time
	listsMetadata bool
}

func (s *oneObjectStore) URL(key string) string { return "s3://b/" + key }

func (s *oneObjectStore) Head(_ context.Context, key string, _ engine.HeadOptions) (engine.Object, error) {
	obj := engine.Object{Date: storeTime().Truncate(time.Second)}
	if engine.IsOwn(key) { // the fence
		return obj, nil
	}
	if key != s.key {
		return obj, engine.ErrNotFound
	}
	obj.LastModified = s.modified.Truncate(time.Second)
	obj.Metadata = map[string]string{engine.RecordKey: s.record.String()}
	return obj, nil
}

func (s *oneObjectStore) List(_ context.Context, o engine.ListOptions) iter.Seq2[engine.Listed, error] {
	return func(yield func(engine.Listed, error) bool) {
		if o.Prefix != s.key && o.Prefix+"k" != s.key {
			return
		}
		l := engine.Listed{Key: s.key, Version: engine.Version{LastModified: s.modified}}
		if s.listsMetadata {
			l.Metadata = map[string]string{engine.RecordKey: s.record.String()}
		}
		yield(l, nil)
	}
}

// The job has token 5. The check begins in the middle of a second.
func TestBypassCheckFindsARewriteWithOldMetadata(t *testing.T) {
	for name, tt := range map[string]struct {
		number     int64
		after      time.Duration // since the check began
		limited    bool
		otherScope bool
		event      gateway.Event
		found      int64
	}{
		"an older token":                {number: 4, after: time.Second, found: 1},
		"in the default check":          {number: 4, after: time.Second, limited: true, found: 1},
		"just before the job":           {number: 4, after: -time.Millisecond},
		"just before the default check": {number: 4, after: -time.Millisecond, limited: true},
		"the job's token":               {number: 5, after: time.Second},
		"a newer owner":                 {number: 6, after: time.Second},
		"another scope":                 {number: 4, after: time.Second, otherScope: true, found: 1},
		"another scope's higher token":  {number: 6, after: time.Second, otherScope: true, limited: true, found: 1},
		"another scope, before the job": {number: 4, after: -time.Millisecond, otherScope: true},
		"the job has changed tags":      {number: 4, after: time.Second, event: gateway.Event{Operation: "PutObjectTagging", Write: true}},
		"the job has only read tags":    {number: 4, after: time.Second, event: gateway.Event{Operation: "GetObjectTagging"}, found: 1},
	} {
		t.Run(name, func(t *testing.T) {
			for _, store := range []*oneObjectStore{{key: "out/k"}, {key: "out/k", listsMetadata: true}, {key: "out"}} {
				synctest.Test(t, func(t *testing.T) {
					time.Sleep(time.Second / 2)
					store.modified = storeTime().Add(tt.after)
					store.record = engine.Record{Issuer: engine.IssuerID{1}, Scope: "job", Number: tt.number, Sequence: 1, State: engine.Live}
					if tt.otherScope {
						store.record.Scope = "other"
					}
					o := jobPrefixes(t, store)
					check, err := checkPrefixes(t.Context(), o, BypassOptions{Complete: !tt.limited})
					if err != nil {
						t.Fatal(err)
					}
					time.Sleep(time.Minute)
					tt.event.Bucket = "b"
					tt.event.Key = store.key
					check.Observe(tt.event)
					if found, _, err := check.findAll(t.Context(), 1); found != tt.found || err != nil {
						t.Errorf("%s, listed with metadata %t: found %d, %v", store.key, store.listsMetadata, found, err)
					}
				})
			}
		})
	}
}

// jobPrefixes returns the prefixes of a job that writes under out/ with token 5.
func jobPrefixes(t *testing.T, store engine.Store) []*guardedPrefix {
	g := engine.New(store, nil)
	tok, err := engine.NewToken(engine.IssuerID{1}, "job", 5)
	if err == nil {
		tok, err = tok.Exclusive(g.Home())
	}
	if err != nil {
		t.Fatal(err)
	}
	return []*guardedPrefix{{guard: g, prefix: "out/", token: tok}}
}
