package e2e

import (
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/s3fence/s3fence/internal/testhelp/installed"
	"github.com/s3fence/s3fence/internal/testhelp/servers"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/internal/testhelp/tier"
	"github.com/s3fence/s3fence/localstack/fencetest"
)

// commandsOf returns the commands of a page, without those of the sections with these titles.
// A line that ends in "; echo $? # N" must exit with N.
func commandsOf(t *testing.T, page string, without ...string) string {
	t.Helper()
	var script strings.Builder
	left := len(without)
	for section := range strings.SplitSeq(readDocs(t, page), "\n## ") {
		if title, _, _ := strings.Cut(section, "\n"); slices.Contains(without, title) {
			left--
			continue
		}
		for _, block := range regexp.MustCompile("(?ms)^```sh\n(.*?)^```").FindAllStringSubmatch(section, -1) {
			script.WriteString(block[1])
		}
	}
	if left > 0 {
		t.Fatalf("%s lacks one of the sections %q", page, without)
	}
	return regexp.MustCompile(`(?m); echo \$\? +# (\d+)$`).ReplaceAllString(script.String(), ` && false || test $$? = $1`)
}

// follow runs a reader's commands in an empty folder, and checks that they print each pattern.
// Every command must succeed. The reader has the AWS CLI.
func follow(t *testing.T, script string, env []string, prints ...string) {
	t.Helper()
	followWithPath(t, filepath.Dir(installed.Client(t, "aws"))+":"+os.Getenv("PATH"), script, env, prints...)
}

// followWithPath is follow for a reader who has only s3fence and the programs on path.
func followWithPath(t *testing.T, path, script string, env []string, prints ...string) {
	t.Helper()
	dir := t.TempDir()
	log, err := os.Create(filepath.Join(t.TempDir(), "output")) // a pipe would wait for MinIO
	if err != nil {
		t.Fatal(err)
	}
	defer log.Close()
	cmd := exec.CommandContext(t.Context(), "sh", "-exc", script)
	cmd.Dir, cmd.Stdout, cmd.Stderr, cmd.SysProcAttr = dir, log, log, &syscall.SysProcAttr{Setpgid: true}
	cmd.Env = append(env, "HOME="+dir, "TMPDIR="+t.TempDir(), "AWS_EC2_METADATA_DISABLED=true",
		"PATH="+filepath.Dir(exe())+":"+path)
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	failed := cmd.Wait()
	_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) // what it left in the background
	out, err := os.ReadFile(log.Name())
	if err != nil || failed != nil {
		t.Fatalf("%v, %v:\n%s", failed, err, out)
	}
	for _, pattern := range prints {
		if !regexp.MustCompile(pattern).Match(out) {
			t.Errorf("nothing matches %s in:\n%s", pattern, out)
		}
	}
}

// withOwnMinIO replaces the build of MinIO with the tests' copy of that version, and its address
// with a free one.
func withOwnMinIO(t *testing.T, script string) string {
	t.Helper()
	serverstest.Require(t, "minio")
	build := "GOBIN=$PWD go install github.com/minio/minio@" + servers.MinIOVersion
	if !strings.Contains(script, build) {
		t.Fatalf("the page lacks %s", build)
	}
	return strings.NewReplacer(build, fmt.Sprintf("ln -s '%s' minio", serverPath(t, "minio")), "127.0.0.1:9000", freeAddress(t),
		"until curl", "until ! kill -0 $! || curl").Replace(script)
}

// serverPath returns the program of a test server, or the Python that has the server.
func serverPath(t *testing.T, name string) string {
	t.Helper()
	var found strings.Builder
	if err := servers.Install(t.Context(), &found, name); err != nil {
		t.Fatal(err)
	}
	return submatch(t, name+`: (.*)\n$`, found.String())
}

func freeAddress(t *testing.T) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	return l.Addr().String()
}

func TestGettingStarted(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	const page = "docs/getting-started.md"
	// The reference's example of a scope with a name goes on where the tutorial ends.
	named := strings.ReplaceAll(commandsOf(t, "docs/reference/exclusive.md"), "s3://bucket", "s3://$BUCKET")
	commands := func(t *testing.T, without string) string { return commandsOf(t, page, without) + named }
	prints := []string{
		`(?s)(1 write through the gateway, 0 refused.*){3}`, // the first run, the takeover, and the named scope
		`refused: stale token 2 `,
		`report.txt -\n.*\d\d:\d\d:\d\d`,
		`(?s)run --scope weekly .*1 write through the gateway`,
	}
	t.Run("MinIO", func(t *testing.T) {
		t.Parallel()
		follow(t, withOwnMinIO(t, commands(t, "On AWS")), nil, prints...)
	})
	t.Run("AWS", func(t *testing.T) {
		t.Parallel()
		var env []string
		for k, v := range serverEnv(serverstest.SharedMinIO(t), serverstest.Dynalite(t, nil)) {
			env = append(env, k+"="+v)
		}
		follow(t, strings.ReplaceAll(commands(t, "On MinIO"), "my-reports", serverstest.Name(t)), env, prints...)
	})
}

const (
	testingPage = "docs/test-your-code.md"
	// namedConverter is a Go worker in a named scope.
	namedConverter = "dev/e2e/testdata/lambda/converter/main.go"
	workerSection  = "Test a Python worker"
)

// refusalsTest has a reader's own tests of the three refusals and of the converter, beside paused_owner.txt.
const refusalsTest = `package main

import (
	"errors"
	"io"
	"strings"
	"testing"

	"github.com/aws/aws-lambda-go/events"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/localstack/fencetest"
	"github.com/s3fence/s3fence/s3store"
	"github.com/s3fence/s3fence/worker"
)

func TestDuplicateEventWritesNothing(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	client, bucket, table := setUp(t)
	fencetest.SharedScope(t, client, table, "convert", "s3://"+bucket+"/out/")
	deliver := worker.New(s3store.New(client, bucket, nil).Guard(nil), table, "convert", nil).S3(handler(client))

	var record events.S3EventRecord
	record.S3.Bucket.Name = bucket
	record.S3.Object = events.S3Object{Key: "in/a", URLDecodedKey: "in/a", Sequencer: "01"}
	for _, input := range []string{"first", "second"} {
		_, err := client.PutObject(ctx, &s3.PutObjectInput{Bucket: &bucket, Key: new("in/a"), Body: strings.NewReader(input)})
		check(t, err)
		check(t, deliver(ctx, events.S3Event{Records: []events.S3EventRecord{record}}))
	}

	out, err := client.GetObject(ctx, &s3.GetObjectInput{Bucket: &bucket, Key: new("out/a")})
	check(t, err)
	defer out.Body.Close()
	if text, err := io.ReadAll(out.Body); string(text) != "FIRST" {
		t.Errorf("the output is %q, %v", text, err)
	}
}

func TestRefusals(t *testing.T) {
	for _, want := range []guard.Reason{guard.ErrStale, guard.ErrReplayed, guard.ErrMissingToken} {
		t.Run(string(want), func(t *testing.T) {
			t.Parallel()
			ctx := t.Context()
			client, bucket, table := setUp(t)
			fencetest.SharedScope(t, client, table, "reports", "s3://"+bucket+"/")
			g := s3store.New(client, bucket, nil).Guard(nil)
			older, err := g.Issue(ctx, table, "reports")
			check(t, err)
			newer, err := g.Issue(ctx, table, "reports")
			check(t, err)
			_, err = g.Put(ctx, newer, "report", guard.Bytes([]byte("good")), nil)
			check(t, err)
			tokens := map[guard.Reason]guard.Token{guard.ErrStale: older, guard.ErrReplayed: newer}
			if _, err = g.Put(ctx, tokens[want], "report", guard.Bytes([]byte("bad")), nil); !errors.Is(err, want) {
				t.Errorf("got %v", err)
			}
		})
	}
}
`

// buildReadersTests compiles a reader's Go tests in a separate module, with the handler of a named worker.
// The module has our requirements, so that nothing needs to be downloaded.
func buildReadersTests(t *testing.T) string {
	t.Helper()
	repository, err := filepath.Abs("../..")
	if err != nil {
		t.Fatal(err)
	}
	const module = "github.com/s3fence/s3fence"
	dir := t.TempDir()
	for name, text := range map[string]string{
		"go.mod": strings.Replace(readDocs(t, "go.mod"), module, "example.com/reader", 1) +
			fmt.Sprintf("require %s v0.0.0\nreplace %[1]s => %q\n", module, repository),
		"go.sum":           readDocs(t, "go.sum"),
		"main.go":          readDocs(t, namedConverter),
		"main_test.go":     earlierRecipe(t, "paused_owner.txt"),
		"refusals_test.go": refusalsTest,
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	cmd := exec.CommandContext(t.Context(), "go", "test", "-c", "-vet=off", "-ldflags=-s -w", "-o", "reader.test")
	cmd.Dir = dir
	cmd.Env = append(os.Environ(), "GOWORK=off", "GOPROXY=off")
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v:\n%s", err, out)
	}
	return filepath.Join(dir, "reader.test")
}

// withOwnServers makes the commands of the page start the tests' copies of dynalite and of a server in Python, at
// free addresses. The pip commands run offline, so they succeed only if they name the installed versions.
func withOwnServers(t *testing.T, script, server string) string {
	t.Helper()
	if server == "minio" {
		script = withOwnMinIO(t, script)
	} else {
		dir := t.TempDir()
		python := fmt.Sprintf("#!/bin/sh\nDOCKER_BRIDGE_IP=127.0.0.1 PIP_NO_INDEX=1 PIP_DISABLE_PIP_VERSION_CHECK=1 PYTHONPATH='%s' exec '%s' \"$@\"\n", dir, serverPath(t, server))
		err := os.WriteFile(filepath.Join(dir, "python"), []byte(python), 0o700)
		if server == "localstack" { // like the tests' own LocalStack, it may use only the loopback interface
			hooks := submatch(t, `(?s)(def stay_local.*)runpy\.`, readDocs(t, "internal/testhelp/servers/localstack/serve.py"))
			imports := "import functools, sys\nfrom twisted.internet import endpoints\n"
			err = errors.Join(err, os.WriteFile(filepath.Join(dir, "sitecustomize.py"), []byte(imports+hooks), 0o600))
		}
		if err != nil {
			t.Fatal(err)
		}
		script = fmt.Sprintf("PATH='%s':$PATH\n", dir) + strings.ReplaceAll(script, "until curl", "until ! kill -0 $! || curl")
	}
	if strings.Contains(script, "npx ") {
		serverstest.Require(t, "dynalite")
		script = strings.ReplaceAll(script, "npx --yes dynalite@"+servers.DynaliteVersion, fmt.Sprintf("node '%s'", serverPath(t, "dynalite")))
	}
	if strings.Contains(script, "npx ") {
		t.Fatalf("the page does not use dynalite %s", servers.DynaliteVersion)
	}
	free := map[string]string{}
	return regexp.MustCompile(`[:= ](8000|5005|4566)\b`).ReplaceAllStringFunc(script, func(match string) string {
		port := match[1:]
		if free[port] == "" {
			_, free[port], _ = net.SplitHostPort(freeAddress(t))
		}
		return match[:1] + free[port]
	})
}

// Every command and test of the page works in each environment that it describes.
func TestLocalTesting(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	const embedded, minio, moto, localStack = "The embedded store", "MinIO with dynalite", "moto", "LocalStack"
	const miniStack = "MiniStack"
	const prepare = "Prepare a server"
	// The page's only other commands are those that test a job.
	jobTests := "printf '#!/bin/sh\\necho data | aws s3 cp - s3://test/out/k\\n' >job.sh; chmod +x job.sh\n" +
		commandsOf(t, testingPage, embedded, minio, moto, localStack, prepare, workerSection) +
		fmt.Sprintf("cat >test_report.py <<'EOF'\n%sEOF\nPYTHONDONTWRITEBYTECODE=1 PYTHONPATH=$SOURCE '%s' -m pytest test_report.py\n",
			earlierRecipe(t, "paused_block.py"), installed.Client(t, "pytest"))
	source, err := filepath.Abs("../../python/src")
	if err != nil {
		t.Fatal(err)
	}
	env := []string{"SOURCE=" + source}
	const jobsPrint = `(?s)(1 write through the gateway, 0 refused.*){2}0 writes through the gateway, 1 refused.*run exited with 10.* 1 passed`
	t.Run("embedded", func(t *testing.T) {
		t.Parallel()
		follow(t, blockOf(t, testingPage, embedded, "sh")+jobTests, slices.Clone(env), jobsPrint)
	})

	goTests := buildReadersTests(t)
	example := readDocs(t, "examples/tokens/main.go")
	runExample := strings.NewReplacer("//\t", "", "BUCKET", "test", "go run ./examples/tokens", "'"+buildFromSources(t, example)+"'").
		Replace(submatch(t, `((?://\t.*\n)+)`, example))
	for name, section := range map[string]string{"MinIO": minio, "MiniStack": miniStack, "moto": moto, "LocalStack": localStack} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			server := strings.ToLower(name)
			serverstest.Require(t, server)
			if server == "localstack" && os.Getenv("LOCALSTACK_ENDPOINT") != "" {
				t.Skip("left out: the recipe starts its own LocalStack; run ./test localstack without LOCALSTACK_ENDPOINT")
			}
			var start string
			if section == miniStack || section == localStack {
				start = earlierRecipe(t, server+".sh")
			} else {
				start = blockOf(t, testingPage, section, "sh")
			}
			script := withOwnServers(t, start, server) +
				fmt.Sprintf("'%s' -test.v -test.count=3 -test.parallel=8\n", goTests) +
				`test "$(aws s3 ls)$(aws dynamodb list-tables --output text)" = ""` + "\n" +
				blockOf(t, testingPage, prepare, "sh") + jobTests
			prints := []string{
				jobsPrint, `table s3fence: created`,
				`(?s)(--- PASS: TestPausedOwnerCannotWrite.*){3}`, `(?s)(--- PASS: TestDuplicateEventWritesNothing.*){3}`,
				`(?s)(--- PASS: TestRefusals/.*){9}`,
			}
			if section == minio { // the example needs a store that passes the store test
				script += "unset S3FENCE_NO_PROOF\n" + runExample
				prints = append(prints, `written with token 2\nrefused: stale token 1 `)
			}
			follow(t, script, slices.Clone(env), prints...)
		})
	}
}

// The page's set-ups let the guide's Python worker and a named one replace their output, and the hint names the step that was skipped.
func TestLocalWorkerTesting(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	repository, err := filepath.Abs("../..")
	if err != nil {
		t.Fatal(err)
	}
	env := []string{"PYTHONDONTWRITEBYTECODE=1", "PYTHONPATH=.:" + repository + "/python/src", "AWS_DEFAULT_REGION=us-east-1"}
	function := "cat >function.py <<'EOF'\n" + readDocs(t, "dev/e2e/testdata/lambda/converter.py") + "EOF\n"
	deliver := func(python, args string) string {
		return fmt.Sprintf("'%s' '%s/dev/e2e/testdata/lambda/local_worker.py' %s\n", python, repository, args)
	}
	t.Run("MinIO", func(t *testing.T) {
		t.Parallel()
		python := installed.Client(t, "pytest")
		script := withOwnServers(t, blockOf(t, testingPage, "MinIO with dynalite", "sh"), "minio") + function +
			"aws s3 mb s3://worker\ns3fence init --workers --no-proof --scope convert s3://worker/out/\n" +
			deliver(python, "a first") + "s3fence doctor --save s3://worker\n" + deliver(python, "a first second")
		follow(t, script, slices.Clone(env), `(?s)error: .*hint: .*s3fence (doctor|init) .*s3://worker.*output: FIRST.*output: SECOND`)
	})
	guides := "cat >function.py <<'EOF'\n" + blockOf(t, "docs/workers.md", "Write the function", "python") + "EOF\n"
	t.Run("the guide's on MinIO", func(t *testing.T) {
		t.Parallel()
		script := withOwnServers(t, blockOf(t, testingPage, "MinIO with dynalite", "sh"), "minio") + guides +
			blockOf(t, testingPage, workerSection, "sh") + deliver(installed.Client(t, "pytest"), "a first second")
		follow(t, script, slices.Clone(env), `(?s)output: FIRST.*output: SECOND`)
	})
	t.Run("the guide's under mock_aws", func(t *testing.T) {
		t.Parallel()
		serverstest.Require(t, "moto")
		follow(t, guides+deliver(serverPath(t, "moto"), "mock_aws unchanged"), slices.Clone(env), `out/a created\noutput: FIRST\n`, `replaced\noutput: SECOND`)
	})
	t.Run("mock_aws", func(t *testing.T) {
		t.Parallel()
		serverstest.Require(t, "moto")
		follow(t, function+deliver(serverPath(t, "moto"), "mock_aws"), slices.Clone(env), `error: .*no sequencer.*\ncreated\noutput: FIRST\n.*\nreplaced\noutput: SECOND`)
	})
}

// The commands accept a bucket and a table from fencetest, and never call its profile a result of the store test.
func TestCommandsWithAnAssumedProfile(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	store := serverstest.SharedMinIONoKMS(t)
	dynamo := serverstest.SharedDynalite(t)
	env := []string{
		"BUCKET=s3://" + fencetest.Bucket(t, serverstest.S3Client(store)),
		"S3FENCE_ISSUER=dynamodb://" + fencetest.Table(t, serverstest.DynamoDBClient(dynamo)).Name(),
	}
	for k, v := range serverEnv(store, dynamo) {
		env = append(env, k+"="+v)
	}
	script := `s3fence init --scope reports --exclusive $BUCKET/reports/
		s3fence init --json $BUCKET
		echo data | s3fence put --scope $BUCKET/reports/ - $BUCKET/reports/k
		s3fence status $BUCKET
		s3fence doctor --save --quick $BUCKET >out
		tail -n 1 out
		s3fence cat $BUCKET/.s3fence/profile.json | grep -E 'limited|previous' && exit 1
		s3fence init --quick $BUCKET`
	followWithPath(t, os.Getenv("PATH"), script, env,
		`(?s): not tested; its profile only assumes.*"assumed":true.*\ncreated .*replaces an assumed profile.*already proven, 20`)
}
