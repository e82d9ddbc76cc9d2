package lincheck_test

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/lincheck"
	"github.com/s3fence/s3fence/internal/testhelp/mems3"
)

// TestRepeatedContent has jobs write two keys in a bucket without KMS, behind a network that delays requests for
// minutes and duplicates them. Jobs write a few contents again and again, copy one key to the other, and delete. At each
// key the numbers must only rise, and no delete may remove a newer write.
func TestRepeatedContent(t *testing.T) {
	t.Parallel()
	told := make(map[string]int)
	for _, seed := range seeds() {
		for _, flaw := range runContents(t, seed, false, told) {
			t.Errorf("seed %d: %s\nrun it again: %s", seed, flaw, command(t, seed))
		}
	}
	t.Logf("results: %v", told)
	for _, k := range []string{"put: replaced", "put: stale", "put: lease-held", "copy: replaced", "delete: deleted", "delete: stale"} {
		if told[k] == 0 && len(seeds()) >= enough {
			t.Errorf("nobody got %q", k)
		}
	}
}

// These histories do find a stale write, if each process has its own key items.
func TestRepeatedContentWithAPlantedBug(t *testing.T) {
	t.Parallel()
	for _, seed := range seedsUpTo(enough) {
		if len(runContents(t, seed, true, make(map[string]int))) > 0 {
			t.Logf("found by seed %d", seed)
			return
		}
	}
	t.Error("the bug was not found")
}

var contentKeys = []string{"a", "b"}

// A contentRun is the state of one run of TestRepeatedContent.
type contentRun struct {
	mem *mems3.Store

	mu   sync.Mutex
	told map[string]int
	// deleted has each key's newest delete that has succeeded, and mayHaveDeleted its newest delete with any result.
	deleted, mayHaveDeleted map[string]engine.Fence
	flaws                   []string
}

// runContents runs one seed, counts its results in told, and returns what went wrong.
func runContents(t *testing.T, seed uint64, ownItems bool, told map[string]int) []string {
	run := &contentRun{mem: mems3.New(), told: told, deleted: map[string]engine.Fence{}, mayHaveDeleted: map[string]engine.Fence{}}
	synctest.Test(t, func(t *testing.T) {
		r := lincheck.Rand(seed, -4)
		faults := maps.Clone(sharedFaults)
		maps.Copy(faults, dawdling)
		level, pace := 1+r.IntN(2), oneOf(r, 1, 30, 600)
		counter := newSharedScope(t)
		var wg sync.WaitGroup
		for process := range 4 {
			net := &network{
				Store: run.mem, seed: seed, process: process + 1, limited: true, met: make(map[fault]int),
				puts: weigh(level, faults), gets: weigh(level, headFaults), trace: func(string, ...any) {},
			}
			scope := counter
			if ownItems {
				scope = newSharedScope(t)
			}
			backoff := func(n int) time.Duration { return lincheck.Pause(lincheck.Rand(seed, process, n)) }
			g := engine.New(net, scope.options(engine.Options{Backoff: backoff}))
			wg.Go(func() {
				for event := range 4 {
					r := lincheck.Rand(seed, -4, process, event)
					time.Sleep(time.Duration(pace) * lincheck.Pause(r))
					tok, err := counter.Issue(t.Context(), sharedName)
					if err != nil {
						t.Error(err)
					}
					run.handle(t.Context(), r, g, tok, pace)
				}
			})
		}
		wg.Wait()
		time.Sleep(time.Hour) // whatever is still in flight arrives
	})
	for _, key := range contentKeys {
		var last engine.Fence
		for _, w := range writesOf(run.mem, key) {
			record, err := engine.ParseRecord(w.Metadata[engine.RecordKey])
			if err != nil || record.Fence().Compare(last) <= 0 {
				run.flaws = append(run.flaws, fmt.Sprintf("%s was written to %s after %s (%v)", record.Fence(), key, last, err))
			}
			last = record.Fence()
		}
		exists := run.mem.Body(key) != "(absent)"
		switch {
		case exists && last.Compare(run.deleted[key]) < 0:
			run.flaws = append(run.flaws, fmt.Sprintf("%s has %s, although %s has deleted it", key, last, run.deleted[key]))
		case !exists && last.Compare(run.mayHaveDeleted[key]) > 0:
			run.flaws = append(run.flaws, fmt.Sprintf("%s has lost %s to an older delete", key, last))
		}
	}
	return run.flaws
}

// handle makes the writes of one job.
func (run *contentRun) handle(ctx context.Context, r *rand.Rand, g *engine.Guard, tok engine.Token, pace int) {
	for sequence := int64(1); sequence <= 4; sequence++ {
		time.Sleep(time.Duration(pace) * lincheck.Pause(r))
		key, kind, o := oneOf(r, contentKeys...), oneOf(r, "put", "put", "put", "copy", "delete"), engine.PutOptions{Sequence: sequence}
		var res engine.Result
		var err error
		switch kind {
		case "put":
			res, err = g.Put(ctx, tok, key, engine.Bytes([]byte(oneOf(r, "OK", "FAIL"))), &o)
		case "copy":
			res, err = g.Copy(ctx, tok, key, engine.CopyFrom{Key: oneOf(r, contentKeys...)}, &engine.CopyOptions{PutOptions: o})
		case "delete":
			res, err = g.Delete(ctx, tok, key, &engine.DeleteOptions{Sequence: sequence, Absent: true})
		}
		run.mu.Lock()
		run.told[kind+": "+cmp.Or(string(res.Outcome), string(engine.ReasonOf(err)), "error")]++
		raise := func(newest map[string]engine.Fence) {
			if own := res.Record.Fence(); kind == "delete" && own.Compare(newest[key]) > 0 {
				newest[key] = own
			}
		}
		if raise(run.mayHaveDeleted); err == nil {
			raise(run.deleted)
		}
		run.mu.Unlock()
	}
}
