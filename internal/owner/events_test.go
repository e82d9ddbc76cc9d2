package owner_test

import (
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/owner"
)

func TestClaimInAWorkersScope(t *testing.T) {
	withOwnerFixture(t, "only a new claim is refused", func(w *ownerFixture) {
		earlier, err := w.take(w.find("job"), owner.Options{})
		w.is(err, nil)
		w.is(earlier.Claim(w.Context()), nil)
		event, err := w.local.IssueFor(w.Context(), "job", "event")
		w.is(err, nil)

		later, err := w.take(w.find("job"), owner.Options{})
		w.is(err, nil)
		w.is(later.Claim(w.Context()), engine.ErrScopeMismatch)
		_, err = later.Session(w.Context(), later.Guard, nil)
		w.is(err, engine.ErrScopeMismatch)

		_, err = earlier.Session(w.Context(), earlier.Guard, nil)
		w.is(err, nil)
		_, err = engine.New(w.bucket, nil).Put(w.Context(), event, "k", engine.Bytes(nil), nil)
		w.is(err, nil)
	})
}
