package s3store

import (
	"context"
	"crypto/tls"
	"io"
	"net"
	"net/http"
	"net/http/httptrace"
	"testing"
	"testing/synctest"
	"time"
)

// sockets returns both ends of a TCP connection.
func sockets(t *testing.T) (ours *net.TCPConn, theirs net.Conn) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	if ours, err = net.DialTCP("tcp", nil, l.Addr().(*net.TCPAddr)); err != nil {
		t.Fatal(err)
	}
	if theirs, err = l.Accept(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { ours.Close(); theirs.Close() })
	return ours, theirs
}

func isClosed(c net.Conn) bool { return c.SetDeadline(time.Time{}) != nil }

func TestResetFindsTheSocket(t *testing.T) {
	type (
		embeds struct{ net.Conn }
		Other  struct{}
		hidden struct{}
		amid   struct {
			Spare net.Conn
			hidden
			Other
			net.Conn
		}
	)
	socket, _ := sockets(t)
	spare, _ := net.Pipe()
	for name, c := range map[string]struct {
		conn net.Conn
		want *net.TCPConn
	}{
		"itself":            {socket, socket},
		"TLS":               {tls.Client(socket, nil), socket},
		"embedded twice":    {&embeds{embeds{socket}}, socket},
		"amid other fields": {amid{Spare: spare, hidden: hidden{}, Conn: socket}, socket},
		"a pipe":            {spare, nil},
		"no struct":         {(*embeds)(nil), nil},
	} {
		if got := resetOnClose(c.conn); got != c.want {
			t.Errorf("%s: %v", name, got)
		}
	}
}

func TestEveryRequestResetsOnClose(t *testing.T) {
	ours, theirs := sockets(t)
	tr := &requestTracker{host: new(host)}
	httptrace.ContextClientTrace(tr.watch(t.Context())).GotConn(httptrace.GotConnInfo{Conn: ours})
	ours.Close()
	if _, err := theirs.Read(make([]byte, 1)); err == nil || err == io.EOF {
		t.Errorf("the store read %v, not a reset", err)
	}
}

// A connection is closed only while it may still carry the body of a cancelled request.
func TestSendOrReset(t *testing.T) {
	for _, c := range []struct {
		name            string
		size            int64
		cancels         bool // while it is sent
		sendErr, want   error
		closesItsSocket bool
	}{
		{"cancelled", 1, true, errCause, context.Canceled, true},
		{"cancelled without a body", 0, true, errCause, context.Canceled, false},
		{"answered although cancelled", 0, true, nil, nil, false},
		{"answered", 1, false, nil, nil, false},
		{"failed", 1, false, errCause, errCause, false},
	} {
		earlier, _ := sockets(t)
		socket, _ := sockets(t)
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithCancel(t.Context())
			_, err := sendOrReset((&http.Request{ContentLength: c.size}).WithContext(ctx), func(r *http.Request) (*http.Response, error) {
				for _, conn := range []net.Conn{earlier, socket, nil} {
					httptrace.ContextClientTrace(r.Context()).GotConn(httptrace.GotConnInfo{Conn: conn})
				}
				if c.cancels {
					cancel()
				}
				return nil, c.sendErr
			})
			cancel()
			synctest.Wait()
			if err != c.want || isClosed(socket) != c.closesItsSocket || isClosed(earlier) {
				t.Errorf("%s: %v; closed: its socket %t, an earlier one %t", c.name, err, isClosed(socket), isClosed(earlier))
			}
		})
	}
}

func TestConnectionWithoutTLSIsNotHTTP2(t *testing.T) {
	if plain, _ := net.Pipe(); isHTTP2(plain) {
		t.Error("a plain connection counts as HTTP/2")
	}
}
