package sdkerr

import (
	"context"
	"net/http"

	"github.com/aws/smithy-go/middleware"
	smithyhttp "github.com/aws/smithy-go/transport/http"
)

// CompletionStatus returns the usual status of an error that the completion of a multipart upload got
// inside a 200. AWS may send that 200 before it has checked the condition and the parts. rejected is
// false unless the code shows that the store will never apply the request.
func CompletionStatus(code string) (status int, rejected bool) {
	switch code {
	case "PreconditionFailed":
		return http.StatusPreconditionFailed, true
	case "ConditionalRequestConflict":
		return http.StatusConflict, true
	case "NoSuchKey", "NoSuchUpload":
		return http.StatusNotFound, true
	case "InvalidPart", "InvalidPartOrder", "EntityTooSmall", "BadDigest":
		return http.StatusBadRequest, true
	}
	return 0, false
}

// RestoreCompletionStatus is an API option that applies [CompletionStatus]. The SDK itself reports every
// error inside a 200 as a 500, which can't be told from a real one.
func RestoreCompletionStatus(stack *middleware.Stack) error {
	var got200 *smithyhttp.Response
	notice := middleware.DeserializeMiddlewareFunc("s3fenceNotice200", func(
		ctx context.Context, in middleware.DeserializeInput, next middleware.DeserializeHandler,
	) (middleware.DeserializeOutput, middleware.Metadata, error) {
		out, md, err := next.HandleDeserialize(ctx, in)
		if r, ok := out.RawResponse.(*smithyhttp.Response); ok && r.StatusCode == http.StatusOK {
			got200 = r
		}
		return out, md, err
	})
	restore := middleware.DeserializeMiddlewareFunc("s3fenceRestoreStatus", func(
		ctx context.Context, in middleware.DeserializeInput, next middleware.DeserializeHandler,
	) (middleware.DeserializeOutput, middleware.Metadata, error) {
		out, md, err := next.HandleDeserialize(ctx, in)
		if status, rejected := CompletionStatus(Code(err)); rejected && got200 != nil {
			got200.StatusCode = status // err refers to this response
		}
		return out, md, err
	})
	if err := stack.Deserialize.Add(notice, middleware.After); err != nil {
		return err
	}
	return stack.Deserialize.Add(restore, middleware.Before)
}
