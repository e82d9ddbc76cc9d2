//go:build unix

package localio

import (
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/s3fence/s3fence/internal/dirsync"
	"github.com/s3fence/s3fence/internal/testhelp/installed"
)

var gitSeeds = flag.Uint64("gitignore.seeds", 300, "how many random files to compare with git")

// randomGitignore returns the lines of a .gitignore, and a tree for it.
func randomGitignore(seed uint64) (lines []string, tree fstest.MapFS) {
	random := rand.New(rand.NewPCG(seed, 0))
	pick := func(from ...string) string { return from[random.IntN(len(from))] }
	for range 1 + random.IntN(6) {
		line := pick("", "", "", "", "", "", "!", "!", "!", " ", "#") + pick("", "", "/")
		for range random.IntN(5) / 2 {
			line += pick("a", "b", "data", "*", "**", "d*", "?", "[ab]", "[^/]*", `a\/b`) + "/"
		}
		line += pick("a", "b", "data", ".env", "*", "**", "*.json", "x.*", "d*", "?", "??", "a?", "d**n", "[a-c0-9]", "[!a]", "[^a]",
			"[[:digit:]]", "[", "[]a]", "{a,b}", `\#c`, `\!c`, `c\ `, `c\`, "c #d", `"c"`, "ß", "Icon\r\r", "Icon[\r]", `c\  `, "d*.json", "[!/]*.log", "[/c]", `data\/c`, "[id]", `\[id\]`,
			"[/-9]", "[!/-9]", "[+-/]", `[+-\/]`, "x[+-/]*", "[/-/]", "[c-/]", "[c-a]", "[--/-c]", "[]-/]", "[0-[:digit:]]", "[[:digit:]-/]")
		lines = append(lines, line+pick("", "", "", "", "/", "/", " ", "\t", "\r"))
	}
	tree = fstest.MapFS{}
	for range 30 {
		name := ""
		for range random.IntN(4) {
			name += pick("a/", "b/", "data/", "d.json/")
		}
		tree[name+pick(".env", "x.json", "x.log", "c", "7", "#c", "!c", "c ", "c #d", `"c"`, "{a,b}", "[", "ß", "Icon\r", "[id]")] = new(fstest.MapFile)
	}
	return lines, tree
}

// savedAs returns the text of a .gitignore as one of several editors saves it.
func savedAs(seed uint64, lines []string) string {
	start := []string{"", "", "\ufeff"}[seed%3]
	newline := []string{"\n", "\r\n"}[seed%2]
	end := []string{newline, ""}[seed/2%2]
	if len(lines) == 1 { // without any line feed, carriage returns would end the lines
		end = newline
	}
	return start + strings.Join(lines, newline) + end
}

// ignoredByGit returns the names that git ignores in the trees of all seeds, each in a folder named after its seed.
func ignoredByGit(t *testing.T) map[string]bool {
	t.Helper()
	installed.OnPath(t, "git")
	repository := t.TempDir()
	var names strings.Builder
	for seed := range *gitSeeds {
		lines, tree := randomGitignore(seed)
		dir := filepath.Join(repository, fmt.Sprint(seed))
		err := errors.Join(os.Mkdir(dir, 0o700), os.WriteFile(dir+"/.gitignore", []byte(savedAs(seed, lines)), 0o600))
		if err != nil {
			t.Fatal(err)
		}
		for name := range tree {
			fmt.Fprintf(&names, "%d/%s\x00", seed, name)
		}
	}
	return askGit(t, repository, "check-ignore -z --stdin", names.String())
}

// askGit makes a folder a repository, and returns the names that a command of git prints there.
func askGit(t *testing.T, repository, command, input string) map[string]bool {
	t.Helper()
	git := exec.CommandContext(t.Context(), "sh", "-c", "git init -q && git -c core.ignoreCase=false "+command)
	git.Dir = repository
	git.Env = []string{"PATH=" + os.Getenv("PATH"), "HOME=" + repository, "GIT_CONFIG_NOSYSTEM=1"}
	git.Stdin = strings.NewReader(input)
	out, err := git.Output()
	if err != nil {
		t.Fatal(err)
	}
	names := map[string]bool{}
	for name := range strings.SplitSeq(string(out), "\x00") {
		names[name] = true
	}
	return names
}

// walk returns the names that rules select in src.
func walk(t *testing.T, src dirsync.Source, rules dirsync.Rules) map[string]bool {
	t.Helper()
	sent := map[string]bool{}
	for file, err := range src.Files(t.Context(), dirsync.Walk{Rules: rules}) {
		if err != nil {
			t.Fatal(err)
		}
		sent[file.Name] = true
	}
	return sent
}

// A .gitignore excludes exactly the files and the objects that git ignores.
func TestGitignoreAgreesWithGit(t *testing.T) {
	ignored := ignoredByGit(t)
	for seed := range *gitSeeds {
		lines, tree := randomGitignore(seed)
		text := savedAs(seed, lines)
		rules, err := ReadExcludes(strings.NewReader(text), ".gitignore")
		if err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
		plain, err := ReadExcludes(strings.NewReader(text), "patterns")
		if err == nil && plain.String() != rules.String() {
			t.Errorf("seed %d: a journal of %s is not continued by %s", seed, plain, rules)
		}
		dir := t.TempDir()
		if err := os.CopyFS(dir, tree); err != nil {
			t.Fatal(err)
		}
		sent := walk(t, dirsync.Dir(dir), rules)
		for name := range tree {
			byGit := ignored[fmt.Sprintf("%d/%s", seed, name)]
			if sent[name] == byGit || rules.Take(name) == byGit {
				t.Errorf("seed %d: %q differs from git for %q; git ignores it: %t", seed, text, name, byGit)
			}
		}
	}
}

// A range in a class may start or end at a slash, which itself never matches.
func TestGitignoreRanges(t *testing.T) {
	const all = "+-.019:]az"
	for class, want := range map[string]string{
		"[/-9]": "019", "[+-/]": "+-.", `[\/-9]`: "019", `[+-\/]`: "+-.", "[!/-9]": "+-.:]az", "[^+-/]": "019:]az", "[/-/]": "", "[.-0]": ".0",
		"[/-]": "-", "[-/]": "-", "[--/]": "-.", "[+-/-9]": "+-.9", "[/-+]": "", "[a-/]": "a", "[z-a]": "z", "[]-/]": "]", "[[:digit:]-/]": "-019",
		`[+\-/]`: "+-",
	} {
		rules, err := ReadExcludes(strings.NewReader("k"+class+"\n"), ".gitignore")
		if err != nil {
			t.Fatal(err)
		}
		for _, c := range all {
			if rules.Take("k"+string(c)) == strings.ContainsRune(want, c) {
				t.Errorf("%s must match %q, but differs for %c", class, want, c)
			}
		}
	}
}

func TestGitignoreTakesBack(t *testing.T) {
	for text, name := range map[string]string{
		"*.log\n!keep.log":           "app/keep.log",
		"*.log\r!keep.log\r":         "app/keep.log",
		"*\n!*/\n!*.html":            "app/index.html",
		"data/*\n!data/keep/":        "data/keep/a/b",
		"data/*.json\n!data/menu/*":  "data/menu/en.json",
		"/data/*.json":               "data/menu/en.json",
		"!a first line sets nothing": "index.html",
	} {
		if rules, err := ReadExcludes(strings.NewReader(text), ".gitignore"); err != nil || !rules.Take(name) {
			t.Errorf("%q excludes %s: %v", text, name, err)
		}
	}
}

// In a tree with several files named .gitignore, a walk selects exactly what git would add.
func TestNestedGitignoresAgreeWithGit(t *testing.T) {
	t.Parallel()
	installed.OnPath(t, "git")
	repository := t.TempDir()
	homes := []string{"", "a/", "data/", "a/b/"}
	trees := make([]map[string]string, *gitSeeds/3)
	for seed := range trees {
		trees[seed] = map[string]string{}
		_, tree := randomGitignore(uint64(seed))
		for name := range tree {
			trees[seed][name] = ""
		}
		for i, home := range homes {
			lines, _ := randomGitignore(uint64(seed*len(homes) + i))
			trees[seed][home+".gitignore"] = savedAs(uint64(seed+i), lines)
		}
		for name, text := range trees[seed] {
			path := filepath.Join(repository, fmt.Sprint(seed), name)
			if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(text), 0o600)); err != nil {
				t.Fatal(err)
			}
		}
	}
	added := askGit(t, repository, "ls-files -z --others --exclude-standard", "")
	for seed, tree := range trees {
		dir := filepath.Join(repository, fmt.Sprint(seed))
		var rules dirsync.Rules
		for _, home := range homes[:1+seed%2] {
			more, err := ReadExcludes(strings.NewReader(tree[home+".gitignore"]), filepath.Join(dir, home, ".gitignore"))
			if err != nil {
				t.Fatal(err)
			}
			rules = append(rules, more...)
		}
		sent := walk(t, dirsync.Dir(dir), rules)
		for name := range tree {
			if sent[name] != added[fmt.Sprintf("%d/%s", seed, name)] {
				t.Errorf("seed %d: it sends %q: %t", seed, name, sent[name])
			}
		}
	}
}
