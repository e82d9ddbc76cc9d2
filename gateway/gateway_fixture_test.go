package gateway_test

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/s3fence/s3fence/guard"
)

// A holdingStore calls before, if it is set, ahead of the next completion of an upload.
type holdingStore struct {
	guard.Store
	guard.LimitedDeleter
	before atomic.Pointer[func()]
}

func (s *holdingStore) hold(before func()) { s.before.Store(&before) }

func (s *holdingStore) CompleteUpload(ctx context.Context, up guard.Upload, req guard.CompleteRequest) (guard.PutResult, error) {
	if before := s.before.Swap(nil); before != nil {
		(*before)()
	}
	return s.Store.CompleteUpload(ctx, up, req)
}

// holding prepares an exclusive world for [world.handOver].
func (w *world) holding() {
	s := &holdingStore{Store: w.store, LimitedDeleter: w.store.(guard.LimitedDeleter)}
	w.store, w.guard.NoWait = s, false
	if streamer, ok := s.Store.(guard.PartStreamer); ok {
		w.store = struct {
			*holdingStore
			guard.PartStreamer
		}{s, streamer}
	}
}

// handOver calls claim, which starts a newer owner, while the completion of an upload to key is on
// its way. The newer owner must start after that completion, and without the full wait.
func (w *world) handOver(t *testing.T, key string, upload func() error, claim func()) {
	t.Helper()
	sent, waits, uploaded := make(chan struct{}), make(chan struct{}), make(chan error, 1)
	w.store.(interface{ hold(func()) }).hold(func() {
		close(sent)
		select {
		case <-waits:
			time.Sleep(2 * time.Second) // the former owner notices the claim meanwhile
		case <-t.Context().Done():
		}
	})
	go func() { uploaded <- upload() }()
	select {
	case <-sent:
	case err := <-uploaded:
		t.Fatalf("nothing was completed: %v", err)
	}
	var announced time.Time
	w.guard.Waiting = func(wait guard.Waiting) {
		announced = time.Now().Add(wait.For)
		close(waits)
	}
	claim()
	if _, err := w.store.Head(t.Context(), key, guard.HeadOptions{}); err != nil {
		t.Errorf("the newer owner has started before the completion: %v", err)
	}
	if time.Until(announced) < 30*time.Second {
		t.Errorf("no hand-over ended the wait until %s", announced)
	}
	must(t, <-uploaded)
}
