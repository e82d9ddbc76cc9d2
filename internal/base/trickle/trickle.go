// Package trickle keeps an HTTP client waiting for a response whose status is not known yet.
//
// Every HTTP/1.1 response begins with the same nine bytes, so a server can send those ahead, one at a
// time. Each byte resets the client's read timeout, and none says anything about the outcome. Unlike an
// interim (1xx) response, this needs no support from the client.
package trickle

import (
	"context"
	"errors"
	"net"
	"net/http"
	"sync"
)

// opening is how every response begins, including an interim one.
const opening = "HTTP/1.1 "

const (
	// MaxBuffered bounds the bytes that a client has sent and the server has not read yet. They are in
	// the client's send buffer, which has up to 4 MiB on Linux, and in the server's receive buffer.
	MaxBuffered = 8 << 20
	// receiveBuffer is fixed, because Linux would grow it to as much as 32 MiB. A client could then
	// finish sending minutes before the server can tell. Linux doubles the value.
	receiveBuffer = 1 << 20
)

// Listener returns l with connections that [Send] can use. Their server also needs [ConnContext].
//
// The listener must be local, because the fixed receive buffer would limit throughput over a long
// distance. It must not use TLS, because net/http performs the handshake only on a bare *tls.Conn.
func Listener(l net.Listener) net.Listener { return listener{l} }

type listener struct{ net.Listener }

// Accept implements net.Listener.
func (l listener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	if socket, ok := c.(interface{ SetReadBuffer(int) error }); ok {
		_ = socket.SetReadBuffer(receiveBuffer) // the connection works without it
	}
	return &conn{Conn: c}, nil
}

type connKey struct{}

// ConnContext is for [http.Server.ConnContext].
func ConnContext(ctx context.Context, c net.Conn) context.Context {
	return context.WithValue(ctx, connKey{}, c)
}

// Send sends the next byte of the response to r, which the handler must not have begun. It reports
// false if all nine bytes have been sent, or if r is not an HTTP/1.1 request from a [Listener]. After an
// interim response, there are nine bytes again.
func Send(r *http.Request) bool {
	c, ok := r.Context().Value(connKey{}).(*conn)
	return ok && r.ProtoAtLeast(1, 1) && c.sendAhead()
}

// A conn is a server's connection that can send the opening of a response ahead of the rest.
type conn struct {
	net.Conn

	mu sync.Mutex
	// ahead is the part of the next response that has been sent.
	ahead string
}

func (c *conn) sendAhead() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	sent := len(c.ahead)
	if sent == len(opening) {
		return false
	}
	n, err := c.Conn.Write([]byte{opening[sent]})
	c.ahead = opening[:sent+n]
	return err == nil
}

var errBegun = errors.New("trickle: bytes were sent ahead in the middle of a response")

// Write implements io.Writer. It omits the bytes that were sent ahead. net/http never splits a status
// line over two writes.
func (c *conn) Write(p []byte) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	skip := len(c.ahead)
	if skip > len(p) || string(p[:skip]) != c.ahead {
		return 0, errBegun
	}
	c.ahead = ""
	n, err := c.Conn.Write(p[skip:])
	return skip + n, err
}

// CloseWrite is called by net/http before it closes a connection with unread data. Otherwise the client
// could get a reset instead of the last response.
func (c *conn) CloseWrite() error {
	if socket, ok := c.Conn.(interface{ CloseWrite() error }); ok {
		return socket.CloseWrite()
	}
	return nil
}
