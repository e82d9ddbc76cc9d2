package engine

import (
	"context"
	"crypto/md5"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/s3fence/s3fence/internal/base/rules"
)

// The states and steps of the model of exclusive scopes; see model_doc_test.go. T, B and S are one tick
// each. The store's clocks read now or now+1. A claim, a release, the end of a wait and which
// attempts can undo a write are decided by the guard's own code.

var pmTerms = rules.TimeBounds{T: time.Second, B: time.Second, S: time.Second}

// A pmTick is a time. Zero is none; the model begins at 1.
type pmTick int8

func (t pmTick) date() time.Time {
	if t == 0 {
		return time.Time{}
	}
	return time.Unix(int64(t), 0)
}

func pmTickOf(t time.Time) pmTick {
	if t.IsZero() {
		return 0
	}
	return pmTick(t.Unix())
}

func (t pmTick) dead() pmTick { return pmTickOf(pmTerms.DeadAfter(t.date())) }

// A pmFence is a fence as it is stored: a permit for each process, the shared one, and the floor. It
// needs no version: a swap that is on its way is dropped when another is applied.
type pmFence struct {
	number               int8
	quiet, shared, floor pmTick
	floored              bool
	permits              [3]pmTick
}

// scope is a reading by this release.
func (f pmFence) scope(date pmTick) *ExclusiveScope {
	var entries []Permit
	for i, until := range f.permits {
		if until != 0 {
			entries = append(entries, Permit{Holder: strconv.Itoa(i), Until: until.date()})
		}
	}
	if f.floored {
		entries = append(entries, Permit{Holder: floorHolder, Until: f.floor.date()})
	}
	s := &ExclusiveScope{Number: int64(f.number), Quiet: f.quiet.date(), SharedUntil: f.shared.date(), Date: date.date()}
	s.setEntries(entries, pmTerms)
	return s
}

func pmFenceOf(s *ExclusiveScope) pmFence {
	f := pmFence{number: int8(s.Number), quiet: pmTickOf(s.Quiet), shared: pmTickOf(s.SharedUntil)}
	for _, p := range s.entries() {
		if p.Holder == floorHolder {
			f.floor, f.floored = pmTickOf(p.Until), true
		} else {
			f.permits[p.Holder[0]-'0'] = pmTickOf(p.Until)
		}
	}
	return f
}

type pmProcess struct {
	entered bool
	// until is the expiry that it may sign.
	until pmTick
	// write is the place in its program, and made counts the writes up to the last that succeeded.
	write, made int8
}

// confirmed takes the permit that a swap grants. One that comes with a claim also ends the wait.
func (p *pmProcess) confirmed(sw pmSwap) {
	p.until, p.entered = sw.grants, p.entered || sw.grants != 0
}

// A pmSwap is a slow swap of the fence. Its sender may stop waiting for the answer.
type pmSwap struct {
	sent, awaited, renews bool
	by                    int8
	fence                 pmFence
	grants                pmTick
}

// A pmAttempt is a request for the one object. expiry is zero if there is none.
type pmAttempt struct {
	by, write int8
	effect    int8
	etag      byte
	expiry    pmTick
	// deadline is zero while the request is on the network, where it may stay for any time.
	deadline pmTick
	// over: it can't be committed any more. unanswered: its sender gave up, and remembers that.
	over, awaited, unanswered bool
}

type pmState struct {
	now       pmTick
	fence     pmFence
	object    byte // its bytes, which are also its ETag; pmAbsent if there is none
	processes [3]pmProcess
	attempts  [3]pmAttempt
	swap      pmSwap
	// slowSwaps and lost are how many more swaps may be slow, and attempts go unanswered.
	slowSwaps, lost int8
}

// pmAbsent is no object, and a delete in a program.
const pmAbsent = '-'

// A pmConfig is one configuration to explore.
type pmConfig struct {
	numbers []int8
	// programs are the writes of each process: the bytes of a put, or pmAbsent.
	programs        []string
	object          byte
	slowSwaps, lost int8
	end             pmTick
	// shares: processes may turn to the shared permit.
	shares bool
	// old are the processes of the release that knows no hand-over.
	old [3]bool
	bug string
}

// A pmYield receives a step, and the process that it is about.
type pmYield func(step string, process int, next pmState)

// The steps that break a promise.
const (
	pmLate   = "LATE: a newer owner has stopped waiting, and the store commits a request"
	pmUndone = "UNDONE: a later write has succeeded, and the store commits a request"
)

// A pmPair is an unanswered attempt, and the bytes of a later write.
type pmPair struct {
	effect      int8
	etag, bytes byte
}

// pmUndoes says whether the attempt could undo the write.
var pmUndoes = sync.OnceValue(func() map[pmPair]bool {
	undoes := map[pmPair]bool{}
	for _, bytes := range []byte{'A', 'B', pmAbsent} {
		w := &write{call: call{g: New(stub{}, nil)}, spec: writeSpec{comparesBytes: true}, body: Bytes([]byte{bytes})}
		if bytes == pmAbsent {
			w.spec = deleteSpec(DeleteOptions{}, nil)
		}
		for _, p := range []pmPair{{int8(creates), pmAbsent, bytes}, {int8(removes), 0, bytes}, {int8(replaces), 'A', bytes}, {int8(replaces), 'B', bytes}} {
			undoes[p] = w.undoneBy(context.Background(), attempt{effect: effect(p.effect), etag: fmt.Sprintf("%x", md5.Sum([]byte{p.etag}))})
		}
	}
	return undoes
})

func (w *pmConfig) steps(s pmState, yield pmYield) {
	if s.now < w.end {
		yield("a tick", -1, w.tick(s))
	}
	for i, a := range s.attempts {
		if a.expiry != 0 {
			w.inTransit(s, i, yield)
		}
	}
	if sw := s.swap; sw.sent {
		next := w.swapped(s, sw.fence)
		if next.swap = (pmSwap{}); sw.awaited {
			next.processes[sw.by].confirmed(sw)
		}
		yield("the store applies the slow swap", int(sw.by), next)
	}
	if s.swap.awaited {
		next := s
		if next.swap.awaited = false; w.bug == "a permit is used before it is confirmed" {
			next.processes[s.swap.by].until = s.swap.grants
		}
		yield("no answer to the swap", int(s.swap.by), next)
	}
	for i := range w.numbers {
		if s.swap.awaited && int(s.swap.by) == i || slices.ContainsFunc(s.attempts[:], func(a pmAttempt) bool { return a.awaited && int(a.by) == i }) {
			continue
		}
		w.writes(s, i, yield)
		for date := s.now; date <= s.now+1; date++ {
			w.atFence(s, i, date, yield)
		}
	}
}

// tick ends the requests that have lived for B, or expired on every clock. Senders forget
// those that the fastest clock shows to be dead.
func (w *pmConfig) tick(s pmState) pmState {
	s.now++
	for i := range s.attempts {
		a := &s.attempts[i]
		expired := a.deadline == 0 && a.expiry < s.now && !a.awaited && w.bug != "the store ignores expiry"
		if expired || a.deadline != 0 && a.deadline < s.now {
			a.over = true
		}
		if s.now+1 > a.expiry.dead() {
			a.unanswered = false
		}
	}
	return s
}

// inTransit yields what can happen to an attempt.
func (w *pmConfig) inTransit(s pmState, i int, yield pmYield) {
	a := s.attempts[i]
	by := int(a.by)
	if a.awaited && s.lost > 0 {
		next := s
		next.lost--
		next.attempts[i].awaited, next.attempts[i].unanswered = false, s.now+1 <= a.expiry.dead()
		yield("no answer, and a retry follows", by, next)
		next.processes[by].write++
		yield("no answer, and the write ends", by, next)
	}
	if a.over {
		if a.unanswered && !w.old[by] { // its write was cancelled, and the request was not
			s.attempts[i].unanswered = false
			yield("the answer comes late", by, s)
		}
		return
	}
	if a.deadline == 0 {
		if s.now <= a.expiry || w.bug == "the store ignores expiry" {
			next := s
			next.attempts[i].deadline = s.now + 1
			yield("the store accepts a request", by, next)
		}
		if s.now+1 > a.expiry && a.awaited {
			s.attempts[i], s.processes[by].until = pmAttempt{}, 0
			yield("the store answers: expired", by, s)
		}
		return
	}
	next := s
	next.attempts[i].over, next.attempts[i].awaited = true, false
	if effect(a.effect) != removes && a.etag != s.object { // a delete has no condition
		yield("the store answers: 412", by, next)
		return
	}
	next.object = w.programs[by][a.write]
	for j, number := range w.numbers {
		if s.processes[j].entered && number > w.numbers[by] {
			yield(pmLate, by, next)
		}
	}
	// Two processes of one owner know nothing of each other's attempts.
	alone := !slices.Contains(w.numbers[:by], w.numbers[by]) && !slices.Contains(w.numbers[by+1:], w.numbers[by])
	if alone && s.processes[by].made > a.write+1 && (next.object != s.object || effect(a.effect) != removes) {
		yield(pmUndone, by, next)
	}
	if p := &next.processes[by]; a.awaited {
		p.write++
		p.made = p.write
		for j := range next.attempts {
			if b := &next.attempts[j]; w.bug == "a retry's success answers the first attempt" && b.by == a.by {
				b.unanswered = false
			}
		}
	}
	yield("the store commits a request", by, next)
}

// writes yields the next attempt of a process, after a read of the object.
func (w *pmConfig) writes(s pmState, i int, yield pmYield) {
	p := &s.processes[i]
	if !p.entered || int(p.write) == len(w.programs[i]) {
		return
	}
	bytes := w.programs[i][p.write]
	for _, a := range s.attempts {
		if a.unanswered && int(a.by) == i && a.write < p.write && w.bug != pmNoWait[effect(a.effect)] && pmUndoes()[pmPair{a.effect, a.etag, bytes}] {
			return
		}
	}
	a := pmAttempt{by: int8(i), write: p.write, effect: int8(replaces), etag: s.object, expiry: p.until, awaited: true}
	switch {
	case bytes == pmAbsent && s.object == pmAbsent:
		p.write++
		p.made = p.write
		yield("there is nothing to delete", i, s)
		return
	case bytes == pmAbsent:
		a.effect, a.etag = int8(removes), 0
	case s.object == pmAbsent:
		a.effect = int8(creates)
	}
	if p.until != 0 {
		s.attempts[slices.Index(s.attempts[:], pmAttempt{})] = a
		yield([]string{creates: "a create is sent", replaces: "a replacement is sent", removes: "a delete is sent"}[a.effect], i, s)
	}
}

// pmNoWait are the mistakes of not waiting for one kind of attempt.
var pmNoWait = map[effect]string{
	creates: "a delete does not wait for a create", removes: "a put does not wait for a delete",
	replaces: "the same bytes do not wait for a replacement",
}

// atFence yields what a process may do after a reading of the fence with this date. The reading and
// the swap are one step, since the condition fails if the fence has changed between them.
func (w *pmConfig) atFence(s pmState, i int, date pmTick, yield pmYield) {
	p, f := &s.processes[i], s.fence
	own := i
	if w.bug == "two processes have one holder id" {
		own = 0
	}
	scope := f.scope(date)
	if w.bug == "quiet is lowered without a floor" && !f.floored {
		scope.floor = &Permit{Holder: floorHolder}
		scope.lowerQuiet(pmTerms)
	}
	switch {
	case f.number < w.numbers[i]:
		claim := pmSwap{by: int8(i), fence: w.claimed(f, i, scope)}
		w.swaps(s, "a claim", claim, yield)
		if !w.old[i] && w.programs[i] != "" && date > claim.fence.quiet {
			claim.fence.permits[own], claim.grants = date+1, date+1
			w.swaps(s, "a claim with a permit", claim, yield)
		}
		return
	case f.number > w.numbers[i]:
	case !p.entered:
		if w.old[i] {
			scope.Quiet = f.quiet.date()
		}
		if p.entered = new(holder).quietWait(scope) == nil || w.bug == "the wait ends at quiet, not after it" && date == f.quiet; p.entered {
			yield("the wait is over", i, s)
			if date <= s.now && date <= f.quiet {
				yield("the wait is over before the stored quiet", i, s)
			}
		}
		return
	case int(p.write) < len(w.programs[i]) && p.until < date+1:
		w.renews(s, i, own, date, yield)
	}
	if date == s.now && len(w.numbers) > 1 { // a release does not depend on the date, and matters only to others
		w.releases(s, i, own, scope, yield)
	}
}

// claimed returns the fence after the claim of process i, which has read f as scope.
func (w *pmConfig) claimed(f pmFence, i int, scope *ExclusiveScope) pmFence {
	if w.old[i] {
		next := pmFence{number: w.numbers[i], quiet: f.quiet}
		if last := max(f.shared, f.floor, slices.Max(f.permits[:])); last != 0 {
			next.quiet = max(f.quiet, last.dead())
		}
		return next
	}
	scope, t := scope.clone(), pmTerms
	switch w.bug {
	case "the margin is too small":
		t.B = 0
	case "a claim forgets quiet":
		scope.Quiet = time.Time{}
	case "a claim forgets the shared permit":
		scope.SharedUntil = time.Time{}
	}
	scope.applyClaim(int64(w.numbers[i]), t)
	next := pmFenceOf(scope)
	switch {
	case w.bug == "the floor forgets the shared permit" && next.floor == f.shared,
		w.bug == "the floor forgets the former floor" && f.floored && next.floor == f.floor:
		next.floor = 0
	case w.bug == "the floor forgets quiet" && !f.floored:
		next.floor, next.floored = f.shared, true
	}
	return next
}

// releases yields the release of process i, as the owner or as a former one.
func (w *pmConfig) releases(s pmState, i, own int, scope *ExclusiveScope, yield pmYield) {
	p, f := &s.processes[i], s.fence
	fencedOut := f.number > w.numbers[i]
	var unanswered pmTick
	for _, a := range s.attempts {
		if a.unanswered && int(a.by) == i {
			unanswered = max(unanswered, a.expiry)
		}
	}
	if w.bug == "a release ignores unanswered attempts" || w.bug == "an owner gives way with an attempt unanswered" && fencedOut {
		unanswered = 0
	}
	if !scope.cutEntry(strconv.Itoa(own), unanswered.date(), pmTerms) {
		return
	}
	release := pmSwap{by: int8(i), fence: pmFenceOf(scope)}
	if w.old[i] {
		release.fence = f
		release.fence.permits[own] = unanswered
	}
	if w.bug == "signing goes on during a release" || w.bug == "signing goes on after giving way" && fencedOut {
		release.grants = p.until
	}
	if p.until = release.grants; fencedOut {
		w.swaps(s, "giving way", release, yield)
	} else {
		w.swaps(s, "a release", release, yield)
	}
}

// renews yields the ways to a permit.
func (w *pmConfig) renews(s pmState, i, own int, date pmTick, yield pmYield) {
	f := s.fence
	if w.bug == "a reading renews a permit" && f.permits[own] >= date {
		next := s
		next.processes[i].until = f.permits[own]
		yield("its permit is still in the fence", i, next)
	}
	if f.shared >= date {
		next := s
		next.processes[i].until = f.shared
		yield("the shared permit is used", i, next)
	}
	if !w.old[i] {
		scope := f.scope(date)
		scope.dropDead(pmTerms)
		f = pmFenceOf(scope)
	} else if date > f.floor.dead() || f.floor == 0 {
		f.floor, f.floored = 0, false
	}
	for j, until := range f.permits {
		if date > until.dead() || w.bug == "an expired permit is dropped" && date > until {
			f.permits[j] = 0
		}
	}
	until := date + 1
	extend := func(old pmTick) pmTick {
		if w.bug == "a permit shrinks" {
			return until
		}
		return max(old, until)
	}
	renewal := pmSwap{by: int8(i), fence: f, grants: until, renews: true}
	renewal.fence.permits[own] = extend(f.permits[own])
	w.swaps(s, "a permit", renewal, yield)
	if w.shares {
		renewal.fence, renewal.fence.shared = f, extend(f.shared)
		w.swaps(s, "the shared permit", renewal, yield)
	}
}

// swaps yields a swap that is applied and answered at once, and one that is slow.
func (w *pmConfig) swaps(s pmState, what string, sw pmSwap, yield pmYield) {
	next := w.swapped(s, sw.fence)
	next.processes[sw.by].confirmed(sw)
	yield(what, int(sw.by), next)
	if s.slowSwaps > 0 && s.swap == (pmSwap{}) {
		sw.sent, sw.awaited = true, true
		s.swap = sw
		s.slowSwaps--
		yield(what+", slowly", int(sw.by), s)
	}
}

// swapped stores a fence. A slow swap of the former one now fails.
func (w *pmConfig) swapped(s pmState, f pmFence) pmState {
	if s.fence = f; !s.swap.renews || w.bug != "a renewal has no condition" {
		s.swap.sent, s.swap.fence = false, pmFence{}
	}
	return s
}

// canonical removes what no later step depends on.
func (s pmState) canonical() pmState {
	if !s.swap.awaited {
		if s.swap.grants = 0; !s.swap.sent {
			s.swap = pmSwap{}
		}
	}
	kept := 0
	for _, a := range s.attempts {
		if a.over {
			a.deadline = 0
		}
		if a.expiry != 0 && (!a.over || a.awaited || a.unanswered) {
			s.attempts[kept] = a
			kept++
		}
	}
	clear(s.attempts[kept:])
	return s
}
