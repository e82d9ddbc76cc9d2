package s3store

import (
	"context"
	"errors"
	"net/http"
	"strings"

	smithyhttp "github.com/aws/smithy-go/transport/http"

	"github.com/s3fence/s3fence/internal/base/storefault"
)

// This file detects that a program's client has sent a write without its time limit. That is known only
// after the write, and such a program otherwise works, so it gets a warning and continues.

const (
	signsAgain     = "the client's transport signs requests again, and its signature can't carry s3fence's time limit"
	signsAgainCure = "let the transport pass on unchanged any request whose query has X-Amz-Signature"
)

// signedAgain reports whether resp, which may be nil, responds to a request that had a signature in a header.
// A time-limited request leaves this package without one.
func signedAgain(resp *http.Response) bool {
	return resp != nil && resp.Request != nil && strings.HasPrefix(resp.Request.Header.Get("Authorization"), "AWS")
}

// warnIfSignedAgain checks the response to a time-limited request.
func (b bucket) warnIfSignedAgain(ctx context.Context, resp *http.Response) {
	if signedAgain(resp) && resp.StatusCode/100 == 2 {
		b.warnOfLostLimit(ctx, signsAgain, signsAgainCure)
	}
}

// checkSentLimit checks a call of the SDK's operation, which has returned err.
func (s *Store) checkSentLimit(ctx context.Context, operation string, f *awsFlight, err error) {
	if f.limit.IsZero() {
		return
	}
	// Any other error may come from a wrapper that has not called the SDK.
	if sent := err == nil || errors.As(err, new(*smithyhttp.ResponseError)); sent && !f.entered {
		s.warnOfLostLimit(ctx, "the client's wrapper drops the options of "+operation, "pass on the options of every call")
	}
	s.warnIfSignedAgain(ctx, f.response)
}

// warnOfLostLimit warns once for each bucket.
func (b bucket) warnOfLostLimit(ctx context.Context, cause, fix string) {
	if !b.testAndSet(losesLimits) {
		storefault.Logger(ctx).WarnContext(ctx, "a write was sent without its time limit, so if it is delayed, it can overwrite a newer owner's data",
			"url", b.URL(""), "cause", cause, "fix", fix)
	}
}
