package engine_test

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/mems3"
)

// An unreadable scope fence is not treated as unclaimed.
func TestScopeFenceUnreadable(t *testing.T) {
	key := engine.ScopeFenceKey("", testScope)
	other := engine.Record{Issuer: testIssuer, Scope: "other", Number: 1, Sequence: 1, State: engine.Live}
	for name, tt := range map[string]struct {
		break_ func(*mems3.Store)
		reason engine.Reason
		err    error
	}{
		"unfenced": {func(m *mems3.Store) { m.Overwrite(key, "{}", nil) }, engine.ErrUnfenced, nil},
		"corrupt": {func(m *mems3.Store) {
			m.Overwrite(key, "{}", map[string]string{engine.RecordKey: "48"})
		}, engine.ErrCorruptRecord, nil},
		"of another scope": {func(m *mems3.Store) {
			m.Overwrite(key, "{}", map[string]string{engine.RecordKey: other.String()})
		}, engine.ErrCorruptRecord, nil},
		"deleted": {func(m *mems3.Store) {
			m.Bucket.Versioning = engine.VersioningOn
			m.Overwrite(key, "{}", nil)
			m.Remove(key)
		}, engine.ErrFenceLost, nil},
		"denied": {func(m *mems3.Store) {
			m.Before = func(op, k string) error {
				if op == "head" && k == key {
					return engine.ErrDenied
				}
				return nil
			}
		}, "", engine.ErrDenied},
		"no answer": {func(m *mems3.Store) {
			m.Before = func(op, k string) error {
				if op == "head" && k == key {
					return errLost
				}
				return nil
			}
		}, "", errLost},
	} {
		m := mems3.New()
		tt.break_(m)
		_, err := engine.New(m, &engine.Options{MaxAttempts: 1}).Claimed(t.Context(), testScope)
		if tt.err != nil {
			if !errors.Is(err, tt.err) || engine.ReasonOf(err) != "" {
				t.Errorf("%s: %v", name, err)
			}
		} else if r := wantRefusal(t, err, tt.reason); !strings.Contains(err.Error(), key) || r.Key != key || !slices.Equal(r.Cures, []engine.Cure{engine.Undo}) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// A delete marker is proof, so the fence is not looked for again.
func TestScopeFenceUnderADeleteMarker(t *testing.T) {
	m := mems3.New()
	m.Bucket.Versioning = engine.VersioningOn
	g := engine.New(m, nil)
	plantUnconverted(m, token(t, 5))
	m.Remove(engine.ScopeFenceKey("", testScope))
	m.Heads = 0
	if _, err := g.Claimed(t.Context(), testScope); !errors.Is(err, engine.ErrFenceLost) || m.Heads != 1 {
		t.Errorf("%v, after %d requests", err, m.Heads)
	}
}
