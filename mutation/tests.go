package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

// A test is one test function, and its cost without a mutant.
type test struct {
	Name string
	Took time.Duration
	// Sees lists the mutants that change the test's execution.
	Sees []int
}

// program returns the path of the test binary.
func (l *lab) program() string { return filepath.Join(l.folder, "mutated.test") }

func (l *lab) build(ctx context.Context, dir string) error {
	l.dir = filepath.Join(l.root, dir)
	cmd := exec.CommandContext(ctx, "go", "test", "-c", "-buildvcs=false", "-overlay", filepath.Join(l.folder, "overlay.json"), "-o", l.program(), ".")
	cmd.Dir, cmd.Stderr, cmd.Stdout = l.dir, os.Stderr, os.Stderr
	if err := cmd.Run(); err != nil {
		return fmt.Errorf("build the tests of %s: %w", dir, err)
	}
	return nil
}

// command runs the tests as go test would, with limits on CPU time and memory, since a mutant
// may never terminate.
func (l *lab) command(ctx context.Context, env []string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, "sh", append([]string{"-c", `ulimit -t "$LIMIT" && ulimit -v 8000000 && exec "$0" "$@"`, l.program(), "-test.short"}, args...)...)
	cmd.Dir = l.dir
	cmd.Env = append(os.Environ(), "LIMIT=300", "S3FENCE_SERVERS=", "TMPDIR="+l.tmp,
		"RAPID_SEED=1", "RAPID_NOFAILFILE=true", "RAPID_SHRINKTIME=0s")
	cmd.Env = append(cmd.Env, env...)
	cmd.WaitDelay = time.Second
	return cmd
}

// tryAll runs each test without a mutant.
func (l *lab) tryAll(ctx context.Context, pattern string) ([]test, error) {
	out, err := l.command(ctx, nil, "-test.list", pattern).Output()
	if err != nil {
		return nil, fmt.Errorf("list the tests: %w", err)
	}
	var tests []test
	for _, name := range strings.Fields(string(out)) {
		if strings.HasPrefix(name, "Benchmark") {
			continue
		}
		t, err := l.try(ctx, name)
		if err != nil {
			return nil, err
		}
		tests = append(tests, t)
	}
	return tests, nil
}

// try runs a test alone, without a mutant, and records what it sees.
func (l *lab) try(ctx context.Context, name string) (test, error) {
	t := test{Name: name}
	f, err := os.CreateTemp(l.tmp, "seen")
	if err != nil {
		return t, err
	}
	defer f.Close() // it is removed with the folder
	cmd := l.command(ctx, []string{"MUTANTS_SEEN=" + f.Name()}, "-test.run", "^"+name+"$")
	out, err := cmd.CombinedOutput()
	if err != nil {
		return t, fmt.Errorf("%s fails without a mutant: %w\n%s", name, err, out)
	}
	t.Took = cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()
	text, err := os.ReadFile(f.Name())
	if err != nil {
		return t, err
	}
	for _, n := range strings.Fields(string(text)) {
		id, err := strconv.Atoi(n)
		if err != nil {
			return t, err
		}
		t.Sees = append(t.Sees, id)
	}
	slices.Sort(t.Sees)
	t.Sees = slices.Compact(t.Sees) // more than one process may have written
	return t, nil
}

// kill runs the tests that could detect a mutant, quick ones first and in groups, until one
// fails. It starts with the test that killed the mutant last time, or else the one that killed
// its neighbour.
func (l *lab) kill(ctx context.Context, id int, first string) (result, error) {
	first = cmp.Or(first, l.killer)
	tests := slices.DeleteFunc(slices.Clone(l.Tests), func(t test) bool {
		_, sees := slices.BinarySearch(t.Sees, id)
		return !sees
	})
	slices.SortStableFunc(tests, func(a, b test) int {
		switch {
		case a.Name == first:
			return -1
		case b.Name == first:
			return +1
		}
		return cmp.Compare(a.Took, b.Took)
	})
	r := result{Tests: len(tests), Program: l.Program}
	budget := time.Duration(0) // the first one alone
	for len(tests) > 0 {
		var names []string
		took := time.Duration(0)
		tests = slices.DeleteFunc(tests, func(t test) bool {
			if len(names) > 0 && took+t.Took > budget {
				return false
			}
			names, took = append(names, t.Name), took+t.Took
			return true
		})
		budget = max(time.Second, 2*budget)
		killer, err := l.run(ctx, id, names, took)
		if killer != "" || err != nil {
			r.Killed, l.killer = killer, killer
			return r, err
		}
	}
	return r, nil
}

var (
	failed  = regexp.MustCompile(`(?m)^\s*--- FAIL: ([^ /]+)`)
	started = regexp.MustCompile(`(?m)^=== (?:RUN|CONT) +([^ /\n]+)`)
)

// expire cancels after the given time. Time while this process is stopped does not count,
// because a ticker drops unread ticks.
func expire(ctx context.Context, cancel func(), after time.Duration) {
	t := time.NewTicker(time.Second)
	defer t.Stop()
	for range int(after.Seconds()) {
		select {
		case <-t.C:
		case <-ctx.Done():
			return
		}
	}
	cancel()
}

// run runs some tests with a mutant, and returns the one that failed. A test that takes five
// times as long as without the mutant also counts as failed.
func (l *lab) run(ctx context.Context, id int, names []string, took time.Duration) (string, error) {
	limit := 5*took + 3*time.Second
	late, cancel := context.WithCancel(ctx)
	defer cancel()
	go expire(late, cancel, 10*limit) // the machine may have other work
	out, err := l.command(late, []string{fmt.Sprintf("MUTANT=%d", id), fmt.Sprintf("LIMIT=%d", int(limit.Seconds()))},
		"-test.v", "-test.failfast", "-test.run", "^("+strings.Join(names, "|")+")$").CombinedOutput()
	var exit *exec.ExitError
	switch {
	case ctx.Err() != nil:
		return "", ctx.Err()
	case err == nil:
		return "", nil
	case !errors.As(err, &exit) && late.Err() == nil:
		return "", err
	}
	if late.Err() != nil {
		fmt.Fprintf(os.Stderr, "stopped after %v: mutant %d, %v\n", 10*limit, id, names)
	}
	if m := failed.FindSubmatch(out); m != nil {
		return string(m[1]), nil
	}
	if m := started.FindAllSubmatch(out, -1); m != nil { // it panicked, or never ended
		return string(m[len(m)-1][1]), nil
	}
	return "", fmt.Errorf("no test ran: %w\n%s", err, out)
}
