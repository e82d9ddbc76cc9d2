package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"time"
)

// A program is the tests of one package, compiled with its mutants.
type program struct {
	dir string // of the package
	tmp string // holds the mutated files, the binary, and the tests' temporary files
}

func (p program) binary() string { return filepath.Join(p.tmp, "mutated.test") }

func (p program) build(ctx context.Context, pkg *planted, cores int) error {
	overlay, err := pkg.overlay(p.tmp)
	if err != nil {
		return err
	}
	cmd := exec.CommandContext(ctx, "go", "test", "-c", "-vet=off", "-buildvcs=false", "-ldflags=-s -w",
		"-gcflags=-l -dwarf=false", "-overlay", overlay, "-o", p.binary(), ".")
	cmd.Dir = p.dir
	cmd.Stderr = os.Stderr
	cmd.Stdout = os.Stderr
	cmd.Env = append(cmd.Environ(), fmt.Sprint("GOMAXPROCS=", cores)) // with PWD, so that the paths are those of the overlay
	if err := cmd.Run(); err != nil {
		return fmt.Errorf("build the tests: %w", err)
	}
	return nil
}

// A trial is one start of a program. Its limits do not depend on the machine's load: see the
// switchboard's watchdog.
type trial struct {
	tests     []string
	skip      []string
	mutant    int    // or 0 for none
	seen      string // the file that gets a byte for each mutant: 1 if it would make a difference
	cpu, idle time.Duration
}

// An ending is how a trial went.
type ending struct {
	failed bool
	cut    bool // it failed by reaching a limit
	cpu    time.Duration
	output string
}

// cutOff is the exit code of a program that reached a limit.
const cutOff = 97

func (p program) run(ctx context.Context, t trial) (ending, error) {
	tmp, err := os.MkdirTemp(p.tmp, "")
	if err != nil {
		return ending{}, err
	}
	defer func() { _ = os.RemoveAll(tmp) }()
	cmd := exec.CommandContext(ctx, p.binary(), "-test.short", "-test.v", "-test.failfast", "-test.parallel=4",
		"-test.run="+exactly(t.tests), "-test.skip="+exactly(t.skip))
	cmd.Dir = p.dir
	cmd.WaitDelay = time.Second
	cmd.Env = append(os.Environ(), "GOMAXPROCS=1", "S3FENCE_SERVERS=", "S3FENCE_TIER=all", "TMPDIR="+tmp, "AWS_EC2_METADATA_DISABLED=true",
		"RAPID_SEED=1", "RAPID_NOFAILFILE=true", "RAPID_SHRINKTIME=0s",
		fmt.Sprintf("MUTANT=%d %d %d", t.mutant, t.cpu, t.idle), "MUTANTS_SEEN="+t.seen)
	// A mutant may put a default transport in the place of a test's own. Nothing listens on
	// port 0, so its requests stay on this machine. Those to localhost use no proxy.
	cmd.Env = append(cmd.Env, "HTTP_PROXY=127.0.0.1:0", "HTTPS_PROXY=127.0.0.1:0", "NO_PROXY=localhost")
	out, err := cmd.CombinedOutput()
	var exit *exec.ExitError
	switch {
	case ctx.Err() != nil:
		return ending{}, ctx.Err()
	case err != nil && !errors.As(err, &exit) && !errors.Is(err, exec.ErrWaitDelay):
		return ending{}, err
	}
	s := cmd.ProcessState
	return ending{!s.Success(), s.ExitCode() == cutOff, s.UserTime() + s.SystemTime(), string(out)}, nil
}

// exactly returns the pattern that selects these tests and subtests.
func exactly(names []string) string {
	patterns := []string{"^NoTest$"}
	for _, name := range names {
		patterns = append(patterns, "^"+strings.ReplaceAll(regexp.QuoteMeta(name), "/", "$/^")+"$")
	}
	return strings.Join(patterns, "|")
}
