package s3store_test

import (
	"errors"
	"net/http"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"github.com/s3fence/s3fence/s3store"
)

// S3API does not require ListObjectAnnotations, so its absence is no error, even on AWS.
func TestAnnotatedWithAMinimalClient(t *testing.T) {
	client := s3.New(s3.Options{Region: "us-east-1", HTTPClient: smithyhttp.ClientDoFunc(func(r *http.Request) (*http.Response, error) {
		t.Errorf("a request was sent to %s", r.URL)
		return nil, errors.ErrUnsupported
	})})
	if has, err := s3store.New(struct{ s3store.S3API }{client}, "bucket", nil).Annotated(t.Context(), "k", ""); has || err != nil {
		t.Errorf("%t, %v", has, err)
	}
}
