package tiny

import (
	"os"
	"testing"
	"time"
)

func TestMay(t *testing.T) {
	if !May(2, 1) || May(1, 2) {
		t.Error("the lower number won")
	}
}

// Only the quick subtest counts, until a mutant has survived the quick tests.
func TestDrain(t *testing.T) {
	t.Run("slow", func(t *testing.T) {
		time.Sleep(time.Second)
		if May(1, 1) {
			t.Error("an equal number won")
		}
	})
	t.Run("quick", func(t *testing.T) { Drain(1) })
}

// This passes only once, so it kills nothing.
func TestFlaky(t *testing.T) {
	May(1, 1)
	if err := os.Mkdir("ran", 0o700); err != nil {
		t.Error(err)
	}
}
