//go:build unix

package e2e

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"github.com/s3fence/s3fence"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/proven"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/internal/testhelp/tier"
	"github.com/s3fence/s3fence/s3store"
)

// writeInFileScope writes out/k as its owner.
func writeInFileScope(t *testing.T, a account, client *s3.Client) error {
	t.Helper()
	return s3fence.OwnForInvocation(t.Context(), client, a.url+"out/k", &s3fence.Options{File: true}, func(ctx context.Context, guarded *s3.Client) error {
		_, err := guarded.PutObject(ctx, &s3.PutObjectInput{Bucket: &a.bucket, Key: new("out/k"), Body: strings.NewReader("x")})
		return err
	})
}

// seePolicy ends the error of a Go program that was denied. That section shows the command for its policy.
const seePolicy = "see docs/stores.md#the-role-that-a-job-needs"

func TestDeniedFileOwnerGetsAPolicyThatWorks(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	a := anAccount(t, "us-east-1")
	handler := func() error { return writeInFileScope(t, a, serverstest.S3Client(a.front)) }
	advice := "policy --scope " + a.url + "out/ --role writer"
	_, policy, _ := runIn(t, a.env, strings.Fields(advice)...)
	a.assume(t, policy)
	if err := handler(); err != nil {
		t.Fatal(err)
	}
	for _, only := range []string{".s3fence/", "out/"} { // the write is denied, and then taking ownership
		a.assume(t, a.usualRole([]string{only}))
		if err := handler(); !strings.Contains(fmt.Sprint(err), seePolicy) {
			t.Errorf("with access only to %s: %v", only, err)
		}
	}
	a.run(t, 1, advice, "serve", "--attached", "--json", "--lease", "--file", "--scope", a.url+"out/k/") // as Python does
	if err := handler(); !errors.Is(err, engine.ErrDenied) || strings.Contains(err.Error(), "Options.Store") {
		t.Errorf("no header can fix a denied read: %v", err)
	}
}

// The reference promises this count to teams that raise alarms on denied requests.
func TestWriterPolicyDeniesOneRequestPerEvent(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	a := anAccount(t, "us-east-1")
	_, policy, _ := runIn(t, a.env, "policy", "--scope", a.url+"out/", "--role", "writer")
	a.assume(t, policy)
	var denied atomic.Int32
	client := s3.New(serverstest.S3Client(a.front).Options(), func(o *s3.Options) {
		store := o.HTTPClient
		o.HTTPClient = smithyhttp.ClientDoFunc(func(r *http.Request) (*http.Response, error) {
			resp, err := store.Do(r)
			checksStore := strings.Contains(r.URL.Path, "/.s3fence/staging/check/") // not on AWS, and not per event
			if err == nil && resp.StatusCode == http.StatusForbidden && !checksStore {
				denied.Add(1)
				if r.Method != http.MethodDelete || !strings.Contains(r.URL.Path, "/counters/") {
					t.Errorf("denied: %s %s", r.Method, r.URL)
				}
			}
			return resp, err
		})
	})
	for event := range 3 {
		if err := writeInFileScope(t, a, client); err != nil {
			t.Fatal(err)
		}
		if n := denied.Swap(0); n != 1 {
			t.Errorf("event %d had %d denied requests, want 1", event, n)
		}
	}
}

func TestOwnUnderAPolicyThatRequiresEncryption(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	m := serverstest.SharedMinIO(t)
	bucket := serverstest.Name(t)
	if _, err := serverstest.S3Client(m).CreateBucket(t.Context(), &s3.CreateBucketInput{Bucket: &bucket}); err != nil {
		t.Fatal(err)
	}
	proven.At(t, m, bucket, m.URL)
	client := s3.New(serverstest.S3Client(m).Options(), func(o *s3.Options) {
		store := o.HTTPClient
		o.HTTPClient = smithyhttp.ClientDoFunc(func(r *http.Request) (*http.Response, error) {
			if r.Method != http.MethodPut || r.Header.Get("X-Amz-Server-Side-Encryption") != "" {
				return store.Do(r)
			}
			body := io.NopCloser(strings.NewReader("<Error><Code>AccessDenied</Code><Message>Access Denied</Message></Error>"))
			return &http.Response{StatusCode: http.StatusForbidden, Header: http.Header{}, Body: body, Request: r}, nil
		})
	})
	url := "s3://" + bucket + "/out/"
	if _, err := s3fence.Own(t.Context(), client, url, nil); !errors.Is(err, engine.ErrDenied) || !strings.Contains(err.Error(), "Options.Store") {
		t.Errorf("without the header: %v", err)
	}
	owner, err := s3fence.Own(t.Context(), client, url, &s3fence.Options{Store: &s3store.Options{SSE: "AES256"}})
	if err != nil {
		t.Fatal(err)
	}
	_, err = owner.Client().PutObject(t.Context(), &s3.PutObjectInput{Bucket: &bucket, Key: new("out/k"), Body: strings.NewReader("x")})
	if err := errors.Join(err, owner.Close()); err != nil {
		t.Error(err)
	}
}
