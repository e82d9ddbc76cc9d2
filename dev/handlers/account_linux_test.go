package handlers

import (
	"io"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/s3fence/s3fence/internal/base/scopename"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/issuer"
	"github.com/s3fence/s3fence/internal/testhelp/faultproxy"
	"github.com/s3fence/s3fence/internal/testhelp/faulty"
	"github.com/s3fence/s3fence/internal/testhelp/lambdaapi"
	"github.com/s3fence/s3fence/internal/testhelp/loopback"
	"github.com/s3fence/s3fence/internal/testhelp/proven"
	"github.com/s3fence/s3fence/internal/testhelp/servers"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/internal/testhelp/tier"
	"github.com/s3fence/s3fence/internal/testhelp/vouched"
	"github.com/s3fence/s3fence/s3store"
)

// timeout is that of every function. It is shorter than MinIO's full wait, which no test may cause.
const timeout = 8 * time.Minute

// An account has a bucket, DynamoDB and an API. Its functions reach each through a proxy.
type account struct {
	t               *testing.T
	bucket          string
	minio, dynalite *servers.Server
	direct          *s3.Client
	s3, tables, api *faultproxy.Proxy
	// apiFiles is the folder that the API serves.
	apiFiles string
	// unguarded makes every function its own twin.
	unguarded bool
}

func newAccount(t *testing.T) *account {
	t.Helper()
	tier.Second(t)
	return newAccountOn(t, serverstest.SharedMinIONoKMS(t))
}

func newAccountOn(t *testing.T, minio *servers.Server) *account {
	t.Helper()
	a := &account{t: t, bucket: serverstest.Name(t), minio: minio, dynalite: serverstest.SharedDynalite(t), apiFiles: t.TempDir()}
	a.direct = serverstest.S3Client(a.minio)
	_, err := a.direct.CreateBucket(t.Context(), &s3.CreateBucketInput{Bucket: &a.bucket})
	check(t, err)
	api := loopback.NewServer(http.FileServer(http.Dir(a.apiFiles)))
	t.Cleanup(api.Close)
	a.s3 = faulty.Proxy(t, a.minio.URL)
	a.tables = faulty.Proxy(t, a.dynalite.URL)
	a.api = faulty.Proxy(t, api.URL)
	proven.At(t, a.minio, a.bucket, a.s3.URL())
	return a
}

func (a *account) put(key, body string) {
	a.t.Helper()
	_, err := a.direct.PutObject(a.t.Context(), &s3.PutObjectInput{Bucket: &a.bucket, Key: &key, Body: strings.NewReader(body)})
	check(a.t, err)
}

// files returns what a reader without s3fence finds under a prefix.
func (a *account) files(prefix string) map[string]string {
	a.t.Helper()
	list, err := a.direct.ListObjectsV2(a.t.Context(), &s3.ListObjectsV2Input{Bucket: &a.bucket, Prefix: &prefix})
	check(a.t, err)
	files := make(map[string]string)
	for _, o := range list.Contents {
		object, err := a.direct.GetObject(a.t.Context(), &s3.GetObjectInput{Bucket: &a.bucket, Key: o.Key})
		check(a.t, err)
		body, err := io.ReadAll(object.Body)
		object.Body.Close()
		check(a.t, err)
		files[*o.Key] = string(body)
	}
	return files
}

// wantIn checks that a file has these words.
func (a *account) wantIn(key, words string) {
	a.t.Helper()
	if got := a.files(key)[key]; !strings.Contains(got, words) {
		a.t.Fatalf("%s holds %q, want %q in it", key, got, words)
	}
}

// wantOutput checks every byte in the folder out/.
func (a *account) wantOutput(after string, want map[string]string) {
	a.t.Helper()
	if got := a.files("out/"); !maps.Equal(got, want) {
		a.t.Fatalf("after %s the output is\n%q, want\n%q", after, got, want)
	}
}

// displace takes a file's lease from an owner that is paused.
func (a *account) displace(key string) {
	a.t.Helper()
	store := front.Unseal(s3store.New(a.direct, a.bucket, nil))
	leases := issuer.NewS3(store, "")
	held, err := leases.Lease(a.t.Context(), scopename.Of("s3://"+a.bucket+"/"+key+"/"))
	check(a.t, err)
	_, err = issuer.BreakLease(a.t.Context(), leases, held.Token, issuer.LeaseOptions{Owner: "test", Guard: vouched.Guard(store, nil)})
	check(a.t, err)
}

// freezeOwner stops the process that holds a file's lease, which then runs out in a second.
func (a *account) freezeOwner(key string) (thaw func()) {
	a.t.Helper()
	leases := issuer.NewS3(front.Unseal(s3store.New(a.direct, a.bucket, nil)), "")
	scope := scopename.Of("s3://" + a.bucket + "/" + key + "/")
	held, err := leases.Lease(a.t.Context(), scope)
	check(a.t, err)
	pid, err := strconv.Atoi(regexp.MustCompile(`:(\d+)`).FindStringSubmatch(held.Owner)[1])
	check(a.t, err)
	check(a.t, syscall.Kill(pid, syscall.SIGSTOP))
	short := held
	short.TTL = issuer.MinLeaseTTL
	short.Version = engine.WriteID{1}
	_, err = leases.SwapLease(a.t.Context(), scope, held.Version, short, engine.Record{}) // after a heartbeat, it only takes longer
	check(a.t, err)
	return func() { check(a.t, syscall.Kill(pid, syscall.SIGCONT)) }
}

// An instance is one process of a function.
type instance struct {
	*lambdaapi.Function
	t *testing.T
}

// instance returns a new instance of a handler of testdata, or of one in Python, whose name has a dot.
func (a *account) instance(handler string, env ...string) instance {
	build(a.t)
	command := []string{filepath.Join(scratch, "function")}
	switch {
	case strings.HasPrefix(handler, "worker_"):
		command = append(pythonWithLayer(a.t), "-m", "awslambdaric", handler)
	case strings.Contains(handler, "."):
		if a.unguarded {
			handler = "job.unguarded"
		}
		command = pythonCommand(a.t, handler)
	}
	if a.unguarded {
		env = append(env, "UNGUARDED=1")
	}
	env = append(env, "HANDLER="+handler)
	f := lambdaapi.New(a.t, append(a.environ(), env...), command...)
	f.Freeze = true
	return instance{f, a.t}
}

// environ returns the variables of the account's functions and commands.
func (a *account) environ() []string {
	return []string{
		"BUCKET=" + a.bucket, "API=" + a.api.URL(), "PATH=" + scratch, "HOME=" + os.DevNull,
		"AWS_ENDPOINT_URL=" + a.s3.URL(), "AWS_ENDPOINT_URL_DYNAMODB=" + a.tables.URL(), "AWS_EC2_METADATA_DISABLED=true",
		"AWS_ACCESS_KEY_ID=" + a.minio.AccessKey, "AWS_SECRET_ACCESS_KEY=" + a.minio.SecretKey, "AWS_DEFAULT_REGION=" + a.minio.Region,
	}
}

func (a *account) instances(n int, handler string) (all []instance) {
	for range n {
		all = append(all, a.instance(handler))
	}
	return all
}

// succeeded reports whether an invocation has done its work.
func succeeded(result string) bool {
	return slices.Contains([]string{"response null", lambdaapi.Done, `response {"batchItemFailures": []}`}, result)
}

func (f instance) succeeds(events ...string) {
	f.t.Helper()
	for _, event := range events {
		if result := f.Invoke(event, timeout); !succeeded(result) {
			f.t.Errorf("%.300s: %s", event, result)
		}
	}
}

// fails checks that the function asks for another delivery, and returns its answer.
func (f instance) fails(event string) string {
	f.t.Helper()
	result := f.Invoke(event, timeout)
	if !strings.HasPrefix(result, "error ") && !strings.Contains(result, "itemIdentifier") {
		f.t.Fatalf("%.300s should fail: %s", event, result)
	}
	return result
}

// deny makes some requests fail, until the injection is removed.
func deny(p *faultproxy.Proxy, step faultproxy.Rule) *faultproxy.Injection {
	step.Times = faultproxy.Forever
	step.Fault = faultproxy.Fault{Kind: faultproxy.Status, Status: http.StatusForbidden}
	return p.Add(step)
}

// failsAt delivers an event while some requests are denied.
func (f instance) failsAt(p *faultproxy.Proxy, step faultproxy.Rule, event string) {
	f.t.Helper()
	denied := deny(p, step)
	defer denied.Remove()
	if result := f.fails(event); denied.Fired() == 0 {
		f.t.Fatalf("it has failed before %v: %s", step, result)
	}
}

// pausedAt delivers an event, and returns once a request is held. resume returns the invocation's result.
func (f instance) pausedAt(held *faultproxy.Injection, event string) (resume func() string) {
	f.t.Helper()
	result := make(chan string, 1)
	go func() { result <- f.Invoke(event, timeout) }()
	select {
	case <-held.Reached():
	case early := <-result:
		f.t.Fatalf("it has ended before %v: %s", held.Rule(), early)
	}
	resume = sync.OnceValue(func() string {
		held.Remove()
		return <-result
	})
	f.t.Cleanup(func() { resume() })
	return resume
}

// atOnce gives each instance an event as soon as that is made. All must succeed.
func atOnce(instances []instance, event func(n int) string) {
	var running sync.WaitGroup
	defer running.Wait()
	for n, f := range instances {
		e := event(n)
		running.Go(func() { f.succeeds(e) })
	}
}

func putOf(key string) faultproxy.Rule { return faultproxy.Rule{Method: http.MethodPut, Key: key} }

// holdAnswer holds the answer to a request, so that a function goes on with what was true before.
func holdAnswer(p *faultproxy.Proxy, r faultproxy.Rule) *faultproxy.Injection {
	r.Fault.Kind = faultproxy.HoldAnswer
	return p.Hold(r)
}
