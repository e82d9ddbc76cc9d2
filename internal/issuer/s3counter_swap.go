package issuer

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"strings"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/base/pool"
	"github.com/s3fence/s3fence/internal/base/storefault"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/store/pointer"
)

// update changes the counter of scope with one conditional write, and returns what it
// wrote. fn gets the current state, and may be called more than once. If fn returns an
// error, nothing is changed and update returns that error.
func (s *S3) update(ctx context.Context, scope string, fn func(*counterState) error) (counterState, error) {
	c := s.scopeState(scope)
	if err := c.lock(ctx); err != nil {
		return counterState{}, err
	}
	defer c.unlock()
	return s.swap(ctx, scope, c, s.ifTrusted(scope, c, fn))
}

func (s *s3Scope) lock(ctx context.Context) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	select {
	case s.gate <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (s *s3Scope) unlock() { <-s.gate }

// ifTrusted wraps fn, so that it only changes a counter that can be trusted.
func (s *S3) ifTrusted(scope string, c *s3Scope, fn func(*counterState) error) func(counterReading) (counterState, error) {
	return func(at counterReading) (counterState, error) {
		if err := s.checkCounter(scope, c, at); err != nil {
			return counterState{}, err
		}
		st := at.state
		st.rest = maps.Clone(st.rest)
		err := fn(&st) // must run before the return statement copies st
		return st, err
	}
}

// errUnchanged ends a change that writes nothing.
var errUnchanged = errors.New("unchanged")

// swap applies change to the counter with one conditional write. If the response is lost,
// it determines the write's outcome. The caller holds c's lock.
func (s *S3) swap(ctx context.Context, scope string, c *s3Scope, change func(counterReading) (counterState, error)) (counterState, error) {
	at := c.last
	c.last = counterReading{} // unknown until the end
	var from counterReading
	var sent *counterState // based on the state in from; its outcome is unknown
	failures := 0
	lost := 0
	var streak storefault.Streak
	for {
		if !at.exists { // not read yet
			var err error
			if at, err = s.readState(ctx, scope, &failures); err != nil {
				return counterState{}, err
			}
			if sent != nil && at.exists && at.state.Nonce == sent.Nonce {
				return s.recordWrite(c, at), nil
			}
		}
		same := sent != nil && at.exists == from.exists && at.etag == from.etag
		if !same {
			next, err := change(at)
			if errors.Is(err, errUnchanged) {
				return next, nil
			}
			if err != nil {
				return counterState{}, err
			}
			nonce, err := engine.NewWriteID(s.rand)
			if err != nil {
				return counterState{}, err
			}
			next.Nonce = nonce.String()
			from = at
			sent = &next
		}
		// A write that may still be in flight is sent again with identical content, so
		// that it is one write whichever of the two arrives first.
		res, err := s.put(ctx, scope, from, *sent)
		if err == nil {
			return s.recordWrite(c, counterReading{exists: true, etag: res.ETag, version: res.VersionID, state: *sent}), nil
		}
		at = counterReading{}
		missing := errors.Is(err, guard.ErrNotFound)
		if (missing || errors.Is(err, guard.ErrPreconditionFailed)) && streak.Answered(from.etag, missing) {
			return counterState{}, s.refuseContradiction(scope, from.etag, err)
		}
		raced := errors.Is(err, guard.ErrPreconditionFailed) || errors.Is(err, engine.ErrConflict)
		if raced && !same {
			lost++ // another writer succeeded, so there is always progress
			err = s.backOffAfterRace(ctx, lost, err)
		} else {
			err = s.pause(ctx, &failures, err)
		}
		if err != nil {
			return counterState{}, fmt.Errorf("write the counter of scope %s: %w", scope, err)
		}
	}
}

// refuseContradiction refuses a store that keeps rejecting the counter's current ETag.
func (s *S3) refuseContradiction(scope, etag string, last error) error {
	r := &guard.Refusal{Reason: guard.ErrStoreUnsafe, Key: s.key(scope), URL: s.store.URL(s.key(scope)), Detail: storefault.RefusesDetail, Err: last}
	r.Cures = engine.FaultCures(strings.TrimSuffix(s.store.URL(""), "/"), storefault.ForRefusal(r.URL, etag, errors.Is(last, guard.ErrNotFound))...)
	return r
}

// recordWrite records the counter's state after our write.
func (s *S3) recordWrite(c *s3Scope, at counterReading) counterState {
	if at.etag != "" {
		c.last = at
	}
	id, _ := engine.ParseIssuerID(at.state.Issuer) // it was read or generated earlier
	c.known = counter{id, at.state.Number}
	return at.state
}

func (s *S3) put(ctx context.Context, scope string, from counterReading, st counterState) (engine.PutResult, error) {
	body, err := json.Marshal(st)
	if err != nil {
		return engine.PutResult{}, err
	}
	cond := engine.IfAbsent()
	if from.exists {
		cond = engine.IfMatch(from.etag)
	}
	engine.CountRequest(ctx)
	return s.store.Put(ctx, s.key(scope), engine.PutRequest{
		Condition: cond, Body: guard.Bytes(append(body, '\n')), Headers: guard.Headers{ContentType: "application/json"},
	})
}

// readState reads the current state.
func (s *S3) readState(ctx context.Context, scope string, failures *int) (counterReading, error) {
	for {
		if err := ctx.Err(); err != nil {
			return counterReading{}, err
		}
		engine.CountRequest(ctx)
		obj, body, err := s.store.Get(ctx, s.key(scope), engine.ReadOptions{})
		if errors.Is(err, guard.ErrNotFound) {
			// Not every store reports a delete marker for a GET.
			engine.CountRequest(ctx)
			if obj, err = s.store.Head(ctx, s.key(scope), engine.HeadOptions{}); errors.Is(err, guard.ErrNotFound) {
				return counterReading{marker: obj.DeleteMarker}, nil
			}
			if err == nil {
				err = errors.New("it was created while it was read")
			}
		}
		var text []byte
		if err == nil {
			text, err = io.ReadAll(io.LimitReader(body, maxCounterSize))
			err = errors.Join(err, body.Close())
		}
		if err == nil {
			at := counterReading{exists: true, etag: obj.ETag, version: obj.VersionID, modified: obj.LastModified, date: obj.Date}
			at.err = json.Unmarshal(text, &at.state)
			if at.err == nil && pointer.IsFormat(at.state.Format) {
				at.pointer, at.err = pointer.Parse(text, obj.ETag)
			}
			return at, nil
		}
		if err := s.pause(ctx, failures, err); err != nil {
			return counterReading{}, fmt.Errorf("read the counter of scope %s: %w", scope, err)
		}
	}
}

// pause waits after a failed request. It returns the error if the request must not be
// repeated.
func (s *S3) pause(ctx context.Context, failures *int, err error) error {
	if errors.Is(err, guard.ErrUnsupported) {
		return fmt.Errorf("%w: it has no conditional writes: %w", guard.ErrStoreUnsafe, err)
	}
	*failures++
	return engine.New(s.store, &engine.Options{Backoff: s.backoff}).Pause(ctx, *failures, err)
}

// backOffAfterRace waits after the nth lost race for a counter.
func (s *S3) backOffAfterRace(ctx context.Context, n int, cause error) error {
	if err := pool.Sleep(ctx, s.backoff(n)); err != nil {
		return fmt.Errorf("%w (before that: %w)", err, cause)
	}
	return nil
}

// checkIntact refuses a missing or damaged counter.
func (s *S3) checkIntact(scope string, at counterReading) error {
	st := at.state
	url := s.store.URL(s.key(scope))
	damaged := func(err error, detail string) error {
		return s.refuse(scope, err, detail,
			engine.Fix("restore the newest intact version of "+url+", and then reconcile the scope"), deleteCure(url))
	}
	switch {
	case at.marker:
		return s.refuse(scope, nil, "its counter was deleted without s3fence",
			engine.Fix("to restore the counter, remove the delete marker of "+url), recreateCure(scope))
	case !at.exists:
		return NoCounter(s.source(), scope)
	case at.err != nil:
		return damaged(at.err, "the counter is damaged")
	case st.Format < counterFormat || st.Format > sharedFormat:
		return s.refuse(scope, nil, fmt.Sprintf("the counter has format %d, but this s3fence supports up to %d", st.Format, sharedFormat),
			engine.NewerVersion)
	case st.home() == "" && (st.Format == exclusiveFormat || (st.Format == sharedFormat && st.rest[homeField] != nil)):
		return damaged(nil, "the counter has no valid home")
	case st.Scope != scope:
		return damaged(nil, "it is the counter of scope "+st.Scope)
	case at.pointer != nil:
		return s.refuse(scope, at.pointer, "its counter is in a table")
	case st.Number < 0:
		return damaged(nil, fmt.Sprintf("the counter holds %d, which is not a number from 0 to 2^63-1", st.Number))
	}
	if _, err := engine.ParseIssuerID(st.Issuer); err != nil {
		return damaged(err, "the counter's issuer id is damaged")
	}
	return nil
}

// checkCounter refuses a counter that can't be trusted, and records one that can.
func (s *S3) checkCounter(scope string, c *s3Scope, at counterReading) error {
	if !at.exists && c.known.issuer != (guard.IssuerID{}) {
		return s.refuse(scope, nil, fmt.Sprintf("its counter is gone: it had issued %d", c.known.last), recreateCure(scope))
	}
	if err := s.checkIntact(scope, at); err != nil {
		return err
	}
	st := at.state
	id, _ := engine.ParseIssuerID(st.Issuer) // checkIntact has checked it
	url := s.store.URL(s.key(scope))
	switch {
	case st.URL != url:
		return s.refuse(scope, nil, fmt.Sprintf("the counter was created at %s, and this is %s: it was restored or copied, so it may have been rolled back", st.URL, url),
			reconcileCure(scope))
	case c.known.issuer != guard.IssuerID{} && c.known.issuer != id:
		return s.refuse(scope, nil, fmt.Sprintf("the counter was recreated: its issuer id changed from %s to %s", c.known.issuer, id), recreateCure(scope))
	case st.Number < c.known.last:
		return s.refuse(scope, nil, wentBack(st.Number, c.known.last), s.healAndRaise(scope)...)
	}
	c.known = counter{id, st.Number}
	return nil
}
