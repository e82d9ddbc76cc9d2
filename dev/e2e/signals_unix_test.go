//go:build unix

package e2e

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/s3fence/s3fence/internal/testhelp/faultproxy"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/internal/testhelp/tier"
)

// A terminal hangup during a multipart upload leaves nothing behind. Under nohup, the
// upload continues.
func TestHangup(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	m := serverstest.SharedMinIO(t)
	const bucket = "hangup"
	shareBucket(t, m, bucket)
	file := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(file, make([]byte, 17<<20), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, tt := range []struct {
		name   string
		before string // in the shell
		exit   int
		says   string
	}{
		{"hangup", "", 130, "interrupted, nothing was written"},
		{"nohup", "trap '' HUP; ", 0, ""},
	} {
		t.Run(tt.name, func(t *testing.T) {
			p, err := faultproxy.New(m.URL)
			if err != nil {
				t.Fatal(err)
			}
			defer p.Close()
			held := p.Hold(faultproxy.Rule{Method: http.MethodPut, Nth: 2, Fault: faultproxy.Fault{Kind: faultproxy.HoldAnswer}})
			put := program(t, serverstest.At(m, p.URL()), "put", "--token", tokenOf48, file, "s3://"+bucket+"/"+tt.name)
			ctx, cancel := context.WithTimeout(t.Context(), processTimeout)
			defer cancel()
			cmd := exec.CommandContext(ctx, "sh", append([]string{"-c", tt.before + `exec "$0" "$@"`}, append([]string{put.Path}, put.Args[1:]...)...)...)
			var stderr bytes.Buffer
			cmd.Env, cmd.Stderr = put.Env, &stderr
			if err := cmd.Start(); err != nil {
				t.Fatal(err)
			}
			reached(t, held)
			if err := cmd.Process.Signal(syscall.SIGHUP); err != nil {
				t.Fatal(err)
			}
			if tt.exit == 0 {
				held.Release()
			}
			if err := cmd.Wait(); err != nil && !errors.As(err, new(*exec.ExitError)) {
				t.Fatal(err)
			}
			if got := cmd.ProcessState.ExitCode(); got != tt.exit || !strings.Contains(stderr.String(), tt.says) {
				t.Errorf("exit code %d, said %q, want %d, %q", got, &stderr, tt.exit, tt.says)
			}
			letArrive(t, p, held)
			nothingLeft(t, m, bucket)
		})
	}
}

// A request to stop that arrives many times is no kill: the command waits for the answer to its
// write and gives up its permit, so that the next owner does not wait. A second Ctrl-C kills.
// Package supervise tests on a fake clock that the echo of the first one does not.
func TestStopRequestsRepeat(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	s := newNightlyScope(t, "run-repeat")
	writing := func(key string) (*running, *faultproxy.Injection) {
		held := s.proxy.Hold(faultproxy.Rule{Method: http.MethodPut, Key: "out/" + key, Fault: faultproxy.Fault{Kind: faultproxy.HoldAnswer}})
		r := begin(t, nil, s.env, "put", "--no-wait", "signals_unix_test.go", "s3://run-repeat/out/"+key)
		reached(t, held)
		return r, held
	}
	for key, signals := range map[string][]os.Signal{
		"cgroup": {syscall.SIGTERM, syscall.SIGTERM, syscall.SIGHUP, syscall.SIGTERM},
		"github": {os.Interrupt, syscall.SIGTERM},
	} {
		r, held := writing(key)
		for _, sig := range signals {
			r.send(sig)
			time.Sleep(30 * time.Millisecond) // or they would merge
		}
		held.Release()
		if code, _ := r.endsWith(); code < 0 {
			t.Fatalf("%s: it was killed", key)
		}
	}
	r, _ := writing("impatient")
	go func() {
		for r.Process.Signal(os.Interrupt) == nil {
			time.Sleep(100 * time.Millisecond)
		}
	}()
	r.end(-1)
}

// If the reader closes the output, the command still cleans up and prints no error.
func TestOutputClosed(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	src, dst, local := t.TempDir(), t.TempDir(), t.TempDir()
	for i := range 40 {
		if err := os.WriteFile(filepath.Join(src, fmt.Sprint(i)), make([]byte, 1<<20), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	s3fence := func(args ...string) *exec.Cmd {
		cmd := exec.CommandContext(t.Context(), exe(), args...)
		cmd.Env = append(os.Environ(), "S3FENCE_LOCAL="+local)
		return cmd
	}
	if out, err := s3fence("put", "-r", "--scope", "s", src, "s3://demo").CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	for _, args := range [][]string{
		{"put", "-r", "--scope", "s", src, "s3://demo"},
		{"put", "--scope", "s", filepath.Join(src, "0"), "s3://demo/0"},
		{"put", "--json", "--scope", "s", filepath.Join(src, "0"), "s3://demo/0"},
		{"get", "-r", "s3://demo", dst},
		{"get", "-r", "--json", "s3://demo", dst},
		{"cat", "s3://demo/0"},
		{"ls", "s3://demo"},
		{"audit", "--json", "s3://demo"},
		{"token", "show", tokenOf48},
	} {
		r, w, err := os.Pipe()
		if err != nil {
			t.Fatal(err)
		}
		cmd := s3fence(args...)
		var stderr bytes.Buffer
		cmd.Stdout, cmd.Stderr = w, &stderr
		r.Close()
		err = cmd.Run()
		w.Close()
		if cmd.ProcessState.ExitCode() != 128+int(syscall.SIGPIPE) || withoutLocalNote(stderr.String()) != "" {
			t.Errorf("%v: %v, said %q", args, err, &stderr)
		}
	}
	for name := range hashes(t, dst, "") {
		if strings.HasPrefix(filepath.Base(name), ".s3fence-") {
			t.Errorf("%s is left", name)
		}
	}
	// Child processes must not inherit any of this.
	cmd := s3fence("run", "--guard-s3=false", "s3://jobs/r/", "--", "sh", "-c", "kill -PIPE $$; echo it goes on")
	if out, _ := cmd.CombinedOutput(); cmd.ProcessState.ExitCode() != 128+int(syscall.SIGPIPE) || strings.Contains(string(out), "goes on") {
		t.Errorf("%v: %s", cmd.ProcessState, out)
	}
}
