package worker_test

import (
	"context"
	"errors"
	"testing"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/guard/publish"
)

// A contextKeeper is a user's store that keeps the context of its last PUT.
type contextKeeper struct {
	guard.Store
	ctx context.Context
}

func (k *contextKeeper) Put(ctx context.Context, key string, req guard.PutRequest) (guard.PutResult, error) {
	k.ctx = context.WithoutCancel(ctx)
	return k.Store.Put(ctx, key, req)
}

func TestContextOfAWriteChangesNoOtherWrite(t *testing.T) {
	consumers(t, func(c *consumer) {
		store := &contextKeeper{Store: c.g.Store()}
		c.g = guard.New(store, nil)
		c.deliver(c.put, numbered(1)...)
		ofRecord1 := store.ctx
		c.deliver(c.put, numbered(2)...)
		check(c.T, c.put(ofRecord1, begin(c, c.worker(), "newer"), "newer"))
		c.holds("out", "newer")
	}, "kinesis")
}

func TestJobTakesNoHook(t *testing.T) {
	w, _, _ := open(t)
	j := begin(t, w, "A")
	hook := &guard.WriteHook{Name: "entry", Allows: func(map[string]string) bool { return false }}
	_, putErr := j.Put(t.Context(), "key", guard.Bytes(nil), &guard.PutOptions{Hook: hook})
	_, deleteErr := j.Delete(t.Context(), "key", &guard.DeleteOptions{Hook: hook})
	_, publishErr := j.Publish(t.Context(), "ds", oneFile("a"), &publish.Options{Hook: hook})
	for i, err := range []error{putErr, deleteErr, publishErr} {
		if !errors.Is(err, guard.ErrInvalid) {
			t.Errorf("call %d: %v", i, err)
		}
	}
}
