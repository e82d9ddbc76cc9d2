//go:build unix

package workerfight

// This file has what a worker of the fight must do, in any language. The one in Go is in goworker_test.go, and the one in Python in testdata.
//
// A worker is a process that finds its servers and keys in the usual AWS variables, and its bucket in BUCKET. It reads
// one event from each line of its standard input, handles it as a change under in/, and prints each [report] as a line
// of JSON. It writes [convert] of the input to [layout.outputOf] its name, or deletes that if the input is missing.
// PLAIN_DYNAMODB is an endpoint without faults, from which it may read the counter.

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"sync"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/testhelp/installed"
	"github.com/s3fence/s3fence/s3store"
)

// A program is the command line of a worker, and the variables that it needs besides the common ones.
type program struct{ argv, env []string }

// A layout says where a fight's scope is.
type layout struct {
	// Bucket has the inputs and the fence. The scope's table has the same name, unless InBucket is set.
	Bucket   string
	InBucket bool
	// Second is the further bucket of a named scope. Without one, the scope is a URL's.
	Second string
}

func (l layout) buckets() []string {
	if l.Second == "" {
		return []string{l.Bucket}
	}
	return []string{l.Bucket, l.Second}
}

// scope returns the scope's name or URL.
func (l layout) scope() string {
	if l.Second == "" {
		return "s3://" + l.Bucket + "/out/"
	}
	return "mirror"
}

// guard returns a Guard for one of the buckets. iss may be nil.
func (l layout) guard(client *s3.Client, bucket string, iss guard.Issuer) *guard.Guard {
	o := guard.Options{Issuer: iss}
	if bucket != l.Bucket {
		o.RootStore = s3store.New(client, l.Bucket, nil)
	}
	return s3store.New(client, bucket, nil).Guard(&o)
}

// An output is an object that the workers write.
type output struct {
	Bucket string `json:"bucket,omitempty"`
	Key    string `json:"key,omitempty"`
}

// outputOf returns the output of an input. With two buckets, a round's two inputs have the same key in different buckets.
func (l layout) outputOf(name string) output {
	if stem, isSecond := strings.CutSuffix(name, "1"); isSecond && l.Second != "" {
		return output{l.Second, "out/" + stem + "0"}
	}
	return output{l.Bucket, "out/" + name}
}

// A report is a line of a worker's output.
type report struct {
	What string `json:"what"`
	// The number of the token of a write is at least Lowest, and at most Highest.
	output
	Lowest  int64 `json:"lowest,omitempty"`
	Highest int64 `json:"highest,omitempty"`
	// Outcome and Version are the write's result. Version may be empty.
	Outcome string `json:"outcome,omitempty"`
	Version string `json:"version,omitempty"`
	// Way is one of [ways], or empty.
	Way string `json:"way,omitempty"`
	// Error is the text of an event's error, and Reason is its word, as in the command's JSON.
	Error  string `json:"error,omitempty"`
	Reason string `json:"reason,omitempty"`
}

// allows reports whether the write's token may have the number n.
func (r report) allows(n int64) bool { return r.Lowest <= n && n <= r.Highest }

// The kinds of report.
const (
	deleting = "deleting" // precedes a delete
	written  = "written"  // follows a put or a delete that has returned no error
	ended    = "ended"    // follows an event
)

// largeInput is the content whose output is uploaded in parts.
const largeInput = "large"

// convert returns the output of an input.
func convert(input []byte) []byte {
	if string(input) == largeInput {
		return bytes.Repeat(input, 1_300_000)
	}
	return input
}

// workerVariable makes the test binary a worker. It has the [layout] as JSON.
const workerVariable = "S3FENCE_TEST_WORKER"

func goWorker(t *testing.T, l layout) program {
	exe, unknown := os.Executable()
	text, err := json.Marshal(l)
	if err := errors.Join(unknown, err); err != nil {
		t.Fatal(err)
	}
	return program{argv: []string{exe}, env: []string{workerVariable + "=" + string(text)}}
}

// pythonWorker returns the worker in Python. Its package finds the command on PATH.
func pythonWorker(t *testing.T) program {
	python := installed.Boto3(t)
	bin, err := builtCommand()
	if err != nil {
		t.Fatal(err)
	}
	return program{argv: []string{python, "-B", "testdata/worker.py"}, env: []string{"PATH=" + bin, "PYTHONPATH=../../../python/src"}}
}

// commandDir is a temporary directory for builtCommand.
var commandDir string

// builtCommand returns a directory with the command s3fence.
var builtCommand = sync.OnceValues(func() (string, error) {
	out, err := exec.Command("go", "build", "-buildvcs=false", "-ldflags=-s -w", "-o", commandDir, "../../../cmd/s3fence").CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("build the command: %w\n%s", err, out)
	}
	return commandDir, nil
})

// read makes a plain GET. It returns nil for a 404, and otherwise also the ETag.
func read(ctx context.Context, client *s3.Client, bucket, key string) (body []byte, etag string, err error) {
	out, err := client.GetObject(ctx, &s3.GetObjectInput{Bucket: &bucket, Key: &key})
	if errors.As(err, new(*types.NoSuchKey)) {
		return nil, "", nil
	}
	if err != nil {
		return nil, "", err
	}
	defer out.Body.Close()
	body, err = io.ReadAll(out.Body)
	return body, *out.ETag, err
}
