package e2e

import (
	"encoding/pem"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/s3fence/s3fence/internal/testhelp/servers"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/internal/testhelp/tier"
)

// awsEnv returns settings with these keys, and with nothing of the user who runs the tests.
func awsEnv(key, secret string) map[string]string {
	return map[string]string{
		"AWS_ACCESS_KEY_ID": key, "AWS_SECRET_ACCESS_KEY": secret, "AWS_REGION": "us-east-1", "AWS_CA_BUNDLE": "",
		"AWS_CONFIG_FILE": "nofile", "AWS_SHARED_CREDENTIALS_FILE": "nofile", "AWS_EC2_METADATA_DISABLED": "true",
	}
}

// TestConnectionFlags checks the flags for certificate trust and request signing.
func TestConnectionFlags(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	m, bucket := serverstest.SharedMinIO(t), serverstest.Name(t)
	shareBucket(t, m, bucket)
	env := withTableOf(t, awsEnv(m.AccessKey, m.SecretKey))
	url := "s3://" + bucket + "/k"
	store := proxyTo(t, m.URL)
	var mu sync.Mutex
	var last http.Header // of a request for the object
	var signed bool
	s := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasSuffix(r.URL.Path, "/k") {
			mu.Lock()
			last = r.Header
			signed = r.Header.Get("Authorization") != "" || r.URL.Query().Has("X-Amz-Signature")
			mu.Unlock()
		}
		store.ServeHTTP(w, r)
	}))
	defer s.Close()
	bundle := filepath.Join(t.TempDir(), "ca.pem")
	if err := os.WriteFile(bundle, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: s.Certificate().Raw}), 0o600); err != nil {
		t.Fatal(err)
	}
	run := func(want int, args ...string) (header http.Header, stderr string) {
		t.Helper()
		last = nil
		code, _, stderr := runIn(t, env, append(args, "--no-proof", "--endpoint-url", s.URL)...)
		if code != want {
			t.Errorf("%v: exit code %d, want %d: %s", args, code, want, stderr)
		}
		return last, stderr
	}
	put := []string{
		"put", "--scope", "nightly/report", "--content-disposition", "attachment", "--content-language", "en", "--expires", "Wed, 02 Dec 2026 10:00:00 GMT",
		"--website-redirect", "/there", "-", url,
	}
	sent, stderr := run(1, put...)
	if sent != nil {
		t.Errorf("a request to a server with an unknown certificate: %v", sent)
	}
	followAdvice(t, "trust", stderr)
	for _, trust := range [][]string{{"--ca-bundle", bundle}, {"--no-verify-ssl"}} {
		h, _ := run(0, append(put, trust...)...)
		for k, want := range map[string]string{
			"Content-Disposition": "attachment", "Content-Language": "en", "Expires": "Wed, 02 Dec 2026 10:00:00 GMT", "X-Amz-Website-Redirect-Location": "/there",
		} {
			if got := h.Get(k); got != want {
				t.Errorf("%v: %s %q, want %q", trust, k, got, want)
			}
		}
		if !signed {
			t.Errorf("%v: it is not signed", trust)
		}
	}
	if h, _ := run(1, "stat", url, "--no-verify-ssl", "--no-sign-request"); h == nil || signed {
		t.Errorf("signed all the same: %v", h)
	}
	run(1, "stat", url, "--ca-bundle", bundle+".none")
}

// TestHintsOfCauses: the cures of a store's refusal are printed as hints, and its exit
// code and reason are those of the table in s3store/testdata/causes.md.
func TestHintsOfCauses(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	bucket := serverstest.Name(t)
	shareBucket(t, serverstest.SharedMinIO(t), bucket) // for the token's counter
	env := withTableOf(t, awsEnv("k", "s"))
	folder := folderOf(t, map[string][]byte{"a": {1}, "b": {2}})
	for _, tt := range []struct {
		status             int
		code, message      string
		reason, says, hint string
	}{
		{403, "InvalidAccessKeyId", "x", "access-denied", "does not know the access key (AWS_ACCESS_KEY_ID in the environment)", "check the access key and the secret key, which come from AWS_ACCESS_KEY_ID in the environment"},
		{403, "InvalidObjectState", "x", "rejected", "is archived", "restore s3://" + bucket + "/"},
		{403, "AccountProblem", "x", "access-denied", "the account", "support"},
		{400, "AuthorizationHeaderMalformed", "the region 'us-east-1' is wrong; expecting 'eu-west-3'", "rejected", "is in region eu-west-3, and the request was signed for us-east-1", " --region eu-west-3 "},
	} {
		s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			w.WriteHeader(tt.status)
			if r.Method != http.MethodHead {
				fmt.Fprintf(w, "<Error><Code>%s</Code><Message>%s</Message></Error>", tt.code, tt.message)
			}
		}))
		for _, command := range [][]string{{"put", "--token", tokenOf48, "-"}, {"stat"}, {"put", "-r", "--token", tokenOf48, folder}} {
			code, stdout, stderr := runIn(t, env, append(command, "s3://"+bucket+"/k", "--json", "--no-proof", "--endpoint-url", s.URL)...)
			if code != 1 || !strings.Contains(stdout, `"reason":"`+tt.reason+`"`) || !strings.Contains(stderr, tt.says) || !strings.Contains(stderr, "s3fence: hint: ") || !strings.Contains(stderr, tt.hint) {
				t.Errorf("%s of %s: exit code %d\n%s%s", command[0], tt.code, code, stdout, stderr)
			}
		}
		s.Close()
	}
}

// wrongRegion names the bucket's region only in its message. One in a header would be followed.
func wrongRegion(w http.ResponseWriter, _ *http.Request) {
	w.WriteHeader(http.StatusBadRequest)
	fmt.Fprint(w, "<Error><Code>AuthorizationHeaderMalformed</Code><Message>the region is wrong; expecting 'eu-west-3'</Message></Error>")
}

// TestConnectionHints follows one hint after the other until the store answers.
func TestConnectionHints(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	// It is the client's proxy, so that no host name has to exist.
	store := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !strings.Contains(r.Header.Get("Authorization"), "/eu-west-3/") {
			wrongRegion(w, r)
			return
		}
		fmt.Fprint(w, "<ListBucketResult><Name>bucket</Name><IsTruncated>false</IsTruncated></ListBucketResult>")
	}))
	defer store.Close()
	fails := func(key, region, url string) (stderr string, env []string) {
		t.Helper()
		cmd := program(t, &servers.Server{URL: "http://store.invalid", AccessKey: key, SecretKey: key}, "ls", "--region", region, url)
		cmd.Env = append(cmd.Env, "HTTP_PROXY="+store.URL, "AWS_EC2_METADATA_DISABLED=true", "AWS_CONFIG_FILE=nofile", "AWS_SHARED_CREDENTIALS_FILE=nofile")
		out, err := cmd.CombinedOutput()
		if err == nil {
			t.Fatalf("ls %s succeeded: %s", url, out)
		}
		return string(out), cmd.Env
	}
	stderr, _ := fails("", "us-east-1", "s3://bucket")
	followAdvice(t, "credentials", stderr)
	stderr, env := fails("key", "us-east-1", "s3://bucket")
	if code, _, _ := runHint(t, "bucket-region", stderr, "", env...); code != 0 {
		t.Errorf("in the bucket's region: exit code %d", code)
	}
	stderr, env = fails("key", "eu-west-3", "s3://arn:aws:s3:eu-west-3:123456789012:accesspoint/name/")
	if code, _, _ := runHint(t, "virtual-host", stderr, "", env...); code != 0 {
		t.Errorf("with virtual-hosted addressing: exit code %d", code)
	}
}

// TestFirstContact: whichever command meets a wrong connection setting first gives the hint
// for it, and none blames the store.
func TestFirstContact(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	elsewhere := httptest.NewServer(http.HandlerFunc(wrongRegion))
	defer elsewhere.Close()
	secure := httptest.NewTLSServer(http.NotFoundHandler())
	defer secure.Close()
	store := []string{"stat s3://bucket/k", "doctor --quick s3://bucket", "init --quick --issuer s3://bucket s3://bucket"}
	both := append([]string{"init", "token issue --scope s"}, store...)
	for _, tt := range []struct {
		url, key  string
		commands  []string
		firstHint string
	}{
		{elsewhere.URL, "", both, "to provide AWS credentials"},
		{elsewhere.URL, "key", store, "to use the bucket's Region (eu-west-3)"},
		{secure.URL, "key", both, "to trust a private certificate authority"},
		{strings.Replace(secure.URL, "127.0.0.1", "localhost", 1), "key", both, "check the endpoint"},
		{strings.Replace(secure.URL, "https", "http", 1), "key", store, "start the endpoint with https://"},
	} {
		for _, line := range tt.commands {
			cmd := program(t, &servers.Server{URL: tt.url, AccessKey: tt.key, SecretKey: tt.key}, strings.Fields(line)...)
			cmd.Env = append(cmd.Env, "AWS_ENDPOINT_URL_DYNAMODB="+tt.url, "AWS_EC2_METADATA_DISABLED=true", "AWS_CONFIG_FILE=nofile", "AWS_SHARED_CREDENTIALS_FILE=nofile")
			out, _ := cmd.CombinedOutput()
			_, rest, _ := strings.Cut(string(out), "\n")
			if code := cmd.ProcessState.ExitCode(); code != 1 || !strings.HasPrefix(rest, "s3fence: hint: "+tt.firstHint) {
				t.Errorf("%s at %s: exit code %d, want 1 with one line and then the hint %q:\n%s", line, tt.url, code, tt.firstHint, out)
			}
		}
	}
}

// TestInitInVersionedBucket: init reports which operations leave old versions, and the
// store accepts the rules that remove them.
func TestInitInVersionedBucket(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	m := serverstest.SharedMinIONoKMS(t)
	client := serverstest.S3Client(m)
	env := awsEnv(m.AccessKey, m.SecretKey)
	bucket := serverstest.Name(t)
	if _, err := client.CreateBucket(t.Context(), &s3.CreateBucketInput{Bucket: &bucket}); err != nil {
		t.Fatal(err)
	}
	init := func() string {
		code, _, stderr := runIn(t, env, "init", "--no-proof", "--scope", "s", "--exclusive", "s3://"+bucket+"/out/", "--issuer", "s3://"+bucket+"/team", "--endpoint-url", m.URL)
		if code != 0 {
			t.Fatalf("exit code %d: %s", code, stderr)
		}
		return stderr
	}
	if stderr := init(); strings.Contains(stderr, "versions") {
		t.Errorf("of a bucket that keeps none: %s", stderr)
	}
	if _, err := client.PutBucketVersioning(t.Context(), &s3.PutBucketVersioningInput{
		Bucket: &bucket, VersioningConfiguration: &types.VersioningConfiguration{Status: types.BucketVersioningStatusEnabled},
	}); err != nil {
		t.Fatal(err)
	}
	if stderr := init(); !strings.Contains(stderr, "note: s3://"+bucket+" keeps versions: each token, and each heartbeat of a lease whose holder may not delete versions, leaves one; s3fence policy --lifecycle") {
		t.Errorf("%s", stderr)
	}
}

// TestTwoNamesOfAStore: proving a store under a second name keeps the first name working.
func TestTwoNamesOfAStore(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	m := serverstest.SharedMinIONoKMS(t)
	env := awsEnv(m.AccessKey, m.SecretKey)
	bucket := serverstest.Name(t)
	if _, err := serverstest.S3Client(m).CreateBucket(t.Context(), &s3.CreateBucketInput{Bucket: &bucket}); err != nil {
		t.Fatal(err)
	}
	names := []string{m.URL, strings.Replace(m.URL, "127.0.0.1", "localhost", 1)}
	at := func(url string, want int, args ...string) {
		t.Helper()
		args = append(args, "--quick", "--issuer", "s3://"+bucket+"/team", "--endpoint-url", url, "s3://"+bucket)
		if code, _, stderr := runIn(t, env, args...); code != want {
			t.Fatalf("%s: exit code %d: %s", url, code, stderr)
		}
	}
	at(names[0], 0, "init")
	at(names[1], 15, "init") // it may be a replica
	at(names[1], 0, "doctor", "--save")
	at(names[1], 0, "init")
	for _, url := range names {
		at(url, 0, "init")
	}
}
