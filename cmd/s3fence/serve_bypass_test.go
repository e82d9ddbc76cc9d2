package main

import (
	"testing"
	"time"
)

// The embedded store dates the claim by the fake clock, so its listing has a whole second if the block begins at one.
func TestBlockWaitsForTheNextSecond(t *testing.T) {
	for name, tt := range map[string]struct {
		fraction       time.Duration
		file, deadline bool
		flag           string
		waits          bool
	}{
		"whole seconds":    {waits: true},
		"fractions":        {fraction: time.Millisecond},
		"a file":           {file: true},
		"a deadline":       {deadline: true},
		"no check":         {flag: "--check-bypass=false"},
		"a complete check": {fraction: time.Millisecond, deadline: true, flag: "--check-bypass", waits: true},
	} {
		withBlockSite(t, name, func(t *testing.T, s blockSite) {
			var flags []string
			if !tt.file {
				flags = append(flags, "--file=false")
			}
			if tt.deadline {
				flags = append(flags, killedIn(time.Minute))
			}
			if tt.flag != "" {
				flags = append(flags, tt.flag)
			}
			time.Sleep(tt.fraction)
			b := s.enter(noLatency, flags...)
			if took := time.Since(b.start); !b.ready() || (took > 0) != tt.waits || took > time.Second {
				t.Errorf("%s after %v: %s", b.last.Outcome, took, b.last.Error)
			}
			b.leave()
		})
	}
}
