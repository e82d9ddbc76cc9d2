package e2e

import (
	"crypto/md5"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/internal/testhelp/tier"
)

// dynamoProgram is what a reader adds to the manual's Go samples and to the manual's converter.
const dynamoProgram = `package main

import (
	"bytes"
	"context"
	"errors"
	"io"
	"log"
	"net/http"
	"os"
	"os/signal"
	"strings"
	"syscall"

	"github.com/aws/aws-lambda-go/lambda"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/service/dynamodb"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/s3fence/s3fence"
	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/issuer"
	"github.com/s3fence/s3fence/s3store"
)

var cfg, _ = config.LoadDefaultConfig(context.Background())

// interrupter sends Ctrl-C's signal after a write of data.
type interrupter struct{}

func (interrupter) Do(r *http.Request) (*http.Response, error) {
	response, err := http.DefaultClient.Do(r)
	if r.Method == http.MethodPut && !strings.Contains(r.URL.Path, "/.s3fence/") {
		log.Print("interrupting ", os.Args[1])
		syscall.Kill(os.Getpid(), syscall.SIGINT)
	}
	return response, err
}

func convert(r io.Reader) ([]byte, error) {
	text, err := io.ReadAll(r)
	return bytes.ToUpper(text), err
}

%s

func work() error {
	%s
	w, err := s3fence.NewWorker(client, "s3://bucket/out/", nil)
	if err != nil {
		return err
	}
	lambda.StartWithOptions(w.S3Changes("s3://bucket/in/", converter{client.GetObject}.handle), lambda.WithContext(ctx))
	return nil
}

func report() error {
	%s
}

func readOrder(_ context.Context, key string) ([]byte, error) { return []byte("order " + key), nil }

func service(ctx context.Context, key string) error {
	%s
}

func byName() error {
	%s
}

func shared() error {
	%s
	%s
}

func tokens() error {
	%s
	%s
}

func main() {
	if len(os.Args) > 2 {
		cfg.HTTPClient = interrupter{}
	}
	order := func() error { return service(context.Background(), "7") }
	if err := map[string]func() error{"order": order, "work": work, "report": report, "by-name": byName, "shared": shared, "tokens": tokens}[os.Args[1]](); err != nil {
		log.Fatal(err)
	}
}
`

// tokenSample returns the body of the reference's function that takes a token in a shared scope.
func tokenSample(t *testing.T) string {
	t.Helper()
	return submatch(t, `(?ms)^func Write\([^\n]*\n(.*?)^}`, readDocs(t, "docs/reference/go.md"))
}

// goSamples returns the lines that create ctx and client, those of tokenSample that then create table and g,
// and a sample that needs all of them.
func goSamples(t *testing.T) (client, table, exclusive string) {
	t.Helper()
	client, _, _ = strings.Cut(earlierRecipe(t, "own.txt"), "owner, err :=")
	table, _, _ = strings.Cut(tokenSample(t), "token, err :=")
	return client, table, earlierRecipe(t, "exclusive_token.txt")
}

// goConverter returns the type and the method of the workers guide's converter.
func goConverter(t *testing.T) string {
	t.Helper()
	return submatch(t, `(?ms)^(type converter .*?^func .*?^})`, readDocs(t, "docs/workers/go.md"))
}

// namedInit returns the reference's command that creates a scope for two prefixes.
func namedInit(t *testing.T) string {
	t.Helper()
	return submatch(t, `(?m)^(s3fence init .*)`, blockOf(t, "docs/reference/exclusive.md", "Named scopes", "sh"))
}

// dynamoSource writes that program for a bucket, and returns its file.
func dynamoSource(t *testing.T, bucket string) string {
	t.Helper()
	report := earlierRecipe(t, "own.txt")
	client, table, exclusive := goSamples(t)
	byName := strings.NewReplacer(`"s3://bucket/reports/"`, `"weekly"`, `"reports/total"`, `"totals/total"`).Replace(report)
	source := fmt.Sprintf(dynamoProgram, goConverter(t), client, report, blockOf(t, "README.md", "Guard a service", "go"), byName,
		client, strings.Replace(tokenSample(t), "out/count", "shared/count", 1), client+table, exclusive)
	source = strings.ReplaceAll(source, "s3://bucket", "s3://"+bucket)
	name := filepath.Join(t.TempDir(), "main.go")
	if err := os.WriteFile(name, []byte(strings.ReplaceAll(source, `"bucket"`, `"`+bucket+`"`)), 0o600); err != nil {
		t.Fatal(err)
	}
	return name
}

func TestDynamoDBExamplesCompile(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	if out, err := exec.CommandContext(t.Context(), "go", "list", "-export", dynamoSource(t, "bucket")).CombinedOutput(); err != nil { // it does not link
		t.Errorf("%v:\n%s", err, out)
	}
}

// lambdaRuntime returns the address of a stand-in for Lambda that delivers these events.
// Then it answers 410, which ends the function.
func lambdaRuntime(t *testing.T, messages ...string) string {
	queue := make(chan string, len(messages))
	for _, m := range messages {
		queue <- m
	}
	close(queue)
	url := listenWith(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPost {
			answer, _ := io.ReadAll(r.Body)
			if !strings.HasSuffix(r.URL.Path, "/response") {
				t.Errorf("the function has failed: %s", answer)
			}
			w.WriteHeader(http.StatusAccepted)
			return
		}
		m, ok := <-queue
		if !ok {
			w.WriteHeader(http.StatusGone)
			return
		}
		w.Header().Set("Lambda-Runtime-Aws-Request-Id", "request")
		w.Header().Set("Lambda-Runtime-Deadline-Ms", fmt.Sprint(time.Now().Add(time.Hour).UnixMilli()))
		fmt.Fprint(w, m)
	}))
	return strings.TrimPrefix(url, "http://")
}

// uploadEvent returns the notification for an upload of content.
func uploadEvent(bucket, key, content string, sequencer int) string {
	return fmt.Sprintf(`{"Records":[{"eventSource":"aws:s3","eventName":"ObjectCreated:Put","s3":{"bucket":{"name":%q},
		"object":{"key":%q,"eTag":"%x","sequencer":"%016X"}}}]}`, bucket, key, md5.Sum([]byte(content)), sequencer)
}

// The README's commands and Go examples, and the Go converter, work as printed in one new bucket without KMS, and all
// take their tokens from DynamoDB. Ctrl-C does not delay the next owner. The function gets a duplicate, and the events
// of an earlier upload, of its own output and of a deleted input. dev/handlers runs the README's Python converter.
func TestUsesInOneBucket(t *testing.T) {
	t.Parallel()
	m := serverstest.SharedMinIONoKMS(t)
	bucket := serverstest.Name(t)
	makeBuckets(t, m, bucket)
	program := filepath.Join(t.TempDir(), "program")
	if out, err := exec.CommandContext(t.Context(), "go", "build", "-ldflags=-s -w", "-o", program, dynamoSource(t, bucket)).CombinedOutput(); err != nil {
		t.Fatalf("%v:\n%s", err, out)
	}
	client := serverstest.S3Client(m)
	if _, err := client.PutObject(t.Context(), &s3.PutObjectInput{Bucket: &bucket, Key: new("in/day"), Body: strings.NewReader("tuesday")}); err != nil {
		t.Fatal(err)
	}
	upload := uploadEvent(bucket, "in/day", "tuesday", 2)
	messages := []string{upload, upload, uploadEvent(bucket, "in/day", "monday", 1), uploadEvent(bucket, "out/day", "TUESDAY", 3),
		uploadEvent(bucket, "in/deleted", "", 4)}
	env := []string{"PROGRAM=" + program, "RUNTIME=" + lambdaRuntime(t, messages...)}
	settings := serverEnv(m, serverstest.Dynalite(t, nil))
	// At an IP address, the SDK puts the bucket in the path by itself. At a host name, the examples must ask for that.
	settings["AWS_ENDPOINT_URL_S3"] = settings["OTHER_ENDPOINT"]
	for k, v := range settings {
		env = append(env, k+"="+v)
	}
	put := blockOf(t, "README.md", "Guard an upload", "sh")
	script := strings.Join([]string{
		`printf '#!/bin/sh\ndate | s3fence put - s3://bucket/reports/date\n' >python; chmod +x python; PATH=$PWD:$PATH`,
		blockOf(t, "README.md", "Guard a job", "sh"),
		`printf '#!/bin/sh\ncat report.csv\n' >export.sh; chmod +x export.sh`,
		"echo first >report.csv", put,
		"echo second >report.csv", put,
		`"$PROGRAM" report`,
		`"$PROGRAM" report interrupted || test $? = 1`,
		"s3fence put --no-wait --scope s3://bucket/reports/ report.csv s3://bucket/reports/after-signal",

		namedInit(t),
		`"$PROGRAM" tokens; "$PROGRAM" tokens`,
		"s3fence put --no-wait --scope weekly report.csv s3://bucket/weekly/after-release",
		`"$PROGRAM" tokens interrupted || test $? = 1`,
		"s3fence put --no-wait --scope weekly report.csv s3://bucket/weekly/after-signal",

		blockOf(t, "README.md", "Guard a service", "sh"),
		`"$PROGRAM" order`,
		`AWS_LAMBDA_RUNTIME_API=$RUNTIME "$PROGRAM" work || true`,
		"s3fence init --workers --scope uploads s3://bucket/shared/",
		`"$PROGRAM" shared`,

		`"$PROGRAM" by-name`,
		"s3fence stat s3://bucket/totals/total",
	}, "\n")
	followWithPath(t, os.Getenv("PATH"), strings.ReplaceAll(script, "s3://bucket", "s3://"+bucket), env,
		`reports/date: token 1 `, `exports/report.csv: token 2 `, `reports/after-signal: token 4 `,
		`interrupting report`, `interrupting tokens`, `status code: 410`, `(?m)^token +6\b`)

	for key, want := range map[string]string{
		"exports/report.csv": "second\n", "reports/total": "42", "totals/count": "7", "shared/count": "7", "out/day": "TUESDAY", "out/7": "order 7",
	} {
		obj, err := client.GetObject(t.Context(), &s3.GetObjectInput{Bucket: &bucket, Key: &key})
		if err != nil {
			t.Fatal(err)
		}
		got, err := io.ReadAll(obj.Body)
		obj.Body.Close()
		if err != nil || string(got) != want {
			t.Errorf("a plain reader of %s gets %q, %v", key, got, err)
		}
	}
	counters, err := client.ListObjectsV2(t.Context(), &s3.ListObjectsV2Input{Bucket: &bucket, Prefix: new(".s3fence/counters/")})
	if err != nil || len(counters.Contents) != 3 {
		t.Fatalf("want only the pointers of the job, the upload and the workers in the bucket: %+v, %v", counters, err)
	}
	for _, counter := range counters.Contents {
		pointer, err := client.GetObject(t.Context(), &s3.GetObjectInput{Bucket: &bucket, Key: counter.Key})
		if err != nil {
			t.Fatal(err)
		}
		text, err := io.ReadAll(pointer.Body)
		pointer.Body.Close()
		if !strings.Contains(string(text), `:table/s3fence"`) {
			t.Errorf("the bucket has a counter: %s, %v", text, err)
		}
	}
}

// Two machines run the README's upload concurrently, including its set-up. Both succeed, and the later export
// remains. An export that fails changes nothing.
func TestREADMEUploadOnTwoMachines(t *testing.T) {
	t.Parallel()
	u := anUploader(t).asAdmin()
	upload := strings.ReplaceAll(blockOf(t, "README.md", "Guard an upload", "sh"), "s3://bucket/", u.url)
	followWithPath(t, os.Getenv("PATH"), `
		printf '#!/bin/sh\necho $NAME | tee -a order; until [ -e go ]; do sleep 0.05; done; [ $NAME != broken ]\n' >export.sh
		chmod +x export.sh
		NAME=one sh -ec "$UPLOAD" 2>one.log & one=$!
		NAME=two sh -ec "$UPLOAD" 2>two.log & two=$!
		trap 'cat one.log two.log' EXIT
		until [ -s order ] && grep 'waiting.*lease\|lease.*waiting' one.log two.log; do kill -0 $one; kill -0 $two; sleep 0.05; done
		touch go
		wait $one
		wait $two
		last=$(sed -n 2p order)
		NAME=broken sh -ec "$UPLOAD" && exit 1
		test "$(s3fence cat $OBJECT)" = "$last"`, u.with("UPLOAD", upload, "OBJECT", u.url+"exports/report.csv").environ())
}

// The manual's commands that check a bucket work on a new one.
func TestGuaranteesChecksANewBucket(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	u := aNewUser(t).asAdmin()
	u = u.with("AWS_ENDPOINT_URL_DYNAMODB", u.minio.URL) // as with only AWS_ENDPOINT_URL
	page := strings.ReplaceAll(readDocs(t, "docs/guarantees.md"), "s3://bucket", "s3://"+u.bucket)
	u.run(t, 0, "", strings.Fields(submatch(t, "`s3fence (doctor [^`]+)`", page))...)
	u.run(t, 0, "(?m)^holds +takeover ", strings.Fields(submatch(t, "`s3fence (prove [^`]+)`", page))...)
}
