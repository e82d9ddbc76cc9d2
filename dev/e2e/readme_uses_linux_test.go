package e2e

import (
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

	"github.com/s3fence/s3fence/internal/testhelp/lambdaapi"
	"github.com/s3fence/s3fence/internal/testhelp/tier"
	"github.com/s3fence/s3fence/localstack/servers/serverstest"
)

// blockOf returns the first code block of a language in a section of a page.
func blockOf(t *testing.T, page, title, language string) string {
	t.Helper()
	_, section, _ := strings.Cut(readDocs(t, page), "\n## "+title+"\n")
	section, _, _ = strings.Cut(section, "\n## ")
	return submatch(t, "(?s)```"+language+"\n(.*?)```", section)
}

// dynamoProgram is what a reader adds to the README's worker and to the owner of go.md.
const dynamoProgram = `package main

import (
	"context"
	"errors"
	"log"
	"os"
	"strings"

	"github.com/aws/aws-lambda-go/events"
	"github.com/aws/aws-lambda-go/lambda"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/service/dynamodb"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/s3fence/s3fence"
	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/issuer"
	"github.com/s3fence/s3fence/s3store"
	"github.com/s3fence/s3fence/worker"
)

var ctx = context.Background()
var cfg, _ = config.LoadDefaultConfig(ctx)

func work() { %s }

func own() error {
	%s
	if err != nil {
		return err
	}
	in := &s3.PutObjectInput{Bucket: new("bucket"), Key: new("totals/k"), Body: strings.NewReader("total")}
	_, err = owner.Client().PutObject(owner.Context(), in)
	return errors.Join(err, owner.Close())
}

func main() {
	if os.Args[1] == "work" {
		work()
	} else if err := own(); err != nil {
		log.Fatal(err)
	}
}
`

// dynamoSource writes that program for a bucket, and returns its file.
func dynamoSource(t *testing.T, bucket string) string {
	t.Helper()
	source := fmt.Sprintf(dynamoProgram, blockOf(t, "README.md", "Guard a worker", "go"), blockOf(t, "docs/go.md", "Keep the counter in DynamoDB", "go"))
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

// lambdaRuntime returns the address of a stand-in for Lambda that delivers these SQS events.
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
			if !strings.HasSuffix(r.URL.Path, "/response") || strings.Contains(string(answer), "itemIdentifier") {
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

// The README's worker and upload, and the owner of go.md, work as printed in one new bucket without KMS.
// The worker gets more equal messages than a ledger has room for, and then an old one again.
func TestUsesInOneBucket(t *testing.T) {
	t.Parallel()
	m := serverstest.SharedMinIONoKMS(t)
	bucket := serverstest.Name(t)
	makeBuckets(t, m, bucket)
	program := filepath.Join(t.TempDir(), "program")
	if out, err := exec.CommandContext(t.Context(), "go", "build", "-ldflags=-s -w", "-o", program, dynamoSource(t, bucket)).CombinedOutput(); err != nil {
		t.Fatalf("%v:\n%s", err, out)
	}
	first := lambdaapi.FIFOMessage("day", 1, "monday")
	messages := []string{first}
	for n := range 240 {
		messages = append(messages, lambdaapi.FIFOMessage("day", n+2, "tuesday"))
	}
	messages = append(messages, first)
	env := []string{"PROGRAM=" + program, "RUNTIME=" + lambdaRuntime(t, messages...)}
	settings := serverEnv(m, serverstest.Dynalite(t, nil))
	// At an IP address, the SDK puts the bucket in the path by itself. At a host name, the examples must ask for that.
	settings["AWS_ENDPOINT_URL_S3"] = settings["OTHER_ENDPOINT"]
	for k, v := range settings {
		env = append(env, k+"="+v)
	}
	upload := blockOf(t, "README.md", "Guard an upload", "sh")
	script := strings.Join([]string{
		"echo first >report.csv", upload,
		"echo second >report.csv", upload,

		blockOf(t, "README.md", "Guard a worker", "sh"),
		`AWS_LAMBDA_RUNTIME_API=$RUNTIME "$PROGRAM" work || true`,
		`test "$(s3fence cat s3://bucket/latest/day.txt | sed -n 1p)" = tuesday`,

		blockOf(t, "docs/go.md", "Keep the counter in DynamoDB", "sh"),
		`"$PROGRAM" own; "$PROGRAM" own`,
		"s3fence put --scope totals report.csv s3://bucket/totals/k",
	}, "\n")
	followWithPath(t, os.Getenv("PATH"), strings.ReplaceAll(script, "s3://bucket", "s3://"+bucket), env,
		`status code: 410`, `totals/k: token 3 \(scope totals\).*previously token 2`)

	report, err := serverstest.S3Client(m).GetObject(t.Context(), &s3.GetObjectInput{Bucket: &bucket, Key: new("reports/report.csv")})
	if err != nil {
		t.Fatal(err)
	}
	defer report.Body.Close()
	if got, err := io.ReadAll(report.Body); err != nil || string(got) != "second\n" {
		t.Errorf("a plain reader gets %q, %v", got, err)
	}
}
