package inprocess

import (
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"github.com/s3fence/s3fence/internal/gateway"
	"github.com/s3fence/s3fence/internal/site"
	"github.com/s3fence/s3fence/internal/store/sdkerr"
	"github.com/s3fence/s3fence/internal/testhelp/loopback"
)

// Programs use such a listing to check that the bucket exists, and that they may list it.
func TestListingOfNoKeysWithMiddleware(t *testing.T) {
	store := s3.New(s3.Options{
		Region: "us-east-1", BaseEndpoint: new("http://127.0.0.1:1"), UsePathStyle: true, Credentials: credentials.NewStaticCredentialsProvider("a", "b", ""),
		HTTPClient: smithyhttp.ClientDoFunc(func(r *http.Request) (*http.Response, error) {
			if r.Header.Get("X-Tenant") == "" || r.URL.Query().Get("max-keys") != "0" {
				t.Errorf("the store got %s with the headers %v", r.URL, r.Header)
			}
			resp := &http.Response{StatusCode: http.StatusOK, Header: make(http.Header), Body: http.NoBody, ContentLength: -1}
			if r.URL.Query().Get("prefix") == "denied/" {
				resp.StatusCode = http.StatusForbidden
				resp.Body = io.NopCloser(strings.NewReader("<Error><Code>AccessDenied</Code></Error>"))
			}
			return resp, nil
		}),
	}, s3.WithAPIOptions(smithyhttp.AddHeaderValue("X-Tenant", "ours")))
	key := gateway.NewKey()
	g, err := gateway.New(gateway.Options{
		Keys: []gateway.Key{key}, Buckets: map[string]gateway.Bucket{"bucket": {Forward: forwarderOf(site.Bucket{Client: store}, "bucket")}},
	})
	if err != nil {
		t.Fatal(err)
	}
	server := loopback.NewServer(g)
	defer server.Close()
	client := s3.New(s3.Options{
		Region: "us-east-1", BaseEndpoint: &server.URL, UsePathStyle: true, Credentials: credentials.NewStaticCredentialsProvider(key.Access, key.Secret, ""),
	})
	for prefix, code := range map[string]string{"allowed/": "", "denied/": "AccessDenied"} {
		_, err := client.ListObjectsV2(t.Context(), &s3.ListObjectsV2Input{Bucket: new("bucket"), Prefix: &prefix, MaxKeys: new(int32(0))})
		if (err == nil) != (code == "") || sdkerr.Code(err) != code {
			t.Errorf("%s: %v", prefix, err)
		}
	}
}
