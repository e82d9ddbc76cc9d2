package dirsync

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/gobwas/glob"
	"pgregory.net/rapid"
)

func TestExcludeInAlternatives(t *testing.T) {
	for _, tt := range []struct{ pattern, excluded, kept string }{
		{"{**/.env,**/*.key}", ".env a/.env k.key a/b/k.key", "a.env key"},
		{"{x,{y,**/.env}}", "x y .env a/.env", "a/x"},
		{"a/{**/b,c}", "a/b a/x/b a/c", "b a/xb"},
		{"**/{a,**/b}", "a b x/b", "xb"},
		{"**/**/x", "x a/x a/b/x", "ax"},
		{"{logs/,*.key}", "logs/a logs/a/b k.key", "logs logs2/a"},
		{"{a,{b/,c/}}", "a b/x c/x", "b c"},
		{"{a/,b/}c", "a/c b/c", "a/xc"},
		{"a{**/x,y}", "a/x ab/x ay", "ax"},
		{"a,**/x", "a,/x", "a,x"},
		{`\{**/x`, "{/x", "{x"},
		{`{a\,**/x,y}`, "a,/x y", "a,x"},
		{"{[,}]**/x,**/y}", ",/x }/x y", ",x }x"},
		{"**/{*.a,b}*{a/b,c}", "a/a/b/.a/b bc", "a/a/b/.a/d"},
		{"/uploads", "uploads uploads/a/b", "a/uploads uploads2"},
		{"/*.log", "a.log a.log/b", "a/b.log"},
		{"/tmp*/", "tmp/a tmp2/a/b", "tmp a/tmp/b"},
		{"/*/x", "a/x a/b/x", "x"},
		{"{/a,b/c}", "a b/c", "b/a"},
		{`a\/**/x`, "a/x a/b/x", "ax"},
	} {
		r := parseRules(t, "-"+tt.pattern)
		for name := range strings.FieldsSeq(tt.excluded) {
			if r.Take(name) {
				t.Errorf("%s does not exclude %s", tt.pattern, name)
			}
		}
		for name := range strings.FieldsSeq(tt.kept) {
			if !r.Take(name) {
				t.Errorf("%s excludes %s", tt.pattern, name)
			}
		}
	}
}

// Package glob's own matcher is right for patterns with at most one group of braces.
func TestTranslationAgreesWithGlob(t *testing.T) {
	const plain = `(a|b|é|\.|/|\*|\*\*|\?|\\\*|\[a\.\]|\[!a\]|\[a-b\]|\[!\.-a\]|\[\^\\\]\]|\(|\n){0,3}`
	rapid.Check(t, func(rt *rapid.T) {
		pattern := rapid.StringMatching(`[ab*]`+plain+`(\{`+plain+`,`+plain+`\})?[,}]?`+plain+`[ab*]`).Draw(rt, "pattern")
		choices, err := compile(pattern, true, false)
		if err != nil {
			rt.Fatal(err)
		}
		want := glob.MustCompile(pattern)
		for _, name := range rapid.SliceOfN(rapid.StringMatching(`[ab][abé./*,^(\n]{0,4}[ab]`), 50, 50).Draw(rt, "names") {
			if choices[0].match(name) != want.Match(name) {
				rt.Fatalf("%q matches %q: %t", pattern, name, !want.Match(name))
			}
		}
	})
}

// At quadratic cost, this would take longer than the test may run.
func TestDeeplyNestedBraces(t *testing.T) {
	const depth = 50_000
	rule, err := Exclude(strings.Repeat("{", depth) + "a" + strings.Repeat("}", depth))
	if err != nil || (Rules{rule}).Take("a") || !(Rules{rule}).Take("b") {
		t.Error(err)
	}
}

func TestEmptyPattern(t *testing.T) {
	for _, parse := range []func(string) (Rule, error){Include, Exclude} {
		for _, pattern := range []string{"", "/", " "} {
			if _, err := parse(pattern); err == nil {
				t.Errorf("%q is accepted", pattern)
			}
		}
	}
}

func TestIncludeWarnsOfADirectory(t *testing.T) {
	for _, tt := range []struct {
		rules, name string
		warnings    int
	}{
		{"+*.zarr", "a.zarr/0", 1},
		{"+**/*.zarr", "x/a.zarr/y/0", 1},
		{"+{*.csv,*.zarr/}", "a.zarr/0", 1},
		{"+{logs/,x}", "logs/0", 1},
		{"+**/*.csv", "a.txt", 0},
		{"+*/a.csv", "a.csv", 0},
		{"+*.csv -*/_SUCCESS", "a.csv/_SUCCESS", 0},
	} {
		var log strings.Builder
		r := parseRules(t, tt.rules).WithWarnings(slog.New(slog.NewTextHandler(&log, nil)))
		for range 2 {
			if r.Take(tt.name) {
				t.Errorf("%s takes %s", tt.rules, tt.name)
			}
		}
		if got := log.String(); strings.Count(got, "ends in a slash") != tt.warnings {
			t.Errorf("%s, %s: %q", tt.rules, tt.name, got)
		}
	}
}
