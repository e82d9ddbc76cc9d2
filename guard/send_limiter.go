package guard

import (
	"context"
	"math"
	"sync"
	"time"

	"github.com/s3fence/s3fence/internal/base/rules"
)

// A sendLimiter queues the bodies of time-limited requests. Such a request is cancelled after a minute, so on a
// slow link those that start together would all be cancelled together, again and again. The bytes in flight
// are limited to what the link has recently carried within sendLimiterWindow. One body is always allowed.
type sendLimiter struct {
	// timeout is the timeout of a request.
	timeout time.Duration
	// first is held by the head of the queue, which freed wakes.
	first gate
	freed chan struct{}

	mu      sync.Mutex
	sending int64
	// carried estimates the bytes recently sent, as of the time at. It decays exponentially, with the
	// time constant sendLimiterWindow.
	carried float64
	at      time.Time
	// least is how many bytes may be in flight without a measurement. It is 0 once a request has timed out.
	least int64
	// tooSlow is the size from which a body is not expected to arrive in time, or 0.
	tooSlow int64
}

const (
	sendLimiterWindow = 15 * time.Second
	// unqueued is the size up to which a body skips the queue, since it costs no more than its headers.
	unqueued = 4 << 10
	// neverTooSlow is the size below which a timeout is blamed on the store or the network, not on the
	// body's size.
	neverTooSlow = 64 << 10
)

func newSendLimiter(t rules.TimeBounds) *sendLimiter {
	return &sendLimiter{timeout: t.SendTimeout(), first: make(gate, 1), freed: make(chan struct{}, 1), least: 4 << 20}
}

// fade brings carried up to date. The caller holds mu.
func (u *sendLimiter) fade() {
	u.carried *= math.Exp(-time.Since(u.at).Seconds() / sendLimiterWindow.Seconds())
	u.at = time.Now()
}

// admit counts a body as being sent, if there is room for it.
func (u *sendLimiter) admit(size int64) bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.fade()
	if u.sending > 0 && u.sending+size > max(u.least, int64(u.carried)) {
		return false
	}
	u.sending += size
	return true
}

// learn notes how long it took to send a body, or to fail.
func (u *sendLimiter) learn(size int64, took time.Duration, arrived bool) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.fade()
	switch {
	case arrived:
		alone := float64(size) * sendLimiterWindow.Seconds() / max(took, time.Millisecond).Seconds()
		u.carried = max(alone, u.carried+min(alone, float64(size)))
		if size >= u.tooSlow && took < u.timeout/2 {
			u.tooSlow = 0
		}
	case took >= u.timeout:
		u.carried = 0
		u.least = 0
		if size >= neverTooSlow {
			u.tooSlow = max(size/2, neverTooSlow)
		}
	}
}

// outlasts reports whether a body would probably be cancelled before it has arrived. It can go as the
// one part of an upload instead, which has no time limit.
func (u *sendLimiter) outlasts(size int64) bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.tooSlow > 0 && size >= u.tooSlow
}

// A sendSlot is one write's share of the send limiter.
type sendSlot struct {
	*sendLimiter
	size  int64
	begun time.Time
}

// acquire returns when size bytes may be sent, immediately if the write already holds the slot. queued
// reports that this took a while.
func (t *sendSlot) acquire(ctx context.Context, size int64) (queued bool, err error) {
	if t.size > 0 || size <= unqueued || ctx.Err() != nil {
		return false, ctx.Err()
	}
	asked := time.Now()
	unlock, err := t.first.lock(ctx)
	if err != nil {
		return false, err
	}
	defer unlock()
	for !t.admit(size) {
		select {
		case <-t.freed:
		case <-ctx.Done():
			return false, ctx.Err()
		}
	}
	t.size = size
	t.begun = time.Now()
	return t.begun.Sub(asked) > sendLimiterWindow/3, nil
}

// finish releases the slot after an attempt to send the body, and tells the limiter how long that took.
func (t *sendSlot) finish(arrived bool) {
	if t.size > 0 {
		t.learn(t.size, time.Since(t.begun), arrived)
	}
	t.release()
}

// release frees the slot, if the write holds it.
func (t *sendSlot) release() {
	if t.size == 0 {
		return
	}
	t.mu.Lock()
	t.sending -= t.size
	t.size = 0
	t.mu.Unlock()
	select {
	case t.freed <- struct{}{}:
	default:
	}
}
