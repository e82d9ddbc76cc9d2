package engine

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
func (l *sendLimiter) fade() {
	l.carried *= math.Exp(-time.Since(l.at).Seconds() / sendLimiterWindow.Seconds())
	l.at = time.Now()
}

// admit counts a body as being sent, if there is room for it.
func (l *sendLimiter) admit(size int64) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.fade()
	if l.sending > 0 && l.sending+size > max(l.least, int64(l.carried)) {
		return false
	}
	l.sending += size
	return true
}

// learn notes how long it took to send a body, or to fail.
func (l *sendLimiter) learn(size int64, took time.Duration, arrived bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.fade()
	switch {
	case arrived:
		alone := float64(size) * sendLimiterWindow.Seconds() / max(took, time.Millisecond).Seconds()
		l.carried = max(alone, l.carried+min(alone, float64(size)))
		if size >= l.tooSlow && took < l.timeout/2 {
			l.tooSlow = 0
		}
	case took >= l.timeout:
		l.carried = 0
		l.least = 0
		if size >= neverTooSlow {
			l.tooSlow = max(size/2, neverTooSlow)
		}
	}
}

// outlasts reports whether a body would probably be cancelled before it has arrived. It can go as the
// one part of an upload instead, which has no time limit.
func (l *sendLimiter) outlasts(size int64) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.tooSlow > 0 && size >= l.tooSlow
}

// A sendSlot is one write's share of the send limiter.
type sendSlot struct {
	*sendLimiter
	size  int64
	begun time.Time
}

// acquire returns when size bytes may be sent, immediately if the write already holds the slot. queued
// reports that this took a while.
func (s *sendSlot) acquire(ctx context.Context, size int64) (queued bool, err error) {
	if s.size > 0 || size <= unqueued || ctx.Err() != nil {
		return false, ctx.Err()
	}
	asked := time.Now()
	unlock, err := s.first.lock(ctx)
	if err != nil {
		return false, err
	}
	defer unlock()
	for !s.admit(size) {
		select {
		case <-s.freed:
		case <-ctx.Done():
			return false, ctx.Err()
		}
	}
	s.size = size
	s.begun = time.Now()
	return s.begun.Sub(asked) > sendLimiterWindow/3, nil
}

// finish releases the slot after an attempt to send the body, and tells the limiter how long that took.
func (s *sendSlot) finish(arrived bool) {
	if s.size > 0 {
		s.learn(s.size, time.Since(s.begun), arrived)
	}
	s.release()
}

// release frees the slot, if the write holds it.
func (s *sendSlot) release() {
	if s.size == 0 {
		return
	}
	s.mu.Lock()
	s.sending -= s.size
	s.size = 0
	s.mu.Unlock()
	select {
	case s.freed <- struct{}{}:
	default:
	}
}
