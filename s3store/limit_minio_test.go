package s3store_test

import (
	"errors"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/minio/minio-go/v7"
	miniocreds "github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/localstack/servers"
	"github.com/s3fence/s3fence/localstack/servers/serverstest"
	"github.com/s3fence/s3fence/s3store"
)

// tamper changes requests in transit, after they are signed.
type tamper func(*http.Request)

func (t tamper) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	if t != nil {
		t(r)
	}
	return http.DefaultTransport.RoundTrip(r)
}

// limitedStores returns each SDK's store for a bucket on s, with its requests tampered with.
func limitedStores(t *testing.T, s *servers.Server, bucket string, change tamper) map[string]guard.Store {
	t.Helper()
	u, err := url.Parse(s.URL)
	if err != nil {
		t.Fatal(err)
	}
	m, err := minio.New(u.Host, &minio.Options{
		Creds: miniocreds.NewStaticV4(s.AccessKey, s.SecretKey, ""), Region: s.Region, MaxRetries: 1,
		Transport: s3store.LimitTransport(change),
	})
	if err != nil {
		t.Fatal(err)
	}
	a := s3.New(s3.Options{
		Region: s.Region, BaseEndpoint: &s.URL, UsePathStyle: true, HTTPClient: &http.Client{Transport: change},
		Credentials:                credentials.NewStaticCredentialsProvider(s.AccessKey, s.SecretKey, ""),
		RequestChecksumCalculation: aws.RequestChecksumCalculationWhenSupported,
	})
	return map[string]guard.Store{"aws": s3store.New(a, bucket, nil), "minio-go": s3store.NewMinIO(m, bucket, nil)}
}

func head(t *testing.T, s guard.Store, key string) guard.Object {
	t.Helper()
	obj, err := s.Head(t.Context(), key, guard.HeadOptions{})
	if err != nil {
		t.Fatal(err)
	}
	if d := time.Since(obj.Date); d < -time.Minute || d > time.Minute {
		t.Fatalf("the store's date is %v", obj.Date)
	}
	return obj
}

// from returns a limit of length lasts. Its start is the time of the observation minus before.
func from(obj guard.Object, before, lasts time.Duration) guard.Limit {
	return guard.Limit{From: obj.Date.Add(-before), For: lasts}
}

// The store refuses any change made after signing: the condition, the metadata, the date
// and the expiry are signed.
func TestLimitTampered(t *testing.T) {
	m := serverstest.SharedMinIONoKMS(t)
	bucket := newBucket(t, serverstest.S3Client(m), false)
	query := func(name, value string) tamper {
		return func(r *http.Request) {
			if q := r.URL.Query(); q.Has("X-Amz-Expires") {
				q.Set(name, value)
				r.URL.RawQuery = q.Encode()
			}
		}
	}
	header := func(name, value string) tamper {
		return func(r *http.Request) {
			if r.URL.Query().Has("X-Amz-Expires") {
				r.Header.Set(name, value)
			}
		}
	}
	plain := limitedStores(t, m, bucket, nil)
	for what, change := range map[string]tamper{
		"date":      query("X-Amz-Date", time.Now().UTC().Format("20060102T150405Z")),
		"expiry":    query("X-Amz-Expires", "600"),
		"metadata":  header("X-Amz-Meta-Fence-Token", "r1:other"),
		"condition": header("If-Match", `"11111111111111111111111111111111"`),
	} {
		for name, s := range limitedStores(t, m, bucket, change) {
			t.Run(what+"/"+name, func(t *testing.T) {
				key := what + "/" + name
				req := guard.PutRequest{Body: guard.Bytes([]byte("a")), Headers: guard.Headers{Metadata: map[string]string{"fence-token": "r1:this"}}}
				req.Condition = guard.IfAbsent()
				if _, err := plain[name].Put(t.Context(), key, req); err != nil {
					t.Fatal(err)
				}
				obj := head(t, plain[name], key)
				req.Condition = guard.IfMatch(obj.ETag).Within(from(obj, 5*time.Second, 35*time.Second))
				_, err := s.Put(t.Context(), key, req)
				if !errors.Is(err, guard.ErrDenied) || !strings.Contains(err.Error(), "SignatureDoesNotMatch") {
					t.Errorf("%v", err)
				}
				if _, err := plain[name].Put(t.Context(), key, req); err != nil {
					t.Errorf("unchanged: %v", err)
				}
			})
		}
	}
}

// TestLimitByPolicy: a policy that denies only query signatures gets its own message. A
// policy that denies all writes does not.
func TestLimitByPolicy(t *testing.T) {
	m := serverstest.SharedMinIONoKMS(t)
	bucket := newBucket(t, serverstest.S3Client(m), false)
	const all = `{"Effect":"Allow","Action":"s3:*","Resource":"arn:aws:s3:::*"}`
	for what, c := range map[string]struct {
		deny string
		own  bool
	}{
		"authType":  {`{"Effect":"Deny","Action":"s3:*","Resource":"arn:aws:s3:::*","Condition":{"StringEquals":{"s3:authType":"REST-QUERY-STRING"}}}`, true},
		"no writes": {`{"Effect":"Deny","Action":"s3:PutObject","Resource":"arn:aws:s3:::*"}`, false},
	} {
		sts, err := miniocreds.NewSTSAssumeRole(m.URL, miniocreds.STSAssumeRoleOptions{
			AccessKey: m.AccessKey, SecretKey: m.SecretKey, Policy: `{"Version":"2012-10-17","Statement":[` + all + "," + c.deny + `]}`, DurationSeconds: 3600,
		})
		if err != nil {
			t.Fatal(err)
		}
		v, err := sts.GetWithContext(&miniocreds.CredContext{Client: http.DefaultClient})
		if err != nil {
			t.Fatal(err)
		}
		for name, s := range sessionStores(t, m, v, bucket) {
			t.Run(what+"/"+name, func(t *testing.T) {
				key := what + "/" + name
				plain := limitedStores(t, m, bucket, nil)[name]
				req := guard.PutRequest{Body: guard.Bytes([]byte("a")), Condition: guard.IfAbsent()}
				if _, err := plain.Put(t.Context(), key, req); err != nil {
					t.Fatal(err)
				}
				obj := head(t, plain, key)
				req.Condition = guard.IfMatch(obj.ETag).Within(from(obj, 5*time.Second, 35*time.Second))
				_, err := s.Put(t.Context(), key, req)
				if !errors.Is(err, guard.ErrDenied) || strings.Contains(err.Error(), "a policy refuses signatures in the query, which") != c.own {
					t.Errorf("limited: %v", err)
				}
			})
		}
	}
}

// sessionStores are stores with a session's credentials.
func sessionStores(t *testing.T, s *servers.Server, v miniocreds.Value, bucket string) map[string]guard.Store {
	t.Helper()
	u, err := url.Parse(s.URL)
	if err != nil {
		t.Fatal(err)
	}
	m, err := minio.New(u.Host, &minio.Options{
		Creds: miniocreds.NewStaticV4(v.AccessKeyID, v.SecretAccessKey, v.SessionToken), Region: s.Region, MaxRetries: 1, Transport: s3store.LimitTransport(nil),
	})
	if err != nil {
		t.Fatal(err)
	}
	a := s3.New(s3.Options{
		Region: s.Region, BaseEndpoint: &s.URL, UsePathStyle: true, Credentials: credentials.NewStaticCredentialsProvider(v.AccessKeyID, v.SecretAccessKey, v.SessionToken),
	})
	return map[string]guard.Store{"aws": s3store.New(a, bucket, nil), "minio-go": s3store.NewMinIO(m, bucket, nil)}
}
