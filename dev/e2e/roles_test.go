package e2e

import (
	"maps"
	"net/http"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/rogpeppe/go-internal/testscript"

	"github.com/s3fence/s3fence/internal/testhelp/installed"
	"github.com/s3fence/s3fence/internal/testhelp/loopback"
	"github.com/s3fence/s3fence/internal/testhelp/policytest"
	"github.com/s3fence/s3fence/internal/testhelp/proven"
	"github.com/s3fence/s3fence/internal/testhelp/servers"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/internal/testhelp/tier"
)

// roleScripts are the arguments that print the policies for each script. It runs in the bucket roles-NAME.
var roleScripts = map[string]string{
	"shared":    "s3://roles-shared/reports/ --scope job --issuer s3://roles-shared",
	"exclusive": "--exclusive s3://roles-exclusive/reports/ --scope job --issuer s3://roles-exclusive",
	"numbered":  "--exclusive s3://roles-numbered/reports/ --scope job --numbered",
	"url":       "--scope s3://roles-url/reports/",
}

// TestRoles runs the commands as users who have only a printed policy. MinIO enforces its dialect,
// and each request is also held to the policy for AWS. No request may be denied, even if its command
// goes on without it. In a script, as ROLE changes the user, and plain KEY writes an object without s3fence.
func TestRoles(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	m := serverstest.SharedMinIO(t)
	for name, args := range roleScripts {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			bucket := "roles-" + name
			if _, err := serverstest.S3Client(m).CreateBucket(t.Context(), &s3.CreateBucketInput{Bucket: &bucket}); err != nil {
				t.Fatal(err)
			}
			serverstest.KeepVersions(t, m, bucket)
			onAWS := map[string]*policytest.Policy{}
			for _, role := range []string{"reader", "writer", "monitor", "admin"} {
				printed := func(dialect string) []byte {
					code, out, _ := runIn(t, nil, append(strings.Fields("policy -q "+args), "--role", role, "--for", dialect)...)
					if code != 0 {
						t.Fatalf("exit code %d", code)
					}
					return []byte(out)
				}
				addUser(t, m, bucket+"-"+role, printed("minio"))
				var err error
				if onAWS[bucket+"-"+role], err = policytest.Parse(printed("aws")); err != nil {
					t.Fatal(err)
				}
			}
			front := serverstest.At(m, watchDenials(t, m, onAWS))
			proven.At(t, m, bucket, front.URL)
			env := serverEnv(front, m)
			maps.Copy(env, map[string]string{"B": "s3://" + bucket, "AWS_ACCESS_KEY_ID": "nobody"})
			p := scriptParams(env)
			p.Files = []string{"testdata/roles/" + name + ".txtar"}
			p.Cmds["as"] = func(ts *testscript.TestScript, _ bool, args []string) {
				ts.Setenv("AWS_ACCESS_KEY_ID", bucket+"-"+args[0])
			}
			p.Cmds["plain"] = func(ts *testscript.TestScript, _ bool, args []string) {
				_, err := serverstest.S3Client(m).PutObject(t.Context(), &s3.PutObjectInput{Bucket: &bucket, Key: &args[0], Body: strings.NewReader("x")})
				ts.Check(err)
			}
			testscript.Run(t, p)
		})
	}
}

// The scripts of TestRoles run every command that sends requests.
func TestRolesRunEveryCommand(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	var scripts string
	for name := range roleScripts {
		scripts += readDocs(t, "dev/e2e/testdata/roles/"+name+".txtar")
	}
	var check func(path ...string)
	check = func(path ...string) {
		_, help, _ := runIn(t, nil, append([]string{"help"}, path...)...)
		help, _, _ = strings.Cut(help, "\nFlags:")
		for _, m := range regexp.MustCompile(`(?m)^  ([a-z]+) +[A-Z][a-z]`).FindAllStringSubmatch(help, -1) {
			if slices.Contains([]string{"completion", "help", "man", "policy", "version"}, m[1]) {
				continue
			}
			sub := slices.Concat(path, m[1:])
			if command := strings.Join(sub, " "); !strings.Contains(scripts, "s3fence "+command) {
				t.Errorf("no script runs %s", command)
			}
			if len(path) == 0 {
				check(sub...)
			}
		}
	}
	check()
}

// addUser creates a user of MinIO with a policy, as docs/reference/policy.md does. It has the root's secret key.
func addUser(t *testing.T, m *servers.Server, name string, policy []byte) {
	t.Helper()
	file := filepath.Join(t.TempDir(), "policy.json")
	if err := os.WriteFile(file, policy, 0o600); err != nil {
		t.Fatal(err)
	}
	runMC(t, m, "admin", "user", "add", "minio", name, m.SecretKey)
	runMC(t, m, "admin", "policy", "create", "minio", name, file)
	runMC(t, m, "admin", "policy", "attach", "minio", name, "--user", name)
}

// runMC runs MinIO's client, in which m has the alias minio.
func runMC(t *testing.T, m *servers.Server, args ...string) {
	t.Helper()
	mc := installed.Client(t, "mc")
	dir := t.TempDir()
	alias := url.URL{Scheme: "http", User: url.UserPassword(m.AccessKey, m.SecretKey), Host: strings.TrimPrefix(m.URL, "http://")}
	cmd := exec.CommandContext(t.Context(), mc, append([]string{"--config-dir", dir}, args...)...)
	cmd.Env = []string{"MC_HOST_minio=" + alias.String(), "MC_UPDATE=off", "HOME=" + dir}
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("mc %s: %v\n%s", args[:3], err, out)
	}
}

// watchDenials returns an endpoint for m that fails the test if m denies a request, or if the
// policy of its access key does.
func watchDenials(t *testing.T, m *servers.Server, policies map[string]*policytest.Policy) string {
	to, err := url.Parse(m.URL)
	if err != nil {
		t.Fatal(err)
	}
	// A probe tries what must be denied, and a lease's holder tries to remove its heartbeats. The
	// check of a store tries to remove its objects, and a monitor tries to write them.
	expected := func(r *http.Request) bool {
		monitors := strings.Contains(r.Header.Get("Authorization"), "-monitor/")
		return monitors && r.Method == http.MethodPut && strings.Contains(r.URL.Path, "/.s3fence/staging/check/") ||
			strings.Contains(r.URL.Path, "/.s3fence/probe-") || strings.Contains(r.URL.Path, "/s3fence-prove-") ||
			r.Method == http.MethodDelete && strings.Contains(r.URL.Path, "/.s3fence/staging/check/") ||
			r.Method == http.MethodDelete && r.URL.Query().Has("versionId") && strings.Contains(r.URL.Path, "/.s3fence/counters/")
	}
	through := httputil.NewSingleHostReverseProxy(to)
	through.ErrorHandler = func(w http.ResponseWriter, _ *http.Request, _ error) { w.WriteHeader(http.StatusBadGateway) } // a cancelled request
	through.ModifyResponse = func(resp *http.Response) error {
		if resp.StatusCode == http.StatusForbidden && !expected(resp.Request) {
			t.Errorf("MinIO denies %s %s", resp.Request.Method, resp.Request.URL.Path)
		}
		return nil
	}
	user := regexp.MustCompile(`roles-\w+-\w+`)
	front := loopback.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		q := r.URL.Query()
		who := user.FindString(r.Header.Get("Authorization") + q.Get("X-Amz-Credential"))
		for _, asked := range policytest.Requests(r) {
			if q.Has("prefix") {
				asked.Context = map[string][]string{"s3:prefix": q["prefix"]}
			}
			if policies[who] == nil {
				t.Errorf("%s %s comes from no role", r.Method, r.URL.Path)
			} else if d, sid := policytest.Decide(asked, policies[who]); d != policytest.Allowed && (!expected(r) || strings.HasSuffix(who, "-admin")) {
				t.Errorf("on AWS, %s of %s %v is %s for %s (%s)", asked.Action, asked.Resource, asked.Context, d, who, sid)
			}
		}
		through.ServeHTTP(w, r)
	}))
	t.Cleanup(front.Close)
	return front.URL
}
