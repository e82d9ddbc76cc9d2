// Package sdkcall makes s3fence's requests work with the middleware of a program's own S3 client.
package sdkcall

import (
	"context"
	"errors"
	"maps"
	"net/http"
	"reflect"
	"strings"
	"sync/atomic"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/smithy-go/middleware"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/base/rules"
)

// A Protector protects the writes of one client. Its zero value is ready for use.
type Protector struct {
	timedOut atomic.Bool
}

// TimedOut reports whether a write has ever given up waiting for the client's HeadObject.
func (pr *Protector) TimedOut() bool { return pr.timedOut.Load() }

// Protect returns the option for the call with the input in. It restores s3fence's metadata and the
// condition, if middleware or a wrapper of the client removes them. It also restores a changed metadata value,
// unless the client can read only the changed one. Their other changes are kept.
//
// A wrapper may use the option for calls of its own too, such as a write to a second bucket. So a call of
// another operation, or for another object, has the condition that the wrapper gave it. The object is the same
// if the wrapper's reads rename it in the same way.
func (pr *Protector) Protect(in any, client s3.HeadObjectAPIClient) func(*s3.Options) {
	ours := read(in)
	var called atomic.Bool // for our object, under its own name
	return pr.protecting(client, func(ctx context.Context, input any) protected {
		p := read(input)
		if reflect.TypeOf(input) != reflect.TypeOf(in) {
			return p
		}
		if p.bucket == ours.bucket && p.key == ours.key {
			called.Store(true)
			return ours
		}
		if !called.Load() && ours.hasCondition() && !p.hasCondition() && pr.renames(ctx, client, ours, p) {
			return ours
		}
		p.metadata = ours.metadata
		return p
	})
}

// ProtectAny is [Protector.Protect] for any call. It sees the input only once the SDK has it, so it does not
// undo what a wrapper has changed.
func ProtectAny(o *s3.Options) {
	new(Protector).protecting(clientOf(*o), func(_ context.Context, input any) protected { return read(input) })(o)
}

const metadataHeader = "X-Amz-Meta-"

// protected holds the headers on which the safety of one write depends.
type protected struct {
	bucket, key                         string
	metadata                            map[string]string
	ifMatch, ifNoneMatch, sourceIfMatch string

	protector *Protector
	// encoded are the request's headers, if the client needs the changed metadata in them.
	encoded http.Header
}

func read(input any) (p protected) {
	switch in := input.(type) {
	case *s3.PutObjectInput:
		p.bucket, p.key = aws.ToString(in.Bucket), aws.ToString(in.Key)
		p.readMetadata(in.Metadata)
		p.ifMatch = aws.ToString(in.IfMatch)
		p.ifNoneMatch = aws.ToString(in.IfNoneMatch)
	case *s3.CreateMultipartUploadInput:
		p.bucket, p.key = aws.ToString(in.Bucket), aws.ToString(in.Key)
		p.readMetadata(in.Metadata)
	case *s3.UploadPartCopyInput:
		p.bucket, p.key = aws.ToString(in.Bucket), aws.ToString(in.Key)
		p.sourceIfMatch = aws.ToString(in.CopySourceIfMatch)
	case *s3.CompleteMultipartUploadInput:
		p.bucket, p.key = aws.ToString(in.Bucket), aws.ToString(in.Key)
		p.ifMatch = aws.ToString(in.IfMatch)
		p.ifNoneMatch = aws.ToString(in.IfNoneMatch)
	case *s3.DeleteObjectInput:
		p.bucket, p.key = aws.ToString(in.Bucket), aws.ToString(in.Key)
		p.ifMatch = aws.ToString(in.IfMatch)
	}
	return p
}

func (p *protected) hasCondition() bool {
	return p.ifMatch != "" || p.ifNoneMatch != "" || p.sourceIfMatch != ""
}

func (p *protected) readMetadata(metadata map[string]string) {
	p.metadata = make(map[string]string)
	for name, value := range metadata {
		if strings.HasPrefix(name, rules.MetadataPrefix) || guard.IsOwn(p.key) {
			p.metadata[name] = value
		}
	}
}

// protecting returns an option that passes a call's input to choose, before any middleware has seen it. It restores
// the chosen headers twice: before the SDK signs them, and after all middleware has run, which is when a
// time-limited request is signed.
func (pr *Protector) protecting(client s3.HeadObjectAPIClient, choose func(ctx context.Context, input any) protected) func(*s3.Options) {
	return s3.WithAPIOptions(func(stack *middleware.Stack) error {
		p := new(protected)
		first := middleware.InitializeMiddlewareFunc("s3fenceInput", func(
			ctx context.Context, in middleware.InitializeInput, next middleware.InitializeHandler,
		) (middleware.InitializeOutput, middleware.Metadata, error) {
			*p = choose(ctx, in.Parameters)
			p.protector = pr
			return next.HandleInitialize(ctx, in)
		})
		last := middleware.DeserializeMiddlewareFunc("s3fenceRestore", func(
			ctx context.Context, in middleware.DeserializeInput, next middleware.DeserializeHandler,
		) (middleware.DeserializeOutput, middleware.Metadata, error) {
			p.restore(ctx, in.Request, client)
			return next.HandleDeserialize(ctx, in)
		})
		return errors.Join(stack.Initialize.Add(first, middleware.Before), p.beforeSigning(stack, client), stack.Deserialize.Add(last, middleware.After))
	})
}

func (p *protected) beforeSigning(stack *middleware.Stack, client s3.HeadObjectAPIClient) error {
	signing, ok := stack.Finalize.Get("Signing")
	if !ok {
		return nil
	}
	_, err := stack.Finalize.Swap("Signing", middleware.FinalizeMiddlewareFunc("Signing", func(
		ctx context.Context, in middleware.FinalizeInput, next middleware.FinalizeHandler,
	) (middleware.FinalizeOutput, middleware.Metadata, error) {
		p.restore(ctx, in.Request, client)
		return signing.HandleFinalize(ctx, in, next)
	}))
	return err
}

func (p *protected) restore(ctx context.Context, request any, client s3.HeadObjectAPIClient) {
	r, ok := request.(*smithyhttp.Request)
	if !ok {
		return
	}
	h := r.Header
	// A client that encodes values may also copy another object's, so each write is examined anew.
	if p.hasNewChange(h) && p.needsEncoding(ctx, client, h) {
		p.encoded = h.Clone()
	}
	for name, value := range p.metadata {
		name = metadataHeader + name
		if now := h.Get(name); now != "" && now == p.encoded.Get(name) {
			continue
		}
		maps.DeleteFunc(h, func(other string, _ []string) bool { return strings.EqualFold(other, name) })
		h.Set(name, value)
	}
	restoreCondition(h, "If-Match", p.ifMatch)
	restoreCondition(h, "If-None-Match", p.ifNoneMatch)
	restoreCondition(h, "X-Amz-Copy-Source-If-Match", p.sourceIfMatch)
}

// hasNewChange reports whether h has a changed metadata value that this write has not accepted yet.
func (p *protected) hasNewChange(h http.Header) bool {
	for name, value := range p.metadata {
		name = metadataHeader + name
		if now := h.Get(name); now != "" && now != value && now != p.encoded.Get(name) {
			return true
		}
	}
	return false
}

// restoreCondition sets a condition unless the header names an ETag, which middleware may have rewritten into
// the form that its store accepts.
func restoreCondition(h http.Header, name, value string) {
	if now := h.Get(name); value != "" && (now == "" || now == "*") {
		h.Set(name, value)
	}
}
