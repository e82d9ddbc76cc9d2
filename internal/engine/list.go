package engine

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"sync"

	"github.com/s3fence/s3fence/internal/base/pool"
	"github.com/s3fence/s3fence/internal/base/rules"
)

// WalkOptions say what a Guard lists. The zero value of each field means its
// default.
type WalkOptions struct {
	// StartAfter skips this key and all keys before it.
	StartAfter string
	// Delimiter rolls up keys, as in [ListOptions]. Default: none.
	Delimiter string
	// Tombstones lists tombstones too. Default: they are hidden, as from Get.
	Tombstones bool
	// Own lists s3fence's own objects under .s3fence/ too. Default: they are hidden.
	Own bool
	// Listed yields only what the listing has, and sends no HEAD requests. If the store's listing has
	// no metadata, the Metadata of an Info is nil, and the Info does not show whether there is a fence
	// record. Default: each object without metadata in the listing is read with a HEAD.
	Listed bool
	// NeedsHead limits the HEAD requests to the objects of some sizes. The others are yielded as with Listed.
	// Default: every size needs one.
	NeedsHead func(size int64) bool
	// NoMetadata does not ask for metadata in the listing, which takes MinIO three times as long.
	// Default: it is asked for.
	NoMetadata bool
	// Concurrency is how many HEAD requests run concurrently, if the listing does not have the fence
	// records, and how many objects are held for the caller. The limit is 4,096. Default: it adapts to the store, as
	// in [pool.RunSized]. With Listed, or in an item of another pool, it is 16.
	Concurrency int
	// Splits yields keys in ascending order, about [RangeKeys] objects apart. On AWS, the ranges between them are
	// listed concurrently. They change only the cost of the walk, so they may be guesses. They are ignored with a
	// Delimiter. Default: the pages are listed one after another.
	Splits iter.Seq[string]
	// FirstPage and Scans are as in [ListOptions].
	FirstPage int32
	Scans     *Scans
}

// Walk yields the objects whose keys begin with prefix, in the byte order of their keys,
// each with its fence state as in [Guard.Stat]. An Info with Prefix set represents all keys
// that begin with its Key.
//
// An object with a corrupt record is yielded with [ErrCorruptRecord], and the walk continues
// if the caller does. An object that was deleted after it was listed is skipped. Any other
// error ends the walk: the store's, or the context's.
func (g *Guard) Walk(ctx context.Context, prefix string, opts *WalkOptions) iter.Seq2[Info, error] {
	var o WalkOptions
	if opts != nil {
		o = *opts
	}
	o.Concurrency = min(max(o.Concurrency, 0), pool.MaxConcurrency)
	if o.Concurrency == 0 && (o.Listed || pool.Runs(ctx)) { // nested windows would multiply the connections
		o.Concurrency = pool.Start
	}
	return func(yield func(Info, error) bool) {
		ctx, cancel := context.WithCancel(ctx)
		var wg sync.WaitGroup
		defer wg.Wait()
		defer cancel()
		queue := make(chan *walked, cmp.Or(o.Concurrency, pool.Most))
		wg.Go(func() { g.walk(ctx, prefix, o, queue) })
		for w := range queue {
			if !w.await(ctx) {
				break
			}
			switch {
			case errors.Is(w.err, ErrNotFound) && w.info.Key != "":
				continue // deleted since it was listed
			case w.err == nil && w.info.Record != nil && w.info.Record.State == Deleted && !o.Tombstones:
				continue
			}
			if !yield(w.info, w.err) || (w.err != nil && ReasonOf(w.err) != ErrCorruptRecord) {
				return
			}
		}
		if err := ctx.Err(); err != nil {
			yield(Info{}, fmt.Errorf("list %s: %w", g.store.URL(prefix), rules.ExplainLoss(ctx, err)))
		}
	}
}

// CheckListed checks that the store lists the keys under name+"/". Call it after writing such keys
// when name itself is an object or a tombstone. It returns [ErrUnsupported] if the store lists none of
// them, as MinIO does.
func (g *Guard) CheckListed(ctx context.Context, name string) error {
	for _, err := range g.Walk(ctx, name+"/", &WalkOptions{Delimiter: "/", Listed: true, Tombstones: true, Own: true}) {
		if ReasonOf(err) == ErrCorruptRecord {
			return nil
		}
		return err
	}
	return fmt.Errorf("no listing shows the prefix %s/, because an object, a tombstone or a delete marker has its name (%w): give the prefix another name",
		g.store.URL(name), ErrUnsupported)
}

// A walked is an entry of a walk.
type walked struct {
	info Info
	err  error
	// observed is nil unless the entry needs a HEAD, and then signals that info and err have its result. It has no
	// buffer, so the HEAD keeps its place in the window until the caller arrives. A caller that stops early therefore
	// does not widen the window.
	observed chan struct{}
}

// await waits for the entry's HEAD, if it needs one. It returns false if ctx ends first.
func (w *walked) await(ctx context.Context) bool {
	if w.observed == nil {
		return true
	}
	select {
	case <-w.observed:
		return true
	case <-ctx.Done():
		return false
	}
}

// walk queues the entries in order, and observes each object whose record is not in the listing.
func (g *Guard) walk(ctx context.Context, prefix string, o WalkOptions, queue chan<- *walked) {
	defer close(queue)
	unobserved := func(yield func(*walked) bool) {
		for l, err := range g.entries(ctx, prefix, o) {
			if err != nil {
				offer(ctx, queue, &walked{err: naming("list", g.store.URL(prefix), err)})
				return
			}
			if !o.Own && IsOwn(l.Key) {
				continue
			}
			w := g.entryOf(l, o)
			if !offer(ctx, queue, w) || (w.observed != nil && !yield(w)) {
				return
			}
		}
	}
	observe := func(ctx context.Context, _ int, w *walked) struct{} {
		w.info, w.err = g.Stat(ctx, w.info.Key)
		pool.Idle(ctx, func() { offer(ctx, w.observed, struct{}{}) })
		return struct{}{}
	}
	for range pool.Run(ctx, o.Concurrency, pool.Items(unobserved), func() bool { return true }, observe) { //nolint:errcheck // Walk reports ctx's error
		// The results are in the queue.
	}
}

// entries yields the listing of a walk.
func (g *Guard) entries(ctx context.Context, prefix string, o WalkOptions) iter.Seq2[Listed, error] {
	listing := ListOptions{
		Prefix: prefix, StartAfter: o.StartAfter, Delimiter: o.Delimiter, Metadata: !o.NoMetadata, FirstPage: o.FirstPage, Scans: o.Scans,
	}
	// MinIO scans to the end of the prefix for each range, and any store but AWS may be MinIO.
	if o.Splits != nil && o.Delimiter == "" && g.store.OnAWS(ctx) {
		return g.listRanges(ctx, listing, o.Splits)
	}
	return g.listResuming(ctx, listing)
}

// entryOf returns what the listing says about an entry.
func (g *Guard) entryOf(l Listed, o WalkOptions) *walked {
	w := &walked{info: Info{Key: l.Key, URL: g.store.URL(l.Key), Prefix: l.Prefix}}
	switch {
	case l.Prefix:
	case l.Metadata != nil || o.Listed || (o.NeedsHead != nil && !o.NeedsHead(l.Size)):
		w.info.Object = Object{
			ETag: l.ETag, Size: l.Size, LastModified: l.LastModified,
			Headers: Headers{StorageClass: l.StorageClass, Metadata: l.Metadata},
		}
		if err := w.info.fill(); err != nil {
			w.err = naming("list", w.info.URL, err)
		}
	default:
		w.observed = make(chan struct{})
	}
	return w
}
