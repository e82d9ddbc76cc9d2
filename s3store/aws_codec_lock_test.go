package s3store_test

import (
	"context"
	"net/http"
	"testing"
	"testing/synctest"

	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/smithy-go/middleware"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/s3store"
)

// oneAtATime returns middleware that makes each call wait for the previous one.
func oneAtATime() func(*s3.Options) {
	busy := make(chan struct{}, 1)
	return s3.WithAPIOptions(func(stack *middleware.Stack) error {
		return stack.Initialize.Add(middleware.InitializeMiddlewareFunc("oneAtATime", func(
			ctx context.Context, in middleware.InitializeInput, next middleware.InitializeHandler,
		) (middleware.InitializeOutput, middleware.Metadata, error) {
			busy <- struct{}{}
			defer func() { <-busy }()
			return next.HandleInitialize(ctx, in)
		}), middleware.After)
	})
}

func TestClientThatChangesMetadataAndLimitsItsCalls(t *testing.T) {
	for name, c := range map[string]struct {
		wrap func(*s3.Client) s3store.S3API
		want string
	}{
		"base64":         {func(c *s3.Client) s3store.S3API { return codecClient{c} }, "cjE6bmV3ZXI="},
		"another record": {func(c *s3.Client) s3store.S3API { return copyingClient{codecClient{c}} }, "r1:newer"},
	} {
		synctest.Test(t, func(t *testing.T) {
			var sent string
			client := s3.New(s3.Options{
				Region: "us-east-1", BaseEndpoint: new("http://127.0.0.1"), Credentials: credentials.NewStaticCredentialsProvider("key", "secret", ""),
				HTTPClient: smithyhttp.ClientDoFunc(func(r *http.Request) (*http.Response, error) {
					sent = r.Header.Get("X-Amz-Meta-" + guard.RecordKey)
					return &http.Response{StatusCode: http.StatusOK, Header: http.Header{"Etag": {`"e"`}}, Body: http.NoBody, Request: r}, nil
				}),
			}, oneAtATime())
			h := guard.Headers{Metadata: map[string]string{guard.RecordKey: "r1:newer"}}
			_, err := s3store.New(c.wrap(client), "bucket", nil).Put(t.Context(), "copy", guard.PutRequest{Condition: guard.IfAbsent(), Headers: h})
			if err != nil || sent != c.want {
				t.Errorf("%s: sent %q, %v", name, sent, err)
			}
		})
	}
}
