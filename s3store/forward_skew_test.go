package s3store_test

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/s3fence/s3fence/s3store"
)

func forwardHead(t *testing.T, f *s3store.Forwarder) error {
	resp, err := f.RoundTrip(httptest.NewRequestWithContext(t.Context(), http.MethodHead, "/k", nil))
	if err != nil {
		return err
	}
	return resp.Body.Close()
}

func TestOnlyASkewedSignatureIsRepeated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ahead := func(d time.Duration) string { return time.Now().Add(d).UTC().Format(http.TimeFormat) }
		for name, c := range map[string]struct {
			date      string
			anonymous bool
			want      string
		}{
			"four minutes":  {date: ahead(4 * time.Minute), want: "HEAD HEAD"},
			"a second less": {date: ahead(4*time.Minute - time.Second), want: "HEAD"},
			"no date":       {want: "HEAD"},
			"no signature":  {date: ahead(time.Hour), anonymous: true, want: "HEAD"},
		} {
			store := script(reply{status: http.StatusForbidden, header: map[string]string{"Date": c.date}})
			f := forwarder(store, "bucket", nil, func(o *s3.Options) {
				if c.anonymous {
					o.Credentials = nil
				}
			})
			if err := forwardHead(t, f); err != nil || store.methods() != c.want {
				t.Errorf("%s: %v after %q, want %q", name, err, store.methods(), c.want)
			}
		}
	})
}

func TestSkewIsNotKeptAfterAFailedRepetition(t *testing.T) {
	for _, second := range []reply{{err: io.ErrNoProgress}, {status: http.StatusInternalServerError}} {
		store := script(reply{status: http.StatusForbidden}, second, stored)
		f := forwarder(store, "bucket", nil)
		if first, next := forwardHead(t, f), forwardHead(t, f); !errors.Is(first, second.err) || next != nil {
			t.Fatalf("%+v: got %v, and then %v", second, first, next)
		}
		if got := store.requests[2].Header.Get("X-Amz-Date"); got[:8] == scriptedDate.Format("20060102") {
			t.Errorf("%+v: the next request is signed at %s", second, got)
		}
	}
}

// Credentials without keys are not pinned, so they are retrieved again.
func TestSkewedRequestIsNotRepeatedWithoutCredentials(t *testing.T) {
	store := script(reply{status: http.StatusForbidden})
	f := forwarder(store, "bucket", nil, func(o *s3.Options) {
		o.Credentials = aws.CredentialsProviderFunc(func(context.Context) (aws.Credentials, error) {
			if len(store.requests) > 0 {
				return aws.Credentials{}, errNoCreds
			}
			return aws.Credentials{}, nil
		})
	})
	if contains(t, forwardHead(t, f), "no credentials"); store.methods() != "HEAD" {
		t.Errorf("sent %s", store.methods())
	}
}
