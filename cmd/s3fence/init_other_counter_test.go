package main

import "testing"

func TestInitRefusesTheFenceOfAnotherCounter(t *testing.T) {
	for name, kind := range map[string]string{"shared": "--workers", "exclusive": "--exclusive"} {
		inHistory(t, name, func(l *scopeSimulation) {
			create := "init --scope job " + kind
			l.exits(0, create+" s3://data/out/")
			l.exits(0, "put --scope job - s3://data/out/a")

			// Another issuer has a scope of the same name, whose fence replaces the first one.
			l.wipe("data", "scopes/")
			l.wipe("data", "prefixes/")
			l.wipe("data", "claims/")
			l.must(l.local.Remove(l.Context(), "data", "out/a"))
			l.counters = "s3://other"
			l.exits(0, create+" s3://data/out/")

			l.counters = "s3://table"
			l.exits(14, create+" s3://data/out/")
			l.exits(14, "init --scope job s3://data", "belongs to another counter", "token reconcile")
		})
	}
}

func TestScopeWithACounterCannotBeNumbered(t *testing.T) {
	inHistory(t, "in another bucket", func(l *scopeSimulation) {
		l.exits(0, "init --scope job --exclusive s3://data/out/")
		l.exits(14, "init --numbered --scope job --exclusive s3://more/out/", "has a counter there, so it can't be numbered")
	})
}
