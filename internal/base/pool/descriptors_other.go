//go:build !unix

package pool

import "math"

// systemFileLimit returns a limit that no window reaches.
func systemFileLimit() int64 { return math.MaxInt32 }
