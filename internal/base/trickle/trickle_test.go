package trickle_test

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/s3fence/s3fence/internal/base/trickle"
)

// connect starts a server and returns a connection to it.
func connect(t *testing.T, h http.HandlerFunc) net.Conn {
	t.Helper()
	s := httptest.NewUnstartedServer(h)
	s.Listener = trickle.Listener(s.Listener)
	s.Config.ConnContext = trickle.ConnContext
	s.Start()
	t.Cleanup(s.Close)
	c, err := net.Dial("tcp", s.Listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	return c
}

// exchange sends requests, and returns everything that arrives until the server closes the connection.
func exchange(t *testing.T, c net.Conn, requests string) string {
	t.Helper()
	if _, err := io.WriteString(c, requests); err != nil {
		t.Fatal(err)
	}
	b, err := io.ReadAll(c)
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

// sendAhead calls Send n times, and returns how often it succeeded.
func sendAhead(r *http.Request, n int) (sent int) {
	for range n {
		if trickle.Send(r) {
			sent++
		}
	}
	return sent
}

const (
	request     = "GET / HTTP/1.1\r\nHost: localhost\r\n\r\n"
	lastRequest = "GET / HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n"
)

func TestResponsesAreUnchanged(t *testing.T) {
	responses := func(ahead int) string {
		return exchange(t, connect(t, func(w http.ResponseWriter, r *http.Request) {
			w.Header()["Date"] = nil
			for _, status := range []int{http.StatusContinue, http.StatusPreconditionFailed} {
				if sent := sendAhead(r, ahead); sent != min(ahead, 9) {
					t.Errorf("%d of %d bytes were sent before the status %d", sent, ahead, status)
				}
				w.WriteHeader(status)
			}
			fmt.Fprint(w, "refused")
		}), request+lastRequest)
	}
	want := responses(0)
	for _, ahead := range []int{1, 8, 9, 10} {
		if got := responses(ahead); got != want {
			t.Errorf("with %d bytes ahead: %q, want %q", ahead, got, want)
		}
	}
}

func TestNoStatusIsSentAhead(t *testing.T) {
	c := connect(t, func(_ http.ResponseWriter, r *http.Request) {
		sendAhead(r, 20)
		panic(http.ErrAbortHandler)
	})
	if got := exchange(t, c, request); got != "HTTP/1.1 " {
		t.Errorf("got %q", got)
	}
}

func TestHTTP10(t *testing.T) {
	c := connect(t, func(w http.ResponseWriter, r *http.Request) { fmt.Fprint(w, sendAhead(r, 9), " ahead") })
	if got := exchange(t, c, "GET / HTTP/1.0\r\n\r\n"); !strings.HasPrefix(got, "HTTP/1.0 200") || !strings.HasSuffix(got, "0 ahead") {
		t.Errorf("got %q", got)
	}
}

func TestSendInMiddleOfResponse(t *testing.T) {
	c := connect(t, func(w http.ResponseWriter, r *http.Request) {
		_ = http.NewResponseController(w).Flush()
		trickle.Send(r)
		fmt.Fprint(w, "rest")
	})
	if got := exchange(t, c, request); !strings.HasSuffix(got, "\r\n\r\nH") {
		t.Errorf("the corrupted response was continued: %q", got)
	}
}

// A socket records the calls that a wrapper must pass on.
type socket struct {
	net.Conn
	net.Listener
	readBuffer  int
	closedWrite bool
}

func (s *socket) Accept() (net.Conn, error) { return s, nil }
func (s *socket) Close() error              { return nil }
func (s *socket) SetReadBuffer(n int) error { s.readBuffer = n; return nil }
func (s *socket) CloseWrite() error         { s.closedWrite = true; return nil }

func TestSocketCalls(t *testing.T) {
	s := new(socket)
	c, err := trickle.Listener(s).Accept()
	if err != nil {
		t.Fatal(err)
	}
	const sendBuffer = 4 << 20
	if s.readBuffer == 0 || 2*s.readBuffer+sendBuffer > trickle.MaxBuffered {
		t.Errorf("the receive buffer has %d bytes", s.readBuffer)
	}
	if err := c.(interface{ CloseWrite() error }).CloseWrite(); err != nil || !s.closedWrite {
		t.Errorf("CloseWrite was not passed on: %v", err)
	}
}
