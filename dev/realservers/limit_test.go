package realservers

import (
	"context"
	"errors"
	"io"
	"strings"
	"testing"
	"time"

	awscreds "github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/testhelp/faultproxy"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/internal/testhelp/tier"
	"github.com/s3fence/s3fence/s3store"
)

// throughSDKs open a store at url with credentials.
var throughSDKs = map[string]func(t *testing.T, url, region, bucket string, v credentials.Value) engine.Store{
	"aws": func(_ *testing.T, url, region, bucket string, v credentials.Value) engine.Store {
		return front.Unseal(s3store.New(s3.New(s3.Options{
			BaseEndpoint: &url, Region: region, UsePathStyle: true,
			Credentials: awscreds.NewStaticCredentialsProvider(v.AccessKeyID, v.SecretAccessKey, v.SessionToken),
		}), bucket, nil))
	},
	"minio-go": func(t *testing.T, url, region, bucket string, v credentials.Value) engine.Store {
		t.Helper()
		base, err := minio.DefaultTransport(false)
		if err != nil {
			t.Fatal(err)
		}
		c, err := minio.New(strings.TrimPrefix(url, "http://"), &minio.Options{
			Creds: credentials.NewStaticV4(v.AccessKeyID, v.SecretAccessKey, v.SessionToken), Region: region, MaxRetries: 1,
			Transport: s3store.LimitTransport(base),
		})
		if err != nil {
			t.Fatal(err)
		}
		return front.Unseal(s3store.NewMinIO(c, bucket, nil))
	},
}

// limitedWays are the two requests that can carry a limit. Each returns a function that sends
// nothing but that request.
var limitedWays = map[string]func(t *testing.T, s engine.Store, body string) func(context.Context, engine.Condition) (engine.PutResult, error){
	"put": func(_ *testing.T, s engine.Store, body string) func(context.Context, engine.Condition) (engine.PutResult, error) {
		return func(ctx context.Context, c engine.Condition) (engine.PutResult, error) {
			return s.Put(ctx, "k", engine.PutRequest{
				Condition: c, Body: engine.Bytes([]byte(body)),
				Headers: engine.Headers{Metadata: map[string]string{"by": body}},
			})
		}
	},
	"complete": func(t *testing.T, s engine.Store, body string) func(context.Context, engine.Condition) (engine.PutResult, error) {
		t.Helper()
		up, err := s.CreateUpload(t.Context(), "k", engine.UploadRequest{
			Headers: engine.Headers{Metadata: map[string]string{"by": body}}, Checksum: "CRC32C",
		})
		if err != nil {
			t.Fatal(err)
		}
		p, err := s.UploadPart(t.Context(), up, 1, engine.Bytes([]byte(body)))
		if err != nil {
			t.Fatal(err)
		}
		return func(ctx context.Context, c engine.Condition) (engine.PutResult, error) {
			return s.CompleteUpload(ctx, up, engine.CompleteRequest{Condition: c, Parts: []engine.Part{p}})
		}
	},
}

func holds(t *testing.T, s engine.Store, want string) engine.Object {
	t.Helper()
	obj, r, err := s.Get(t.Context(), "k", engine.ReadOptions{})
	if err != nil {
		t.Fatal(err)
	}
	body, err := io.ReadAll(r)
	if err = errors.Join(err, r.Close()); err != nil || string(body) != want || obj.Metadata["by"] != want {
		t.Fatalf("it holds %q of %q (%v), want %q", body, obj.Metadata["by"], err, want)
	}
	return obj
}

// TestLimitHeldRequests: MinIO refuses a request that was held in transit until its limit had
// passed, a copy of one that it accepted before, and one that lost a signed header. Session
// credentials are signed as well.
func TestLimitHeldRequests(t *testing.T) {
	tier.Second(t)
	m := serverstest.SharedMinIONoKMS(t)
	session := assume(t, m)
	for name, open := range throughSDKs {
		for way, begin := range limitedWays {
			t.Run(name+"/"+way, func(t *testing.T) {
				t.Parallel()
				bucket := newBucket(t, m)
				p, err := faultproxy.New(m.URL)
				if err != nil {
					t.Fatal(err)
				}
				defer p.Close()
				direct := open(t, m.URL, m.Region, bucket, session)
				proxied := open(t, p.URL(), m.Region, bucket, session)
				first, err := begin(t, direct, "A")(t.Context(), engine.IfAbsent())
				if err != nil {
					t.Fatal(err)
				}
				now := func() time.Time { return holds(t, direct, "A").Date }
				method := map[string]string{"put": "PUT", "complete": "POST"}[way]
				rule := faultproxy.Rule{Method: method, Key: "k"}
				if method == "PUT" {
					rule.Query = "!partNumber"
				} else {
					rule.Query = "uploadId"
				}

				t.Run("late", func(t *testing.T) {
					const long = 2 * time.Second
					write := begin(t, proxied, "B")
					held := p.Hold(rule)
					defer held.Remove()
					limit := engine.Limit{From: now(), For: long}
					done := make(chan error, 1)
					go func() {
						_, err := write(t.Context(), engine.IfMatch(first.ETag).Within(limit))
						done <- err
					}()
					<-held.Reached()
					serverstest.Until(t, "the limit has passed", func() bool { return limit.Check(now()) != nil })
					held.Release()
					if err := <-done; !errors.Is(err, engine.ErrExpired) {
						t.Errorf("%v, want %v", err, engine.ErrExpired)
					}
					if q := last(t, p, method); q.Upstream != 403 {
						t.Errorf("MinIO answered %d", q.Upstream)
					}
					now()
				})
				t.Run("stripped", func(t *testing.T) {
					for _, header := range []string{"if-match", "x-amz-meta-*"} {
						if way == "complete" && header != "if-match" {
							continue // it has no others that matter
						}
						write := begin(t, proxied, "B")
						rule := rule
						rule.Times, rule.Fault = faultproxy.Forever, faultproxy.Fault{Kind: faultproxy.StripHeaders, Headers: header}
						strip := p.Add(rule)
						_, err := write(t.Context(), engine.IfMatch(first.ETag).Within(engine.Limit{From: now(), For: time.Minute}))
						// MinIO's response when a signed header is missing.
						if !errors.Is(err, engine.ErrRejected) || !strings.Contains(err.Error(), "headers present in the request which were not signed") {
							t.Errorf("without %s: %v", header, err)
						}
						if strip.Fired() != 1 {
							t.Errorf("%d requests were stripped", strip.Fired())
						}
						strip.Remove()
						now()
					}
				})
				t.Run("in time, and again late", func(t *testing.T) {
					const long = 30 * time.Second // as long as a Guard's limits: MinIO's clock can't be moved
					write := begin(t, proxied, "B")
					rule := rule
					rule.Fault = faultproxy.Fault{Kind: faultproxy.DuplicateLater}
					p.Add(rule)
					limit := engine.Limit{From: now(), For: long}
					res, err := write(t.Context(), engine.IfMatch(first.ETag).Within(limit))
					if err != nil || res.Date.Before(limit.From) {
						t.Fatalf("%+v %v", res, err)
					}
					// The ETag repeats, so the copy's condition holds again.
					back, err := begin(t, direct, "A")(t.Context(), engine.IfMatch(res.ETag))
					if err != nil || back.ETag != first.ETag {
						t.Fatalf("%+v %v, want the ETag %s", back, err, first.ETag)
					}
					serverstest.Until(t, "the limit has passed", func() bool { return limit.Check(now()) != nil })
					if codes, err := p.SendDuplicates(t.Context()); err != nil || len(codes) != 1 || codes[0] != 403 {
						t.Errorf("the copy was answered %v, %v", codes, err)
					}
					now()
				})
				for _, q := range p.Requests() {
					if strings.Contains(q.Query, "Signature=") || strings.Contains(q.Query, "Security-Token") {
						t.Errorf("the proxy keeps a signature: %s", q.Query)
					}
				}
			})
		}
	}
}

// last returns the last request of a method.
func last(t *testing.T, p *faultproxy.Proxy, method string) (q faultproxy.Request) {
	t.Helper()
	for _, r := range p.Requests() {
		if r.Method == method {
			q = r
		}
	}
	return q
}
