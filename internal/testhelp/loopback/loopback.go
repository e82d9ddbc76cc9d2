// Package loopback starts servers whose ports are not reused while the test program runs. Use it for a server that stands
// in for a store.
//
// A Guard keeps trying to release its permit for minutes after its test has ended. If the system gave the closed
// server's port to another test, even one in another process, that test would receive those requests.
package loopback

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httptest"
	"runtime"
	"sync"
)

// held has both ends of one connection to each listener. The system chooses no port that such a connection occupies.
//
// If the client's end were closed, a Guard that keeps dialling the port would sooner or later dial from that end's port. That
// resets the accepted end, and frees the port.
var held struct {
	sync.Mutex
	conns []net.Conn
}

// Listen listens on a free port of 127.0.0.1. Once the listener is closed, connections to that port are refused.
func Listen() (net.Listener, error) {
	l, err := new(net.ListenConfig).Listen(context.Background(), "tcp4", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	if err := holdPort(l); err != nil {
		return nil, errors.Join(err, l.Close())
	}
	return l, nil
}

func holdPort(l net.Listener) error {
	client, err := net.Dial("tcp4", l.Addr().String())
	if err != nil {
		return err
	}
	accepted, err := l.Accept()
	if err != nil {
		return errors.Join(err, client.Close())
	}
	held.Lock()
	defer held.Unlock()
	held.conns = append(held.conns, client, accepted)
	return nil
}

// NewUnstartedServer is [httptest.NewUnstartedServer] on a listener of [Listen].
func NewUnstartedServer(h http.Handler) *httptest.Server {
	l, err := Listen()
	if err != nil {
		panic(err) // as httptest does
	}
	return &httptest.Server{Listener: l, Config: &http.Server{Handler: h}}
}

// NewIsolatedServer is [NewServer] for a test that counts requests. [Listen] may get the port of a server that did not come from
// this package, or whose process has ended, and whose clients are still retrying. On Linux, where all of 127.0.0.0/8 is
// the loopback interface, this server therefore has a random address that those clients don't use.
func NewIsolatedServer(h http.Handler) *httptest.Server {
	if runtime.GOOS != "linux" {
		return NewServer(h)
	}
	address := fmt.Sprintf("127.%d.%d.%d:0", 1+rand.IntN(254), rand.IntN(256), rand.IntN(256))
	l, err := new(net.ListenConfig).Listen(context.Background(), "tcp4", address)
	if err != nil {
		panic(err) // as httptest does
	}
	s := &httptest.Server{Listener: l, Config: &http.Server{Handler: h}}
	s.Start()
	return s
}

// NewServer is [httptest.NewServer] on a listener of [Listen].
func NewServer(h http.Handler) *httptest.Server {
	s := NewUnstartedServer(h)
	s.Start()
	return s
}
