package connect

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptrace"
	"sync"
	"sync/atomic"
	"testing"

	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"

	"github.com/s3fence/s3fence/internal/testhelp/loopback"
)

// Concurrent requests each have their own connection, and later requests reuse these
// connections.
func TestConnectionsAreKept(t *testing.T) {
	for _, secure := range []bool{false, true} {
		t.Run(fmt.Sprintf("tls=%t", secure), func(t *testing.T) {
			const atOnce, waves = 128, 3
			var opened, other, offered atomic.Int64
			var here sync.WaitGroup // until the whole wave has arrived
			s := loopback.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if r.ProtoMajor != 1 {
					other.Add(1)
				}
				here.Done()
				here.Wait()
			}))
			s.EnableHTTP2 = true
			s.Config.ConnState = func(_ net.Conn, state http.ConnState) {
				if state == http.StateNew {
					opened.Add(1)
				}
			}
			if secure {
				s.StartTLS()
			} else {
				s.Start()
			}
			defer s.Close()
			client := awshttp.NewBuildableClient().WithTransportOptions(tune, func(tr *http.Transport) {
				// On a busy machine, this many handshakes can outlast the timeouts.
				tr.TLSHandshakeTimeout, tr.ResponseHeaderTimeout = 0, 0
				if secure {
					tr.TLSClientConfig.RootCAs = s.Client().Transport.(*http.Transport).TLSClientConfig.RootCAs
				}
			})
			ctx := httptrace.WithClientTrace(t.Context(), &httptrace.ClientTrace{PutIdleConn: func(error) { offered.Add(1) }})
			for range waves {
				here.Add(atOnce)
				var wave sync.WaitGroup
				for range atOnce {
					wave.Go(func() {
						if err := fetch(ctx, client, s.URL); err != nil {
							t.Error(err)
							here.Done() // or the others would wait for it for ever
						}
					})
				}
				wave.Wait()
			}
			// net/http closes a connection without offering it to the pool if its writing goroutine is 50 ms late.
			closed := waves*atOnce - offered.Load()
			if n := opened.Load(); n < atOnce || n > atOnce+closed || offered.Load() == 0 || other.Load() > 0 {
				t.Errorf("%d connections for %d requests at once, %d closed early, %d requests not over HTTP/1", n, atOnce, closed, other.Load())
			}
		})
	}
}

func fetch(ctx context.Context, client *awshttp.BuildableClient, url string) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return err
	}
	res, err := client.Do(req)
	if err != nil {
		return err
	}
	defer res.Body.Close()
	_, err = io.Copy(io.Discard, res.Body)
	return err
}
