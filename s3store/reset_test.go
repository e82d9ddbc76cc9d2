package s3store_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
)

// A stalledListener's connections stop reading after a few kilobytes, until resume is closed.
type stalledListener struct {
	net.Listener
	resume   chan struct{}
	accepted chan net.Conn
	stalled  func()
}

func (l stalledListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	l.accepted <- c
	return &stalledConn{Conn: c, resume: l.resume, stalled: l.stalled}, c.(*net.TCPConn).SetReadBuffer(64 << 10)
}

type stalledConn struct {
	net.Conn
	read    int
	resume  chan struct{}
	stalled func()
}

func (c *stalledConn) Read(p []byte) (int, error) {
	if c.read > 32<<10 {
		c.stalled()
		<-c.resume
	}
	n, err := c.Conn.Read(p)
	c.read += n
	return n, err
}

// A watchedConn wraps a connection as the AWS SDK does.
type watchedConn struct{ net.Conn }

// As much of a write's body as the sender's socket takes waits there when the write is cancelled.
// The connection is reset, so that a store that reads on afterwards does not get it.
func TestCancelledRequestStopsSending(t *testing.T) {
	const size = 400 << 10
	for _, sdk := range sdks {
		for _, protocol := range []string{"plain", "tls", "h2"} {
			t.Run(sdk.name+"/"+protocol, func(t *testing.T) {
				got := make(chan error, 1)
				s := httptest.NewUnstartedServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
					n, err := io.Copy(io.Discard, r.Body)
					if err != nil {
						err = fmt.Errorf("after %d bytes: %w", n, err)
					}
					got <- err
				}))
				ctx, cancel := context.WithCancel(t.Context())
				defer cancel()
				stalled := func() { time.AfterFunc(50*time.Millisecond, cancel) } // the socket fills meanwhile
				resume, accepted := make(chan struct{}), make(chan net.Conn, 1)
				s.Listener, s.EnableHTTP2, s.Config.ErrorLog = stalledListener{s.Listener, resume, accepted, stalled}, protocol == "h2", log.New(io.Discard, "", 0)
				if protocol == "plain" {
					s.Start()
				} else {
					s.StartTLS()
				}
				defer s.Close()
				readOn := sync.OnceFunc(func() { close(resume) })
				defer readOn()
				transport := s.Client().Transport.(*http.Transport)
				transport.DialContext = func(ctx context.Context, network, address string) (net.Conn, error) {
					c, err := new(net.Dialer).DialContext(ctx, network, address)
					if err != nil {
						return nil, err
					}
					return &watchedConn{c}, c.(*net.TCPConn).SetWriteBuffer(2 * size)
				}
				_, err := sdk.open(client{url: s.URL, transport: transport, retries: 1}, t).Put(ctx, "k", engine.PutRequest{
					Condition: engine.IfMatch(`"e"`).Within(engine.Limit{From: time.Now().Truncate(time.Second), For: time.Minute}),
					Body:      engine.Bytes(make([]byte, size)),
				})
				if !errors.Is(err, ctx.Err()) || errors.Is(err, engine.ErrNotSent) {
					t.Fatalf("put: %v", err)
				}
				c := <-accepted
				serverstest.Until(t, "the store's end is reset", func() bool {
					_, err := c.Write(nil)
					return err != nil
				})
				readOn()
				if err := <-got; err == nil {
					t.Error("the store got the whole body after the write was cancelled")
				}
			})
		}
	}
}
