package loopback

import (
	"errors"
	"net"
	"net/http"
	"slices"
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

// While the client's end is open, no other client can dial from its port, which would reset the connection that holds the server's.
func TestPortIsHeldFromBothEnds(t *testing.T) {
	l, err := Listen()
	if err != nil {
		t.Fatal(err)
	}
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
	held.Lock()
	defer held.Unlock()
	i := slices.IndexFunc(held.conns, func(c net.Conn) bool { return c.RemoteAddr().String() == l.Addr().String() })
	if i < 0 {
		t.Fatal("the client's end is not held")
	}
	if _, err := held.conns[i].Write([]byte{1}); err != nil {
		t.Error(err)
	}
}

func TestIsolatedServerIsNotOnTheUsualAddress(t *testing.T) {
	s := NewIsolatedServer(http.NotFoundHandler())
	defer s.Close()
	if ip := s.Listener.Addr().(*net.TCPAddr).IP; !ip.IsLoopback() || ip.IsUnspecified() || ip.Equal(net.IPv4(127, 0, 0, 1)) {
		t.Errorf("listens on %s", ip)
	}
	response, err := s.Client().Get(s.URL)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusNotFound {
		t.Error(response.Status)
	}
}
