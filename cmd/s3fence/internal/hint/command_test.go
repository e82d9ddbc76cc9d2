package hint

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/s3fence/s3fence/cmd/s3fence/internal/traits"
	"github.com/s3fence/s3fence/internal/base/advice"
	"github.com/s3fence/s3fence/internal/engine"
)

var update = flag.Bool("update", false, "rewrite hints.tsv")

// The end-to-end tests recognise a hint by its words, which they read from hints.tsv: the kind,
// a regular expression, and the flags that the hint names if it has no command.
func TestHintList(t *testing.T) {
	const name, anything = "../../../../dev/e2e/testdata/hints.tsv", "\x00"
	open := strings.NewReplacer(anything, `\S+`, "0000000000000000", "[0-9a-f]{16}", "1ns", "[0-9a-z.]+", "1234567", `[0-9.]+`)
	var lines []string
	add := func(kind engine.CureKind, words string) {
		lines = append(lines, strings.TrimSpace(fmt.Sprintf("%s\t%s\t%s", kind, open.Replace(regexp.QuoteMeta(words)), advice.Of(kind).Flags))+"\n")
	}
	add("(before)", insideRun)
	add("(after)", sameBytes)
	add("(preview)", previewWords)
	for _, kind := range advice.Kinds() {
		c := engine.Cure{Kind: kind, URL: anything, Root: anything, Scope: anything, Table: anything, Region: anything, TTL: time.Nanosecond}
		c.Fence = engine.Fence{Number: 1234567, Sequence: 1}
		add(kind, wordsOf(c))
	}
	slices.Sort(lines)
	want := strings.Join(lines, "")
	if *update {
		if err := os.WriteFile(name, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if got, err := os.ReadFile(name); err != nil || string(got) != want {
		t.Errorf("%s is out of date (%v): go test ./cmd/s3fence/internal/hint -run TestHintList -update", name, err)
	}
}

// The end-to-end tests run every kind of hint as printed, or follow it if it has no command.
func TestEveryHintIsRun(t *testing.T) {
	t.Parallel()
	run := runByName(t)
	for _, kind := range advice.Kinds() {
		if !run[kind].command && (!run[kind].advice || commands[kind] != nil) {
			t.Errorf("no test runs or follows the hint %s", kind)
		}
		delete(run, kind)
	}
	for kind := range run {
		t.Errorf("a test names the hint %s, which is no kind", kind)
	}
}

// A use says how the end-to-end tests use a kind of hint.
type use struct{ command, advice bool }

// runByName returns the kinds that the end-to-end tests name. Scripts use hint KIND or advice KIND, and other tests
// use runHint(t, "KIND", ...).
func runByName(t *testing.T) map[engine.CureKind]use {
	t.Helper()
	run := make(map[engine.CureKind]use)
	scripts, err := filepath.Glob("../../../../dev/e2e/testdata/*/*.txtar")
	if err != nil {
		t.Fatal(err)
	}
	tests, err := filepath.Glob("../../../../dev/e2e/*_test.go")
	if err != nil {
		t.Fatal(err)
	}
	inScript := regexp.MustCompile(`(?m)^(?:\[\w+] )?(hint(?: -until \S+)?(?: -exit \d+)?|advice) (\S+)$`)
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
			u := run[engine.CureKind(m[2])]
			if strings.HasPrefix(m[1], "hint") || m[1] == "runHint" {
				u.command = true
			} else {
				u.advice = true
			}
			run[engine.CureKind(m[2])] = u
		}
	}
	return run
}

func TestPolicyForAGatewaysClient(t *testing.T) {
	for want, c := range map[string]engine.Cure{
		"run: s3fence policy --scope s3://b/p/ --role writer --issuer dynamodb://TABLE":    {Scope: "s3://b/p/", Table: "dynamodb://TABLE"},
		"run: s3fence policy --role writer --kms-key K with the flags of the scope's init": {Scope: "reports", KMSKey: "K"},
	} {
		c.Kind = engine.CurePolicy
		if got := ForClient(c); !strings.HasSuffix(got, want) {
			t.Errorf("got %s, want %s", got, want)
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
		{[]string{"put", "--scope", "s", "a file", "s3://b/k"}, aboutToken, `s, run: s3fence put --add 'a file' s3://b/k`},
		{[]string{"--json", "put", "--scope=s", "-r", "--", "-x", "s3://b/k"}, aboutToken, `s, run: s3fence --json put --add -r -- -x s3://b/k`},
		{[]string{"put", "--content-type", "--scope", "--token=t", "x", "s3://b/\u202ek\n'"}, aboutToken, `s, run: s3fence put --add --content-type --scope x $'s3://b/\342\200\256k\n\''`},
		{[]string{"token", "issue", "--local", "d", "--scope", "s"}, nil, `s, run: s3fence token issue --add --local d --scope s`},
		{[]string{"run", "--scope", "s", "cmd", "--scope", "x"}, aboutToken, `s, run: s3fence run --add -- CMD`},
		{[]string{"run", "--scope", "s", "--", "cmd", "--scope", "x"}, aboutToken, `s, run: s3fence run --add -- CMD`},
		{[]string{"sync", "--dry-run=false", "d", "s3://b"}, []string{"dryrun"}, `s, run: s3fence sync --add d s3://b`},
		{[]string{"sync", "--dry-run", "d", "s3://b"}, []string{"dryrun"}, `s, run: s3fence sync --dryrun --add d s3://b`},
		{[]string{"put", "--from-command", "s3://b/k", "--", "pg_dump", "postgres://u:secret@h/db"}, nil,
			`s, run: s3fence put --add --from-command s3://b/k -- CMD`},
		{[]string{"put", "--endpoint-url=http://u:secret@h:9000", "--from-command", "s3://b/k", "--", "sh", "-c", "dump postgres://u:sec@ret@h/db?x=a:b@c http://h:1/a@b"}, nil,
			`s, run: s3fence put --add --endpoint-url=http://h:9000 --from-command s3://b/k -- CMD`},
		{[]string{"put", "postgres://u:se/c@ret@h/db?x=a b", "s3://b/k"}, nil,
			`s, run: s3fence put --add 'postgres://h/db?...' s3://b/k`},
		{[]string{"-q", "put", "x", "s3://b/k"}, []string{"quiet"}, `s, run: s3fence put --add x s3://b/k`},
		{[]string{"put", "-qr", "x", "s3://b/k"}, []string{"quiet"}, `s, run: s3fence put --add -r x s3://b/k`},
		{[]string{"put", "-rq=true", "x", "s3://b/k"}, []string{"quiet"}, `s, run: s3fence put --add -r x s3://b/k`},
		{[]string{"put", "-qr=false", "x", "s3://b/k"}, nil, `s, run: s3fence put --add -q -r=false x s3://b/k`},
		{[]string{"run", "-q", "cmd", "-qr"}, []string{"quiet"}, `s, run: s3fence run --add -- CMD`},
		{[]string{"put", "x", "s3://b/a!b"}, nil, `s, run: s3fence put --add x 's3://b/a!b'`},
	} {
		c, rest, err := someCommands().Find(tt.args)
		if err != nil {
			t.Fatal(err)
		}
		if err := c.ParseFlags(rest); err != nil {
			t.Fatal(err)
		}
		cmd := Command{Cobra: c, Args: tt.args, TraitsOf: func(c *cobra.Command) traits.Command {
			if c.Name() == "run" {
				return traits.Command{Hosts: traits.Child}
			}
			return traits.Command{}
		}}
		cmd.Traits = cmd.TraitsOf(c)
		if got := cmd.render("s", cmd.rerun(tt.drop, "--add")); got != tt.want {
			t.Errorf("%q:\n%s, want\n%s", tt.args, got, tt.want)
		}
	}
}

// someCommands returns some of the program's commands and flags.
func someCommands() *cobra.Command {
	root := &cobra.Command{Use: "s3fence"}
	root.PersistentFlags().Bool("add", false, "")
	root.PersistentFlags().Bool("json", false, "")
	root.PersistentFlags().BoolP("quiet", "q", false, "")
	for _, name := range []string{"scope", "token", "local", "endpoint-url"} {
		root.PersistentFlags().String(name, "", "")
	}
	put, run, sync, token := &cobra.Command{Use: "put"}, &cobra.Command{Use: "run"}, &cobra.Command{Use: "sync"}, &cobra.Command{Use: "token"}
	put.Flags().BoolP("recursive", "r", false, "")
	put.Flags().Bool("from-command", false, "")
	put.Flags().String("content-type", "", "")
	run.Flags().SetInterspersed(false)
	sync.Flags().Bool("dryrun", false, "")
	sync.Flags().SetNormalizeFunc(func(_ *pflag.FlagSet, name string) pflag.NormalizedName {
		return pflag.NormalizedName(strings.Replace(name, "dry-run", "dryrun", 1))
	})
	token.AddCommand(&cobra.Command{Use: "issue"})
	root.AddCommand(put, run, sync, token)
	return root
}

// Two values of one flag would be a usage error.
func TestAnotherCommandReplacesACommonFlag(t *testing.T) {
	t.Parallel()
	root := &cobra.Command{Use: "s3fence"}
	root.PersistentFlags().String("issuer", "", "")
	root.PersistentFlags().String("region", "", "")
	args := []string{"--issuer", "dynamodb://t", "--region", "r"}
	if err := root.ParseFlags(args); err != nil {
		t.Fatal(err)
	}
	got := Command{Cobra: root, Args: args}.other("policy", "--issuer", "s3://b")
	if want := "policy --region r --issuer s3://b"; strings.Join(got, " ") != want {
		t.Errorf("got %q, want %s", got, want)
	}
}
