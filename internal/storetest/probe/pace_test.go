package probe_test

import (
	"strings"
	"testing"
	"time"

	"github.com/s3fence/s3fence/internal/storetest/probe"
	"github.com/s3fence/s3fence/internal/testhelp/tier"
)

// A store that makes writers wait gets fewer writers and rounds, and a verdict within minutes.
func TestSlowStore(t *testing.T) {
	tier.Second(t)
	bubble(t, "full", func(t *testing.T) {
		l := newLiar(lies{})
		r, err := probe.Run(t.Context(), probe.Target{Store: queueing{l, make(chan struct{}, 1)}, Remove: l.remove}, nil)
		if err != nil || r.Verdict != probe.Pass || r.Duration > 4*time.Minute || !strings.Contains(got(r, "replace-race").Got, "4 rounds of 4 writers") {
			show(t, r)
			t.Errorf("%s after %s: %v", r.Verdict, r.Duration, err)
		}
	})
}
