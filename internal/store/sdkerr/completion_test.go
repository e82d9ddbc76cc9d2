package sdkerr_test

import (
	"errors"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	awsmiddleware "github.com/aws/aws-sdk-go-v2/aws/middleware"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"github.com/s3fence/s3fence/internal/store/sdkerr"
)

func complete(t *testing.T, store smithyhttp.ClientDoFunc) (*s3.CompleteMultipartUploadOutput, error) {
	c := s3.New(s3.Options{Region: "us-east-1", BaseEndpoint: new("http://127.0.0.1"), HTTPClient: store, Retryer: aws.NopRetryer{}})
	in := &s3.CompleteMultipartUploadInput{Bucket: new("bucket"), Key: new("k"), UploadId: new("u")}
	return c.CompleteMultipartUpload(t.Context(), in, s3.WithAPIOptions(sdkerr.RestoreCompletionStatus))
}

func responding(status int, body string) smithyhttp.ClientDoFunc {
	return func(*http.Request) (*http.Response, error) {
		return &http.Response{StatusCode: status, Header: http.Header{"X-Amz-Request-Id": {"id"}}, Body: io.NopCloser(strings.NewReader(body))}, nil
	}
}

func TestOnlyARejectionInsideA200GetsItsStatus(t *testing.T) {
	for _, c := range []struct {
		code       string
		sent, want int
	}{
		{"PreconditionFailed", 200, 412},
		{"ConditionalRequestConflict", 200, 409},
		{"NoSuchUpload", 200, 404},
		{"InvalidPart", 200, 400},
		{"InternalError", 200, 500},
		{"PreconditionFailed", 500, 500},
	} {
		_, err := complete(t, responding(c.sent, "<Error><Code>"+c.code+"</Code></Error>"))
		if got, ok := errors.AsType[*smithyhttp.ResponseError](err); !ok || got.HTTPStatusCode() != c.want {
			t.Errorf("%+v: %v", c, err)
		}
	}
}

func TestOtherOutcomesOfACompletionAreUnchanged(t *testing.T) {
	out, err := complete(t, responding(200, "<CompleteMultipartUploadResult><ETag>e</ETag></CompleteMultipartUploadResult>"))
	if err != nil {
		t.Fatal(err)
	}
	if id, _ := awsmiddleware.GetRequestIDMetadata(out.ResultMetadata); id != "id" || aws.ToString(out.ETag) != "e" {
		t.Errorf("the request id is %q, and the ETag %q", id, aws.ToString(out.ETag))
	}
	_, err = complete(t, func(*http.Request) (*http.Response, error) { return nil, io.ErrClosedPipe })
	if !errors.Is(err, io.ErrClosedPipe) {
		t.Errorf("without a response: %v", err)
	}
}
