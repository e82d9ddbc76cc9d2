// Package lambdaapi runs a program as Lambda does, behind a small Runtime API on loopback.
package lambdaapi

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"
	"time"
)

// The results of an invocation that the program did not answer.
const (
	Exited = "exited"
	Killed = "killed at the deadline"
)

// startTimeout is how long a program may take to ask for its first event.
const startTimeout = 4 * time.Minute

// A Function is one instance of a function, and handles one event at a time. Its program starts at the
// first invocation, and again after it has ended.
type Function struct {
	// Freeze stops the program and its descendants between invocations. It works only on Linux.
	Freeze bool
	// MayKill, if set, is polled after the deadline, and postpones the kill until it returns true. It lets a
	// test wait for an event that a slow machine would not reach in time.
	MayKill func() bool

	t         *testing.T
	env, args []string
	log       string   // a file, so that earlier output is there when an answer arrives
	running   *sandbox // nil before a cold start
}

// New returns a function that runs args with the variables env. It ends with the test.
func New(t *testing.T, env []string, args ...string) *Function {
	f := &Function{t: t, env: env, args: args, log: filepath.Join(t.TempDir(), "log")}
	t.Cleanup(func() {
		f.stop()
		if t.Failed() {
			t.Logf("the function wrote:\n%s", f.Log())
		}
	})
	return f
}

// Log returns all that the program has printed.
func (f *Function) Log() string {
	text, _ := os.ReadFile(f.log) // it is missing before the first start
	return string(text)
}

// Invoke delivers an event, and returns "response BODY", "error BODY", [Exited] or [Killed]. The timeout
// does not include a cold start.
func (f *Function) Invoke(event string, timeout time.Duration) string {
	f.t.Helper()
	if f.running == nil {
		if err := f.start(); err != nil {
			f.t.Errorf("start the function: %v", err)
			f.stop()
			return Exited
		}
	}
	s := f.running
	thaw(s.process)
	s.invocations <- invocation{event, time.Now().Add(timeout)}
	overdue := time.After(timeout)
	result := Exited
	for {
		select {
		case result = <-s.answers:
		case <-s.idle:
			if f.Freeze {
				freeze(s.process)
			}
			return result
		case <-s.exited:
			f.stop()
			return result
		case <-overdue:
			if f.MayKill != nil && !f.MayKill() {
				overdue = time.After(100 * time.Millisecond)
				continue
			}
			f.stop()
			return Killed
		}
	}
}

// start returns once the program has asked for an event.
func (f *Function) start() error {
	log, err := os.OpenFile(f.log, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		return err
	}
	defer log.Close()
	s := newSandbox()
	cmd := exec.Command(f.args[0], f.args[1:]...)
	cmd.Env = append(slices.Clone(f.env), "AWS_LAMBDA_RUNTIME_API="+s.api.Listener.Addr().String())
	cmd.Stdout = log
	cmd.Stderr = log
	endWithParent(cmd)
	if err := cmd.Start(); err != nil {
		s.api.Close()
		return err
	}
	s.process = cmd.Process
	f.running = s
	go func() {
		_ = cmd.Wait() // Lambda treats all exit codes alike
		close(s.exited)
	}()
	select {
	case <-s.idle:
		return nil
	case <-s.exited:
		return fmt.Errorf("it ended with %s", cmd.ProcessState)
	case <-time.After(startTimeout):
		return fmt.Errorf("it asked for no event in %v", startTimeout)
	}
}

func (f *Function) stop() {
	s := f.running
	if s == nil {
		return
	}
	kill(s.process)
	<-s.exited
	s.api.Close()
	f.running = nil
}

type invocation struct {
	event    string
	deadline time.Time
}

// A sandbox is one process of a function, with its Runtime API.
type sandbox struct {
	process     *os.Process
	api         *httptest.Server
	idle        chan struct{} // gets a value whenever the process asks for an event
	invocations chan invocation
	answers     chan string
	exited      chan struct{}
}

func newSandbox() *sandbox {
	s := &sandbox{idle: make(chan struct{}, 1), invocations: make(chan invocation, 1), answers: make(chan string), exited: make(chan struct{})}
	mux := http.NewServeMux()
	mux.HandleFunc("GET /2018-06-01/runtime/invocation/next", s.next)
	mux.HandleFunc("POST /2018-06-01/runtime/invocation/request-1/{kind}", s.answer)
	s.api = httptest.NewServer(mux)
	return s
}

func (s *sandbox) next(w http.ResponseWriter, _ *http.Request) {
	s.idle <- struct{}{}
	select {
	case in := <-s.invocations:
		h := w.Header()
		h.Set("Content-Type", "application/json")
		h.Set("Lambda-Runtime-Aws-Request-Id", "request-1")
		h.Set("Lambda-Runtime-Deadline-Ms", fmt.Sprint(in.deadline.UnixMilli()))
		h.Set("Lambda-Runtime-Invoked-Function-Arn", "arn:aws:lambda:eu-central-1:111122223333:function:worker")
		fmt.Fprint(w, in.event)
	case <-s.exited:
	}
}

func (s *sandbox) answer(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body) // the test notices a short one
	select {
	case s.answers <- r.PathValue("kind") + " " + string(body):
	case <-s.exited:
	}
	w.WriteHeader(http.StatusAccepted)
}
