package dirsync_test

import (
	"context"
	"testing"

	"github.com/s3fence/s3fence/internal/dirsync"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/localstack"
)

// A lateStore has a PUT that is interrupted, and lands only when the store is drained.
type lateStore struct {
	engine.Store
	interrupt context.CancelFunc
	land      func(context.Context)
}

func (s *lateStore) Put(ctx context.Context, key string, req engine.PutRequest) (engine.PutResult, error) {
	if engine.IsOwn(key) {
		return s.Store.Put(ctx, key, req)
	}
	s.land = func(ctx context.Context) { _, _ = s.Store.Put(ctx, key, req) }
	s.interrupt()
	return engine.PutResult{}, context.Canceled
}

func (s *lateStore) Drain(ctx context.Context) { s.land(ctx) }

func TestSettleWaitsForTheAnswer(t *testing.T) {
	local, err := localstack.Open(t.TempDir(), nil)
	if err != nil {
		t.Fatal(err)
	}
	defer local.Close()
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	g := engine.New(&lateStore{Store: front.Unseal(local.Store("late")), interrupt: interrupt}, nil)
	tok, err := g.Issue(ctx, local, "nightly")
	if err != nil {
		t.Fatal(err)
	}
	res, err := g.Put(ctx, tok, "key", engine.Bytes(nil), nil)
	err = dirsync.Settle(ctx, g, &res, err)
	if res.Outcome != engine.AlreadyApplied {
		t.Errorf("the outcome is %q: %v", res.Outcome, err)
	}
}
