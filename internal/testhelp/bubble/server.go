package bubble

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"testing"
	"time"
)

// URL is where the clients of [Serve] send their requests.
const URL = "http://127.0.0.1"

// Serve starts an HTTP server inside the caller's bubble, and returns a transport's DialContext that
// reaches it. Use it only for tests of stalled or closed connections, and [net/http/httptest.NewTestServer] otherwise.
// Its connections have no buffer, so a sender blocks until the server reads.
func Serve(t *testing.T, h http.Handler) func(ctx context.Context, network, address string) (net.Conn, error) {
	l, dial := Listen()
	s := &http.Server{Handler: h, ReadHeaderTimeout: time.Hour}
	go func() { _ = s.Serve(l) }() // it ends with Close
	t.Cleanup(func() {
		_ = s.Close()
		time.Sleep(time.Minute) // net/http lingers over a connection, and a bubble must end empty
	})
	return dial
}

// Listen is [Serve] for a caller that has a server of its own.
func Listen() (net.Listener, func(ctx context.Context, network, address string) (net.Conn, error)) {
	l := listener{make(chan net.Conn), make(chan struct{})}
	return l, l.dial
}

type listener struct {
	conns  chan net.Conn
	closed chan struct{}
}

func (l listener) dial(context.Context, string, string) (net.Conn, error) {
	client, server := net.Pipe()
	select {
	case l.conns <- server:
		return socket{client}, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

// Accept implements net.Listener.
func (l listener) Accept() (net.Conn, error) {
	select {
	case c := <-l.conns:
		return c, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

// Close implements net.Listener.
func (l listener) Close() error {
	close(l.closed)
	return nil
}

// Addr implements net.Listener.
func (listener) Addr() net.Addr { return &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 80} }

// A socket is a pipe that says, with the error of a real socket, that it is closed.
type socket struct{ net.Conn }

// SetWriteDeadline implements net.Conn.
func (s socket) SetWriteDeadline(t time.Time) error {
	err := s.Conn.SetWriteDeadline(t)
	if errors.Is(err, io.ErrClosedPipe) {
		return net.ErrClosed
	}
	return err
}
