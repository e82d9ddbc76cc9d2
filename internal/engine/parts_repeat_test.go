package engine_test

import (
	"fmt"
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
)

// onEachStagingStore runs f on stores that reject or repeat the completion of an ended upload, with
// and without versioning, and for roles that may and may not delete a staged object.
func onEachStagingStore(t *testing.T, f func(e *exclusiveFixture)) {
	for i := range 8 {
		idempotent, versioned, deletes := i&1 != 0, i&2 != 0, i&4 != 0
		t.Run(fmt.Sprintf("idempotent=%t,versioned=%t,deletes=%t", idempotent, versioned, deletes), func(t *testing.T) {
			withExclusiveFixture(t, func(e *exclusiveFixture) {
				e.store.IdempotentUploads = idempotent
				if versioned {
					e.store.Bucket.Versioning = engine.VersioningOn
				}
				if !deletes {
					e.store.Before = always("delete", engine.ErrDenied)
				}
				f(e)
			})
		})
	}
}

// A gateway repeats a completion with a new sequence.
func TestPartsRepeatedAreWrittenOnce(t *testing.T) {
	for createOnly, begun := range map[bool]int64{false: 2, true: 3} {
		onEachStagingStore(t, func(e *exclusiveFixture) {
			u := e.programUpload(e.guard(nil), &engine.PutOptions{Sequence: begun, CreateOnly: createOnly})
			first := u.completes(&engine.PutOptions{Sequence: 3}, nil)
			for _, sequence := range []int64{3, 4, 1} {
				again := u.completes(&engine.PutOptions{Sequence: sequence}, nil)
				e.deeplyEqual([]any{again.Outcome, again.Record}, []any{engine.AlreadyApplied, first.Record})
			}
		})
	}
}

// Another gateway counts its own sequences, which may be below the one that the upload began with.
func TestPartsRepeatedWithALowerSequence(t *testing.T) {
	onEachStagingStore(t, func(e *exclusiveFixture) {
		u := e.programUpload(e.guard(nil), &engine.PutOptions{Sequence: 5})
		u.completes(&engine.PutOptions{Sequence: 1}, nil)
		e.deeplyEqual(u.completes(&engine.PutOptions{Sequence: 1}, nil).Outcome, engine.AlreadyApplied)
	})
}

func TestPartsCompletedByAConcurrentCall(t *testing.T) {
	for _, replaces := range []bool{false, true} {
		onEachStagingStore(t, func(e *exclusiveFixture) {
			g := e.guard(nil)
			o := &engine.PutOptions{Sequence: 2, CreateOnly: !replaces, WriteID: engine.WriteID{1}}
			if replaces {
				old, err := g.Put(e.Context(), e.token(1), "out/k", engine.Bytes(nil), &engine.PutOptions{WriteID: o.WriteID})
				e.is(err, nil)
				o.IfETag = old.ETag
			}
			u := e.programUpload(g, o)
			var first engine.Result
			e.store.After = func(op, _ string) error {
				if op == "complete" {
					e.store.After = nil
					first = u.completes(nil, nil)
				}
				return nil
			}
			second := u.completes(&engine.PutOptions{Sequence: 3}, nil)
			e.deeplyEqual([]any{second.Outcome, second.Record}, []any{engine.AlreadyApplied, first.Record})
		})
	}
}

// An earlier write with the same id is not the upload's own.
func TestPartsWithAReusedWriteID(t *testing.T) {
	for name, c := range map[string]struct {
		number, begun, completed int64
		interrupted, createOnly  bool
	}{
		"higher number":                {number: 2},
		"higher number, interrupted":   {number: 2, interrupted: true},
		"higher sequence":              {number: 1, begun: 2},
		"higher sequence, interrupted": {number: 1, begun: 2, interrupted: true},
		"higher only at completion":    {number: 1, completed: 2},
		"create only":                  {number: 1, completed: 2, createOnly: true},
	} {
		t.Run(name, func(t *testing.T) {
			onEachStagingStore(t, func(e *exclusiveFixture) {
				g, id := e.guard(nil), engine.WriteID{1}
				u := e.programUploadAs(g, e.token(c.number), &engine.PutOptions{Sequence: c.begun, WriteID: id})
				if c.interrupted {
					u.interrupt()
				}
				earlier := engine.Record{Issuer: jobIssuerID, Scope: "job", Number: 1, Sequence: 1, WriteID: id, State: engine.Live}
				e.store.Overwrite("out/k", "y", map[string]string{engine.RecordKey: earlier.String()})
				o := &engine.PutOptions{Sequence: c.completed, CreateOnly: c.createOnly}
				if c.createOnly {
					u.completes(o, engine.ErrExists)
					return
				}
				u.completes(o, nil)
				e.holds("out/k", "x")
			})
		})
	}
}

// An earlier write with the same id is not mistaken for a copy of parts that were assembled but never copied.
func TestInterruptedPartsAfterAWriteWithTheirID(t *testing.T) {
	for _, c := range []struct {
		begun   int64
		aborted bool
		want    error
		content string
	}{
		{begun: 1, content: "x"},
		{begun: 2, aborted: true, want: engine.ErrNoUpload, content: "earlier"},
	} {
		onEachStagingStore(t, func(e *exclusiveFixture) {
			g, id := e.guard(nil), engine.WriteID{1}
			u := e.programUploadAs(g, e.token(1), &engine.PutOptions{Sequence: c.begun, WriteID: id})
			_, err := g.Put(e.Context(), e.token(1), "out/k", engine.Bytes([]byte("earlier")), &engine.PutOptions{WriteID: id})
			e.is(err, nil)
			u.interrupt()
			if c.aborted {
				e.is(u.Abort(e.Context()), nil)
			}
			u.completes(&engine.PutOptions{Sequence: 2}, c.want)
			e.holds("out/k", c.content)
		})
	}
}

// A repetition succeeds for a role that gets 403 for the deleted staged object, but not if a HEAD fails otherwise.
func TestPartsRepeatedWhileAHeadFails(t *testing.T) {
	for _, c := range []struct {
		ofStaged bool
		answers  []error
		want     error
	}{
		{true, []error{engine.ErrDenied, engine.ErrDenied}, nil},
		{true, []error{engine.ErrRejected}, engine.ErrRejected},
		{true, []error{nil, engine.ErrRejected}, engine.ErrRejected},
		{false, []error{errNoAnswer}, errNoAnswer},
		{false, []error{engine.ErrDenied}, nil},
		{false, []error{engine.ErrDenied, engine.ErrDenied}, engine.ErrDenied},
	} {
		withExclusiveFixture(t, func(e *exclusiveFixture) {
			u := e.programUpload(e.guard(&engine.Options{MaxAttempts: 1}), nil)
			u.completes(nil, nil)
			e.answersOnce("head", map[bool]string{false: "out/k", true: u.StoreUpload().Key}[c.ofStaged], c.answers...)
			u.completes(nil, c.want)
		})
	}
}

// Another call finishes while this call's completion is in flight, and leaves the staged object.
func TestPartsCompletedWhileTheCompletionIsInFlight(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		u := e.programUpload(e.guard(nil), nil)
		e.store.Before = func(op, _ string) error {
			if op == "complete" {
				e.store.Before = always("delete", engine.ErrDenied)
				u.completes(nil, nil)
			}
			return nil
		}
		e.deeplyEqual(u.completes(&engine.PutOptions{Sequence: 2}, nil).Outcome, engine.AlreadyApplied)
	})
}

func TestPartsWithTheWriteIDOfAnotherCounter(t *testing.T) {
	onEachStagingStore(t, func(e *exclusiveFixture) {
		u := e.programUploadAs(e.guard(nil), e.token(1), nil)
		u.interrupt()
		foreign, err := engine.ParseRecord(u.Record)
		e.is(err, nil)
		foreign.Issuer[7]++
		e.overwrite("out/k", "y", map[string]string{engine.RecordKey: foreign.String()})
		u.completes(nil, engine.ErrIssuerMismatch)
	})
}

// Another write with the same token and size is not a copy of the parts, since it has another id.
func TestInterruptedPartsAfterAnotherWriteOfTheirSize(t *testing.T) {
	onEachStagingStore(t, func(e *exclusiveFixture) {
		g := e.guard(nil)
		u := e.programUploadAs(g, e.token(1), nil)
		u.interrupt()
		_, err := g.Put(e.Context(), e.token(1), "out/k", engine.Bytes([]byte("y")), nil)
		e.is(err, nil)
		u.completes(&engine.PutOptions{Sequence: 2}, nil)
		e.holds("out/k", "x")
	})
}
