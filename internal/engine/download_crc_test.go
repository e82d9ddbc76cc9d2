package engine

import (
	"math/rand/v2"
	"testing"
)

// The CRCs of parts of any size, added in any order, give the CRC of the whole.
func TestPartsCRC(t *testing.T) {
	data := make([]byte, 100_003)
	_, _ = rand.NewChaCha8([32]byte{}).Read(data)
	for algorithm := range crcPolynomials {
		want, err := Checksum{Algorithm: algorithm}.Of(t.Context(), Bytes(data))
		if err != nil {
			t.Fatal(err)
		}
		for _, size := range []int{257, 4096, len(data) - 1, len(data)} {
			c := newPartsCRC(algorithm, int64(len(data)))
			for _, n := range rand.Perm((len(data) + size - 1) / size) {
				h, end := c.newHash(), min((n+1)*size, len(data))
				h.Write(data[n*size : end])
				c.add(h, int64(end))
			}
			if got := c.checksum(); got != want {
				t.Errorf("parts of %d bytes: got %v, want %v", size, got, want)
			}
		}
	}
	if newPartsCRC("SHA256", 1) != nil {
		t.Error("a SHA can't be combined")
	}
}
