package engine_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/mems3"
)

func TestDeleteLeavesOnlyItsToken(t *testing.T) {
	m := mems3.New()
	mustPut(t, newGuard(m), 5, "k", "five", nil)
	res := mustDelete(t, newGuard(m), 6, "k", nil)
	if res.Outcome != engine.Removed || res.Previous.Number != 5 || res.Record.State != engine.Deleted || res.Requests != 2 || m.Body("k") != "(absent)" {
		t.Errorf("%+v, and the key holds %q", res, m.Body("k"))
	}
	for n, reason := range map[int64]engine.Reason{5: engine.ErrStale, 6: engine.ErrReplayed} {
		_, err := newGuard(m).Put(t.Context(), token(t, n), "k", engine.Bytes(nil), kms)
		wantRefusal(t, err, reason)
		_, err = newGuard(m).Delete(t.Context(), token(t, n), "k", nil)
		wantRefusal(t, err, reason)
	}
	// A higher number finds nothing to delete, but still fences out the numbers below it.
	_, err := newGuard(m).Delete(t.Context(), token(t, 8), "k", nil)
	if !errors.Is(err, engine.ErrNotFound) || engine.ReasonOf(err) != "" || !strings.Contains(err.Error(), "already deleted with token 6") {
		t.Errorf("delete again: %v", err)
	}
	wantRefusal(t, tryPut(t, newGuard(m), 7, "k", "seven", nil), engine.ErrStale)
	if res := mustPut(t, newGuard(m), 9, "k", "nine", kms); res.Outcome != engine.Created || m.Body("k") != "nine" {
		t.Errorf("%+v, %q", res, m.Body("k"))
	}
}

// A delete marker changes nothing: the key's item has the token of the delete.
func TestSharedDeleteInAVersionedBucket(t *testing.T) {
	m := mems3.New()
	m.Bucket.Versioning = engine.VersioningOn
	mustPut(t, newGuard(m), 5, "k", "five", nil)
	mustDelete(t, newGuard(m), 7, "k", nil)
	for _, o := range []*engine.PutOptions{nil, {ExpectAbsent: true}} {
		if r := wantRefusal(t, tryPut(t, newGuard(m), 6, "k", "six", o), engine.ErrStale); r.Held.Number != 7 {
			t.Errorf("%+v", r)
		}
	}
	if res := mustPut(t, newGuard(m), 8, "k", "eight", nil); res.Outcome != engine.Created {
		t.Errorf("%+v", res)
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

// Case 1 for a delete: its response is lost, so the request is sent again.
func TestDeleteLostAnswer(t *testing.T) {
	m := mems3.New()
	mustPut(t, newGuard(m), 5, "k", "five", nil)
	m.After = once("delete", 1, errLost)
	id := engine.WriteID{9}
	if res := mustDelete(t, newGuard(m), 6, "k", &engine.DeleteOptions{WriteID: id}); res.Outcome != engine.Removed || m.Body("k") != "(absent)" {
		t.Errorf("%+v", res)
	}
	if res := mustDelete(t, newGuard(m), 6, "k", &engine.DeleteOptions{WriteID: id}); res.Outcome != engine.AlreadyApplied {
		t.Errorf("run again: %+v", res)
	}
}

// A writer that has observed the object before a delete does not pass, even with the content that was there.
func TestDeleteSameBytes(t *testing.T) {
	m := mems3.New()
	mustPut(t, newGuard(m), 5, "k", "x", nil)
	_, err := newGuard(afterFirstHead(m, func() { mustDelete(t, newGuard(m), 7, "k", nil) })).Put(t.Context(), token(t, 6), "k", engine.Bytes([]byte("x")), nil)
	wantRefusal(t, err, engine.ErrStale)
}

func TestDeleteDryRun(t *testing.T) {
	m := mems3.New()
	mustPut(t, newGuard(m), 5, "k", "five", nil)
	if res := mustDelete(t, newGuard(m), 6, "k", &engine.DeleteOptions{DryRun: true}); res.Outcome != engine.Removed || m.Body("k") != "five" {
		t.Errorf("%+v, %q", res, m.Body("k"))
	}
}

// Deleting a listed object spares any later write, whatever its number.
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
	// Written between the observation and the delete, with a number below it.
	overtaken := afterFirstHead(m, func() { mustPut(t, newGuard(m), 7, "k", "seven", kms) })
	o := &engine.DeleteOptions{IfETag: listed}
	if _, err := newGuard(overtaken).Delete(t.Context(), token(t, 8), "k", o); !errors.Is(err, engine.ErrPreconditionFailed) || m.Body("k") != "seven" {
		t.Errorf("%v, %q", err, m.Body("k"))
	}
	// What the Guard has written is older than the listing.
	g := newGuard(m)
	mustPut(t, g, 8, "k", "eight", kms)
	listed = mustPut(t, newGuard(m), 9, "k", "nine", kms).ETag
	if res, err := g.Delete(t.Context(), token(t, 10), "k", &engine.DeleteOptions{IfETag: listed}); err != nil || res.Outcome != engine.Removed {
		t.Errorf("%+v, %v", res, err)
	}
	if _, err := newGuard(m).Delete(t.Context(), token(t, 11), "k", &engine.DeleteOptions{IfETag: listed}); !errors.Is(err, engine.ErrNotFound) {
		t.Errorf("deleted already: %v", err)
	}
}

// The lost answer of such a delete is recognised like any other.
func TestDeleteIfETagLostAnswer(t *testing.T) {
	m := mems3.New()
	listed := mustPut(t, newGuard(m), 5, "k", "five", nil).ETag
	m.After = once("delete", 1, errLost)
	if res := mustDelete(t, newGuard(m), 6, "k", &engine.DeleteOptions{IfETag: listed}); res.Outcome != engine.Removed {
		t.Errorf("%+v", res)
	}
}
