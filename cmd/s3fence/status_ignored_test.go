package main

import (
	"strings"
	"testing"
)

func TestStatusPrefersItsURLToTheVariable(t *testing.T) {
	inHistory(t, "with S3FENCE_SCOPE", func(l *scopeSimulation) {
		run := func(scope, line string) string {
			var out, errs strings.Builder
			env := map[string]string{"S3FENCE_LOCAL": l.dir, "S3FENCE_SCOPE": scope}
			a := newApp(strings.NewReader(""), &out, &errs, func(name string) string { return env[name] })
			a.stores.Local = l.local
			if code := a.main(l.Context(), strings.Fields(line)); code != 0 {
				l.Fatalf("s3fence %s: exit %d\n%s", line, code, &errs)
			}
			return out.String()
		}
		run("s3://data/a/", "init")
		run("named", "init --exclusive s3://data/named/ --root s3://state")
		run("shared", "init --workers s3://data/uploads/")
		for _, tt := range []struct {
			scope, url string
			unrelated  bool
		}{
			{"s3://data/a/", "s3://data/named/", true},
			{"s3://data/a/", "s3://data/ab", true},
			{"s3://data/a/", "s3://data", true},
			{"s3://data/a/", "s3://data/a", false},
			{"s3://data/a/", "s3://data/a/day/", false},
			{"s3://data/a/", "", false},
			{"named", "s3://data/a/", true},
			{"named", "s3://more", true},
			{"named", "s3://data/named/", false},
			{"named", "s3://data", false},
			{"named", "s3://state", false},
			{"shared", "s3://data/a/", true},
			{"shared", "s3://data/uploads/", false},
			{"shared", "s3://data", false},
			{"", "s3://data/a/", false},
		} {
			want := run("", "status "+tt.url)
			if !tt.unrelated && tt.scope != "" {
				want = run("", "status --scope "+tt.scope+" "+tt.url)
			}
			if said := run(tt.scope, "status "+tt.url); said != want {
				l.Errorf("%+v:\n%s\nwant:\n%s", tt, said, want)
			}
		}
		l.exits(2, "status --scope s3://data/a/ s3://data/named/", "is not in scope s3://data/a/")
	})
}
