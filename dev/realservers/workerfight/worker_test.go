//go:build unix

package workerfight

// This file has what a worker of the fight must do, in any language, and the worker in Go. The one in Python is in testdata.
//
// A worker is a process that finds its servers and keys in the usual AWS variables, and its bucket in BUCKET. It reads
// one event from each line of its standard input, handles it as a change under in/, and prints each [report] as a line
// of JSON. It writes [convert] of the input to the same name under out/, or deletes that if the input is missing.
// PLAIN_DYNAMODB is an endpoint without faults, from which it may read the counter.

import (
	"bufio"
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

	"github.com/s3fence/s3fence"
	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/installed"
	"github.com/s3fence/s3fence/internal/testhelp/servers"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
)

// A program is the command line of a worker, and the variables that it needs besides the common ones.
type program struct{ argv, env []string }

// programs are the kinds of worker. The lanes take them in turn.
var programs = []func(*testing.T) program{goWorker, goWorker, pythonWorker}

// A report is a line of a worker's output.
type report struct {
	What string `json:"what"`
	// Key is that of a write. The number of its token is at least Lowest, and at most Highest.
	Key     string `json:"key,omitempty"`
	Lowest  int64  `json:"lowest,omitempty"`
	Highest int64  `json:"highest,omitempty"`
	// Outcome and Version are the write's result. Version may be empty.
	Outcome string `json:"outcome,omitempty"`
	Version string `json:"version,omitempty"`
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

// workerVariable makes the test binary a worker.
const workerVariable = "S3FENCE_TEST_WORKER"

func goWorker(t *testing.T) program {
	exe, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	return program{argv: []string{exe}, env: []string{workerVariable + "=1"}}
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

// work is the worker in Go.
func work() error {
	client := serverstest.S3Client(&servers.Server{
		URL: os.Getenv("AWS_ENDPOINT_URL_S3"), Region: os.Getenv("AWS_DEFAULT_REGION"),
		AccessKey: os.Getenv("AWS_ACCESS_KEY_ID"), SecretKey: os.Getenv("AWS_SECRET_ACCESS_KEY"),
	})
	root := "s3://" + os.Getenv("BUCKET")
	w, err := s3fence.NewWorker(client, root+"/out/", nil)
	if err != nil {
		return err
	}
	out := json.NewEncoder(os.Stdout)
	handler := w.S3Changes(root+"/in/", func(ctx context.Context, job *s3fence.Job, bucket, key string) error {
		input, err := read(ctx, client, bucket, key)
		if err != nil {
			return err
		}
		output := "out/" + strings.TrimPrefix(key, "in/")
		number := job.Token().Number()
		var res guard.Result
		switch {
		case input == nil:
			if err := out.Encode(report{What: deleting, Key: output, Lowest: number, Highest: number}); err != nil {
				return err
			}
			res, err = job.Delete(ctx, output, nil)
		case number%4 == 0:
			res, err = job.PutStream(ctx, output, bytes.NewBuffer(convert(input)), nil)
		default:
			res, err = job.Put(ctx, output, s3fence.Bytes(convert(input)), nil)
		}
		if err != nil {
			return err
		}
		return out.Encode(report{What: written, Key: output, Lowest: number, Highest: number, Outcome: string(res.Outcome), Version: res.VersionID})
	})
	events := bufio.NewScanner(os.Stdin)
	for events.Scan() {
		end := report{What: ended}
		if _, err := handler.Invoke(context.Background(), events.Bytes()); err != nil {
			end.Error = err.Error()
			end.Reason, _ = engine.Explain(err)
		}
		if err := out.Encode(end); err != nil {
			return err
		}
	}
	return events.Err()
}

// read makes a plain GET. It returns nil for a 404.
func read(ctx context.Context, client *s3.Client, bucket, key string) ([]byte, error) {
	out, err := client.GetObject(ctx, &s3.GetObjectInput{Bucket: &bucket, Key: &key})
	if errors.As(err, new(*types.NoSuchKey)) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	defer out.Body.Close()
	return io.ReadAll(out.Body)
}
