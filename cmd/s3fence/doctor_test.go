package main

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/site"
	"github.com/s3fence/s3fence/internal/storetest/probe"
	"github.com/s3fence/s3fence/localstack"
	"github.com/s3fence/s3fence/s3store"
)

// Only S3's own hosts are recognised, because anyone can rent a host under amazonaws.com.
func TestEndpointHost(t *testing.T) {
	for endpoint, own := range map[string]bool{
		"https://s3.amazonaws.com":                                                           true,
		"https://bucket.s3.amazonaws.com":                                                    true,
		"https://S3.EU-central-1.amazonaws.com:443":                                          true,
		"https://my.bucket.s3.us-gov-west-1.amazonaws.com":                                   true,
		"https://s3-eu-west-1.amazonaws.com":                                                 true,
		"https://s3-external-1.amazonaws.com":                                                true,
		"https://s3-fips.us-east-1.amazonaws.com":                                            true,
		"https://s3-fips-us-gov-west-1.amazonaws.com":                                        true,
		"https://s3.dualstack.ap-southeast-2.amazonaws.com":                                  true,
		"https://s3-fips.dualstack.us-east-2.amazonaws.com":                                  true,
		"https://s3-accelerate.amazonaws.com":                                                true,
		"https://bucket.s3-accelerate.dualstack.amazonaws.com":                               true,
		"https://reports-111122223333.s3-accesspoint.us-east-1.amazonaws.com":                true,
		"https://reports-111122223333.s3-accesspoint-fips.dualstack.us-east-1.amazonaws.com": true,
		"https://vpce-1a2b3c4d-5e6f.s3.us-east-1.vpce.amazonaws.com":                         true,
		"https://bucket.vpce-1a2b3c4d-5e6f.s3.us-east-1.vpce.amazonaws.com":                  true,
		"https://accesspoint.vpce-1a2b3c4d-5e6f-us-east-1a.s3.us-east-1.vpce.amazonaws.com":  true,
		"https://s3.cn-north-1.amazonaws.com.cn":                                             true,
		"https://bucket.s3.cn-northwest-1.amazonaws.com.cn":                                  true,

		"http://ec2-54-1-2-3.compute-1.amazonaws.com:9000":                     false,
		"http://ec2-54-1-2-3.eu-west-1.compute.amazonaws.com:9000":             false,
		"http://my-minio-123.us-east-1.elb.amazonaws.com":                      false,
		"http://s3-minio-123.us-east-1.elb.amazonaws.com":                      false,
		"http://s3-us-east-1.us-east-1.elb.amazonaws.com":                      false,
		"http://s3-123.elb.us-east-1.amazonaws.com":                            false,
		"http://minio-123.cn-north-1.elb.amazonaws.com.cn":                     false,
		"https://abc.execute-api.us-east-1.amazonaws.com":                      false,
		"http://bucket.s3-website-us-east-1.amazonaws.com":                     false,
		"https://s3express-use1-az4.us-east-1.amazonaws.com":                   false,
		"https://b--use1-az4--x-s3.s3express-use1-az4.us-east-1.amazonaws.com": false,
		"https://vpce-1a2b.vpce-svc-3c4d.us-east-1.vpce.amazonaws.com":         false,
		"https://s3.us-east-1.amazonaws.com.example.org":                       false,
		"https://s3.us-east-1xamazonaws.com":                                   false,
		"https://mys3.us-east-1.amazonaws.com":                                 false,
		"http://127.0.0.1:9000":                                                false,
	} {
		got, err := s3store.EndpointName(endpoint)
		if err != nil || (got == site.AWS) != own {
			t.Errorf("%s: %q, %v", endpoint, got, err)
		}
	}
}

// Doctor reports which verdict the new one replaces.
func TestDoctorPrevious(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "store")
	doctor := func(args ...string) string {
		t.Helper()
		var stdout, stderr strings.Builder
		a := newApp(nil, &stdout, &stderr, nil)
		if code := a.main(t.Context(), append([]string{"doctor", "--local", dir, "--quick", "--save", "s3://demo"}, args...)); code != 0 {
			t.Fatalf("exit code %d: %s", code, &stderr)
		}
		return stdout.String()
	}
	const saved = "\nsaved as s3://demo/.s3fence/profile.json"
	if out := doctor(); !strings.HasSuffix(out, saved+"\n") {
		t.Errorf("the first: %s", out)
	}
	l, err := localstack.Open(dir, nil)
	if err != nil {
		t.Fatal(err)
	}
	tok, err := l.Issue(t.Context(), engine.ProfileScope)
	if err != nil {
		t.Fatal(err)
	}
	failed := engine.Profile{
		Endpoint: site.Local, Bucket: "demo", Failed: []string{"create-race"}, Probe: probe.Version, Quick: true,
		Proven: time.Date(2026, 12, 2, 3, 4, 5, 0, time.UTC),
	}
	if _, err := engine.New(front.Unseal(l.Store("demo")), nil).SaveProfile(t.Context(), tok, "", failed); err != nil {
		t.Fatal(err)
	}
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
	if out := doctor(); !strings.HasSuffix(out, saved+"; this verdict applies from now on, and the previous one is kept there: fail, proven 2026-12-02T03:04:05Z\n") {
		t.Errorf("after one that failed: %s", out)
	}
	want := `"saved":"s3://demo/.s3fence/profile.json","previous":{"verdict":"fail","failed":["create-race"],"quick":true,"proven":"2026-12-02T03:04:05Z"},"ms":`
	if out := doctor("--json"); !strings.Contains(out, want) {
		t.Errorf("and once more: %s", out)
	}
}
