//go:build unix

package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/s3fence/s3fence/internal/testhelp/tier"
)

// The Lambda function compiles as printed. It names no encryption, which would replace the bucket's own key.
func TestLambdaExampleCompiles(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	source := submatch(t, "(?s)## FIFO messages.*?```go\n(.*?)```", readDocs(t, "dev/testdata/0.17.0/go.md"))
	if strings.Contains(source, "SSE") {
		t.Error("it names an encryption")
	}
	dir := t.TempDir()
	name := filepath.Join(dir, "main.go")
	if err := os.WriteFile(name, []byte(source), 0o600); err != nil {
		t.Fatal(err)
	}
	if out, err := exec.CommandContext(t.Context(), "go", "list", "-export", name).CombinedOutput(); err != nil { // it does not link
		t.Errorf("%v:\n%s", err, out)
	}
}

// handlerTest sends identical messages to the manual's handler, in a store whose ETags repeat.
const handlerTest = `package handler

import (
	"context"
	"errors"
	"fmt"
	"os"
	"testing"

	"github.com/aws/aws-lambda-go/events"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/localstack"
	"github.com/s3fence/s3fence/s3store"
	"github.com/s3fence/s3fence/worker"
)

var stamped = %s

var unstamped = %s

var handle = map[string]func(context.Context, *worker.Job, events.SQSMessage) error{"stamped": stamped, "unstamped": unstamped}[os.Getenv("HANDLER")]

func TestEqualMessages(t *testing.T) {
	local, err := localstack.Open(t.TempDir(), &localstack.Options{MD5ETags: true})
	if err != nil {
		t.Fatal(err)
	}
	defer local.Close()
	g := guard.New(local.Store("reports"), &guard.Options{Profile: s3store.AWSProfile("reports")})
	deliver := worker.New(g, local, "reports", nil).SQS(handle)
	for n := range 300 {
		fifo := map[string]string{"MessageGroupId": "sales", "SequenceNumber": fmt.Sprint(n + 1)}
		batch := events.SQSEvent{Records: []events.SQSMessage{{MessageId: fmt.Sprint(n), Body: "OK", Attributes: fifo}}}
		if response, err := deliver(t.Context(), batch); err != nil || len(response.BatchItemFailures) > 0 {
			t.Fatalf("message %%d has failed: %%v", n, err)
		}
	}
}
`

// That test passes with the manual's handler, and fails at the third message without the stamp.
func TestManualsHandlerTest(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	page := readDocs(t, "dev/testdata/0.17.0/go.md")
	stamped := submatch(t, `(?s)w\.SQS\((func.*?\n\t\})\)\)`, page)
	unstamped := strings.Replace(stamped, " + job.Stamp()", "", 1)
	source := fmt.Sprintf(handlerTest, stamped, unstamped)
	dir := t.TempDir()
	name := filepath.Join(dir, "handler_test.go")
	if err := os.WriteFile(name, []byte(source), 0o600); err != nil {
		t.Fatal(err)
	}
	program := filepath.Join(dir, "handler.test")
	if out, err := exec.CommandContext(t.Context(), "go", "test", "-c", "-vet=off", "-ldflags=-s -w", "-o", program, name).CombinedOutput(); err != nil {
		t.Fatalf("%v:\n%s", err, out)
	}
	for handler, want := range map[string]string{"stamped": "PASS", "unstamped": "message 2 has failed"} {
		cmd := exec.CommandContext(t.Context(), program)
		cmd.Env = append(os.Environ(), "HANDLER="+handler)
		if out, err := cmd.CombinedOutput(); !strings.Contains(string(out), want) {
			t.Errorf("the %s handler: want %q, got %v:\n%s", handler, want, err, out)
		}
	}
}
