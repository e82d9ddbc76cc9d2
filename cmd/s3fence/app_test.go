package main

import (
	"context"
	"io"
	"net/http"
	"strings"
	"sync"
	"testing"

	"github.com/s3fence/s3fence/cmd/s3fence/internal/console"
	_ "github.com/s3fence/s3fence/internal/testhelp/keepalive"
	"github.com/s3fence/s3fence/internal/testhelp/loopback"
)

func TestPrintable(t *testing.T) {
	for _, tt := range []struct{ in, want string }{
		{"plain key/ü 漢字", "plain key/ü 漢字"},
		{`back\slash`, `back\slash`},
		{"a\nb\tc\rd", `a\nb\tc\rd`},
		{"\x1b[2J\a\x7f", `\x1b[2J\a\x7f`},
		{"\u202egnp.exe", `\u202egnp.exe`},
		{"\u009b31m", `\u009b31m`},
		{"not \xff UTF-8", `not \xff UTF-8`},
		{"it's", "it's"},
		{"it's\n", `it's\n`},
	} {
		if got := console.Printable(tt.in); got != tt.want {
			t.Errorf("%q: %s, want %s", tt.in, got, tt.want)
		}
	}
}

// Case 28: the requester-pays and expected-owner settings must reach every request,
// including HEAD.
func TestRequestPayer(t *testing.T) {
	var mu sync.Mutex
	var without, all []string
	ctx, enough := context.WithCancel(t.Context())
	atMost := -1 // the number of requests, unless negative
	store := new(memoryS3).clone()
	s := loopback.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		mu.Lock()
		defer mu.Unlock()
		if strings.HasPrefix(r.URL.Path, "/minio/") { // a health check is no request to S3
			w.WriteHeader(http.StatusNotFound)
			return
		}
		what := r.Method + " " + r.URL.String()
		all = append(all, what)
		if atMost >= 0 && len(all) >= atMost {
			enough()
		}
		if r.Header.Get("X-Amz-Request-Payer") != "requester" || r.Header.Get("X-Amz-Expected-Bucket-Owner") != "123456789012" {
			without = append(without, what)
		}
		body, err := io.ReadAll(r.Body)
		if err != nil && ctx.Err() == nil {
			t.Error(err)
		}
		store.serve(w, r, body)
	}))
	defer s.Close()
	env := map[string]string{"S3FENCE_NO_PROOF": "1"}
	for k, v := range map[string]string{
		"AWS_ACCESS_KEY_ID": "k", "AWS_SECRET_ACCESS_KEY": "s", "AWS_REGION": "us-east-1",
		"AWS_CONFIG_FILE": "nofile", "AWS_SHARED_CREDENTIALS_FILE": "nofile", "AWS_EC2_METADATA_DISABLED": "true",
		"AWS_ENDPOINT_URL": s.URL,
	} {
		t.Setenv(k, v)
	}
	run := func(args ...string) int {
		var stderr strings.Builder
		a := newApp(strings.NewReader("x"), io.Discard, &stderr, func(k string) string { return env[k] })
		code := a.main(ctx, append(args, "--endpoint-url", s.URL, "--request-payer", "requester", "--expected-bucket-owner", "123456789012"))
		t.Logf("%v: %d %s", args, code, &stderr)
		return code
	}
	for _, line := range []string{
		"put --scope s3://bucket/out/ - s3://bucket/out/k", "stat s3://bucket/out/k", "cat s3://bucket/out/k", "ls s3://bucket/out/k",
		"adopt -r --scope s3://bucket/out/ s3://bucket/out/k", "rm -r --scope s3://bucket/out/ s3://bucket/out/k",
	} {
		if code := run(strings.Fields(line)...); code != 0 {
			t.Errorf("%s: exit code %d", line, code)
		}
	}
	mu.Lock()
	before := len(all)
	atMost = before + 40 // doctor would run for a long time
	mu.Unlock()
	run("doctor", "--quick", "s3://bucket") // it also sends requests that bypass our store
	mu.Lock()
	defer mu.Unlock()
	if len(without) > 0 || before < 10 || len(all) < atMost {
		t.Errorf("of %d requests, %d before doctor, these lack the header: %v", len(all), before, without)
	}
	env["S3FENCE_LOCAL"] = t.TempDir()
	a := newApp(nil, io.Discard, io.Discard, func(k string) string { return env[k] })
	for _, owner := range []string{"me", "12345678901", "arn:aws:iam::123456789012:root"} {
		if code := a.main(context.Background(), []string{"ls", "s3://bucket", "--expected-bucket-owner", owner}); code != 2 {
			t.Errorf("owner %s: exit code %d", owner, code)
		}
	}
	if code := a.main(context.Background(), []string{"ls", "s3://bucket", "--request-payer", "owner"}); code != 2 {
		t.Errorf("an unknown payer: exit code %d, want 2", code)
	}
}
