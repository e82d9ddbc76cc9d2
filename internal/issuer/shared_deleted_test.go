package issuer_test

import (
	"testing"

	"github.com/s3fence/s3fence/internal/base/scopename"
)

// A URL scope's items are named without the bucket. A copy of its objects in another bucket must not inherit their deletes.
func TestDeleteCountsOnlyInItsOwnBucket(t *testing.T) {
	withEachIssuer(t, func(w *world) {
		w.mustInit(scopename.Of(out), out)
		w.deletes(w.issue(out), one, "out/key")
		for bucket, want := range map[string]bool{one: true, two: false} {
			s, err := w.guard(bucket).SharedScope(w.Context(), scopename.Of(out))
			w.must(err)
			if deletion, err := s.LastDelete(w.Context(), "out/key"); err != nil || (deletion != nil) != want {
				w.Errorf("in %s: %+v, %v", bucket, deletion, err)
			}
		}
	})
}
