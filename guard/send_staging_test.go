package guard_test

import (
	"context"
	"strings"
	"testing"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/guard/internal/mems3"
)

// A staged object is read at once and lives for moments, so it is not in a cold class.
func TestStagedAsStandard(t *testing.T) {
	m := mems3.New()
	o := &guard.PutOptions{Stage: true, Headers: guard.Headers{StorageClass: "DEEP_ARCHIVE"}}
	staged := ""
	m.After = func(op, key string) error {
		if op == "complete" && guard.IsOwn(key) {
			staged = key
		}
		return nil
	}
	mustPut(t, newGuard(m), 5, "k", strings.Repeat("x", 16*mib), o)
	if w := m.Written(staged); len(w) != 1 || w[0].StorageClass != "" || m.Newest("k").StorageClass != "DEEP_ARCHIVE" {
		t.Errorf("staged %d times at %q; the object is in class %q", len(w), staged, m.Newest("k").StorageClass)
	}
}

// The staged object goes even if the write ends right after it was assembled.
func TestStagedObjectIsRemovedAfterAFailure(t *testing.T) {
	for _, op := range []string{"head", "copy-part", "cancel"} {
		c := &contested{Store: mems3.New()}
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		c.After = func(o, key string) error {
			if o != "complete" || !guard.IsOwn(key) {
				return nil
			}
			if c.Before = always(op, guard.ErrDenied); op == "cancel" {
				cancel()
				return errLost
			}
			return nil
		}
		_, err := newGuard(c.Store).Put(ctx, token(t, 5), "k", guard.Bytes(make([]byte, 16*mib)), &guard.PutOptions{Stage: true})
		if left := c.leftovers(t); err == nil || len(left) > 0 {
			t.Errorf("%s: left %v, %v", op, left, err)
		}
	}
}

// Two uploads with one write id are staged at the same time, and each key gets its own bytes.
func TestStagedUploadsWithOneWriteID(t *testing.T) {
	m := mems3.New()
	o := &guard.PutOptions{Stage: true, WriteID: guard.WriteID{1}}
	a, b := strings.Repeat("a", 16*mib), strings.Repeat("b", 16*mib)
	m.After = func(op, _ string) error {
		if op == "complete" {
			m.After = nil
			mustPut(t, newGuard(m), 5, "b", b, o)
		}
		return nil
	}
	mustPut(t, newGuard(m), 5, "a", a, o)
	if m.Body("a") != a || m.Body("b") != b {
		t.Errorf("a holds %.1s, b holds %.1s", m.Body("a"), m.Body("b"))
	}
}

// The same bytes again go as an upload of one part, which is too small to be staged.
func TestStageOfASmallBody(t *testing.T) {
	m := mems3.New()
	for n := range int64(2) {
		mustPut(t, limitedGuard(m), n+1, "k", "same", &guard.PutOptions{Stage: true})
	}
}
