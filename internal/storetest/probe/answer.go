package probe

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/smithy-go"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/store/sdkcall"
	"github.com/s3fence/s3fence/internal/store/sdkerr"
	"github.com/s3fence/s3fence/internal/store/silence"
)

// An answer is the kind of response that a store gave to a write.
type answer int

const (
	took answer = iota
	// refused: the condition did not hold: 412, 304, or 404 to If-Match.
	refused
	// conflict: 409, nothing changed.
	conflict
	// unsupported: 501, 405.
	unsupported
	// rejected: another 4xx.
	rejected
	// failed: 5xx, or a 4xx that is not about the request, such as 429 or a proxy's 413.
	failed
	// none: no response, or one that is not about the write: the network,
	// permissions, a missing bucket.
	none
)

var throttlingCodes = []string{"SlowDown", "Throttling", "ThrottlingException", "KMS.ThrottlingException", "RequestLimitExceeded"}

// judge classifies an error from an engine.Store or from the SDK itself.
func judge(err error) answer {
	if err == nil {
		return took
	}
	if _, code := statusOf(err); tooLarge(err) || slices.Contains(sdkerr.QuotaCodes, code) {
		return failed
	}
	for _, m := range []struct {
		is error
		a  answer
	}{
		{context.Canceled, none}, {context.DeadlineExceeded, none},
		{engine.ErrNotSent, none}, {engine.ErrDenied, none}, {engine.ErrNoBucket, none},
		{errPersistent404, rejected},
		{engine.ErrPreconditionFailed, refused}, {engine.ErrNotFound, refused}, {engine.ErrConflict, conflict},
		{engine.ErrUnsupported, unsupported}, {engine.ErrRejected, rejected},
	} {
		if errors.Is(err, m.is) {
			return m.a
		}
	}
	status, code := statusOf(err)
	switch {
	case code == "NoSuchBucket", code == "AccessDenied", status == http.StatusForbidden, status == http.StatusUnauthorized:
		return none
	// A response of 200 may carry an error in its body: the code decides first.
	case code == "PreconditionFailed", status == http.StatusPreconditionFailed, status == http.StatusNotModified, status == http.StatusNotFound:
		return refused
	case code == "ConditionalRequestConflict", status == http.StatusConflict:
		return conflict
	case code == "NotImplemented", status == http.StatusNotImplemented, status == http.StatusMethodNotAllowed:
		return unsupported
	case status >= 500, status == http.StatusRequestTimeout, status == http.StatusTooManyRequests, status == 499:
		return failed
	case code == "RequestTimeout", slices.Contains(throttlingCodes, code):
		return failed // S3 returns 400 if a body did not arrive in time
	case status >= 400:
		return rejected
	}
	return none
}

// tooLarge reports whether a proxy has rejected a request for its size. S3 itself returns
// 400 in that case.
func tooLarge(err error) bool {
	status, _ := statusOf(err)
	return status == http.StatusRequestEntityTooLarge
}

// statusOf returns the response's status and S3's code, if err holds them.
func statusOf(err error) (status int, code string) {
	if a, ok := errors.AsType[interface {
		error
		HTTPStatusCode() int
	}](err); ok {
		status = a.HTTPStatusCode()
	}
	if a, ok := errors.AsType[smithy.APIError](err); ok {
		code = a.ErrorCode()
	}
	return status, code
}

// denied reports whether the store did not allow a request. A policy that prevents
// bypassing s3fence denies deletes and copies. s3fence never sends these, and the
// probe can do without them.
func denied(err error) bool {
	status, _ := statusOf(err)
	return errors.Is(err, engine.ErrDenied) || status == http.StatusForbidden
}

// meaning wraps an SDK error in the sentinel that an engine.Store would have used.
func meaning(err error) error {
	status, code := statusOf(err)
	switch {
	case errors.Is(err, engine.ErrNoBucket), errors.Is(err, engine.ErrDenied):
	case code == "NoSuchBucket":
		return fmt.Errorf("%w: %w", engine.ErrNoBucket, err)
	case status == http.StatusForbidden, status == http.StatusUnauthorized:
		return fmt.Errorf("%w: %w", engine.ErrDenied, err)
	}
	return err
}

// words summarizes a response: "412", "501 NotImplemented".
func words(err error) string {
	if err == nil {
		return "200"
	}
	status, code := statusOf(err)
	for _, s := range []error{engine.ErrExpired, engine.ErrNotYetValid} {
		if errors.Is(err, s) {
			return strings.TrimSpace(strings.TrimPrefix(fmt.Sprint(status), "0") + " " + s.Error())
		}
	}
	switch {
	case status == http.StatusPreconditionFailed || (status == http.StatusNotFound && (code == "NotFound" || code == "NoSuchKey")):
		return fmt.Sprint(status)
	case status != 0 && code != "" && code != http.StatusText(status):
		return fmt.Sprintf("%d %s", status, code)
	case status != 0:
		return fmt.Sprint(status)
	}
	for _, s := range []error{
		engine.ErrPreconditionFailed, engine.ErrNotFound, engine.ErrConflict, engine.ErrUnsupported, engine.ErrRejected,
	} {
		if errors.Is(err, s) {
			return s.Error()
		}
	}
	return strings.Join(strings.Fields(err.Error()), " ")
}

// A stepError reports a setup step of a check that did not get the response needed to continue.
type stepError struct {
	step string
	err  error
}

func (e *stepError) Error() string { return e.step + ": " + words(e.err) }
func (e *stepError) Unwrap() error { return e.err }

// step names the step that failed. An error that is not a response from the store
// remains a probe error.
func step(name string, err error) error {
	if err == nil {
		return nil
	}
	if a := judge(err); (a == none && !errors.Is(err, sdkerr.ErrNoETag)) || a == failed {
		return fmt.Errorf("%s: %w", name, err)
	}
	return &stepError{name, err}
}

// once makes an SDK call like those of an engine.Store: it has one attempt, which ends if the store is silent,
// and middleware can't remove its metadata or its condition.
func once(o *s3.Options) {
	o.Retryer = aws.NopRetryer{}
	sdkcall.Protect(o)
	silence.Option(o)
}

// plain is once without the SDK's own checksums: an upload names its algorithm at every
// step or at none, and stores differ in how they handle a mismatch.
func plain(o *s3.Options) {
	once(o)
	o.RequestChecksumCalculation = aws.RequestChecksumCalculationWhenRequired
}
