package main

import (
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
)

func TestLostNumberedScopeIsRebuiltOnlyWithItsPrefixes(t *testing.T) {
	const initSite = "init --numbered --scope site --root s3://data/team "
	inHistory(t, "under a root in a folder", func(l *scopeSimulation) {
		l.exits(0, initSite+"--exclusive s3://data/out/")
		l.exits(0, "put --scope site --number 5 --root s3://data/team - s3://data/out/a")
		l.must(l.local.Remove(l.Context(), "data", engine.ScopeFenceKey("team", "site")))
		for _, number := range []string{"", " --number 6", " --number 6"} { // a refusal writes no fence
			l.exits(2, initSite+"s3://data"+number, "--exclusive")
		}
		l.exits(13, initSite+"--exclusive s3://data/out/", "--number 5.1")
		l.exits(0, initSite+"--exclusive s3://data/out/ --number 5.1", "it is exclusive")
	})
}
