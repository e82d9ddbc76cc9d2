package main

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
)

// A lab runs tests against the mutants of one package.
type lab struct {
	root   string // of the module
	dir    string // of the package
	folder string // holds the mutated files, the compiled tests and the results
	tmp    string
	killer string // the test that killed the last mutant
	memory
}

// A memory is the content of the results file. An interrupted run resumes from it.
type memory struct {
	// Program is the hash of the compiled tests that Tests refers to.
	Program string            `json:"program"`
	Tests   []test            `json:"tests"`
	Results map[string]result `json:"results"`
}

// A result is the outcome of a mutant.
type result struct {
	Killed  string `json:"killed,omitempty"` // by this test
	Tests   int    `json:"tests"`            // how many could detect it
	Program string `json:"program"`
}

// A report is a mutant and its outcome.
type report struct {
	mutant
	result
	equivalent bool
}

// study runs the tests that could detect each mutant.
func (l *lab) study(ctx context.Context, a area, mutants []mutant, equivalent map[string]string) ([]report, error) {
	var err error
	if l.tmp, err = os.MkdirTemp("", "mutants"); err != nil {
		return nil, err
	}
	defer func() { _ = os.RemoveAll(l.tmp) }()
	if err := l.build(ctx, a.dir); err != nil {
		return nil, err
	}
	program, err := os.ReadFile(l.program())
	if err != nil {
		return nil, err
	}
	now := fmt.Sprintf("%x", sha256.Sum256(append(program, a.tests...)))
	if err := l.recall(); err != nil {
		return nil, err
	}
	if l.Program != now {
		if l.Tests, err = l.tryAll(ctx, a.tests); err != nil {
			return nil, err
		}
		l.Program = now
		if err := l.remember(); err != nil {
			return nil, err
		}
	}
	var all []report
	for _, m := range mutants {
		r := report{mutant: m, result: l.Results[m.name], equivalent: equivalent[m.name] != ""}
		if !r.equivalent && r.Program != now {
			if r.result, err = l.kill(ctx, m.id, r.Killed); err != nil {
				return nil, err
			}
			l.Results[m.name] = r.result
			if err := l.remember(); err != nil {
				return nil, err
			}
			if r.Killed == "" {
				fmt.Fprintln(os.Stderr, r)
			}
		}
		all = append(all, r)
	}
	return all, nil
}

func (l *lab) recall() error {
	l.Results = make(map[string]result)
	b, err := os.ReadFile(filepath.Join(l.folder, "results.json"))
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	return json.Unmarshal(b, &l.memory)
}

func (l *lab) remember() error {
	b, err := json.Marshal(l.memory)
	if err != nil {
		return err
	}
	name := filepath.Join(l.folder, "results.json")
	if err := os.WriteFile(name+".new", b, 0o600); err != nil {
		return err
	}
	return os.Rename(name+".new", name)
}
