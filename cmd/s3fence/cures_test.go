package main

import (
	"errors"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/rogpeppe/go-internal/testscript"
	"github.com/spf13/pflag"

	"github.com/s3fence/s3fence/guard"
)

// afterwards is what the hint scripts call the command that follows an adoption.
const afterwards = "then"

// hintsOf returns what follows the words in each hint of one kind: the command's own hints,
// and those in a gateway's error messages.
func hintsOf(stderr, kind string) (found []string) {
	const any = "\x00"
	var words []string
	if kind == afterwards {
		words = append(words, thenWords, thenCompare)
	}
	if kind == string(guard.CureAdopt) {
		words = append(words, adoptAll)
	}
	if r, ok := remedies[guard.CureKind(kind)]; ok {
		words = append(words, r.words)
		if r.words == "" {
			c := guard.Cure{Kind: guard.CureKind(kind), URL: any, Root: any, Scope: any, Table: any, Region: any, TTL: time.Nanosecond}
			words[len(words)-1] = c.String()
			c.Fence = guard.Fence{Number: 1234567, Sequence: 1} // the text differs in one case
			words = append(words, c.String())
		}
	}
	for i, w := range words {
		if slices.Contains(words[:i], strings.ReplaceAll(w, "1234567", "0")) {
			continue // it names no fence
		}
		pattern := strings.NewReplacer(any, `\S+`, "0000000000000000", "[0-9a-f]{16}", "1ns", "[0-9a-z.]+", "1234567", `[0-9.]+`).Replace(regexp.QuoteMeta(w))
		re := regexp.MustCompile(`(?m)(?:^s3fence: hint|\. Hint): (?:` + insideRun + `)?` + pattern + `(?:` + regexp.QuoteMeta(sameBytes) + `)?(?:: (.*))?$`)
		for _, m := range re.FindAllStringSubmatch(stderr, -1) {
			found = append(found, m[1])
		}
	}
	return found
}

// hint [-exit CODE] KIND runs the last command's hint of that kind exactly as printed.
// There must be only one such hint, and it must exit with CODE (default 0). KIND may be
// "then", the command that follows an adoption.
func hint(ts *testscript.TestScript, neg bool, args []string) {
	want := 0
	if len(args) == 3 && args[0] == "-exit" {
		n, err := strconv.Atoi(args[1])
		ts.Check(err)
		want, args = n, args[2:]
	}
	if neg || len(args) != 1 {
		ts.Fatalf("usage: hint [-exit CODE] KIND")
	}
	stderr := hinted(ts)
	found := hintsOf(stderr, args[0])
	if len(found) != 1 || !strings.HasPrefix(found[0], "s3fence ") {
		ts.Fatalf("%d hints of the kind %s that are a command in:\n%s", len(found), args[0], stderr)
	}
	got := 0
	err := ts.Exec("bash", "-c", found[0])
	if exit := new(exec.ExitError); errors.As(err, &exit) {
		got, err = exit.ExitCode(), nil
	}
	ts.Check(err)
	if got != want {
		ts.Fatalf("%s\nexits with %d, want %d", found[0], got, want)
	}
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
	if neg != (len(found) == 0) || len(found) > 0 && strings.HasPrefix(found[0], "s3fence ") && remedies[guard.CureKind(args[0])].flags == "" {
		ts.Fatalf("advice of the kind %s: %q in:\n%s", args[0], found, hinted(ts))
	}
}

// Tests run every hint as printed and follow every piece of advice. Scripts use hint KIND
// or advice KIND, and other tests use runHint(t, "KIND", ...).
func TestEveryHintIsRun(t *testing.T) {
	run := make(map[string]bool)
	scripts, err := filepath.Glob("testdata/*/*.txtar")
	if err != nil {
		t.Fatal(err)
	}
	tests, err := filepath.Glob("*_test.go")
	if err != nil {
		t.Fatal(err)
	}
	inScript := regexp.MustCompile(`(?m)^(hint(?: -exit \d+)?|advice) (\S+)$`)
	inTest := regexp.MustCompile(`(runHint|followAdvice)\(t, "([a-z-]+)"`)
	for _, name := range append(scripts, tests...) {
		b, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		re := inScript
		if strings.HasSuffix(name, ".go") {
			re = inTest
		}
		for _, m := range re.FindAllStringSubmatch(string(b), -1) {
			what := "advice"
			if strings.HasPrefix(m[1], "hint") || m[1] == "runHint" {
				what = "command"
			}
			run[what+" "+m[2]] = true
		}
	}
	for kind, r := range remedies {
		if r.command != nil && !run["command "+string(kind)] {
			t.Errorf("no test runs the hint %s", kind)
		}
		if r.command == nil && !run["advice "+string(kind)] {
			t.Errorf("no test follows the advice %s", kind)
		}
		if r.words == "" && !slices.Contains(guard.CureKinds(), kind) {
			t.Errorf("%s has no words", kind)
		}
	}
	if !run["command "+afterwards] {
		t.Error("no test runs what follows an adoption")
	}
	for _, kind := range guard.CureKinds() {
		if _, ok := remedies[kind]; !ok {
			t.Errorf("%s has no remedy", kind)
		}
	}
}

// A hint preserves the command line, except for the parts that it replaces.
func TestAgain(t *testing.T) {
	for _, tt := range []struct {
		args []string
		drop []string
		want string
	}{
		{[]string{"put", "--scope", "s", "a file", "s3://b/k"}, aboutToken, `s: s3fence put --add 'a file' s3://b/k`},
		{[]string{"--json", "put", "--scope=s", "-r", "--", "-x", "s3://b/k"}, aboutToken, `s: s3fence --json put --add -r -- -x s3://b/k`},
		{[]string{"put", "--content-type", "--scope", "--token=t", "x", "s3://b/\u202ek\n'"}, aboutToken, `s: s3fence put --add --content-type --scope x $'s3://b/\u202ek\n\''`},
		{[]string{"token", "issue", "--local", "d", "--scope", "s"}, nil, `s: s3fence token issue --add --local d --scope s`},
		{[]string{"run", "--scope", "s", "cmd", "--scope", "x"}, aboutToken, `s: s3fence run --add cmd --scope x`},
		{[]string{"run", "--scope", "s", "--", "cmd", "--scope", "x"}, aboutToken, `s: s3fence run --add -- cmd --scope x`},
		{[]string{"sync", "--dry-run", "d", "s3://b"}, []string{"dryrun"}, `s: s3fence sync --add d s3://b`},
		{[]string{"put", "--from-command", "s3://b/k", "--", "pg_dump", "postgres://u:secret@h/db"}, nil,
			`s: s3fence put --add --from-command s3://b/k -- pg_dump postgres://u:xxxxx@h/db`},
		{[]string{"put", "--endpoint-url=http://u:secret@h:9000", "--from-command", "s3://b/k", "--", "sh", "-c", "dump postgres://u:sec@ret@h/db?x=a:b@c http://h:1/a@b"}, nil,
			`s: s3fence put --add '--endpoint-url=http://u:xxxxx@h:9000' --from-command s3://b/k -- sh -c 'dump postgres://u:xxxxx@h/db?x=a:b@c http://h:1/a@b'`},
		{[]string{"put", "x", "s3://b/a!b"}, nil, `s: s3fence put --add x 's3://b/a!b'`},
	} {
		a := &app{args: tt.args, getenv: func(string) string { return "" }}
		root := newRootCommand(a)
		c, rest, err := root.Find(tt.args)
		if err != nil {
			t.Fatal(err)
		}
		if err := c.ParseFlags(rest); err != nil {
			t.Fatal(err)
		}
		a.cmd = c
		if got := command("s", here{a: a}.again(tt.drop, "--add")); got != tt.want {
			t.Errorf("%q:\n%s, want\n%s", tt.args, got, tt.want)
		}
	}
	// arguments relies on this: a short flag with a value would need another case.
	root := newRootCommand(&app{})
	for _, c := range append(root.Commands(), root) {
		c.Flags().VisitAll(func(f *pflag.Flag) {
			if f.Shorthand != "" && f.NoOptDefVal == "" {
				t.Errorf("%s: -%s takes a value", c.Name(), f.Shorthand)
			}
		})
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

// The library's messages mention none of this program's flags or commands, because other
// programs use the library too.
func TestLibraryNamesNoCommand(t *testing.T) {
	names := "help|completion"
	for _, c := range newRootCommand(&app{}).Commands() {
		names += "|" + c.Name()
	}
	ours := regexp.MustCompile(`(?:^|[\s("':])--[a-z]|\bs3fence (?:` + names + `)\b`)
	except := map[string]string{
		"transfer/rules.go":      "the text of a rule is in the files of --resume",
		"guard/state/options.go": "the names of options in the files of --resume",
		"localstack/servers":     "other programs' flags",
	}
	for _, room := range []string{"gateway", "guard", "issuer", "s3store", "transfer", "worker", "localstack"} {
		err := filepath.WalkDir(filepath.Join("..", "..", room), func(path string, _ fs.DirEntry, err error) error {
			name := strings.TrimPrefix(filepath.ToSlash(path), "../../")
			if err != nil || !strings.HasSuffix(name, ".go") || strings.HasSuffix(name, "_test.go") {
				return err
			}
			for e := range except {
				if strings.HasPrefix(name, e) {
					return nil
				}
			}
			f, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
			if err != nil {
				return err
			}
			ast.Inspect(f, func(n ast.Node) bool {
				if lit, ok := n.(*ast.BasicLit); ok && lit.Kind == token.STRING && ours.MatchString(lit.Value) && lit.Value != `"--x-s3"` && lit.Value != `"--xa-s3"` { // the end of a bucket's name
					t.Errorf("%s: %s", name, lit.Value)
				}
				return true
			})
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
	}
}
