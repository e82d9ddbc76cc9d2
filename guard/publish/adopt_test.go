package publish_test

import (
	"errors"
	"testing"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/guard/internal/mems3"
	"github.com/s3fence/s3fence/guard/publish"
)

func TestAdopt(t *testing.T) {
	manifest := publish.ManifestKey("ds")
	for without, lose := range map[guard.Reason]func(*mems3.Store){
		guard.ErrFenceLost: func(m *mems3.Store) { m.Remove(manifest) },
		guard.ErrUnfenced:  func(m *mems3.Store) { m.Overwrite(manifest, "another program's", nil) },
	} {
		m := mems3.New()
		m.Bucket.Versioning = guard.VersioningOn
		mustPublish(t, newGuard(m), 5, bodies{"a": "5"}, nil)
		lose(m)
		refused := func(n int64, o publish.Options, want error) {
			t.Helper()
			m.Puts = 0
			_, err := publish.New(newGuard(m)).Publish(t.Context(), token(t, n), "ds", toPublish(bodies{"b": "refused"}), &o)
			if !errors.Is(err, want) || m.Puts != 0 {
				t.Errorf("%v after %d PUTs, want %v", err, m.Puts, want)
			}
		}
		refused(6, publish.Options{}, without)
		refused(4, publish.Options{Adopt: true}, guard.ErrStale)
		refused(6, publish.Options{Adopt: true, Append: true}, guard.ErrInvalid)
		repeatable := publish.Options{Adopt: true, WriteID: testWriteID}
		for range 2 {
			mustPublish(t, newGuard(m), 6, bodies{"b": "6"}, &repeatable)
			wantSet(t, m, bodies{"b": "6"})
		}
		// A repeated publish reports no success for a set that is gone.
		lose(m)
		repeatable.Sequence = 2
		if set, err := publish.New(newGuard(m)).Publish(t.Context(), token(t, 6), "ds", toPublish(bodies{"b": "6"}), &repeatable); err == nil {
			t.Errorf("a repeat after %s is %q", without, set.Outcome)
		}
	}
}
