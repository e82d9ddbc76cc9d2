// Package sdkerr formats the errors of the AWS SDK, and of the stores that it talks to.
package sdkerr

import (
	"errors"
	"fmt"
	"strings"

	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"
	"github.com/aws/smithy-go"
	smithyhttp "github.com/aws/smithy-go/transport/http"
)

// ErrNoETag is the error for a response that the SDK accepts, although it lacks the ETag.
var ErrNoETag = errors.New("the store responded without an ETag")

// Worded returns an error that wraps err, but whose message is only text.
func Worded(text string, err error) error { return &worded{text, err} }

type worded struct {
	text string
	err  error
}

func (w *worded) Error() string { return w.text }
func (w *worded) Unwrap() error { return w.err }

// QuotaCodes are the codes of MinIO and of Ceph for a write that a quota does not allow.
var QuotaCodes = []string{"XMinioAdminBucketQuotaExceeded", "QuotaExceeded"}

// Code returns the error code in a server's response, or "".
func Code(err error) string {
	if api, ok := errors.AsType[smithy.APIError](err); ok {
		return api.ErrorCode()
	}
	return ""
}

// Brief shortens the message of a failed SDK call to the server's response, or the reason why the server was
// not reached. A failure before the request, such as an error in getting credentials, is not shortened.
// Brief also applies [WithoutCure].
func Brief(err error) error {
	err = WithoutCure(WithoutKeys(err))
	op, ok := errors.AsType[*smithy.OperationError](err)
	if !ok || errors.As(op.Err, new(*smithy.OperationError)) {
		return err
	}
	return Worded(strings.Replace(err.Error(), op.Error(), outcome(op), 1), err)
}

func outcome(op *smithy.OperationError) string {
	if sending, ok := errors.AsType[*smithyhttp.RequestSendError](op); ok {
		return sending.Err.Error()
	}
	answer, ok := errors.AsType[*awshttp.ResponseError](op)
	if !ok {
		return op.Error()
	}
	text := answer.Err.Error()
	if api, ok := errors.AsType[smithy.APIError](op); ok {
		text = api.ErrorCode()
		if m := api.ErrorMessage(); m != "" && strings.ReplaceAll(m, " ", "") != text {
			text += ": " + m
		}
	}
	text += fmt.Sprintf(" (status %d", answer.HTTPStatusCode())
	if answer.RequestID != "" {
		text += ", request id " + answer.RequestID
	}
	return text + ")"
}
