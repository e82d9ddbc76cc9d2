package handlers

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os/exec"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/sse"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/storetest/storecheck"
	"github.com/s3fence/s3fence/internal/testhelp/faultproxy"
	"github.com/s3fence/s3fence/internal/testhelp/faulty"
	"github.com/s3fence/s3fence/internal/testhelp/lambdaapi"
	"github.com/s3fence/s3fence/internal/testhelp/policytest"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/internal/testhelp/tier"
)

// shell runs commands of the manual on the account's bucket, and returns their standard output.
func (a *account) shell(script string) string {
	a.t.Helper()
	build(a.t)
	cmd := exec.CommandContext(a.t.Context(), "sh", "-ec", strings.ReplaceAll(script, "s3://bucket", "s3://"+a.bucket))
	cmd.Env = a.environ()
	cmd.Stderr = a.t.Output()
	out, err := cmd.Output()
	check(a.t, err)
	return string(out)
}

// setUpConvert creates the scope of the named worker "convert".
func (a *account) setUpConvert() *account {
	a.t.Helper()
	return a.setUp("s3fence init --workers --scope convert s3://bucket/out/")
}

// setUp runs commands that create a scope. The table has its default name, so the account gets a DynamoDB server of its own.
func (a *account) setUp(script string) *account {
	a.t.Helper()
	a.dynalite = serverstest.Dynalite(a.t, nil)
	a.tables = faulty.Proxy(a.t, a.dynalite.URL)
	a.shell(script)
	a.s3.ClearRequests()
	a.tables.ClearRequests()
	return a
}

// eachConverter runs a test with the name of each of the named converters.
func eachConverter(t *testing.T, test func(t *testing.T, convert string)) {
	t.Parallel()
	for language, convert := range map[string]string{"Go": "convert", "Python": pythonConvert} {
		t.Run(language, func(t *testing.T) {
			t.Parallel()
			test(t, convert)
		})
	}
}

func convertTwins(t *testing.T, convert string) twins {
	w := twins{guarded: newAccount(t).setUpConvert(), plain: newAccount(t)}
	w.plain.unguarded = true
	w.guardedF = w.guarded.instance(convert)
	w.plainF = w.plain.instance(convert)
	return w
}

var lastSequencer atomic.Int64

// created returns the notification of an upload, with a new sequencer.
func (a *account) created(key, etag string) string {
	return fmt.Sprintf(`{"Records": [{"eventName": "ObjectCreated:Put", "s3": {"bucket": {"name": %q}, "object": {"key": %q, "eTag": %q, "sequencer": "%016X"}}}]}`,
		a.bucket, url.QueryEscape(key), etag, lastSequencer.Add(1))
}

// upload stores an object, and returns its notification.
func (a *account) upload(key, body string) string {
	a.t.Helper()
	out, err := a.direct.PutObject(a.t.Context(), &s3.PutObjectInput{Bucket: &a.bucket, Key: &key, Body: strings.NewReader(body)})
	check(a.t, err)
	return a.created(key, strings.Trim(*out.ETag, `"`))
}

func (a *account) remove(key string) {
	a.t.Helper()
	_, err := a.direct.DeleteObject(a.t.Context(), &s3.DeleteObjectInput{Bucket: &a.bucket, Key: &key})
	check(a.t, err)
}

// writesOf counts the PUT requests that functions have sent for a key.
func (a *account) writesOf(key string) (n int) {
	for _, q := range a.s3.Requests() {
		if q.Method == http.MethodPut && q.Key == key {
			n++
		}
	}
	return n
}

// lastArgumentOfAWS replaces aws iam create-policy with a function that prints the policy's document.
const lastArgumentOfAWS = `aws() { for last; do :; done; printf %s "$last"; }` + "\n"

// wantAllowed checks that the writer's role for "convert" allows every request that functions have sent.
func (a *account) wantAllowed() {
	a.t.Helper()
	a.wantAllowedBy("convert",
		a.shell("s3fence policy --role writer --scope convert s3://bucket/out/"),
		strings.ReplaceAll(example(a.t, eventsPage, `"s3:GetObject"`), ":::bucket", ":::"+a.bucket))
}

// wantAllowedBy is wantAllowed for a role with these policies.
// Requests to DynamoDB count as requests for scope.
func (a *account) wantAllowedBy(scope string, policies ...string) {
	a.t.Helper()
	var role []*policytest.Policy
	for _, text := range policies {
		p, err := policytest.Parse([]byte(text))
		check(a.t, err)
		role = append(role, p)
	}
	var sent []policytest.Request
	for _, q := range a.s3.Requests() {
		if q.Method == http.MethodDelete && strings.Contains(q.Key, storecheck.Folder) {
			continue // the store check works without removing its versions
		}
		r := httptest.NewRequestWithContext(a.t.Context(), q.Method, q.Path+"?"+q.Query, nil)
		r.Header = q.Header
		for _, asked := range policytest.Requests(r) {
			if prefix, listing := r.URL.Query()["prefix"]; listing {
				asked.Context = map[string][]string{"s3:prefix": prefix}
			}
			sent = append(sent, asked)
		}
		if q.Upstream == http.StatusNotFound { // AWS would respond with 403 without this permission
			sent = append(sent, policytest.Request{Action: "s3:ListBucket", Resource: "arn:aws:s3:::" + a.bucket, Context: map[string][]string{"s3:prefix": {q.Key}}})
		}
	}
	for _, q := range a.tables.Requests() {
		sent = append(sent, policytest.Request{
			Action: "dynamodb:" + q.Op, Resource: "arn:aws:dynamodb:us-east-1:111122223333:table/s3fence",
			Context: map[string][]string{"dynamodb:LeadingKeys": {scope}},
		})
	}
	if len(sent) == 0 {
		a.t.Error("no function has sent a request")
	}
	for _, asked := range sent {
		if d, sid := policytest.Decide(asked, role...); d != policytest.Allowed {
			a.t.Errorf("%s of %s is %s (%s)", asked.Action, asked.Resource, d, sid)
		}
	}
}

// The function leaves the same bytes as its twin, and needs only the guide's role.
func TestConvertEqualsItsTwin(t *testing.T) { eachConverter(t, testConvertEqualsItsTwin) }

func testConvertEqualsItsTwin(t *testing.T, convert string) {
	w := convertTwins(t, convert)
	w.both("five equal deliveries", 1, func(a *account, f instance) {
		e := a.upload("in/a", "one")
		f.succeeds(e, e, e)
		a.instance(convert).succeeds(e, e)
	})
	w.guarded.wantIn("out/a", "ONE")
	w.both("a retry after the PUT", 1, func(a *account, f instance) {
		e := a.upload("in/a", "two")
		resume := f.pausedAt(holdAnswer(a.s3, putOf("out/a")), e)
		a.instance(convert).succeeds(e, e)
		a.wantSuccess(resume())
	})
	if n := w.guarded.writesOf("out/a"); n != 2 {
		t.Errorf("two uploads have caused %d writes", n)
	}
	w.both("a failed read, a failed write and a retry", 1, func(a *account, f instance) {
		e := a.upload("in/a", "three")
		f.failsAt(a.s3, faultproxy.Rule{Method: http.MethodGet, Key: "in/a"}, e)
		f.failsAt(a.s3, putOf("out/a"), e)
		a.wantIn("out/a", "TWO")
		f.succeeds(e)
	})
	w.both("the same input again", 1, func(a *account, f instance) { f.succeeds(a.upload("in/a", "three")) })
	w.both("events in reverse order", 1, func(a *account, f instance) {
		older := a.upload("in/a", "four")
		f.succeeds(a.upload("in/a", "five"), older)
	})
	w.guarded.wantIn("out/a", "FIVE")
	w.both("inputs that are deleted before their events", 1, func(a *account, f instance) {
		for _, key := range []string{"in/a", "in/b"} {
			e := a.upload(key, "six")
			a.remove(key)
			f.succeeds(e)
		}
	})
	w.both("folder markers, other keys and S3's test event", 1, func(a *account, f instance) {
		f.succeeds(a.upload("in/", ""), a.upload("in/album/", ""), a.upload("inbox/a", "x"), a.upload("old/in/a", "x"))
		f.succeeds(`{"Service": "Amazon S3", "Event": "s3:TestEvent", "Bucket": "bucket"}`)
	})
	w.both("an empty input, an empty eTag and a quoted one", 3, func(a *account, f instance) {
		f.succeeds(a.upload("in/empty", ""), a.created("in/empty", ""))
		f.succeeds(strings.NewReplacer(`"eTag": "`, `"eTag": "\"`, `", "sequencer"`, `\"", "sequencer"`).Replace(a.upload("in/quoted", "x")))
	})
	names := []string{"album/a", "album/ü +%41?#*[1].x", "album/ends with a space ", "two\nlines", "in/in", strings.Repeat("long/", 150) + "name"}
	w.both("odd names", 3+len(names), func(a *account, f instance) {
		for _, name := range names {
			f.succeeds(a.upload("in/"+name, name))
		}
	})
	w.guarded.wantAllowed()

	w.both("an input in another bucket", 4+len(names), func(a *account, f instance) {
		f.succeeds(newAccount(t).upload("in/elsewhere", "x"))
	})
	w.guardedF.fails(lambdaapi.Message("1", w.guarded.upload("in/a", "seven"))) // a queue would delete a skipped message
}

// Concurrent events all succeed, and a burst for one key ends with its last upload.
func TestConvertBursts(t *testing.T) { eachConverter(t, testConvertBursts) }

func testConvertBursts(t *testing.T, convert string) {
	w := convertTwins(t, convert)
	instances := map[*account][]instance{w.guarded: w.guarded.instances(6, convert), w.plain: w.plain.instances(6, convert)}
	w.both("six keys", 6, func(a *account, _ instance) {
		atOnce(instances[a], func(n int) string { return a.upload(fmt.Sprint("in/", n), fmt.Sprint("file ", n)) })
	})
	w.both("six deliveries of one event", 6, func(a *account, _ instance) {
		e := a.upload("in/0", "duplicate")
		atOnce(instances[a], func(int) string { return e })
	})
	// Without the comparison of ETags, each of these events would write the last upload's output.
	w.both("six uploads before the first event", 6, func(a *account, f instance) {
		var pending []string
		for n := range instances[a] {
			pending = append(pending, a.upload("in/1", fmt.Sprint("version ", n)))
		}
		f.succeeds(pending...)
	})
	a := w.guarded
	atOnce(instances[a], func(n int) string { return a.upload("in/2", fmt.Sprint("version ", n)) })
	a.wantIn("out/2", "VERSION 5")
}

// A paused invocation never overwrites the output of a newer upload. Its twin does.
func TestConvertPauses(t *testing.T) { eachConverter(t, testConvertPauses) }

func testConvertPauses(t *testing.T, convert string) {
	w := convertTwins(t, convert)
	for a, want := range map[*account]string{w.guarded: "NEWER", w.plain: "OLDER"} {
		f := a.instances(2, convert)
		f[0].succeeds(a.upload("in/read-existing", "first"), a.upload("in/write-existing", "first"))
		for _, key := range []string{"read-new", "read-existing", "write-new", "write-existing"} {
			pause := putOf("out/" + key)
			if strings.HasPrefix(key, "read") {
				pause = faultproxy.Rule{Method: http.MethodGet, Key: "in/" + key, Fault: faultproxy.Fault{Kind: faultproxy.HoldAnswer}}
			}
			resume := f[0].pausedAt(a.s3.Hold(pause), a.upload("in/"+key, "older"))
			f[1].succeeds(a.upload("in/"+key, "newer"))
			a.wantSuccess(resume())
			a.wantIn("out/"+key, want)
		}
	}
}

// Without a filter, the trigger reports every object. The function converts each kind of upload, and does not
// trigger itself.
func TestConvertWithAnUnfilteredTrigger(t *testing.T) {
	eachConverter(t, testConvertWithAnUnfilteredTrigger)
}

func testConvertWithAnUnfilteredTrigger(t *testing.T, convert string) {
	ctx := t.Context()
	w := convertTwins(t, convert)
	large := strings.Repeat("x", 7<<20)
	w.both("a PUT, a multipart upload and a copy", 3, func(a *account, f instance) {
		client := serverstest.MinIOClient(t, a.minio)
		a.put("in/single", "text")
		_, err := client.PutObject(ctx, a.bucket, "in/parts", strings.NewReader(large), int64(len(large)), minio.PutObjectOptions{PartSize: 5 << 20})
		check(t, err)
		_, err = client.CopyObject(ctx, minio.CopyDestOptions{Bucket: a.bucket, Object: "in/copy"}, minio.CopySrcOptions{Bucket: a.bucket, Object: "in/single"})
		check(t, err)
		for o := range client.ListObjects(ctx, a.bucket, minio.ListObjectsOptions{Prefix: "in/"}) {
			check(t, o.Err)
			f.succeeds(a.created(o.Key, o.ETag))
		}
	})
	a := w.guarded
	a.wantAllowed()

	written := a.files("")
	written["in/.s3fence/profile.json"] = ""
	a.s3.ClearRequests()
	for key := range written {
		if engine.IsOwn(key) || strings.HasPrefix(key, "out/") {
			w.guardedF.succeeds(a.created(key, ""))
		}
	}
	for _, q := range a.s3.Requests() {
		if q.Method == http.MethodPut && !strings.Contains(q.Key, storecheck.Folder) {
			t.Errorf("its own events made it write %s", q.Key)
		}
	}
}

func TestConvertWithKMS(t *testing.T) { eachConverter(t, testConvertWithKMS) }

func testConvertWithKMS(t *testing.T, convert string) {
	tier.Second(t)
	a := newAccountOn(t, serverstest.SharedMinIO(t))
	check(t, serverstest.MinIOClient(t, a.minio).SetBucketEncryption(t.Context(), a.bucket, sse.NewConfigurationSSEKMS("s3fence-key")))
	f := a.setUpConvert().instance(convert)
	a.put("out/a", "written without s3fence")
	for range 4 {
		f.succeeds(a.upload("in/a", "same"))
	}
	a.wantIn("out/a", "SAME")
	if n := a.writesOf("out/a"); n != 4 {
		t.Errorf("four identical uploads have caused %d writes", n)
	}
}

// A resent event keeps its output. A test event needs a new sequencer and no eTag.
func TestConvertAgain(t *testing.T) { eachConverter(t, testConvertAgain) }

func testConvertAgain(t *testing.T, convert string) {
	a := newAccount(t).setUpConvert()
	f := a.instance(convert)
	a.put("in/a", "first")
	e := a.created("in/a", "")
	f.succeeds(e)
	a.put("in/a", "second")
	f.succeeds(e, a.created("in/a", "0123456789abcdef0123456789abcdef"))
	a.wantIn("out/a", "FIRST")
	if !strings.Contains(f.Log(), "remove the eTag") {
		t.Error("the log does not say why the test event was skipped")
	}
	f.succeeds(a.created("in/a", ""))
	a.wantIn("out/a", "SECOND")
}

// No output must wait, whatever its key has held before.
func TestConvertOverAnyOutput(t *testing.T) { eachConverter(t, testConvertOverAnyOutput) }

func testConvertOverAnyOutput(t *testing.T, convert string) {
	a := newAccount(t).setUpConvert()
	serverstest.KeepVersions(t, a.minio, a.bucket)
	f := a.instance(convert)
	for _, body := range []string{"same", "same", "other", "same"} {
		f.succeeds(a.upload("in/identical", body))
	}
	f.succeeds(a.upload("in/deleted", "old"), a.upload("in/overwritten", "old"), a.upload("in/large", strings.Repeat("x", 6<<20)))
	a.put("out/unguarded", "old")
	a.remove("out/deleted")
	a.put("out/overwritten", "plain")

	want := map[string]string{"out/identical": "SAME"}
	other := a.instance(convert)
	for _, name := range []string{"unguarded", "deleted", "overwritten", "large"} {
		other.succeeds(a.upload("in/"+name, "new"))
		want["out/"+name] = "NEW"
	}
	a.wantOutput("new uploads", want)
	a.wantAllowed()
}
