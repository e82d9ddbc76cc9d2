package realservers

import (
	"errors"
	"io"
	"net/http/httputil"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/faultproxy"
	"github.com/s3fence/s3fence/internal/testhelp/loopback"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
)

// TestLimitedHeldPut: while an older token's request is held in transit, a newer one replaces the object, but can't
// restore the content that the request's condition names. MinIO rejects the request because of its condition, or
// because its time limit has passed. Its writer then sees that it is stale.
func TestLimitedHeldPut(t *testing.T) {
	t.Parallel()
	m := serverstest.SharedMinIONoKMS(t)
	for name, open := range throughSDKs {
		for how, after := range map[string]time.Duration{"in time": 0, "too late": 37 * time.Second} {
			t.Run(name+"/"+how, func(t *testing.T) {
				t.Parallel()
				bucket := newBucket(t, m)
				p, err := faultproxy.New(m.URL)
				if err != nil {
					t.Fatal(err)
				}
				defer p.Close()
				v := credentials.Value{AccessKeyID: m.AccessKey, SecretAccessKey: m.SecretKey}
				toks := share(t, open(t, m.URL, m.Region, bucket, v)).take(t, 4)
				put := func(url string, n int, body string) (engine.Result, error) {
					g := guardOn(open(t, url, m.Region, bucket, v), nil)
					return g.Put(t.Context(), toks[n], "k", engine.Bytes([]byte(body)), nil)
				}
				if _, err := put(m.URL, 0, "A"); err != nil {
					t.Fatal(err)
				}
				held := p.Hold(faultproxy.Rule{Method: "PUT", Key: "k"})
				done := make(chan error, 1)
				go func() {
					_, err := put(p.URL(), 1, "late")
					done <- err
				}()
				<-held.Reached()
				newest, err := put(m.URL, 2, "B")
				if err != nil || newest.Outcome != engine.Replaced {
					t.Fatalf("%+v, %v", newest, err)
				}
				if _, err := put(m.URL, 3, "A"); engine.ReasonOf(err) != engine.ErrLeaseHeld {
					t.Errorf("the first content again: %v", err)
				}
				time.Sleep(after) // wait for MinIO's own clock
				held.Release()
				if err := <-done; !errors.Is(err, engine.ErrStale) {
					t.Errorf("got %v, want stale", err)
				}
				status := 412
				if after > 0 {
					status = 403
				}
				if q := last(t, p, "PUT"); q.Upstream != status {
					t.Errorf("MinIO answered %d, not %d", q.Upstream, status)
				}
				info, err := engine.New(open(t, m.URL, m.Region, bucket, v), nil).Stat(t.Context(), "k")
				if err != nil || info.ETag != `"`+newest.ETag+`"` || info.Record.Number != newest.Record.Number {
					t.Errorf("%+v, %v", info, err)
				}
			})
		}
	}
}

// TestLimitedQueryDropped: a proxy that drops the query drops the signature with it. Nothing is
// written without a limit, and the error names the possible cause.
func TestLimitedQueryDropped(t *testing.T) {
	m := serverstest.SharedMinIONoKMS(t)
	to, err := url.Parse(m.URL)
	if err != nil {
		t.Fatal(err)
	}
	proxy := loopback.NewServer(&httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) {
		r.SetURL(to)
		r.Out.Host = r.In.Host
		if strings.Contains(r.In.URL.RawQuery, "X-Amz-Signature") {
			r.Out.URL.RawQuery = ""
		}
	}})
	defer proxy.Close()
	for name, open := range throughSDKs {
		t.Run(name, func(t *testing.T) {
			bucket := newBucket(t, m)
			v := credentials.Value{AccessKeyID: m.AccessKey, SecretAccessKey: m.SecretKey}
			toks := share(t, open(t, m.URL, m.Region, bucket, v)).take(t, 2)
			direct := guardOn(open(t, m.URL, m.Region, bucket, v), nil)
			if _, err := direct.Put(t.Context(), toks[0], "k", engine.Bytes([]byte("first")), nil); err != nil {
				t.Fatal(err)
			}
			_, err := guardOn(open(t, proxy.URL, m.Region, bucket, v), shortBackoff).Put(t.Context(), toks[1], "k", engine.Bytes([]byte("second")), nil)
			if !errors.Is(err, engine.ErrDenied) || !strings.Contains(err.Error(), "a proxy changes or drops the query") {
				t.Error(err)
			}
			info, body, err := direct.Get(t.Context(), "k", nil)
			if err != nil {
				t.Fatal(err)
			}
			defer body.Close()
			if b, err := io.ReadAll(body); string(b) != "first" || err != nil || info.Record.Number != toks[0].Number() {
				t.Errorf("%q, %+v, %v", b, info.Record, err)
			}
		})
	}
}
