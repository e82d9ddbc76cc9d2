package owner_test

import (
	"strings"
	"testing"

	"github.com/s3fence/s3fence/internal/owner"
)

// The search for a key's scope reads a fence for each parent prefix, and a job may write many such keys.
func TestNoSearchForTheScopeOfADeepKey(t *testing.T) {
	t.Parallel()
	withOwnerFixture(t, "outside", func(w *ownerFixture) {
		w.own(top + "logs/")
		o, err := w.take(w.find(reports), owner.Options{})
		w.is(err, nil)
		for depth, searched := range map[int]bool{3: true, 400: false} {
			if steps := o.PastOutside([]string{reports}, top+"logs/"+strings.Repeat("a/", depth)+"k"); (steps != nil) != searched {
				w.Errorf("the fix at depth %d is %v", depth, steps)
			}
		}
	})
}
