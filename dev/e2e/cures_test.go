package e2e

import (
	_ "embed"
	"errors"
	"os"
	"os/exec"
	"regexp"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"
)

// A wording is one way in which the command words a kind of hint.
type wording struct{ pattern, flags string }

// hintList is written by TestHintList in cmd/s3fence.
//
//go:embed testdata/hints.tsv
var hintList string

var wordings = sync.OnceValue(func() map[string][]wording {
	all := make(map[string][]wording)
	for line := range strings.Lines(hintList) {
		f := append(strings.Split(strings.TrimRight(line, "\r\n"), "\t"), "")
		all[f[0]] = append(all[f[0]], wording{f[1], f[2]})
	}
	return all
})

// hintsOf returns what follows the words in each hint of one kind: the command's own hints,
// and those in a gateway's error messages.
func hintsOf(stderr, kind string) (found []string) {
	before, after := wordings()["(before)"][0].pattern, wordings()["(after)"][0].pattern
	preview := wordings()["(preview)"][0].pattern
	for _, w := range wordings()[kind] {
		re := regexp.MustCompile(`(?m)(?:^s3fence: hint|\. Hint): (?:` + before + ` ?)?` + w.pattern + `(?:` + after + `)?(?:` + preview + `)?(?:, (?:run: )?(.*))?$`)
		for _, m := range re.FindAllStringSubmatch(stderr, -1) {
			found = append(found, m[1])
		}
	}
	return found
}

// hint [-until PATTERN] [-exit CODE] KIND runs the last command's hint of that kind exactly as printed.
// There must be only one such hint, and it must exit with CODE (default 0).
// $JOB takes the place of CMD, and $BUILD that of N.
func hint(ts *testscript.TestScript, neg bool, args []string) {
	want, until := 0, ""
	if len(args) > 2 && args[0] == "-until" {
		until, args = args[1], args[2:]
	}
	if len(args) == 3 && args[0] == "-exit" {
		n, err := strconv.Atoi(args[1])
		ts.Check(err)
		want, args = n, args[2:]
	}
	if neg || len(args) != 1 {
		ts.Fatalf("usage: hint [-until PATTERN] [-exit CODE] KIND")
	}
	stderr := hinted(ts)
	found := hintsOf(stderr, args[0])
	if len(found) != 1 || !strings.HasPrefix(found[0], "s3fence ") {
		ts.Fatalf("%d hints of the kind %s that are a command in:\n%s", len(found), args[0], stderr)
	}
	found[0] = withJob(found[0], ts.Getenv("JOB"))
	found[0] = strings.Replace(found[0], "--number N ", "--number "+ts.Getenv("BUILD")+" ", 1)
	argv := []string{"bash", "-c", found[0]}
	if runtime.GOOS == "windows" {
		ts.Check(os.WriteFile(ts.MkAbs("hint.bat"), []byte("@"+found[0]+"\r\n"), 0o600))
		argv = []string{"cmd", "/c", "hint.bat"}
	}
	if until != "" {
		argv = stoppedAt(until, "bash", "-c", "exec "+found[0])
	}
	got := 0
	err := ts.Exec(argv[0], argv[1:]...)
	if exit := new(exec.ExitError); errors.As(err, &exit) {
		got, err = exit.ExitCode(), nil
	}
	ts.Check(err)
	if got != want {
		ts.Fatalf("%s\nexits with %d, want %d", found[0], got, want)
	}
}

var threeHints = regexp.MustCompile(`(?m)(^(s3fence: )?hint: .*\n){3}`)

// checkTwoHints fails if an error in the output of a command has more than two hints. status is exempt, because it
// prints the problems between its hints to standard output.
func checkTwoHints(fatalf func(string, ...any), args []string, stderr string) {
	if !slices.Contains(args, "status") && threeHints.MatchString(stderr) {
		fatalf("an error has more than two hints:\n%s", stderr)
	}
}

// withJob puts a job's command line where a hint has CMD.
func withJob(hint, job string) string {
	return regexp.MustCompile(`(?m) -- CMD$`).ReplaceAllLiteralString(hint, " -- "+job)
}

// hinted is the standard error that contains the hints. It comes from the last program, or
// from an earlier one if "hints" saved it so that each hint can be tried.
func hinted(ts *testscript.TestScript) string {
	if kept := ts.Getenv(keptHints); kept != "" {
		return kept
	}
	return ts.ReadFile("stderr")
}

const keptHints = "HINTS"

// hints saves the last command's hints, so that more than one can be run. hints - discards
// them.
func hints(ts *testscript.TestScript, neg bool, args []string) {
	switch {
	case neg || len(args) > 1:
		ts.Fatalf("usage: hints, or hints -")
	case len(args) == 1:
		ts.Setenv(keptHints, "")
	default:
		ts.Setenv(keptHints, ts.ReadFile("stderr"))
	}
}

// advice KIND checks that the last command printed that advice, which is not a command. The
// next lines of the script follow the advice.
func adviceGiven(ts *testscript.TestScript, neg bool, args []string) {
	if len(args) != 1 {
		ts.Fatalf("usage: advice KIND")
	}
	found := hintsOf(hinted(ts), args[0])
	if neg != (len(found) == 0) || len(found) > 0 && strings.HasPrefix(found[0], "s3fence ") && wordings()[args[0]][0].flags == "" {
		ts.Fatalf("advice of the kind %s: %q in:\n%s", args[0], found, hinted(ts))
	}
}

// first KIND checks that the last command's first hint is of that kind.
func firstHint(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 1 {
		ts.Fatalf("usage: first KIND")
	}
	if hintsOf(regexp.MustCompile(`(?m)^s3fence: hint: .*`).FindString(hinted(ts)), args[0]) == nil {
		ts.Fatalf("the first hint is not of the kind %s in:\n%s", args[0], hinted(ts))
	}
}

// runHint runs the only hint of a kind as printed, and returns the result.
func runHint(t *testing.T, kind, stderr, stdin string, env ...string) (exitCode int, stdout, said string) {
	t.Helper()
	found := hintsOf(stderr, kind)
	if len(found) != 1 || !strings.HasPrefix(found[0], "s3fence ") {
		t.Fatalf("%d hints of the kind %s that are a command in:\n%s", len(found), kind, stderr)
	}
	cmd := exec.CommandContext(t.Context(), "bash", "-c", found[0])
	cmd.Env = append(os.Environ(), env...)
	cmd.Stdin = strings.NewReader(stdin)
	var out, errs strings.Builder
	cmd.Stdout, cmd.Stderr = &out, &errs
	err := cmd.Run()
	t.Logf("%s\n%s%s", found[0], &out, &errs)
	if err != nil && !errors.As(err, new(*exec.ExitError)) {
		t.Fatal(err)
	}
	return cmd.ProcessState.ExitCode(), out.String(), errs.String()
}

// followAdvice checks that the advice was printed.
func followAdvice(t *testing.T, kind, stderr string) {
	t.Helper()
	if found := hintsOf(stderr, kind); len(found) != 1 || strings.HasPrefix(found[0], "s3fence ") {
		t.Fatalf("advice of the kind %s: %q in:\n%s", kind, found, stderr)
	}
}

// hasHint checks that a hint begins with a sentence, which is a regular expression.
func hasHint(t *testing.T, sentence, stderr string) {
	t.Helper()
	if !regexp.MustCompile(`[hH]int: ` + sentence).MatchString(stderr) {
		t.Fatalf("no hint %q in:\n%s", sentence, stderr)
	}
}
