package e2e

import (
	"bytes"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/testhelp/faultproxy"
	"github.com/s3fence/s3fence/internal/testhelp/policytest"
	"github.com/s3fence/s3fence/internal/testhelp/servers"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/internal/testhelp/tier"
	"github.com/s3fence/s3fence/s3store"
)

// makeBuckets creates the buckets that the scripts use, and an unfenced object.
func makeBuckets(t testing.TB, s *servers.Server, names ...string) {
	t.Helper()
	c := serverstest.S3Client(s)
	for _, name := range names {
		if _, err := c.CreateBucket(t.Context(), &s3.CreateBucketInput{Bucket: &name}); err != nil {
			t.Fatal(err)
		}
		key := "unfenced"
		if _, err := c.PutObject(t.Context(), &s3.PutObjectInput{Bucket: &name, Key: &key, Body: strings.NewReader("plain")}); err != nil {
			t.Fatal(err)
		}
	}
}

func serverEnv(s3, dynamo *servers.Server) map[string]string {
	return map[string]string{
		"AWS_ENDPOINT_URL_S3": s3.URL, "AWS_ENDPOINT_URL_DYNAMODB": dynamo.URL,
		"AWS_ACCESS_KEY_ID": s3.AccessKey, "AWS_SECRET_ACCESS_KEY": s3.SecretKey, "AWS_REGION": s3.Region,
		"OTHER_ENDPOINT": strings.Replace(s3.URL, "127.0.0.1", "localhost", 1),
	}
}

// TestServerScripts runs the scripts that need MinIO and dynalite. They run side by side, and commands
// such as status look at a whole bucket, so no two scripts may use the same one.
func TestServerScripts(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	m, d := serverstest.SharedMinIO(t), serverstest.SharedDynalite(t)
	makeBuckets(t, m, "reconciled", "counted", "proven", "copied", "commands", "recovered", "odd-directories", "odd-keys", "state-deleted", "untested")
	for _, script := range []string{"demo", "doctor", "endpoints", "get", "lifecycle", "publish", "restored", "run", "tables", "first", "second"} {
		makeBuckets(t, m, "script-"+script)
	}
	for _, bucket := range []string{"recovered", "script-publish"} {
		if _, err := serverstest.S3Client(m).PutBucketVersioning(t.Context(), &s3.PutBucketVersioningInput{
			Bucket: &bucket, VersioningConfiguration: &types.VersioningConfiguration{Status: types.BucketVersioningStatusEnabled},
		}); err != nil {
			t.Fatal(err)
		}
	}
	env := serverEnv(m, d)
	env["NO_RETENTION_ENDPOINT"] = retained(t, m, "retained", "kept")
	for name, actions := range map[string]string{"DEMO": `"s3:GetObject","s3:PutObject","s3:DeleteObject"`, "NO_DELETE": `"s3:GetObject","s3:PutObject"`} {
		v := session(t, m, []byte(`{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":[`+actions+`],"Resource":["arn:aws:s3:::script-demo/mine/*"]}]}`))
		env[name+"_KEY"], env[name+"_SECRET"], env[name+"_SESSION"] = v.AccessKeyID, v.SecretAccessKey, v.SessionToken
	}
	runScripts(t, "testdata/servers", env)
}

// retained creates buckets with Object Lock and a default retention, and returns an
// endpoint that denies requests for any other retention.
func retained(t *testing.T, m *servers.Server, names ...string) string {
	t.Helper()
	c := serverstest.S3Client(m)
	var objects []string
	for _, name := range names {
		if _, err := c.CreateBucket(t.Context(), &s3.CreateBucketInput{Bucket: &name, ObjectLockEnabledForBucket: aws.Bool(true)}); err != nil {
			t.Fatal(err)
		}
		if _, err := c.PutObjectLockConfiguration(t.Context(), &s3.PutObjectLockConfigurationInput{
			Bucket: &name, ObjectLockConfiguration: &types.ObjectLockConfiguration{
				ObjectLockEnabled: types.ObjectLockEnabledEnabled,
				Rule: &types.ObjectLockRule{DefaultRetention: &types.DefaultRetention{
					Mode: types.ObjectLockRetentionModeCompliance, Days: aws.Int32(1),
				}},
			},
		}); err != nil {
			t.Fatal(err)
		}
		objects = append(objects, "arn:aws:s3:::"+name+"/*")
	}
	return policytest.NewProxy(t, m.URL, nil, fmt.Appendf(nil,
		`{"Version":"2012-10-17","Statement":[{"Sid":"Deny","Effect":"Deny","Principal":"*","Action":["s3:PutObjectRetention"],"Resource":["%s"]}]}`,
		strings.Join(objects, `","`))).URL
}

// TestNoKMSScripts runs the scripts about MinIO without KMS.
func TestNoKMSScripts(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	m, d := serverstest.SharedMinIONoKMS(t), serverstest.SharedDynalite(t)
	makeBuckets(t, m, "nokms", "quick")
	runScripts(t, "testdata/nokms", serverEnv(m, d))
}

// TestExpiryScripts runs the script about a store that checks no signatures: moto.
func TestExpiryScripts(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	m, d := serverstest.SharedMoto(t), serverstest.SharedDynalite(t)
	makeBuckets(t, m, "expiry")
	runScripts(t, "testdata/expiry", serverEnv(m, d))
}

// interrupted runs s3fence against m, and interrupts it when it reaches the fault held.
func interrupted(t *testing.T, m *servers.Server, fault faultproxy.Rule, stdin string, args ...string) (exitCode int, stdout, stderr string) {
	t.Helper()
	p, err := faultproxy.New(m.URL)
	if err != nil {
		t.Fatal(err)
	}
	defer p.Close()
	held := p.Hold(fault)
	cmd := program(t, m, append(args, "--json", "--token", tokenOf48)...)
	cmd.Env = append(cmd.Env, "AWS_ENDPOINT_URL_S3="+p.URL())
	cmd.Stdin = strings.NewReader(stdin)
	var out, errs bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &errs
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	<-held.Reached()
	if err := cmd.Process.Signal(os.Interrupt); err != nil {
		t.Fatal(err)
	}
	err = cmd.Wait()
	t.Logf("%s%s", &out, &errs)
	var exit *exec.ExitError
	if !errors.As(err, &exit) {
		t.Fatalf("exited with %v", err)
	}
	return exit.ExitCode(), out.String(), errs.String()
}

// interruptAt runs s3fence through the proxy, and sends it SIGINT once held is reached. The command
// sees the signal some time later: if the request is released before then, it may finish its work.
func interruptAt(t *testing.T, m *servers.Server, p *faultproxy.Proxy, held *faultproxy.Injection, args ...string) (wait func() (exitCode int, output string)) {
	t.Helper()
	cmd := program(t, serverstest.At(m, p.URL()), args...)
	var out bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &out
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	reached(t, held)
	if err := cmd.Process.Signal(os.Interrupt); err != nil {
		t.Fatal(err)
	}
	return func() (int, string) {
		_ = cmd.Wait() // the exit code is checked
		return cmd.ProcessState.ExitCode(), out.String()
	}
}

// Ctrl-C during prove: nothing is left behind, and existing objects stay.
func TestProveInterrupted(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	m := serverstest.SharedMinIO(t)
	const bucket = "prove-interrupt"
	makeBuckets(t, m, bucket)
	store := front.Unseal(s3store.New(serverstest.S3Client(m), bucket, nil))
	if _, err := store.Put(t.Context(), "p/s3fence-prove-mine", engine.PutRequest{Condition: engine.IfAbsent(), Body: engine.Bytes([]byte("x"))}); err != nil {
		t.Fatal(err)
	}
	for name, rule := range map[string]faultproxy.Rule{
		"put":      {Method: http.MethodPut, Nth: 4, Fault: faultproxy.Fault{Kind: faultproxy.HoldAnswer}},
		"part":     {Method: http.MethodPut, Query: "partNumber=2", Fault: faultproxy.Fault{Kind: faultproxy.HoldAnswer}},
		"complete": {Method: http.MethodPost, Query: "uploadId", Fault: faultproxy.Fault{Kind: faultproxy.HoldAnswer}},
		"list":     {Method: http.MethodGet, Query: "list-type", Fault: faultproxy.Fault{Kind: faultproxy.HoldAnswer}},
	} {
		t.Run(name, func(t *testing.T) {
			p, err := faultproxy.New(m.URL)
			if err != nil {
				t.Fatal(err)
			}
			defer p.Close()
			held := p.Hold(rule)
			wait := interruptAt(t, m, p, held, "prove", "s3://"+bucket+"/p")
			if name == "list" { // the cleanup needs this answer, and may end before it sees the signal
				held.Release()
			}
			code, out := wait()
			if code != 130 && name != "list" {
				t.Errorf("exit code %d, want 130: %s", code, out)
			}
			var left []string
			for l, err := range store.List(t.Context(), engine.ListOptions{}) {
				if err != nil {
					t.Fatal(err)
				}
				left = append(left, l.Key)
			}
			for up, err := range store.Uploads(t.Context(), "") {
				left = append(left, fmt.Sprint("upload of ", up.Key, err))
			}
			if len(left) != 2 { // the one above, and the one from makeBuckets
				t.Errorf("left behind: %v\n%s", left, out)
			}
		})
	}
}

// Ctrl-C at any point of the demo leaves nothing behind, not even a write that lands during the cleanup.
func TestDemoInterrupted(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	m := serverstest.SharedMinIO(t)
	const bucket = "demo-interrupt"
	makeBuckets(t, m, bucket)
	store := front.Unseal(s3store.New(serverstest.S3Client(m), bucket, nil))
	// The new owner's write, its plain one, the late one, and the plain one over it.
	for n := 1; n <= 4; n++ {
		for _, kind := range []faultproxy.Kind{faultproxy.Hold, faultproxy.HoldAnswer} {
			t.Run(fmt.Sprintf("%d %s", n, kind), func(t *testing.T) {
				p, err := faultproxy.New(m.URL)
				if err != nil {
					t.Fatal(err)
				}
				defer p.Close()
				write := p.Hold(faultproxy.Rule{Method: http.MethodPut, Nth: n, Fault: faultproxy.Fault{Kind: kind}})
				cleanup := p.Hold(faultproxy.Rule{Method: http.MethodDelete, Fault: faultproxy.Fault{Kind: faultproxy.HoldAnswer}})
				wait := interruptAt(t, m, p, write, "demo", "s3://"+bucket+"/p")
				reached(t, cleanup)
				letArrive(t, p, write)
				cleanup.Release()
				code, out := wait()
				if code != 130 {
					t.Errorf("exit code %d, want 130: %s", code, out)
				}
				for l, err := range store.List(t.Context(), engine.ListOptions{Prefix: "p/"}) {
					t.Errorf("left behind: %s, %v\n%s", l.Key, err, out)
				}
			})
		}
	}
}

// Ctrl-C while the request is in flight: nothing is half-written, and the command reports
// whether the write was applied.
func TestInterrupt(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	m := serverstest.SharedMinIO(t)
	shareBucket(t, m, "interrupt")
	for _, tt := range []struct {
		name string
		verb string
		kind faultproxy.Kind
		exit int
		says string
	}{
		{"applied", http.MethodPut, faultproxy.HoldAnswer, 130, "interrupted: the write was applied to s3://interrupt/applied"},
		{"looking", http.MethodHead, faultproxy.Hold, 130, "interrupted, nothing was written"},
		{"held", http.MethodPut, faultproxy.Hold, 16, "did not show the write afterwards, but the write may still be applied"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			exit, _, stderr := interrupted(t, m, faultproxy.Rule{Method: tt.verb, Fault: faultproxy.Fault{Kind: tt.kind}},
				"bytes", "put", "-", "s3://interrupt/"+tt.name)
			if exit != tt.exit {
				t.Errorf("exit code %d, want %d", exit, tt.exit)
			}
			if !strings.Contains(stderr, tt.says) {
				t.Errorf("said %q, want %q", stderr, tt.says)
			}
		})
	}
}

// Ctrl-C with many objects: writes in flight are settled, no more start, and the summary
// shows how far the command got.
func TestInterruptMany(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	m := serverstest.SharedMinIO(t)
	g := shareBucket(t, m, "interrupt-many")
	old := nthToken(t, 47)
	for _, tt := range []struct {
		name string
		kind faultproxy.Kind
		exit int
		says string
	}{
		{"applied", faultproxy.HoldAnswer, 130, "the write was applied to s3://interrupt-many/applied/1"},
		{"held", faultproxy.Hold, 16, "may still be applied"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			for _, name := range []string{"0", "1", "2", "3"} {
				if _, err := g.Put(t.Context(), old, tt.name+"/"+name, engine.Bytes(nil), nil); err != nil {
					t.Fatal(err)
				}
			}
			exit, stdout, stderr := interrupted(t, m,
				faultproxy.Rule{Method: http.MethodDelete, Nth: 2, Fault: faultproxy.Fault{Kind: tt.kind}},
				"", "rm", "-r", "--concurrency", "1", "s3://interrupt-many/"+tt.name+"/")
			if exit != tt.exit || !strings.Contains(stderr, tt.says) {
				t.Errorf("exit code %d, said %q, want %d, %q", exit, stderr, tt.exit, tt.says)
			}
			if !strings.Contains(stdout, `"op":"rm-summary"`) || !strings.Contains(stdout, `"deleted":1`) {
				t.Errorf("the summary: %s", stdout)
			}
			for name, want := range map[string]error{"0": engine.ErrNotFound, "3": nil} {
				if _, err := g.Stat(t.Context(), tt.name+"/"+name); !errors.Is(err, want) {
					t.Errorf("%s: %v, want %v", name, err, want)
				}
			}
		})
	}
}
