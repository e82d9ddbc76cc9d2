package main

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"slices"
	"time"
)

// slowTestTimeout limits the CPU time and the waiting of a whole test without a mutant.
const slowTestTimeout = 10 * time.Minute

// trySlowTests gives a survivor to each top-level test that executes it, however slow that is.
// Which tests are quick, and how many fit into the budget, depends on the machine's speed.
// Whether a mutant survives must not.
func (l *lab) trySlowTests(ctx context.Context, r *report) error {
	tests, err := l.wholeTests(ctx)
	if err != nil {
		return err
	}
	r.Untried = 0
	for _, t := range tests {
		if t.sees[r.id] == 0 {
			continue
		}
		r.Reached = true
		if t.flaky.Load() {
			continue
		}
		killed, err := l.kills(ctx, t, r.id, 2)
		if err != nil {
			return err
		}
		if killed {
			r.result = result{Killer: t.name}
			return l.rememberLimits(t)
		}
	}
	return nil
}

// rememberLimits lets the next run try a slow killer first, with the time that it needs.
func (l *lab) rememberLimits(t *test) error {
	key := timingKey(l.funcs[t.name].file, t.name)
	var known timing
	l.memory.get(key, &known)
	if !known.Slow {
		return nil
	}
	known.Cost = t.cost
	known.Wait = t.wait
	return l.memory.put(key, known)
}

// wholeTests returns the top-level tests that pass without a mutant, the cheapest first. It runs
// them when they are first needed.
func (l *lab) wholeTests(ctx context.Context) ([]*test, error) {
	l.whole.once.Do(func() { l.whole.tests, l.whole.err = l.measureWhole(ctx) })
	return l.whole.tests, l.whole.err
}

func (l *lab) measureWhole(ctx context.Context) ([]*test, error) {
	fmt.Fprintln(os.Stderr, "a mutant has survived the quick tests; measuring the slow ones too")
	var tests []*test
	for name := range l.funcs {
		began := time.Now()
		sees, end, err := l.observe(ctx, name, slowTestTimeout, slowTestTimeout)
		if err != nil {
			return nil, err
		}
		if end.failed {
			fmt.Fprintf(os.Stderr, "left out: %s fails without a mutant\n", name)
			continue
		}
		tests = append(tests, &test{name: name, cost: l.costOf(end), wait: time.Since(began), sees: sees})
	}
	slices.SortFunc(tests, func(a, b *test) int { return cmp.Or(cmp.Compare(a.wait, b.wait), cmp.Compare(a.name, b.name)) })
	return tests, nil
}
