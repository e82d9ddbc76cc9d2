package loopback

import (
	"net"
	"net/http"
	"testing"
)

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
