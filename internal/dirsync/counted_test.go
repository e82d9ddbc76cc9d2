package dirsync

import (
	"strings"
	"testing"
)

// Parts are read in any order, and what is read again is not counted again.
func TestCounted(t *testing.T) {
	const size = 3<<20 + 5
	var got int64
	r := Counted(strings.NewReader(strings.Repeat("x", size)), size, func(n int64) { got += n })
	for _, tt := range []struct{ off, n, want int64 }{
		{2 << 20, 10, 10},
		{2 << 20, 5, 10},
		{2<<20 + 5, 10, 15},
		{0, 1<<20 + 1, 1<<20 + 16},
		{0, size, size},
		{1, size - 1, size},
	} {
		if _, err := r.ReadAt(make([]byte, tt.n), tt.off); err != nil {
			t.Fatal(err)
		}
		if got != tt.want {
			t.Errorf("at %d after %d bytes from %d on, want %d", got, tt.n, tt.off, tt.want)
		}
	}
}
