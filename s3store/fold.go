package s3store

import (
	"context"
	"maps"
	"net/http"
	"slices"
	"strings"
	"unicode"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/smithy-go/middleware"
	smithyhttp "github.com/aws/smithy-go/transport/http"
)

// fold turns each run of white space in h's values into one space, and returns the original
// values of the headers that it changed. Stores check a signature against the folded values,
// but the AWS SDK's signer leaves tabs as they are.
func fold(h http.Header) (was http.Header) {
	for name, values := range h {
		if len(values) != 1 || !strings.ContainsFunc(values[0], func(r rune) bool { return r != ' ' && unicode.IsSpace(r) }) {
			continue
		}
		if was == nil {
			was = http.Header{}
		}
		was[name] = values
		h[name] = []string{strings.Join(strings.Fields(values[0]), " ")}
	}
	return was
}

// signFolded has the SDK sign the folded values of one call's headers, and send the original ones.
func signFolded(o *s3.Options) {
	o.APIOptions = append(slices.Clip(o.APIOptions), func(stack *middleware.Stack) error {
		signing, ok := stack.Finalize.Get("Signing")
		if !ok {
			return nil
		}
		_, err := stack.Finalize.Swap("Signing", middleware.FinalizeMiddlewareFunc("Signing", func(
			ctx context.Context, in middleware.FinalizeInput, next middleware.FinalizeHandler,
		) (middleware.FinalizeOutput, middleware.Metadata, error) {
			was := fold(in.Request.(*smithyhttp.Request).Header)
			return signing.HandleFinalize(ctx, in, middleware.FinalizeHandlerFunc(func(
				ctx context.Context, in middleware.FinalizeInput,
			) (middleware.FinalizeOutput, middleware.Metadata, error) {
				maps.Copy(in.Request.(*smithyhttp.Request).Header, was)
				return next.HandleFinalize(ctx, in)
			}))
		}))
		return err
	})
}
