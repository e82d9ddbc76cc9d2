package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

// A lab runs the tests of one package against its mutants.
type lab struct {
	program
	*options
	memory *memory
	funcs  map[string]*testFunc
	suite  string        // identifies the test files; the memory has their hashes under this key
	start  time.Duration // the CPU time of a program that runs no test
	whole  measured      // every top-level test
	killed sync.Map      // has a key for each neighbour
}

// A neighbour is a test that has killed a mutant in a function.
type neighbour struct{ file, fn, test string }

// A result is the last outcome of a mutant.
type result struct {
	// Killer is the test that killed it most recently, which may be in another worktree.
	Killer string `json:",omitempty"`
	// Survived is the suite that it survived, or empty if it was killed.
	Survived string `json:",omitempty"`
	// Reached reports whether any test that was considered executes it.
	Reached bool `json:",omitempty"`
	// Untried counts the quick tests that execute it, but did not fit into the budget.
	Untried int `json:",omitempty"`
}

// study fills in the results of some mutants of one package.
func study(ctx context.Context, o *options, p *planted, cache string, reports []*report) error {
	funcs, files, err := findTests(p)
	if err != nil {
		return err
	}
	l := &lab{options: o, funcs: funcs, suite: "suite " + hash(strings.Join(files, " "))}
	if l.memory, err = openMemory(filepath.Join(cache, p.ImportPath)); err != nil {
		return err
	}
	defer l.memory.file.Close()
	if err := l.memory.put(l.suite, files); err != nil {
		return err
	}
	var open []*report
	for _, r := range reports {
		l.memory.get(r.String(), &r.result)
		l.killed.Store(neighbour{r.file, r.fn, r.Killer}, true)
		switch {
		case len(funcs) == 0:
			r.result = result{Survived: l.suite}
		case !o.survivors, r.Survived == "" && l.funcOf(r.Killer) == nil, r.Survived != "" && r.Survived != l.suite:
			open = append(open, r)
		}
	}
	if len(open) == 0 {
		return nil
	}

	l.dir = p.Dir
	if l.tmp, err = os.MkdirTemp("", "mutants"); err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(l.tmp) }()
	began := spent()
	if err := l.prepare(ctx, p); err != nil {
		return err
	}
	built := spent()
	if err := l.tryAll(ctx, open); err != nil {
		return err
	}
	fmt.Fprintf(os.Stderr, "%s: %.1f s of CPU time to build, and %.1f s for %d mutants; the tests start in %d ms\n",
		p.ImportPath, (built - began).Seconds(), (spent() - built).Seconds(), len(open), l.start.Milliseconds())
	return nil
}

// funcOf returns the top-level test of a test or subtest, if it exists.
func (l *lab) funcOf(name string) *testFunc {
	top, _, _ := strings.Cut(name, "/")
	return l.funcs[top]
}

// prepare builds the program, and measures its start.
func (l *lab) prepare(ctx context.Context, p *planted) error {
	if err := l.build(ctx, p, l.cores); err != nil {
		return err
	}
	var starts []time.Duration
	for range 7 {
		end, err := l.run(ctx, trial{cpu: time.Minute, idle: time.Minute})
		if err != nil {
			return err
		}
		if end.failed {
			return fmt.Errorf("the tests do not start:\n%s", end.output)
		}
		starts = append(starts, end.cpu)
	}
	slices.Sort(starts)
	l.start = starts[len(starts)/2]
	return nil
}

// tryAll tries the mutants on each core, and remembers each result at once.
func (l *lab) tryAll(ctx context.Context, reports []*report) error {
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	var next atomic.Int64
	var wg sync.WaitGroup
	for range l.cores {
		wg.Go(func() {
			for i := int(next.Add(1)); i <= len(reports) && ctx.Err() == nil; i = int(next.Add(1)) {
				r := reports[i-1]
				err := l.try(ctx, r)
				if err == nil {
					err = l.memory.put(r.String(), r.result)
				}
				if err != nil {
					stop(err)
				}
				if i%500 == 0 {
					fmt.Fprintf(os.Stderr, "%d of %d mutants\n", i, len(reports))
				}
			}
		})
	}
	wg.Wait()
	return context.Cause(ctx)
}

// spent returns the CPU time of the child processes that have ended.
func spent() time.Duration {
	var u syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_CHILDREN, &u) // it is only printed
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}
