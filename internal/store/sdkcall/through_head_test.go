package sdkcall_test

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/smithy-go/middleware"

	"github.com/s3fence/s3fence/internal/store/sdkcall"
)

// The gateway checks the ExpectedBucketOwner of a DeleteObjects with a HeadBucket, which the program never calls.
func TestMiddlewareCannotRefuseOurOwnHead(t *testing.T) {
	client := s3.New(s3.Options{Region: "us-east-1"}, s3.WithAPIOptions(func(*middleware.Stack) error {
		return errors.New("only operations on objects are allowed")
	}))
	r := httptest.NewRequestWithContext(t.Context(), http.MethodHead, "/", nil)
	resp, err := sdkcall.Through(client, "bucket", r, nil, func(*http.Request) (*http.Response, error) {
		return &http.Response{StatusCode: http.StatusForbidden, Body: http.NoBody}, nil
	})
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusForbidden {
		t.Errorf("status %d is not the store's", resp.StatusCode)
	}
}
