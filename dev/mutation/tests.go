package main

import (
	"context"
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// A test is slow if it needs more CPU time or waits longer than this. Only the survivors of the
// quick tests meet it.
const (
	quickCPU  = 250 * time.Millisecond
	quickIdle = 200 * time.Millisecond
)

// A testFunc is a top-level test.
type testFunc struct {
	name string
	file string // a hash of the text of its file

	measured // itself if it is quick, or else its quick subtests
}

// measured holds tests that are measured once, when they are first needed.
type measured struct {
	once  sync.Once
	tests []*test
	err   error
}

// A test is a test or subtest that passes without a mutant.
type test struct {
	name  string
	cost  time.Duration // CPU time, without the program's start
	wait  time.Duration // at least the time for which it waits; 0 for a quick test
	sees  []byte        // 1 for each mutant that changes its execution
	flaky atomic.Bool
}

var testDecl = regexp.MustCompile(`(?m)^func ((?:Test|Fuzz|Example)\w*)\(`)

// findTests returns a package's top-level tests by name, and the sorted hashes of their files.
func findTests(p *planted) (map[string]*testFunc, []string, error) {
	funcs := make(map[string]*testFunc)
	var files []string
	for _, name := range slices.Concat(p.TestGoFiles, p.XTestGoFiles) {
		text, err := os.ReadFile(filepath.Join(p.Dir, name))
		if err != nil {
			return nil, nil, err
		}
		file := hash(string(text))
		files = append(files, file)
		for _, m := range testDecl.FindAllStringSubmatch(string(text), -1) {
			funcs[m[1]] = &testFunc{name: m[1], file: file}
		}
	}
	delete(funcs, "TestMain")
	slices.Sort(files)
	return funcs, files, nil
}

func hash(s string) string { return fmt.Sprintf("%.6x", sha256.Sum256([]byte(s))) }

// A timing is what is remembered of a test for as long as its file stays the same.
type timing struct {
	Cost     time.Duration `json:",omitempty"` // the lowest so far
	Wait     time.Duration `json:",omitempty"` // of a slow test that has killed a mutant
	Slow     bool          `json:",omitempty"`
	Subtests []string      `json:",omitempty"` // of a slow top-level test
}

func timingKey(file, name string) string { return "test " + file + " " + name }

// quickTests measures a top-level test when it is first needed.
func (l *lab) quickTests(ctx context.Context, f *testFunc) ([]*test, error) {
	f.once.Do(func() { f.tests, f.err = l.measure(ctx, f.name, f.file) })
	return f.tests, f.err
}

// measure runs a test alone, without a mutant. If it is slow, its subtests take its place.
func (l *lab) measure(ctx context.Context, name, file string) ([]*test, error) {
	key := timingKey(file, name)
	top := !strings.Contains(name, "/")
	var known timing
	l.memory.get(key, &known)
	if !known.Slow {
		sees, end, err := l.observe(ctx, name, quickCPU, quickIdle)
		if err == nil && end.cut && known.Cost > 0 { // it was quick before
			sees, end, err = l.observe(ctx, name, quickCPU, quickIdle)
		}
		switch {
		case err != nil:
			return nil, err
		case !end.failed:
			if cost := l.costOf(end); known.Cost == 0 || cost < known.Cost*3/4 {
				known.Cost = cost
			}
			return []*test{{name: name, cost: known.Cost, sees: sees}}, l.memory.put(key, known)
		case !end.cut && top:
			fmt.Fprintf(os.Stderr, "left out: %s fails without a mutant\n%s\n", name, end.output[max(0, len(end.output)-2000):])
			return nil, nil
		case !end.cut: // it needs the subtests before it
			return nil, nil
		case top:
			fmt.Fprintf(os.Stderr, "slow: %s\n", name)
			if known.Subtests, err = l.subtests(ctx, name, end); err != nil {
				return nil, err
			}
		}
		known.Slow = true
		if err := l.memory.put(key, known); err != nil {
			return nil, err
		}
	}
	var all []*test
	for _, sub := range known.Subtests {
		tests, err := l.measure(ctx, sub, file)
		if err != nil {
			return nil, err
		}
		all = append(all, tests...)
	}
	return all, nil
}

// costOf returns the CPU time of a trial without the program's start.
func (l *lab) costOf(end ending) time.Duration { return max(end.cpu-l.start, 2*time.Millisecond) }

// observe runs a test up to these limits, and returns the mutants that it sees.
func (l *lab) observe(ctx context.Context, name string, cpu, idle time.Duration) ([]byte, ending, error) {
	f, err := os.CreateTemp(l.tmp, "seen")
	if err != nil {
		return nil, ending{}, err
	}
	defer f.Close() // it is removed with the folder
	end, err := l.run(ctx, trial{tests: []string{name}, seen: f.Name(), cpu: l.start + cpu, idle: idle})
	if err != nil {
		return nil, end, err
	}
	sees, err := os.ReadFile(f.Name())
	return sees, end, err
}

var subtestStarted = regexp.MustCompile(`(?m)^=== RUN +([^/\s]+/[^/\s]+)`)

// subtests finds the subtests of a test that was cut off, by running it again without those that
// have started. It gives up after a few rounds, since most of them are then slow too.
func (l *lab) subtests(ctx context.Context, name string, end ending) ([]string, error) {
	var names []string
	for round := 0; ; round++ {
		before := len(names)
		for _, m := range subtestStarted.FindAllStringSubmatch(end.output, -1) {
			if !slices.Contains(names, m[1]) {
				names = append(names, m[1])
			}
		}
		if len(names) == before || !end.cut || round == 4 || len(names) > 100 {
			return names[:min(len(names), 100)], nil
		}
		var err error
		if end, err = l.run(ctx, trial{tests: []string{name}, skip: names, cpu: l.start + quickCPU, idle: quickIdle}); err != nil {
			return nil, err
		}
	}
}
