// Package lincheck checks, for s3fence's own tests, that guarded writes to one key behave as one
// fenced register, whatever faults occur. A [Workload] lets many clients write and read, the
// [History] records each call's result and timing, and [History.Check] looks for an order of all
// calls that the register allows.
//
// The register's state is a fence record and a content. A put that succeeded became the state,
// replacing nothing or a lower fencing number. A refused put saw exactly the state that it
// names and changed nothing. A put whose outcome is unknown may become the state at any time
// after its start, or never. A read returns the state.
//
// Other programs should not build on it.
package lincheck

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"os"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"

	"github.com/s3fence/s3fence/internal/engine"
)

// An Op is one call by one client, with its result.
type Op struct {
	Client int
	// Call and Return order the ops relative to each other; they are not timestamps.
	Call, Return int64
	// Kind is put, get or stat.
	Kind string
	Err  error

	// For a put: its record, its content, its outcome and the record that it replaced.
	Offered  engine.Record
	Content  string // also for a get
	Outcome  engine.Outcome
	Previous *engine.Record

	// For a read.
	Found  bool
	Record *engine.Record
}

// A History records the clients' calls and results. Its methods are safe for concurrent use.
type History struct {
	// LosesRecords declares that the store under test may drop metadata: a read without a
	// record then only has to have the right content.
	LosesRecords bool
	// HidesAnswers declares that an intermediary may send a request twice and pass on the second response
	// only. A 412 may then be the response to a write that was applied. A writer that was refused as
	// stale, or could not observe the object again, can't know.
	HidesAnswers bool

	mu    sync.Mutex
	ops   []*Op
	clock int64
}

// Ops returns the ops that have ended, in the order of their calls.
func (h *History) Ops() []*Op {
	h.mu.Lock()
	defer h.mu.Unlock()
	ops := slices.DeleteFunc(slices.Clone(h.ops), func(o *Op) bool { return o.Return == 0 })
	slices.SortFunc(ops, func(a, b *Op) int { return cmp.Compare(a.Call, b.Call) })
	return ops
}

// record runs one op and keeps it.
func (h *History) record(client int, kind string, run func(*Op)) *Op {
	op := &Op{Client: client, Kind: kind}
	h.mu.Lock()
	h.clock++
	op.Call = h.clock
	h.ops = append(h.ops, op)
	h.mu.Unlock()
	run(op)
	h.mu.Lock()
	h.clock++
	op.Return = h.clock
	h.mu.Unlock()
	return op
}

// The ways in which a call takes part in the history.
type effect string

const (
	wrote effect = "wrote" // it became the state
	was   effect = "was"   // it had become the state already, or did so now
	saw   effect = "saw"   // the state was what it names, and stays
	maybe effect = "maybe" // it became the state now, or never
	read  effect = "read"  // the state was what it returned, and stays
)

// A step is one effect of an op, as porcupine gets it: the input is the step,
// and there is no output.
type step struct {
	effect effect
	op     *Op
	held   engine.Record
	reason engine.Reason
}

// steps returns the effects that an op's result implies, or none if nothing happened and
// nothing was learned. forever reports whether a maybe step is open-ended.
func (h *History) steps(o *Op) (steps []step, forever bool) {
	switch {
	case o.Kind != "put":
		if o.Err == nil {
			steps = append(steps, step{effect: read, op: o})
		}
		return steps, false
	case o.Err == nil && o.Outcome == engine.AlreadyApplied:
		return []step{{effect: was, op: o}}, false
	case o.Err == nil:
		return []step{{effect: wrote, op: o}}, false
	}
	var r *engine.Refusal
	refused := errors.As(o.Err, &r)
	if (h.HidesAnswers && (!refused || r.Reason == engine.ErrStale)) || (refused && (r.MayHaveApplied || r.Reason == engine.ErrOutcomeUnknown)) {
		steps = append(steps, step{effect: maybe, op: o})
	}
	if !refused {
		return steps, h.HidesAnswers
	}
	if r.Reason == engine.ErrOutcomeUnknown {
		return steps, true
	}
	if r.Held != nil {
		steps = append(steps, step{effect: saw, op: o, held: *r.Held, reason: r.Reason})
	}
	return steps, false
}

// A state of the register.
type state struct {
	exists  bool
	record  engine.Record
	content string
}

// next is the register: whether s allows the step, and the state after it.
func (h *History) next(s state, st step) (bool, state) {
	o := st.op
	mine := state{true, o.Offered, o.Content}
	order := o.Offered.Fence().Compare(s.record.Fence())
	higher := !s.exists || order > 0
	switch st.effect {
	case wrote:
		ok := higher && s.exists == (o.Outcome == engine.Replaced) && (o.Previous == nil || *o.Previous == s.record)
		return ok, mine
	case was:
		return higher || s == mine, mine
	case maybe:
		// Never having become the state is the same as becoming it after something higher.
		// There is always such a place: right after what a stale writer saw, or the end of the
		// history, to which an op with an unknown outcome extends.
		if higher {
			return true, mine
		}
		return true, s
	case saw:
		ok := s.exists && s.record == st.held
		switch st.reason {
		case engine.ErrStale:
			ok = ok && order < 0
		case engine.ErrReplayed:
			ok = ok && order == 0 && s != mine
		default: // exists, repeatable ETag
			ok = ok && order > 0
		}
		return ok, s
	case read:
		ok := s.exists == o.Found
		if o.Found && o.Kind == "get" {
			ok = ok && s.content == o.Content
		}
		if o.Record != nil || (o.Found && !h.LosesRecords) {
			ok = ok && o.Record != nil && *o.Record == s.record
		}
		return ok, s
	}
	panic("unknown effect " + st.effect)
}

func (h *History) model() porcupine.Model {
	return porcupine.Model{
		Init: func() any { return state{} },
		Step: func(s, in, _ any) (bool, any) {
			ok, after := h.next(s.(state), in.(step))
			return ok, after
		},
		DescribeOperation: func(in, _ any) string { return in.(step).String() },
		DescribeState:     func(s any) string { return s.(state).String() },
	}
}

func (s state) String() string {
	if !s.exists {
		return "absent"
	}
	return fmt.Sprintf("%s %q", short(s.record), s.content)
}

// short names a record: its fence and the beginning of its write id.
func short(r engine.Record) string { return fmt.Sprintf("%s/%.6s", r.Fence(), r.WriteID) }

func (st step) String() string { return string(st.effect) + ": " + st.op.String() }

// String describes the op and its result in one line.
func (o *Op) String() string {
	switch {
	case o.Kind == "put" && o.Err == nil:
		over := ""
		if o.Previous != nil {
			over = " over " + short(*o.Previous)
		}
		return fmt.Sprintf("put %s %q: %s%s", short(o.Offered), o.Content, o.Outcome, over)
	case o.Kind == "put":
		return fmt.Sprintf("put %s %q: %v", short(o.Offered), o.Content, o.Err)
	case o.Err != nil:
		return fmt.Sprintf("%s: %v", o.Kind, o.Err)
	case !o.Found:
		return o.Kind + ": absent"
	case o.Record == nil:
		return fmt.Sprintf("%s: %q without a record", o.Kind, o.Content)
	case o.Kind == "stat":
		return "stat: " + short(*o.Record)
	}
	return fmt.Sprintf("get: %s %q", short(*o.Record), o.Content)
}

// Written is one write that became the object, as reported by the store. Record is nil if the
// write has no valid record.
type Written struct {
	Record  *engine.Record
	Content string
}

// A Violation is a history that the register does not allow.
type Violation struct {
	// Calls reports whether the clients' results have no valid order. Objects is the problem
	// with the applied writes, if any.
	Calls   bool
	Objects error
	History *History
	Written []Written

	model porcupine.Model
}

// Error describes the violation and the whole history.
func (v *Violation) Error() string {
	var s string
	if v.Calls {
		s = "a fenced register allows no order of these calls\n"
	}
	if v.Objects != nil {
		s += v.Objects.Error() + "\n"
	}
	s += "client results (call-return, client):\n"
	for _, o := range v.History.Ops() {
		s += fmt.Sprintf("  %3d-%-3d  %d  %s\n", o.Call, o.Return, o.Client, o)
	}
	s += "what became the object:\n"
	for _, w := range v.Written {
		if w.Record == nil {
			s += fmt.Sprintf("  without a record: %q\n", w.Content)
		} else {
			s += fmt.Sprintf("  %s %q\n", short(*w.Record), w.Content)
		}
	}
	return s
}

// checkTime bounds one check. Histories of a Workload's size take milliseconds. A check that
// takes this long counts as a violation and needs investigating.
const checkTime = time.Minute

// Check looks for a violation in two ways: porcupine searches the clients' results, and the
// applied writes are compared directly with those results. written is every write that became
// the object, oldest first. It is nil if the store can't report them; then only porcupine
// runs.
func (h *History) Check(written []Written) *Violation {
	model := h.model()
	ops := h.porcupine()
	v := &Violation{History: h, Written: written, model: model}
	if written != nil {
		v.Objects = h.checkWritten(written)
	}
	v.Calls = porcupine.CheckOperationsTimeout(model, ops, checkTime) != porcupine.Ok
	if !v.Calls && v.Objects == nil {
		return nil
	}
	return v
}

// porcupine converts the history to porcupine's format. A step that outlasts its op, or
// overlaps another step of the same op, gets its own line in the visualisation.
func (h *History) porcupine() []porcupine.Operation {
	var ops []porcupine.Operation
	line := 0
	for _, o := range h.Ops() {
		line = max(line, o.Client+1)
	}
	for _, o := range h.Ops() {
		steps, forever := h.steps(o)
		for _, st := range steps {
			p := porcupine.Operation{ClientId: o.Client, Input: st, Call: o.Call, Return: o.Return}
			if st.effect == maybe {
				p.ClientId = line
				line++
				if forever {
					p.Return = math.MaxInt64 - 1
				}
			}
			ops = append(ops, p)
		}
	}
	return ops
}

// resent reports whether the last version repeats the one before it, which has replaced identical content. That write has left the
// ETag as it was, so the retry after its lost response is applied too.
func resent(written []Written) bool {
	if len(written) < 3 {
		return false
	}
	replaced, first, again := written[len(written)-3], written[len(written)-2], written[len(written)-1]
	return *first.Record == *again.Record && first.Content == again.Content && replaced.Content == first.Content
}

// checkWritten compares the applied writes with the clients' results. It checks each write's
// own guarantees, without a search.
func (h *History) checkWritten(written []Written) error {
	var last engine.Fence
	applied := make(map[state]bool)
	for i, w := range written {
		if w.Record == nil {
			if h.LosesRecords {
				return nil // nothing more can be said
			}
			return fmt.Errorf("%q was written without a record", w.Content)
		}
		if w.Record.Fence().Compare(last) <= 0 && !resent(written[:i+1]) {
			return fmt.Errorf("%s was written after %s", w.Record.Fence(), last)
		}
		last = w.Record.Fence()
		applied[state{true, *w.Record, w.Content}] = true
	}
	// The same write may be run twice, so one run's failure says nothing about the other.
	mayHave := make(map[state]bool)
	ops := h.Ops()
	for _, o := range ops {
		mine := state{true, o.Offered, o.Content}
		steps, _ := h.steps(o)
		for _, st := range steps {
			mayHave[mine] = mayHave[mine] || st.effect == wrote || st.effect == was || st.effect == maybe
		}
		if o.Kind == "put" && o.Err == nil && !applied[mine] {
			return fmt.Errorf("%s never became the object: %s", short(o.Offered), o)
		}
	}
	for _, o := range ops {
		mine := state{true, o.Offered, o.Content}
		if o.Kind == "put" && o.Err != nil && !mayHave[mine] && applied[mine] {
			return fmt.Errorf("%s became the object, though no call reported that it may have: %s", short(o.Offered), o)
		}
	}
	return nil
}

// Report fails the test with a violation. It prints the history, writes porcupine's
// visualisation to a temporary file, and prints that file's path and the command to rerun.
func (v *Violation) Report(t testing.TB, seed uint64, command string) {
	t.Helper()
	t.Errorf("seed %d: %v%s\nrun it again: %s", seed, v, v.draw(seed), command)
}

func (v *Violation) draw(seed uint64) string {
	f, err := os.CreateTemp("", fmt.Sprintf("lincheck-seed-%d-*.html", seed))
	if err != nil {
		return "no picture: " + err.Error()
	}
	_, info := porcupine.CheckOperationsVerbose(v.model, v.History.porcupine(), checkTime)
	err = errors.Join(porcupine.Visualize(v.model, info, f), f.Close())
	if err != nil {
		return "no picture: " + err.Error()
	}
	return "picture: " + f.Name()
}
