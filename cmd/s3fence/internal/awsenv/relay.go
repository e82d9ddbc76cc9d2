package awsenv

import (
	"net"
	"net/http"
	"net/http/httputil"
	"net/netip"
	"net/url"
	"regexp"
	"slices"

	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"

	"github.com/s3fence/s3fence/internal/base/usage"
)

// signedService finds the service in the Authorization header of Signature Version 4.
var signedService = regexp.MustCompile(`/([^/]+)/aws4_request\b`)

// objectServices are the names under which SDKs sign requests for objects. Those are the gateway's.
var objectServices = []string{"s3", "s3express", "s3-outposts", "s3-object-lambda"}

// forOtherService reports whether a request is certainly not for S3. Without an Authorization header, that
// holds only for a call in AWS's JSON protocol, since any other request may be a presigned write.
func forOtherService(r *http.Request) bool {
	authorization := r.Header.Get("Authorization")
	if authorization == "" {
		return r.Method == http.MethodPost && r.RequestURI == "/" && r.Header.Get("X-Amz-Target") != ""
	}
	m := signedService.FindStringSubmatch(authorization)
	return m != nil && !slices.Contains(objectServices, m[1])
}

// IsWrite reports whether a request may change something in S3.
func IsWrite(r *http.Request) bool {
	return r.Method != http.MethodGet && r.Method != http.MethodHead && !forOtherService(r)
}

// fromThisMachine keeps the relay, which checks no signature, from the network.
func fromThisMachine(r *http.Request) bool {
	peer, err := netip.ParseAddrPort(r.RemoteAddr)
	local, ok := r.Context().Value(http.LocalAddrContextKey).(*net.TCPAddr)
	return err == nil && ok && (peer.Addr().IsLoopback() || peer.Addr() == local.AddrPort().Addr().Unmap())
}

// relayOthers deals with AWS_ENDPOINT_URL, the endpoint of all services. Some S3 clients, such
// as delta-rs 1.4, prefer it to S3's own variable, so if it is set it must name the gateway too.
// The returned handler passes requests on to the variable's previous value.
func relayOthers(env *Env, o Options) (http.Handler, error) {
	all := env.Get("AWS_ENDPOINT_URL")
	if all == "" {
		return nil, nil
	}
	target, err := url.Parse(all)
	if err != nil {
		return nil, usage.Errorf("AWS_ENDPOINT_URL is not a URL")
	}
	env.Set(o.URL, "AWS_ENDPOINT_URL")
	// s3fence and the SDKs need these themselves, and don't sign all requests to them.
	for _, name := range []string{"AWS_ENDPOINT_URL_STS", "AWS_ENDPOINT_URL_DYNAMODB"} {
		if env.Get(name) == "" {
			env.Set(all, name)
		}
	}
	client, ok := o.Config.HTTPClient.(*awshttp.BuildableClient) // it knows which certificates to trust
	if !ok {
		client = awshttp.NewBuildableClient()
	}
	transport := client.GetTransport()
	transport.ResponseHeaderTimeout = 0 // the job's client decides how long to wait
	relay := &httputil.ReverseProxy{
		Transport: transport,
		Rewrite: func(r *httputil.ProxyRequest) {
			r.SetURL(target)
			r.Out.RequestURI = ""
			// A signature covers the gateway's host. But a proxy would take that for the destination.
			if r.In.Header.Get("Authorization") != "" && !routedByHost(transport, r.Out) {
				r.Out.Host = r.In.Host
			}
		},
		ErrorHandler: func(w http.ResponseWriter, r *http.Request, err error) {
			o.Log.WarnContext(r.Context(), "a request for AWS_ENDPOINT_URL failed", "error", err)
			w.WriteHeader(http.StatusBadGateway)
		},
	}
	return relay, nil
}

// routedByHost reports whether t sends a request to a proxy without a tunnel.
func routedByHost(t *http.Transport, r *http.Request) bool {
	if t.Proxy == nil || r.URL.Scheme != "http" {
		return false
	}
	proxy, _ := t.Proxy(r) // after an error, the request fails
	return proxy != nil
}
