package main

import (
	"runtime"
	"runtime/debug"
	runtimemetrics "runtime/metrics"
)

// smallHeap is the size to which the heap may grow between collections, however little of it is
// in use. With Go's own 4 MiB, a transfer of small objects collects every few dozen requests.
const smallHeap = 40 << 20

// collectLess sets the collector's pace for [smallHeap], now and after each collection. A heap with
// more than half of that in use gets Go's default pace, so large ones grow no larger. Go has no
// setting for this.
func collectLess() {
	live := []runtimemetrics.Sample{{Name: "/gc/heap/live:bytes"}}
	runtimemetrics.Read(live)
	debug.SetGCPercent(gcPercent(live[0].Value.Uint64()))
	runtime.AddCleanup(new(*byte), func(struct{}) { collectLess() }, struct{}{})
}

// gcPercent returns the pace for a heap with live bytes in use. It stops at 500, since the pace
// also applies to stacks, and to what has come into use by the next collection.
func gcPercent(live uint64) int {
	return min(max(int(100*smallHeap/max(live, 1<<20))-100, 100), 500)
}
