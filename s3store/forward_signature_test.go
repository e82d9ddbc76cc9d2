package s3store_test

import (
	"context"
	"errors"
	"io"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/smithy-go/middleware"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"github.com/s3fence/s3fence/internal/engine"
)

func TestChangeWaitsForAHeadThroughATransportThatSignsAgain(t *testing.T) {
	for name, c := range map[string]struct {
		head    reply
		noCreds bool
		sent    string
		says    string
	}{
		"it keeps the limit": {head: stored, sent: "HEAD HEAD PUT"},
		"no response":        {head: reply{err: io.ErrNoProgress}, sent: "HEAD HEAD", says: io.ErrNoProgress.Error()},
		"no credentials":     {noCreds: true, sent: "HEAD", says: "no credentials"},
	} {
		t.Run(name, func(t *testing.T) {
			store := script(stored, c.head, stored)
			f := forwarder(store, "bucket", nil, func(o *s3.Options) {
				o.HTTPClient = smithyhttp.ClientDoFunc(resigning{next: store, skips: true}.RoundTrip)
				valid := o.Credentials
				o.Credentials = aws.CredentialsProviderFunc(func(ctx context.Context) (aws.Credentials, error) {
					if c.noCreds && len(store.requests) > 0 {
						return aws.Credentials{}, errNoCreds
					}
					return valid.Retrieve(ctx)
				})
			})
			if err := forwardHead(t, f); err != nil {
				t.Fatal(err)
			}
			_, err := f.Within(retag(t), longAgo)
			if store.methods() != c.sent || store.open != 0 {
				t.Fatalf("sent %q, with %d bodies open: %v", store.methods(), store.open, err)
			}
			if c.says != "" {
				if contains(t, err, c.says); !errors.Is(err, engine.ErrNotSent) {
					t.Errorf("got %v", err)
				}
			} else if path := store.requests[1].URL.Path; err != nil || path != "/bucket/a b+c" {
				t.Errorf("%v, after a HEAD of %s", err, path)
			}
		})
	}
}

// The signed query is as sensitive as the credentials, and middleware may log the response's request.
func TestMiddlewareSeesNoSignatureOfAChange(t *testing.T) {
	var query string
	logging := middleware.DeserializeMiddlewareFunc("logging", func(
		ctx context.Context, in middleware.DeserializeInput, next middleware.DeserializeHandler,
	) (middleware.DeserializeOutput, middleware.Metadata, error) {
		out, metadata, err := next.HandleDeserialize(ctx, in)
		query = out.RawResponse.(*smithyhttp.Response).Request.URL.RawQuery
		return out, metadata, err
	})
	f := forwarder(script(stored), "bucket", nil, s3.WithAPIOptions(func(stack *middleware.Stack) error {
		return stack.Deserialize.Add(logging, middleware.After)
	}))
	if _, err := f.Within(retag(t), longAgo); err != nil || !strings.Contains(query, "tagging") || strings.Contains(query, "X-Amz-Signature") {
		t.Errorf("%v, with the query %q", err, query)
	}
}
