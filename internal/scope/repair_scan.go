package scope

// This file reads the objects that are evidence for a repair.

import (
	"context"
	"errors"
	"iter"
	"strings"
	"sync"

	"github.com/s3fence/s3fence/internal/engine"
)

// A scanner is shared by the scans of one survey, which may run concurrently.
type scanner struct {
	// progress is [RepairOptions.Progress].
	progress func(objects int64)
	// turn is nil unless the scans are concurrent. A scan holds it while it sends concurrent requests of its own, so that
	// the connections of the scans do not multiply.
	turn chan struct{}

	mu      sync.Mutex
	objects int64
}

// count notes that an object was read.
func (s *scanner) count() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.objects++
	if s.progress != nil {
		s.progress(s.objects)
	}
}

// ownable yields the objects under prefix. For a prefix such as a/, it first yields the object a, which
// the prefix's scope also owns. That is the only object that a single-file scope writes.
func (s *scanner) ownable(ctx context.Context, g *engine.Guard, prefix string) iter.Seq2[engine.Info, error] {
	return func(yield func(engine.Info, error) bool) {
		if key, isFolder := strings.CutSuffix(prefix, "/"); isFolder && key != "" {
			switch info, err := g.Stat(ctx, key); {
			case errors.Is(err, engine.ErrNotFound), errors.Is(err, engine.ErrDenied): // a role limited to the prefix may not read that key
			case !yield(info, err):
				return
			}
		}
		if s.turn != nil {
			if walkFew(ctx, g, prefix, yield) {
				return
			}
			s.turn <- struct{}{} // its holder stops when ctx ends
			defer func() { <-s.turn }()
		}
		g.Walk(ctx, prefix, &engine.WalkOptions{Tombstones: true, Own: true})(yield)
	}
}

// fewObjects is how many objects [walkFew] reads.
const fewObjects = 8

// walkFew is [engine.Guard.Walk] with one request at a time. If the prefix has too many objects for that, it yields
// nothing and returns false.
func walkFew(ctx context.Context, g *engine.Guard, prefix string, yield func(engine.Info, error) bool) bool {
	type listed struct {
		info engine.Info
		err  error
	}
	var all []listed
	for info, err := range g.Walk(ctx, prefix, &engine.WalkOptions{Tombstones: true, Own: true, Listed: true, FirstPage: fewObjects + 1}) {
		if len(all) == fewObjects {
			return false
		}
		all = append(all, listed{info, err})
	}
	for _, l := range all {
		if l.err == nil && l.info.Metadata == nil {
			if l.info, l.err = g.Stat(ctx, l.info.Key); errors.Is(l.err, engine.ErrNotFound) { // deleted since it was listed
				continue
			}
		}
		if !yield(l.info, l.err) {
			break
		}
	}
	return true
}
