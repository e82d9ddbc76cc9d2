package handlers

import (
	"encoding/json"
	"flag"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"sync"
	"testing"

	"github.com/s3fence/s3fence/internal/testhelp/faulty"
	"github.com/s3fence/s3fence/internal/testhelp/installed"
	"github.com/s3fence/s3fence/internal/testhelp/lambdaapi"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
)

var benchmark = flag.Bool("handlers.bench", false, "measure the CPU time, memory and cold start of the Python converter")

const pythonConvert = "worker_convert.handler"

var buildingLayer sync.Once

// pythonWithLayer returns the command of a Python that has the modules worker_*, and a layer that was built with the
// guide's commands.
func pythonWithLayer(t *testing.T) []string {
	dir := filepath.Join(scratch, "task")
	buildingLayer.Do(func() {
		check(t, os.Mkdir(dir, 0o700))
		modules := map[string]string{
			"printed_convert.py":   program(t, "named/convert.py"),
			"printed_bus.py":       busConverter(t),
			"worker_powertools.py": program(t, "worker_powertools.py"),
			"printed_outputs.py":   program(t, "named/outputs.py"),
			"worker_convert.py":    program(t, "worker_convert.py"),
			"worker_benchmark.py":  program(t, "worker_benchmark.py"),
			"worker_readme.py": "import os, urllib.parse, boto3, s3fence\nconvert = bytes.upper\n" +
				strings.NewReplacer(`"s3://bucket"`, `"s3://" + os.environ["BUCKET"]`, `"bucket", Key`, `os.environ["BUCKET"], Key`).
					Replace(program(t, "named/short.py")),
			"worker_messages.py": "import os\nname = os.environ['BUCKET']\nos.environ['S3FENCE_ISSUER'] = 'dynamodb://' + name\n" +
				strings.ReplaceAll(program(t, "named/messages.py"), `"messages"`, "name"),
		}
		maps.Copy(modules, guideModules(t))
		for name, text := range modules {
			check(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
		}
		source, err := filepath.Abs("../../python")
		check(t, err)
		script := strings.NewReplacer("./python", `--no-build-isolation "$SOURCE"`, "pip ", `"$PYTHON" -m pip `, "python -m", `"$PYTHON" -m`).
			Replace(example(t, guidePage, "pip wheel"))
		if runtime.GOARCH == "arm64" {
			script = strings.NewReplacer("amd64", "arm64", "x86_64", "aarch64").Replace(script)
		}
		cmd := exec.Command("sh", "-ec", "umask 077\n"+script+`"$PYTHON" -m zipfile -e layer.zip layer; chmod +x layer/python/bin/s3fence`)
		cmd.Dir = dir
		cmd.Env = append(os.Environ(), "TMPDIR="+dir, "SOURCE="+source, "PYTHON="+installed.Client(t, "pytest"),
			"PIP_NO_INDEX=1", "PIP_DISABLE_PIP_VERSION_CHECK=1", "PYTHONDONTWRITEBYTECODE=1")
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%v:\n%s", err, out)
		}
	})
	return []string{"env", "PYTHONPATH=" + dir + ":" + dir + "/layer/python", installed.Client(t, "awslambdaric")}
}

var goOnly = regexp.MustCompile(`Options|Worker\.[A-Z]|(job|worker|issuer|guard)\.[A-Z]|python-worker|: --[a-z]|--exclusive`)

// wantPythonTerms checks that text has these words, and names nothing that a Python handler lacks.
func wantPythonTerms(t *testing.T, text string, words ...string) {
	t.Helper()
	if term := goOnly.FindString(text); term != "" {
		t.Errorf("Python has no %q: %s", term, text)
	}
	for _, word := range words {
		if !strings.Contains(text, word) {
			t.Errorf("%q is missing from %s", word, text)
		}
	}
}

// raises returns the message of a Python handler's exception, which must have these words.
func (f instance) raises(event string, words ...string) string {
	f.t.Helper()
	var exception struct{ ErrorMessage string }
	check(f.t, json.Unmarshal([]byte(strings.TrimPrefix(f.fails(event), "error ")), &exception))
	f.t.Log(exception.ErrorMessage)
	wantPythonTerms(f.t, exception.ErrorMessage, words...)
	return exception.ErrorMessage
}

func TestGoAndPythonShareAScope(t *testing.T) {
	t.Parallel()
	a := newAccount(t).setUpConvert()
	f := []instance{a.instance("convert"), a.instance(pythonConvert)}
	for n, one := range f {
		other := f[1-n]
		name := fmt.Sprint(n)
		e := a.upload("in/"+name, "first")
		one.succeeds(e)
		other.succeeds(e)
		if writes := a.writesOf("out/" + name); writes != 1 {
			t.Errorf("one event has caused %d writes", writes)
		}
		resume := one.pausedAt(a.s3.Hold(putOf("out/"+name)), a.upload("in/"+name, "older"))
		other.succeeds(a.upload("in/"+name, "newer"))
		a.wantSuccess(resume())
		a.wantIn("out/"+name, "NEWER")
	}
}

// A scope whose counter is in its bucket needs no DynamoDB, and records no events.
func TestPythonWithItemsInTheBucket(t *testing.T) {
	t.Parallel()
	a := newAccount(t).setUp("s3fence init --workers --scope s3://bucket/out/ --issuer s3://bucket")
	e := a.upload("in/a", "one")
	a.instance("worker_converter.handler").succeeds(e)
	a.instance("guide converter").succeeds(a.upload("in/b", "two"))
	a.instance("worker_moved.handler").raises(e, "keeps its counter in a bucket")
	a.wantOutput("two uploads", map[string]string{"out/a": "ONE", "out/b": "TWO"})
	if sent := a.tables.Requests(); len(sent) > 0 {
		t.Errorf("the functions have sent %d requests to DynamoDB", len(sent))
	}
}

func TestShortNamedConverter(t *testing.T) {
	t.Parallel()
	a := newAccount(t).setUpConvert()
	f := a.instance("worker_readme.handler")
	e := a.upload("in/a b", "second")
	for n, body := range []string{e, e, a.created("out/a b", "")} {
		f.succeeds(lambdaapi.Message(fmt.Sprint(n), body))
	}
	a.wantIn("out/a b", "SECOND")
	if writes := a.writesOf("out/a b") + a.writesOf("out/out/a b"); writes != 1 {
		t.Errorf("one current upload has caused %d writes", writes)
	}

	resume := f.pausedAt(a.s3.Hold(putOf("out/b")), lambdaapi.Message("older", a.upload("in/b", "older")))
	a.instance("worker_readme.handler").succeeds(lambdaapi.Message("newer", a.upload("in/b", "newer")))
	a.wantSuccess(resume())
	a.wantIn("out/b", "NEWER")
}

// The commands in the hints work without the function's environment, and the same process then succeeds.
func TestPythonHints(t *testing.T) {
	t.Parallel()
	a := newAccount(t)
	serverstest.KeepVersions(t, a.minio, a.bucket)
	a.tables = faulty.Proxy(t, serverstest.Dynalite(t, nil).URL)
	paste := func(message, command string) string {
		return a.shell(regexp.MustCompile(command).FindString(message))
	}
	f := a.instance(pythonConvert, "S3FENCE_ISSUER=dynamodb://tokens")
	e := a.upload("in/a", "one")
	f.raises(e, "S3FENCE_ISSUER")
	a.shell("s3fence init --issuer dynamodb://tokens") // creates only the table
	noCounter := f.raises(e)
	if !regexp.MustCompile(`\A.*\n.*s3fence init.*\n.*S3FENCE_ISSUER`).MatchString(noCounter) {
		t.Error("the first hint must create the scope")
	}
	paste(strings.Replace(noCounter, "/PREFIX/", "/out/", 1), `s3fence init .*`)
	f.succeeds(e)

	for _, rule := range []string{"HEAD prefix=out/ times=all status=403", "PUT prefix=out/ times=all status=403"} {
		denied, err := a.s3.AddText(rule)
		check(t, err)
		if policy := paste(f.raises(a.upload("in/a", "two")), `s3fence policy .*`); !strings.Contains(policy, "table/tokens") {
			t.Errorf("the hint's policy is %q", policy)
		}
		denied[0].Remove()
	}
	wantPythonTerms(t, f.Log())

	for setting, want := range map[string]string{
		"AWS_ENDPOINT_URL_DYNAMODB=" + a.s3.URL():      "AWS_ENDPOINT_URL_DYNAMODB",
		"AWS_ENDPOINT_URL_DYNAMODB=http://127.0.0.1:1": "AWS_ENDPOINT_URL_DYNAMODB",
		"AWS_ENDPOINT_URL=" + a.minio.URL:              "s3fence doctor",
	} {
		t.Log(setting)
		a.instance(pythonConvert, "S3FENCE_ISSUER=dynamodb://tokens", setting).raises(a.upload("in/b", "data"), want)
	}
}

func TestPythonBenchmark(t *testing.T) {
	if !*benchmark {
		t.Skip("it only measures: pass -handlers.bench")
	}
	a := newAccount(t).setUpConvert()
	args := append(pythonWithLayer(t), "-m", "worker_benchmark")
	cmd := exec.CommandContext(t.Context(), args[0], args[1:]...)
	release := installed.Release(t)
	layer := t.TempDir()
	check(t, os.CopyFS(layer, os.DirFS(filepath.Join(release, "python/src"))))
	check(t, os.Mkdir(filepath.Join(layer, "bin"), 0o700))
	check(t, os.Symlink(filepath.Join(release, "s3fence"), filepath.Join(layer, "bin/s3fence")))
	cmd.Env = append(a.environ(), "RELEASE_LAYER="+layer)
	cmd.Stdout = t.Output()
	cmd.Stderr = cmd.Stdout
	check(t, cmd.Run())
}
