package engine

import (
	"errors"
	"fmt"
	"strings"

	"github.com/s3fence/s3fence/internal/base/rules"
)

// notSentYet marks err as occurring before the committing request. It adds what as a prefix,
// unless the store's message already contains it.
func notSentYet(what string, err error) error {
	if !strings.Contains(err.Error(), what) {
		err = fmt.Errorf("%s: %w", what, err)
	}
	return unsent(err)
}

// unsent marks err as occurring before the committing request.
func unsent(err error) error {
	if err == nil {
		return nil
	}
	if classify(err) == unknown {
		return fmt.Errorf("%w: %w", ErrNotSent, err)
	}
	return err
}

// putRequest returns the request that sends the write's body in one PUT.
func (w *write) putRequest() PutRequest {
	return PutRequest{
		Body: w.body, Headers: w.opts.Headers, Tags: w.opts.Tags,
		SSE: w.opts.SSE, SSEKMSKeyID: w.opts.SSEKMSKeyID, SSEKMSContext: w.opts.SSEKMSContext,
	}
}

// uploadRequest returns the request that starts a multipart upload of the write's body.
func (w *write) uploadRequest() UploadRequest {
	return UploadRequest{
		Headers: w.opts.Headers, Tags: w.opts.Tags, Checksum: uploadChecksum,
		SSE: w.opts.SSE, SSEKMSKeyID: w.opts.SSEKMSKeyID, SSEKMSContext: w.opts.SSEKMSContext,
	}
}

// A bodyError reports a body that can't be read. It matches ErrRejected because it is just as
// final, but its message differs: the store rejected nothing.
type bodyError struct{ err error }

func (e bodyError) Error() string { return "read the body: " + e.err.Error() }

func (e bodyError) Unwrap() []error { return []error{ErrRejected, e.err} }

// A callerError comes from the caller's function. Whatever it wraps, it says nothing about the store.
type callerError struct{ error }

func (e callerError) Unwrap() error { return e.error }

// refusalOf returns the refusal of a write, or nil. A body may fail with the refusal of another call,
// which says nothing about this write.
func refusalOf(err error) *Refusal {
	r, _ := errors.AsType[*Refusal](err)
	if body, ok := errors.AsType[bodyError](err); ok && errors.Is(body.err, r) {
		return nil
	}
	return r
}

// The limits on multipart uploads.
const (
	// MinPart is the minimum size of every part but the last, in bytes.
	MinPart = 5 << 20
	// MaxParts is how many parts an upload may have.
	MaxParts = 10_000
	// MaxObject is the largest object that the Guard writes, in bytes. S3 itself takes larger ones.
	MaxObject = 5 << 40
	// minCuts is how many part sizes an upload with random parts chooses from, at least.
	minCuts = rules.MinRandomPartsSize - MinPart
)
