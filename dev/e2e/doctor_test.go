package e2e

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/s3fence/s3fence/internal/testhelp/faultproxy"
	"github.com/s3fence/s3fence/internal/testhelp/servers"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/internal/testhelp/tier"
)

// A failing store holds the counter that would issue its profile's number. Doctor reports
// the failure once, and explains why the result is not saved.
func TestFailingStoreWithCounter(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		switch r.Method {
		case http.MethodPut:
			w.Header().Set("Etag", `"1"`)
		case http.MethodDelete:
			w.WriteHeader(http.StatusNoContent)
		default:
			w.WriteHeader(http.StatusNotFound)
			fmt.Fprint(w, "<Error><Code>NoSuchKey</Code></Error>")
		}
	}))
	defer s.Close()
	store := &servers.Server{URL: s.URL, AccessKey: "k", SecretKey: "s", Region: "us-east-1"}
	for _, args := range [][]string{{"doctor", "-q", "--quick", "--save", "s3://bucket"}, {"init", "--quick", "s3://bucket"}} {
		var stderr strings.Builder
		cmd := program(t, store, append(args, "--no-proof=false", "--issuer", "s3://bucket/counters")...)
		cmd.Stderr = &stderr
		_ = cmd.Run() // the exit code is checked
		code, said := cmd.ProcessState.ExitCode(), stderr.String()
		if code != 15 || strings.Count(said, "refused: ") != 1 || strings.Count(said, "store not safe") != 1 ||
			!strings.Contains(said, "it fails create-race, ") || !strings.Contains(said, "not saved, since the issuer's counter is in this bucket") {
			t.Errorf("%v: exit code %d, said %s", args, code, said)
		}
		if found := hintsOf(said, "other-store"); len(found) != 1 || !strings.HasSuffix(found[0], " --save s3://bucket") {
			t.Errorf("%v: the hints are %q", args, found)
		}
	}
}

// A store passes, lies, is cut off, and passes again, with a profile saved each time. The
// newest verdict applies, the previous one is kept, and a lost connection yields no
// verdict.
func TestSaveAfterFailure(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	m, d := serverstest.SharedMinIO(t), serverstest.SharedDynalite(t)
	bucket := serverstest.Name(t)
	makeBuckets(t, m, bucket)
	target, err := url.Parse(m.URL)
	if err != nil {
		t.Fatal(err)
	}
	var mode atomic.Value
	var requests atomic.Int64
	mode.Store("honest")
	proxy := httptest.NewUnstartedServer(&httputil.ReverseProxy{
		Rewrite: func(r *httputil.ProxyRequest) {
			r.SetURL(target)
			r.Out.Host = r.In.Host // it is signed
			if requests.Add(1) > 100 && mode.Load() == "cut" {
				panic(http.ErrAbortHandler)
			}
		},
		ModifyResponse: func(r *http.Response) error {
			if mode.Load() == "lying" && r.StatusCode == http.StatusPreconditionFailed {
				r.StatusCode, r.Status = http.StatusOK, ""
				_ = r.Body.Close()
				r.Body, r.ContentLength = http.NoBody, 0
				r.Header.Set("Content-Length", "0")
				r.Header.Set("Etag", `"0123456789abcdef0123456789abcdef"`)
			}
			return nil
		},
	})
	proxy.Config.ReadTimeout = 30 * time.Second // a scope needs a store that drops a stalled body
	proxy.Config.IdleTimeout = -1
	proxy.Start()
	defer proxy.Close()
	env := serverEnv(m, d)
	env["AWS_ENDPOINT_URL_S3"], env["S3FENCE_ISSUER"] = proxy.URL, "dynamodb://"+bucket
	run := func(args ...string) (code int, stdout, stderr string) {
		requests.Store(0)
		return runIn(t, env, args...)
	}
	wants := func(code int, in string, args ...string) {
		t.Helper()
		got, out, errs := run(args...)
		if got != code || !regexp.MustCompile(in).MatchString(out+errs) {
			t.Errorf("%s: exit code %d, want %d and %s\n%s%s", strings.Join(args, " "), got, code, in, out, errs)
		}
	}
	u := "s3://" + bucket
	profile := func() string {
		t.Helper()
		_, out, _ := run("cat", u+"/.s3fence/profile.json")
		return out
	}
	put := []string{"put", "--scope", "s", "--sse", "aws:kms", "-", u + "/out/k"}

	wants(0, "", "init", "--workers", "--scope", "s", u+"/out/")
	wants(0, `: pass `, "doctor", "--quick", "--save", u)
	wants(0, `^created`, put...)

	mode.Store("lying")
	wants(15, `(?s)^[^\n]*: fail: create-race,\s.*FAIL +create-race .*saved as [^\n]*the previous one is kept there: pass, .*refused: store not safe .*; this result is saved and supersedes the run of 20[^\n]*, which passed`,
		"doctor", "--quick", "--save", u)
	wants(15, `^s3fence: refused: store not safe .*; this result is saved and supersedes the run of 20[^\n]*, which passed\n`, "doctor", "-q", "--quick", "--save", u)
	mode.Store("honest")
	wants(15, `its profile says that it fails: create-race`, put...)
	if p := profile(); !strings.Contains(p, `"verdict": "fail"`) || !regexp.MustCompile(`(?s)"previous": \{.*"verdict": "pass"`).MatchString(p) {
		t.Errorf("the profile of the failed run: %s", p)
	}
	before := profile()

	mode.Store("cut")
	wants(1, `(?s)^[^\n]*: no verdict .*\n[0-9]+ properties: .*\n\nVERDICT`, "doctor", "--quick", "--save", u)
	mode.Store("honest")
	if p := profile(); p != before {
		t.Errorf("a lost connection changed the profile: %s", p)
	}

	wants(0, `(?s)^[^\n]*: pass .*the previous one is kept there: fail, `, "doctor", "--save", u)
	wants(0, `^replaced`, put...)
	before = profile()
	mode.Store("cut")
	wants(1, "no verdict", "doctor", "--quick", "--save", u)
	mode.Store("honest")
	if p := profile(); p != before || !strings.Contains(p, `"verdict": "pass"`) {
		t.Errorf("a lost connection changed the profile: %s", p)
	}
	wants(0, `^replaced`, put...)
}

// After Ctrl-C, doctor prints the location that it is cleaning up, and leaves nothing
// there.
func TestInterruptDoctor(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	m := serverstest.SharedMinIO(t)
	makeBuckets(t, m, "interrupt-doctor")
	exit, stdout, stderr := interrupted(t, m,
		// The first upload after those for the time-limited properties.
		faultproxy.Rule{Method: http.MethodPost, Query: "uploads", Nth: 11, Fault: faultproxy.Fault{Kind: faultproxy.HoldAnswer}},
		"", "doctor", "--quick", "s3://interrupt-doctor")
	if exit != 130 {
		t.Errorf("exit code %d", exit)
	}
	for _, want := range []string{
		"s3fence: interrupted: removing what was written under s3://interrupt-doctor/.s3fence/probe-",
		"s3fence: interrupted, the store test did not finish: ",
	} {
		if strings.Count(stderr, want) != 1 {
			t.Errorf("said %q, want %q", stderr, want)
		}
	}
	if !strings.Contains(stdout, `"property":"create-race"`) || !strings.Contains(stdout, `"op":"doctor","url":"s3://interrupt-doctor","outcome":"failed"`) {
		t.Errorf("printed %s", stdout)
	}
	bucket := "interrupt-doctor"
	c := serverstest.S3Client(m)
	objects, err := c.ListObjectsV2(t.Context(), &s3.ListObjectsV2Input{Bucket: &bucket})
	if err != nil || len(objects.Contents) != 1 { // makeBuckets' own
		t.Errorf("%d objects, %v", len(objects.Contents), err)
	}
	uploads, err := c.ListMultipartUploads(t.Context(), &s3.ListMultipartUploadsInput{Bucket: &bucket})
	if err != nil || len(uploads.Uploads) > 0 {
		t.Errorf("%d uploads, %v", len(uploads.Uploads), err)
	}
}
