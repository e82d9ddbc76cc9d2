package main

import (
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
)

// A shared fence would let the next build write while the previous owner's permit still holds. The embedded store
// has no ledgers, so the script numbered_minio has the cases in which the objects show the kind of scope.
func TestLostExclusiveScopeIsNotRebuiltAsShared(t *testing.T) {
	const initSite = "init --numbered --scope site --root s3://data/team "
	lose := func(l *scopeSimulation, kind string) {
		l.exits(0, initSite+kind)
		l.exits(0, "put --scope site --number 5 --root s3://data/team - s3://data/out/a")
		l.must(l.local.Remove(l.Context(), "data", engine.ScopeFenceKey("team", "site")))
	}
	inHistory(t, "its sign shows it", func(l *scopeSimulation) {
		lose(l, "--exclusive s3://data/out/")
		for _, number := range []string{"", " --number 6", " --number 6"} { // a refusal writes no fence
			l.exits(13, initSite+"s3://data"+number, "it was exclusive, as s3://data/.s3fence/prefixes/",
				"init --root s3://data/team --numbered --scope site --exclusive URL")
		}
		l.exits(13, initSite+"--exclusive s3://data/out/", "--number 5.1")
		l.exits(0, initSite+"--exclusive s3://data/out/ --number 5.1", "it is exclusive")
	})
	inHistory(t, "it was shared", func(l *scopeSimulation) {
		lose(l, "s3://data")
		l.exits(0, initSite+"--number 6 s3://data", "it is shared")
	})
}
