package lincheck_test

import (
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/testhelp/lincheck"
	"github.com/s3fence/s3fence/internal/testhelp/mems3"
	"github.com/s3fence/s3fence/worker"
)

// TestWorkersChangingSurroundings delivers events, many of them again, to workers that stay warm
// behind a bad network. Meanwhile the bucket's settings and profile change, and the table is restored and repaired.
// Numbers must only rise, and an event may be acknowledged only if it has written, or a newer event has.
func TestWorkersChangingSurroundings(t *testing.T) {
	t.Parallel()
	told := make(map[engine.Outcome]int)
	for _, seed := range seeds() {
		synctest.Test(t, func(t *testing.T) { runWorkers(t, seed, told) })
	}
	t.Logf("outcomes: %v", told)
	for _, o := range []engine.Outcome{engine.Replaced, engine.AlreadyApplied, worker.Superseded, "", engine.Replaced + afterRestore} {
		if told[o] == 0 && len(seeds()) >= enough {
			t.Errorf("no delivery ended with %q", o)
		}
	}
}

// afterRestore marks the outcome of an event that came after the last restore of the table.
const afterRestore = " after a restore"

// An event writes the same bytes as every other to one key.
type event struct {
	id, key string
	// sent is when it was first delivered, and numbered when it first had its token.
	sent, numbered time.Time
	writeID        [8]byte // the part that is the same at each delivery
	number         int64
	acknowledged   []engine.Outcome
}

// A fleet is the state of one run.
type fleet struct {
	*testing.T
	surroundings
	seed    uint64
	mem     *mems3.Store
	table   *table
	guards  []*engine.Guard
	workers []*worker.Worker

	mu     sync.Mutex
	events []*event
	purged int // events before this one are not delivered again, since a repair makes them count as new
}

// blockedFor is more than the time for which an interrupted write blocks its key.
const blockedFor = 15 * time.Minute

var fleetKeys = []string{"new", "existing"}

func (f *fleet) fail(format string, args ...any) {
	f.Helper()
	f.Errorf("seed %d: %s\nrun it again: %s", f.seed, fmt.Sprintf(format, args...), command(f.T, f.seed))
}

// newFleet starts the workers.
func newFleet(t *testing.T, seed uint64, r *rand.Rand) *fleet {
	f := &fleet{T: t, seed: seed, mem: mems3.New(), table: newTable(t)}
	f.mem.Bucket.DefaultSSE = "aws:kms"

	level := r.IntN(3)
	for i := range 4 {
		net := &network{
			Store: f.mem, seed: seed, process: i + 1, limited: true, met: make(map[fault]int),
			puts: weigh(level, sharedFaults), gets: weigh(level, headFaults), trace: func(string, ...any) {},
		}
		backoff := func(n int) time.Duration { return lincheck.Pause(lincheck.Rand(seed, i, n)) }
		g := engine.New(net, f.table.options(engine.Options{Profile: f.profile, Backoff: backoff}))
		f.guards = append(f.guards, g)
	}
	f.deploy("")
	return f
}

// deploy replaces the workers.
func (f *fleet) deploy(replay string) {
	f.workers = nil
	for _, g := range f.guards {
		f.workers = append(f.workers, worker.New(front.Guard(g), f.table, sharedName, &worker.Options{Logger: slog.New(slog.DiscardHandler), Replay: replay}))
	}
}

func runWorkers(t *testing.T, seed uint64, told map[engine.Outcome]int) {
	r := lincheck.Rand(seed, -3)
	f := newFleet(t, seed, r)
	f.mem.Overwrite("existing", "from before", nil)
	restore := f.table.backUp(t)
	for range 10 {
		f.deliver(r)
		switch r.IntN(10) {
		case 0:
			restore = f.table.backUp(t)
		case 1:
			time.Sleep(time.Second) // a repair gets its numbers from the date
			restore()
			f.repair(r)
		default:
			f.change(r, f.mem)
		}
		time.Sleep(oneOf(r, 0, 0, blockedFor))
	}
	time.Sleep(time.Hour) // whatever is still on its way arrives
	f.check()
	for i, e := range f.events {
		if len(e.acknowledged) == 0 {
			told[""]++
		}
		for _, o := range e.acknowledged {
			told[o]++
			if 0 < f.purged && f.purged <= i {
				told[o+afterRestore]++
			}
		}
	}
}

// repair follows a restore of the table. The workers stay warm and get events before it, and their earlier requests may still
// be in flight, although the restored items don't list those.
func (f *fleet) repair(r *rand.Rand) {
	f.purged = len(f.events)
	f.deliver(r)
	floor, err := f.table.repairCounter()
	if err == nil {
		_, err = engine.New(f.mem, f.table.options(engine.Options{Profile: f.profile})).RepairWorkers(f.Context(), floor, engine.WorkersRepair{})
	}
	if err != nil {
		f.fail("the repair: %v", err)
	}
}

// deliver gives most workers an event, all at about the same time.
func (f *fleet) deliver(r *rand.Rand) {
	var wg sync.WaitGroup
	for _, w := range f.workers {
		if r.IntN(4) == 0 {
			continue
		}
		e := &event{id: strconv.Itoa(len(f.events)), key: fleetKeys[r.IntN(4)/3]}
		if open := f.events[f.purged:]; len(open) > 0 && r.IntN(3) == 0 {
			e = oneOf(r, open...)
		} else {
			f.events = append(f.events, e)
		}
		f.send(&wg, r, w, e)
	}
	wg.Wait()
}

// send starts one delivery.
func (f *fleet) send(wg *sync.WaitGroup, r *rand.Rand, w *worker.Worker, e *event) {
	arrives, works := lincheck.Pause(r), lincheck.Pause(r)
	first := func(at *time.Time) {
		f.mu.Lock()
		defer f.mu.Unlock()
		if at.IsZero() {
			*at = time.Now()
		}
	}
	wg.Go(func() {
		time.Sleep(arrives)
		first(&e.sent)
		job, err := w.Begin(f.Context(), e.id)
		if err != nil {
			return
		}
		first(&e.numbered)
		time.Sleep(works)
		res, err := job.Put(f.Context(), e.key, engine.Bytes([]byte("ok")), nil)
		f.mu.Lock()
		defer f.mu.Unlock()
		if e.writeID, e.number = [8]byte(res.Record.WriteID[:]), job.Token().Number(); err == nil {
			e.acknowledged = append(e.acknowledged, res.Outcome)
		}
	})
}

func (f *fleet) check() {
	wrote := make(map[[8]byte]bool)
	writers := f.events
	for _, key := range fleetKeys {
		var last engine.Fence
		var newest int64 // of the writers' own tokens, whatever their records say
		for _, w := range writesOf(f.mem, key) {
			if r, err := engine.ParseRecord(w.Metadata[engine.RecordKey]); err == nil {
				if r.Fence().Compare(last) <= 0 {
					f.fail("%s was written after %s", r.Fence(), last)
				}
				id := [8]byte(r.WriteID[:])
				last, wrote[id] = r.Fence(), true
				if i := slices.IndexFunc(writers, func(e *event) bool { return e.writeID == id }); i >= 0 {
					if writers[i].number < newest {
						f.fail("event %s with number %d wrote after number %d", writers[i].id, writers[i].number, newest)
					}
					newest = writers[i].number
				}
			}
		}
	}
	for _, e := range f.events {
		newer := slices.ContainsFunc(writers, func(o *event) bool { return o != e && o.key == e.key && wrote[o.writeID] && !o.numbered.Before(e.sent) })
		for _, o := range e.acknowledged {
			if o == worker.Superseded && !newer || o != worker.Superseded && !wrote[e.writeID] {
				f.fail("event %s for %q was acknowledged as %s, and is lost", e.id, e.key, o)
			}
		}
	}
}
