package main

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"time"
)

// try updates a mutant's result. Its last killer goes first, whatever that costs.
func (l *lab) try(ctx context.Context, r *report) error {
	if f := l.funcOf(r.Killer); f != nil {
		known := timing{Cost: quickCPU}
		l.memory.get(timingKey(f.file, r.Killer), &known)
		if ok, err := l.kills(ctx, &test{name: r.Killer, cost: known.Cost, wait: known.Wait}, r.id, 2); ok || err != nil {
			r.result = result{Killer: r.Killer}
			return err
		}
	}
	var old []string // the test files that it need not meet again
	if !l.survivors || !l.memory.get(r.Survived, &old) {
		r.result = result{Killer: r.Killer}
	}
	tests, err := l.candidates(ctx, r.mutant, old)
	if err != nil {
		return err
	}
	// Flaky tests count here: which of them are known by now depends on the order of the tries, and
	// that comes from measured times.
	r.Reached = r.Reached || len(tests) > 0
	tests = slices.DeleteFunc(tests, func(t *test) bool { return t.flaky.Load() })

	// The first batches are small, since most mutants die early.
	for left, size := l.budget, 2*l.start; len(tests) > 0 && left > 0; size *= 3 {
		n := 1
		cost := tests[0].cost
		for ; n < len(tests) && cost+tests[n].cost <= min(size, left); n++ {
			cost += tests[n].cost
		}
		left -= cost
		end, err := l.runWith(ctx, r.id, tests[:n]...)
		if err != nil {
			return err
		}
		if !end.failed {
			tests = tests[n:]
			continue
		}
		i := blame(tests[:n], end.output)
		rounds := 2
		if end.cut && n == 1 {
			rounds = 1
		}
		if ok, err := l.kills(ctx, tests[i], r.id, rounds); ok || err != nil {
			r.result = result{Killer: tests[i].name}
			l.killed.Store(neighbour{r.file, r.fn, r.Killer}, true)
			return err
		}
		tests = slices.Delete(tests, i, i+1)
	}
	r.Survived = l.suite
	r.Untried += len(tests)
	if l.slowTests {
		return l.trySlowTests(ctx, r)
	}
	return nil
}

// candidates returns the quick tests that execute a mutant, except those in the old files. The
// killers of its neighbours come first, and otherwise the cheapest.
func (l *lab) candidates(ctx context.Context, m mutant, old []string) ([]*test, error) {
	var near, far []*test
	for _, f := range l.funcs {
		if _, ok := slices.BinarySearch(old, f.file); ok {
			continue
		}
		tests, err := l.quickTests(ctx, f)
		if err != nil {
			return nil, err
		}
		for _, t := range tests {
			if t.sees[m.id] == 0 {
				continue
			}
			if _, ok := l.killed.Load(neighbour{m.file, m.fn, t.name}); ok && t.cost < l.budget/10 {
				near = append(near, t)
			} else {
				far = append(far, t)
			}
		}
	}
	cheaper := func(a, b *test) int { return cmp.Or(cmp.Compare(a.cost, b.cost), cmp.Compare(a.name, b.name)) }
	slices.SortFunc(near, cheaper)
	slices.SortFunc(far, cheaper)
	return append(near, far...), nil
}

// runWith runs tests with a mutant. They fail if they take far longer than they do without it.
// The idle limit is more than the second that a mutant adds to a pause.
func (l *lab) runWith(ctx context.Context, id int, tests ...*test) (ending, error) {
	t := trial{mutant: id, cpu: l.start + quickCPU, idle: 1500 * time.Millisecond}
	for _, test := range tests {
		t.tests = append(t.tests, test.name)
		t.cpu += 4 * test.cost
		t.idle += 4 * test.wait
	}
	return l.run(ctx, t)
}

// kills reports whether a test, alone, fails with the mutant and then passes without it, in each
// of several rounds. A flaky test or a busy machine does not follow the mutant like that.
func (l *lab) kills(ctx context.Context, t *test, id, rounds int) (bool, error) {
	for range rounds {
		if end, err := l.runWith(ctx, id, t); err != nil || !end.failed {
			return false, err
		}
		end, err := l.runWith(ctx, 0, t)
		if err != nil {
			return false, err
		}
		if end.failed {
			if !t.flaky.Swap(true) {
				fmt.Fprintf(os.Stderr, "left out: %s does not always pass without a mutant\n", t.name)
			}
			return false, nil
		}
	}
	return true, nil
}

var (
	failed  = regexp.MustCompile(`(?m)^\s*--- FAIL: (\S+)`)
	started = regexp.MustCompile(`(?m)^=== (?:RUN|CONT) +(\S+)`)
)

// blame returns the index of the test that failed, or else of the last one that ran.
func blame(tests []*test, output string) int {
	running := started.FindAllStringSubmatch(output, -1)
	slices.Reverse(running)
	for _, m := range slices.Concat(failed.FindAllStringSubmatch(output, -1), running) {
		if i := slices.IndexFunc(tests, func(t *test) bool { return strings.HasPrefix(m[1]+"/", t.name+"/") }); i >= 0 {
			return i
		}
	}
	return 0
}
