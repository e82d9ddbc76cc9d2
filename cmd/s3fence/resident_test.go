package main

import (
	"context"
	"encoding/gob"
	"errors"
	"io"
	"os"
	"os/exec"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"
)

// A resident is a process that runs one script's commands, one after the other. Most commands
// take less time than a process takes to start, so ./test quick uses residents. The scripts
// can't share the test's process, since each has its own folder and environment.
type resident struct {
	calls   *gob.Encoder
	results *gob.Decoder
}

// residentVariable turns the test binary into a resident.
const residentVariable = "S3FENCE_TEST_RESIDENT"

type residentCall struct {
	Dir       string
	Env, Args []string
}

type residentResult struct {
	Stdout, Stderr []byte
	Exit           int
}

// TestResident covers residents in the full run, where the other scripts don't use them.
func TestResident(t *testing.T) {
	t.Parallel()
	p := scriptParams(nil, true)
	p.Files = []string{"testdata/script/put.txtar"}
	testscript.Run(t, p)
}

// suits reports whether a command behaves in a resident as in a process of its own.
func (r *resident) suits(ts *testscript.TestScript, args []string) bool {
	return r != nil && args[0] == "s3fence" && unexported(ts, "stdin").IsZero() && unexported(ts, "ttyin").IsZero() &&
		!slices.ContainsFunc(args, func(arg string) bool {
			return arg == "run" || arg == "serve" || strings.HasSuffix(arg, "version") || strings.HasPrefix(arg, "/dev/")
		})
}

// unexported reads a script's state, which testscript shows only to the processes it starts.
func unexported(ts *testscript.TestScript, field string) reflect.Value {
	return reflect.ValueOf(ts).Elem().FieldByName(field)
}

// run runs s3fence with args and returns its exit code.
func (r *resident) run(ts *testscript.TestScript, args []string) int {
	if r.calls == nil {
		r.start(ts)
	}
	call := residentCall{Dir: ts.MkAbs("."), Args: args}
	for _, kv := range unexported(ts, "env").Seq2() {
		call.Env = append(call.Env, kv.String())
	}
	ts.Check(r.calls.Encode(call))
	var res residentResult
	ts.Check(r.results.Decode(&res))
	_, outErr := ts.Stdout().Write(res.Stdout)
	_, errErr := ts.Stderr().Write(res.Stderr)
	ts.Check(errors.Join(outErr, errErr))
	return res.Exit
}

func (r *resident) start(ts *testscript.TestScript) {
	self, err := os.Executable()
	ts.Check(err)
	cmd := exec.Command(self)
	cmd.Env, cmd.Stderr = append(os.Environ(), residentVariable+"=1"), os.Stderr
	in, err := cmd.StdinPipe()
	ts.Check(err)
	out, err := cmd.StdoutPipe()
	ts.Check(err)
	ts.Check(cmd.Start())
	ts.Defer(func() {
		_ = in.Close()
		_ = cmd.Wait() // a crash has already failed the command that caused it
	})
	r.calls, r.results = gob.NewEncoder(in), gob.NewDecoder(out)
}

// reside answers calls until standard input ends.
func reside() error {
	calls, results := gob.NewDecoder(os.Stdin), gob.NewEncoder(os.Stdout)
	for {
		var call residentCall
		if err := calls.Decode(&call); errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
		os.Clearenv()
		for _, kv := range call.Env {
			k, v, _ := strings.Cut(kv, "=")
			if err := os.Setenv(k, v); err != nil {
				return err
			}
		}
		if err := os.Chdir(call.Dir); err != nil {
			return err
		}
		var stdout, stderr lockedBuffer
		a := &app{stdin: strings.NewReader(""), stdout: &stdout, stderr: &stderr, getenv: os.Getenv}
		exit := a.main(context.Background(), call.Args)
		if err := results.Encode(residentResult{stdout.buf, stderr.buf, exit}); err != nil {
			return err
		}
	}
}

// A lockedBuffer takes concurrent writes, as a file does.
type lockedBuffer struct {
	mu  sync.Mutex
	buf []byte
}

func (b *lockedBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.buf = append(b.buf, p...)
	return len(p), nil
}
