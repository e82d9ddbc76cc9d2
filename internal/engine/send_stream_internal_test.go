package engine

import (
	"io"
	"strings"
	"testing"
)

func TestShortStreamNeedsASmallBuffer(t *testing.T) {
	for _, size := range []int{10, 100 << 10, 1 << 20} {
		s := stream{r: strings.NewReader(strings.Repeat("x", size))}
		b, err := s.upTo(t.Context(), DefaultPartSize)
		if err != io.EOF || len(b) != size || cap(b) > max(4*size, 64<<10) {
			t.Errorf("%d of %d bytes in a buffer of %d: %v", len(b), size, cap(b), err)
		}
	}
}
