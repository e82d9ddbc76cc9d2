package e2e

import (
	"crypto/tls"
	"encoding/pem"
	"io"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/s3fence/s3fence/internal/testhelp/servers"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/internal/testhelp/tier"
)

// Over TLS, MinIO refuses more than 16 MiB in one request if its checksum is in a trailer.
func TestLargeRequestsOverTLS(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	m := serverstest.MinIO(t, &servers.MinIOOptions{TLS: true})
	if _, err := serverstest.S3Client(m).CreateBucket(t.Context(), &s3.CreateBucketInput{Bucket: new("tls")}, func(o *s3.Options) {
		o.HTTPClient = awshttp.NewBuildableClient().WithTransportOptions(func(tr *http.Transport) { tr.TLSClientConfig.InsecureSkipVerify = true })
	}); err != nil {
		t.Fatal(err)
	}
	succeeds(t, m, "init", "--ca-bundle", m.Roots, "--scope", "s3://tls/")
	body := strings.Repeat("0123456", 5<<20)
	file := filepath.Join(folderOf(t, map[string][]byte{"file": []byte(body)}), "file")
	for key, partSize := range map[string]string{"in-parts": "17MiB", "in-one": "32MiB"} {
		succeeds(t, m, "put", "--ca-bundle", m.Roots, "--scope", "s3://tls/", "--part-size", partSize, file, "s3://tls/"+key)
		if got := succeeds(t, m, "cat", "--ca-bundle", m.Roots, "s3://tls/"+key); got != body {
			t.Errorf("%s: %d other bytes", key, len(got))
		}
	}
}

// The command reaches a server that prefers HTTP/2, however it comes to trust it.
func TestServerThatPrefersHTTP2(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	s := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("X-Amz-Target") != "" {
			w.WriteHeader(http.StatusBadRequest)
			io.WriteString(w, `{"__type":"AccessDeniedException","message":"DynamoDB over `+r.Proto+`"}`)
			return
		}
		w.Header().Set("ETag", `"e"`)
		io.WriteString(w, r.Proto)
	}))
	s.EnableHTTP2, s.TLS = true, &tls.Config{NextProtos: []string{"h2", "http/1.1"}}
	s.StartTLS()
	defer s.Close()
	roots := filepath.Join(folderOf(t, map[string][]byte{"roots": pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: s.Certificate().Raw})}), "roots")
	ways := [][]string{{"", "--ca-bundle", roots}, {"", "--no-verify-ssl"}, {"AWS_CA_BUNDLE=" + roots}, {"AWS_DEFAULTS_MODE=standard", "--no-verify-ssl"}}
	if runtime.GOOS == "linux" { // elsewhere the system's roots are not in a file
		ways = append(ways, []string{"SSL_CERT_FILE=" + roots})
	}
	for _, trust := range ways {
		for want, args := range map[string][]string{"HTTP/1.1": {"cat", "s3://bucket/k"}, "DynamoDB over HTTP/1.1": {"token", "issue", "--scope", "s"}} {
			cmd := program(t, &servers.Server{URL: s.URL, AccessKey: "A", SecretKey: "B", Region: "us-east-1"}, append(args, trust[1:]...)...)
			cmd.Env = append(cmd.Env, "AWS_CA_BUNDLE=", trust[0])
			if out, err := cmd.CombinedOutput(); !strings.Contains(string(out), want) || args[0] == "cat" && err != nil {
				t.Errorf("%q with %q: %v: %s", args, trust, err, out)
			}
		}
	}
}
