package engine

import (
	"testing"
	"time"

	"github.com/s3fence/s3fence/internal/testhelp/frozen"
)

// What was read before a freeze is old afterwards, though the monotonic clock stood still.
func TestAgeAcrossAFreeze(t *testing.T) {
	before := frozen.Since(t, 2*time.Minute)

	store := &answeringStore{}
	g := New(store, nil)
	g.settings.known.Store(&Settings{})
	g.settings.at.Store(&before)
	if _, err := g.bucketSettings(t.Context(), &call{g: g}); err != nil || store.asked != 1 {
		t.Errorf("the settings were read %d times: %v", store.asked, err)
	}

}
