package advice

import (
	"io/fs"
	"os"
	"regexp"
	"strings"
	"testing"
)

func TestGoAndPythonGetNoCommandOrFlag(t *testing.T) {
	command := regexp.MustCompile(`--|s3fence (init|doctor|put|adopt|audit|token|claim|lease|leave|policy|run|serve|status)`)
	for kind, w := range table {
		if command.MatchString(w.Text + w.Variable + w.Python) {
			t.Errorf("%s: %+v", kind, w)
		}
	}
}

func TestFactsAreThoseOfACure(t *testing.T) {
	known := regexp.MustCompile(`{(url|root|region|table|bucket|key|scope|issuer|fence|number|sequence|ttl|until|action|source|heal)}`)
	for kind, w := range table {
		if strings.ContainsAny(known.ReplaceAllString(w.Text+w.Lead+w.Flags+w.Python, ""), "{}") {
			t.Errorf("%s: %+v", kind, w)
		}
	}
}

func TestFill(t *testing.T) {
	const text = "use {scope}[ with the root {root}]"
	for root, want := range map[string]string{"": "use a[1]{root}", "r": "use a[1]{root} with the root r"} {
		if got := Fill(text, map[string]string{"{scope}": "a[1]{root}", "{root}": root}); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

// The compiler can't connect a constant to its row, because the constant is in the package that finds the problem.
func TestEveryKindHasOneRow(t *testing.T) {
	constant := regexp.MustCompile(`(?:CureKind|advice\.Kind) += "([a-z0-9/-]+)"`)
	declared := make(map[Kind]int)
	module := os.DirFS("../../..")
	err := fs.WalkDir(module, ".", func(name string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(name, ".go") || strings.HasSuffix(name, "_test.go") {
			return err
		}
		source, err := fs.ReadFile(module, name)
		for _, m := range constant.FindAllSubmatch(source, -1) {
			declared[Kind(m[1])]++
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	for kind := range declared {
		if table[kind] == (Wording{}) {
			t.Errorf("%s has no row", kind)
		}
	}
	for kind := range table {
		if declared[kind] != 1 {
			t.Errorf("%s is declared %d times", kind, declared[kind])
		}
	}
}
