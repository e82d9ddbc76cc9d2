package e2e

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httputil"
	"net/url"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	"github.com/rogpeppe/go-internal/testscript"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/testhelp/loopback"
	"github.com/s3fence/s3fence/internal/testhelp/servers"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/internal/testhelp/tier"
	"github.com/s3fence/s3fence/localstack"
)

// operationsPages have the commands that the scripts run with docs.
var operationsPages = []string{"docs/reference/operations.md", "docs/troubleshooting.md"}

// TestOperateScripts runs status, token reconcile --all and leave with each issuer. Each script has
// its own issuer and bucket $B. With the counters in S3, the bucket keeps versions.
func TestOperateScripts(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	page := readDocs(t, operationsPages...)
	for _, kind := range []string{"embedded", "dynamodb", "s3"} {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			o := &operated{page: page}
			env := map[string]string{"S3FENCE_LOCAL": "store"}
			if kind != "embedded" {
				o.minio = serverstest.SharedMinIO(t)
				env = serverEnv(serverstest.At(o.minio, o.proxy(t)), serverstest.SharedDynalite(t))
				env["S3FENCE_NO_PROOF"] = "1"
			}
			env["SOON"] = time.Now().Add(time.Hour).Format(time.RFC3339)
			p := scriptParams(env)
			setup := p.Setup
			p.Setup = func(e *testscript.Env) error {
				err := setup(e)
				bucket := "operate-" + kind + strings.TrimPrefix(filepath.Base(e.WorkDir), "script")
				if e.Setenv("B", "s3://"+bucket); err != nil || o.minio == nil {
					return err
				}
				e.Setenv("S3FENCE_ISSUER", kind+"://"+bucket)
				return o.makeBucket(bucket, kind == "s3")
			}
			p.Dir = "testdata/operate"
			p.Cmds["age"], p.Cmds["plain"], p.Cmds["docs"] = o.age, o.plain, o.docs
			p.Cmds["fence"] = func(ts *testscript.TestScript, _ bool, args []string) { setFence(ts, o.minio, args) }
			testscript.Run(t, p)
		})
	}
}

// operated is the store of those scripts: MinIO, or the embedded one.
type operated struct {
	minio *servers.Server
	aged  sync.Map // paths
	page  string
}

const aging = 5 * time.Minute

func (o *operated) makeBucket(name string, versioned bool) error {
	c := serverstest.S3Client(o.minio)
	if _, err := c.CreateBucket(context.Background(), &s3.CreateBucketInput{Bucket: &name}); err != nil || !versioned {
		return err
	}
	_, err := c.PutBucketVersioning(context.Background(), &s3.PutBucketVersioningInput{
		Bucket: &name, VersioningConfiguration: &types.VersioningConfiguration{Status: types.BucketVersioningStatusEnabled},
	})
	return err
}

// proxy returns the URL of MinIO with older dates for the objects that were aged.
func (o *operated) proxy(t *testing.T) string {
	p := proxyTo(t, o.minio.URL)
	p.ModifyResponse = func(r *http.Response) error {
		at, err := http.ParseTime(r.Header.Get("Last-Modified"))
		if _, aged := o.aged.Load(r.Request.URL.Path); aged && err == nil {
			r.Header.Set("Last-Modified", at.Add(-aging).Format(http.TimeFormat))
		}
		return nil
	}
	return listenWith(t, p)
}

func proxyTo(t *testing.T, server string) *httputil.ReverseProxy {
	target, err := url.Parse(server)
	if err != nil {
		t.Fatal(err)
	}
	p := httputil.NewSingleHostReverseProxy(target)
	p.ErrorHandler = func(w http.ResponseWriter, _ *http.Request, _ error) { w.WriteHeader(http.StatusBadGateway) }
	return p
}

func listenWith(t *testing.T, h http.Handler) string {
	s := loopback.NewServer(h)
	t.Cleanup(s.Close)
	return s.URL
}

// age URL makes an object five minutes older, so that a script need not wait that long.
func (o *operated) age(ts *testscript.TestScript, _ bool, args []string) {
	bucket, key, err := parseURL(args[0])
	ts.Check(err)
	if o.minio != nil {
		o.aged.Store("/"+bucket+"/"+key, true)
		return
	}
	l, err := localstack.Open(ts.MkAbs("store"), &localstack.Options{Now: func() time.Time { return time.Now().Add(-aging) }})
	ts.Check(err)
	defer l.Close()
	obj, r, err := front.Unseal(l.Store(bucket)).Get(context.Background(), key, engine.ReadOptions{})
	ts.Check(err)
	defer r.Close()
	body, err := io.ReadAll(r)
	ts.Check(err)
	_, err = front.Unseal(l.Store(bucket)).Put(context.Background(), key, engine.PutRequest{Condition: engine.IfMatch(obj.ETag), Body: engine.Bytes(body), Headers: obj.Headers})
	ts.Check(err)
}

// plain URL prints the keys that a client without s3fence lists there.
func (o *operated) plain(ts *testscript.TestScript, _ bool, args []string) {
	bucket, prefix, err := parseURL(args[0])
	ts.Check(err)
	out := ts.Stdout()
	if o.minio != nil {
		list, err := serverstest.S3Client(o.minio).ListObjectsV2(context.Background(), &s3.ListObjectsV2Input{Bucket: &bucket, Prefix: &prefix})
		ts.Check(err)
		for _, obj := range list.Contents {
			fmt.Fprintln(out, *obj.Key)
		}
		return
	}
	l, err := localstack.Open(ts.MkAbs("store"), nil)
	ts.Check(err)
	defer l.Close()
	for obj, err := range front.Unseal(l.Store(bucket)).List(context.Background(), engine.ListOptions{Prefix: prefix}) {
		ts.Check(err)
		fmt.Fprintln(out, obj.Key)
	}
}

// docs HEADING runs the commands in that section of the pages, in $B. They must succeed, unless
// their exit codes follow the heading.
func (o *operated) docs(ts *testscript.TestScript, _ bool, args []string) {
	commands := sectionCommands(o.page)[args[0]]
	if len(commands) == 0 {
		ts.Fatalf("the section %q has no commands", args[0])
	}
	for i, line := range commands {
		code := "0"
		if i+1 < len(args) {
			code = args[i+1]
		}
		exits(ts, false, []string{code, "sh", "-c", strings.ReplaceAll(line, "s3://bucket", ts.Getenv("B"))})
	}
}

var commandLine = regexp.MustCompile(`(?m)^s3fence [^#\n]*`)

func sectionCommands(page string) map[string][]string {
	all := make(map[string][]string)
	for _, section := range regexp.MustCompile("\n###? ").Split(page, -1) {
		heading, text, _ := strings.Cut(section, "\n")
		for _, block := range regexp.MustCompile("(?s)```sh\n.*?```").FindAllString(text, -1) {
			if lines := commandLine.FindAllString(block, -1); lines != nil {
				all[heading] = append(all[heading], lines...)
			}
		}
	}
	return all
}

func TestEverySectionOfOperationsIsRun(t *testing.T) {
	t.Parallel()
	script := readDocs(t, "dev/e2e/testdata/operate/docs.txtar", "dev/e2e/testdata/operate/troubleshooting.txtar")
	sections := sectionCommands(readDocs(t, operationsPages...))
	for heading := range sections {
		if !strings.Contains(script, "\ndocs '"+strings.ReplaceAll(heading, "'", "''")+"'") {
			t.Errorf("no script runs the commands under %q", heading)
		}
	}
	if len(sections) < 5 {
		t.Errorf("only %d sections have commands", len(sections))
	}
}

// A role that may not list still sees the other side, and any scope that it names.
func TestStatusWithoutPermissionToList(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	m, d := serverstest.SharedMinIO(t), serverstest.SharedDynalite(t)
	const bucket = "s3://status-denied"
	makeBuckets(t, m, "status-denied")
	with := func(more map[string]string) map[string]string {
		env := serverEnv(m, d)
		env["S3FENCE_NO_PROOF"], env["S3FENCE_ISSUER"], env["S3FENCE_ROOT"] = "1", "dynamodb://status-denied", bucket
		for k, v := range more {
			env[k] = v
		}
		return env
	}
	for _, command := range [][]string{{"init", "--exclusive", bucket + "/out/"}, {"claim"}} {
		if code, _, stderr := runIn(t, with(nil), append(command, "--scope", "job")...); code != 0 {
			t.Fatal(stderr)
		}
	}
	role := session(t, m, []byte(`{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":["s3:GetObject"],"Resource":["arn:aws:s3:::status-denied/*"]}]}`))
	table := proxyTo(t, d.URL)
	noScan := listenWith(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !strings.HasSuffix(r.Header.Get("X-Amz-Target"), ".Scan") {
			table.ServeHTTP(w, r)
			return
		}
		w.WriteHeader(http.StatusBadRequest)
		fmt.Fprint(w, `{"__type":"com.amazon.coral.service#AccessDeniedException","Message":"not authorized to perform: dynamodb:Scan"}`)
	}))
	for what, env := range map[string]map[string]string{
		"list the scopes":   {"AWS_ACCESS_KEY_ID": role.AccessKeyID, "AWS_SECRET_ACCESS_KEY": role.SecretAccessKey, "AWS_SESSION_TOKEN": role.SessionToken},
		"list the counters": {"AWS_ENDPOINT_URL_DYNAMODB": noScan},
	} {
		code, stdout, stderr := runIn(t, with(env), "status")
		if code != 1 || strings.Count(stdout, "job: exclusive\n") != 1 || !strings.Contains(stdout, "claim      1\n") || !strings.Contains(stdout, "there may be more scopes") ||
			!strings.Contains(stderr, "scopes may be missing: "+what) || !strings.Contains(stderr, "without those permissions, pass --scope") {
			t.Errorf("may not %s: exit code %d\n%s%s", what, code, stdout, stderr)
		}
		if code, stdout, stderr := runIn(t, with(env), "status", "--scope", "job"); code != 0 || !strings.Contains(stdout, "nothing is wrong") {
			t.Errorf("may not %s, with --scope: exit code %d\n%s%s", what, code, stdout, stderr)
		}
	}
}
