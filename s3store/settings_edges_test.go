package s3store_test

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/smithy-go/middleware"
	"github.com/minio/minio-go/v7"
	miniocreds "github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/s3fence/s3fence/s3store"
)

// Some fakes of S3 replace the SDK's parser.
func TestListsWithoutTheSDKsParser(t *testing.T) {
	fake := middleware.DeserializeMiddlewareFunc("fake", func(context.Context, middleware.DeserializeInput, middleware.DeserializeHandler) (
		middleware.DeserializeOutput, middleware.Metadata, error,
	) {
		return middleware.DeserializeOutput{Result: &s3.ListObjectsV2Output{Name: new("bucket")}}, middleware.Metadata{}, nil
	})
	client := s3.New(s3.Options{Region: "us-east-1", BaseEndpoint: new("http://127.0.0.1:1")}, s3.WithAPIOptions(func(stack *middleware.Stack) error {
		stack.Deserialize.Clear()
		return stack.Deserialize.Add(fake, middleware.Before)
	}))
	for _, err := range s3store.New(client, "bucket", nil).Guard(nil).Walk(t.Context(), "out/", nil) {
		t.Error(err)
	}
}

// A store that is busy has not accepted a signing time.
func TestForwarderLearnsNoSkewFromABusyStore(t *testing.T) {
	for _, status := range []int{http.StatusTooManyRequests, http.StatusServiceUnavailable} {
		store := script(reply{status: http.StatusForbidden}, reply{status: status}, stored)
		f := forwarder(store, "bucket", nil, func(*s3.Options) {})
		for range 2 {
			resp, err := f.RoundTrip(httptest.NewRequestWithContext(t.Context(), http.MethodHead, "/k", nil))
			if err != nil {
				t.Fatal(err)
			}
			resp.Body.Close()
		}
		if strings.HasPrefix(store.requests[2].Header.Get("X-Amz-Date"), scriptedDate.Format("20060102")) {
			t.Errorf("the correction was kept after a %d", status)
		}
	}
}

// A change of keys before minio-go's retry leaves the outcome unknown, even if the transport calls no httptrace hooks.
func TestMinIONewKeysWithoutTrace(t *testing.T) {
	noBackoff(t)
	attempts := 0
	transport := s3store.LimitTransport(roundTripper(func(r *http.Request) (*http.Response, error) {
		attempts++
		w := httptest.NewRecorder()
		xmlError(w, r, http.StatusInternalServerError, "InternalError", "")
		return w.Result(), nil
	}))
	keys := miniocreds.New(expiring{&localKeys{key: func() string { return fmt.Sprint("KEY", attempts) }}, always})
	s := s3store.NewMinIOAdapter(minioAt(t, "http://127.0.0.1:1", minio.Options{Creds: keys, Transport: transport, MaxRetries: 3}), "bucket", nil)
	for kind, write := range writesTo {
		only(t, kind, write(t.Context(), s, "k"), nil)
	}
}
