package worker

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode"

	"github.com/aws/aws-lambda-go/events"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/base/redact"
	"github.com/s3fence/s3fence/internal/base/scopename"
	"github.com/s3fence/s3fence/internal/base/trigger"
	"github.com/s3fence/s3fence/internal/engine"
)

// S3Changes returns a Lambda handler that keeps outputs up to date with the objects under the URL inputs, such as
// s3://bucket/in/. It calls handle with the bucket and the decoded key of each object that was created or removed.
// handle reads that object, and then puts its outputs, or deletes them if the object is missing.
//
// Each call gets a new token before it reads, so events may arrive late, twice or in any order. That works if handle
// keeps these rules:
//
//   - It reads the current object, without a version id or a cache.
//   - Each output belongs to one input, so its name keeps the input's whole name. Otherwise handle reads all inputs of
//     that output.
//   - Every call puts or deletes every output that the input can have, or else fails.
//   - It never changes its input. If anything deletes or expires inputs whose outputs must stay, it never deletes.
//
// Subscribe the function to created, removed and expired objects. It needs s3:GetObject and s3:ListBucket for the
// inputs, since a missing one is otherwise a 403.
//
// The handler accepts a notification directly or from SNS, or an EventBridge event, and each of these through SQS. It
// treats a queue's batch as [Worker.SQS] does. It skips test events, reads, folder markers, s3fence's own objects, and the
// keys of the worker's scope. Any other payload fails, and so does an event about another bucket or any other key that is not
// under inputs. So give the trigger a prefix filter. Don't URL-encode inputs.
//
// inputs must not overlap any prefix of the worker's scope. Otherwise every event fails with [guard.ErrInvalid].
func (w *Worker) S3Changes(
	inputs string, handle func(ctx context.Context, job *Job, bucket, key string) error,
) BatchHandler[json.RawMessage, events.SQSEventResponse] {
	c, invalid := w.newChanges(inputs, handle)
	queued := w.SQSEach(func(ctx context.Context, m events.SQSMessage) error {
		changes, err := trigger.ChangesIn(m.Body)
		if err != nil {
			return fmt.Errorf("%w: %w", guard.ErrInvalid, err)
		}
		return c.handleAll(ctx, changes)
	})
	return func(ctx context.Context, payload json.RawMessage) (none events.SQSEventResponse, err error) {
		if invalid != nil {
			return none, invalid
		}
		if trigger.IsQueued(payload) {
			var batch events.SQSEvent
			if err := trigger.SQS.Decode(payload, &batch); err != nil {
				return none, fmt.Errorf("%w: %w", guard.ErrInvalid, err)
			}
			return queued(ctx, batch)
		}
		changes, err := trigger.Changes(payload)
		if err != nil {
			return none, fmt.Errorf("%w: %w", guard.ErrInvalid, err)
		}
		ctx, cancel := withReserve(ctx)
		defer cancel()
		return none, c.handleAll(ctx, changes)
	}
}

// A changeHandler handles the changes of the objects under one prefix.
type changeHandler struct {
	w              *Worker
	bucket, prefix string
	handle         func(context.Context, *Job, string, string) error
}

// newChanges refuses a prefix that no key would match, since no event could be handled.
func (w *Worker) newChanges(inputs string, handle func(context.Context, *Job, string, string) error) (changeHandler, error) {
	rest, isURL := strings.CutPrefix(withSlash(inputs), "s3://")
	c := changeHandler{w: w, handle: handle}
	c.bucket, c.prefix, _ = strings.Cut(rest, "/")

	var problem string
	switch {
	case !isURL || c.bucket == "" || strings.ContainsAny(c.bucket, " :@"):
		problem = "are not s3://BUCKET/PREFIX/, with the name of a bucket"
	case strings.Contains(inputs, "*"):
		problem = "are a prefix, which has no wildcards: choose among the keys in the handler"
	case strings.ContainsFunc(inputs, unicode.IsControl):
		problem = "have an invisible character: type them again"
	case len(c.prefix) > engine.MaxKey:
		problem = fmt.Sprintf("have a prefix of %d bytes, and S3 allows %d: shorten it", len(c.prefix), engine.MaxKey)
	case w.hasURL():
		return c, c.checkApart(w.scope)
	default:
		return c, nil
	}
	return c, fmt.Errorf("%w: the inputs %q %s", guard.ErrInvalid, redact.URL(inputs), problem)
}

// checkApart refuses inputs that overlap one of the prefixes of the outputs.
func (c changeHandler) checkApart(outputs ...string) error {
	for _, prefix := range outputs {
		if scopename.Overlap(c.url(), prefix) {
			return fmt.Errorf("%w: the inputs %s overlap the outputs %s, so the function would trigger itself: give each its own prefix",
				guard.ErrInvalid, c.url(), prefix)
		}
	}
	return nil
}

// begin returns the job for one change. Only the fence says which prefixes a named scope has.
func (c changeHandler) begin(ctx context.Context) (*Job, error) {
	tok, err := c.w.takeToken(ctx, func(s *engine.SharedScope) (guard.Token, error) {
		if err := c.checkApart(s.Fence().Owns...); err != nil {
			return guard.Token{}, err
		}
		return s.Issue(ctx)
	})
	if err != nil {
		return nil, err
	}
	return c.w.jobWithoutEvent(tok), nil
}

func (c changeHandler) url() string { return "s3://" + c.bucket + "/" + c.prefix }

// handleAll tries every change.
func (c changeHandler) handleAll(ctx context.Context, changes []trigger.Change) error {
	var errs []error
	for _, change := range changes {
		errs = append(errs, c.handleOne(ctx, change))
	}
	return errors.Join(errs...)
}

func (c changeHandler) handleOne(ctx context.Context, change trigger.Change) error {
	w := c.w
	keyURL := "s3://" + change.Bucket + "/" + change.Key
	switch {
	case change.Bucket != c.bucket:
		return c.notAnInput(keyURL)
	case strings.HasSuffix(change.Key, "/"), engine.IsOwn(change.Key):
		return nil
	case !strings.HasPrefix(change.Key, c.prefix):
		return w.showURL(c.checkIsOutput(ctx, keyURL))
	}
	begin := func() (*Job, error) { return c.begin(ctx) }
	return w.run(ctx, keyURL, begin, func(ctx context.Context, j *Job) error { return c.handle(ctx, j, change.Bucket, change.Key) })
}

// checkIsOutput fails the event of a key outside the inputs, unless the worker's scope owns that key. Otherwise a mistake in
// the inputs would acknowledge every event.
func (c changeHandler) checkIsOutput(ctx context.Context, keyURL string) error {
	s, err := c.w.open(ctx)
	if err != nil {
		return err
	}
	owns := func(f *engine.ExclusiveScope) bool {
		return slices.ContainsFunc(f.Owns, func(prefix string) bool { return strings.HasPrefix(keyURL, prefix) })
	}
	f := s.Fence()
	if !owns(f) { // the scope may have got another prefix since
		f, err = c.w.g.ExclusiveScope(ctx, f.Home(), f.Scope)
	}
	if err != nil || owns(f) {
		return err
	}
	return c.notAnInput(keyURL)
}

func (c changeHandler) notAnInput(keyURL string) error {
	return fmt.Errorf("%w: the event is about %s, but the handler's inputs are %s: correct that URL, without URL-encoding, "+
		"or limit the trigger to it with a prefix filter", guard.ErrInvalid, keyURL, c.url())
}
