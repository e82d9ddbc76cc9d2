package main

import (
	"strings"
	"testing"
)

func TestLostCounterIsSoughtWhereTheCommandWrites(t *testing.T) {
	for _, command := range []string{"cp", "mv"} {
		inHistory(t, command, func(l *scopeSimulation) {
			l.exits(0, "init --workers --scope uploads s3://data/in/ s3://more/in/")
			l.exits(0, "put --scope uploads - s3://more/in/source")
			l.exits(0, "put --scope uploads - s3://data/in/k")
			l.wipe("table", "")
			said := l.exits(18, command+" --scope uploads s3://more/in/source s3://data/in/copy", "--scan s3://data")
			if strings.Contains(said, "s3://more") {
				l.Error(said)
			}
			l.exits(18, command+" --dryrun --scope uploads s3://more/in/source s3://data/in/copy", "s3fence token reconcile --dryrun ")
		})
	}
}

func TestURLOfAJobIsNoDestination(t *testing.T) {
	inHistory(t, "of a new scope", func(l *scopeSimulation) {
		said := l.exits(18, "put --scope fresh --from-command s3://data/in/k -- go s3://more/secret", "s3fence init --workers --scope fresh s3://data/in/")
		if strings.Contains(said, "s3://more") {
			l.Error(said)
		}
	})
}

func TestHintForAnotherIssuerCorrectsTheRoot(t *testing.T) {
	inHistory(t, "of a counter in the bucket", func(l *scopeSimulation) {
		l.exits(0, "init --scope job --root s3://more --exclusive s3://more/out/")
		l.counters = "s3://data"
		l.exits(0, "init --scope job --exclusive s3://data/out/")
		l.counters = "s3://table"
		l.exits(14, "put --scope job --root s3://more - s3://data/out/k", "use its issuer and its root")
		l.counters = "s3://data"
		l.exits(0, "put --scope job --root s3://data - s3://data/out/k")
	})
}

func TestScopeThatHasWrittenIsNotOfferedAsNew(t *testing.T) {
	inHistory(t, "without its counter and its fence", func(l *scopeSimulation) {
		l.startJob()
		l.wipe("table", "")
		l.wipe("data", "")
		l.omits(l.exits(18, "put --scope job - s3://data/out/day/b", "token reconcile"), "is new")
	})
}
