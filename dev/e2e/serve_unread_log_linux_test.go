package e2e

import (
	"bufio"
	"context"
	"encoding/json"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
)

// A serve whose log nobody reads goes on serving, and releases its lease when it is told to end.
func TestServeWithAnUnreadLog(t *testing.T) {
	t.Parallel()
	const (
		scope    = "s3://demo/out/"
		requests = 150 // whose lines are more than the queue holds
	)
	// stopped returns a serve that has had its requests and SIGTERM, and has released its lease.
	stopped := func(t *testing.T, stdout, stderr *os.File, keySize int) *exec.Cmd {
		env := embedded(t)
		socket := shortSocket(t)
		ctx, cancel := context.WithTimeout(t.Context(), processTimeout)
		t.Cleanup(cancel)
		serve := exec.CommandContext(ctx, exe(), "serve", "--json", "--log-format=json", "--lease", "--ttl=1h", "--listen=unix:"+socket,
			"--credentials-file", filepath.Join(t.TempDir(), "keys"), scope)
		serve.Env = environment(t, env...)
		serve.Stdout = stdout
		serve.Stderr = stderr
		if err := serve.Start(); err != nil {
			t.Fatal(err)
		}
		serverstest.Until(t, "serve is ready", func() bool { return statusAt(t, socket, "/-/ready") == http.StatusOK })
		for range requests {
			if status := statusAt(t, socket, "/demo/"+strings.Repeat("k", keySize)); status == 0 {
				t.Fatal("no response")
			}
		}
		kill(t, serve.Process.Pid, syscall.SIGTERM)
		serverstest.Until(t, "the lease is free", func() bool { return strings.Contains(s3fenceSays(t, env, "lease", "show", scope), "is free") })
		return serve
	}

	t.Run("nobody ever reads it", func(t *testing.T) {
		t.Parallel()
		_, log := fullPipe(t)
		result, err := os.Create(filepath.Join(t.TempDir(), "result"))
		if err != nil {
			t.Fatal(err)
		}
		defer result.Close()
		err = stopped(t, result, log, 1).Wait()
		if said, _ := os.ReadFile(result.Name()); err != nil || !strings.Contains(string(said), `"outcome":"done"`) {
			t.Errorf("%v, and it said %s", err, said)
		}
	})
	t.Run("a late reader gets the count and then the result", func(t *testing.T) {
		t.Parallel()
		reader, output := fullPipe(t)
		serve := stopped(t, output, output, 40_000)
		output.Close()
		var logged, dropped int
		var last string
		for lines := bufio.NewScanner(reader); lines.Scan(); {
			var line struct {
				Msg, Outcome string
				Lines        int
			}
			if err := json.Unmarshal(lines.Bytes(), &line); err != nil && lines.Text() != "" {
				t.Fatalf("%.200s: %v", lines.Text(), err)
			}
			if line.Msg == "request" {
				logged++
			}
			dropped += line.Lines
			last = line.Outcome
		}
		if err := serve.Wait(); err != nil || last != "done" || dropped == 0 || logged+dropped != requests {
			t.Errorf("%v: %d requests were logged and %d dropped, and the last outcome is %q", err, logged, dropped, last)
		}
	})
}
