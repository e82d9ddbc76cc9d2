package guard_test

import (
	"bytes"
	"context"
	"errors"
	"testing"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/guard/internal/mems3"
)

// The Memory can't drop the ETag of an output that a consumer has deleted. Its errors must fail no write.
func TestEditOfATakenOutputEndsIfTheMemoryFails(t *testing.T) {
	s, m := mems3.New(), &mapMemory{m: map[string]guard.Remembered{}}
	g := guardWith(s, m, &bytes.Buffer{})
	mustPut(t, g, 1, "k", "x", kms)
	s.Remove("k")
	m.remember = errors.New("disk full")
	s.Puts = 0
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	calls := 0
	res, err := g.Edit(ctx, token(t, 2), "k", func(context.Context, *guard.Editing) ([]byte, error) {
		if calls++; calls == 1000 {
			cancel()
		}
		return []byte("y"), nil
	}, &guard.EditOptions{PutOptions: *kms})
	if err != nil || res.Outcome != guard.Created {
		t.Errorf("%q after %d edits and %d PUTs: %v", res.Outcome, calls, s.Puts, err)
	}
}

// The first look has found no object, so the remembered ETag is known to be out of date.
func TestStreamIsSentOnceAfterATakenOutput(t *testing.T) {
	s := mems3.New()
	g := limitedGuard(s)
	mustPut(t, g, 1, "k", "x", kms)
	s.Remove("k")
	s.Puts = 0
	res, err := g.PutStream(t.Context(), token(t, 2), "k", bytes.NewBufferString("y"), kms)
	if err != nil || s.Puts != 1 {
		t.Errorf("%q after %d PUTs and %d requests: %v", res.Outcome, s.Puts, res.Requests, err)
	}
}
