package main

import (
	"path/filepath"
	"strings"
	"testing"
)

// The tests of testdata/tiny miss equal and negative numbers.
func TestSurvivors(t *testing.T) {
	root, err := filepath.Abs("testdata/tiny")
	if err != nil {
		t.Fatal(err)
	}
	study := func(folder string, equivalent map[string]string) (string, error) {
		p, err := plant(root, ".", []string{"tiny.go"})
		if err != nil {
			t.Fatal(err)
		}
		l := &lab{root: root, folder: folder}
		if err := l.overlay(".", p); err != nil {
			t.Fatal(err)
		}
		all, err := l.study(t.Context(), area{dir: ".", tests: "."}, p.mutants, equivalent)
		if err != nil {
			t.Fatal(err)
		}
		var out strings.Builder
		err = sum(&out, all, equivalent, true)
		return out.String(), err
	}
	folder := t.TempDir()
	const (
		below = "./tiny.go May: n < 0 -> false"
		zero  = "./tiny.go May: n < 0 -> or equal"
		equal = "./tiny.go May: n > held -> or equal"
		want  = `file       mutants  killed  equivalent  survived
./tiny.go  6        3       0           3
all        6        3       0           3
survived 0 tests: line 6, ` + below + `
survived 0 tests: line 6, ` + zero + `
survived 0 tests: line 9, ` + equal + "\n"
	)
	for range 2 { // the second time from the results of the first
		got, err := study(folder, nil)
		if got != want || err == nil {
			t.Errorf("got %v\n%s\nwant\n%s", err, got, want)
		}
	}
	if got, err := study(folder, map[string]string{below: "x", zero: "x", equal: "x"}); err != nil {
		t.Errorf("%v\n%s", err, got)
	}
	if got, err := study(folder, map[string]string{below: "x", zero: "x", equal: "x", "gone": "x"}); err == nil {
		t.Errorf("a name that no mutant has is no error:\n%s", got)
	}
}
