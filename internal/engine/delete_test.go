package engine_test

import (
	"encoding/json"
	"errors"
	"strings"
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/mems3"
)

func TestDeleteLeavesATombstone(t *testing.T) {
	m := mems3.New() // MD5 ETags: the tombstone's bytes keep to the ETag rule
	mustPut(t, newGuard(m), 5, "k", "five", nil)
	res := mustDelete(t, newGuard(m), 6, "k", nil)
	if res.Outcome != engine.Removed || res.Previous.Number != 5 || res.Record.State != engine.Deleted || res.ETagKind != engine.ETagUnique || res.Requests != 2 {
		t.Errorf("%+v", res)
	}
	var body map[string]any
	if err := json.Unmarshal([]byte(m.Body("k")), &body); err != nil || body["write_id"] != res.Record.WriteID.String() || body["token"] != 6.0 {
		t.Errorf("tombstone %q: %v", m.Body("k"), err)
	}
	if _, _, err := newGuard(m).Get(t.Context(), "k", nil); !errors.Is(err, engine.ErrNotFound) {
		t.Errorf("get: %v", err)
	}
	for n, reason := range map[int64]engine.Reason{5: engine.ErrStale, 6: engine.ErrReplayed} {
		_, err := newGuard(m).Put(t.Context(), token(t, n), "k", engine.Bytes(nil), kms)
		wantRefusal(t, err, reason)
		_, err = newGuard(m).Delete(t.Context(), token(t, n), "k", nil)
		wantRefusal(t, err, reason)
	}
	// A higher number finds nothing to delete, and may write.
	_, err := newGuard(m).Delete(t.Context(), token(t, 7), "k", nil)
	if !errors.Is(err, engine.ErrNotFound) || engine.ReasonOf(err) != "" || !strings.Contains(err.Error(), "already deleted with token 6") {
		t.Errorf("delete again: %v", err)
	}
	if res := mustPut(t, newGuard(m), 7, "k", "seven", kms); res.Outcome != engine.Replaced || m.Body("k") != "seven" {
		t.Errorf("%+v, %q", res, m.Body("k"))
	}
}

func TestDeleteOfNothing(t *testing.T) {
	m := mems3.New()
	if _, err := newGuard(m).Delete(t.Context(), token(t, 5), "k", nil); !errors.Is(err, engine.ErrNotFound) || m.Puts != 0 {
		t.Errorf("%v, %d puts", err, m.Puts)
	}
	absent := &engine.DeleteOptions{Absent: true}
	mustDelete(t, newGuard(m), 5, "k", absent)
	_, err := newGuard(m).Put(t.Context(), token(t, 4), "k", engine.Bytes(nil), nil)
	wantRefusal(t, err, engine.ErrStale)
	mustDelete(t, newGuard(m), 6, "k", absent) // raises the number
	_, err = newGuard(m).Put(t.Context(), token(t, 5), "k", engine.Bytes(nil), nil)
	wantRefusal(t, err, engine.ErrStale)
}

func TestDeleteRefusesWhatIsNotFenced(t *testing.T) {
	m := mems3.New()
	m.Overwrite("k", "theirs", nil)
	_, err := newGuard(m).Delete(t.Context(), token(t, 5), "k", nil)
	if r := wantRefusal(t, err, engine.ErrUnfenced); r.Cures[0] != (engine.Cure{Kind: engine.CureAdopt, URL: "s3://mem/k"}) {
		t.Errorf("%+v", r)
	}
	if m.Body("k") != "theirs" {
		t.Errorf("holds %q", m.Body("k"))
	}
}

// Case 1 for a delete: its answer is lost, and the object shows the outcome.
func TestDeleteLostAnswer(t *testing.T) {
	m := mems3.New()
	mustPut(t, newGuard(m), 5, "k", "five", nil)
	m.After = once("put", 1, errLost)
	id := engine.WriteID{9}
	if res := mustDelete(t, newGuard(m), 6, "k", &engine.DeleteOptions{WriteID: id}); res.Outcome != engine.AlreadyApplied || m.Puts != 2 {
		t.Errorf("%+v after %d puts", res, m.Puts)
	}
	if res := mustDelete(t, newGuard(m), 6, "k", &engine.DeleteOptions{WriteID: id}); res.Outcome != engine.AlreadyApplied {
		t.Errorf("run again: %+v", res)
	}
}

// A writer that saw the object before a delete and a put must not pass, even
// with the bytes that were there.
func TestDeleteSameBytes(t *testing.T) {
	m := mems3.New()
	mustPut(t, newGuard(m), 5, "k", "x", nil)
	paused := false
	m.Before = func(op, _ string) error {
		if op == "put" && !paused {
			paused = true
			mustDelete(t, newGuard(m), 7, "k", nil)
		}
		return nil
	}
	_, err := newGuard(m).Put(t.Context(), token(t, 6), "k", engine.Bytes([]byte("x")), &engine.PutOptions{AcceptRepeatableETag: true})
	wantRefusal(t, err, engine.ErrStale)
}

func TestDeleteDryRun(t *testing.T) {
	m := mems3.New()
	mustPut(t, newGuard(m), 5, "k", "five", nil)
	if res := mustDelete(t, newGuard(m), 6, "k", &engine.DeleteOptions{DryRun: true}); res.Outcome != engine.Removed || m.Body("k") != "five" {
		t.Errorf("%+v, %q", res, m.Body("k"))
	}
}

// Deleting a listed object spares any later write, whatever its number, and is not misled by
// the memory.
func TestDeleteIfETag(t *testing.T) {
	m := mems3.New()
	mustPut(t, newGuard(m), 5, "k", "five", nil)
	listed := mustPut(t, newGuard(m), 6, "k", "six", kms).ETag
	if _, err := newGuard(m).Delete(t.Context(), token(t, 7), "k", &engine.DeleteOptions{IfETag: "other"}); !errors.Is(err, engine.ErrPreconditionFailed) || m.Body("k") != "six" {
		t.Errorf("%v, %q", err, m.Body("k"))
	}
	if _, err := newGuard(m).Delete(t.Context(), token(t, 7), "k", &engine.DeleteOptions{IfETag: "other", DryRun: true}); !errors.Is(err, engine.ErrPreconditionFailed) {
		t.Errorf("dry run: %v", err)
	}
	// Written between the observation and the tombstone, with a number below it.
	once := false
	m.Before = func(op, _ string) error {
		if op == "put" && !once {
			once = true
			mustPut(t, newGuard(m), 7, "k", "seven", kms)
		}
		return nil
	}
	o := &engine.DeleteOptions{IfETag: listed}
	if _, err := newGuard(m).Delete(t.Context(), token(t, 8), "k", o); !errors.Is(err, engine.ErrPreconditionFailed) || m.Body("k") != "seven" {
		t.Errorf("%v, %q", err, m.Body("k"))
	}
	m.Before = nil
	// What the guard remembers is older than the listing.
	g := newGuard(m)
	mustPut(t, g, 8, "k", "eight", kms)
	listed = mustPut(t, newGuard(m), 9, "k", "nine", kms).ETag
	if res, err := g.Delete(t.Context(), token(t, 10), "k", &engine.DeleteOptions{IfETag: listed}); err != nil || res.Outcome != engine.Removed {
		t.Errorf("%+v, %v", res, err)
	}
	if _, err := newGuard(m).Delete(t.Context(), token(t, 11), "k", &engine.DeleteOptions{IfETag: listed}); !errors.Is(err, engine.ErrNotFound) {
		t.Errorf("a tombstone already: %v", err)
	}
}

// The lost answer of such a delete is recognised like any other.
func TestDeleteIfETagLostAnswer(t *testing.T) {
	m := mems3.New()
	listed := mustPut(t, newGuard(m), 5, "k", "five", nil).ETag
	m.After = once("put", 1, errLost)
	if res := mustDelete(t, newGuard(m), 6, "k", &engine.DeleteOptions{IfETag: listed}); res.Outcome != engine.AlreadyApplied {
		t.Errorf("%+v", res)
	}
}

func TestMayBeTombstone(t *testing.T) {
	m := mems3.New()
	mustPut(t, newGuard(m), 5, "k", "five", nil)
	mustDelete(t, newGuard(m), 6, "k", nil)
	if n := int64(len(m.Body("k"))); !engine.MayBeTombstone(n) {
		t.Errorf("one has %d bytes", n)
	}
	for n, want := range map[int64]bool{-1: true, 0: false, 10: false, 4096: false} {
		if engine.MayBeTombstone(n) != want {
			t.Errorf("%d: %t", n, !want)
		}
	}
}
