package e2e

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"regexp"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/rogpeppe/go-internal/testscript"

	"github.com/s3fence/s3fence/internal/base/scopename"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/internal/testhelp/testsize"
	"github.com/s3fence/s3fence/localstack"
)

// TestScripts runs the scripts that need no server, each in a folder of its own.
func TestScripts(t *testing.T) {
	t.Parallel()
	if !testsize.Quick() {
		runScripts(t, "testdata/script", nil)
		return
	}
	p := scriptParams(nil)
	for _, name := range quickScripts {
		p.Files = append(p.Files, "testdata/script/"+name+".txtar")
	}
	testscript.Run(t, p)
}

// quickScripts are the scripts of ./test quick: about one for each command.
var quickScripts = []string{
	"adopt", "audit", "claim", "cp", "demo", "get", "get_many", "lease_break", "leave_one_prefix", "ls", "no_shell", "policy",
	"publish", "put", "put_many", "put_stdin", "reconcile", "rm", "run", "run_guard", "serve", "sync", "sync_down", "token", "url",
}

func runScripts(t *testing.T, dir string, env map[string]string) {
	t.Helper()
	p := scriptParams(env)
	p.Dir = dir
	testscript.Run(t, p)
}

func scriptParams(env map[string]string) testscript.Params {
	watchSources()
	return testscript.Params{
		RequireExplicitExec: true,
		RequireUniqueNames:  true,
		Setup: func(e *testscript.Env) error {
			for _, kv := range os.Environ() { // the user's settings must not matter
				switch k, v, _ := strings.Cut(kv, "="); {
				case strings.HasPrefix(k, "AWS_") || strings.HasPrefix(k, "S3FENCE_"):
					e.Setenv(k, "")
				case runtime.GOOS == "windows" && k != "" && e.Getenv(k) == "": // programs need many, such as ComSpec
					e.Setenv(k, v)
				}
			}
			e.Setenv("GOGC", os.Getenv("GOGC")) // ./test says why
			e.Setenv("AWS_CONFIG_FILE", "nofile")
			e.Setenv("AWS_SHARED_CREDENTIALS_FILE", "nofile")
			e.Setenv("AWS_EC2_METADATA_DISABLED", "true")
			for k, v := range env {
				e.Setenv(k, v)
			}
			client, err := os.Executable()
			if err != nil {
				return err
			}
			e.Setenv("CLIENT", client)
			return nil
		},
		Cmds: map[string]func(*testscript.TestScript, bool, []string){
			"exits":       exits,
			"keep":        keep,
			"silent":      silent,
			"around":      around,
			"counter":     counter,
			"unconverted": unconverted,
			"hint":        hint,
			"hints":       hints,
			"first":       firstHint,
			"advice":      adviceGiven,
		},
	}
}

// stoppedAt returns a command line that runs argv, and stops it once its standard error matches the pattern.
func stoppedAt(pattern string, argv ...string) []string {
	const script = `pattern=$1; shift; : >said; "$@" 2>said &
		until [[ $(<said) =~ $pattern ]] || ! kill -0 $! 2>/dev/null; do sleep 0.05; done
		kill $!; wait $!; code=$?; cat said >&2; exit $code`
	return append([]string{"bash", "-c", script, "bash", pattern}, argv...)
}

// exits [-until PATTERN] CODE PROGRAM ARG... runs a program and checks its exit code. It also checks that
// s3fence shows no internal name of a scope.
func exits(ts *testscript.TestScript, neg bool, args []string) {
	if len(args) > 3 && args[0] == "-until" {
		args = append([]string{args[2]}, stoppedAt(args[1], args[3:]...)...)
	}
	if neg || len(args) < 2 {
		ts.Fatalf("usage: exits [-until PATTERN] CODE PROGRAM ARG...")
	}
	want, err := strconv.Atoi(args[0])
	ts.Check(err)
	got := 0
	err = ts.Exec(args[1], args[2:]...)
	var exit *exec.ExitError
	switch {
	case errors.As(err, &exit):
		got = exit.ExitCode()
	case err != nil:
		ts.Fatalf("run %s: %v", args[1], err)
	}
	if got != want {
		ts.Fatalf("exit code %d, want %d", got, want)
	}
	checkTwoHints(ts.Fatalf, args, ts.ReadFile("stderr"))
	if args[1] == "s3fence" && !slices.ContainsFunc(args, func(arg string) bool { return arg == "--json" || arg == "-v" || arg == "cat" }) {
		wantNoInternalName(ts, args)
	}
}

var (
	// internalName matches the name of a URL scope.
	internalName = regexp.MustCompile(`(` + scopename.Reserved + `|` + scopename.Later + `)[\w./-]*\w`)
	// forPrograms matches what has to contain such a name: tokens, fence records and the keys of s3fence's state.
	forPrograms = regexp.MustCompile(`\b[fxr]1:\S+|\.s3fence/\S+`)
)

// wantNoInternalName fails if the last command has printed the name of a URL scope instead of its URL. A name that
// abbreviates its prefix is allowed, unless the command's arguments reveal that prefix.
func wantNoInternalName(ts *testscript.TestScript, args []string) {
	text := forPrograms.ReplaceAllString(ts.ReadFile("stdout")+ts.ReadFile("stderr"), "")
	for _, name := range internalName.FindAllString(text, -1) {
		if url := scopename.Title(name, args...); url != name {
			ts.Fatalf("the output shows %s instead of %s; word the message so that scopename.Show finds the name", name, url)
		}
	}
}

// withoutLocalNote removes the line that a command prints if S3FENCE_LOCAL selects its store.
func withoutLocalNote(output string) string {
	return regexp.MustCompile(`(?m)^s3fence: note: S3FENCE_LOCAL selects .*\n`).ReplaceAllString(output, "")
}

// silent checks that the last program's standard error has nothing but that line.
func silent(ts *testscript.TestScript, neg bool, args []string) {
	if said := withoutLocalNote(ts.ReadFile("stderr")); neg || len(args) > 0 || said != "" {
		ts.Fatalf("silent takes no arguments, and wants an empty standard error: %q", said)
	}
}

// keep NAME puts the last word of the last standard output into $NAME.
func keep(ts *testscript.TestScript, neg bool, args []string) {
	f := strings.Fields(ts.ReadFile("stdout"))
	if neg || len(args) != 1 || len(f) == 0 {
		ts.Fatalf("usage: keep NAME, after a program that printed something")
	}
	value := f[len(f)-1]
	if _, rest, found := strings.Cut(ts.ReadFile("stdout"), `"token_text":"`); found { // a write prints its token only in JSON
		value, _, _ = strings.Cut(rest, `"`)
	}
	ts.Setenv(args[0], value)
}

// around put URL FILE [RECORD] writes an object without the guard, with RECORD as its fence
// record; around rm URL deletes one. In URL, \n and \x1b are Go escapes.
func around(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) < 2 {
		ts.Fatalf("usage: around put URL FILE [RECORD], or around rm URL")
	}
	url, err := strconv.Unquote(`"` + args[1] + `"`)
	ts.Check(err)
	bucket, key, err := parseURL(url)
	ts.Check(err)
	ctx := context.Background()
	var body string
	var metadata map[string]string
	switch args[0] {
	case "put":
		body = ts.ReadFile(args[2])
		if len(args) > 3 {
			metadata = map[string]string{engine.RecordKey: args[3]}
		}
	case "rm":
	default:
		ts.Fatalf("around %s: neither put nor rm", args[0])
	}
	if dir := ts.Getenv("S3FENCE_LOCAL"); dir != "" {
		l, err := localstack.Open(ts.MkAbs(dir), nil)
		ts.Check(err)
		defer l.Close()
		if args[0] == "rm" {
			ts.Check(l.Remove(ctx, bucket, key))
			return
		}
		cond := engine.IfAbsent()
		if o, err := front.Unseal(l.Store(bucket)).Head(ctx, key, engine.HeadOptions{}); err == nil {
			cond = engine.IfMatch(o.ETag)
		}
		_, err = front.Unseal(l.Store(bucket)).Put(ctx, key, engine.PutRequest{
			Condition: cond, Body: engine.Bytes([]byte(body)), Headers: engine.Headers{Metadata: metadata},
		})
		ts.Check(err)
		return
	}
	c := serverstest.S3Client(scriptServer(ts, "AWS_ENDPOINT_URL_S3"))
	if args[0] == "rm" {
		_, err = c.DeleteObject(ctx, &s3.DeleteObjectInput{Bucket: &bucket, Key: &key})
	} else {
		_, err = c.PutObject(ctx, &s3.PutObjectInput{Bucket: &bucket, Key: &key, Body: strings.NewReader(body), Metadata: metadata})
	}
	ts.Check(err)
}
