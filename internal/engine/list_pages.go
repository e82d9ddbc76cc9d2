package engine

// This file reads the pages of a listing: one after another, or in concurrent ranges.

import (
	"context"
	"iter"
	"sync"

	"github.com/s3fence/s3fence/internal/base/rules"
)

const (
	// pageKeys is the size of a full page.
	pageKeys = 1000
	// RangeKeys is the best distance between [WalkOptions.Splits]. A range takes one request if its page also has
	// the first key after it, so this leaves room for some objects that the caller does not expect.
	RangeKeys = 900
	// rangeSlots limits the connections and the memory of a listing. A range holds at most two pages. It takes one slot,
	// and one more for each slotKeyBytes in the key with which it ends.
	rangeSlots   = 16
	slotKeyBytes = 200
)

// listResuming is [Store.List] with retries, each of which continues after the last entry.
func (g *Guard) listResuming(ctx context.Context, o ListOptions) iter.Seq2[Listed, error] {
	return func(yield func(Listed, error) bool) {
		c := &call{g: g}
		rest := o
		for {
			before := rest.StartAfter
			var failed error
			for l, err := range g.store.List(ctx, rest) {
				if failed = err; failed != nil {
					break
				}
				rest.StartAfter = l.Key
				if l.Prefix {
					// All keys with the prefix sort before this: U+10FFFF is the last character.
					rest.StartAfter += "\U0010FFFF"
				}
				if !yield(l, nil) {
					return
				}
			}
			if failed == nil {
				return
			}
			if rest.StartAfter > before { // progress resets the retry budget
				c = &call{g: g}
			}
			if err := c.pause(ctx, failed); err != nil {
				yield(Listed{}, err)
				return
			}
		}
	}
}

// A keyRange is the keys of a listing after one key, up to and including another.
type keyRange struct {
	after, through string // the last range has no through
	entries        chan Listed
	// These are set when entries is closed.
	more bool // the store has listed a key after the range
	err  error
}

func (r *keyRange) slots() int { return 1 + len(r.through)/slotKeyBytes }

// listRanges is [Guard.listResuming] in concurrent ranges, for a listing without a delimiter. Each range starts after
// the key with which the previous one ends, so every key is in exactly one, whatever the splits are.
func (g *Guard) listRanges(ctx context.Context, o ListOptions, splits iter.Seq[string]) iter.Seq2[Listed, error] {
	return func(yield func(Listed, error) bool) {
		ctx, cancel := context.WithCancel(ctx)
		var wg sync.WaitGroup
		defer wg.Wait()
		defer cancel()
		slots := make(chan struct{}, rangeSlots)
		ranges := make(chan *keyRange, rangeSlots)
		start := func(after, through string) bool {
			r := &keyRange{after: after, through: through, entries: make(chan Listed, pageKeys)}
			for range r.slots() {
				if !offer(ctx, slots, struct{}{}) {
					return false
				}
			}
			ranges <- r
			wg.Go(func() { g.listRange(ctx, o, r) })
			return true
		}
		wg.Go(func() {
			defer close(ranges)
			after := o.StartAfter
			for key := range splits {
				if key <= after || CheckKey(key) != nil {
					continue
				}
				if !start(after, key) {
					return
				}
				after = key
			}
			start(after, "")
		})
		for r := range ranges {
			for l := range r.entries {
				if !yield(l, nil) {
					return
				}
			}
			if r.err != nil {
				yield(Listed{}, r.err)
			}
			if !r.more {
				return
			}
			for range r.slots() {
				<-slots
			}
		}
		yield(Listed{}, rules.ExplainLoss(ctx, ctx.Err())) // nothing else keeps the last range from starting
	}
}

// listRange fills in one range of the listing o.
func (g *Guard) listRange(ctx context.Context, o ListOptions, r *keyRange) {
	defer close(r.entries)
	o.StartAfter = r.after
	for l, err := range g.listResuming(ctx, o) {
		switch {
		case err != nil:
			r.err = err
			return
		case r.through != "" && l.Key > r.through:
			r.more = true
			return
		case !offer(ctx, r.entries, l):
			r.err = rules.ExplainLoss(ctx, ctx.Err())
			return
		}
	}
}

// offer sends v to c, and returns false if ctx ends first.
func offer[T any](ctx context.Context, c chan<- T, v T) bool {
	select {
	case c <- v:
		return true
	case <-ctx.Done():
		return false
	}
}
