package engine

import (
	"context"
)

// etagKind is the kind of ETag that the write gets if it is sent in form f. It reads the bucket's
// settings if they could show that the ETag can't recur.
//
// The default encryption may change at any time. So a write that relies on it requests it from
// then on, and the store enforces it.
func (w *write) etagKind(ctx context.Context, f etagFactors) (ETagKind, error) {
	f.uniqueBytes = w.spec.uniqueBytes
	if k := w.g.etagFacts().kind(f); k != ETagRepeatable {
		return k, nil
	}
	s, err := w.g.bucketSettings(ctx, &w.call)
	if err != nil {
		return "", err
	}
	e := w.g.etagFacts()
	if f.sse != "" || e.allUnique || !e.kms(s.DefaultSSE) {
		return e.kind(f), nil
	}
	if w.opts.SSE == "" {
		w.opts.SSE = s.DefaultSSE
		w.opts.SSEKMSKeyID = s.DefaultKMSKeyID
	}
	return ETagUnique, nil
}
