package rules

import (
	"math"
	"strings"
)

// OwnPrefix is the key component under which s3fence keeps its own objects.
const OwnPrefix = ".s3fence/"

// IsOwn reports whether key is one of s3fence's own objects: its profile, its scope fences, or
// anything else under .s3fence/.
func IsOwn(key string) bool {
	return strings.HasPrefix(key, OwnPrefix) || strings.Contains(key, "/"+OwnPrefix)
}

// LeftNumber is the claim of a scope that was left. No token is above it.
const LeftNumber = math.MaxInt64

// RepairGap is the least by which a repair raises a counter whose highest number is recorded nowhere.
const RepairGap = 1_000_000

// FloorAbove returns the lowest number above n that a repair can make the floor of a shared scope.
func FloorAbove(n int64) int64 { return (n/RepairGap + 1) * RepairGap }
