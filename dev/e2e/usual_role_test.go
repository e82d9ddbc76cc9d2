//go:build unix

package e2e

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/aws/aws-sdk-go-v2/feature/s3/transfermanager"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/s3fence/s3fence"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/testhelp/installed"
	"github.com/s3fence/s3fence/internal/testhelp/likeaws"
	"github.com/s3fence/s3fence/internal/testhelp/policytest"
	"github.com/s3fence/s3fence/internal/testhelp/proven"
	"github.com/s3fence/s3fence/internal/testhelp/servers"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/internal/testhelp/tier"
	"github.com/s3fence/s3fence/s3store"
)

// An account is a user whose versioned bucket is behind a front with AWS's rules: it allows only
// what the role's policy does, and redirects requests that are not signed for the bucket's region.
// The store is not known to complete an upload after a change, so uploads are staged as on AWS.
type account struct {
	user
	front *servers.Server
	role  *atomic.Pointer[policytest.Policy]
}

func anAccount(t *testing.T, region string) account {
	t.Helper()
	a := anUnprovenAccount(t, region)
	proven.At(t, a.minio, a.bucket, a.front.URL)
	return a
}

func anUnprovenAccount(t *testing.T, region string) account {
	t.Helper()
	a := account{user: aNewUser(t).asAdmin(), role: new(atomic.Pointer[policytest.Policy])}
	serverstest.KeepVersions(t, a.minio, a.bucket)
	to, err := url.Parse(a.minio.URL)
	if err != nil {
		t.Fatal(err)
	}
	through := httputil.NewSingleHostReverseProxy(to)
	through.ModifyResponse = likeaws.BackdateError
	through.ErrorHandler = func(w http.ResponseWriter, _ *http.Request, _ error) { w.WriteHeader(http.StatusBadGateway) } // a cancelled request
	a.front = serverstest.At(a.minio, listenWith(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		refuse := func(status int, code, message string) {
			_, _ = io.Copy(io.Discard, r.Body) // a client that is still sending might miss the answer
			w.WriteHeader(status)
			fmt.Fprintf(w, "<Error><Code>%s</Code><Message>%s</Message></Error>", code, message)
		}
		q := r.URL.Query()
		if !strings.Contains(r.Header.Get("Authorization")+q.Get("X-Amz-Credential"), "/"+region+"/") {
			w.Header().Set("X-Amz-Bucket-Region", region)
			refuse(http.StatusMovedPermanently, "PermanentRedirect", "use another endpoint")
			return
		}
		for _, asked := range policytest.Requests(r) {
			if q.Has("prefix") {
				asked.Context = map[string][]string{"s3:prefix": q["prefix"]}
			}
			if d, _ := policytest.Decide(asked, a.role.Load()); d != policytest.Allowed {
				refuse(http.StatusForbidden, "AccessDenied", "User is not authorized to perform: "+asked.Action)
				return
			}
		}
		through.ServeHTTP(w, r)
	})))
	a.user = a.with("AWS_ENDPOINT_URL", a.front.URL)
	return a
}

func (a account) assume(t *testing.T, policy string) {
	t.Helper()
	p, err := policytest.Parse([]byte(policy))
	if err != nil {
		t.Fatal(err)
	}
	a.role.Store(p)
}

// usualRole may get, put and delete objects under some prefixes, do more there, and list the bucket.
func (a account) usualRole(prefixes []string, more ...string) string {
	arn := "arn:aws:s3:::" + a.bucket
	actions := append([]string{"s3:GetObject", "s3:PutObject", "s3:DeleteObject"}, more...)
	return fmt.Sprintf(`{"Version": "2012-10-17", "Statement": [{"Effect": "Allow", "Action": ["s3:ListBucket"], "Resource": ["%s"]},
		{"Effect": "Allow", "Action": ["%s"], "Resource": ["%[1]s/%[3]s*"]}]}`, arn, strings.Join(actions, `","`), strings.Join(prefixes, `*","`+arn+"/"))
}

// stagedBytes returns how much all versions of staged objects take.
func (a account) stagedBytes(t *testing.T) (n int64) {
	t.Helper()
	out, err := serverstest.S3Client(a.minio).ListObjectVersions(t.Context(), &s3.ListObjectVersionsInput{Bucket: &a.bucket, Prefix: new(".s3fence/staging/")})
	if err != nil {
		t.Fatal(err)
	}
	for _, v := range out.Versions {
		if !strings.Contains("/"+*v.Key, checkFolder) {
			n += *v.Size
		}
	}
	return n
}

const usualJob = `
import boto3, io, os, sys
s3, bucket = boto3.client("s3"), sys.argv[1]
assert os.environ["AWS_REGION"] == "us-east-1", "the job's other services have moved"
data = os.urandom(9 << 20)
s3.put_object(Bucket=bucket, Key="out/small", Body=b"small")
s3.upload_fileobj(io.BytesIO(data), bucket, "out/large")
for name, want in ("small", b"small"), ("large", data):
    s3.copy_object(Bucket=bucket, Key="out/copy", CopySource=bucket + "/out/" + name)
    assert s3.get_object(Bucket=bucket, Key="out/copy")["Body"].read() == want
s3.copy({"Bucket": bucket, "Key": "out/large"}, bucket, "out/copy")
s3.delete_object(Bucket=bucket, Key="out/small")
s3.delete_objects(Bucket=bucket, Delete={"Objects": [{"Key": "out/large"}]})
assert [o["Key"] for o in s3.list_objects_v2(Bucket=bucket, Prefix="out/")["Contents"]] == ["out/copy"]
`

// The ways in that need no set-up work with the role that a job has anyway, in any region.
func TestTheUsualRole(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	for name, tt := range map[string]struct {
		region   string
		prefixes []string
	}{
		"bucket":   {"us-east-1", []string{""}},
		"prefixes": {"us-east-1", []string{"out/", "site/", "go/", ".s3fence/"}},
		"region":   {"eu-west-3", []string{""}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			a := anAccount(t, tt.region)
			a.assume(t, a.usualRole(tt.prefixes))
			t.Run("run", a.runsAJob)
			t.Run("sync", a.deploys)
			t.Run("Own", a.owns)
		})
	}
}

func (a account) runsAJob(t *testing.T) {
	python := installed.Boto3(t)
	said := a.run(t, 0, "0 refused, [0-9]+ reads", "run", a.url+"out/", "--check-bypass", "--", python, "-c", usualJob, a.bucket)
	if strings.Count(said, "stays stored a second time") != 1 {
		t.Errorf("the warnings:\n%s", said)
	}
	a.run(t, 0, "gets no tags", "run", a.url+"out/", "--", "s3fence", "cp", a.url+"out/copy", a.url+"out/second")
	a.run(t, 1, "s3:GetObjectTagging", "mv", "--scope", a.url+"out/", a.url+"out/second", a.url+"out/third")

	link, _, _ := strings.Cut(a.run(t, 0, "^http", "presign", a.url+"out/second"), "\n")
	a.run(t, 0, "", "run", a.url+"out/", "--", python, "-c", "import sys, urllib.request; urllib.request.urlopen(sys.argv[1]).read()", link)
}

func (a account) deploys(t *testing.T) {
	dir := folderOf(t, map[string][]byte{"old": {1}, "sub/page": {1}, "large": make([]byte, 17<<20)})
	a.run(t, 0, "created 3,", "sync", "--delete", "--number", "1", dir, a.url+"site/")
	dir = folderOf(t, map[string][]byte{"sub/page": {2, 2}})
	a.run(t, 0, "replaced 1, unchanged 0, deleted 2,", "sync", "--delete", "--number", "2", dir, a.url+"site/")
}

func (a account) owns(t *testing.T) {
	var log strings.Builder
	owner, err := s3fence.Own(t.Context(), serverstest.S3Client(a.front), a.url+"go/", &s3fence.Options{Logger: slog.New(slog.NewTextHandler(&log, nil))})
	if err != nil {
		t.Fatal(err)
	}
	_, uploaded := transfermanager.New(owner.Client()).UploadObject(t.Context(),
		&transfermanager.UploadObjectInput{Bucket: &a.bucket, Key: new("go/large"), Body: bytes.NewReader(make([]byte, 17<<20))})
	_, copied := owner.Client().CopyObject(t.Context(), &s3.CopyObjectInput{Bucket: &a.bucket, Key: new("go/copy"), CopySource: new(a.bucket + "/go/large")})
	if err := errors.Join(uploaded, copied, owner.Close()); err != nil {
		t.Error(err)
	}
	if said := log.String(); strings.Contains(said, "msg=request") {
		t.Errorf("the log:\n%s", said)
	}
}

// The usual role can't tell that a store test's versions are not under retention, so it asks for another.
func TestTheUsualRoleLeavesAProofToOthers(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	a := anUnprovenAccount(t, "eu-west-3")
	a.assume(t, a.usualRole([]string{""}))
	a.run(t, 15, "(?s)a role which may delete them.*hint: .*: s3fence init ", "run", a.url+"out/", "--", "true")
}

// Each permission beyond the usual ones is enough for what it is about.
func TestARoleWithOneMorePermission(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	a := anAccount(t, "us-east-1")
	whole := []string{""}
	direct := serverstest.S3Client(a.minio)
	tags := func(key string) map[string]string {
		t.Helper()
		got, err := front.Unseal(s3store.New(direct, a.bucket, nil)).Tags(t.Context(), key, "")
		if err != nil {
			t.Fatal(err)
		}
		return got
	}

	a.assume(t, a.usualRole(whole, "s3:DeleteObjectVersion", "s3:PutObjectTagging"))
	file := filepath.Join(t.TempDir(), "large")
	if err := os.WriteFile(file, make([]byte, 17<<20), 0o600); err != nil {
		t.Fatal(err)
	}
	a.run(t, 0, "^created", "put", "--stage", "--scope", a.url+"out/", file, a.url+"out/staged")
	owner, err := s3fence.Own(t.Context(), serverstest.S3Client(a.front), a.url+"out/", nil)
	if err != nil {
		t.Fatal(err)
	}
	_, err = transfermanager.New(owner.Client()).UploadObject(t.Context(),
		&transfermanager.UploadObjectInput{Bucket: &a.bucket, Key: new("out/tagged"), Body: bytes.NewReader(make([]byte, 17<<20)), Tagging: new("team=a%2Bb")})
	if err := errors.Join(err, owner.Close()); err != nil {
		t.Fatal(err)
	}
	if n := a.stagedBytes(t); n != 0 || tags("out/tagged")["team"] != "a+b" {
		t.Errorf("%d bytes are still staged, and the tags are %v", n, tags("out/tagged"))
	}

	if _, err := direct.PutObject(t.Context(), &s3.PutObjectInput{Bucket: &a.bucket, Key: new("out/old"), Body: strings.NewReader("x"), Tagging: new("team=c")}); err != nil {
		t.Fatal(err)
	}
	adopt := []string{"adopt", "--scope", a.url + "out/", a.url + "out/old"}
	a.run(t, 1, "s3:GetObjectAcl", adopt...)
	a.assume(t, a.usualRole(whole, "s3:GetObjectAcl"))
	a.run(t, 1, "s3:GetObjectTagging", adopt...)
	a.assume(t, a.usualRole(whole, "s3:GetObjectAcl", "s3:GetObjectTagging", "s3:PutObjectTagging"))
	a.run(t, 0, "^adopted", adopt...)
	a.run(t, 0, "", "mv", "--scope", a.url+"out/", a.url+"out/tagged", a.url+"out/moved")
	if tags("out/old")["team"] != "c" || tags("out/moved")["team"] != "a+b" {
		t.Errorf("the tags are %v and %v", tags("out/old"), tags("out/moved"))
	}
}

// The printed policy denies the deletion of a staged version, so the warning names the lifecycle rules.
func TestStagedVersionsNameTheLifecycleRules(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	a := anAccount(t, "us-east-1")
	a.assume(t, a.usualRole([]string{""}))
	file := filepath.Join(folderOf(t, map[string][]byte{"large": make([]byte, 17<<20)}), "large")
	a.run(t, 0, "", "init", "--scope", "team", "--issuer", a.url, "--root", a.url+"team", "--no-proof", "--exclusive", a.url+"team/")
	for key, flags := range map[string][]string{
		"out/k":  {"--scope", a.url + "out/"},
		"team/k": {"--scope", "team", "--issuer", a.url, "--root", a.url + "team", "--no-proof"},
	} {
		said := a.run(t, 0, "stays stored a second time", append([]string{"put", "--stage", file, a.url + key}, flags...)...)
		if strings.Contains(said, "DeleteObjectVersion") {
			t.Errorf("it advises a permission:\n%s", said)
		}
		staging := submatch(t, a.url+`(\S*staging/)`, said)
		submatch(t, `(operations.md#versioned-buckets)`, said)
		command := []string{"policy", "--lifecycle", a.url} // as that section says
		if i := slices.Index(flags, "--root"); i >= 0 {
			command = append(command, flags[i:i+2]...)
		}
		a.run(t, 0, `"Prefix": "`+staging+`"`, command...)
	}
}

// Wherever a role is denied, the message names the command for a policy that works.
func TestDenialsNameThePolicy(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	a := anAccount(t, "us-east-1")
	scope := a.url + "out/"
	const named = `(?m)the role needs.*: (s3fence policy --scope \S+ --role writer)`
	job := []string{"run", scope, "--", "env", clientVariable + "=1", testClient(t), "put", scope + "k", "x"}
	dir := folderOf(t, map[string][]byte{"a": {1}, "b": {2}})
	commands := [][]string{job, {"sync", "--scope", scope, dir, scope}, {"run", scope, "--", "s3fence", "put", "-", scope + "k"}}
	var said string
	for _, only := range []string{"out/", ".s3fence/"} {
		a.assume(t, a.usualRole([]string{only}))
		for _, args := range commands {
			said = a.run(t, 1, named, args...)
		}
	}
	a.assume(t, a.usualRole([]string{"out/"}))
	if _, err := s3fence.Own(t.Context(), serverstest.S3Client(a.front), scope, nil); !errors.Is(err, engine.ErrDenied) || !strings.HasSuffix(err.Error(), seePolicy) {
		t.Errorf("Own: %v", err)
	}

	code, policy, _ := runIn(t, a.env, strings.Fields(submatch(t, named, said))[1:]...)
	if code != 0 {
		t.Fatalf("exit code %d", code)
	}
	a.assume(t, policy)
	for _, args := range commands {
		a.run(t, 0, "", args...)
	}
	if said := a.with("AWS_ACCESS_KEY_ID", "unknown").run(t, 1, "does not know the access key", job...); strings.Contains(said, "s3fence policy") {
		t.Errorf("no policy helps here:\n%s", said)
	}

	// The URL's policy does not cover a scope with a name that has taken the URL over.
	flags := []string{"--scope", "both", "--exclusive", scope, "--exclusive", a.url + "logs/", "--issuer", a.url}
	a.assume(t, a.usualRole([]string{""}))
	a.run(t, 0, "", "leave", "--yes", scope)
	a.run(t, 0, "", append([]string{"init"}, flags...)...)
	a.assume(t, policy)
	said = a.run(t, 1, "", job...)
	_, policy, _ = runIn(t, a.env, strings.Fields(submatch(t, `the role needs.*: s3fence (policy --scope both .*)`, said))...)
	a.assume(t, policy)
	a.run(t, 0, "", job...)
}
