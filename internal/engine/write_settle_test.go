package engine

import (
	"errors"
	"reflect"
	"testing"
)

// TestSettle: what a write may say once the answer to one of its requests was lost.
func TestSettle(t *testing.T) {
	held := &Record{Scope: "s", Number: 9}
	for _, tt := range []struct {
		err     error
		settled bool // the error is conclusive
		applied bool // it may have been applied before
		want    string
	}{
		{&Refusal{Reason: ErrStale, Held: held}, true, true, ""},
		{&Refusal{Reason: ErrStale, Claim: held}, false, false, " (after a lost response: down)"},
		{&Refusal{Reason: ErrReplayed, Held: held}, false, false, " (after a lost response: down)"},
		{&Refusal{Reason: ErrExists}, false, false, " (after a lost response: down)"},
		{&Refusal{Reason: ErrLeaseHeld}, false, false, " (after a lost response: down)"},
		{&Refusal{Reason: ErrUnfenced}, false, false, " (after a lost response: down)"},
		{ErrDenied, false, false, " (after a lost response: down)"},
		{&gaveUp{3, errDown}, false, false, ""}, // it names the lost answer itself
	} {
		w := begun(&answeringStore{}, nil)
		if got := w.settle(tt.err); got != tt.err {
			t.Errorf("nothing was lost: %v became %v", tt.err, got)
		}
		w.unanswered = errDown
		got := w.settle(tt.err)
		var r *Refusal
		if !errors.As(got, &r) || r.MayHaveApplied != tt.applied {
			t.Errorf("%v became %v", tt.err, got)
			continue
		}
		if tt.settled && got != tt.err || !tt.settled && (r.Reason != ErrOutcomeUnknown || r.Err.Error() != tt.err.Error()+tt.want) {
			t.Errorf("%v became %v, of %v", tt.err, got, r.Err)
		}
	}
}

// TestDone checks the result of an accepted write.
func TestDone(t *testing.T) {
	four := &Record{Scope: "s", Number: 4}
	response := PutResult{ETag: `"e"`, VersionID: "v", SSE: "aws:kms", SSESimulated: true}
	written := func(o Outcome, previous *Record) Result {
		return Result{Outcome: o, Previous: previous, ETag: "e", VersionID: "v", SSE: "aws:kms", SSESimulated: true}
	}
	for name, tt := range map[string]struct {
		write   write
		verdict verdict
		want    Result
	}{
		"created":     {write{}, verdict{action: create}, written(Created, nil)},
		"replaced":    {write{}, verdict{action: replace, held: four}, written(Replaced, four)},
		"own outcome": {write{spec: writeSpec{outcome: Adopted}}, verdict{action: replace}, written(Adopted, nil)},
		"a dry run":   {write{opts: PutOptions{DryRun: true}}, verdict{action: replace, held: four}, Result{Outcome: Replaced, Previous: four}},
	} {
		tt.write.res = new(Result)
		if tt.write.done(tt.verdict, response); !reflect.DeepEqual(*tt.write.res, tt.want) {
			t.Errorf("%s: got %+v, want %+v", name, *tt.write.res, tt.want)
		}
	}
}

// TestNothingToDo checks the same for a write that was already applied.
func TestNothingToDo(t *testing.T) {
	four := &Record{Scope: "s", Number: 4}
	for action, want := range map[action]Result{
		alreadyApplied: {Outcome: AlreadyApplied, ETag: "old"},
		alreadyFenced:  {Outcome: AlreadyFenced, ETag: "old", Previous: four, Bytes: 2},
	} {
		w := write{res: new(Result)}
		if w.nothingToDo(verdict{action: action, held: four}, observation{etag: `"old"`, object: Object{Size: 2}}); !reflect.DeepEqual(*w.res, want) {
			t.Errorf("got %+v, want %+v", *w.res, want)
		}
	}
}

// In an exclusive scope a key can lose its sequence, so an object does not show that a lost
// write was never applied.
func TestSettleExclusive(t *testing.T) {
	w := New(&answeringStore{}, nil).newWrite(partialToken(IssuerID{}, "", 0, "s3://b/"), "k", writeSpec{}, Body{}, PutOptions{})
	w.unanswered = errDown
	if err := w.settle(&Refusal{Reason: ErrExists}); ReasonOf(err) != ErrOutcomeUnknown {
		t.Error(err)
	}
}
