// Package keylock lets a Guard learn whether its store may keep a write waiting for the lock of its key, as
// MinIO does. The question travels in the context of a read that the Guard makes anyway. So it reaches the
// store through any wrapper, whatever methods the wrapper has, and however it rebuilds their results.
package keylock

import (
	"context"
	"sync/atomic"
)

type questionKey struct{}

// Ask returns the context for a read. A store that may keep writes waiting sets mayLock during that read.
func Ask(ctx context.Context, mayLock *atomic.Bool) context.Context {
	return context.WithValue(ctx, questionKey{}, mayLock)
}

// Answer is called by a store at the start of a read. It calls mayLock only if ctx comes from [Ask].
func Answer(ctx context.Context, mayLock func() bool) {
	if answer, asked := ctx.Value(questionKey{}).(*atomic.Bool); asked && mayLock() {
		answer.Store(true)
	}
}
