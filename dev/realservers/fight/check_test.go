//go:build unix

package fight

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/s3fence/s3fence/internal/audit"
	"github.com/s3fence/s3fence/internal/engine"
)

// A history is all that happened in a fight.
type history struct {
	Name      string
	Seed      uint64
	Processes []process
}

// A process is a fighter and what happened to it, in chronological order.
type process struct {
	Name   string
	Events []event
}

// reports returns the results that all fighters received.
func (h history) reports() (all []report) {
	for _, p := range h.Processes {
		for _, e := range p.Events {
			if e.Report != nil {
				all = append(all, *e.Report)
			}
		}
	}
	return all
}

// readLogs reads what the fighters wrote, and adds what was done to them. The last line of one
// that was killed may be truncated.
func readLogs(t *testing.T, dir string, done map[string][]event) (all []process) {
	t.Helper()
	logs, err := filepath.Glob(filepath.Join(dir, "*"))
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range logs {
		p := process{Name: filepath.Base(name)}
		p.Events = slices.Clone(done[p.Name])
		f, err := os.Open(name)
		if err != nil {
			t.Fatal(err)
		}
		for in := bufio.NewReader(f); ; {
			line, err := in.ReadBytes('\n')
			if err == io.EOF {
				break
			}
			var e event
			if err = errors.Join(err, json.Unmarshal(line, &e)); err != nil {
				t.Fatalf("%s: %v: %s", name, err, line)
			}
			p.Events = append(p.Events, e)
		}
		f.Close()
		slices.SortStableFunc(p.Events, func(a, b event) int { return a.At.Compare(b.At) })
		all = append(all, p)
	}
	return all
}

// checkAudit checks that an audit finds no violation.
func checkAudit(t *testing.T, a *fighterConfig) {
	t.Helper()
	store := a.store()
	iss, err := a.table(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	sum, err := audit.Run(t.Context(), store, &audit.Options{
		Prefix: a.Prefix, Counter: iss.Peek,
		Exclusive: func(ctx context.Context, scope string) (*engine.ExclusiveScope, error) {
			return a.guard(a.hurried()).ExclusiveScope(ctx, "", scope)
		},
	}, func(f audit.Finding) error {
		if f.Severity == audit.Violation {
			t.Error(f)
		}
		return nil
	})
	if err != nil {
		t.Fatalf("audit: %+v, %v", sum, err)
	}
}

// checkLast is checkVersions for a bucket that keeps no versions. The replaced writes that the writers
// reported show the same: a number only follows lower ones, no write was replaced twice, and
// the last ones are there.
func checkLast(t *testing.T, store engine.Store, made []report) {
	t.Helper()
	written := make(map[string]report)
	last := make(map[string]report)
	owners := make(map[int64]bool)
	for _, r := range made {
		written[r.WriteID] = r
		owners[r.Number] = true
		if order(r, last[r.Key]) > 0 {
			last[r.Key] = r
		}
	}
	replaced := make(map[string]report)
	for _, r := range made {
		if before, ok := written[r.Over]; ok && order(r, before) <= 0 {
			t.Errorf("%+v was written over %+v", r, before)
		}
		if other, twice := replaced[r.Over]; twice && r.Over != "" {
			t.Errorf("lost: of %+v and %+v, which replaced the same write", r, other)
		}
		replaced[r.Over] = r
	}
	for key, want := range last {
		obj, err := store.Head(t.Context(), key, engine.HeadOptions{})
		if err != nil {
			t.Fatal(err)
		}
		rec, err := engine.ParseRecord(obj.Metadata[engine.RecordKey])
		if err != nil || order(report{Number: rec.Number, Sequence: rec.Sequence}, want) < 0 {
			t.Errorf("lost: %+v; the object holds %v, %v", want, rec, err)
		}
	}
	t.Logf("%d writes by %d owners, in a bucket that keeps no versions", len(made), len(owners))
	if len(owners) < 2 {
		t.Error("nobody took over from anybody: nothing was shown")
	}
}

// order compares two writes of one key by their numbers.
func order(a, b report) int {
	return cmp.Or(cmp.Compare(a.Number, b.Number), cmp.Compare(a.Sequence, b.Sequence))
}
