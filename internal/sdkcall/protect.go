// Package sdkcall makes s3fence's requests work with the middleware of a program's own S3 client.
package sdkcall

import (
	"context"
	"maps"
	"net/http"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/smithy-go/middleware"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"github.com/s3fence/s3fence/guard"
)

// ownMetadata begins the names of s3fence's entries in the metadata of a program's objects.
const ownMetadata = "fence-"

// Protect returns the option for the call with the input in. It restores s3fence's metadata and the
// condition, if middleware or a wrapper of the client removes them. Their other changes are kept. The option
// must follow any that replaces the HTTP client or the signing step.
func Protect(in any) func(*s3.Options) {
	p := new(protected)
	p.read(in)
	return p.install
}

// ProtectAny is [Protect] for any call. It sees the input only once the SDK has it, so it does not undo what
// a wrapper has changed.
func ProtectAny(o *s3.Options) {
	p := new(protected)
	p.install(o)
	s3.WithAPIOptions(func(stack *middleware.Stack) error {
		return stack.Initialize.Add(middleware.InitializeMiddlewareFunc("s3fenceInput", func(
			ctx context.Context, in middleware.InitializeInput, next middleware.InitializeHandler,
		) (middleware.InitializeOutput, middleware.Metadata, error) {
			p.read(in.Parameters)
			return next.HandleInitialize(ctx, in)
		}), middleware.Before)
	})(o)
}

// protected holds the headers on which the safety of one write depends.
type protected struct {
	metadata                            map[string]string // by header
	ifMatch, ifNoneMatch, sourceIfMatch string
}

func (p *protected) read(input any) {
	switch in := input.(type) {
	case *s3.PutObjectInput:
		p.readMetadata(aws.ToString(in.Key), in.Metadata)
		p.ifMatch = aws.ToString(in.IfMatch)
		p.ifNoneMatch = aws.ToString(in.IfNoneMatch)
	case *s3.CreateMultipartUploadInput:
		p.readMetadata(aws.ToString(in.Key), in.Metadata)
	case *s3.UploadPartCopyInput:
		p.sourceIfMatch = aws.ToString(in.CopySourceIfMatch)
	case *s3.CompleteMultipartUploadInput:
		p.ifMatch = aws.ToString(in.IfMatch)
		p.ifNoneMatch = aws.ToString(in.IfNoneMatch)
	case *s3.DeleteObjectInput:
		p.ifMatch = aws.ToString(in.IfMatch)
	}
}

func (p *protected) readMetadata(key string, metadata map[string]string) {
	p.metadata = make(map[string]string)
	for name, value := range metadata {
		if strings.HasPrefix(name, ownMetadata) || guard.IsOwn(key) {
			p.metadata["x-amz-meta-"+name] = value
		}
	}
}

// install restores the headers twice: before the SDK signs them, and after all middleware has run, which is
// when a time-limited request is signed.
func (p *protected) install(o *s3.Options) {
	client := o.HTTPClient
	o.HTTPClient = smithyhttp.ClientDoFunc(func(r *http.Request) (*http.Response, error) {
		p.restore(r.Header)
		return client.Do(r)
	})
	s3.WithAPIOptions(func(stack *middleware.Stack) error {
		signing, ok := stack.Finalize.Get("Signing")
		if !ok {
			return nil
		}
		_, err := stack.Finalize.Swap("Signing", middleware.FinalizeMiddlewareFunc("Signing", func(
			ctx context.Context, in middleware.FinalizeInput, next middleware.FinalizeHandler,
		) (middleware.FinalizeOutput, middleware.Metadata, error) {
			if r, ok := in.Request.(*smithyhttp.Request); ok {
				p.restore(r.Header)
			}
			return signing.HandleFinalize(ctx, in, next)
		}))
		return err
	})(o)
}

func (p *protected) restore(h http.Header) {
	for name, value := range p.metadata {
		maps.DeleteFunc(h, func(other string, _ []string) bool { return strings.EqualFold(other, name) })
		h.Set(name, value)
	}
	restoreCondition(h, "If-Match", p.ifMatch)
	restoreCondition(h, "If-None-Match", p.ifNoneMatch)
	restoreCondition(h, "X-Amz-Copy-Source-If-Match", p.sourceIfMatch)
}

// restoreCondition sets a condition unless the header names an ETag, which middleware may have rewritten into
// the form that its store accepts.
func restoreCondition(h http.Header, name, value string) {
	if now := h.Get(name); value != "" && (now == "" || now == "*") {
		h.Set(name, value)
	}
}
