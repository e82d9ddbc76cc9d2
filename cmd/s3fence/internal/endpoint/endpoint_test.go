package endpoint

import (
	"crypto/tls"
	"crypto/x509"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/s3fence/s3fence/internal/base/trickle"
)

// pipes is a listener whose connections live on synctest's clock.
type pipes chan net.Conn

func (p pipes) Accept() (net.Conn, error) {
	if c, ok := <-p; ok {
		return c, nil
	}
	return nil, net.ErrClosed
}
func (p pipes) Close() error   { close(p); return nil }
func (p pipes) Addr() net.Addr { return &net.UnixAddr{} }

// TestHostileHeaders: headers that trickle in, or are too large, never reach the gateway.
func TestHostileHeaders(t *testing.T) {
	for name, tt := range map[string]struct {
		size  int           // of each of 100 headers
		pause time.Duration // before each
		want  string        // the status line; empty if the connection is dropped
	}{
		"ordinary":   {10, 0, "HTTP/1.1 404 Not Found"},
		"oversized":  {1000, 0, "HTTP/1.1 431 Request Header Fields Too Large"},
		"slow loris": {10, 3 * time.Second, ""},
	} {
		synctest.Test(t, func(t *testing.T) {
			l, server := make(pipes), newServer(http.NotFoundHandler())
			go func() { _ = server.Serve(l) }()
			defer server.Close()
			c, far := net.Pipe()
			l <- far
			answer := make(chan string)
			go func() {
				b, _ := io.ReadAll(c)
				answer <- string(b)
			}()
			// Writes fail once the server stops reading.
			_, _ = io.WriteString(c, "GET / HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n")
			for range 100 {
				time.Sleep(tt.pause)
				_, _ = io.WriteString(c, "X: "+strings.Repeat("x", tt.size)+"\r\n")
			}
			_, _ = io.WriteString(c, "\r\n")
			if got, _, _ := strings.Cut(<-answer, "\r\n"); got != tt.want {
				t.Errorf("%s: %q, want %q", name, got, tt.want)
			}
		})
	}
}

// On each kind of socket, the gateway can send the first byte of a response ahead.
func TestListenTrickles(t *testing.T) {
	t.Setenv("GOMEMLIMIT", "off")
	dir, err := os.MkdirTemp("", "") // the path of t.TempDir can be too long for a socket
	if err != nil {
		t.Fatal(err)
	}
	defer os.RemoveAll(dir)
	addresses := map[string]string{"tcp": "127.0.0.1:0"}
	if runtime.GOOS != "windows" {
		addresses["unix"] = "unix:" + filepath.Join(dir, "s")
	}
	for network, at := range addresses {
		e := New(slog.New(slog.DiscardHandler), false)
		e.s3 = http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			trickle.Send(r)
			panic(http.ErrAbortHandler)
		})
		close(e.opened)
		if err := e.Listen(t.Context(), Address{At: at}, nil); err != nil {
			t.Fatal(err)
		}
		defer e.Close(t.Context(), 0)
		c, err := net.Dial(network, strings.TrimPrefix(strings.TrimPrefix(e.URL, "http://"), "unix:"))
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		_, _ = io.WriteString(c, "GET / HTTP/1.1\r\nHost: localhost\r\n\r\n")
		if got, err := io.ReadAll(c); string(got) != "H" {
			t.Errorf("%s: %q, %v", network, got, err)
		}
	}
}

func TestLocalURL(t *testing.T) {
	for _, tt := range []struct{ listening, asked, certified, want string }{
		{"http://127.0.0.1:9", "localhost:9", "", "http://127.0.0.1:9"},
		{"http://[::1]:9", "[::1]:0", "", "http://[::1]:9"},
		{"https://[::]:9", ":9", "localhost", "https://localhost:9"},
		{"https://[::]:9", "0.0.0.0:9", "other.example", "https://127.0.0.1:9"},
		{"https://192.0.2.1:9", "job.example:9", "job.example", "https://job.example:9"},
		{"https://192.0.2.1:9", "192.0.2.1:9", "localhost", "https://192.0.2.1:9"},
	} {
		var config *tls.Config
		if tt.certified != "" {
			config = &tls.Config{Certificates: []tls.Certificate{{Leaf: &x509.Certificate{DNSNames: []string{tt.certified}}}}}
		}
		if got := (Address{At: tt.asked, tls: config}).LocalURL(tt.listening); got != tt.want {
			t.Errorf("%v: %s", tt, got)
		}
	}
}
