package miniolist

import (
	"context"
	"iter"
	"strings"

	"github.com/s3fence/s3fence/internal/engine"
)

// A Removal follows a recursive delete, which can miss hidden objects, and can reveal them.
type Removal struct {
	Guard *engine.Guard
	// Prefix is empty, or ends in a slash.
	Prefix string

	listed, listedUnder bool // any key, and any key under Prefix
}

// Keys yields each of the sorted keys only after the listing has reached the prefix of the same name. An earlier
// delete could add objects to the listing that a dry run would not have shown.
func (r *Removal) Keys(keys iter.Seq2[string, error]) iter.Seq2[string, error] {
	return func(yield func(string, error) bool) {
		var held []string // each is a prefix of the next
		// release yields the keys whose prefixes the listing has reached at next, or all keys if next is empty.
		release := func(next string) bool {
			waiting := held[:0]
			for _, key := range held {
				if key < next && next <= key+"/" {
					waiting = append(waiting, key)
				} else if !yield(key, nil) {
					return false
				}
			}
			held = waiting
			return true
		}
		for key, err := range keys {
			if err != nil {
				if release("") {
					yield(key, err)
				}
				return
			}
			r.listed = true
			r.listedUnder = r.listedUnder || len(key) > len(r.Prefix)
			if !release(key) {
				return
			}
			held = append(held, key)
		}
		release("")
	}
}

// Revealed returns the URL of an object that remains after all keys were deleted, or "".
func (r *Removal) Revealed(ctx context.Context) (string, error) {
	if !r.listed {
		return "", nil
	}
	return first(ctx, r.Guard, r.Prefix, nil)
}

// StillHidden reports whether the listing was empty beside a key that may hide the whole prefix.
func (r *Removal) StillHidden(ctx context.Context) bool {
	return !r.listedUnder && MayHidePrefix(ctx, r.Guard, strings.TrimSuffix(r.Prefix, "/")) && !Lists(ctx, r.Guard, r.Prefix)
}
