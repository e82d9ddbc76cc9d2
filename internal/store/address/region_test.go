package address_test

import (
	"io"
	"net/http"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/store/address"
	"github.com/s3fence/s3fence/s3store"
)

var signedFor = regexp.MustCompile(`/([a-z0-9-]+)/s3/`)

func TestRegions(t *testing.T) {
	const here, there = "us-west-2", "eu-west-3"
	for name, tt := range map[string]struct {
		region string
		// The first answers have these statuses. A refusal of an object's request names the region only if names is set.
		first []int
		names bool
		calls string
		want  string
	}{
		"the right region costs nothing": {here, nil, true, "head put forward", "HEAD/k here, PUT/k here, GET/k here"},
		"a read is repeated":             {there, nil, true, "head head put forward", "HEAD/k here, HEAD/k there, HEAD/k there, PUT/k there, GET/k there"},
		"an answer that names no region": {there, nil, false, "head", "HEAD/k here, HEAD/ here, HEAD/k there"},
		"a write is sent once":           {there, nil, true, "put put", "HEAD/ here, PUT/k there, PUT/k there"},
		"a forwarded request":            {there, nil, true, "forward forward", "HEAD/ here, GET/k there, GET/k there"},
		"a failure shows nothing":        {there, []int{503}, true, "head head", "HEAD/k here, HEAD/k here, HEAD/k there"},
		"nor does that of the question":  {there, []int{503}, true, "forward forward", "HEAD/ here, GET/k here, HEAD/ here, GET/k there"},
		"nor a throttled question":       {there, []int{429}, true, "forward forward", "HEAD/ here, GET/k here, HEAD/ here, GET/k there"},
		"nor a bucket that is missing":   {there, []int{404}, true, "forward forward", "HEAD/ here, GET/k here, HEAD/ here, GET/k there"},
		"nor a rejected question":        {there, []int{400}, true, "forward forward", "HEAD/ here, GET/k here, HEAD/ here, GET/k there"},
		"a denial is asked for once":     {here, []int{403}, true, "put put", "HEAD/ here, PUT/k here, PUT/k here"},
		"a missing key shows the region": {here, []int{404}, true, "head put", "HEAD/k here, PUT/k here"},
		"a name that is no region":       {"example.com/", nil, true, "put", "HEAD/ here, PUT/k here"},
	} {
		t.Run(name, func(t *testing.T) {
			var got []string
			store := smithyhttp.ClientDoFunc(func(r *http.Request) (*http.Response, error) {
				region := signedFor.FindStringSubmatch(r.Header.Get("Authorization"))[1]
				if r.URL.Host != "bucket.s3."+region+".amazonaws.com" {
					t.Errorf("a request for %s is signed for %s", r.URL.Host, region)
				}
				resp := &http.Response{StatusCode: http.StatusOK, Header: http.Header{"Etag": {`"e"`}}, Body: http.NoBody, Request: r}
				switch {
				case len(got) < len(tt.first):
					resp.StatusCode = tt.first[len(got)]
				case region != tt.region && (tt.names || r.URL.Path == "/"):
					resp.StatusCode = http.StatusMovedPermanently
					resp.Header.Set("X-Amz-Bucket-Region", tt.region)
				case region != tt.region:
					resp.StatusCode = http.StatusBadRequest
				}
				if r.Body != nil {
					_, _ = io.Copy(io.Discard, r.Body)
				}
				got = append(got, r.Method+r.URL.Path+" "+strings.NewReplacer(here, "here", there, "there").Replace(region))
				return resp, nil
			})
			base := s3.New(s3.Options{Region: here, Credentials: credentials.NewStaticCredentialsProvider("k", "s", ""), HTTPClient: store})
			var regions address.Regions
			s := front.Unseal(s3store.New(regions.Client(base, "bucket"), "bucket", nil))
			for call := range strings.FieldsSeq(tt.calls) { // the requests show how each has ended
				switch call {
				case "head":
					_, _ = s.Head(t.Context(), "k", engine.HeadOptions{})
				case "put":
					_, _ = s.Put(t.Context(), "k", engine.PutRequest{Condition: engine.IfAbsent(), Body: engine.Bytes([]byte("x"))})
				case "forward":
					r, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, "/k", nil)
					if resp, err := s3store.NewForwarder(regions.Client(base, "bucket"), "bucket", nil).RoundTrip(r); err == nil {
						resp.Body.Close()
					}
				}
			}
			if got := strings.Join(got, ", "); got != tt.want {
				t.Errorf("got  %s\nwant %s", got, tt.want)
			}
		})
	}
}

type transport func(*http.Request) *http.Response

func (f transport) RoundTrip(r *http.Request) (*http.Response, error) { return f(r), nil }

// A new bucket redirects temporarily. An HTTP client that follows the redirect drops the signature.
func TestRegionOfANewBucket(t *testing.T) {
	const host = "bucket.s3.eu-west-3.amazonaws.com"
	for name, tt := range map[string]struct {
		named    string
		unsigned int // the status without a signature, or 0 if the client does not follow
	}{
		"not followed":  {"eu-west-3", 0},
		"followed":      {"eu-west-3", http.StatusForbidden},
		"only Location": {"", http.StatusForbidden},
		"public object": {"eu-west-3", http.StatusOK},
		"public bucket": {"eu-west-3", http.StatusNotFound},
	} {
		t.Run(name, func(t *testing.T) {
			client := &http.Client{Transport: transport(func(r *http.Request) *http.Response {
				resp := &http.Response{StatusCode: http.StatusOK, Header: http.Header{"Etag": {`"e"`}}, Body: http.NoBody, Request: r}
				switch {
				case r.Header.Get("Authorization") == "":
					resp.StatusCode = tt.unsigned
				case r.URL.Host != host:
					resp.StatusCode = http.StatusTemporaryRedirect
					resp.Header.Set("Location", "https://bucket.s3-eu-west-3.amazonaws.com"+r.URL.Path)
					resp.Header.Set("X-Amz-Bucket-Region", tt.named)
				}
				if r.Method == http.MethodPut && r.URL.Host != host {
					t.Errorf("a write goes to %s", r.URL.Host)
				}
				return resp
			})}
			if tt.unsigned == 0 {
				client.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
			}
			for _, region := range []string{"", "us-east-1"} {
				base := s3.New(s3.Options{Region: region, Credentials: credentials.NewStaticCredentialsProvider("k", "s", ""), HTTPClient: client})
				read := front.Unseal(s3store.New(new(address.Regions).Client(base, "bucket"), "bucket", nil))
				unread := front.Unseal(s3store.New(new(address.Regions).Client(base, "bucket"), "bucket", nil))
				if _, err := read.Head(t.Context(), "k", engine.HeadOptions{}); err != nil {
					t.Errorf("from %q: %v", region, err)
				}
				for _, s := range []engine.Store{read, unread} {
					if _, err := s.Put(t.Context(), "k", engine.PutRequest{Condition: engine.IfAbsent(), Body: engine.Bytes([]byte("x"))}); err != nil {
						t.Errorf("from %q: %v", region, err)
					}
				}
			}
		})
	}
}

// A directory bucket's requests are signed with a session, which finding the endpoint must not open.
func TestEndpointOfADirectoryBucket(t *testing.T) {
	const bucket = "b--use1-az4--x-s3"
	var sessions atomic.Int32 // the SDK opens them in goroutines of its own
	store := smithyhttp.ClientDoFunc(func(r *http.Request) (*http.Response, error) {
		resp := &http.Response{StatusCode: http.StatusOK, Header: http.Header{"Etag": {`"e"`}}, Body: http.NoBody, Request: r}
		switch {
		case r.URL.Query().Has("session"):
			sessions.Add(1)
			resp.Body = io.NopCloser(strings.NewReader(`<CreateSessionResult><Credentials><AccessKeyId>k</AccessKeyId><SecretAccessKey>s</SecretAccessKey>
				<SessionToken>t</SessionToken><Expiration>2999-01-01T00:00:00Z</Expiration></Credentials></CreateSessionResult>`))
		}
		return resp, nil
	})
	base := s3.NewFromConfig(aws.Config{Region: "us-east-1", Credentials: credentials.NewStaticCredentialsProvider("k", "s", ""), HTTPClient: store})
	if to, err := address.Bucket(t.Context(), base, bucket); err != nil || !strings.HasPrefix(to.Host, bucket+".s3express-") || sessions.Load() != 0 {
		t.Errorf("%v, %v, after %d sessions", to, err, sessions.Load())
	}
}

func TestClientsShareTheCallersConnections(t *testing.T) {
	for _, region := range []string{"", "us-west-2"} {
		base := s3.New(s3.Options{Region: region, DefaultsMode: aws.DefaultsModeInRegion})
		if new(address.Regions).Client(base, "bucket").Options().HTTPClient != base.Options().HTTPClient {
			t.Errorf("with the region %q, the client has its own connection pool", region)
		}
	}
}
