package handlers

import (
	"fmt"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"

	"github.com/s3fence/s3fence/internal/testhelp/installed"
	_ "github.com/s3fence/s3fence/internal/testhelp/keepalive"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
)

// The pages whose examples several tests use.
const (
	guidePage      = "docs/workers.md"
	goPage         = "docs/workers/go.md"
	minioPage      = "docs/workers/minio.md"
	servicesPage   = "docs/workers/services.md"
	eventsPage     = "docs/reference/events.md"
	fileScopesPage = "docs/reference/exclusive.md"
)

// scratch holds the functions and the command.
var scratch string

func TestMain(m *testing.M) {
	var err error
	if scratch, err = os.MkdirTemp("", "s3fence-handlers-"); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	code := serverstest.MainOnly(m, "the manual's Lambda functions")
	os.RemoveAll(scratch)
	os.Exit(code)
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// read returns a file of the repository.
func read(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile("../../" + name)
	check(t, err)
	return string(text)
}

// program returns a file of testdata. Those under named/ are workers of a named scope, and those under owned/ are
// functions that own their output.
func program(t *testing.T, name string) string {
	t.Helper()
	return read(t, "dev/handlers/testdata/"+name)
}

// example returns the first code block of a page that has these words.
func example(t *testing.T, page, words string) string {
	t.Helper()
	for _, block := range regexp.MustCompile("(?s)```\\w+\n(.*?)```").FindAllStringSubmatch(read(t, page), -1) {
		if strings.Contains(block[1], words) {
			return block[1]
		}
	}
	t.Fatalf("%s has no example with %q", page, words)
	return ""
}

// smallestOwner is the Python handler whose price fileScopesPage states.
const smallestOwner = `def handler(event, context):
    with s3fence.guard("s3://bucket/out/cat.jpg", file=True, deadline=context) as owner:
        s3 = owner.client()
        photo = s3.get_object(Bucket="bucket", Key="in/cat.jpg")["Body"].read()
        s3.put_object(Bucket="bucket", Key="out/cat.jpg", Body=convert(photo))
`

// sources returns the files of the functions, by their names.
func sources(t *testing.T) map[string]string {
	files := map[string]string{
		"owner.go":   strings.Replace(program(t, "owned/owner.go"), "func main(", "func ownerMain(", 1),
		"worker.go":  strings.Replace(program(t, "named/messages.go"), "func main(", "func workerMain(", 1),
		"update.go":  strings.Replace(program(t, "named/update.go"), "func main(", "func updateMain(", 1),
		"convert.go": convertSource(t),
		"parquet.py": program(t, "owned/owner.py"),
		"block.py": fmt.Sprintf("import os, s3fence\nfrom job import convert\nexec(%q.replace('bucket', os.environ['BUCKET']))",
			smallestOwner),
		"printed_job.py": program(t, "owned/job.py"),
	}
	files["printed_owner.py"] = strings.Replace(files["parquet.py"], "from job import", "from printed_job import", 1)
	maps.Copy(files, guideSources(t))
	maps.Copy(files, pythonVariants(t, files["printed_owner.py"]))
	// Heartbeats would make the price depend on the machine's speed.
	files["priced.py"] = strings.Replace(files["block.py"], "file=True", "file=True, options=['--ttl=1h']", 1)
	for _, name := range []string{"main.go", "owners.go", "workers.go", "variants.go", "guide.go", "messages.go", "job.py"} {
		files[name] = program(t, name)
	}
	conversion := regexp.MustCompile(`(?s)var detail struct.*?w\.BeginS3\(ctx, record\)`).FindString(read(t, "worker/example_eventbridge_test.go"))
	files["workers.go"] = strings.Replace(files["workers.go"], "// the conversion in ExampleWorker_BeginS3_eventBridge", conversion, 1)
	for _, name := range []string{"owner.go", "owners.go"} {
		files[name] = strings.ReplaceAll(files[name], "s3fence.OwnForInvocation(", "own(")
	}
	names := regexp.MustCompile(`"(reports|messages|updates|s3fence)"`) // of buckets, scopes and tables
	for _, name := range []string{"worker.go", "update.go", "workers.go"} {
		files[name] = names.ReplaceAllString(files[name], "bucket")
	}
	return files
}

// convertSource returns the named worker that converts uploads. It adds the handler of the twin, which
// differs only in sending a plain PUT.
func convertSource(t *testing.T) string {
	source := strings.NewReplacer("func main(", "func convertMain(", "convert(", "upper(", "lambda.Start(", "startVariant(w, client)\nlambda.Start(").Replace(program(t, "named/convert.go"))
	twin := regexp.MustCompile(`(?ms)^func handler\(.*?^}`).FindString(source)
	twin = regexp.MustCompile(`_, err = job\.Put\(.*`).ReplaceAllString(twin, `err = put(ctx, client, "out/"+name, string(data))`)
	return source + strings.Replace(twin, "func handler(", "func twinHandler(", 1)
}

var building sync.Once

// build fills scratch.
func build(t *testing.T) {
	building.Do(func() {
		var function []string
		for name, text := range sources(t) {
			name = filepath.Join(scratch, name)
			check(t, os.WriteFile(name, []byte(text), 0o600))
			if filepath.Ext(name) == ".go" {
				function = append(function, name)
			}
		}
		for name, from := range map[string][]string{"function": function, "s3fence": {"../../cmd/s3fence"}} {
			args := append([]string{"build", "-ldflags=-s -w", "-o", filepath.Join(scratch, name)}, from...)
			if out, err := exec.Command("go", args...).CombinedOutput(); err != nil {
				t.Fatalf("%v:\n%s", err, out)
			}
		}
		// go test reuses a result until something changes in a folder that the test has read.
		for _, folder := range []string{"cmd", "internal", "python/src"} {
			check(t, filepath.WalkDir("../../"+folder, func(_ string, _ fs.DirEntry, err error) error { return err }))
		}
	})
}

// pythonCommand runs a handler under Lambda's own runtime client. It borrows pyarrow from another client.
func pythonCommand(t *testing.T, handler string) []string {
	path, err := filepath.Glob(filepath.Join(installed.Client(t, "pytest"), "../../lib/*/site-packages"))
	check(t, err)
	path = append(path, scratch, "../../python/src")
	return []string{"env", "PYTHONDONTWRITEBYTECODE=1", "PYTHONPATH=" + strings.Join(path, ":"), installed.Client(t, "awslambdaric"), "-m", "awslambdaric", handler}
}
