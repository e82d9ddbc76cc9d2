//go:build unix

package e2e

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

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
	r := begin(t, nil, []string{"S3FENCE_LOCAL=" + t.TempDir(), "AWS_ENDPOINT_URL=" + services.URL, "AWS_EC2_METADATA_DISABLED=true", clientVariable + "=1"},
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
