package guard_test

import (
	"context"
	"testing"

	"github.com/s3fence/s3fence/guard"
)

func TestChangeOvertakesOnlyIfAsked(t *testing.T) {
	inEstate(t, func(e *estate) {
		g, _ := e.afterLostDelete(guard.Options{NoWait: true})
		send := func(context.Context, guard.Limit) error { return nil }
		e.is(g.Change(e.Context(), e.token(1), "out/k", send), guard.ErrLeaseHeld)
		e.is(g.ChangeWith(e.Context(), e.token(1), "out/k", send, guard.ChangeOptions{Overtake: true}), nil)
	})
}

func TestDeleteOvertakesOnlyIfAsked(t *testing.T) {
	inEstate(t, func(e *estate) {
		g := guard.New(&delayer{Store: e.store, key: "out/k"}, &guard.Options{NoWait: true})
		s := e.session(g, 1)
		e.is(e.put(s, "out/k", "x"), nil) // its first request is still on its way
		e.is(e.delete(s, "out/k"), guard.ErrLeaseHeld)
		_, err := s.Delete(e.Context(), "out/k", &guard.DeleteOptions{Overtake: true})
		e.is(err, nil)
		e.holds("out/k", "absent")
	})
}

func TestCompletionOvertakesOnlyIfAsked(t *testing.T) {
	directAndStaged(t, func(e *estate, _ bool) {
		g, _ := e.afterLostDelete(guard.Options{NoWait: true})
		u := e.programUpload(g, &guard.PutOptions{Overtake: true})
		u.completes(&guard.PutOptions{}, guard.ErrLeaseHeld)
		u.completes(&guard.PutOptions{Overtake: true}, nil)
		e.holds("out/k", "x")
	})
}
