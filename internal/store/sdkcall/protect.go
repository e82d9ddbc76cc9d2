// Package sdkcall makes s3fence's requests work with the middleware of a program's own S3 client.
package sdkcall

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/smithy-go/middleware"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"github.com/s3fence/s3fence/internal/base/rules"
	"github.com/s3fence/s3fence/internal/engine"
)

// ErrChanged is part of the error of a write that [Protect] has refused. Nothing was sent.
var ErrChanged = errors.New("the client's middleware has changed a header that protects the write")

const metadataHeader = "X-Amz-Meta-"

// protected holds the headers on which the safety of one write depends.
type protected struct {
	metadata                            map[string]string
	ifMatch, ifNoneMatch, sourceIfMatch string
}

func read(input any) (p protected) {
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
	return p
}

func (p *protected) readMetadata(key string, metadata map[string]string) {
	p.metadata = make(map[string]string)
	for name, value := range metadata {
		if strings.HasPrefix(name, rules.MetadataPrefix) || engine.IsOwn(key) {
			p.metadata[name] = value
		}
	}
}

// Protect is the option for a write. It puts back s3fence's metadata and the condition if middleware removes them,
// and fails with [ErrChanged] if middleware gives them another value. Middleware's other changes are kept.
//
// It reads the call's input before any middleware has seen it. It checks the headers twice: before the SDK signs
// them, and after all middleware has run, which is when a time-limited request is signed.
func Protect(o *s3.Options) {
	s3.WithAPIOptions(func(stack *middleware.Stack) error {
		p := new(protected)
		first := middleware.InitializeMiddlewareFunc("s3fenceInput", func(
			ctx context.Context, in middleware.InitializeInput, next middleware.InitializeHandler,
		) (middleware.InitializeOutput, middleware.Metadata, error) {
			*p = read(in.Parameters)
			return next.HandleInitialize(ctx, in)
		})
		last := middleware.DeserializeMiddlewareFunc("s3fenceRestore", func(
			ctx context.Context, in middleware.DeserializeInput, next middleware.DeserializeHandler,
		) (middleware.DeserializeOutput, middleware.Metadata, error) {
			if err := p.restore(in.Request); err != nil {
				return middleware.DeserializeOutput{}, middleware.Metadata{}, err
			}
			return next.HandleDeserialize(ctx, in)
		})
		return errors.Join(stack.Initialize.Add(first, middleware.Before), p.beforeSigning(stack), stack.Deserialize.Add(last, middleware.After))
	})(o)
}

func (p *protected) beforeSigning(stack *middleware.Stack) error {
	signing, ok := stack.Finalize.Get("Signing")
	if !ok {
		return nil
	}
	_, err := stack.Finalize.Swap("Signing", middleware.FinalizeMiddlewareFunc("Signing", func(
		ctx context.Context, in middleware.FinalizeInput, next middleware.FinalizeHandler,
	) (middleware.FinalizeOutput, middleware.Metadata, error) {
		if err := p.restore(in.Request); err != nil {
			return middleware.FinalizeOutput{}, middleware.Metadata{}, err
		}
		return signing.HandleFinalize(ctx, in, next)
	}))
	return err
}

func (p *protected) restore(request any) error {
	r, ok := request.(*smithyhttp.Request)
	if !ok {
		return nil
	}
	for name, value := range p.metadata {
		if err := restoreHeader(r.Header, metadataHeader+name, value, folded); err != nil {
			return err
		}
	}
	return cmp.Or(
		restoreHeader(r.Header, "If-Match", p.ifMatch, unquoted),
		restoreHeader(r.Header, "If-None-Match", p.ifNoneMatch, unquoted),
		restoreHeader(r.Header, "X-Amz-Copy-Source-If-Match", p.sourceIfMatch, unquoted),
	)
}

// restoreHeader leaves h with one header name, unless value is empty. It accepts any spelling of value that has
// the same normal form.
func restoreHeader(h http.Header, name, value string, normal func(string) string) error {
	if value == "" {
		return nil
	}
	for spelling, values := range h {
		if !strings.EqualFold(spelling, name) {
			continue
		}
		for _, now := range values {
			switch {
			case now == "":
			case normal(now) == normal(value):
				value = now
			default:
				return fmt.Errorf("%w, %s: let it pass that header unchanged, or give s3fence a client without that middleware",
					ErrChanged, strings.ToLower(name))
			}
		}
		delete(h, spelling)
	}
	h.Set(name, value)
	return nil
}

// folded is a metadata value as it is signed.
func folded(value string) string { return strings.Join(strings.Fields(value), " ") }

// unquoted is an ETag without its quotes, which middleware removes for old versions of Ceph.
func unquoted(etag string) string { return strings.Trim(etag, `"`) }
