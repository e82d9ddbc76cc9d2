package storeprofile

import (
	"context"
	"slices"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/smithy-go/middleware"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/store/address"
	"github.com/s3fence/s3fence/internal/storetest/probe"
	"github.com/s3fence/s3fence/s3store"
)

// run runs the store test. It works under the root if the root is in the tested bucket.
func (s Store) run(ctx context.Context, guarded string, how probe.Options) (probe.Report, error) {
	if s.RootStore == nil || s.RootBucket == s.Bucket {
		how.Prefix = s.Root
	}
	how.Logger = s.Log
	t := probe.Target{Store: s.Store, Bucket: s.Bucket, Guarded: guarded, Remove: s.Remove}
	if s.Client == nil {
		how.Overwrites = 10 // no write to the embedded store depends on this test
		return probe.Run(ctx, t, &how)
	}
	client := address.Clone(s.Client, s3.WithAPIOptions(s.logRequests, s.addHeaders))
	t.Open = func(c *s3.Client) engine.Store { return front.Unseal(s3store.New(c, s.Bucket, s.Options)) }
	t.Store = t.Open(client)
	t.S3 = client
	r, err := probe.Run(ctx, t, &how)
	if s.Options != nil && s.Options.SSE != "" { // the test wrote nothing without SSE, but other writers may
		r.UniqueETags = false
		delete(r.ETagKinds, "none")
	}
	return r, err
}

// addHeaders adds the headers of s.Options to the writes that the store test sends directly with the SDK.
func (s Store) addHeaders(stack *middleware.Stack) error {
	if s.Options == nil || !slices.Contains([]string{"PutObject", "CreateMultipartUpload", "CopyObject"}, stack.ID()) {
		return nil
	}
	const sse = "X-Amz-Server-Side-Encryption"
	return stack.Build.Add(middleware.BuildMiddlewareFunc("s3fence:headers", func(
		ctx context.Context, in middleware.BuildInput, next middleware.BuildHandler,
	) (middleware.BuildOutput, middleware.Metadata, error) {
		if r, ok := in.Request.(*smithyhttp.Request); ok && r.Header.Get(sse) == "" {
			for name, value := range map[string]string{sse: s.Options.SSE, sse + "-Aws-Kms-Key-Id": s.Options.SSEKMSKeyID, "X-Amz-Acl": s.Options.ACL} {
				if value != "" {
					r.Header.Set(name, value)
				}
			}
		}
		return next.HandleBuild(ctx, in)
	}), middleware.After)
}

// logRequests logs each request, as a Guard logs its own.
func (s Store) logRequests(stack *middleware.Stack) error {
	return stack.Deserialize.Add(middleware.DeserializeMiddlewareFunc("s3fence:log", func(
		ctx context.Context, in middleware.DeserializeInput, next middleware.DeserializeHandler,
	) (middleware.DeserializeOutput, middleware.Metadata, error) {
		out, md, err := next.HandleDeserialize(ctx, in)
		if r, ok := in.Request.(*smithyhttp.Request); ok {
			s.log().DebugContext(ctx, "request", "method", r.Method, "url", r.URL.String(), "error", err)
		}
		return out, md, err
	}), middleware.Before)
}
