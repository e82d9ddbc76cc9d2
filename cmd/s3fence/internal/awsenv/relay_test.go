package awsenv

import (
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/url"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"

	"github.com/s3fence/s3fence/internal/testhelp/bubble"
)

// TestObjectsAreNotRelayed: a relayed write would reach the store without the guard.
func TestObjectsAreNotRelayed(t *testing.T) {
	for service, want := range map[string]bool{
		"s3": false, "s3express": false, "s3-outposts": false, "s3-object-lambda": false, "sqs": true, "s3tables": true,
	} {
		r := &http.Request{Header: http.Header{"Authorization": {"AWS4-HMAC-SHA256 Credential=key/20260101/us-east-1/" + service + "/aws4_request, SignedHeaders=host"}}}
		if got := forOtherService(r); got != want {
			t.Errorf("%s is relayed: %v, want %v", service, got, want)
		}
	}
}

func TestWhichUnsignedRequestsAreRelayed(t *testing.T) {
	const target = "AWSCognitoIdentityService.GetId"
	for _, c := range []struct {
		method, url, target, authorization string
		want                               bool
	}{
		{http.MethodPost, "/", target, "", true},
		{http.MethodPost, "/", "", "", false},
		{http.MethodPut, "/", target, "", false},
		{http.MethodPost, "/bucket", target, "", false},
		{http.MethodPost, "/?delete&X-Amz-Signature=0", target, "", false},
		{http.MethodPut, "/bucket/key?X-Amz-Signature=0", target, "", false},
		{http.MethodPost, "/", target, "AWS key:signature", false},
		{http.MethodPost, "/", target, "AWS4-HMAC-SHA256 Credential=key/20260101/us-east-1/s3/aws4_request", false},
	} {
		r := httptest.NewRequestWithContext(t.Context(), c.method, c.url, nil)
		r.Header.Set("X-Amz-Target", c.target)
		r.Header.Set("Authorization", c.authorization)
		if forOtherService(r) != c.want || IsWrite(r) == c.want {
			t.Errorf("%+v", c)
		}
	}
}

// A call such as Lambda's Invoke may take as long as the job's client allows.
func TestRelayWaitsForSlowServices(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := httptest.NewTestServer(t, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			time.Sleep(15 * time.Minute)
			w.Header().Set("Connection", "close")
			w.WriteHeader(http.StatusTeapot)
		}))
		client := awshttp.NewBuildableClient().WithTransportOptions(func(t *http.Transport) {
			t.DialContext = server.Client().Transport.(*http.Transport).DialContext
			t.ResponseHeaderTimeout = time.Minute
		})
		relay, err := relayOthers(&Env{"AWS_ENDPOINT_URL=" + bubble.URL}, Options{Config: aws.Config{HTTPClient: client}, Log: slog.New(slog.DiscardHandler)})
		if err != nil {
			t.Fatal(err)
		}
		w := httptest.NewRecorder()
		relay.ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), http.MethodPost, "/", nil))
		if w.Code != http.StatusTeapot {
			t.Errorf("status %d", w.Code)
		}
	})
}

// Only a signed request keeps the gateway's host, and only if no proxy would send it back to the gateway.
func TestHostOfARelayedRequest(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { fmt.Fprint(w, r.Host) }))
	defer server.Close()
	address, _ := url.Parse(server.URL)
	const gateway = "127.0.0.1:1"
	for _, tt := range []struct {
		target, authorization string
		proxy                 *url.URL
		want                  string
	}{
		{server.URL, "signed", nil, gateway},
		{server.URL, "", nil, address.Host},
		{"http://emulator.localhost:1", "signed", address, "emulator.localhost:1"},
	} {
		client := awshttp.NewBuildableClient().WithTransportOptions(func(t *http.Transport) { t.Proxy = http.ProxyURL(tt.proxy) })
		relay, err := relayOthers(&Env{"AWS_ENDPOINT_URL=" + tt.target}, Options{Config: aws.Config{HTTPClient: client}, Log: slog.New(slog.DiscardHandler)})
		if err != nil {
			t.Fatal(err)
		}
		w := httptest.NewRecorder()
		r := httptest.NewRequestWithContext(t.Context(), http.MethodPost, "http://"+gateway+"/", nil)
		r.Header.Set("Authorization", tt.authorization)
		if relay.ServeHTTP(w, r); w.Body.String() != tt.want {
			t.Errorf("%+v: the host is %q", tt, w.Body)
		}
	}
}
