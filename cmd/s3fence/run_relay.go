package main

import (
	"context"
	"net/http"
	"net/http/httputil"
	"net/url"
	"regexp"

	"github.com/aws/aws-sdk-go-v2/aws"
)

// signedService finds the service in the Authorization header of Signature Version 4.
var signedService = regexp.MustCompile(`/([^/]+)/aws4_request\b`)

// relayOthers deals with AWS_ENDPOINT_URL, the endpoint of all services. Some S3 clients, such
// as delta-rs 1.4, prefer it to S3's own variable, so if it is set it must name e too. The returned
// handler passes the requests for other services on, and leaves the rest to next.
func relayOthers(ctx context.Context, a *app, e *runEndpoint, env *environ, next http.Handler) (http.Handler, error) {
	all := env.get("AWS_ENDPOINT_URL")
	if all == "" {
		return next, nil
	}
	target, err := url.Parse(all)
	if err != nil {
		return nil, usagef("AWS_ENDPOINT_URL is not a URL")
	}
	env.set(e.url, "AWS_ENDPOINT_URL")
	// s3fence and the SDKs need these themselves, and don't sign all requests to them.
	for _, name := range []string{"AWS_ENDPOINT_URL_STS", "AWS_ENDPOINT_URL_DYNAMODB"} {
		if env.get(name) == "" {
			env.set(all, name)
		}
	}
	relay := &httputil.ReverseProxy{
		Rewrite: func(r *httputil.ProxyRequest) {
			r.SetURL(target)
			r.Out.Host, r.Out.RequestURI = r.In.Host, "" // the host is signed
		},
		ErrorHandler: func(w http.ResponseWriter, r *http.Request, err error) {
			a.log.WarnContext(r.Context(), "a request for AWS_ENDPOINT_URL failed", "error", err)
			w.WriteHeader(http.StatusBadGateway)
		},
	}
	if cfg, err := a.awsConfig(ctx); err == nil { // it knows which certificates to trust
		relay.Transport = clientTransport{cfg.HTTPClient}
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if m := signedService.FindStringSubmatch(r.Header.Get("Authorization")); m != nil && m[1] != "s3" && e.gateway.CheckOrigin(r) == nil {
			relay.ServeHTTP(w, r)
		} else {
			next.ServeHTTP(w, r)
		}
	}), nil
}

type clientTransport struct{ client aws.HTTPClient }

// RoundTrip implements http.RoundTripper.
func (t clientTransport) RoundTrip(r *http.Request) (*http.Response, error) { return t.client.Do(r) }
