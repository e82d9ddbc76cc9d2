//go:build unix

package e2e

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"testing"
)

// The next run removes the copy of the credentials that a killed run has left, but not that of a living one.
func TestCredentialsOfAKilledRun(t *testing.T) {
	t.Parallel()
	credentials := filepath.Join(t.TempDir(), "credentials")
	// The profile of another store gets a mark, which for this name is possible only in a copy of this file.
	const profile = "[other store]\nendpoint_url = http://127.0.0.1:1\naws_access_key_id = a\naws_secret_access_key = secret\n"
	if err := os.WriteFile(credentials, []byte(profile), 0o600); err != nil {
		t.Fatal(err)
	}
	env := append(embedded(t), "TMPDIR="+t.TempDir(), "AWS_SHARED_CREDENTIALS_FILE="+credentials, "AWS_CONFIG_FILE=nofile", "AWS_EC2_METADATA_DISABLED=true")
	start := func(url string) (r *running, copied string) {
		r = begin(t, nil, env, "run", url, "--ttl", "1h", "--", "sh", "-c", "echo copy $AWS_SHARED_CREDENTIALS_FILE; read end")
		copied = r.line("copy")
		if copied == credentials {
			t.Fatal("the job has no copy")
		}
		return r, copied
	}
	killed, left := start("s3://demo/a/")
	living, inUse := start("s3://demo/b/")
	killed.send(syscall.SIGKILL)
	killed.in.Close()
	killed.end(-1)

	s3fenceSays(t, env, "run", "s3://demo/c/", "--", "true")
	if _, err := os.Stat(left); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("the killed run's copy: %v", err)
	}
	if _, err := os.Stat(inUse); err != nil {
		t.Error(err)
	}
	living.in.Close()
	living.end(1)
}
