package storefault

import (
	"testing"
)

func TestSplitNamesWhatHealCanFind(t *testing.T) {
	for url, want := range map[string]string{
		"s3://b/.s3fence/scopes/a-b_c.json": "ALIAS/b/.s3fence/scopes/a-b_c.json",
		"s3://b/day=1/k":                    "ALIAS/b/day=1/k",
		"s3://b/out/a key":                  "-r ALIAS/b/out/a",
		"s3://b/é":                          "-r ALIAS/b/",
	} {
		if got := HealTarget(url); got != want {
			t.Errorf("%s: %s", url, got)
		}
	}
}

func TestStreakOfASplitObject(t *testing.T) {
	for _, c := range []struct {
		states         [2]string
		missing, fault bool
	}{
		{[2]string{"old", "new"}, true, true},
		{[2]string{"old", "new"}, false, false},
		{[2]string{"", ""}, true, false}, // nothing was read
	} {
		var streak Streak
		fault := false
		for i := range longStreak {
			fault = streak.Answered(c.states[i%2], c.missing)
		}
		if fault != c.fault {
			t.Errorf("%+v: fault is %t", c, fault)
		}
	}
}
