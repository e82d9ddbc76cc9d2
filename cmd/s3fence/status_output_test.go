package main

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"github.com/s3fence/s3fence/cmd/s3fence/internal/report"
	"github.com/s3fence/s3fence/internal/base/scopename"
)

// problemURLs returns the url of each problem with this reason that a status prints.
func (l *scopeSimulation) problemURLs(reason, args string) (urls []string) {
	l.Helper()
	_, stdout, _ := (&process{sim: l}).run(strings.Fields("status --json " + args)...)
	for line := range strings.Lines(stdout) {
		var j struct{ Problems []report.Problem }
		l.must(json.Unmarshal([]byte(line), &j))
		for _, p := range j.Problems {
			if p.Reason == reason {
				urls = append(urls, p.URL)
			}
		}
	}
	return urls
}

func (l *scopeSimulation) hasProblemAt(url, reason, args string) {
	l.Helper()
	if got := l.problemURLs(reason, args); !slices.Equal(got, []string{url}) {
		l.Fatalf("status %s has %s at %q, want %q", args, reason, got, url)
	}
}

func TestURLOfAFailedRunSelectsItsScope(t *testing.T) {
	const day = "s3://data/day=1/"
	for name, tt := range map[string]struct{ init, scope, url string }{
		"a URL":        {"", day, day},
		"a name":       {"--exclusive " + day, "job", day},
		"two buckets":  {"--exclusive s3://more/day=1/ --exclusive " + day + " --root s3://data", "job", day},
		"a root above": {"--exclusive " + day + " --root s3://data/state", "job", "job"},
		"a root apart": {"--exclusive " + day + " --root s3://more", "job", "job"},
	} {
		for _, counters := range []string{"s3://table", ""} {
			inHistory(t, name+" "+counters, func(l *scopeSimulation) {
				l.counters = counters
				l.exits(0, "init --scope "+tt.scope+" "+tt.init)
				put := "put - " + day + "k --scope "
				l.exits(0, put+tt.scope)
				l.exits(19, put+tt.scope+" --if-absent")
				for _, selection := range []string{"s3://data", day, "--scope " + tt.scope} {
					l.hasProblemAt(tt.url, "run-failed", "--max-age 26h "+selection)
				}
				l.exits(0, "status --scope "+tt.url, "failed with exit code 19")
				l.exits(0, put+tt.url)
				l.exits(0, "status --max-age 26h s3://data")
			})
		}
	}
	inHistory(t, "a numbered scope", func(l *scopeSimulation) {
		l.exits(0, "init --numbered --scope job --exclusive "+day)
		put := "put - " + day + "k --scope " + day
		l.exits(0, put+" --number 1")
		l.exits(19, put+" --number 2 --if-absent")
		l.hasProblemAt(day, "run-failed", "--max-age 26h s3://data")
	})
	inHistory(t, "no success", func(l *scopeSimulation) {
		l.exits(0, "init --scope job --exclusive "+day)
		l.hasProblemAt(day, "no-success", "--max-age 26h s3://data/day=1")
		l.hasProblemAt("job", "no-success", "--max-age 26h --scope job")
	})
}

// The names of these URLs' scopes don't spell out their prefixes.
func TestURLOfALostFenceSelectsItsScope(t *testing.T) {
	for name, tt := range map[string]struct{ url, key string }{
		"a prefix": {"s3://data/day=1/", "s3://data/day=1/k"},
		"a file":   {"s3://data/a=1.csv/", "s3://data/a=1.csv"},
	} {
		for _, lost := range []string{"scopes/", ""} {
			inHistory(t, name+" without .s3fence/"+lost, func(l *scopeSimulation) {
				put := "put - " + tt.key + " --scope "
				l.exits(0, put+strings.TrimSuffix(tt.url, "/"))
				l.wipe("data", lost)
				l.hasProblemAt(tt.url, "fence-lost", "s3://data")
				l.hasProblemAt(tt.url, "fence-lost", "--scope "+tt.url)
				l.exits(0, "token reconcile --yes --scope "+tt.url)
				l.exits(0, put+tt.url)
			})
		}
	}
	inHistory(t, "no object shows the prefix", func(l *scopeSimulation) {
		const day = "s3://data/day=1/"
		name := scopename.Of(day)
		l.exits(0, "claim "+day)
		l.wipe("data", "scopes/")
		l.hasProblemAt(day, "fence-lost", day)
		l.hasProblemAt(name, "fence-lost", "s3://data")
		l.hasProblemAt(name, "fence-lost", "--scope "+name)
	})
	inHistory(t, "a named scope", func(l *scopeSimulation) {
		l.startJob()
		l.wipe("data", "scopes/")
		l.hasProblemAt("job", "fence-lost", "s3://data")
		l.hasProblemAt("job", "fence-lost", "--scope job")
	})
}

func TestQuietStatusPrintsOnlyProblems(t *testing.T) {
	inHistory(t, "of several scopes", func(l *scopeSimulation) {
		l.startJob()
		l.exits(0, "put --scope s3://data/good/ - s3://data/good/k")
		l.exits(0, "put --scope s3://data/bad/ - s3://data/bad/k")
		l.exits(19, "put --if-absent --scope s3://data/bad/ - s3://data/bad/k")
		for _, args := range []string{"", "s3://data", "--scope job", "--max-age 26h s3://data/good/"} {
			if said := l.exits(0, "status -q "+args); said != "" {
				l.Errorf("status -q %s prints:\n%s", args, said)
			}
		}
		l.exits(0, "status -q --json s3://data", `"status-scope"`, `"outcome":"ok"`)
		l.omits(l.exits(1, "status -q --max-age 26h s3://data", "s3://data/bad/ failed with exit code 19", "1 problem"), "good", ": exclusive")

		l.damage("job", "deleted")
		l.omits(l.exits(1, "status -q s3://data", "job: exclusive", "\n  problem ", "hint: ", "1 problem"), "good", "bad")
	})
}

func TestStatusOfABucketOmitsOtherBuckets(t *testing.T) {
	for _, counters := range []string{"s3://table", ""} {
		inHistory(t, "with counters at "+counters, func(l *scopeSimulation) {
			l.counters = counters
			l.startJob()
			l.exits(0, "init --scope far-job --exclusive s3://more/out/")
			l.exits(0, "init --scope far-workers --workers s3://more/in/")
			old := l.unconverted("old")
			for _, url := range []string{"s3://data", "s3://data/", "--root s3://data"} {
				l.omits(l.exits(0, "status "+url, "job: exclusive", "1 scope (", "1 unconverted scope not shown"), "far-", "old")
			}
			l.omits(l.exits(0, "status --json s3://data", `"scopes":1,`, `"note":"1 unconverted scope not shown`), "far-", `"old"`)
			l.omits(l.exits(0, "status s3://data/out/"), "far-", "unconverted")
			l.exits(0, "status", "far-job: exclusive", "far-workers: shared", "old: unconverted")

			old.write(old.next(), "in/k", "old")
			l.omits(l.exits(1, "status s3://data", "old: unconverted"), "far-", "not shown")
		})
	}
}
