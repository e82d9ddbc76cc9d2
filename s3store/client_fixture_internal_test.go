package s3store

import (
	"errors"
	"net/http"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"

	"github.com/s3fence/s3fence/internal/engine"
)

// The keys, and the date, of the examples in AWS's documentation of Signature Version 4.
// They grant no access.
var exampleKeys = aws.Credentials{
	AccessKeyID: "AKIAIOSFODNN7EXAMPLE", SecretAccessKey: "wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY",
}

const exampleAuthorization = "AWS4-HMAC-SHA256 Credential=AKIAIOSFODNN7EXAMPLE/20300101/us-east-1/s3/aws4_request, SignedHeaders=host, Signature=0"

func exampleRequest(t *testing.T, method, url string, h map[string]string) *http.Request {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), method, url, nil)
	if err != nil {
		t.Fatal(err)
	}
	r.Header.Set("Authorization", exampleAuthorization)
	r.Header.Set("X-Amz-Date", "20300101T000000Z")
	r.Header.Set("X-Amz-Content-Sha256", "UNSIGNED-PAYLOAD")
	for k, v := range h {
		r.Header.Set(k, v)
	}
	return r
}

var (
	errCause  = errors.New("the cause")
	someLimit = engine.Limit{From: time.Date(2013, 5, 24, 10, 0, 0, 0, time.UTC), For: 35 * time.Second}
)
