package scope_test

import (
	"context"
	"fmt"
	"iter"
	"sync"
	"testing"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/scope"
)

// A gauge records the highest number of concurrent requests.
type gauge struct {
	mu        sync.Mutex
	now, most int
}

func (g *gauge) add(n int) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.now += n
	g.most = max(g.most, g.now)
}

// slowHeads is a bucket whose listings have no metadata, and whose HEAD requests take a second.
type slowHeads struct {
	engine.Store
	heads *gauge
}

func (s slowHeads) List(ctx context.Context, o engine.ListOptions) iter.Seq2[engine.Listed, error] {
	return func(yield func(engine.Listed, error) bool) {
		for l, err := range s.Store.List(ctx, o) {
			l.Metadata = nil
			if !yield(l, err) {
				return
			}
		}
	}
}

func (s slowHeads) Head(ctx context.Context, key string, o engine.HeadOptions) (engine.Object, error) {
	s.heads.add(1)
	defer s.heads.add(-1)
	time.Sleep(time.Second)
	return s.Store.Head(ctx, key, o)
}

// Scopes with few objects are scanned concurrently. The others take turns, since each has concurrent requests of its own.
func TestConcurrentScansDoNotMultiplyRequests(t *testing.T) {
	inFixture(t, func(f *fixture) {
		const large = 12
		sizes := []int{large, 1, large, 8, large, 9, large}
		for i, size := range sizes {
			name := fmt.Sprint("job", i)
			f.exclusive(name, "s3://data/")
			var keys []string
			for k := range size {
				keys = append(keys, fmt.Sprintf("%s/%d", name, k))
			}
			f.write(name, keys...)
		}
		var heads gauge
		f.wrap = func(s engine.Store) engine.Store { return slowHeads{s, &heads} }
		var read int64
		plans, err := f.PlanRepairs(f.Context(), scope.RepairOptions{Roots: []string{"s3://data/"}, Progress: func(n int64) { read = n }})
		f.is(err, nil)
		for i, size := range sizes {
			if r := plans[i]; r.Scope != fmt.Sprint("job", i) || r.Err != nil || r.Needed() || r.Objects[0].Objects != int64(size) {
				t.Errorf("plan %d: %+v", i, r)
			}
			read -= int64(size)
		}
		if read != 0 {
			t.Errorf("the progress is off by %d objects", read)
		}
		if heads.most <= large || heads.most > large+len(sizes) {
			t.Errorf("%d concurrent requests", heads.most)
		}
	})
}

// The scopes keep their order although later ones respond sooner.
func TestStatusKeepsItsOrder(t *testing.T) {
	inFixture(t, func(f *fixture) {
		var names []string
		latency := make(map[string]time.Duration)
		for i := range 20 {
			name := fmt.Sprintf("job%02d", i)
			f.exclusive(name, "s3://data/")
			names = append(names, name)
			latency["s3://data/"+engine.ScopeKey("", "claims", name)] = time.Duration(20-i) * time.Millisecond
		}
		f.wrap = func(s engine.Store) engine.Store {
			return afterGet{s, func(url string) error {
				time.Sleep(latency[url])
				return nil
			}}
		}
		f.shows(inData, names...)
	})
}
