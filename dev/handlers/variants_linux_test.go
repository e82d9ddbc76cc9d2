package handlers

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"mime/multipart"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/notification"
	"github.com/minio/minio-go/v7/pkg/sse"

	"github.com/s3fence/s3fence/internal/testhelp/faultproxy"
	"github.com/s3fence/s3fence/internal/testhelp/lambdaapi"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/internal/testhelp/tier"
)

// uploadForm stores an object as a browser does, and returns the notification that MinIO sends.
func (a *account) uploadForm(key, body string) string {
	t := a.t
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	client := serverstest.MinIOClient(t, a.minio)
	var received sync.Map
	go func() {
		for n := range client.ListenBucketNotification(ctx, a.bucket, "", "", []string{"s3:ObjectCreated:*"}) {
			for _, r := range n.Records {
				received.Store(r.S3.Object.Key, n)
			}
		}
	}()
	// MinIO buffers that stream, and does not confirm the subscription. Large events push the others through. An
	// event includes the client's user agent.
	pinger := serverstest.MinIOClient(t, a.minio)
	await := func(key string) notification.Info {
		var n any
		serverstest.Until(t, "the notification of "+key, func() bool {
			padding := make([]byte, 3000)
			rand.Read(padding)
			pinger.SetAppInfo("ping", hex.EncodeToString(padding))
			_, err := pinger.PutObject(ctx, a.bucket, "ping", strings.NewReader(""), 0, minio.PutObjectOptions{})
			check(t, err)
			n, _ = received.Load(key)
			return n != nil
		})
		return n.(notification.Info)
	}
	await("ping")

	policy := minio.NewPostPolicy()
	check(t, policy.SetBucket(a.bucket))
	check(t, policy.SetKey(key))
	check(t, policy.SetExpires(time.Now().Add(time.Hour)))
	target, fields, err := client.PresignedPostPolicy(ctx, policy)
	check(t, err)
	var encoded bytes.Buffer
	form := multipart.NewWriter(&encoded)
	for name, value := range fields {
		check(t, form.WriteField(name, value))
	}
	file, err := form.CreateFormFile("file", "upload")
	check(t, err)
	fmt.Fprint(file, body)
	check(t, form.Close())
	response, err := http.Post(target.String(), form.FormDataContentType(), &encoded)
	check(t, err)
	response.Body.Close()
	if response.StatusCode != http.StatusNoContent {
		t.Fatalf("the form got %s", response.Status)
	}
	n := await(key)
	if etag := n.Records[0].S3.Object.ETag; len(etag) != 96 {
		t.Fatalf("the ETag %s is not sealed", etag)
	}
	event, err := json.Marshal(n)
	check(t, err)
	return string(event)
}

func TestConvertFormUploads(t *testing.T) { eachConverter(t, testConvertFormUploads) }

func testConvertFormUploads(t *testing.T, convert string) {
	tier.Second(t)
	for _, encryption := range []*sse.Configuration{sse.NewConfigurationSSES3(), sse.NewConfigurationSSEKMS("s3fence-key")} {
		a := newAccountOn(t, serverstest.SharedMinIO(t))
		check(t, serverstest.MinIOClient(t, a.minio).SetBucketEncryption(t.Context(), a.bucket, encryption))
		a.setUpConvert()
		a.instance(convert).succeeds(a.uploadForm("in/direct", "one"))
		a.instance(convert, "VARIANT=queue").succeeds(lambdaapi.Message("1", a.uploadForm("in/queued", "two")))
		a.wantOutput("two form uploads", map[string]string{"out/direct": "ONE", "out/queued": "TWO"})
	}
}

func TestConvertBehindAQueue(t *testing.T) { eachConverter(t, testConvertBehindAQueue) }

func testConvertBehindAQueue(t *testing.T, convert string) {
	a := newAccount(t).setUpConvert()
	f := []instance{a.instance(convert, "VARIANT=queue"), a.instance(convert, "VARIANT=queue")}
	e := a.upload("in/a", "first")
	f[0].failsAt(a.s3, putOf("out/a"), lambdaapi.Message("0", e))
	for range 2 {
		atOnce(f, func(int) string { return lambdaapi.Message(fmt.Sprint(lastSequencer.Add(1)), e) })
	}
	a.wantIn("out/a", "FIRST")
	resume := f[0].pausedAt(a.s3.Hold(putOf("out/a")), lambdaapi.Message("older", a.upload("in/a", "older")))
	f[1].succeeds(lambdaapi.Message("newer", a.upload("in/a", "newer")))
	a.wantSuccess(resume())
	a.wantIn("out/a", "NEWER")
	f[0].succeeds(lambdaapi.Message("test", `{"Service": "Amazon S3", "Event": "s3:TestEvent"}`))
	for _, body := range []string{"text", `{"Type": "Notification", "Message": "{}"}`, `{"detail-type": "Object Created"}`} {
		f[0].fails(lambdaapi.Message("other", body))
	}
	a.wantAllowed()
}

// A folder marker and an identical thumbnail can always be rewritten.
func TestSeveralOutputs(t *testing.T) { eachConverter(t, testSeveralOutputs) }

func testSeveralOutputs(t *testing.T, convert string) {
	a := newAccount(t).setUpConvert()
	f := []instance{a.instance(convert, "VARIANT=outputs"), a.instance(convert, "VARIANT=outputs")}
	e := a.created("first", "")
	f[0].failsAt(a.s3, putOf("out/name"), e)
	atOnce(f, func(int) string { return e })
	f[0].succeeds(a.created("second", ""))
	f[1].succeeds(a.created("third", ""))
	a.wantOutput("the third event", map[string]string{"out/thumbnail": "same", "out/folder/": "", "out/name": "third"})
	if n := a.writesOf("out/folder/"); n != 3 {
		t.Errorf("three events have written the marker %d times", n)
	}
}

// The function itself reports a request that hangs until the deadline, and handles the retry.
func TestConvertWithAHungRequest(t *testing.T) { eachConverter(t, testConvertWithAHungRequest) }

func testConvertWithAHungRequest(t *testing.T, convert string) {
	a := newAccount(t).setUpConvert()
	f := a.instance(convert)
	f.MayKill = func() bool { return false }
	f.succeeds(a.upload("in/warm", "data"))
	for name, tt := range map[string]struct {
		proxy *faultproxy.Proxy
		rule  faultproxy.Rule
	}{
		"token": {a.tables, faultproxy.Rule{Op: "UpdateItem"}},
		"write": {a.s3, putOf("out/write")},
	} {
		tt.rule.Times = faultproxy.Forever
		held := tt.proxy.Hold(tt.rule)
		e := a.upload("in/"+name, "data")
		result := f.Invoke(e, 5*time.Second)
		t.Log(result)
		if !strings.HasPrefix(result, "error ") || len(a.files("out/"+name)) > 0 {
			t.Errorf("with a hung %s, want an error and no output", name)
		}
		held.Remove()
		f.succeeds(e)
		a.wantIn("out/"+name, "DATA")
	}
}
