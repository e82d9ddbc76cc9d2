package engine

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/s3fence/s3fence/internal/base/rules"
)

// settle determines a write's final error. After a lost response, only the object can show what
// happened. Either newer numbers prove that our write can no longer be applied (and show whether it
// may have been applied earlier), or the outcome is unknown.
func (w *write) settle(err error) error {
	if err == nil || w.unanswered == nil {
		return err
	}
	if r := refusalOf(err); r != nil {
		switch {
		case r.Claim != nil:
			// The scope fence says nothing about the object, where our write may still be applied.
		case r.Reason == ErrStale:
			r.MayHaveApplied = true
			return r
		case w.protocol.disproves(r.Reason):
			return r
		}
	}
	if !errors.Is(err, w.unanswered) {
		err = fmt.Errorf("%w (after a lost response: %w)", err, w.unanswered)
	}
	return w.refusal(ErrOutcomeUnknown, nil, err)
}

// done fills in the result of a write that the store accepted, or would have.
func (w *write) done(ctx context.Context, v verdict, seen observation, answer PutResult) {
	res := w.res
	res.Outcome = v.outcome(w.spec.outcome)
	res.Previous = v.held
	if w.opts.DryRun {
		return
	}
	res.ETag = strings.Trim(answer.ETag, `"`)
	res.VersionID = answer.VersionID
	res.SSESimulated = answer.SSESimulated
	res.SSE = answer.SSE
	// Check the response, not only the request: a store that ignores the encryption header returns the
	// MD5 of the content.
	known := w.g.etagFacts()
	asked := w.sender.sentFactors(w)
	asked.uniqueBytes = w.spec.uniqueBytes
	answered := asked
	answered.sse = answer.SSE
	class := known.classOf(ctx, res.ETag, w.body, known.withDefaultSSE(asked), answered)
	repeated := "the MD5 of the bytes"
	unchanged := seen.etag != "" && sameETag(answer.ETag, seen.etag)
	if unchanged && class.lasting && class.kind == ETagUnique {
		class = etagClass{kind: ETagRepeatable, notUnique: true}
		repeated = "the one that it replaced"
	}
	res.ETagKind = class.kind
	if w.spec.wants.intent == intentAdopt && v.action == replace && answer.ETag == seen.etag {
		w.g.safetyLog().WarnContext(ctx, "the object was adopted, but its ETag did not change", "url", res.URL, "etag", res.ETag)
	}
	if class.notUnique {
		w.g.sawMD5.Store(true)
		if rules.IsKMS(asked.sse) || rules.IsKMS(answered.sse) {
			w.g.sawKMSMD5.Store(true)
		}
		w.g.safetyLog().WarnContext(ctx, "the store was believed to give unique ETags, but this one is "+repeated,
			"url", res.URL, "etag", res.ETag, "sse_asked", w.opts.SSE, "sse_answered", answer.SSE)
	}
	w.protocol.succeeded(ctx, v, seen, answer, class)
}

// nothingToDo fills in the result of a write that was already applied.
func (w *write) nothingToDo(ctx context.Context, v verdict, seen observation) {
	w.res.Outcome = AlreadyApplied
	w.res.ETag = strings.Trim(seen.etag, `"`)
	if v.action == alreadyFenced {
		w.res.Outcome = AlreadyFenced
		w.res.Previous = v.held
		w.res.Bytes = seen.object.Size
	} else if !w.opts.DryRun {
		w.protocol.succeeded(ctx, v, seen, PutResult{}, etagClass{})
	}
}

// outcome returns the outcome of the write that v asks for, unless its spec has its own.
func (v verdict) outcome(own Outcome) Outcome {
	switch {
	case own != "":
		return own
	case v.action == replace:
		return Replaced
	}
	return Created
}
