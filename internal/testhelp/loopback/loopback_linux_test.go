package loopback

import (
	"errors"
	"net"
	"syscall"
	"testing"
)

// Linux chooses among about 14,000 ports, so ordinary listeners would share some.
func TestPortsAreNotReused(t *testing.T) {
	seen := map[string]bool{}
	for range 500 {
		l, err := Listen()
		if err != nil {
			t.Fatal(err)
		}
		address := l.Addr().String()
		if err := l.Close(); err != nil {
			t.Fatal(err)
		}
		if seen[address] {
			t.Fatalf("%s was reused", address)
		}
		seen[address] = true
		if _, err := net.Dial("tcp4", address); !errors.Is(err, syscall.ECONNREFUSED) {
			t.Fatalf("a connection to the closed %s: %v", address, err)
		}
	}
}
