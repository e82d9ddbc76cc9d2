package s3store_test

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/vouched"
)

// tried makes a request as often as a guard does, and counts the waits.
func tried(ctx context.Context, s engine.Store) (waits int, err error) {
	g := vouched.Guard(s, &engine.Options{Backoff: func(int) time.Duration { waits++; return 0 }})
	err = g.Retry(ctx, func(ctx context.Context) error { return create(ctx, s) })
	return waits, err
}

// TestUnreachable: a permanent failure is not retried, and a failed host lookup is retried once.
func TestUnreachable(t *testing.T) {
	quiet := func(s *httptest.Server) *httptest.Server {
		s.Config.ErrorLog = log.New(io.Discard, "", 0)
		return s
	}
	plain := httptest.NewServer(http.NotFoundHandler())
	defer plain.Close()
	stranger := quiet(httptest.NewUnstartedServer(http.NotFoundHandler()))
	stranger.StartTLS()
	defer stranger.Close()
	strict := quiet(httptest.NewUnstartedServer(http.NotFoundHandler()))
	strict.TLS = &tls.Config{ClientAuth: tls.RequireAnyClientCert, MaxVersion: tls.VersionTLS12}
	strict.StartTLS()
	defer strict.Close()
	trusting := func(s *httptest.Server) http.RoundTripper { return s.Client().Transport }
	nowhere := &http.Transport{DialContext: func(context.Context, string, string) (net.Conn, error) {
		return nil, &net.OpError{Op: "dial", Err: &net.DNSError{Err: "no such host", Name: "store.example", IsNotFound: true}}
	}}
	slowDNS := &http.Transport{DialContext: func(context.Context, string, string) (net.Conn, error) {
		return nil, &net.OpError{Op: "dial", Err: &net.DNSError{Err: "server misbehaving", Name: "store.example", IsTemporary: true}}
	}}
	for _, c := range []struct {
		name       string
		client     client
		waits      int
		says, cure string
	}{
		{"certificate", client{url: stranger.URL, transport: &http.Transport{}}, 0, "no trusted connection", "trust a private certificate authority"},
		{"name in the certificate", client{url: strings.Replace(stranger.URL, "127.0.0.1", "localhost", 1), transport: trusting(stranger)}, 0, "no trusted connection", "name in the certificate"},
		{"refused TLS", client{url: strict.URL, transport: trusting(strict)}, 0, "no trusted connection", "https or http"},
		{"no TLS", client{url: strings.Replace(plain.URL, "http:", "https:", 1), transport: &http.Transport{}}, 0, "no trusted connection", "https or http"},
		{"no host", client{url: "http://store.example", transport: nowhere}, 1, "there is no host store.example", "the bucket's name"},
		{"DNS is out", client{url: "http://store.example", transport: slowDNS}, 9, "server misbehaving", ""},
	} {
		for _, sdk := range sdks {
			t.Run(sdk.name+"/"+c.name, func(t *testing.T) {
				waits, err := tried(t.Context(), sdk.open(c.client, t))
				if !errors.Is(err, engine.ErrNotSent) || errors.Is(err, engine.ErrUnreachable) != (c.cure != "") {
					t.Errorf("%v", err)
				}
				if word, _ := engine.Explain(err); word != "not-sent" {
					t.Errorf("it is called %s", word)
				}
				contains(t, err, c.says)
				cures(t, err, c.cure)
				if waits != c.waits {
					t.Errorf("tried again %d times, want %d: %v", waits, c.waits, err)
				}
			})
		}
	}
}

// TestHostIsFoundAgain: a failed lookup is final only if it happens twice in a row.
func TestHostIsFoundAgain(t *testing.T) {
	store := accepting(t)
	lost := false
	dialer := &http.Transport{DisableKeepAlives: true, DialContext: func(ctx context.Context, network, addr string) (net.Conn, error) {
		if lost {
			return nil, &net.OpError{Op: "dial", Err: &net.DNSError{Err: "no such host", Name: "store.example", IsNotFound: true}}
		}
		return new(net.Dialer).DialContext(ctx, network, addr)
	}}
	for _, sdk := range sdks {
		t.Run(sdk.name, func(t *testing.T) {
			s := sdk.open(client{url: store.URL, transport: dialer}, t)
			for i, c := range []struct {
				lost, final bool
			}{{true, false}, {false, false}, {true, false}, {true, true}, {true, true}, {false, false}, {true, false}} {
				lost = c.lost
				_, err := s.Head(t.Context(), "k", engine.HeadOptions{})
				if want := engine.ErrNotSent; errors.Is(err, want) != c.lost || errors.Is(err, engine.ErrUnreachable) != c.final {
					t.Errorf("request %d: %v", i+1, err)
				}
			}
		})
	}
}
