package e2e

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/s3fence/s3fence/internal/testhelp/disk"
	"github.com/s3fence/s3fence/internal/testhelp/faultproxy"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/internal/testhelp/tier"
)

// whileSent runs s3fence, and calls change while the response to its n-th PUT is in flight.
func whileSent(t *testing.T, n int, change func() error, args ...string) (exitCode int, stdout, stderr string) {
	t.Helper()
	m := serverstest.SharedMinIO(t)
	p, err := faultproxy.New(m.URL)
	if err != nil {
		t.Fatal(err)
	}
	defer p.Close()
	held := p.Hold(faultproxy.Rule{Method: http.MethodPut, Nth: n, Fault: faultproxy.Fault{Kind: faultproxy.HoldAnswer}})
	changed := make(chan error, 1)
	go func() {
		<-held.Reached()
		changed <- change()
		held.Release()
	}()
	exitCode, stdout, stderr = minioApp(t, p.URL(), serverEnv(m, m))(args...)
	if err := <-changed; err != nil {
		t.Fatal(err)
	}
	return exitCode, stdout, stderr
}

func appendTo(name string) error {
	f, err := os.OpenFile(name, os.O_APPEND|os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	defer f.Close()
	_, err = f.WriteString("more")
	return err
}

// The upload of a file that changes while it is sent fails. The error names the change as its cause.
func TestPutChanging(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	const bucket = "put-changing"
	shareBucket(t, serverstest.SharedMinIO(t), bucket)
	for _, tt := range []struct {
		name   string
		size   int
		change func(file string) error
		json   string
		says   string
	}{
		{"appended to", 10, appendTo, `"outcome":"created",`, "has the earlier bytes"},
		{"in parts", 17 << 20, appendTo, `"outcome":"failed",`, "nothing was written"},
		{"edited", 33 << 20, func(file string) error {
			longer := make([]byte, 34<<20)
			longer[1<<20] = 1 // in the part that was sent
			return os.WriteFile(file, longer, 0o600)
		}, `"outcome":"failed",`, "nothing was written"},
		{"shorter", 33 << 20, func(file string) error { return os.Truncate(file, 12<<20) }, `"outcome":"failed",`, "nothing was written"},
		{"rewritten", 33 << 20, func(file string) error { return os.WriteFile(file, make([]byte, 33<<20), 0o600) }, `"outcome":"failed",`, "nothing was written"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			file := filepath.Join(t.TempDir(), "file")
			if err := os.WriteFile(file, make([]byte, tt.size), 0o600); err != nil {
				t.Fatal(err)
			}
			exit, stdout, stderr := whileSent(t, 1, func() error { return tt.change(file) },
				"put", "--json", "--concurrency", "1", "--token", tokenOf48, file, "s3://"+bucket+"/"+tt.name)
			changed := strings.Contains(stderr, file+" changed while it was read") && strings.Contains(stderr, tt.says)
			if exit != 1 || !changed || !strings.Contains(stdout, tt.json) {
				t.Errorf("exit code %d, %s, said %q, want %s, %s", exit, stdout, stderr, tt.json, tt.says)
			}
			if strings.Contains(stderr, "rejected") {
				t.Errorf("said %q: the store rejected nothing", stderr)
			}
		})
	}
}

// --resume does not count a file as done if it grew while it was sent.
func TestResumeChanging(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	const bucket = "resume-changing"
	shareBucket(t, serverstest.SharedMinIO(t), bucket)
	src, state := t.TempDir(), filepath.Join(t.TempDir(), "state")
	for i := range 3 {
		if err := os.WriteFile(filepath.Join(src, fmt.Sprint(i)), []byte("x"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	broken := filepath.Join(src, "broken") // keeps the run from finishing
	disk.NeedSymlinks(t)
	if err := os.Symlink("nowhere", broken); err != nil {
		t.Fatal(err)
	}
	args := []string{"put", "-r", "--json", "--concurrency", "1", "--token", tokenOf48, "--resume", state, src, "s3://" + bucket}
	exit, stdout, _ := whileSent(t, 2, func() error { return appendTo(filepath.Join(src, "1")) }, args...)
	if exit != 1 || !strings.Contains(stdout, `"counts":{"created":3,"failed":1}`) {
		t.Errorf("exit code %d, %s", exit, stdout)
	}
	if err := os.Remove(broken); err != nil {
		t.Fatal(err)
	}
	m := serverstest.SharedMinIO(t)
	exit, stdout, _ = minioApp(t, m.URL, serverEnv(m, m))(args...)
	if exit != 0 || !strings.Contains(stdout, `/1","outcome":"replaced","token":48,"sequence":2,`) || !strings.Contains(stdout, `"counts":{"already-applied":2,"replaced":1}`) {
		t.Errorf("exit code %d, %s", exit, stdout)
	}
}
