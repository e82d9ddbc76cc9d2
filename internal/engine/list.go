package engine

import (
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
	// NoMetadata does not ask for metadata in the listing, which takes MinIO three times as long.
	// Default: it is asked for.
	NoMetadata bool
	// Concurrency is how many HEAD requests run concurrently, if the listing does not have the fence
	// records. At most 4,096 do. Default: 16.
	Concurrency int
	// FirstPage and Scans are as in [ListOptions].
	FirstPage int32
	Scans     *Scans
}

const defaultWalkers = 16

// Walk yields the objects whose keys begin with prefix, in the byte order of their keys,
// each with its fence state as in [Guard.Stat]. An Info with Prefix set represents all keys
// that begin with its Key.
//
// An object with a corrupt record is yielded with [ErrCorruptRecord], and the walk continues
// if the caller does. An object that was deleted after it was listed is skipped. Any other
// error ends the walk: the store's, or the context's. Walk holds at most Concurrency objects
// at a time.
func (g *Guard) Walk(ctx context.Context, prefix string, opts *WalkOptions) iter.Seq2[Info, error] {
	var o WalkOptions
	if opts != nil {
		o = *opts
	}
	if o.Concurrency <= 0 {
		o.Concurrency = defaultWalkers
	}
	o.Concurrency = min(o.Concurrency, pool.MaxConcurrency)
	return func(yield func(Info, error) bool) {
		ctx, cancel := context.WithCancel(ctx)
		var wg sync.WaitGroup
		defer wg.Wait()
		defer cancel()
		// The pending entries, in order. The capacity limits the concurrency.
		queue := make(chan chan walked, o.Concurrency)
		wg.Go(func() { g.walk(ctx, prefix, o, queue, &wg) })
		for next := range queue {
			w := <-next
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

type walked struct {
	info Info
	err  error
}

// walk lists, and observes each object whose record is not in the listing.
func (g *Guard) walk(ctx context.Context, prefix string, o WalkOptions, queue chan<- chan walked, wg *sync.WaitGroup) {
	defer close(queue)
	send := func(next chan walked) bool {
		select {
		case queue <- next:
			return true
		case <-ctx.Done():
			return false
		}
	}
	known := func(w walked) bool {
		next := make(chan walked, 1)
		next <- w
		return send(next)
	}
	c := &call{g: g}
	from := o.StartAfter
	for {
		before := from
		err := func() error {
			listing := ListOptions{
				Prefix: prefix, StartAfter: from, Delimiter: o.Delimiter, Metadata: !o.NoMetadata, FirstPage: o.FirstPage, Scans: o.Scans,
			}
			for l, err := range g.store.List(ctx, listing) {
				if err != nil {
					return err
				}
				from = l.Key
				if l.Prefix {
					// All keys with the prefix sort before this: U+10FFFF is the last character.
					from += "\U0010FFFF"
				}
				if !o.Own && IsOwn(l.Key) {
					continue
				}
				info := Info{Key: l.Key, URL: g.store.URL(l.Key), Prefix: l.Prefix}
				switch {
				case l.Prefix:
					if !known(walked{info: info}) {
						return nil
					}
				case l.Metadata != nil || o.Listed:
					info.Object = Object{
						ETag: l.ETag, Size: l.Size, LastModified: l.LastModified,
						Headers: Headers{StorageClass: l.StorageClass, Metadata: l.Metadata},
					}
					err := info.fill()
					if err != nil {
						err = naming("list", info.URL, err)
					}
					if !known(walked{info, err}) {
						return nil
					}
				default:
					next := make(chan walked, 1)
					if !send(next) {
						return nil
					}
					wg.Go(func() {
						info, err := g.Stat(ctx, l.Key)
						next <- walked{info, err}
					})
				}
			}
			return nil
		}()
		if err == nil {
			return
		}
		if from > before { // progress resets the retry budget
			c = &call{g: g}
		}
		if err := c.pause(ctx, err); err != nil {
			known(walked{err: naming("list", g.store.URL(prefix), err)})
			return
		}
	}
}
