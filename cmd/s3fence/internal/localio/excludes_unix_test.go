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
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/s3fence/s3fence/internal/dirsync"
	"github.com/s3fence/s3fence/internal/engine"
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
			line += pick("a", "b", "data", "*", "**", "d*", "?", "[ab]") + "/"
		}
		line += pick("a", "b", "data", ".env", "*", "**", "*.json", "x.*", "d*", "?", "??", "a?", "d**n", "[a-c0-9]", "[!a]", "[^a]",
			"[[:digit:]]", "[", "[]a]", "{a,b}", `\#c`, `\!c`, `c\ `, `c\`, "c #d", `"c"`, "ß", "Icon\r\r", "Icon[\r]")
		lines = append(lines, line+pick("", "", "", "", "/", "/", " ", "\t", "\r"))
	}
	tree = fstest.MapFS{}
	for range 30 {
		name := ""
		for range random.IntN(4) {
			name += pick("a/", "b/", "data/", "d.json/")
		}
		tree[name+pick(".env", "x.json", "x.log", "c", "7", "#c", "!c", "c ", "c #d", `"c"`, "{a,b}", "[", "ß", "Icon\r")] = new(fstest.MapFile)
	}
	return lines, tree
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
		err := errors.Join(os.Mkdir(dir, 0o700), os.WriteFile(dir+"/.gitignore", []byte(strings.Join(lines, "\n")+"\n"), 0o600))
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

// walk returns the names that rules select in src, or else reports that they are refused.
func walk(t *testing.T, src dirsync.Source, rules dirsync.Rules) (sent map[string]bool, refused bool) {
	t.Helper()
	sent = map[string]bool{}
	for file, err := range src.Files(t.Context(), dirsync.Walk{Rules: rules}) {
		if errors.Is(err, engine.ErrInvalid) && len(sent) == 0 {
			return nil, true
		}
		if err != nil {
			t.Fatal(err)
		}
		sent[file.Name] = true
	}
	return sent, false
}

// A .gitignore excludes what git ignores. It is refused exactly if its lines match more than that.
func TestGitignoreAgreesWithGit(t *testing.T) {
	ignored := ignoredByGit(t)
	for seed := range *gitSeeds {
		lines, tree := randomGitignore(seed)
		text := strings.Join(lines, "\n") + "\n# end\n"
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
		sent, refused := walk(t, dirsync.Dir(dir), rules)
		anchored := slices.ContainsFunc(lines, func(line string) bool { return strings.HasPrefix(strings.TrimSpace(line), "/") })
		wider := false
		for name := range tree {
			byGit := ignored[fmt.Sprintf("%d/%s", seed, name)]
			take := rules.Take(name)
			wider = wider || (!take && !byGit)
			switch {
			case !refused && take != sent[name]:
				t.Errorf("seed %d: %q treats the file %q and its object differently", seed, lines, name)
			case take && (byGit || (!anchored && !plain.Take(name))):
				t.Errorf("seed %d: %q sends %q; git ignores it: %v", seed, lines, name, byGit)
			}
		}
		if refused != wider {
			t.Errorf("seed %d: %q is refused: %t", seed, lines, refused)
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

// In a tree with several files named .gitignore, a walk selects exactly what git would add, or is refused.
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
			trees[seed][home+".gitignore"] = strings.Join(lines, "\n") + "\n# end\n"
		}
		for name, text := range trees[seed] {
			path := filepath.Join(repository, fmt.Sprint(seed), name)
			if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(text), 0o600)); err != nil {
				t.Fatal(err)
			}
		}
	}
	added := askGit(t, repository, "ls-files -z --others --exclude-standard", "")
	accepted := 0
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
		sent, refused := walk(t, dirsync.Dir(dir), rules)
		wider := false
		for name := range tree {
			byGit := added[fmt.Sprintf("%d/%s", seed, name)]
			wider = wider || (byGit && !rules.Take(name))
			if !refused && sent[name] != byGit {
				t.Errorf("seed %d: it sends %q: %t", seed, name, sent[name])
			}
		}
		if refused != wider {
			t.Errorf("seed %d: it is refused: %t", seed, refused)
		}
		if !refused {
			accepted++
		}
	}
	if accepted < len(trees)/4 {
		t.Errorf("only %d trees were compared", accepted)
	}
}
