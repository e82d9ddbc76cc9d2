package lincheck_test

import (
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/lincheck"
	"github.com/s3fence/s3fence/internal/testhelp/testsize"
)

var (
	seedsFlag = flag.Int("lincheck.seeds", 250, "how many seeds to run, from 1 up")
	largeFlag = flag.Int("lincheck.large", testsize.OrQuick(3, 1), "how many seeds to run with bodies of 6 MiB")
	seedFlag  = flag.Uint64("lincheck.seed", 0, "run this one seed, and tell what happened in it")
)

// seeds are the ones that the flags ask for.
func seeds() []uint64 {
	if testing.Short() {
		return seedsUpTo(min(*seedsFlag, testsize.OrQuick(100, 15)))
	}
	return seedsUpTo(*seedsFlag)
}

func seedsUpTo(n int) []uint64 {
	if *seedFlag != 0 {
		return []uint64{*seedFlag}
	}
	all := make([]uint64, n)
	for i := range all {
		all[i] = uint64(i + 1)
	}
	return all
}

// command returns the command that reruns one seed of this test.
func command(t *testing.T, seed uint64) string {
	return fmt.Sprintf("go test ./internal/testhelp/lincheck -run '^%s$' -lincheck.seed %d -v",
		strings.ReplaceAll(t.Name(), "/", "$/^"), seed)
}

// holds runs the seeds and reports each violation. It counts the injected faults, and the
// results of the calls.
func holds(t *testing.T, seeds []uint64, sub subject) (met map[fault]int, told map[string]int) {
	t.Helper()
	return holdsFor(t, seeds, func(uint64) subject { return sub })
}

// holdsFor is holds with a subject for each seed.
func holdsFor(t *testing.T, seeds []uint64, subjectOf func(seed uint64) subject) (met map[fault]int, told map[string]int) {
	t.Helper()
	met, told = make(map[fault]int), make(map[string]int)
	calls := 0
	for _, seed := range seeds {
		res := simulate(t, seed, subjectOf(seed))
		if v := res.history.Check(res.written); v != nil {
			v.Report(t, seed, command(t, seed))
		}
		if *seedFlag != 0 {
			t.Log("what happened:\n" + strings.Join(res.trace, "\n"))
		}
		for f, n := range res.met {
			met[f] += n
		}
		for _, o := range res.history.Ops() {
			told[tell(o)]++
			calls++
		}
	}
	t.Logf("%d seeds, %d calls\nresults: %v\nfaults: %v", len(seeds), calls, told, met)
	return met, told
}

// TestGuard runs the real guard over every seed and expects no violation. It also requires
// every fault and every result to occur: a run proves nothing about those that never did.
func TestGuard(t *testing.T) {
	t.Parallel()
	met, told := holds(t, seeds(), subject{})
	if len(seeds()) < enough {
		return
	}
	for f := range sharedFaults {
		if met[f] == 0 {
			t.Errorf("no request met the fault %q", f)
		}
	}
	for _, k := range []string{
		"created", "replaced", "already-applied", "stale", "stale, may have applied", "replayed",
		"exists", "lease-held", "outcome-unknown", "error", "read",
	} {
		if told[k] == 0 {
			t.Errorf("nobody got %q", k)
		}
	}
}

// limited mostly requests repeatable ETags.
func limited(r *rand.Rand, o *engine.PutOptions) {
	o.SSE = ""
	if r.IntN(8) == 0 {
		o.SSE = "aws:kms"
	}

}

// TestGuardLimited runs the guard where ETags come back all the time, and the store refuses
// late requests: some requests are in flight for up to a quarter of an hour.
func TestGuardLimited(t *testing.T) {
	t.Parallel()
	_, told := holds(t, seeds(), subject{limited: true, options: limited})
	for _, k := range []string{"created", "replaced", "stale", "lease-held", "outcome-unknown"} {
		if told[k] == 0 && len(seeds()) >= enough {
			t.Errorf("nobody got %q", k)
		}
	}
}

// forRandomParts asks for no encryption, and for one part at a time, so that a seed replays.
func forRandomParts(_ *rand.Rand, o *engine.PutOptions) { o.SSE, o.Concurrency = "", 1 }

// TestGuardSalted runs the guard with large bodies that repeat, where only the boundaries
// of their parts keep an ETag from coming back.
func TestGuardSalted(t *testing.T) {
	t.Parallel()
	_, told := holds(t, seedsUpTo(*largeFlag), subject{large: true, options: forRandomParts})
	if told["replaced"] == 0 && *seedFlag == 0 {
		t.Error("nothing was replaced")
	}
}

// enough seeds for every fault and every answer to come up.
const enough = 200

// A seed determines the whole run: a rerun gives clients the same results.
func TestSeedReplays(t *testing.T) {
	t.Parallel()
	for _, seed := range []uint64{1, 2, 3} {
		var runs [2]string
		for i := range runs {
			for _, o := range simulate(t, seed, subject{}).history.Ops() {
				runs[i] += fmt.Sprintf("%d-%d %d %s\n", o.Call, o.Return, o.Client, o)
			}
		}
		if runs[0] != runs[1] {
			t.Errorf("seed %d: first\n%sthen\n%s", seed, runs[0], runs[1])
		}
	}
}

// tell names an op's result.
func tell(o *lincheck.Op) string {
	var r *engine.Refusal
	switch {
	case o.Kind != "put" && o.Err == nil:
		return "read"
	case o.Kind != "put":
		return "read failed"
	case o.Err == nil:
		return string(o.Outcome)
	case !errors.As(o.Err, &r):
		return "error"
	case r.MayHaveApplied:
		return string(r.Reason) + ", may have applied"
	}
	return string(r.Reason)
}
