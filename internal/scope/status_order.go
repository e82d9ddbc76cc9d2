package scope

import (
	"cmp"
	"context"
	"iter"
	"slices"

	"github.com/s3fence/s3fence/internal/base/pool"
)

// statusBatch limits the scopes whose state is held in memory.
const statusBatch = 1024

// An inspector reads the state of a scope. It returns the zero ScopeStatus to omit the scope.
type inspector func(context.Context, located) ScopeStatus

// inOrder inspects the scopes concurrently, and yields the results in the scopes' order. If ctx ends, it yields
// that error and stops.
func (in *inspection) inOrder(ctx context.Context, scopes []string, inspect inspector) iter.Seq2[ScopeStatus, error] {
	return func(yield func(ScopeStatus, error) bool) {
		for batch := range slices.Chunk(scopes, statusBatch) {
			if !in.inspectBatch(ctx, batch, inspect, yield) {
				return
			}
		}
	}
}

// inspectBatch is [inspection.inOrder] for one batch, and reports whether to continue.
//
// A pool's window widens only when items finish, and an inspection takes up to ten round trips. So locating a scope, which
// takes one or two, is an item of its own.
func (in *inspection) inspectBatch(ctx context.Context, scopes []string, inspect inspector, yield func(ScopeStatus, error) bool) bool {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var locating, inspecting []func(context.Context)
	var results []chan ScopeStatus
	for _, scope := range scopes {
		at := make(chan located, 1)
		result := make(chan ScopeStatus, 1)
		results = append(results, result)
		locating = append(locating, func(ctx context.Context) { at <- in.locate(ctx, scope) })
		inspecting = append(inspecting, func(ctx context.Context) { result <- inspect(ctx, <-at) })
	}
	steps := pool.Items(slices.Values(slices.Concat(locating, inspecting)))
	do := func(ctx context.Context, _ int, step func(context.Context)) struct{} {
		step(ctx)
		return struct{}{}
	}
	for _, err := range pool.Run(ctx, 0, steps, func() bool { return true }, do) {
		for len(results) > 0 && len(results[0]) > 0 && ctx.Err() == nil {
			if !yield(<-results[0], nil) {
				cancel() // the pool waits for the steps in progress
				return false
			}
			results = results[1:]
		}
		if err := cmp.Or(ctx.Err(), err); err != nil {
			yield(ScopeStatus{}, err)
			return false
		}
	}
	return true
}
