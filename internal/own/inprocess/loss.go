package inprocess

import (
	"context"
	"sync/atomic"

	"github.com/s3fence/s3fence/guard"
)

// A Loss observes an owner's Guards, and keeps the first refusal that a newer owner has caused in one of
// their sessions.
type Loss struct{ first atomic.Pointer[guard.Refusal] }

// Begin implements [guard.Observer].
func (*Loss) Begin(ctx context.Context, _ guard.Operation) (context.Context, func(guard.Completion)) {
	return ctx, func(guard.Completion) {}
}

// FencedOut is called by a [guard.Session].
func (l *Loss) FencedOut(r guard.Refusal) { l.first.CompareAndSwap(nil, &r) }

// Refusal returns that refusal, or nil.
func (l *Loss) Refusal() *guard.Refusal { return l.first.Load() }
