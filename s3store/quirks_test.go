package s3store_test

import (
	"bytes"
	"errors"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/testhelp/faultproxy"
	"github.com/s3fence/s3fence/internal/testhelp/faulty"
	"github.com/s3fence/s3fence/internal/testhelp/noise"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/s3store"
)

// withEachSDK runs f with each SDK, on a new bucket of MinIO behind a new proxy.
func withEachSDK(t *testing.T, f func(*testing.T, *faultproxy.Proxy, engine.Store)) {
	m := serverstest.SharedMinIO(t)
	for _, sdk := range sdks {
		t.Run(sdk.name, func(t *testing.T) {
			p := faulty.Proxy(t, m.URL)
			f(t, p, bothSDKs(serverstest.At(m, p.URL()), nil)[sdk.name](t, newBucket(t, serverstest.S3Client(m), false)))
		})
	}
}

func holds(t *testing.T, s engine.Store, key string, want []byte) engine.Object {
	t.Helper()
	obj, r, err := s.Get(t.Context(), key, engine.ReadOptions{})
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	if got, err := io.ReadAll(r); err != nil || !bytes.Equal(got, want) {
		t.Errorf("%s holds %d other bytes: %v", key, len(got), err)
	}
	return obj
}

// Under R2's documented rules, a guard writes, replaces at once, uploads in parts and copies.
func TestRulesOfR2(t *testing.T) {
	big := noise.Bytes(1, 13<<20)
	withEachSDK(t, func(t *testing.T, p *faultproxy.Proxy, s engine.Store) {
		p.AsR2(300 * time.Millisecond)
		g := engine.New(s, inScope(t, s, engine.Options{Profile: front.EngineProfile(s3store.AWSProfile(""))}))
		for n, body := range [][]byte{[]byte("one"), []byte("two"), big} {
			tok, _ := engine.NewToken(engine.IssuerID{1}, "s", int64(n+1))
			if _, err := g.Put(t.Context(), tok, "k", engine.Bytes(body), &engine.PutOptions{PartSize: engine.MinPart}); err != nil {
				t.Fatal(err)
			}
			if sum := holds(t, s, "k", body).Checksum; sum.Algorithm != "CRC64NVME" {
				t.Errorf("write %d has the checksum %+v", n, sum)
			}
		}
		if _, err := g.Copy(t.Context(), testToken(t), "copy", engine.CopyFrom{Key: "k"}, nil); err != nil {
			t.Fatal(err)
		}
		up, err := s.CreateUpload(t.Context(), "other", engine.UploadRequest{})
		if err != nil {
			t.Fatal(err)
		}
		_, err = s.CopyPart(t.Context(), up, 1, engine.CopySource{Key: "k", ETag: `"changed"`, Size: 1})
		only(t, "a copy of a source that has changed", err, engine.ErrPreconditionFailed)
		now := holds(t, s, "copy", big).Date
		_, err = s.Put(t.Context(), "late", engine.PutRequest{Condition: engine.IfAbsent().Within(engine.Limit{From: now.Add(-time.Hour), For: time.Minute})})
		if !errors.Is(err, engine.ErrExpired) {
			t.Errorf("a late write: %v", err)
		}
	})
}

// Parts get Content-MD5 once the bucket has asked for it, and no sooner.
func TestObjectLockNeedsMD5(t *testing.T) {
	withEachSDK(t, func(t *testing.T, p *faultproxy.Proxy, s engine.Store) {
		up, err := s.CreateUpload(t.Context(), "k", engine.UploadRequest{})
		if err != nil {
			t.Fatal(err)
		}
		if _, err := s.UploadPart(t.Context(), up, 1, engine.Bytes([]byte("x"))); err != nil || p.Requests()[1].Header.Get("Content-Md5") != "" {
			t.Errorf("without Object Lock: %v, %v", p.Requests()[1].Header, err)
		}
		p.ObjectLockAsAWS()
		if s.Traits().StreamsParts {
			_, err := s.StreamPart(t.Context(), up, 1, strings.NewReader("y"), 1)
			only(t, "the first stream", err, engine.ErrConflict)
			r := strings.NewReader("y")
			if _, err = s.StreamPart(t.Context(), up, 1, r, 1); !errors.Is(err, engine.ErrUnsupported) || r.Len() != 1 {
				t.Errorf("the next stream: %v, %d bytes left", err, r.Len())
			}
		}
		part, err := s.UploadPart(t.Context(), up, 1, engine.Bytes([]byte("z")))
		if err == nil {
			_, err = s.CompleteUpload(t.Context(), up, engine.CompleteRequest{Condition: engine.IfAbsent(), Parts: []engine.Part{part}})
		}
		if err != nil {
			t.Fatal(err)
		}
		holds(t, s, "k", []byte("z"))
	})
}

// A write outlasts throttling that goes on for more attempts than other failures get.
func TestThrottling(t *testing.T) {
	withEachSDK(t, func(t *testing.T, p *faultproxy.Proxy, s engine.Store) {
		g := scopedGuard(t, s, engine.Options{Backoff: func(int) time.Duration { return 0 }})
		for _, c := range []struct {
			key, rule string
			kms       int
			reason    string
		}{
			{"put", "PUT times=25 status=503", 0, ""},
			{"head", "HEAD key=head times=25 status=503", 0, ""},
			{"kms", "", 25, ""},
			{"slow", "PUT key=slow times=all status=503", 0, "outcome-unknown"},
			{"many", "PUT key=many times=all status=429", 0, "not-sent"},
			{"broken", "PUT times=10 status=500", 0, "outcome-unknown"},
		} {
			if _, err := p.AddText(c.rule); err != nil {
				t.Fatal(err)
			}
			p.ThrottleKMS(c.kms)
			_, err := g.Put(t.Context(), testToken(t), c.key, engine.Bytes(nil), nil)
			if reason, _ := engine.Explain(err); err != nil && reason != c.reason || err == nil && c.reason != "" {
				t.Errorf("%s: %s: %v", c.key, reason, err)
			}
		}
	})
}

// A store whose profile says that it ignores the condition on a copy's source is checked by us.
func TestIgnoredSourceCondition(t *testing.T) {
	var checked soundStore
	server := serve(t, func(w http.ResponseWriter, r *http.Request) {
		if isCheck(r) {
			checked.ServeHTTP(w, r)
			return
		}
		switch r.Method {
		case http.MethodGet:
			objectAnswer(strings.Replace(profileOf(t, r.Host, true), "{", `{"limits": ["copy-source-if-match"],`, 1), nil)(w, r)
		case http.MethodHead:
			w.Header().Set("ETag", `"new"`)
		default:
			io.WriteString(w, `<CopyPartResult><ETag>"p"</ETag></CopyPartResult>`)
		}
	})
	s := client{url: server.URL}.aws(t).(*s3store.AWSAdapter)
	if _, err := s.Profile(nil, "", nil)(t.Context()); err != nil {
		t.Fatal(err)
	}
	for etag, want := range map[string]error{`"new"`: nil, `"old"`: engine.ErrPreconditionFailed} {
		if _, err := s.CopyPart(t.Context(), engine.Upload{Key: "k", ID: "u"}, 1, engine.CopySource{Key: "from", ETag: etag}); !errors.Is(err, want) {
			t.Errorf("%s: %v", etag, err)
		}
	}
}

// answering returns a client without a dialer, whose requests get these statuses and bodies.
func answering(endpoint *string, answer func(*http.Request) (int, string)) *s3.Client {
	return s3.New(s3.Options{
		Region: "us-east-1", BaseEndpoint: endpoint, DisableS3ExpressSessionAuth: aws.Bool(true),
		HTTPClient: smithyhttp.ClientDoFunc(func(r *http.Request) (*http.Response, error) {
			status, body := answer(r)
			return &http.Response{StatusCode: status, Header: http.Header{"Etag": {`"` + strings.Repeat("e", 32) + `"`}}, Body: io.NopCloser(strings.NewReader(body))}, nil
		}),
	})
}

// A directory bucket can have no scope, so nothing is sent to it.
func TestDirectoryBucketIsRefused(t *testing.T) {
	const bucket = "b--use1-az4--x-s3"
	server := serve(t, func(_ http.ResponseWriter, r *http.Request) { t.Errorf("%s %s was sent", r.Method, r.URL) })
	refused := func(what string, err error) {
		t.Helper()
		if !errors.Is(err, engine.ErrUnsupported) {
			t.Errorf("%s: %v", what, err)
		}
		contains(t, err, bucket+" is a directory bucket", "use a general purpose bucket")
	}
	for _, sdk := range sdks {
		s := sdk.open(client{url: server.URL, bucket: bucket}, t)
		g := engine.New(s, nil)
		_, err := g.Stat(t.Context(), "k")
		refused("stat", err)
		_, _, err = g.Get(t.Context(), "k", nil)
		refused("get", err)
		_, err = s.Settings(t.Context())
		refused("settings", err)
		refused("the store check", g.CheckStore(t.Context(), true))
		_, err = g.MakeWorkers(t.Context(), "s", engine.WorkersOptions{Issuer: testID, Owns: []string{s.URL("")}})
		refused("a new scope", err)
		_, err = s.Put(t.Context(), "k", engine.PutRequest{Condition: engine.IfAbsent()})
		refused("put", err)
		for _, err = range g.Walk(t.Context(), "", nil) {
		}
		refused("list", err)
	}
	r, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, "/k", nil)
	_, err := s3store.NewForwarder(sdkClient(server.URL), bucket, nil).RoundTrip(r)
	refused("forward", err)
}

// Nobody is sent to prove Google Cloud Storage.
func TestGoogleCloudStorage(t *testing.T) {
	c := answering(aws.String("https://storage.googleapis.com"), func(*http.Request) (int, string) {
		return http.StatusNotFound, "<Error><Code>NoSuchKey</Code></Error>"
	})
	s := s3store.NewAWSAdapter(c, "bucket", nil)
	_, err := engine.New(s, inScope(t, s, engine.Options{})).Put(t.Context(), testToken(t), "k", engine.Bytes(nil), nil)
	if r, ok := errors.AsType[*engine.Refusal](err); !ok || r.Reason != engine.ErrStoreUnsafe || r.Cures[0].Kind != engine.CureOtherStore {
		t.Fatal(err)
	}
	contains(t, err, "its S3 interface can't be guarded")
}
