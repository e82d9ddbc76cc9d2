package guard

import "math"

// leftNumber is the claim of a scope that was left. No token is above it.
const leftNumber = math.MaxInt64

// IsLeft reports whether claim, which may be nil, is that of a scope that was ended by
// [Guard.Leave].
func IsLeft(claim *Record) bool { return claim != nil && claim.Number == leftNumber }

const wasLeft = "was left, and takes no more writes; to guard its keys again, make a new scope and adopt them"
