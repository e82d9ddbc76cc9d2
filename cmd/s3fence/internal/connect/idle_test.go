package connect

import (
	"net/http"
	"net/http/httptrace"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/s3fence/s3fence/internal/base/pool"
	"github.com/s3fence/s3fence/internal/testhelp/bubble"
)

// On AWS, rm -r has one window of HEAD requests and one of deletes.
func TestTwoWindowsKeepTheirConnections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		transport := &http.Transport{DialContext: bubble.Serve(t, http.HandlerFunc(func(http.ResponseWriter, *http.Request) { time.Sleep(time.Second) }))}
		tune(transport)
		defer transport.CloseIdleConnections()
		var discarded sync.Once
		ctx := httptrace.WithClientTrace(t.Context(), &httptrace.ClientTrace{PutIdleConn: func(err error) {
			if err != nil {
				discarded.Do(func() { t.Error(err) })
			}
		}})
		var requests sync.WaitGroup
		for range 2 * pool.Most {
			requests.Go(func() {
				r, _ := http.NewRequestWithContext(ctx, http.MethodHead, bubble.URL, nil)
				if _, err := transport.RoundTrip(r); err != nil {
					t.Error(err)
				}
			})
		}
		requests.Wait()
		synctest.Wait()
	})
}
