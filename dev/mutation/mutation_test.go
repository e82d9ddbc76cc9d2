package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// One session with testdata/tiny, whose tests miss negative numbers, and whose quick tests miss equal ones.
func TestSession(t *testing.T) {
	root := filepath.Join(t.TempDir(), "link") // a checkout may be reached through one
	if err := os.Symlink(t.TempDir(), root); err != nil {
		t.Fatal(err)
	}
	if err := os.CopyFS(root, os.DirFS("testdata/tiny")); err != nil {
		t.Fatal(err)
	}
	t.Setenv("S3FENCE_CACHE", t.TempDir())
	write := func(name, text string) {
		name = filepath.Join(root, name)
		if err := os.MkdirAll(filepath.Dir(name), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	expect := func(args string, ok bool, want string) {
		t.Helper()
		var out strings.Builder
		err := run(t.Context(), root, strings.Fields(args), &out)
		words := func(s string) string { return strings.Join(strings.Fields(s), " ") }
		if (err == nil) != ok || !strings.Contains(words(out.String()), words(want)) {
			t.Fatalf("%q: got %v\n%s\nwant\n%s", args, err, &out, want)
		}
	}

	expect("-only tiny", false, "all 6 3 0 0 3")
	expect("-only tiny -survivors", false, `
		tiny.go
			6 unreached  May: n < 0 -> false
			6 unreached  May: n < 0 -> or equal
			9            May: n > held -> or equal`)
	// In a whole run the slow test counts, though it is remembered as slow. No budget changes that.
	expect("-budget -1s", false, `
		file                    mutants killed equivalent harmless survived
		tiny.go                 6       4      0          0        2
		table 1: Deciding       6       4      0          0        2
		loop.go                 5       3      0          0        2
		untested/untested.go    2       0      0          0        2
		table 2: Ending         7       3      0          0        4
		all                     13      7      0          0        6`)
	// A slow killer is remembered too.
	expect("-only tiny", false, "all 6 4 0 0 2")

	write("tiny_test.go", `package tiny
import "testing"
func TestMay(t *testing.T) { if !May(2, 1) || May(1, 2) { t.Fail() } }`)
	expect("-only tiny -survivors", false, "all 6 3 0 0 3")
	write("equal_test.go", `package tiny
import "testing"
func TestEqual(t *testing.T) { if May(1, 1) { t.Fail() } }`)
	reasons := "# equivalent: One\n# reason.\nMay: n < 0 -> false\n\n# harmless: Another.\nMay: n < 0 -> or equal\n"
	write("dev/mutation/reasons/tiny.txt", reasons)
	expect("-only tiny -survivors", true, "all 6 4 1 1 0")
	// The remembered killers run, however small the budget.
	expect("-only tiny -budget -1s", true, "all 6 4 1 1 0")

	write("dev/mutation/reasons/tiny.txt", reasons+"May: gone -> true\n")
	expect("-only tiny -survivors", false, "listed, but no such mutant: tiny.go May: gone -> true")
	write("dev/mutation/reasons/tiny.txt", reasons)

	// A killer that is gone no longer counts.
	write("equal_test.go", "package tiny")
	expect("-only tiny -survivors", false, "all 6 3 1 1 1")
}

func TestBadReasons(t *testing.T) {
	for name, text := range map[string]string{
		"no reason":            "f: a -> true",
		"no kind":              "# It is fine.\nf: a -> true",
		"only a kind":          "# harmless:\nf: a -> true",
		"a paragraph too late": "# harmless: Fine.\nf: a -> true\n\nf: b -> true",
		"twice":                "# harmless: Fine.\nf: a -> true\nf: a -> true",
	} {
		if parseReasons(make(map[string]kind), "f.go", text) == nil {
			t.Errorf("%s: no error", name)
		}
	}
}
