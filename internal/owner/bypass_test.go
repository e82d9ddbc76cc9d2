package owner

import (
	"cmp"
	"context"
	"fmt"
	"iter"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/gateway"
	"github.com/s3fence/s3fence/internal/testhelp/mems3"
)

// A crowdedStore has many objects without a record, all of one age. Its clock is an hour behind, and
// its listing has no metadata.
type crowdedStore struct {
	mems3.Stub
	objects  int
	modified time.Time
	suffix   string // of each key
	// delay is the time for reading the clock, and perPage that for 1,000 entries of the listing.
	delay, perPage time.Duration
	heads          atomic.Int64
}

func storeTime() time.Time { return time.Now().Add(-time.Hour) }

func (s *crowdedStore) URL(key string) string { return "s3://b/" + key }

func (s *crowdedStore) Head(ctx context.Context, key string, _ engine.HeadOptions) (engine.Object, error) {
	if key == "out" { // the prefix without its slash
		return engine.Object{}, engine.ErrNotFound
	}
	if !engine.IsOwn(key) { // the fence is read for its date
		s.heads.Add(1)
		return engine.Object{LastModified: s.modified}, nil
	}
	select {
	case <-time.After(s.delay):
		return engine.Object{Date: storeTime().Truncate(time.Second)}, nil
	case <-ctx.Done():
		return engine.Object{}, ctx.Err()
	}
}

func (s *crowdedStore) List(ctx context.Context, o engine.ListOptions) iter.Seq2[engine.Listed, error] {
	return func(yield func(engine.Listed, error) bool) {
		for i := range s.objects {
			if i%1000 == 999 {
				time.Sleep(s.perPage)
			}
			l := engine.Listed{Key: fmt.Sprintf("%s%05d%s", o.Prefix, i, s.suffix), Version: engine.Version{ETag: `"listed"`, LastModified: s.modified}}
			if !yield(l, ctx.Err()) {
				return
			}
		}
	}
}

func TestBypassCheck(t *testing.T) {
	for name, tt := range map[string]struct {
		objects               int
		after, delay, perPage time.Duration // after is the objects' time since the start
		suffix                string
		gatewayETag           string // of a write of the first object
		complete              bool
		limit                 time.Duration // of findAll
		found                 int64
		incomplete            string
	}{
		"many old objects":       {objects: 20_000, after: -time.Minute},
		"just before the run":    {objects: 1, after: -time.Millisecond},
		"many new objects":       {objects: 2000, after: time.Second, found: 2000},
		"a folder marker":        {objects: 1, after: time.Second, suffix: "/"},
		"the gateway's write":    {objects: 2, after: time.Second, gatewayETag: "listed", found: 1},
		"overwritten afterwards": {objects: 2, after: time.Second, gatewayETag: "other", found: 2},
		"a slow listing":         {objects: 5000, after: time.Second, perPage: 20 * time.Second, found: 5000},
		"a time limit":           {objects: 5000, after: -time.Minute, perPage: 20 * time.Second, limit: 30 * time.Second, incomplete: "number 1999, s3://b/out/01998: "},
		"a slow clock":           {objects: 1, after: 11 * time.Second, delay: 10 * time.Second, found: 1},
		"a clock that hangs":     {objects: 1, delay: time.Hour, limit: time.Second, incomplete: "read the store's clock"},
		"complete, and slow":     {objects: 5000, after: time.Second, perPage: 20 * time.Second, complete: true, found: 5000},
		"complete, before":       {objects: 1, after: -time.Millisecond, complete: true},
		"complete, a marker":     {objects: 1, after: time.Second, suffix: "/", complete: true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				time.Sleep(time.Second / 2)
				store := &crowdedStore{objects: tt.objects, delay: tt.delay, perPage: tt.perPage, suffix: tt.suffix, modified: storeTime().Add(tt.after)}
				start := time.Now()
				var progress []int64
				opts := BypassOptions{Complete: tt.complete, File: true, Progress: func(n int64) { progress = append(progress, n) }}
				check, err := checkPrefixes(t.Context(), jobPrefixes(t, store), opts)
				if err != nil || time.Now().After(start) != tt.complete {
					t.Fatalf("the start took %v: %v", time.Since(start), err)
				}
				check.Observe(gateway.Event{Bucket: "b", Key: "out/00000", ETag: tt.gatewayETag})
				ctx, cancel := context.WithTimeout(t.Context(), cmp.Or(tt.limit, time.Hour))
				defer cancel()
				found, urls, err := check.findAll(ctx, 3)
				if (len(progress) > 0) != (tt.perPage > 0) || (tt.perPage > 0 && progress[0] != 999) {
					t.Errorf("the progress was %v", progress)
				}
				if found != tt.found || len(urls) != min(3, int(found)) || store.heads.Load() != found {
					t.Errorf("found %d objects with %d HEADs, and named %v", found, store.heads.Load(), urls)
				}
				if (err == nil) != (tt.incomplete == "") || !strings.Contains(fmt.Sprint(err), tt.incomplete) {
					t.Errorf("after %v: %v", time.Since(start), err)
				}
			})
		})
	}
}

// An outage that begins after the claim does not keep the job from starting.
func TestJobStartsWithoutTheClock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start := time.Now()
		check, err := checkPrefixes(t.Context(), jobPrefixes(t, &crowdedStore{delay: time.Hour}), BypassOptions{})
		if err != nil || time.Since(start) != maxBeginTime {
			t.Fatalf("after %v: %v", time.Since(start), err)
		}
		check.Cancel()
	})
}
