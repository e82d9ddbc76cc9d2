package engine_test

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"

	"github.com/s3fence/s3fence/internal/base/pool"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/mems3"
)

// A pagedBucket has empty objects, and lists them without metadata. On the fake clock, each request takes one trip.
type pagedBucket struct {
	engine.Store
	keys     []string // sorted
	pageSize int
	aws      bool
	trip     time.Duration
	fail     func(page int64) error

	pages, heads atomic.Int64
}

func newPagedBucket(keys int) *pagedBucket {
	b := &pagedBucket{Store: mems3.New(), pageSize: 1000, aws: true, trip: 25 * time.Millisecond}
	for i := range keys {
		b.keys = append(b.keys, fmt.Sprintf("%06d", i))
	}
	return b
}

func (b *pagedBucket) OnAWS(context.Context) bool { return b.aws }

func (b *pagedBucket) Head(context.Context, string, engine.HeadOptions) (engine.Object, error) {
	b.heads.Add(1)
	time.Sleep(b.trip)
	return engine.Object{}, nil
}

func (b *pagedBucket) List(ctx context.Context, o engine.ListOptions) iter.Seq2[engine.Listed, error] {
	return func(yield func(engine.Listed, error) bool) {
		first, _ := slices.BinarySearch(b.keys, o.StartAfter+"\x00")
		for rest, more := b.keys[first:], true; more; more = len(rest) > 0 {
			n := b.pages.Add(1)
			time.Sleep(b.trip)
			err := ctx.Err()
			if o.StartAfter != "" && engine.CheckKey(o.StartAfter) != nil {
				err = engine.ErrRejected
			}
			if err == nil && b.fail != nil {
				err = b.fail(n)
			}
			if err != nil {
				yield(engine.Listed{}, err)
				return
			}
			page := rest[:min(len(rest), b.pageSize)]
			rest = rest[len(page):]
			for _, key := range page {
				if !yield(engine.Listed{Key: key}, nil) {
					return
				}
			}
		}
	}
}

func (b *pagedBucket) walk(ctx context.Context, o *engine.WalkOptions) iter.Seq2[engine.Info, error] {
	return engine.New(b, &engine.Options{Backoff: func(int) time.Duration { return 0 }}).Walk(ctx, "", o)
}

// walkAll returns the keys up to the first error, and the round trips in a row.
func (b *pagedBucket) walkAll(ctx context.Context, o *engine.WalkOptions) (keys []string, trips int, err error) {
	begun := time.Now()
	for info, err := range b.walk(ctx, o) {
		if err != nil {
			return keys, 0, err
		}
		keys = append(keys, info.Key)
	}
	return keys, int(time.Since(begun) / max(b.trip, 1)), nil
}

// splitEvery returns options with every n-th of the keys as a split.
func splitEvery(n int, keys []string) *engine.WalkOptions {
	return &engine.WalkOptions{Listed: true, Splits: func(yield func(string) bool) {
		for i := n - 1; i < len(keys) && yield(keys[i]); {
			i += n
		}
	}}
}

// The splits may be unsorted, repeated, invalid, and keys of the store or not.
func TestRangesCoverEveryKeyOnce(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		key := rapid.StringMatching(`[ab/ü]{1,4}`)
		b := newPagedBucket(0)
		b.trip = 0
		b.pageSize = rapid.IntRange(1, 5).Draw(rt, "page size")
		b.keys = slices.Sorted(slices.Values(rapid.SliceOfDistinct(key, rapid.ID).Draw(rt, "keys")))
		splits := rapid.SliceOfN(rapid.OneOf(key, rapid.SampledFrom([]string{"", "a\xff", "b\x00"})), 0, 60).Draw(rt, "splits")
		if rapid.Bool().Draw(rt, "sorted") {
			slices.Sort(splits)
		}
		lost := rapid.Int64Range(0, 10).Draw(rt, "lost page")
		b.fail = func(page int64) error {
			if page == lost {
				return errLost
			}
			return nil
		}
		after := rapid.StringMatching(`[ab/]{0,2}`).Draw(rt, "start")
		want := slices.DeleteFunc(slices.Clone(b.keys), func(key string) bool { return key <= after })
		got, _, err := b.walkAll(t.Context(), &engine.WalkOptions{Listed: true, StartAfter: after, Splits: slices.Values(splits)})
		if err != nil || !slices.Equal(got, want) {
			rt.Fatalf("got %q, %v\nwant %q", got, err, want)
		}
	})
}

func TestRoundTripsOfRanges(t *testing.T) {
	for _, tt := range []struct {
		name                string
		aws                 bool
		every, trips, pages int
	}{
		{"good splits", true, engine.RangeKeys, 1, 9},
		{"twice the keys", true, 2 * engine.RangeKeys, 2, 9},
		{"no splits", true, 10_000, 8, 8},
		{"not on AWS", false, engine.RangeKeys, 8, 8},
	} {
		synctest.Test(t, func(t *testing.T) {
			b := newPagedBucket(8000)
			b.aws = tt.aws
			got, trips, err := b.walkAll(t.Context(), splitEvery(tt.every, b.keys))
			if pages := int(b.pages.Load()); err != nil || !slices.Equal(got, b.keys) || trips != tt.trips || pages != tt.pages {
				t.Errorf("%s: %d keys in %d round trips and %d pages, %v", tt.name, len(got), trips, pages, err)
			}
		})
	}
}

func TestRangesListLittleAhead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newPagedBucket(60_000)
		for range b.walk(t.Context(), splitEvery(3000, b.keys)) {
			time.Sleep(time.Minute)
			break
		}
		if n := b.pages.Load(); n > 16*2 {
			t.Errorf("%d pages for a caller that has taken one key", n)
		}

		long := newPagedBucket(20)
		for i := range long.keys {
			long.keys[i] += strings.Repeat("x", 1000)
		}
		ctx, cancel := context.WithTimeout(t.Context(), long.trip/2) // before the first response
		defer cancel()
		if _, _, err := long.walkAll(ctx, splitEvery(1, long.keys)); err == nil || long.pages.Load() != 2 {
			t.Errorf("%d concurrent pages of long keys, %v", long.pages.Load(), err)
		}

		empty := newPagedBucket(0)
		if _, _, err := empty.walkAll(t.Context(), splitEvery(1, b.keys)); err != nil || empty.pages.Load() > 16 {
			t.Errorf("%d pages of an empty prefix, %v", empty.pages.Load(), err)
		}
	})
}

// A listing that has left out a range must not look complete.
func TestFailedRangeEndsTheWalk(t *testing.T) {
	for _, want := range []error{engine.ErrDenied, context.Canceled} {
		for failing := range int64(20) {
			synctest.Test(t, func(t *testing.T) {
				ctx, cancel := context.WithCancel(t.Context())
				defer cancel()
				b := newPagedBucket(195)
				b.fail = func(page int64) error {
					switch {
					case page != failing+1:
						return nil
					case want == context.Canceled:
						cancel()
						return nil
					}
					return want
				}
				got, _, err := b.walkAll(ctx, splitEvery(10, b.keys))
				if !errors.Is(err, want) || !slices.Equal(got, b.keys[:len(got)]) {
					t.Errorf("page %d: got %q, %v", failing+1, got, err)
				}
			})
		}
	}
}

func TestRoundTripsOfWalkWithHeads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newPagedBucket(1000)
		walk := func(ctx context.Context, o *engine.WalkOptions) int {
			got, trips, err := b.walkAll(ctx, o)
			if err != nil || !slices.Equal(got, b.keys) {
				t.Errorf("%d keys, %v", len(got), err)
			}
			return trips
		}
		if trips := walk(t.Context(), nil); trips > 6 {
			t.Errorf("%d round trips", trips)
		}
		if trips := walk(t.Context(), &engine.WalkOptions{Concurrency: 100}); trips != 1+10 {
			t.Errorf("%d round trips with a given concurrency", trips)
		}
		nested := func(ctx context.Context, _, _ int) int { return walk(ctx, nil) }
		for trips := range pool.Run(t.Context(), 0, pool.Items(slices.Values([]int{0})), func() bool { return true }, nested) {
			if trips < 1000/pool.Start {
				t.Errorf("%d round trips in another pool, so the windows multiply", trips)
			}
		}
	})
}

func TestWalkSendsFewHeadsAhead(t *testing.T) {
	for taken, most := range map[int]int{1: 2*pool.Start + 1, 500: 500 + pool.Most} {
		synctest.Test(t, func(t *testing.T) {
			b := newPagedBucket(2000)
			n := 0
			for range b.walk(t.Context(), nil) {
				if n++; n == taken {
					time.Sleep(time.Minute)
					break
				}
			}
			if heads := int(b.heads.Load()); heads > most {
				t.Errorf("%d HEADs for a caller that has taken %d keys", heads, taken)
			}
		})
	}
}
