package s3store_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/s3store"
)

// sessions returns the keys KEY1, KEY2 and so on, as STS would. Each claims to last for a day.
type sessions struct{ issued atomic.Int64 }

func (s *sessions) Retrieve(context.Context) (aws.Credentials, error) {
	return aws.Credentials{
		AccessKeyID: fmt.Sprint("KEY", s.issued.Add(1)), SecretAccessKey: secret, CanExpire: true, Expires: time.Now().Add(24 * time.Hour),
	}, nil
}

func (*sessions) UsesRefreshLifecycle() bool { return true }

// A session can end before its expiry time. Every kind of request must then make the client's cache renew it.
func TestExpiredTokenRenewsCredentials(t *testing.T) {
	limit := engine.Limit{From: time.Now().Truncate(time.Second), For: time.Hour}
	request := func(method, target string) *http.Request {
		return httptest.NewRequestWithContext(t.Context(), method, target, nil)
	}
	result := func(resp *http.Response, err error) error {
		if resp == nil {
			return err
		}
		defer resp.Body.Close()
		if body, _ := io.ReadAll(resp.Body); resp.StatusCode != http.StatusOK {
			return errors.New(string(body))
		}
		return err
	}
	for name, send := range map[string]func(*s3.Client) error{
		"a time-limited PUT": func(c *s3.Client) error {
			_, err := s3store.NewAWSAdapter(c, "bucket", nil).Put(t.Context(), "k", engine.PutRequest{Condition: engine.IfAbsent().Within(limit)})
			return err
		},
		"a forwarded change": func(c *s3.Client) error {
			return result(s3store.NewForwarder(c, "bucket", nil).Within(request("DELETE", "/k?tagging"), limit)) //nolint:bodyclose // result closes it
		},
		"a forwarded read": func(c *s3.Client) error {
			return result(s3store.NewForwarder(c, "bucket", nil).RoundTrip(request("GET", "/k"))) //nolint:bodyclose // result closes it
		},
		"a list of buckets": func(c *s3.Client) error {
			return result(s3store.NewForwarder(c, "bucket", nil).ListBuckets(request("GET", "/"))) //nolint:bodyclose // result closes it
		},
	} {
		t.Run(name, func(t *testing.T) {
			store := serve(t, func(w http.ResponseWriter, r *http.Request) {
				if strings.Contains(r.URL.RawQuery+r.Header.Get("Authorization"), "Credential=KEY1") {
					xmlError(w, r, http.StatusBadRequest, "ExpiredToken", "The provided token has expired.")
					return
				}
				w.Header().Set("ETag", `"e"`)
			})
			client := s3.New(s3.Options{
				BaseEndpoint: &store.URL, UsePathStyle: true, Region: "us-east-1", Credentials: aws.NewCredentialsCache(new(sessions)),
			})
			contains(t, send(client), "ExpiredToken")
			if err := send(client); err != nil {
				t.Errorf("the second attempt: %v", err)
			}
		})
	}
}
