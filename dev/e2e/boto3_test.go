//go:build unix

package e2e

import (
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/s3fence/s3fence/internal/testhelp/installed"
	"github.com/s3fence/s3fence/internal/testhelp/tier"
)

// nightly is a job in Python that does not mention s3fence. In the middle of its upload it
// may be stopped, and with it the process that started it.
const nightly = `
import boto3, os, signal, sys, threading
from boto3.exceptions import S3UploadFailedError
from boto3.s3.transfer import TransferConfig
signal.signal(signal.SIGTERM, signal.SIG_IGN) # a job that does not end when it is told to
who, stop, once = sys.argv[1], len(sys.argv) > 2, threading.Lock()
data = os.path.join(os.path.dirname(sys.argv[0]), "data of " + who)
with open(data, "wb") as f:
    f.write(who.encode() * (4 << 20))
def progress(n):
    if stop and once.acquire(blocking=False):
        print("stopped", os.getpid(), flush=True)
        os.kill(os.getppid(), signal.SIGSTOP)
        os.kill(os.getpid(), signal.SIGSTOP)
try:
    boto3.client("s3").upload_file(data, "demo", "report", Callback=progress, Config=TransferConfig(max_concurrency=1))
    print("uploaded", flush=True)
except S3UploadFailedError as e:
    print(e, flush=True)
    sys.exit(1)
`

var tooLate = regexp.MustCompile(`An error occurred \(PreconditionFailed\) when calling the \w+ operation[^\n]*: [^\n]*(already written|is claimed) with 2`)

// TestBoto3TwoOwners: two owners run the same Python job. The first is stopped during its
// upload, and the second uploads. When the first resumes, its client gets an error, and the
// object keeps the second owner's data.
func TestBoto3TwoOwners(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	python := installed.Boto3(t)
	dir := t.TempDir()
	script := filepath.Join(dir, "nightly.py")
	if err := os.WriteFile(script, []byte(nightly), 0o600); err != nil {
		t.Fatal(err)
	}
	env := []string{"S3FENCE_LOCAL=" + filepath.Join(dir, "store"), "S3FENCE_ROOT=s3://demo", "AWS_MAX_ATTEMPTS=1"}
	s3fenceSays(t, env, "init", "--scope", "nightly", "--exclusive", "s3://demo/")
	job := func(who string, more ...string) *running {
		args := []string{"run", "--scope", "nightly", "--ttl", "1h", "--wait", "10m", "--grace", "10m", "--guard-s3", "--only-s3", "--", python, script, who}
		r := begin(t, nil, env, append(args, more...)...)
		return r
	}
	first := job("first ", "stop")
	line, err := first.out.ReadString('\n')
	f := strings.Fields(line)
	if err != nil || len(f) != 2 || f[0] != "stopped" {
		t.Fatalf("%q, %v\n%s", line, err, first.logged())
	}
	pid, err := strconv.Atoi(f[1])
	if err != nil {
		t.Fatal(err)
	}
	wantStopped(t, pid)
	expireLocalLease(t, filepath.Join(dir, "store"), "nightly")
	second := job("second")
	if code, out := second.endsWith(); code != 0 || out != "uploaded\n" {
		t.Errorf("the second: exit %d: %s\n%s", code, out, second.logged())
	}
	for _, p := range []int{first.Process.Pid, pid} {
		if err := syscall.Kill(p, syscall.SIGCONT); err != nil {
			t.Fatal(err)
		}
	}
	code, out := first.endsWith()
	if code == 0 || !tooLate.MatchString(out) {
		t.Errorf("the first: exit %d: %s\n%s", code, out, first.logged())
	}
	get := begin(t, nil, env, "cat", "s3://demo/report")
	if _, body := get.endsWith(); body != strings.Repeat("second", 4<<20) {
		t.Errorf("the object has %d bytes, %.20q", len(body), body)
	}
}
