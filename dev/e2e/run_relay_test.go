//go:build unix

package e2e

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/s3fence/s3fence/internal/testhelp/tier"
)

// With AWS_ENDPOINT_URL, an S3 client that reads only that variable is guarded, and other services
// get their requests as they were signed.
func TestRunRelaysOtherServices(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	got := make(chan string, 10)
	services := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		got <- "http://" + r.Host + r.RequestURI + " " + string(body)
		w.WriteHeader(http.StatusTeapot)
	}))
	defer services.Close()
	r := begin(t, nil, []string{"S3FENCE_LOCAL=" + jobStore(t), "AWS_ENDPOINT_URL=" + services.URL, "AWS_EC2_METADATA_DISABLED=true", clientVariable + "=1"},
		"run", "--scope", "s", "--root", "s3://demo", "--guard-s3", "--require-guarded", "--", "sh", "-ec",
		`env -u AWS_ENDPOINT_URL_S3 "$0" put s3://demo/k x; echo sts $AWS_ENDPOINT_URL_STS; echo all $AWS_ENDPOINT_URL; cat`, testClient(t))
	if sts := r.line("sts"); sts != services.URL {
		t.Errorf("STS is at %q", sts)
	}
	url := r.line("all") + "/queue?a=b"
	q, err := http.NewRequestWithContext(t.Context(), http.MethodPost, url, strings.NewReader("message"))
	if err != nil {
		t.Fatal(err)
	}
	q.Header.Set("Authorization", "AWS4-HMAC-SHA256 Credential=key/20260102/us-east-1/sqs/aws4_request, SignedHeaders=host, Signature=0")
	resp, err := http.DefaultClient.Do(q)
	if err != nil {
		t.Fatal(err)
	}
	resp.Body.Close()
	if resp.StatusCode != http.StatusTeapot || len(got) != 1 || <-got != url+" message" {
		t.Errorf("status %d; %d more requests", resp.StatusCode, len(got))
	}
	r.in.Close()
	r.end(0)
}

// An unsigned call to another service is relayed. A URL that an earlier run has presigned is not, whatever its headers.
func TestRunRelaysUnsignedCalls(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	services := listenWith(t, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusTeapot) }))
	r := begin(t, nil, []string{"S3FENCE_LOCAL=" + jobStore(t), "AWS_ENDPOINT_URL=" + services, "AWS_EC2_METADATA_DISABLED=true"},
		"run", "--scope", "s", "--root", "s3://demo", "--fail-on-refused=false", "--", "sh", "-ec", `echo all $AWS_ENDPOINT_URL; cat`)
	url := r.line("all")
	earlier := s3.New(s3.Options{
		BaseEndpoint: &url, UsePathStyle: true, Region: "us-east-1", Credentials: credentials.NewStaticCredentialsProvider("earlier", "secret", ""),
	})
	stale, err := s3.NewPresignClient(earlier).PresignPutObject(t.Context(), &s3.PutObjectInput{Bucket: new("demo"), Key: new("k")})
	if err != nil {
		t.Fatal(err)
	}
	const target = "AWSCognitoIdentityService.GetId"
	for _, c := range []struct {
		method, url, target string
		want                int
	}{
		{http.MethodPost, url + "/", target, http.StatusTeapot},
		{http.MethodPost, url + "/", "", http.StatusForbidden},
		{http.MethodPut, stale.URL, "", http.StatusForbidden},
		{http.MethodPut, stale.URL, target, http.StatusForbidden},
	} {
		q, err := http.NewRequestWithContext(t.Context(), c.method, c.url, strings.NewReader("{}"))
		if err != nil {
			t.Fatal(err)
		}
		if c.target != "" {
			q.Header.Set("X-Amz-Target", c.target)
		}
		resp, err := http.DefaultClient.Do(q)
		if err != nil {
			t.Fatal(err)
		}
		resp.Body.Close()
		if resp.StatusCode != c.want {
			t.Errorf("%+v: status %d", c, resp.StatusCode)
		}
	}
	r.in.Close()
	r.end(0)
}
