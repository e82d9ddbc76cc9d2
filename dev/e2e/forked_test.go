//go:build unix

package e2e

import (
	"io"
	"os"
	"path/filepath"
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/installed"
	"github.com/s3fence/s3fence/internal/testhelp/tier"
)

// The children inherit the state of the SDK's random numbers, and so send equal invocation ids.
const forkingJob = `
import os, traceback
import pyarrow.fs

out = os.environ["OUT"].removeprefix("s3://")


def connect():
    return pyarrow.fs.S3FileSystem(endpoint_override=os.environ["S3FENCE_ENDPOINT"], background_writes=False,
                                   connect_timeout=240, request_timeout=240)


def in_child(task):
    if (pid := os.fork()) == 0:
        try:
            task(connect())
            os._exit(0)
        except BaseException:
            traceback.print_exc()
            os._exit(1)
    assert os.waitpid(pid, 0)[1] == 0


def publish(s3, text):
    with s3.open_output_stream(f"{out}/out.tmp") as f:
        f.write(text.encode())
    s3.move(f"{out}/out.tmp", f"{out}/out")


connect().get_file_info(f"{out}/out")
for n in (1, 2, 3):
    in_child(lambda s3: publish(s3, f"task {n}"))
`

// Each task of a job runs in a forked child, which writes a file and renames it.
func TestRunForkedPyArrow(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	s := newNightlyScope(t, "run-forked")
	python := installed.Client(t, "python")
	job := filepath.Join(t.TempDir(), "job.py")
	if err := os.WriteFile(job, []byte(forkingJob), 0o600); err != nil {
		t.Fatal(err)
	}
	begin(t, nil, s.env, "run", "--guard-s3", "--fail-on-refused", "--", python, job).end(0)
	s.wantObjects("out/:0 out/out:6")
	_, r, err := s.direct.Get(t.Context(), "out/out", engine.ReadOptions{})
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	if b, err := io.ReadAll(r); string(b) != "task 3" || err != nil {
		t.Errorf("out holds %q, %v; want the last task's bytes", b, err)
	}
}
