package engine

// This file ends an unconverted scope: see legacy_fence.go. Its last fence has the old format, which needs no store
// that rejects expired requests.

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// leaveUnconverted is [Guard.Leave] for an unconverted scope. last has its issuer id and the highest number.
func (h *holder) leaveUnconverted(ctx context.Context, last Token) error {
	if err := h.g.requireProven(ctx, &call{g: h.g}); err != nil {
		return err
	}
	if err := h.at.Retry(ctx, func(ctx context.Context) error { return h.swapInLastClaim(ctx, last) }); err != nil {
		return fmt.Errorf("end scope %s: %w", h.scope, err)
	}
	h.g.recordOwner(ctx, last, h.g.readOwners)

	poll := func() (*Waiting, error) { return h.unconvertedWait(ctx) }
	w, err := poll()
	if err != nil {
		return err
	}
	return h.wait(ctx, w, func() time.Duration { return pollInterval }, poll)
}

// swapInLastClaim is one attempt to give the fence the claim of last.
func (h *holder) swapInLastClaim(ctx context.Context, last Token) error {
	record := recordOf(last)
	req := PutRequest{Condition: IfAbsent(), Headers: reservedHeaders}
	obj, err := h.at.store.Head(ctx, h.key, HeadOptions{})
	if err == nil {
		held, err := ParseRecord(obj.Metadata[RecordKey])
		switch {
		case err != nil || IsExclusiveFence(obj.Metadata):
			return noRetry(errors.New("its fence has changed meanwhile: repeat this"))
		case !sameCounter(held, record):
			return &Refusal{Reason: ErrIssuerMismatch, Key: h.key, URL: h.url, Offered: record, Held: &held, Cures: otherCounter(held)}
		case IsLeft(&held):
			return nil
		}
		req.Condition = IfMatch(obj.ETag)
	} else if !errors.Is(err, ErrNotFound) {
		return err
	}

	if record.WriteID, err = h.g.NewWriteID(); err != nil {
		return noRetry(err)
	}
	req.Body = Bytes(recordJSON("s3fence_scope", record))
	req.Headers.Metadata = map[string]string{RecordKey: record.String()}
	_, err = h.at.store.Put(ctx, h.key, req)
	return err
}

// unconvertedWait returns the wait for the writers of an unconverted scope that was left, nil if it is over. They
// may have relied on a read of the fence from just before it was written.
func (h *holder) unconvertedWait(ctx context.Context) (*Waiting, error) {
	obj, err := (&call{g: h.at}).head(ctx, h.key, HeadOptions{})
	switch {
	case err != nil:
		return nil, fmt.Errorf("read the fence of scope %s: %w", h.scope, err)
	case obj.Date.IsZero() || obj.LastModified.IsZero():
		return nil, h.undated()
	}
	quiet := obj.LastModified.Truncate(time.Second).Add(fenceMaxAge + h.bounds.RequestLifetime())
	return h.quietWait(&ExclusiveScope{Date: obj.Date, Quiet: quiet, WaitsFor: "its writers"}), nil
}
