//go:build unix

package e2e

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/s3fence/s3fence/internal/testhelp/installed"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/internal/testhelp/tier"
)

// Through run, a request without a signature gets what the store gives to everybody, and no more.
func TestUnsignedReads(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	u := aNewUser(t)
	public := u.bucket + "-public"
	makeBuckets(t, u.minio, public)
	c := serverstest.S3Client(u.minio)
	for _, bucket := range []string{public, u.bucket} {
		if _, err := c.PutObject(t.Context(), &s3.PutObjectInput{Bucket: &bucket, Key: new("in/a"), Body: strings.NewReader("input")}); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := c.PutBucketPolicy(t.Context(), &s3.PutBucketPolicyInput{Bucket: &public, Policy: new(fmt.Sprintf(
		`{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Principal":"*","Action":"s3:*","Resource":["arn:aws:s3:::%s","arn:aws:s3:::%[1]s/*"]}]}`, public,
	))}); err != nil {
		t.Fatal(err)
	}
	for _, tt := range []struct {
		flags  []string
		served bool
	}{{nil, true}, {[]string{"--only-s3"}, false}, {[]string{"--only-s3", "--read-bucket", "s3://" + public}, true}} {
		args := append([]string{"run", u.url + "out/", "--no-proof", "--take-over"}, tt.flags...)
		job := u.begin(t, append(args, "--", "sh", "-c", `echo "$S3FENCE_ENDPOINT"; exec sleep 600`)...)
		endpoint, err := job.out.ReadString('\n')
		if err != nil {
			t.Fatal(err, job.logged())
		}
		wants := func(status int, text, method, path string, header ...string) {
			t.Helper()
			r, _ := http.NewRequestWithContext(t.Context(), method, strings.TrimSpace(endpoint)+"/"+path, nil)
			if len(header) > 0 {
				r.Header.Set(header[0], header[1])
				r.Host = r.Header.Get("Host")
			}
			resp, err := http.DefaultClient.Do(r)
			if err != nil {
				t.Fatal(err)
			}
			defer resp.Body.Close()
			if body, _ := io.ReadAll(resp.Body); resp.StatusCode != status || !strings.Contains(string(body), text) {
				t.Errorf("%v: %s /%s %v: %d %s", tt.flags, method, path, header, resp.StatusCode, body)
			}
		}
		if tt.served {
			wants(200, "input", "GET", public+"/in/a")
			wants(206, "np", "GET", public+"/in/a", "Range", "bytes=1-2")
			wants(200, "", "HEAD", public+"/in/a")
			wants(200, "<Key>in/a</Key>", "GET", public+"?list-type=2")
			wants(200, "<Prefix>in/</Prefix>", "GET", public+"?delimiter=/")
			wants(404, "NoSuchKey", "GET", public+"/in/b")
			wants(403, "not signed", "GET", public+"?uploads")
		} else {
			wants(404, "does not serve the bucket", "GET", public+"/in/a")
		}
		wants(403, "browser", "GET", public+"/in/a", "Origin", "http://page.invalid")
		wants(403, "host", "GET", public+"/in/a", "Host", "page.invalid")
		wants(403, "not signed", "PUT", public+"/in/b")
		wants(403, "not signed", "DELETE", u.bucket+"/out/a")
		for _, path := range []string{"/in/a", "/in/b?tagging", "/in/a?acl", "?list-type=2", "", "?versions", "?uploads", "/out/a?uploadId=1", "?policy"} {
			wants(403, "AccessDenied", "GET", u.bucket+path)
		}
		wants(403, "not signed", "GET", "")
		if err := job.Process.Signal(os.Interrupt); err != nil {
			t.Fatal(err)
		}
		job.endsWith()
	}
}

// The CRT client of the AWS CLI speaks TLS to the plain port. run says so once, and its cure works.
func TestTLSOnPlainPort(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	aws := installed.Client(t, "aws")
	dir := t.TempDir()
	config := filepath.Join(dir, "config")
	env := map[string]string{"S3FENCE_LOCAL": filepath.Join(dir, "store"), "AWS_CONFIG_FILE": config, "AWS_REGION": "us-east-1", "AWS_MAX_ATTEMPTS": "1"}
	for _, tt := range []struct {
		client         string
		code, warnings int
	}{{"crt", 1, 1}, {"classic", 0, 0}} {
		text := "[default]\ns3 =\n  target_bandwidth = 1MB/s\n  preferred_transfer_client = " + tt.client + "\n"
		if err := os.WriteFile(config, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		code, _, said := runIn(t, env, "run", "s3://demo/out/", "--", aws, "s3", "cp", config, "s3://demo/out/a")
		if code != tt.code || strings.Count(said, "set preferred_transfer_client to classic") != tt.warnings {
			t.Errorf("%s: exit code %d", tt.client, code)
		}
	}
}
