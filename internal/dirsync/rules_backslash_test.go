package dirsync

import (
	"runtime"
	"strings"
	"testing"
)

func TestBackslashAsSeparator(t *testing.T) {
	for pattern, want := range map[string]string{
		`conf\secret.env`: `conf/secret.env`,
		`logs\*`:          `logs/*`,
		`logs\?.txt`:      `logs/?.txt`,
		`**\.env`:         `**/.env`,
		`.\a\b`:           `a/b`,
		`a\-old\#1\!\,\é`: `a/-old/#1/!/,/é`,
		`conf\{a,b}`:      `conf/{a,b}`,
	} {
		if err := checkBackslashes(pattern); err == nil || !strings.HasSuffix(err.Error(), " as in "+want) {
			t.Errorf("%s: %v, want the suggestion %s", pattern, err, want)
		}
		for _, parse := range []func(string) (Rule, error){Include, Exclude} {
			if _, err := parse(pattern); (err != nil) != (runtime.GOOS == "windows") {
				t.Errorf("%s: %v", pattern, err)
			}
			if _, err := parse(want); err != nil {
				t.Error(err)
			}
		}
	}
	if err := checkBackslashes(`a\[b]\*`); err == nil || strings.Contains(err.Error(), `a\[b]/*`) {
		t.Errorf("the suggestion would protect nothing either: %v", err)
	}
	if checkBackslashes(`logs\`) == nil {
		t.Error("a backslash at the end is accepted")
	}
}

func TestBackslashAsEscape(t *testing.T) {
	for pattern, name := range map[string]string{
		`\[id\].js`: `[id].js`, `\{a\}`: `{a}`, `{a\,b,c}`: `a,b`, `a\\b`: `a\b`, `\ a`: ` a`, `\'a'`: `'a'`,
		`\!a`: `!a`, `\#a`: `#a`, `a \#b`: `a #b`, `\- a`: `- a`, `[a\-]`: `-`, `a[*]`: `a*`,
	} {
		if err := checkBackslashes(pattern); err != nil {
			t.Error(err)
		}
		if rule, err := Exclude(pattern); err != nil || (Rules{rule}).Take(name) {
			t.Errorf("%s does not exclude %s: %v", pattern, name, err)
		}
	}
}

func TestBackslashInGitignore(t *testing.T) {
	line, _ := Exclude(`data/*\.json`)
	rs := Rules{line}.FromFile(".gitignore")
	for name, want := range map[string]bool{"data/a.json": false, "data/deep/a.json": true, "data/a.txt": true} {
		if got := rs.Take(name); got != want {
			t.Errorf("Take(%s) = %t", name, got)
		}
	}
}

func TestPatternsThatNoFileOnWindowsMatches(t *testing.T) {
	for pattern, want := range map[string]bool{`logs\\*`: true, `logs"`: true, `\[a\\b\]`: true, `*[\\]*`: false, `*["]*`: false, `\[id\].js`: false} {
		if got := notOnWindows.MatchString(pattern); got != want {
			t.Errorf("%s: %t", pattern, got)
		}
	}
}
