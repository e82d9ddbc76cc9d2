package s3store

import (
	"context"
	"fmt"
	"iter"
	"slices"
	"strings"

	"github.com/s3fence/s3fence/internal/base/rules"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/store/s3text"
)

// storageClass returns the storage class to send. A directory bucket has only its own class, and
// would reject the STANDARD that the copy of an ordinary object asks for.
func (b bucket) storageClass(h engine.Headers) string {
	if rules.IsDirectoryBucket(b.name) {
		return s3text.UnlessStandard(h.StorageClass)
	}
	return h.StorageClass
}

// maxSorted limits how many entries a listing of a directory bucket holds in memory.
const maxSorted = 250_000

type lister func(context.Context, engine.ListOptions) iter.Seq2[engine.Listed, error]

// ordered returns the listing in key order. A directory bucket lists keys unordered, accepts
// only prefixes that end in a slash, and does not support StartAfter. So the whole enclosing
// prefix is read and sorted first.
func (b bucket) ordered(ctx context.Context, opts engine.ListOptions, list lister) iter.Seq2[engine.Listed, error] {
	if !rules.IsDirectoryBucket(b.name) || opts.Versions {
		return list(ctx, opts)
	}
	return func(yield func(engine.Listed, error) bool) {
		folder := engine.ListOptions{Prefix: opts.Prefix[:strings.LastIndex(opts.Prefix, "/")+1], Delimiter: opts.Delimiter}
		var all []engine.Listed
		for l, err := range list(ctx, folder) {
			if err == nil && len(all) == maxSorted {
				err = fmt.Errorf("list %s: %w: a directory bucket lists in no order, and over %d keys are too many to sort: name a narrower prefix",
					b.URL(opts.Prefix), engine.ErrUnsupported, maxSorted)
			}
			if err != nil {
				yield(engine.Listed{}, err)
				return
			}
			if strings.HasPrefix(l.Key, opts.Prefix) && l.Key > opts.StartAfter {
				all = append(all, l)
			}
		}
		slices.SortFunc(all, func(a, b engine.Listed) int { return strings.Compare(a.Key, b.Key) })
		for _, l := range all {
			if err := b.checkContext(ctx, opList, opts.Prefix); err != nil {
				yield(engine.Listed{}, err)
				return
			}
			if !yield(l, nil) {
				return
			}
		}
	}
}
