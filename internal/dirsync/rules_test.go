package dirsync

import (
	"strings"
	"testing"

	"pgregory.net/rapid"
)

func TestTake(t *testing.T) {
	for _, tt := range []struct {
		rules, name string
		want        bool
	}{
		{"", "a", true},
		{"-*.tmp", "a/b.tmp", false},
		{"-*.tmp", "a/b", true},
		{"+*.csv", "a/b.csv", true},
		{"+*.csv", "a/b", false},
		{"-* +*.csv", "a/b.csv", true},
		{"+*.csv -*", "a/b.csv", false},
		{"-uploads", "uploads/2026/a.png", false},
		{"-uploads", "uploads2/a.png", true},
		{"-uploads", "a/uploads/b", true},
		{"-*.egg-info", "src/x.egg-info/PKG-INFO", false},
		{"-a +a/", "a/b", true},
		{"-a +a/", "a", false},
		{"-a +a/keep", "a/keep/b", true},
		{"+docs", "docs/a/b", true},
		{"+*.csv", "out.csv/_SUCCESS", false},
		{"-**/.env", ".env", false},
		{"-**/.env", "a/b/.env", false},
		{"-**/.env", "a.env", true},
		{"-a/**/b", "a/b/c", false},
		{"+**/x", "x", false},
		{"-{[a-z],[0-9]}.log", "7.log", false},
		{"-{[a-z],[0-9]}.log", "_.log", true},
	} {
		if got := parseRules(t, tt.rules).Take(tt.name); got != tt.want {
			t.Errorf("%s takes %s: %t", tt.rules, tt.name, got)
		}
	}
	if _, err := Include("[a"); err == nil {
		t.Error("a pattern that is none")
	}
	if zero := (Rules{{}}); !zero.Take("a") || !zero.Enter("a") {
		t.Error("the zero Rule excludes something")
	}
	if got := parseRules(t, "+*.csv -x").String(); got != "--include *.csv --exclude x" {
		t.Error(got)
	}
}

func TestEnter(t *testing.T) {
	for _, tt := range []struct {
		rules, folder string
		want          bool
	}{
		{"", "a", true},
		{"-tmp/*", "tmp", false},
		{"-tmp/*", "tmp/x", false},
		{"-tmp/*", "tmp2", true},
		{"-tmp*", "tmp2", false},
		{"-tmp", "tmp", false},
		{"-*/tmp/*", "a/tmp", false},
		{"-*/tmp/*", "tmp", true},
		{`-tmp/\*`, "tmp", true},
		{"-*.tmp", "a", true}, // not all that is in it
		{"-tmp/* +tmp/keep", "tmp", true},
		{"-tmp/* +tmp/keep/*", "tmp/other", false},
		{"-* +data/*", "data", true},
		{"-* +data/*", "other", false},
		{"-* +data/*", "data/x", true},
		{"-* +*.csv", "other", true},
		{"+data/*", "data", true},
		{"+data/*", "other", false},
		{"+data/* -data/tmp/*", "data/tmp", false},
		{"+a", "a/b", true},
		{"+a", "ab", false},
	} {
		if got := parseRules(t, tt.rules).Enter(tt.folder); got != tt.want {
			t.Errorf("%s enters %s: %t", tt.rules, tt.folder, got)
		}
	}
}

// Whatever the rules are, no file is included from a folder that is not entered.
func TestEnterMissesNothing(t *testing.T) {
	part := rapid.StringMatching(`[ab*?/]{1,3}|\[ab\]|\{a,b/\*\}|\\\*`)
	rapid.Check(t, func(rt *rapid.T) {
		var text []string
		for range rapid.IntRange(1, 4).Draw(rt, "rules") {
			sign := rapid.SampledFrom([]string{"+", "-"}).Draw(rt, "sign")
			text = append(text, sign+part.Draw(rt, "part")+part.Draw(rt, "part"))
		}
		rs := parseRules(rt, strings.Join(text, " "))
		folder := rapid.StringMatching(`[ab]{1,2}(/[ab])?`).Draw(rt, "folder")
		name := folder + "/" + rapid.StringMatching(`[ab*]{1,2}(/[ab*]{1,2})?`).Draw(rt, "name")
		if rs.Take(name) && !rs.Enter(folder) {
			rt.Fatalf("%v: %s is taken, and %s is not entered", rs, name, folder)
		}
	})
}
