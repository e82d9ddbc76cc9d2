package miniolist

// MinIO keeps the scans of a prefix on one node of a cluster. While that node is down, it ignores every tag, and its
// responses look healthy. So the end of a listing is confirmed with listings whose start needs no tag.
//
// A page that was cut can also have a gap before its last entries: when MinIO stops reading inside a directory, it
// may still add the next object of each parent directory. These strays are listed again too.
//
// A listing with a delimiter is not confirmed. With "/", MinIO enters no directory, so it rarely cuts a page.

import (
	"cmp"
	"context"
	"errors"
	"iter"
	"path"
	"slices"
	"strings"
	"sync"

	"github.com/s3fence/s3fence/internal/engine"
)

// A Lister lists as [engine.Store] does.
type Lister = func(context.Context, engine.ListOptions) iter.Seq2[engine.Listed, error]

// ToEnd returns a Lister that also yields the entries that MinIO has omitted from the end of a listing. mayBeMinIO is
// called only for a listing that is in doubt. Both functions must be safe for concurrent use.
func ToEnd(list Lister, mayBeMinIO func() bool) Lister {
	return func(ctx context.Context, o engine.ListOptions) iter.Seq2[engine.Listed, error] {
		if o.Delimiter != "" {
			return list(ctx, o)
		}
		return func(yield func(engine.Listed, error) bool) {
			c := continuation{list: list, yield: yield, mayBeMinIO: mayBeMinIO}
			doubtful := Listing{Prefix: o.Prefix, PageSize: pageSize}.NeedsTag(o.StartAfter)
			if err := c.pass(ctx, o, doubtful); err != nil && err != errStopped {
				yield(engine.Listed{}, err)
			}
		}
	}
}

// Omitted returns the first keys that the last page of a listing lacks, because MinIO has cut it or because they are
// newer. That page starts after o.StartAfter, and has the sorted keys.
func Omitted(ctx context.Context, list Lister, o engine.ListOptions, keys []string) (omitted []string, err error) {
	if o.Delimiter != "" {
		return nil, nil
	}
	previous := o.StartAfter
	for _, key := range keys {
		if key != previous && !mayBeStray(previous, key) {
			o.StartAfter = key
		}
		previous = key
	}
	collect := func(l engine.Listed, _ error) bool {
		if _, found := slices.BinarySearch(keys, l.Key); !found {
			omitted = append(omitted, l.Key)
		}
		return len(omitted) < pageSize
	}
	if err = (continuation{list: list, yield: collect, mayBeMinIO: func() bool { return true }}).rest(ctx, o); err == errStopped {
		err = nil
	}
	return omitted, err
}

// mayBeStray reports whether key is in a directory of less depth than the previous key's.
func mayBeStray(previous, key string) bool {
	return key != previous && strings.Count(strings.TrimSuffix(key, "/"), "/") < strings.Count(previous, "/")
}

// errStopped means that the consumer has left the loop.
var errStopped = errors.New("stopped")

// A continuation yields several listings as one.
type continuation struct {
	list       Lister
	yield      func(engine.Listed, error) bool
	mayBeMinIO func() bool
}

// pass yields one listing to its true end. doubtful says that MinIO may cut even its first page.
func (c continuation) pass(ctx context.Context, o engine.ListOptions, doubtful bool) error {
	pages := Listing{Prefix: o.Prefix, PageSize: pageSize}
	if o.FirstPage > 0 {
		pages.PageSize = int(o.FirstPage)
	}
	n := 0
	unsafeStart := false // a page may start after a key that needs a tag
	previous := o.StartAfter
	var strays []engine.Listed // withheld until another entry follows them
	for l, err := range c.list(ctx, o) {
		if err != nil {
			return cmp.Or(c.emit(&o, strays...), err)
		}
		strays = append(strays, l)
		stray := mayBeStray(previous, l.Key) || (len(strays) > 1 && l.Key == previous)
		if !stray || !doubtful || !c.mayBeMinIO() {
			if err := c.emit(&o, strays...); err != nil {
				return err
			}
			strays = strays[:0]
		}
		previous = l.Key
		n++
		unsafeStart = unsafeStart || pages.NeedsTag(l.Key)
		doubtful = doubtful || (unsafeStart && n >= pages.PageSize)
	}
	if !doubtful || !c.mayBeMinIO() {
		return c.emit(&o, strays...)
	}
	return c.rest(ctx, o)
}

// emit yields entries, and moves the start of o past them.
func (c continuation) emit(o *engine.ListOptions, entries ...engine.Listed) error {
	for _, l := range entries {
		if !c.yield(l, nil) {
			return errStopped
		}
		o.StartAfter = l.Key
	}
	return nil
}

// rest yields the entries after o.StartAfter. It lists the remainder of that key's directory, and then that of each
// parent up to o.Prefix. No start then has a slash after its listing's prefix.
func (c continuation) rest(ctx context.Context, o engine.ListOptions) error {
	o.Scans = nil // they belong to one prefix
	o.FirstPage = 0
	var steps []step
	for {
		inner := o
		inner.Prefix, _ = path.Split(o.StartAfter)
		if len(inner.Prefix) <= len(o.Prefix) {
			break
		}
		// '0' is the byte after '/', so this is the first possible key after the directory. A start skips it.
		next := strings.TrimSuffix(inner.Prefix, "/") + "0"
		o.StartAfter = next
		steps = append(steps,
			func(ctx context.Context, c continuation) error { return unlessNarrow(c.pass(ctx, inner, false)) },
			func(ctx context.Context, c continuation) error { return unlessNarrow(c.only(ctx, inner, next)) },
		)
	}
	steps = append(steps, func(ctx context.Context, c continuation) error { return c.pass(ctx, o, false) })
	for some := range slices.Chunk(steps, concurrentSteps) {
		if err := c.inOrder(ctx, some); err != nil {
			return err
		}
	}
	return nil
}

// A step yields one part of a listing to c.
type step func(ctx context.Context, c continuation) error

// concurrentSteps is enough for a key that is seven directories deep.
const concurrentSteps = 16

// inOrder starts the steps concurrently, and yields their entries in order. A step waits at its first entry until
// the earlier ones have ended, so it reads one page ahead.
func (c continuation) inOrder(ctx context.Context, steps []step) error {
	ctx, cancel := context.WithCancel(ctx)
	var wg sync.WaitGroup
	defer wg.Wait()
	defer cancel()
	left := make(chan struct{}) // the end of ctx must not stop a step without an error
	defer close(left)
	found := make([]chan engine.Listed, len(steps))
	errs := make([]error, len(steps))
	for i, run := range steps {
		found[i] = make(chan engine.Listed)
		ahead := c
		ahead.yield = func(l engine.Listed, _ error) bool {
			select {
			case found[i] <- l:
				return true
			case <-left:
				return false
			}
		}
		wg.Go(func() {
			defer close(found[i])
			errs[i] = run(ctx, ahead)
		})
	}
	for i := range steps {
		for l := range found[i] {
			if !c.yield(l, nil) {
				return errStopped
			}
		}
		if errs[i] != nil {
			return errs[i]
		}
	}
	return nil
}

// only yields the entries of one key.
func (c continuation) only(ctx context.Context, o engine.ListOptions, key string) error {
	o.Prefix = key
	o.StartAfter = ""
	o.FirstPage = 2 // for one entry, MinIO may not list at all
	for l, err := range c.list(ctx, o) {
		if err != nil || l.Key != key {
			return err
		}
		if !c.yield(l, nil) {
			return errStopped
		}
	}
	return nil
}

// unlessNarrow drops an error that is due to a prefix which the caller has not chosen. A role may be limited to one
// exact prefix, and a start may be a key that the store can't hold.
func unlessNarrow(err error) error {
	if errors.Is(err, engine.ErrDenied) || errors.Is(err, engine.ErrInvalidKey) {
		return nil
	}
	return err
}
