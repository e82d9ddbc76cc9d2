package e2e

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/s3fence/s3fence/internal/testhelp/installed"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/internal/testhelp/tier"
)

// A wayToWrite is a script that a guide or a recipe shows. It takes its data from the program "work".
type wayToWrite struct {
	setUp, script string
	key           string // of the result
	lease         string // the scope whose lease the script holds, if any
	// unprotected is what the page says if the older run wins.
	page, unprotected string
	// losesUpdates is what the page says if two runs can both succeed, and one undoes the other's update.
	losesUpdates string
}

// stalledWork has the programs that the manual leaves to its reader. "work" prints $DAY, which stands for the
// input when the work begins. If $UPDATE names an object, "work" begins by printing that object. If $STALL is set,
// it then waits for the file "go", and outlives TERM meanwhile.
const stalledWork = `
program() { printf '#!/bin/sh\n%s\n' "$2" >"$1"; chmod +x "$1"; }
program work '[ -z "$UPDATE" ] || ` + clientVariable + `=1 "$CLIENT" get "$UPDATE" | gzip -dcf
if [ -n "$STALL" ]; then trap "" TERM; touch begun; until [ -e go ]; do sleep 0.05; done; fi; echo $DAY'
program export.sh 'exec work'
program pg_dump 'exec work'
program build.sh 'work >"$1/report.csv"'
program job 'trap "" TERM; text=$(work); ` + clientVariable + `=1 exec "$CLIENT" deaf put s3://bucket/reports/report.csv "$text"'
program python 'exec job'
program kubectl 'echo leader $BUILD'
export PATH="$PWD:$PATH" IDENTITY=leader
`

// stalledPrograms calls the Go samples. Its argument selects one.
const stalledPrograms = `package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"log"
	"os"
	"os/exec"
	"os/signal"
	"strings"
	"syscall"

	"github.com/aws/aws-lambda-go/events"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/service/dynamodb"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/s3fence/s3fence"
	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/issuer"
	"github.com/s3fence/s3fence/s3store"
	"github.com/s3fence/s3fence/worker"
)

var cfg, _ = config.LoadDefaultConfig(context.Background())

func work() []byte {
	out, _ := exec.Command("work").Output()
	return out
}

func convert(r io.Reader) ([]byte, error) {
	return io.ReadAll(io.MultiReader(bytes.NewReader(work()), r))
}

func readOrder(context.Context, string) ([]byte, error) { return work(), nil }

// deliver stands in for lambda.Start.
func deliver(handler func(context.Context, events.SQSEvent) (events.SQSEventResponse, error)) {
	build := os.Getenv("BUILD")
	m := events.SQSMessage{MessageId: build, Body: os.Args[2], Attributes: map[string]string{"SequenceNumber": build, "MessageGroupId": "day"}}
	if r, err := handler(context.Background(), events.SQSEvent{Records: []events.SQSMessage{m}}); err != nil || len(r.BatchItemFailures) > 0 {
		log.Fatal(r, err)
	}
}

%[1]s

%[2]s

func main() {
	if page := map[string]func(){"fifo": fifo, "update": update}[os.Args[1]]; page != nil {
		page()
	} else if err := sample(os.Args[1]); err != nil {
		log.Fatal(err)
	}
}

func sample(name string) error {
	%[3]s
	var record events.S3EventRecord
	record.EventSource, record.EventName, record.S3.Bucket.Name = "aws:s3", "ObjectCreated:Put", "bucket"
	record.S3.Object = events.S3Object{Key: "in/day", URLDecodedKey: "in/day", Sequencer: "0" + os.Getenv("BUILD")}
	upload := events.S3Event{Records: []events.S3EventRecord{record}}
	switch name {
	case "own":
		return Write(ctx, client, func(context.Context) ([]byte, error) { return work(), nil })
	case "service":
		return service(ctx, "day")
	case "invocation":
		return process(ctx, client, "bucket", "day")
	case "worker":
		w, err := s3fence.NewWorker(client, "s3://bucket/out/", nil)
		if err != nil {
			return err
		}
		event, _ := json.Marshal(upload)
		_, err = w.S3Changes("s3://bucket/in/", converter{client.GetObject}.handle).Invoke(ctx, event)
		return err
	case "named":
		w := worker.New(g, table, "convert", nil)
		return w.S3(handler(client))(ctx, upload)
	}
	%[4]s
}
`

// buildStalledPrograms builds those samples for the bucket in $BUCKET.
func buildStalledPrograms(t *testing.T) string {
	t.Helper()
	client, table, exclusive := goSamples(t)
	functions := submatch(t, `(?ms)^(func Write\(.*?^})`, readDocs(t, "docs/go.md"))
	functions += "\nfunc service(ctx context.Context, key string) error {\n" + blockOf(t, "README.md", "Guard a service", "go") + "}"
	for _, name := range []string{"fifo", "update"} {
		functions += "\n" + strings.NewReplacer(
			"func main(", "func "+name+"(", "lambda.Start(", "deliver(",
			`+ m.Body)`, `+ m.Body + string(work()))`, "set.Seen[m.Body] = true", "set.Seen[m.Body] = work() != nil",
		).Replace(submatch(t, `(?ms)^(func main\(.*?^})`, readDocs(t, "dev/e2e/testdata/lambda/"+name+"/main.go")))
	}
	source := fmt.Sprintf(stalledPrograms, functions,
		submatch(t, `(?ms)^(func handler\(.*?^})`, readDocs(t, namedConverter))+"\n"+goConverter(t)+"\n"+
			submatch(t, `(?ms)^(func process\(.*?^func rewrite\(.*?^})`, readDocs(t, ownerFunction)),
		client+table,
		strings.Replace(exclusive, `[]byte("7")`, "work()", 1))
	return buildFromSources(t, strings.NewReplacer(`"s3://bucket`, `"s3://"+os.Getenv("BUCKET")+"`, `"bucket"`, `os.Getenv("BUCKET")`).Replace(source))
}

// inPython returns the command that runs a Python program, in which work() returns the output of "work".
func inPython(program string) string {
	return `"$PYTHON" -B - <<'END'
import os, subprocess, types, urllib.parse
import boto3, s3fence
def work(): return subprocess.check_output("work")
` + strings.ReplaceAll(program, `"bucket"`, `os.environ["BUCKET"]`) + "\nEND"
}

func waysToWrite(t *testing.T) map[string]wayToWrite {
	const (
		uploads         = "docs/uploads.md"
		reports, report = "s3://bucket/reports/", "reports/report.csv"
		workers         = "docs/workers.md"
		stallsBefore    = "the last upload to start wins, however old its data is"
		plainPut        = "a script that downloads, changes and uploads an object, because it can undo another run's update"
		handlers        = "If two handlers read and change the same output with `put`, one update can be lost"
		upload          = `echo $DAY | ` + clientVariable + `=1 "$CLIENT" upload s3://bucket/in/day` + "\n"
	)
	line := func(page, pattern string) string { return submatch(t, "(?m)^("+pattern+".*)$", readDocs(t, page)) }
	help := helpExamples(t, "put")["s3fence put"]
	fromCommand := strings.NewReplacer("/dumps/", "/reports/", "db.dump", "report.csv").Replace(submatch(t, `(s3fence put .* -- pg_dump db)`, help))
	plain := strings.Replace(submatch(t, `(s3fence put --scope \S+ report.csv \S+/today.csv)`, help), "today", "report", 1)
	deploy, replica := replicaCommands(t)
	container := cronJobPod(t, "## Kubernetes").Spec.Containers[0]
	var ecs []string
	if err := json.Unmarshal([]byte(submatch(t, `ENTRYPOINT (.*)`, recipe(t, "## AWS Batch and ECS", "dockerfile"))), &ecs); err != nil {
		t.Fatal(err)
	}
	return map[string]wayToWrite{
		"the README's upload":          {script: blockOf(t, "README.md", "Guard an upload", "sh"), key: "exports/report.csv", lease: "s3://bucket/exports/"},
		"an upload of generated files": {script: generatedUpload(t), key: report, lease: reports},
		"put --from-command":           {script: fromCommand, key: report},
		"put --from-command in a file's scope": {
			script: strings.Replace(fromCommand, reports+" ", reports+"report.csv ", 1), key: report,
		},
		"put --from-command in a shared scope": {
			setUp: "s3fence init --workers --scope uploads " + reports, script: strings.Replace(fromCommand, reports+" ", "uploads ", 1), key: report,
			page: uploads, losesUpdates: "If two runs read and change the same object, both can succeed, and one update is lost",
		},
		"put --token": {
			script: strings.NewReplacer("python report.py", "work >report.csv", "today", "report").Replace(submatch(t, `(?s)(TOKEN=.*?today.csv)`, help)),
			key:    report,
		},
		"plain put": {
			script: "work >report.csv\n" + plain, key: report,
			page: uploads, unprotected: stallsBefore, losesUpdates: plainPut,
		},
		"plain put with an exported token": {
			script: "S3FENCE_TOKEN=$(s3fence token issue --scope " + reports + "); export S3FENCE_TOKEN; work >report.csv\n" + plain, key: report,
		},
		"uploaders that take turns": {
			script: "mkdir out; work >out/report.csv\n" + blockOf(t, uploads, "Upload finished files", "sh"), key: report,
			page: uploads, unprotected: stallsBefore, losesUpdates: plainPut,
		},

		"run":                    {script: blockOf(t, "README.md", "Guard a job", "sh"), key: report, lease: reports},
		"run with put inside":    {script: "s3fence run s3://bucket/dumps/ -- s3fence put --from-command s3://bucket/dumps/shop.gz -- bash -o pipefail -c 'pg_dump shop | gzip'", key: "dumps/shop.gz", lease: "s3://bucket/dumps/"},
		"an image's entry point": {script: strings.Join(ecs, " ") + " job", key: report, lease: reports},
		"a Kubernetes command": {
			script: strings.Join(append(container.Command, container.Args...), " "), key: report, lease: reports,
		},
		"a sidecar": {
			script: "s3fence " + strings.ReplaceAll(strings.Join(cronJobPod(t, "### A sidecar").Spec.Sidecars[0].Args, " "), "/shared/", "") +
				` --listen 127.0.0.1:0 >served &
				until grep -q ^serving served; do kill -0 $!; sleep 0.05; done
				trap 'kill $!; wait $!' EXIT
				unset AWS_ACCESS_KEY_ID AWS_SECRET_ACCESS_KEY
				AWS_ENDPOINT_URL_S3=$(grep -o -m 1 'http://[0-9.:]*[0-9]' served) AWS_SHARED_CREDENTIALS_FILE=credentials job`,
			key: report, lease: reports,
		},
		"replicas with one token": {script: strings.ReplaceAll(deploy+replica, "/state/", "/reports/"), key: report},
		"a Kubernetes Lease":      {script: readDocs(t, kubernetesLease), key: report},
		"a deploy": {
			script: "mkdir dist; work >dist/index.html\n" +
				strings.NewReplacer("s3://www/", "s3://bucket/www/").Replace(line("docs/pipelines.md", "s3fence sync")),
			key: "www/index.html", page: "docs/pipelines.md", losesUpdates: "the second deploy removes the first one's entry",
		},
		"a deploy that reads the deployed files": {
			script: "ln -s job deploy.sh\n" +
				strings.NewReplacer("s3://www/", reports).Replace(line("docs/pipelines.md", "s3fence run")),
			key: report,
		},

		"Own": {script: `"$SAMPLES" own`, key: "reports/today.csv", lease: reports},
		"the README's service": {
			setUp: blockOf(t, "README.md", "Guard a service", "sh"), script: `"$SAMPLES" service`, key: "out/day",
			page: "README.md", losesUpdates: "If two calls read and change the same object, one update can be lost",
		},
		"a token in Go": {
			setUp: namedInit(t), script: `"$SAMPLES" token`, key: "totals/count",
		},
		"a Go worker": {
			setUp: blockOf(t, "README.md", "Guard a service", "sh"), script: upload + `"$SAMPLES" worker`, key: "out/day",
			page: workers, losesUpdates: handlers,
		},
		"a named worker": {
			setUp: "s3fence init --workers --scope convert s3://bucket/", script: upload + `"$SAMPLES" named`, key: "out/day",
			page: workers, losesUpdates: handlers,
		},
		"FIFO messages": {
			setUp: "s3fence init --workers --scope messages s3://bucket/", script: `"$SAMPLES" fifo $DAY`, key: "latest/day.txt",
			page: workers, losesUpdates: handlers,
		},
		"updates of one object":           {setUp: "s3fence init --workers --scope updates s3://bucket/", script: `"$SAMPLES" update $DAY`, key: "seen.json"},
		"a function that owns its output": {script: upload + `"$SAMPLES" invocation`, key: "out/day", lease: "s3://bucket/out/day"},
		"a Python block": {
			script: inPython(line("docs/python.md", "with s3fence.guard") + "\n" +
				strings.Replace(line("docs/python.md", ` +owner\.client`), `b"total,42"`, "work()", 1)),
			key: "reports/today.csv", lease: reports,
		},
		"a Python worker": {
			setUp: blockOf(t, "README.md", "Guard a service", "sh"),
			script: upload + inPython("def convert(data):\n    return work() + data\n"+blockOf(t, "README.md", "Guard a Lambda function", "python")+`
s3_part = dict(bucket={"name": "bucket"}, object={"key": "in/day"})
event = {"Records": [{"eventSource": "aws:s3", "eventName": "ObjectCreated:Put", "s3": s3_part}]}
import json
batch = {"Records": [{"eventSource": "aws:sqs", "messageId": os.environ["BUILD"], "body": json.dumps(event)}]}
assert not handler(batch, types.SimpleNamespace(get_remaining_time_in_millis=lambda: 900_000))["batchItemFailures"]`),
			key: "out/day", page: workers, losesUpdates: handlers,
		},
	}
}

// stalledRun begins the scripts of both cases. "start DAY BUILD" runs $SCRIPT in the background, in a directory
// named DAY, until its work stalls. "finish DAY BUILD" runs it to its end.
const stalledRun = `
start() {
	mkdir $1
	(cd $1; STALL=1 DAY=$1 BUILD=$2 sh -exc "$SCRIPT") &
	until [ -e $1/begun ]; do kill -0 $!; sleep 0.05; done
}
finish() { mkdir $1; (cd $1; DAY=$1 BUILD=$2 sh -exc "$SCRIPT"); }
stored() { ` + clientVariable + `=1 "$CLIENT" get "$OBJECT" >got; gzip -dcf got; }
`

// In this case, the older run stalls before its write. The newer run finishes, and the older run resumes.
const olderRunWritesLast = `
start monday 1; older=$!
$LOSE_LEASE
finish tuesday 2
touch monday/go; wait $older || true
stored | grep $WANT`

// In this case, both runs read the object that an earlier run has written. The older run then writes its update,
// and the newer run follows.
const bothRunsUpdate = `
finish sunday 1
export UPDATE=$OBJECT
start monday 2; older=$!
$LOSE_LEASE
start tuesday 3; newer=$!
update=safe
touch monday/go; if wait $older && stored | grep monday; then applied=1; fi
touch tuesday/go; wait $newer
stored | grep sunday
stored | grep tuesday
[ -z "${applied-}" ] || stored | grep monday || update=lost
[ $update = $WANT ]`

// For each way to write, an older run stalls, and loses its lease if it has one. The newer run's data remains, and
// no update that was applied is lost, unless the page says so. TestRecipeTerraform does the former with a real apply.
func TestStalledRuns(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	python := installed.Client(t, "pytest") // which has boto3
	packageDir, err := filepath.Abs("../../python/src")
	if err != nil {
		t.Fatal(err)
	}
	samples := buildStalledPrograms(t)
	var tablesOfCase [2]string // the cases of a row use the same name for their scopes
	for i := range tablesOfCase {
		tablesOfCase[i] = serverstest.Dynalite(t, nil).URL
		aUser(t).with("AWS_ENDPOINT_URL_DYNAMODB", tablesOfCase[i]).run(t, 0, "", "init")
	}
	for name, way := range waysToWrite(t) {
		for i, c := range []struct{ name, script, warning, safe, unsafe string }{
			{"the older run writes last", olderRunWritesLast, way.unprotected, "tuesday", "monday"},
			{"both runs update", bothRunsUpdate, way.losesUpdates, "safe", "lost"},
		} {
			t.Run(name+"/"+c.name, func(t *testing.T) {
				t.Parallel()
				u := aUser(t).asAdmin()
				want := c.safe
				if c.warning != "" {
					want = c.unsafe
					if !strings.Contains(strings.Join(strings.Fields(readDocs(t, way.page)), " "), c.warning) {
						t.Errorf("%s does not say %q", way.page, c.warning)
					}
				}
				loseLease := "true"
				if way.lease != "" {
					loseLease = "s3fence lease break --yes " + way.lease
				}
				inBucket := strings.NewReplacer("s3://bucket", "s3://"+u.bucket).Replace
				u = u.with("AWS_ENDPOINT_URL_DYNAMODB", tablesOfCase[i], "BUCKET", u.bucket, "SCRIPT", inBucket(stalledWork+way.script),
					"OBJECT", u.url+way.key, "LOSE_LEASE", inBucket(loseLease), "WANT", want,
					"CLIENT", testClient(t), "SAMPLES", samples, "PYTHON", python, "PYTHONPATH", packageDir)
				followWithPath(t, os.Getenv("PATH"), inBucket(way.setUp)+stalledRun+c.script, u.environ())
			})
		}
	}
}
