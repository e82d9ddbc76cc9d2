package s3store

import (
	"fmt"
	"slices"
	"strings"

	"github.com/s3fence/s3fence/internal/engine"
)

// inKeyOrder sorts a page that is in the order of a directory walk. SeaweedFS lists like that, with
// blog/x before blog.html.
func inKeyOrder(page []engine.Listed) []engine.Listed {
	byKey := func(a, b engine.Listed) int { return strings.Compare(a.Key, b.Key) }
	byFolder := func(a, b engine.Listed) int {
		return slices.Compare(strings.Split(a.Key, "/"), strings.Split(b.Key, "/"))
	}
	if !slices.IsSortedFunc(page, byKey) && slices.IsSortedFunc(page, byFolder) {
		slices.SortFunc(page, byKey)
	}
	return page
}

func (b bucket) outOfOrder(o op, prefix, key, last string) error {
	return fmt.Errorf("%s %s: %w, %q after %q: name a narrower prefix, or rename one of the two", o.verb, b.URL(prefix), engine.ErrOutOfOrder, key, last)
}
