package e2e

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net/http"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/dynamodb"
	"github.com/aws/aws-sdk-go-v2/service/dynamodb/types"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/s3fence/s3fence"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/issuer"
	"github.com/s3fence/s3fence/internal/testhelp/installed"
	"github.com/s3fence/s3fence/internal/testhelp/policytest"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/internal/testhelp/tier"
)

// These tests follow each message on the way to tokens from DynamoDB, and then repeat the user's task.

const anyRequest = `{"Version": "2012-10-17", "Statement": [{"Effect": "Allow", "Action": ["*"], "Resource": ["*"]}]}`

// aTableAccount is an account that also has a DynamoDB without tables, which enforces the role's policy too. The
// role starts with every permission.
func aTableAccount(t *testing.T) account {
	t.Helper()
	a := anAccount(t, "us-east-1")
	a.assume(t, anyRequest)
	through := proxyTo(t, serverstest.Dynalite(t, nil).URL)
	a.user = a.with("AWS_ENDPOINT_URL_DYNAMODB", listenWith(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body) // a cancelled request is denied
		r.Body = io.NopCloser(bytes.NewReader(body))
		var in struct {
			TableName string
			Key       map[string]struct{ S string }
		}
		_ = json.Unmarshal(body, &in)
		_, operation, _ := strings.Cut(r.Header.Get("X-Amz-Target"), ".")
		asked := policytest.Request{Action: "dynamodb:" + operation, Resource: "arn:aws:dynamodb:us-east-1:000000000000:table/" + in.TableName}
		if in.Key != nil {
			asked.Context = map[string][]string{"dynamodb:LeadingKeys": {in.Key["scope"].S}}
		}
		if d, _ := policytest.Decide(asked, a.role.Load()); d != policytest.Allowed {
			w.WriteHeader(http.StatusBadRequest)
			fmt.Fprintf(w, `{"__type": "com.amazon.coral.service#AccessDeniedException", "Message": "User is not authorized to perform: %s"}`, asked.Action)
			return
		}
		through.ServeHTTP(w, r)
	})))
	return a
}

// withReports returns a table account that has the named scope reports, and the URL of its prefix.
func withReports(t *testing.T) (a account, url string) {
	t.Helper()
	a = aTableAccount(t)
	url = a.url + "reports/"
	lacks(t, a.run(t, 0, "created", "init", "--scope", "reports", "--exclusive", url), "warning")
	return a, url
}

func tablesAt(endpoint string) *dynamodb.Client {
	return dynamodb.New(dynamodb.Options{Region: "us-east-1", BaseEndpoint: &endpoint, Credentials: credentials.NewStaticCredentialsProvider("test", "test", "")})
}

func (a account) table(t *testing.T, name string) *issuer.DynamoDB {
	t.Helper()
	table, err := issuer.OpenDynamoDB(t.Context(), tablesAt(a.env["AWS_ENDPOINT_URL_DYNAMODB"]), name)
	if err != nil {
		t.Fatal(err)
	}
	return table
}

// own writes reports/go as a Go program.
func (a account) own(t *testing.T, scope string, o *s3fence.Options) error {
	t.Helper()
	return s3fence.OwnForInvocation(t.Context(), serverstest.S3Client(a.front), scope, o, func(ctx context.Context, guarded *s3.Client) error {
		_, err := guarded.PutObject(ctx, &s3.PutObjectInput{Bucket: &a.bucket, Key: new("reports/go"), Body: strings.NewReader("x")})
		return err
	})
}

// paste runs a command line in a shell, confirms what it would ask, and returns its standard output.
func (a account) paste(t *testing.T, line string) string {
	t.Helper()
	line = regexp.MustCompile(`^(s3fence (?:leave|token reconcile))(?: --dryrun)?`).ReplaceAllString(line, "$1 --yes")
	cmd := exec.CommandContext(t.Context(), "bash", "-c", line)
	cmd.Env = append(a.environ(), "PATH="+filepath.Dir(exe())+":/usr/bin:/bin", "HOME="+t.TempDir())
	var stderr strings.Builder
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	t.Logf("%s\n%.500s%s", line, out, &stderr)
	if err != nil {
		t.Fatal(err)
	}
	return string(out)
}

// offered returns the command lines in a message. It must have n.
func offered(t *testing.T, said any, n int) (lines []string) {
	t.Helper()
	for _, m := range regexp.MustCompile(`(?m): (s3fence (?:policy|init|leave|run|put|token|adopt) [^;\n]*)`).FindAllStringSubmatch(fmt.Sprint(said), -1) {
		lines = append(lines, m[1])
	}
	if len(lines) != n {
		t.Fatalf("%d commands, want %d, in: %v", len(lines), n, said)
	}
	return lines
}

// pasteAll runs the n commands in a message.
func (a account) pasteAll(t *testing.T, said any, n int) {
	t.Helper()
	for _, line := range offered(t, said, n) {
		a.paste(t, line)
	}
}

func lacks(t *testing.T, said, pattern string) {
	t.Helper()
	if regexp.MustCompile(pattern).MatchString(said) {
		t.Errorf("%q is in:\n%s", pattern, said)
	}
}

func upload(scope, url string, flags ...string) []string {
	return slices.Concat([]string{"put", "--no-wait", "--scope", scope}, flags, []string{"main_test.go", url})
}

// writersOf returns commands that take a token for the prefix at url.
func writersOf(t *testing.T, url string) [][]string {
	t.Helper()
	return [][]string{
		upload(url, url+"k"),
		{"run", url, "--", "true"},
		{"sync", "--scope", url, folderOf(t, map[string][]byte{"a": {1}}), url},
	}
}

// inPython enters a block that owns url. It must raise an error that matches says, or none if says is empty.
func (a account) inPython(t *testing.T, url, says string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), installed.Client(t, "python"), "-B", "-c", "import s3fence, sys\nwith s3fence.guard(sys.argv[1]): pass", url)
	cmd.Env = append(a.environ(), "PYTHONPATH=../../python/src", "PATH="+filepath.Dir(exe()))
	out, err := cmd.CombinedOutput()
	if (err == nil) != (says == "") || !regexp.MustCompile(says).Match(out) {
		t.Fatalf("Python ends with %v, want %q:\n%s", err, says, out)
	}
	return string(out)
}

// moveToTable moves the counter of url to the table with the manual's commands, to which the hint in said leads.
func (a account) moveToTable(t *testing.T, said, url string) {
	t.Helper()
	submatch(t, "(#the-given-issuer-is-ignored)", said)
	_, _, _, move := dynamoDBGuide(t)
	for line := range strings.Lines(strings.ReplaceAll(move, "s3://bucket/reports/", url)) {
		a.paste(t, line)
	}
	a.urlInTable(t, url)
}

// inTable checks that an upload succeeds, in a scope whose counter is in the default table.
func (a account) inTable(t *testing.T, url, name string) {
	t.Helper()
	a.run(t, 0, `\(scope `+name+`\)`, upload(url, url+"k")...)
	if _, last, err := a.table(t, "s3fence").Peek(t.Context(), name); last == 0 || err != nil {
		t.Errorf("scope %s is at %d in the table: %v", name, last, err)
	}
}

func TestOnlyTheGeneralEndpointIsSet(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	a, url := withReports(t)
	const first = `\A[^\n]*\ns3fence: hint: [^\n]*AWS_ENDPOINT_URL_DYNAMODB\n`
	unset := a
	unset.user = a.with("AWS_ENDPOINT_URL_DYNAMODB", "", "AWS_ENDPOINT_URL", a.minio.URL, "S3FENCE_NO_PROOF", "1")
	setUp := []string{"init", "--scope", "reports", "--exclusive", url}
	for _, args := range append(writersOf(t, url), setUp) {
		unset.run(t, 18, first, args...)
	}
	unset.inPython(t, url, "hint: .*AWS_ENDPOINT_URL_DYNAMODB")
	unset.run(t, 1, "hint: .*AWS_ENDPOINT_URL_DYNAMODB", "status", url)
	unset.run(t, 18, "hint: .*AWS_ENDPOINT_URL_DYNAMODB", "status")
	if _, err := issuer.OpenDynamoDB(t.Context(), tablesAt(a.minio.URL), "s3fence"); !strings.Contains(fmt.Sprint(err), "AWS_ENDPOINT_URL_DYNAMODB") {
		t.Errorf("in Go: %v", err)
	}

	onlyS3 := a.with("AWS_ENDPOINT_URL_DYNAMODB", listenWith(t, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		http.Error(w, `{"__type": "InternalFailure", "message": "Service 'dynamodb' is not enabled."}`, http.StatusNotImplemented) // as LocalStack
	})))
	onlyS3.run(t, 1, first, setUp...)
	onlyS3.run(t, 1, first, upload(url, url+"k")...)
	a.inTable(t, url, "reports")
}

func TestDynamoDBDenies(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	a, url := withReports(t)
	a.run(t, 0, "", "init", "--issuer", "dynamodb://other", "--workers", "--scope", "uploads", a.url+"in/")
	table := a.table(t, "s3fence")
	onlyS3 := a.usualRole([]string{""})
	for _, args := range append(writersOf(t, url),
		upload("reports", url+"k"),
		upload("uploads", a.url+"in/k", "--issuer", "dynamodb://other"),
		[]string{"lease", "show", url},
		[]string{"status", url},
		[]string{"init", "--scope", "second", "--exclusive", a.url + "second/", a.url},
	) {
		a.assume(t, onlyS3)
		said := a.run(t, 1, "AccessDeniedException", args...)
		a.assume(t, a.paste(t, offered(t, said, 1)[0]))
		a.run(t, 0, "", args...)
	}

	a.assume(t, onlyS3)
	a.assume(t, a.paste(t, offered(t, a.inPython(t, url, "AccessDeniedException"), 1)[0]))
	a.inPython(t, url, "")

	filled := strings.NewReplacer("NAME", "reports", " URL", " "+url)
	byName := []string{"run", "--scope", "reports", "--guard-s3", "--", "true"}
	a.assume(t, onlyS3)
	a.assume(t, a.paste(t, filled.Replace(offered(t, a.run(t, 1, "for a shared scope", byName...), 1)[0])))
	a.run(t, 0, "", byName...)

	a.assume(t, onlyS3)
	_, err := issuer.OpenDynamoDB(t.Context(), tablesAt(a.env["AWS_ENDPOINT_URL_DYNAMODB"]), "s3fence")
	if !strings.HasSuffix(fmt.Sprint(err), seePolicy) {
		t.Error(err)
	}
	a.assume(t, a.paste(t, offered(t, a.own(t, url, &s3fence.Options{Issuer: table}), 1)[0]))
	if err := a.own(t, url, &s3fence.Options{Issuer: a.table(t, "s3fence")}); err != nil {
		t.Error(err)
	}
}

func TestPolicyOfTheURLAtANamedScope(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	a, url := withReports(t)
	o := &s3fence.Options{Issuer: a.table(t, "s3fence")}
	ofURL := a.paste(t, "s3fence policy --role writer --scope "+url)

	// The second role has the table too, so it is the store that denies it.
	withTable := strings.Replace(ofURL, `"Statement": [`, `"Statement": [{"Effect": "Allow", "Action": ["dynamodb:*"], "Resource": ["*"]},`, 1)
	for _, role := range []string{ofURL, withTable} {
		for _, scope := range []string{url, "reports"} {
			a.assume(t, role)
			line := offered(t, a.own(t, scope, o), 1)[0]
			if scope != url { // the role may not read what the scope owns
				line = strings.Replace(line, " URL", " "+url, 1)
			}
			a.assume(t, a.paste(t, line))
			if err := a.own(t, scope, o); err != nil {
				t.Errorf("after %s: %v", line, err)
			}
		}
	}
}

func TestOwnWithoutTheIssuer(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	a, url := withReports(t)
	for _, scope := range []string{url, "reports"} {
		if err := a.own(t, scope, nil); !errors.Is(err, engine.ErrInvalid) || !regexp.MustCompile(`scope reports: .*Options.Issuer`).MatchString(err.Error()) {
			t.Errorf("%s: %v", scope, err)
		}
		if err := a.own(t, scope, &s3fence.Options{Issuer: a.table(t, "s3fence")}); err != nil {
			t.Error(err)
		}
	}
}

func TestFenceWithTheWrongTable(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	a, url := withReports(t)
	a.inTable(t, url, "reports")
	const asNew = `is new|--exclusive`
	wrong := a
	wrong.user = a.with("S3FENCE_ISSUER", "dynamodb://other")
	commands := append(writersOf(t, url), upload("reports", url+"k"), []string{"lease", "show", url})
	said := wrong.run(t, 18, "(?s)does not exist.*another table, Region or bucket.*if no Region has the table other", commands[1]...)
	lacks(t, said, asNew+"|reconcile")
	wrong.paste(t, submatch(t, `the table other, run: (.*)`, said))
	for _, args := range commands {
		lacks(t, wrong.run(t, 18, "(?s)another table, Region or bucket.*reconcile", args...), asNew)
	}
	lacks(t, wrong.inPython(t, url, "(?s)another table, Region or bucket.*reconcile"), asNew)
	for _, scope := range []string{url, "reports"} {
		err := a.own(t, scope, &s3fence.Options{Issuer: a.table(t, "other"), Root: a.url})
		if !strings.Contains(fmt.Sprint(err), "set Options.Issuer") {
			t.Errorf("%s: %v", scope, err)
		}
	}
	a.inTable(t, url, "reports") // the first fix

	said = wrong.run(t, 18, "", commands[1]...)
	wrong.paste(t, submatch(t, `: (s3fence token reconcile .*)`, said)) // the second, as if the first table were gone
	wrong.run(t, 0, "replaced", commands[0]...)
	a.run(t, 0, "", "init", "--issuer", "dynamodb://third")
	third := &s3fence.Options{Issuer: a.table(t, "third")}
	submatch(t, "(#the-table-does-not-exist)", fmt.Sprint(a.own(t, url, third)))
	a.paste(t, "s3fence token reconcile --issuer dynamodb://third --scope reports --scan "+url)
	if err := a.own(t, url, third); err != nil {
		t.Error(err)
	}

	a.run(t, 18, "is new", upload("never-made", a.url+"in/k")...)
	submatch(t, "(if the scope is new)", fmt.Sprint(a.own(t, "never-made", third)))
	a.paste(t, "s3fence init --issuer dynamodb://third --scope never-made --exclusive "+a.url+"in/")
	a.run(t, 0, "scope never-made", upload(a.url+"in/", a.url+"in/k", "--issuer", "dynamodb://third")...)
}

// Staging has a scope of the same name in its own table, and a job forgets to name that table.
func TestNamesakeInTheWrongTable(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	a, url := withReports(t)
	a.inTable(t, url, "reports")
	bucket := serverstest.Name(t)
	makeBuckets(t, a.minio, bucket)
	staging := "s3://" + bucket + "/reports/"
	a.user = a.with("S3FENCE_NO_PROOF", "1")
	a.run(t, 0, "", "init", "--issuer", "dynamodb://staging", "--scope", "reports", "--exclusive", staging)

	lacks(t, a.run(t, 14, "hint: .*another table, Region or bucket.*--issuer", upload(staging, staging+"k")...), "--root")
	if err := a.own(t, staging, &s3fence.Options{Issuer: a.table(t, "s3fence")}); err == nil || !strings.Contains(err.Error(), "set Options.Issuer") {
		t.Errorf("Own: %v", err)
	}
	a.run(t, 0, "created", upload(staging, staging+"k", "--issuer", "dynamodb://staging")...)
}

func TestIssuerWithAURLScope(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	a := aTableAccount(t)
	const ignored = "warning: the given issuer is ignored"
	url := a.url + "reports/"
	lacks(t, a.run(t, 0, "", "init", "--scope", url), ignored)
	a.run(t, 0, "", upload(url, url+"k")...)
	initInTable := []string{"init", "--issuer", "dynamodb://s3fence", "--scope", url}
	reconcile := []string{"token", "reconcile", "--yes", "--issuer", "dynamodb://s3fence", "--scope", url}
	a.run(t, 2, "keeps its counter in its bucket(?s:.*)#the-given-issuer-is-ignored", initInTable...)
	a.moveToTable(t, a.run(t, 0, ignored, reconcile...), url)
	lacks(t, a.run(t, 0, "", initInTable...), ignored)
	lacks(t, a.run(t, 0, "", reconcile...), ignored)
}

// After the loss of .s3fence/, the URL no longer leads to the named scope.
func TestReconcileTheURLOfALostNamedScope(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	a, url := withReports(t)
	a.inTable(t, url, "reports")
	for _, key := range []string{engine.ScopeFenceKey("", "reports"), engine.ScopeKey("", "claims", "reports")} {
		if _, err := serverstest.S3Client(a.minio).DeleteObject(t.Context(), &s3.DeleteObjectInput{Bucket: &a.bucket, Key: &key}); err != nil {
			t.Fatal(err)
		}
	}
	a.run(t, 14, `was written in scope reports(?s:.*)#was-written-in-scope`, upload(url, url+"k")...)
	a.paste(t, "s3fence token reconcile --scope reports --exclusive "+url) // as that section says
	a.run(t, 0, `(?s)^reports: exclusive.*nothing`, "status", url)         // its next owner waits for minutes
}

func TestSetUpRepeatedForStaging(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	a := aTableAccount(t)
	a.user = a.with("S3FENCE_NO_PROOF", "1")
	id := strings.ToLower(rand.Text()[:5]) // with long names, a policy for two buckets is too large
	makeBuckets(t, a.minio, "p"+id, "s"+id)
	url := "s3://p" + id + "/reports/"
	staging := "s3://s" + id + "/reports/"
	for range 2 {
		lacks(t, a.run(t, 0, "", "init", "--scope", "reports", "--exclusive", url), "warning")
	}
	a.inTable(t, url, "reports")
	a.run(t, 14, "scope reports already owns "+url, "init", "--scope", "reports", "--exclusive", staging)
	lacks(t, a.run(t, 0, "", "init", "--scope", "reports", "--exclusive", url, "--exclusive", staging), "warning")

	// A role needs a policy for each bucket.
	a.assume(t, strings.Replace(anyRequest, `"*"`, `"s3:*"`, 1))
	var all struct{ Statement []json.RawMessage }
	first := offered(t, a.run(t, 1, "once for each of the scope's buckets", upload(url, url+"k")...), 1)[0]
	for _, line := range []string{first, strings.Replace(first, url, staging+" --root s3://p"+id, 1)} {
		var one struct{ Statement []json.RawMessage }
		if err := json.Unmarshal([]byte(a.paste(t, line)), &one); err != nil {
			t.Fatal(err)
		}
		all.Statement = append(all.Statement, one.Statement...)
	}
	statements, _ := json.Marshal(all.Statement) // they have just been parsed
	a.assume(t, `{"Version": "2012-10-17", "Statement": `+string(statements)+`}`)
	a.inTable(t, url, "reports")
	a.run(t, 0, "scope reports", upload(staging, staging+"k", "--root", "s3://p"+id)...)
	a.assume(t, anyRequest)

	a.paste(t, "s3fence leave --scope reports "+url)
	a.paste(t, "s3fence init --scope NAME --exclusive "+url)
	a.paste(t, "s3fence init --scope OTHER-NAME --exclusive "+staging)
	a.inTable(t, url, "NAME")
	a.paste(t, submatch(t, `: (s3fence adopt .*)`, a.run(t, 14, "", upload(staging, staging+"k")...)))
	a.inTable(t, staging, "OTHER-NAME")
}

func TestRunByNameGuardsTheJob(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	a, url := withReports(t)
	a.run(t, 0, "", "init", "--scope", "team", "--root", a.url+"state/", "--exclusive", a.url+"team/", "--no-proof")
	a.user = a.with(clientVariable, "1", "AWS_ENDPOINT_URL_S3", a.front.URL)
	for name, url := range map[string]string{"reports": url, "team": a.url + "team/"} {
		a.run(t, 0, "1 write through the gateway", "run", "--no-proof", "--scope", name, "--ttl", "1h", "--", testClient(t), "put", url+"k", "x")
		a.run(t, 0, `"scope":"`+name+`"`, "stat", "--json", url+"k")
	}
}

func TestURLInsideANamedScope(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	a, url := withReports(t)
	inside := url + "daily/"
	a.run(t, 0, "", upload(url, inside+"k")...)
	fixes := `(?s)hint: to take turns with the jobs of scope ` + url + `.*#it-overlaps`
	for _, args := range append(writersOf(t, inside), []string{"init", "--scope", inside}) {
		a.run(t, 14, fixes, args...)
	}
	a.inPython(t, inside, fixes)
	if err := a.own(t, inside, &s3fence.Options{Issuer: a.table(t, "s3fence")}); !strings.Contains(fmt.Sprint(err), "#it-overlaps") {
		t.Error(err)
	}
	steps := offered(t, a.run(t, 14, "", upload(inside, inside+"k")...), 1)
	if said := a.paste(t, steps[0]); !strings.Contains(said, "(scope reports)") {
		t.Error(said)
	}
	a.paste(t, "s3fence leave "+url)
	// No hint offers a scope whose counter would be in the bucket.
	offered(t, a.run(t, 18, "#its-scope-was-left", upload(url, url+"k")...), 0)
	offered(t, a.run(t, 14, "#was-written-in-scope", upload(inside, inside+"k")...), 0)
	a.paste(t, "s3fence init --scope NAME --exclusive "+inside)
	a.inTable(t, inside, "NAME")
}

func TestStatusOfAPrefixAmongNamedScopes(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	a, url := withReports(t)
	a.run(t, 0, "", "init", "--scope", "sibling", "--exclusive", a.url+"reports-old/")
	a.run(t, 0, "", "init", "--scope", "foreign", "--exclusive", a.url+"foreign/", "--issuer", "dynamodb://other")
	for _, prefix := range []string{url, url + "daily/", strings.TrimSuffix(url, "/")} {
		lacks(t, a.run(t, 0, `(?s)^reports: .*\n1 scope `, "status", prefix), "sibling|foreign")
	}
	a.run(t, 1, "scope foreign", "status", a.url+"foreign/")
	a.run(t, 1, `\n3 scopes `, "status", a.url)

	// A monitor may pass the root, under which no scope needs to own anything.
	root := a.url + "state/"
	a.run(t, 0, "", "init", "--no-proof", "--scope", "rooted", "--exclusive", a.url+"rooted/", "--root", root, "--issuer", "dynamodb://third")
	a.run(t, 0, `(?s)rooted: .*\n1 scope `, "status", "--no-proof", "--root", root, "--issuer", "dynamodb://third", root)

	// Without its fence, a scope may own any prefix that has no other owner.
	if _, err := serverstest.S3Client(a.minio).DeleteObject(t.Context(), &s3.DeleteObjectInput{Bucket: &a.bucket, Key: new(engine.ScopeFenceKey("", "sibling"))}); err != nil {
		t.Fatal(err)
	}
	a.run(t, 1, "scope sibling", "status", a.url+"reports-old/")
	a.run(t, 0, `\n1 scope `, "status", url)
}

func TestIssuerAtTheFirstUse(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	a := aTableAccount(t)
	a.run(t, 0, "", "init")
	const ignored = "the given issuer is ignored"
	url := a.url + "put/"
	lacks(t, a.run(t, 0, "", upload(url, url+"k", "--issuer", "dynamodb://s3fence")...), ignored)
	a.urlInTable(t, url)

	// The variable is for workers, so this counter is in the bucket.
	url = a.url + "python/"
	python := a
	python.user = a.with("S3FENCE_ISSUER", "dynamodb://s3fence")
	lacks(t, python.inPython(t, url, ""), ignored)
	a.run(t, 2, "keeps its counter in its bucket", "init", "--issuer", "dynamodb://s3fence", "--scope", url)

	var log strings.Builder
	url = a.url + "reports/"
	o := &s3fence.Options{Issuer: a.table(t, "s3fence"), Logger: slog.New(slog.NewTextHandler(&log, nil))}
	if err := a.own(t, url, o); err != nil {
		t.Fatal(err)
	}
	lacks(t, log.String(), ignored)
	a.urlInTable(t, url)
}

func TestDeniedWriteInANamedScope(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	a, url := withReports(t)
	o := &s3fence.Options{Issuer: a.table(t, "s3fence")}
	a.assume(t, strings.Replace(a.usualRole([]string{".s3fence/"}), "[", `[{"Effect": "Allow", "Action": ["dynamodb:*"], "Resource": ["*"]},`, 1))
	a.assume(t, a.paste(t, offered(t, a.own(t, url, o), 1)[0]))
	if err := a.own(t, url, o); err != nil {
		t.Error(err)
	}
}

func TestLeaveAllOffersTheTable(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	a, url := withReports(t)
	a.inTable(t, url, "reports")
	for range 2 { // the first round ends a named scope, and the second a URL scope
		create := submatch(t, `DynamoDB, run (init .*) instead`, a.run(t, 0, "", "leave", "--yes", "-r", url))
		a.paste(t, "s3fence "+strings.Replace(create, "TABLE", "s3fence", 1))
		a.urlInTable(t, url)
	}
}

func TestDeniedUploadIsToldItsPolicy(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	a := aTableAccount(t)
	url := a.url + "reports/"
	a.run(t, 0, "", "init", "--scope", url)
	a.assume(t, a.usualRole([]string{"reports/"}))
	code, policy, _ := runHint(t, "policy", a.run(t, 1, "", upload(url, url+"k")...), "", append(a.environ(), "PATH="+filepath.Dir(exe())+":/usr/bin:/bin")...)
	if code != 0 {
		t.Fatalf("exit code %d", code)
	}
	a.assume(t, policy)
	a.run(t, 0, "created", upload(url, url+"k")...)
}

// The repair recreates an item only in a table that it was given, so the hint names that table.
func TestFirstHintRestoresADeletedItem(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	a := aTableAccount(t)
	url := a.url + "job/"
	a.run(t, 0, "", "init", "--scope", url, "--issuer", "dynamodb://s3fence")
	a.run(t, 0, "", "run", url, "--", "true")
	tables := tablesAt(a.env["AWS_ENDPOINT_URL_DYNAMODB"])
	items, err := tables.Scan(t.Context(), &dynamodb.ScanInput{TableName: new("s3fence")})
	if err != nil {
		t.Fatal(err)
	}
	for _, item := range items.Items {
		maps.DeleteFunc(item, func(name string, _ types.AttributeValue) bool { return name != "scope" && name != "item" })
		if _, err := tables.DeleteItem(t.Context(), &dynamodb.DeleteItemInput{TableName: new("s3fence"), Key: item}); err != nil {
			t.Fatal(err)
		}
	}
	a.pasteAll(t, hintLine.FindString(a.run(t, 18, "", "run", url, "--", "true")), 1)
	a.run(t, 0, "", "token", "issue", "--scope", url)
}

// A Python handler that runs before init is told that init first, whatever its scope.
func TestFirstHintForAHandlerBeforeInit(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	const program = `import s3fence, sys
worker = s3fence.Worker(sys.argv[1], **dict(zip(["scope"], sys.argv[2:])))
@worker.eventbridge
def handler(job, event):
    job.put("out/k", b"x")
handler({"id": "1", "source": "s", "detail-type": "t", "time": "2030-01-01T00:00:00Z", "detail": {}}, None)`
	for name, args := range map[string][]string{"a URL": {"out/"}, "a name": {"", "convert"}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			a := aTableAccount(t)
			invoke := func() (string, error) {
				cmd := exec.CommandContext(t.Context(), installed.Client(t, "python"), append([]string{"-B", "-c", program, a.url + args[0]}, args[1:]...)...)
				cmd.Env = append(a.environ(), "PYTHONPATH=../../python/src", "PATH="+filepath.Dir(exe()))
				out, err := cmd.CombinedOutput()
				return string(out), err
			}
			said, _ := invoke()
			create := submatch(t, `: (s3fence init .*)`, cmp.Or(hintLine.FindString(said), said)) // the error of a URL has its fix in the message
			a.paste(t, strings.Replace(create, "/PREFIX/", "/out/", 1))
			if said, err := invoke(); err != nil {
				t.Errorf("%v: %s", err, said)
			}
		})
	}
}
