package engine_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/mems3"
)

// An error of the store says which call failed, on which object. An observer gets the call's name too.
func TestFailedWriteNamesItsCall(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		log := &operationLog{}
		g, tok := e.guard(&engine.Options{Observer: log}), e.token(1)
		e.putEnds(g, 1, "out/k", nil)
		e.store.Before = always("head", engine.ErrDenied)
		failed := func(op engine.Op, says string, err error) {
			t.Helper()
			if got := log.begun[len(log.begun)-1].Op; got != op || !strings.HasPrefix(fmt.Sprint(err), says) {
				t.Errorf("got %q, %v, want %q, %s", got, err, op, says)
			}
		}
		_, err := e.putAs(g, 1, "out/k", engine.PutOptions{})
		failed(engine.OpPut, "put s3://mem/out/k: ", err)
		_, err = g.Delete(e.Context(), tok, "out/k", nil)
		failed(engine.OpDelete, "delete s3://mem/out/k: ", err)
		failed(engine.OpChange, "change s3://mem/out/k: ", g.Change(e.Context(), tok, "out/k", nil, nil))

	})
}

// Only a permit fences a request that stores no record.
func TestChangeNeedsAnExclusiveToken(t *testing.T) {
	g := newGuard(mems3.New())
	mustPut(t, g, 1, "k", "x", kms)
	for tok, want := range map[engine.Token]error{{}: engine.ErrMissingToken, token(t, 2): engine.ErrInvalid} {
		err := g.Change(t.Context(), tok, "k", func(context.Context, engine.Limit) error { t.Error("it was sent"); return nil }, nil)
		if !errors.Is(err, want) {
			t.Errorf("got %v, want %v", err, want)
		}
	}
}

func TestStaleWriteNamesTheNewerOwner(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		e.claimAs("ada", e.token(2))
		_, err := e.putAs(e.as("bob"), 1, "out/k", engine.PutOptions{})
		if r := wantRefusal(t, err, engine.ErrStale); r.Owner == nil || r.Owner.(*engine.Owner).User != "ada" {
			t.Errorf("the owner is %v", r.Owner)
		}
	})
}

func TestRepeatedStreamIsCompared(t *testing.T) {
	for name, tt := range map[string]struct {
		size         int
		expectAbsent bool // so the stream is sent before the object is observed
	}{"small": {1, false}, "consumed": {1, true}, "in parts": {20 << 20, false}} {
		t.Run(name, func(t *testing.T) {
			m := mems3.New()
			body := strings.Repeat("x", tt.size)
			put := func(text string) (engine.Result, error) {
				g, tok := newGuard(m), token(t, 1)
				if tt.expectAbsent {
					g, tok = newOwner(m), ownerToken(t, 1)
				}
				return g.PutStream(t.Context(), tok, "k", strings.NewReader(text), &engine.PutOptions{WriteID: testWriteID, ExpectAbsent: tt.expectAbsent})
			}
			for _, want := range []engine.Outcome{engine.Created, engine.AlreadyApplied} {
				if res, err := put(body); err != nil || res.Outcome != want || res.Bytes != int64(tt.size) {
					t.Errorf("got %+v, %v, want %q", res, err, want)
				}
			}
			for _, other := range []string{body[1:] + "y", body + "x", ""} {
				if res, err := put(other); !errors.Is(err, engine.ErrReplayed) || res.Outcome != "" {
					t.Errorf("%d other bytes: got %q, %v", len(other), res.Outcome, err)
				}
			}
		})
	}
}

func TestTextThatIsNoTokenNamesBothKinds(t *testing.T) {
	_, err := engine.ParseToken("48")
	if says := fmt.Sprint(err); !strings.Contains(says, "f1:") || !strings.Contains(says, "x1:") {
		t.Error(err)
	}
}

func TestWriteWithoutAConditionIsRejected(t *testing.T) {
	for _, c := range []engine.Condition{{}, engine.IfMatch("")} {
		if err := c.Check(); !errors.Is(err, engine.ErrRejected) {
			t.Errorf("%+v: %v", c, err)
		}
	}
}

// The result of a delete has no size, and that of an adoption has the size of what it has found.
func TestResultHasTheSizeOfTheObject(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		g := e.guard(nil)
		e.putEnds(g, 1, "out/k", nil)
		res, err := g.Delete(e.Context(), e.token(1), "out/k", &engine.DeleteOptions{Sequence: 2})
		e.is(err, nil)
		e.deeplyEqual(res.Bytes, int64(0))

		mustPut(e.T, newGuard(e.store), 5, "k", "five", nil)
		res = mustAdopt(e.T, newOwner(e.store), 6, "k", nil)
		e.deeplyEqual([]any{res.Outcome, res.Bytes}, []any{engine.AlreadyFenced, int64(len("five"))})
	})
}
