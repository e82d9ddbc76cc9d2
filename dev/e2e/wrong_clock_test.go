//go:build unix

package e2e

import (
	"cmp"
	"io"
	"net/http"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/s3fence/s3fence/internal/testhelp/proven"
)

// withStoreAhead returns an administrator of a store whose clock is ahead of this machine's. A proxy checks each
// request's time against that clock, signs the request again for MinIO, and shifts the dates of the response.
func withStoreAhead(t *testing.T, ahead time.Duration) user {
	u := aNewUser(t).asAdmin()
	proxy := proxyTo(t, u.minio.URL)
	proxy.ModifyResponse = func(resp *http.Response) error {
		for _, name := range []string{"Date", "Last-Modified"} {
			if at, err := http.ParseTime(resp.Header.Get(name)); err == nil {
				resp.Header.Set(name, at.Add(ahead).Format(http.TimeFormat))
			}
		}
		return nil
	}
	endpoint := listenWith(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		query := r.URL.Query()
		now := time.Now().Add(ahead).UTC()
		signed, _ := time.Parse("20060102T150405Z", cmp.Or(r.Header.Get("X-Amz-Date"), query.Get("X-Amz-Date")))
		seconds, err := strconv.Atoi(query.Get("X-Amz-Expires"))
		expired := err == nil && now.Sub(signed) > time.Duration(seconds)*time.Second
		if expired || now.Sub(signed).Abs() > 15*time.Minute {
			w.Header().Set("Date", now.Format(http.TimeFormat))
			w.WriteHeader(http.StatusForbidden)
			io.WriteString(w, "<Error><Code>RequestTimeTooSkewed</Code></Error>")
			return
		}
		for name := range query {
			if strings.HasPrefix(name, "X-Amz-") {
				query.Del(name)
			}
		}
		r.URL.RawQuery = query.Encode()
		payload := cmp.Or(r.Header.Get("X-Amz-Content-Sha256"), "UNSIGNED-PAYLOAD")
		r.Header.Set("X-Amz-Content-Sha256", payload)
		keys := aws.Credentials{AccessKeyID: u.minio.AccessKey, SecretAccessKey: u.minio.SecretKey}
		err = v4.NewSigner().SignHTTP(r.Context(), keys, r, payload, "s3", u.minio.Region, time.Now(), func(o *v4.SignerOptions) { o.DisableURIPathEscaping = true })
		if err != nil {
			t.Error(err)
		}
		proxy.ServeHTTP(w, r)
	}))
	proven.At(t, u.minio, u.bucket, endpoint)
	return u.with("AWS_ENDPOINT_URL", endpoint)
}

// The plain Go client corrects a clock that is 20 minutes off, and so do Own and run.
func TestWrongClock(t *testing.T) {
	t.Parallel()
	for _, ahead := range []time.Duration{20 * time.Minute, -20 * time.Minute} {
		t.Run("Own/"+ahead.String(), func(t *testing.T) {
			t.Parallel()
			ctx := t.Context()
			u := withStoreAhead(t, ahead)
			input := u.bucket + "-in"
			makeBuckets(t, u.minio, input)
			newClient := func() *s3.Client { return clientWith(u, u.env["AWS_ENDPOINT_URL"], func(*s3.Options) {}) }
			plain := newClient()
			if err := everyCall(ctx, plain, input, "plain/"); err != nil {
				t.Fatalf("without s3fence: %v", err)
			}
			owned := ownOut(t, u, newClient()).Client()
			if err := everyCall(ctx, owned, u.bucket, "out/"); err != nil {
				t.Error(err)
			}
			key := new("plain/k")
			if err := putAndGet["GetObject"](ctx, owned, input, *key); err != nil {
				t.Errorf("a read in another bucket: %v", err)
			}
			if _, err := owned.ListObjectsV2(ctx, &s3.ListObjectsV2Input{Bucket: &input}); err != nil {
				t.Errorf("a listing of another bucket: %v", err)
			}
			if _, err := owned.CopyObject(ctx, &s3.CopyObjectInput{Bucket: &u.bucket, Key: new("out/copy"), CopySource: new(input + "/" + *key)}); err != nil {
				t.Errorf("a copy from another bucket: %v", err)
			}
			if _, err := owned.GetObjectTagging(ctx, &s3.GetObjectTaggingInput{Bucket: &input, Key: key}); err != nil {
				t.Errorf("tags in another bucket: %v", err)
			}
		})
		t.Run("run/"+ahead.String(), func(t *testing.T) {
			t.Parallel()
			u := withStoreAhead(t, ahead)
			key := u.url + "out/k"
			u.run(t, 0, "content\nout/k 7\n", "run", u.url+"out/", "--", "env", clientVariable+"=1", testClient(t),
				"put", key, "content", "get", key, "ls", u.url+"out/", "untag", key, "rm", key)
		})
	}
}
