package main

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync/atomic"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/s3fence/s3fence/dev/bench/rounds"
	"github.com/s3fence/s3fence/internal/base/rules"
)

// A tripProxy is the endpoint of MinIO and of dynalite. It is also each program's HTTP proxy, so that no program looks
// up a name or connects to another machine.
type tripProxy struct {
	*httptest.Server
	counter *rounds.Counter
	failure atomic.Pointer[error] // of a request that the proxy did not serve
}

func newTripProxy(minio, dynalite string) *tripProxy {
	// A request on a connection that the server is closing would get no response, so the proxy closes idle ones first.
	transport := &http.Transport{MaxIdleConnsPerHost: 1024, IdleConnTimeout: 2 * time.Second, DisableCompression: true}
	p := &tripProxy{counter: &rounds.Counter{Next: likeAWS{transport}}}
	forward := &httputil.ReverseProxy{
		Transport: p.counter,
		Rewrite: func(r *httputil.ProxyRequest) {
			to := minio
			if r.In.Header.Get("X-Amz-Target") != "" {
				to = dynalite
			}
			r.Out.URL.Scheme, r.Out.URL.Host, _ = strings.Cut(to, "://") // the Host header stays, since it is signed
			r.Out.Header.Del("Expect")                                   // this server responds to it
		},
		ErrorHandler: func(w http.ResponseWriter, r *http.Request, err error) {
			if r.Context().Err() == nil { // a client may abandon a request
				p.failure.Store(new(fmt.Errorf("the proxy could not forward %s %s: %w", r.Method, r.URL.Path, err)))
			}
			w.WriteHeader(http.StatusBadGateway)
		},
	}
	p.Server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Host != rules.AWSEndpoint && r.Host != p.Listener.Addr().String() {
			p.failure.Store(new(fmt.Errorf("the proxy refused a request for %s", r.Host)))
			http.Error(w, "the benchmark reaches no other host", http.StatusForbidden)
			return
		}
		forward.ServeHTTP(w, r)
	}))
	return p
}

// endpoint returns the URL of S3 in a column. s3fence identifies an endpoint by its host, and S3 itself by the name
// "aws". So it sends that host the requests that it would send to AWS.
func (p *tripProxy) endpoint(c tripColumn) string {
	if c.aws {
		return "http://" + rules.AWSEndpoint
	}
	return p.URL
}

// client returns a copy of a client, with the endpoint of a column.
func (p *tripProxy) client(like *s3.Client, c tripColumn) *s3.Client {
	proxy := http.ProxyURL(&url.URL{Scheme: "http", Host: p.Listener.Addr().String()})
	return s3.New(like.Options(), func(o *s3.Options) {
		o.BaseEndpoint = new(p.endpoint(c))
		o.HTTPClient = &http.Client{Transport: &http.Transport{Proxy: proxy, DisableKeepAlives: true}}
	})
}

// variables returns the proxy settings of a program.
func (p *tripProxy) variables() []string {
	var all []string
	for name, value := range map[string]string{"http_proxy": p.URL, "https_proxy": p.URL, "all_proxy": p.URL, "no_proxy": "127.0.0.1,localhost"} {
		all = append(all, name+"="+value, strings.ToUpper(name)+"="+value)
	}
	return all
}

// err returns an error if the proxy has refused a request, or could not forward one, since the last call.
func (p *tripProxy) err() error {
	if err := p.failure.Swap(nil); err != nil {
		return *err
	}
	return nil
}
