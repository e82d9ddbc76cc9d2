package rules

import (
	"testing"
	"time"
)

// Writers of different releases share keys, so the figures of docs/internals/protocol.md must not drift.
func TestStandardBounds(t *testing.T) {
	b := StandardBounds()
	var until time.Time
	got := [...]time.Duration{b.T, b.SendTimeout(), b.DeadAfter(until).Sub(until), b.RequestLifetime()}
	want := [...]time.Duration{30 * time.Second, time.Minute, 135 * time.Second, 285 * time.Second}
	if got != want {
		t.Errorf("T, B/2, B + S and Q are %v, want %v", got, want)
	}
}

func TestKMS(t *testing.T) {
	for sse, want := range map[string][2]bool{
		"":              {false, false},
		"AES256":        {false, false},
		"aws:kms":       {true, true},
		"aws:kms:dsse":  {true, true},
		"aws:kms:other": {false, true},
	} {
		if got := [2]bool{IsKMS(sse), IsAnyKMS(sse)}; got != want {
			t.Errorf("%q: IsKMS and IsAnyKMS are %v, want %v", sse, got, want)
		}
	}
}
