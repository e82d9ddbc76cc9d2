package main

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// exampleLine returns the arguments of the first example in a help text that has the given text.
func exampleLine(t *testing.T, help, text string) string {
	t.Helper()
	for line := range strings.Lines(help) {
		if args, ok := strings.CutPrefix(line, "  s3fence "); ok && strings.Contains(args, text) {
			return args
		}
	}
	t.Fatalf("no example has %q", text)
	return ""
}

// The example is for a script that stops at the first error.
func TestNightlyExampleOnItsFirstNight(t *testing.T) {
	t.Chdir(t.TempDir())
	gc, tolerated := strings.CutSuffix(exampleLine(t, outputOf(t, "help", "publish", "gc"), "gc -q"), "|| true\n")
	runLocal(t, 0, "init", nil)
	if said := runLocal(t, 1, gc, nil); !tolerated || !strings.Contains(said, "not found") {
		t.Errorf("the example stops at: %s", said)
	}
}

func TestAppendExampleKeepsEarlierDays(t *testing.T) {
	t.Chdir(t.TempDir())
	example := exampleLine(t, outputOf(t, "help", "publish"), "--append")
	days := []string{"day=2026-12-02", "day=2026-12-03"}
	for _, day := range days {
		dir := filepath.Join("out", day)
		if err := errors.Join(os.RemoveAll("out"), os.MkdirAll(dir, 0o700), os.WriteFile(filepath.Join(dir, "part-0.csv"), nil, 0o600)); err != nil {
			t.Fatal(err)
		}
		runLocal(t, 0, strings.ReplaceAll(example, days[0], day), nil)
	}
	set := runLocal(t, 0, "publish resolve s3://bucket/table", nil)
	for _, day := range days {
		if !strings.Contains(set, " "+day+"/part-0.csv\n") {
			t.Errorf("the set lacks %s:\n%s", day, set)
		}
	}
}
