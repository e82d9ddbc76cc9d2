package engine

import "github.com/s3fence/s3fence/internal/base/rules"

// CheckPut reports what [Guard.Put] refuses without a request, as [ErrInvalid]: a key or
// options that no token of scope can write. Call it before taking a token to avoid wasting
// one. opts may be nil.
func CheckPut(scope, key string, opts *PutOptions) error {
	w := write{key: key, res: &Result{Record: Record{Scope: scope, State: Live}}}
	if opts != nil {
		w.opts = *opts
	}
	if w.opts.Sequence == 0 {
		w.opts.Sequence = 1
	}
	return w.check()
}

// check uses only the record's length, which depends on the scope.
func (w *write) check() error {
	if err := CheckKey(w.key); err != nil {
		return err
	}
	if IsOwn(w.key) {
		return invalid("the key %q is under %s, which is reserved for s3fence: choose another", w.key, OwnPrefix)
	}
	if s := w.opts.Sequence; s < 1 || s > MaxSequence {
		return invalid("sequence %d is not between 1 and %d", s, int64(MaxSequence))
	}
	if n := w.body.Size(); n < 0 || n > MaxObject {
		return invalid("the body is %d bytes; s3fence writes objects of at most %d", n, int64(MaxObject))
	}
	if n := w.opts.PartSize; n != 0 && (n < MinPart || n > MaxSinglePart) {
		return invalid("a part size of %d bytes is not between %d and %d", n, int64(MinPart), int64(MaxSinglePart))
	}
	if w.opts.Concurrency < 0 {
		return invalid("%d parts can't be sent concurrently", w.opts.Concurrency)
	}
	if sse := w.opts.SSE; sse != "" && sse != "AES256" && !rules.IsKMS(sse) {
		return invalid("encryption %q is not one of AES256, aws:kms, aws:kms:dsse", w.opts.SSE)
	}
	if w.opts.SSEKMSKeyID != "" && !rules.IsKMS(w.opts.SSE) {
		return invalid("a KMS key requires encryption aws:kms or aws:kms:dsse, not %q", w.opts.SSE)
	}
	if err := checkTags(w.opts.Tags); err != nil {
		return err
	}
	return checkHeaders(w.opts.Headers, w.res.Record)
}
