package engine

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// The model of the waits in a shared scope; see model_doc_test.go. It has the ticks and the clocks of the model of
// permits. The engine's own code decides whom the fence admits, when a wait ends, and when an attempt is dead.

// An fmFence has the floor of a shared scope. The old worker has token 1, and a repair raises the floor to 2.
type fmFence struct {
	floor int64
	quiet pmTick
}

func (f fmFence) scope(date pmTick) *ExclusiveScope {
	return &ExclusiveScope{Workers: true, Number: f.floor, Owns: []string{"s3://b/"}, Quiet: f.quiet.date(), Date: date.date()}
}

// An fmRequest is a read or a write in the store. deadline is zero unless the store is handling it.
type fmRequest struct{ expiry, deadline pmTick }

type fmStage int8

const (
	fmIdle fmStage = iota
	// The worker's stages.
	fmReadsFence
	fmHasFence
	fmHasHead
	fmAdmitted
	fmOpened
	// The administrator's stages.
	fmStops
	fmStopped
	fmSettles
	fmOver
)

type fmState struct {
	now   pmTick
	fence fmFence

	worker fmStage
	// read is the fence that the worker has read, with the date readDate. head is the date of its HEAD.
	read           fmFence
	readDate, head pmTick
	request        fmRequest
	// dead is that of its attempt in the key's item.
	dead pmTick

	admin fmStage
	// next is the fence that the administrator is swapping in.
	next fmFence
	swap fmRequest
}

// The promises. After each of these steps, the old worker's request must not be committed.
const (
	fmLeft     = "leave has stopped waiting"
	fmRemoved  = "leave removes the key's item"
	fmRepaired = "the fence admits a new token"
	fmIgnored  = "another writer ignores the attempt"
)

// An fmConfig is one configuration to explore.
type fmConfig struct {
	// promise is the step after which nothing may be committed.
	promise string
	// long makes the request the completion of many parts, which may take fmLongCommit more.
	long bool
	bug  string
	h    *holder
}

const (
	fmEnd        = 12
	fmLongCommit = 4
	fmLate       = "LATE: the store commits the request"
)

func fmTicks(d time.Duration) pmTick { return pmTick(d / time.Second) }

func (c *fmConfig) steps(s fmState, yield func(step string, next fmState)) {
	// A read gets its date within B. A write that is not committed within B never is.
	if s.now < fmEnd && (s.worker != fmReadsFence || s.now < s.request.deadline) {
		next := s
		next.now++
		yield("a tick", next)
	}
	for date := s.now; date <= s.now+1; date++ {
		c.workerSteps(s, date, yield)
		if c.promise != fmIgnored {
			c.adminSteps(s, date, yield)
		}
		if c.goesOn(s, date) {
			yield(c.promise, s)
		}
	}
}

// goesOn reports whether the step of the promise is possible after a response with this date.
func (c *fmConfig) goesOn(s fmState, date pmTick) bool {
	f := s.fence.scope(date)
	if c.bug == "the wait ends at quiet, not after it" {
		f.Quiet = f.Quiet.Add(-time.Second)
	}
	switch c.promise {
	case fmLeft:
		return f.gaveBack()
	case fmRemoved:
		return f.gaveBack() && (date > s.dead || c.bug == "items are removed without a wait")
	case fmRepaired:
		return s.fence.floor != 1 && f.refuseWorker(Record{Number: 2}, "s3://b/k") == nil && date.date().After(f.Quiet)
	}
	view := itemView{item: keyItem{open: []itemAttempt{{names: namesAny, dead: s.dead.date()}}}, earlier: date.date()}
	return s.dead != 0 && decideItem(fmPut, view).action != wait
}

var fmPut = itemProposal{allows: func(map[string]string) bool { return true }}

func (c *fmConfig) workerSteps(s fmState, date pmTick, yield func(string, fmState)) {
	checks := func(step string) {
		if c.bug == "the floor is ignored" && s.read.floor == 2 {
			s.read.floor = 1
		}
		s.worker = fmOver
		if f := s.read.scope(0); f.refuseWorker(Record{Number: 1}, "s3://b/k") == nil && s.head.date().After(f.Quiet) {
			s.worker = fmAdmitted
		}
		s.read = fmFence{}
		s.readDate = 0
		yield(step, s)
	}
	switch s.worker {
	case fmIdle:
		s.worker = fmReadsFence
		s.read = s.fence
		s.request.deadline = s.now + 1
		yield("the worker reads the fence", s)
	case fmReadsFence:
		s.worker = fmHasFence
		s.readDate = date
		s.request = fmRequest{}
		yield("the store dates the fence", s)
	case fmHasFence:
		s.head = date
		if s.head-s.readDate <= fmTicks(workersFenceAge) || c.bug == "any read of the fence will do" {
			checks("the store dates the HEAD, and the worker checks the fence that it has read")
			return
		}
		s.worker = fmHasHead
		s.read = fmFence{}
		s.readDate = 0
		yield("the store dates the HEAD", s)
	case fmHasHead:
		s.read = s.fence
		checks("the worker reads the fence again, and checks it")
	case fmAdmitted:
		view := itemView{head: observation{date: s.head.date()}, lifetime: c.h.g.attemptLifetime()}
		s.dead = pmTickOf(decideItem(fmPut, view).swap.attempt.dead)
		if c.long && c.bug != "a long completion gets no more time" {
			s.dead += fmLongCommit
		}
		if c.bug == "an attempt is dead too early" {
			s.dead--
		}
		s.worker = fmOpened
		s.request.expiry = pmTickOf(view.head.timeLimit(pmTerms).end())
		s.head = 0
		yield("the worker opens its attempt", s)
	default:
	}
}

func (c *fmConfig) adminSteps(s fmState, date pmTick, yield func(string, fmState)) {
	number := int64(leftNumber)
	if c.promise == fmRepaired {
		number = 0
	}
	switch s.admin {
	case fmIdle:
		f := s.fence.scope(date)
		c.h.noteDate(f.Date)
		c.h.stopWorkers(f, f.Issuer, f.Owns, number)
		if c.bug == "the first swap counts its wait from its read" {
			f.Quiet = f.Date.Add(c.h.workersWait())
		}
		s.admin = fmStops
		s.next = fmFence{f.Number, pmTickOf(f.Quiet)}
		s.swap.expiry = pmTickOf(c.h.newLimit().end())
		yield("the first swap is sent", s)
	case fmStops:
		if s.swap.deadline == 0 && s.now <= s.swap.expiry {
			s.swap = fmRequest{deadline: s.now + 1}
			yield("the store accepts the first swap", s)
		} else if s.now <= s.swap.deadline {
			s.admin = fmStopped
			s.fence = s.next
			s.swap = fmRequest{}
			yield("the store commits the first swap", s)
		}
	case fmStopped: // the date is that of the swap's response, or of a later read
		s.admin = fmSettles
		s.next = fmFence{max(number, 2), date + fmTicks(c.h.workersWait())}
		if c.bug == "the wait is one S shorter" {
			s.next.quiet--
		}
		yield("the second swap is sent", s)
	case fmSettles:
		s.admin = fmOver
		s.fence = s.next
		yield("the store commits the second swap", s)
	default:
	}
}

// canonical removes what no later step depends on.
func (c *fmConfig) canonical(s fmState) fmState {
	if s.worker == fmOver {
		return fmState{now: fmEnd, worker: fmOver, admin: fmOver}
	}
	if s.worker == fmOpened && max(s.request.expiry, s.request.deadline) < s.now {
		s.request = fmRequest{}
	}
	if c.promise == fmLeft || c.promise == fmRepaired {
		s.dead = 0
	}
	if s.admin == fmStopped || s.admin == fmOver {
		s.next = fmFence{}
	}
	return s
}

// explore visits every state, breadth first. It returns a shortest path to a late commit, if there is one. kept reports
// whether the step of the promise ever followed an attempt.
func (c *fmConfig) explore() (states int, kept bool, path []string) {
	type node struct {
		fmState
		wentOn bool
	}
	type visit struct {
		node
		from int
		step string
	}
	start := node{fmState: fmState{now: 1, fence: fmFence{floor: 1}}}
	visits := []visit{{node: start}}
	known := map[node]bool{start: true}
	for at := 0; at < len(visits); at++ {
		n := visits[at].node
		if n.wentOn && n.worker == fmOpened && n.now <= n.request.deadline {
			path = []string{fmLate}
			for ; at != 0; at = visits[at].from {
				path = append(path, visits[at].step)
			}
			slices.Reverse(path)
			return len(known), kept, path
		}
		kept = kept || (n.wentOn && n.worker == fmOpened)
		yield := func(step string, s fmState) {
			s = c.canonical(s)
			if next := (node{s, n.wentOn || step == c.promise}); !known[next] {
				known[next] = true
				visits = append(visits, visit{next, at, step})
			}
		}
		c.steps(n.fmState, yield)
		if s := n.fmState; s.worker == fmOpened && s.now <= s.request.expiry {
			s.request = fmRequest{deadline: s.now + 1}
			if c.long {
				s.request.deadline += fmLongCommit
			}
			yield("the store accepts the request", s)
		}
	}
	return len(known), kept, nil
}

// run explores c in fake time, so that its holder estimates no later date than it was given.
func (c fmConfig) run(t *testing.T) (states int, kept bool, path []string) {
	synctest.Test(t, func(*testing.T) {
		g := New(stub{}, nil)
		g.bounds = pmTerms
		c.h = &holder{g: g, permit: &permit{bounds: pmTerms}}
		states, kept, path = c.explore()
	})
	return states, kept, path
}

// No request of a worker is committed after another process has stopped waiting for it.
func TestModelOfWaits(t *testing.T) {
	all := 0
	for _, c := range []fmConfig{{promise: fmLeft}, {promise: fmRepaired}, {promise: fmRemoved, long: true}, {promise: fmIgnored}, {promise: fmIgnored, long: true}} {
		states, kept, path := c.run(t)
		all += states
		if path != nil {
			t.Errorf("%s:\n%s", c.promise, strings.Join(path, "\n"))
		} else if !kept {
			t.Errorf("never: %s", c.promise)
		}
	}
	t.Logf("%d states", all)
}

func TestModelOfWaitsFindsPlantedBugs(t *testing.T) {
	for _, c := range []fmConfig{
		{promise: fmLeft, bug: "the wait is one S shorter"},
		{promise: fmRepaired, bug: "the wait is one S shorter"},
		{promise: fmRepaired, bug: "the wait ends at quiet, not after it"},
		{promise: fmLeft, bug: "the first swap counts its wait from its read"},
		{promise: fmLeft, bug: "any read of the fence will do"},
		{promise: fmRepaired, bug: "the floor is ignored"},
		{promise: fmRemoved, long: true, bug: "items are removed without a wait"},
		{promise: fmIgnored, bug: "an attempt is dead too early"},
		{promise: fmIgnored, long: true, bug: "a long completion gets no more time"},
		// This one is a limit of the protocol.
		{promise: fmLeft, long: true, bug: "the fence's wait does not cover a long completion"},
	} {
		t.Run(c.bug, func(t *testing.T) {
			_, _, path := c.run(t)
			if path == nil {
				t.Error("it was not found")
			}
			t.Log("\n" + strings.Join(path, "\n"))
		})
	}
}
