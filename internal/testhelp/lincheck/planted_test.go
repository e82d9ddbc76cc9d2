package lincheck_test

import (
	"flag"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/lincheck"
)

var countFlag = flag.Bool("lincheck.count", false, "count the seeds that find each planted bug")

// writerWith creates naive writers with the mistakes that plant puts into them.
func writerWith(plant func(*naive)) func(engine.Store, func(int) time.Duration) lincheck.Writer {
	return func(s engine.Store, backoff func(int) time.Duration) lincheck.Writer {
		n := naive{store: s, backoff: backoff}
		plant(&n)
		return n
	}
}

// unique keeps ETags from recurring, since the naive writer has no key items.
func unique(_ *rand.Rand, o *engine.PutOptions) { o.SSE = "aws:kms" }

// plain gives every object the MD5 of its bytes as ETag.
func plain(_ *rand.Rand, o *engine.PutOptions) { o.SSE = "AES256" }

// drops loses the record of some objects on their way in or out.
var drops = map[fault]int{noRecord: 4}

// dawdling makes more requests arrive late.
var dawdling = map[fault]int{late: 12, twiceLost: 8}

// Without a planted bug there is no violation, so the violations below come from the bug and
// not from the store or writer.
func TestNothingPlanted(t *testing.T) {
	for name, sub := range map[string]subject{
		"naive writer":              {writer: writerWith(func(*naive) {}), options: unique},
		"naive writer, lossy store": {writer: writerWith(func(*naive) {}), options: unique, puts: drops, heads: drops, losesRecords: true},
		"guard, limited":            {limited: true, options: limited, puts: dawdling},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			holds(t, seeds(), sub)
		})
	}
}

// Each bug must be found. With -lincheck.count the search goes on after the first seed.
func TestPlantedBugs(t *testing.T) {
	for name, sub := range map[string]subject{
		"guard, key items not shared":                       {options: plain, ownItems: true},
		"guard, a request arrives again after its response": {options: plain, puts: map[fault]int{twice: 20}},
		"limited, expiry ignored by the store":              {limited: true, options: limited, puts: dawdling, ignoresLimits: true},
		"limited, signed again on the way": {limited: true, options: limited, puts: dawdling, onTheWay: func(l *lateRequest) {
			if !l.condition.Limit().IsZero() { // like a retry that uses its own clock
				l.condition = l.condition.Within(engine.Limit{From: l.now, For: time.Minute})
			}
		}},
		"limited, PUT without its limit": {limited: true, options: limited, puts: dawdling, onTheWay: func(l *lateRequest) {
			if l.metadata != nil {
				l.condition = l.condition.Within(engine.Limit{})
			}
		}},
		"salted, always the same salt":    {large: true, options: forRandomParts, puts: dawdling, sameBoundaries: true},
		"no key items":                    {writer: writerWith(func(*naive) {}), options: plain},
		"412 taken as failure":            {writer: writerWith(func(n *naive) { n.failOn412 = true }), options: unique},
		"unknown reported as failed":      {writer: writerWith(func(n *naive) { n.failOnUnknown = true }), options: unique},
		"compare >=":                      {writer: writerWith(func(n *naive) { n.orEqual = true }), options: unique},
		"metadata lost and taken as zero": {writer: writerWith(func(n *naive) { n.lostIsZero = true }), options: unique, puts: drops, heads: drops, losesRecords: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var calls, objects, first uint64
			all := seedsUpTo(*seedsFlag)
			for _, seed := range all {
				res := simulate(t, seed, sub)
				v := res.history.Check(res.written)
				if v == nil {
					continue
				}
				if v.Objects != nil {
					objects++
				}
				if !v.Calls {
					continue
				}
				if calls++; first == 0 {
					first = seed
				}
				if *seedFlag != 0 {
					t.Log(v)
				}
				if !*countFlag {
					t.Logf("found by seed %d", seed)
					return
				}
			}
			t.Logf("%s: of %d seeds, porcupine finds it in %d (the first is %d), and a look at what became the object in %d",
				name, len(all), calls, first, objects)
			if calls == 0 && len(all) >= enough {
				t.Error("the bug was not found")
			}
		})
	}
}

// A proxy that sends a PUT again when its first answer is late, as nginx can, passes on the
// 412 of the second though the first was applied. The guard then recognises its write, unless
// a newer one has replaced it or the object can't be observed. The error (stale, or that it
// gave up) then does not say that the write may have applied. All other guarantees hold.
func TestHiddenRetry(t *testing.T) {
	t.Parallel()
	told := 0
	for _, seed := range seeds() {
		sub := subject{puts: map[fault]int{hidden: 6}, hidesAnswers: true}
		res := simulate(t, seed, sub)
		if v := res.history.Check(res.written); v != nil {
			v.Report(t, seed, command(t, seed))
		}
		res.history.HidesAnswers = false
		if res.history.Check(res.written) != nil {
			told++
		}
	}
	t.Logf("in %d of %d seeds a writer was not told that its write may have applied", told, len(seeds()))
}
