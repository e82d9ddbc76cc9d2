package guard_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"sync"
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

// A Guard writes under another token, and a consumer deletes that output. Token 5 then expects no object.
func TestExpectAbsentYieldsToANewerRememberedWrite(t *testing.T) {
	writes := maps.Clone(slowWrites)
	writes["put"] = func(ctx context.Context, g *guard.Guard, tok guard.Token, o guard.PutOptions, before func()) (guard.Result, error) {
		before()
		return g.Put(ctx, tok, "k", guard.Bytes([]byte("five")), &o)
	}
	for kind, write := range writes {
		for other, want := range map[int64]guard.Reason{4: "", 6: guard.ErrFenceLost} {
			for _, sse := range []string{"", "aws:kms"} {
				for _, existed := range []bool{false, true} {
					t.Run(fmt.Sprintf("%s/%d/sse=%s/existed=%t", kind, other, sse, existed), func(t *testing.T) {
						s := mems3.New()
						g := limitedGuard(s)
						o := guard.PutOptions{SSE: sse, ExpectAbsent: true}
						if existed {
							mustPut(t, g, 1, "k", "one", &o)
						}
						_, err := write(t.Context(), g, token(t, 5), o, sync.OnceFunc(func() {
							mustPut(t, g, other, "k", "other", &o)
							s.Remove("k")
						}))
						_, statErr := g.Stat(t.Context(), "k")
						if guard.ReasonOf(err) != want || (statErr == nil) != (want == "") {
							t.Errorf("the write: %v, want %q; the key: %v", err, want, statErr)
						}
					})
				}
			}
		}
	}
}

// A job that is repeated under its token is no older owner.
func TestExpectAbsentRepeatsATakenOutput(t *testing.T) {
	s := mems3.New()
	g := limitedGuard(s)
	o := &guard.PutOptions{SSE: "aws:kms", ExpectAbsent: true}
	mustPut(t, g, 5, "k", "x", o)
	s.Remove("k")
	if err := tryPut(t, g, 5, "k", "x", o); err != nil {
		t.Error(err)
	}
}
