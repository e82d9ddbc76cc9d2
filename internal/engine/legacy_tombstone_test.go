package engine_test

import (
	"math"
	"strings"
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/mems3"
)

func TestMayBeTombstone(t *testing.T) {
	m := mems3.New()
	plantTombstone(m, token(t, 6), "k")
	if n := int64(len(m.Body("k"))); !engine.MayBeTombstone(n) {
		t.Errorf("one has %d bytes", n)
	}
	for n, want := range map[int64]bool{-1: true, 0: false, 10: false, 4096: false} {
		if engine.MayBeTombstone(n) != want {
			t.Errorf("%d: %t", n, !want)
		}
	}
}

// A listing must look at every object that has the size of some tombstone, and at no other.
func TestSizesOfTheSmallestAndLargestTombstone(t *testing.T) {
	size := func(scope string, number, sequence int64) int64 {
		return int64(len(legacyText("s3fence_tombstone", engine.Record{Scope: scope, Number: number, Sequence: sequence})))
	}
	least, most := size("a", 1, 1), size(strings.Repeat("a", engine.MaxScope), math.MaxInt64, engine.MaxSequence)
	for n, want := range map[int64]bool{least - 1: false, least: true, most: true, most + 1: false} {
		if engine.MayBeTombstone(n) != want {
			t.Errorf("%d bytes: want %t, since tombstones have %d to %d", n, want, least, most)
		}
	}
}
