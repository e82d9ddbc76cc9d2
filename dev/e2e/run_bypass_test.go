//go:build unix

package e2e

import (
	"bytes"
	"errors"
	"io"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/s3fence/s3fence/internal/testhelp/likeaws"
	"github.com/s3fence/s3fence/internal/testhelp/tier"
)

// A run names what its job has written without s3fence, and nothing else.
func TestRunNamesBypassedObjects(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	u := aNewUser(t)
	u = u.with("S3FENCE_NO_PROOF", "1", "JOB", "env "+clientVariable+"=1 "+testClient(t), "OUT", u.url+"out")
	u = u.with("AROUND", "env AWS_ENDPOINT_URL_S3="+u.minio.URL+" "+u.env["JOB"])
	run := func(u user, code int, says, script string, flags ...string) string {
		t.Helper()
		return u.run(t, code, says, append(append([]string{"run", u.url + "out/"}, flags...), "--", "sh", "-ec", script)...)
	}
	const named = "s3fence: written without s3fence: "

	// An object from just before the first use, and then one that another scope's job has written.
	u.run(t, 0, "^$", "run", "-q", u.url+"other/", "--", "sh", "-c", "$AROUND put $OUT/before x")
	run(u, 21, "^"+named+u.url+"out/data\ns3fence: 1 object written", "$JOB put $OUT/_SUCCESS x; echo x | s3fence put -q - $OUT/own; $AROUND put $OUT/data x", "-q", "--require-guarded")
	run(u, 0, "^s3fence: 0 writes through the gateway, 0 refused, 0 reads\ns3fence: commands after .* are outside the run.*\n$", "true")
	if said := run(u, 21, "another endpoint", "$AROUND put $OUT/direct x"); strings.Contains(said, "outside the run") {
		t.Errorf("the cause is the endpoint, but it says:\n%s", said)
	}
	run(u, 21, "another endpoint.*\n.*outside the run", "true", "--require-guarded")
	run(u, 3, named+u.url+"out/failed\n.*warning: 1 object written without s3fence", "$AROUND put $OUT/failed x; exit 3")
	run(u, 21, `"reason":"failed".*"bypassed":1,"bypassed_urls":\["`+u.url+`out/data"\]}`, "$AROUND put $OUT/data y", "--json")
	run(u, 0, "^$", "$AROUND put $OUT/marker/ ''", "-q")
	run(u, 0, "^$", "$AROUND put $OUT/unchecked x", "-q", "--check-bypass=false")

	// A run that joins an owner does not answer for the earlier objects of that owner.
	token := strings.TrimSpace(run(u, 0, "", "echo $S3FENCE_TOKEN; $AROUND put $OUT/earlier x", "-q", "--check-bypass=false"))
	run(u, 0, "^$", "true", "-q", "--token", token)

	// An exclusive scope is checked under its name too.
	byName := u.with("S3FENCE_ISSUER", "s3://"+u.bucket)
	byName.run(t, 0, "", "init", "--scope", "own", "--exclusive", u.url+"own/")
	byName.run(t, 21, named, "run", "--scope", "own", "--", "sh", "-c", "$AROUND put "+u.url+"own/k x")

	// The complete check also follows a signal that the job has handled.
	const warmEnd = `trap 'told=1' TERM; kill -TERM $PPID; until [ "$told" ]; do sleep 0.05; done; `
	run(u, 0, "^$", warmEnd, "-q", "--check-bypass", "--single-child")
	run(u, 21, named+u.url+"out/late\n", warmEnd+"$AROUND put $OUT/late x", "-q", "--check-bypass", "--single-child")

	// The scope owns the name of its folder too.
	run(u, 21, named+u.url+"out\n", "$AROUND put $OUT x", "-q", "--check-bypass")
	const hidden = "s3fence: the check .* is incomplete: the listing of .*\n$"
	run(u, 1, "^"+hidden, "true", "-q")
	run(u, 21, "^"+named+u.url+"out\ns3fence: the check .* is incomplete", "$AROUND put $OUT y", "-q")
}

// AWS lists whole seconds. A job's first write is found there too, and no later run is blamed for it.
func TestBypassInTheFirstSecond(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	u := aNewUser(t).with("S3FENCE_NO_PROOF", "1")
	fraction := regexp.MustCompile(`\.\d{3}Z</LastModified>`)
	proxy := proxyTo(t, u.minio.URL)
	proxy.ModifyResponse = func(r *http.Response) error {
		if !r.Request.URL.Query().Has("list-type") {
			return nil
		}
		defer r.Body.Close()
		listing, err := io.ReadAll(r.Body)
		r.Body = io.NopCloser(bytes.NewReader(fraction.ReplaceAll(listing, []byte(".000Z</LastModified>"))))
		return err
	}
	u = u.with("AWS_ENDPOINT_URL", listenWith(t, proxy))
	bypass := []string{"env", clientVariable + "=1", "AWS_ENDPOINT_URL_S3=" + u.minio.URL, testClient(t), "put", u.url + "out/k"}
	for _, content := range []string{"first", "second"} {
		u.run(t, 21, "written without s3fence: "+u.url+"out/k", slices.Concat([]string{"run", u.url + "out/", "--"}, bypass, []string{content})...)
		u.run(t, 0, "^$", "run", "-q", u.url+"out/", "--", "true")
	}
}

// AWS dates an error before the successes that precede it. A run is not blamed for the objects of the owner before it.
func TestErrorsWithEarlyDates(t *testing.T) {
	t.Parallel()
	u := aNewUser(t).with("S3FENCE_NO_PROOF", "1")
	u = u.with("AWS_ENDPOINT_URL", likeaws.Proxy(t, u.minio.URL))
	put := []string{"put", "-q", "--scope", u.url + "out/", "../../LICENSE", u.url + "out/k"}
	u.run(t, 0, "^$", put...)
	u.run(t, 0, "^$", "run", "-q", u.url+"out/", "--", "true")
	u.run(t, 0, "^$", put...)
	token := strings.TrimSpace(u.run(t, 0, "", "token", "issue", "-q", "--scope", u.url+"out/"))
	u.run(t, 0, "^$", "run", "-q", "--token", token, "--", "true")
}

// A role that may not list the prefix is refused, unless the check is off. Another error of the check is a warning.
func TestBypassCheckWithoutListings(t *testing.T) {
	t.Parallel()
	u := aNewUser(t).with("S3FENCE_NO_PROOF", "1")
	out := u.url + "out/"
	lists := func(r *http.Request) bool { return r.URL.Query().Get("prefix") == "out/" }
	u.run(t, 0, "", "run", out, "--", "true")

	blind := u.behind(t, lists)
	const refusal = "the role must be allowed to list s3://.*/out/, unless the check"
	blind.run(t, 1, "^s3fence: "+refusal+".*\n.*hint: .*s3fence policy.*\n$", "run", out, "--take-over", "--", "echo", "begun")
	block := []string{"serve", "--attached", "--json", "--lease", "--listen=127.0.0.1:0", "--scope", out}
	if said := begin(t, nil, blind.environ(), block...).end(1); !regexp.MustCompile(refusal).MatchString(said) {
		t.Errorf("a Python block gets %s", said)
	}
	blind.run(t, 0, `"token":2`, "run", out, "--json", "--check-bypass=false", "--", "true")
	blind.run(t, 0, `"token":3`, "run", out, "--json", "--guard-s3=false", "--", "true")

	// A run that joins an owner is refused too, and so is one in a named scope.
	token := strings.TrimSpace(u.run(t, 0, "", "token", "issue", "-q", "--scope", out))
	blind.run(t, 1, refusal, "run", "--token", token, "--", "true")
	byName := u.with("S3FENCE_ISSUER", "s3://"+u.bucket)
	byName.run(t, 0, "", "init", "--scope", "two", "--exclusive", u.url+"a/", "--exclusive", u.url+"b/")
	byName.behind(t, func(r *http.Request) bool { return r.URL.Query().Get("prefix") == "b/" }).
		run(t, 1, "must be allowed to list "+u.url+"b/", "run", "--scope", "two", "--", "true")

	// The role loses the permission while the job runs.
	begun := filepath.Join(t.TempDir(), "begun")
	demoted := u.behind(t, func(r *http.Request) bool {
		_, err := os.Stat(begun)
		return err == nil && lists(r)
	})
	demoted.run(t, 1, "the check for writes that bypassed s3fence is incomplete: .*denied", "run", out, "--", "touch", begun)
	if err := os.Remove(begun); err != nil {
		t.Fatal(err)
	}
	r := begin(t, nil, demoted.environ(), block...)
	r.line(`{"op":"serve","outcome":"ready"`)
	if err := errors.Join(os.WriteFile(begun, nil, 0o600), r.in.Close()); err != nil {
		t.Fatal(err)
	}
	if said := r.end(1); !strings.Contains(said, `"error":"the check for writes that bypassed s3fence is incomplete`) {
		t.Errorf("a Python block ends with %s", said)
	}

	proxy := proxyTo(t, u.minio.URL)
	failing := u.with("AWS_ENDPOINT_URL", listenWith(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if lists(r) {
			http.Error(w, "<Error><Code>InvalidRequest</Code></Error>", http.StatusBadRequest)
			return
		}
		proxy.ServeHTTP(w, r)
	})))
	failing.run(t, 0, "warning: the check for writes that bypassed s3fence is incomplete: ", "run", out, "--", "true")
	failing.run(t, 0, `"bypass_check_incomplete":"`, "run", out, "--json", "--", "true")
	failing.run(t, 0, "^s3fence: the check for writes that bypassed s3fence is incomplete: .*\n$", "run", out, "-q", "--", "true")
	failing.run(t, 1, "incomplete", "run", out, "--check-bypass", "--", "true")
}

// A step reads the fence of its run at the run's endpoint, and fails if it may not.
func TestStepReadsTheFenceOfItsRun(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	u := aNewUser(t).with("S3FENCE_NO_PROOF", "1")
	variables := u.run(t, 0, "", "run", "-q", u.url+"first/", "--", "sh", "-c", `echo "$S3FENCE_RUNS"`)
	step := []string{"run", u.url + "second/", "--", "true"}
	noFirst := u.behind(t, func(r *http.Request) bool { return strings.Contains(r.URL.Path, "first") })
	u.run(t, 0, "", "run", u.url+"first/", "--", "true")
	noFirst.with("S3FENCE_RUNS", variables).run(t, 10, "inside the run that was replaced", step...)

	// The same run, as if it had used the proxy too.
	variables = strings.Replace(variables, url.QueryEscape(url.QueryEscape(u.minio.URL)), url.QueryEscape(url.QueryEscape(noFirst.env["AWS_ENDPOINT_URL"])), 1)
	noFirst.with("S3FENCE_RUNS", variables).run(t, 1, "whether the surrounding run still owns scope .*denied", step...)
}
