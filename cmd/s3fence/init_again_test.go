package main

import (
	"bytes"
	"strings"
	"testing"
)

func TestInitOfAScopeWithoutItsCounter(t *testing.T) {
	const create = "init --workers --scope job s3://data/out/ "
	for _, flags := range []string{"", "--root s3://data", "-q"} {
		inHistory(t, flags, func(l *scopeSimulation) {
			l.exits(0, create)
			l.exits(0, "put --scope job - s3://data/out/a")
			l.wipe("table", "")
			l.exits(18, create+flags, "no counter", "token reconcile", "--scope job")
			if made := l.own("table", ""); made != nil {
				l.Errorf("the refused init has made %v", made)
			}
			l.exits(0, "token reconcile --yes --scope job --scan s3://data/")
			l.omits(l.exits(0, create, "already exists"), "warning")
			l.exits(0, "put --scope job - s3://data/out/a")
		})
	}
}

func TestRepeatedInitAtANumberThatBuildsHavePassed(t *testing.T) {
	for name, tt := range map[string]struct{ scope, flags string }{
		"URL":   {"s3://data/out/", ""},
		"named": {"site", " --exclusive s3://data/out/"},
	} {
		inHistory(t, name, func(l *scopeSimulation) {
			line := "init --numbered --number 5 --scope " + tt.scope + tt.flags
			l.exits(0, line)
			l.exits(0, "claim --root s3://data --number 8 --scope "+tt.scope)
			l.exits(0, line, "already exists", "has no effect, because the scope is already at 8")
			l.exits(10, "put --number 7 --scope "+tt.scope+" - s3://data/out/a")
		})
	}
}

func TestNumberedScopeInheritsUnderANewName(t *testing.T) {
	for flags, build3 := range map[string]int{"": 10, " --number 0": 0, " --number 2": 0, " --number 3": 11} {
		inHistory(t, flags, func(l *scopeSimulation) {
			l.exits(0, "init --numbered --scope old --exclusive s3://data/out/")
			l.exits(0, "put --scope old --number 50 - s3://data/out/a")
			l.exits(0, "leave --yes --scope old s3://data/out/")
			for range 2 {
				l.omits(l.exits(0, "init --numbered --scope new --exclusive s3://data/out/"+flags), "warning")
			}
			l.exits(build3, "put --scope s3://data/out/ --number 3 - s3://data/out/a")
			l.exits(0, "put --scope s3://data/out/ --number 51 - s3://data/out/a")
		})
	}
}

func TestOverlongScopeCostsFewRequests(t *testing.T) {
	url := "s3://data/" + strings.Repeat("a/", 1000)
	for name, line := range map[string]string{
		"put":    "put --scope " + url + " - " + url + "k",
		"claim":  "claim --scope " + url,
		"init":   "init --scope " + url,
		"named":  "init --scope job --exclusive " + url,
		"status": "status --scope " + url,
	} {
		inHistory(t, name, func(l *scopeSimulation) {
			p := &process{sim: l}
			if code, _, _ := p.run(strings.Fields(line)...); code != 2 || p.requests > 10 {
				l.Errorf("exit code %d after %d requests", code, p.requests)
			}
		})
	}
}

func TestInitKeepsNoProfileThatBlocksItsScope(t *testing.T) {
	inHistory(t, "", func(l *scopeSimulation) {
		const exclusive = "init --scope job --exclusive s3://data/out/ s3://data"
		l.exits(0, "init --quick s3://data")
		quick := l.backUp("data", ".s3fence/profile.json") // on the embedded store, even a quick test checks request expiry
		quick.body = bytes.Replace(quick.body, []byte(`"limited_writes": true,`), nil, 1)
		l.around("data", ".s3fence/profile.json", quick)
		l.counters = "s3://other"
		l.exits(14, exclusive, "allows no scope", "doctor --save")
		l.omits(l.exits(0, "status s3://data"), "job")

		l.counters = "s3://table"
		l.exits(0, "doctor --quick --save s3://data")
		l.counters = "s3://other"
		l.exits(0, exclusive)
	})
}
