package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/s3fence/s3fence/dev/bench/rounds"
)

// tripPrelude precedes each script of a row. The environment also has:
//
//	B      the bucket
//	N      the size
//	FILE   a file of 4 KiB
//	TREE   a directory of N files
//	HALF   every second file of TREE, with other content
//	PUTS   in a check, the number of the run's PUTs of objects
//
// The run's output is in the file out. The programs go-call and python-call are in the directory library.
const tripPrelude = `set -euo pipefail
export S=s3://$B/data/ W=s3://$B/out/
export K=${S}report P=${S}tree/
fail() { echo "$*" >&2; exit 1; }
equal() { [ "$1" = "$2" ] || fail "got $1, want $2"; }
remote() { echo "bench:${1#s3://}"; }
keys() { equal "$(rclone lsf -R --fast-list --files-only "$(remote "$1")" | wc -l)" "$2"; }
mirrors() { rclone check -q --fast-list "$2" "$(remote "$1")"; }
holds() { s5cmd cat "$1" | cmp - "$2"; }
absent() { equal "$(rclone lsf --files-only "$(remote "$1")")" ""; }
says() { grep -qE -- "$1" out || fail "no $1 in: $(head -c 500 out)"; }
lines() { equal "$(grep -cE -- "$1" out)" "$2"; }
`

// scriptTimeout ends a script that hangs.
const scriptTimeout = 10 * time.Minute

// shell returns a command that runs a script of a trial. The words of wrapper precede it.
func (b *tripBench) shell(ctx context.Context, t trial, script string, wrapper ...string) (cmd *exec.Cmd, stderr *bytes.Buffer) {
	argv := slices.Concat(wrapper, []string{"bash", "-c", tripPrelude + script})
	cmd = exec.CommandContext(ctx, argv[0], argv[1:]...)
	stderr = new(bytes.Buffer)
	cmd.Stderr = stderr
	cmd.Dir = t.dir
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGTERM) }
	cmd.WaitDelay = time.Minute

	build := filepath.Join(filepath.Dir(b.base.bench), t.column.build)
	path := slices.Concat([]string{filepath.Join(build, "bin")}, b.path, []string{os.Getenv("PATH")})
	// The other programs have no column for AWS, so only the SDKs' variable names that endpoint.
	cmd.Env = append(slices.Concat(b.environment(b.proxy.URL), b.proxy.variables()),
		"AWS_ENDPOINT_URL="+b.proxy.endpoint(t.column), "AWS_SHARED_CREDENTIALS_FILE="+os.DevNull, "BENCH_PROXY="+b.proxy.URL,
		"PATH="+strings.Join(path, ":"), "PYTHONPATH="+filepath.Join(build, "python"), "PYTHONPYCACHEPREFIX="+filepath.Join(b.dir, "pycache"),
		"B="+t.bucket, "N="+strconv.Itoa(t.n), "FILE="+b.smallFile(), "TREE="+b.tree(t.n), "HALF="+b.halfTree(t.n),
	)
	return cmd, stderr
}

// script runs a script without counting.
func (b *tripBench) script(ctx context.Context, t trial, script string, variables ...string) error {
	if script == "" {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, scriptTimeout)
	defer cancel()
	cmd, stderr := b.shell(ctx, t, script)
	cmd.Env = append(cmd.Env, variables...)
	return withStderr(cmd.Run(), stderr)
}

// counted runs a trial's own script, and counts its round trips.
func (b *tripBench) counted(ctx context.Context, t trial) (*tripResult, error) {
	ctx, cancel := context.WithTimeout(ctx, scriptTimeout)
	defer cancel()
	numbers, numbersEnd, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	defer numbers.Close()
	// The script starts when its input is closed, so that no request precedes the count.
	cmd, stderr := b.shell(ctx, t, "read -r || true\nexec >out\n"+t.run, b.base.bench, "measure", "--")
	cmd.ExtraFiles = []*os.File{numbersEnd}
	input, err := cmd.StdinPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err = errors.Join(err, numbersEnd.Close()); err != nil {
		return nil, err
	}
	process := rounds.Watch(cmd.Process.Pid)
	count := b.proxy.counter.Count(func() { err = errors.Join(input.Close(), cmd.Wait()) }, process.Idle)
	if err != nil {
		return nil, withStderr(err, stderr)
	}
	var m measurement
	if err := json.NewDecoder(numbers).Decode(&m); err != nil {
		return nil, err
	}
	if own := process.Peaks[ours]; own > 0 && process.Peaks["python"] > 0 { // the measurement is that of the larger process
		m.Peak = own
	}
	return &tripResult{count, m.Peak}, nil
}

func withStderr(err error, stderr *bytes.Buffer) error {
	if err == nil {
		return nil
	}
	said := strings.TrimSpace(stderr.String())
	return fmt.Errorf("%w: %s", err, said[max(0, len(said)-2000):])
}
