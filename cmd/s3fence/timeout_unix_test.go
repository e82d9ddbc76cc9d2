//go:build unix

package main

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/s3fence/s3fence/cmd/s3fence/internal/cli"
)

func TestTimeoutOnANamedPipe(t *testing.T) {
	t.Parallel()
	env := map[string]string{"S3FENCE_LOCAL": t.TempDir()}
	for _, line := range []string{"put --scope s PIPE s3://data/k", "put --token @PIPE - s3://data/k"} {
		pipe := filepath.Join(t.TempDir(), "pipe")
		if err := syscall.Mkfifo(pipe, 0o600); err != nil {
			t.Skip("this disk has no named pipes:", err)
		}
		code, said := call(t, env, nil, strings.Fields(strings.Replace(line, "PIPE", pipe, 1)+" --timeout 1ms")...)
		if code != cli.ExitInterrupted || !strings.Contains(said, "nothing was written") {
			t.Errorf("%s: exit code %d: %s", line, code, said)
		}
		if w, err := os.OpenFile(pipe, os.O_RDWR, 0); err == nil { // lets the abandoned call return
			w.Close()
		}
	}
}
