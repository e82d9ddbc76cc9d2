package issuer

// This file finds and creates the counter of a shared URL scope in a table. A pointer in the scope's bucket names the table.

import (
	"context"
	"errors"
	"fmt"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/base/dynamo"
	"github.com/s3fence/s3fence/internal/base/private"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/store/pointer"
)

// ReadPointer returns the pointer of a URL scope in bucket. If there is none, inBucket reports whether the key has a counter
// of a finished or an exclusive scope instead. Taking a number reports a damaged one.
func ReadPointer(ctx context.Context, bucket engine.Store, scope string) (p *pointer.Pointer, inBucket bool, err error) {
	home, err := NewS3(bucket, "").Home(ctx, scope)
	if p, points := errors.AsType[*pointer.Pointer](err); points {
		return p, false, nil
	}
	if errors.Is(err, guard.ErrIssuerRefuses) {
		err = nil
	}
	return nil, home != "", err
}

// LostPointer refuses the shared scope at url, which has a fence, but nothing that says where its counter is.
func LostPointer(scope, url string) error {
	return &guard.Refusal{
		Reason: guard.ErrIssuerRefuses, URL: url, Cures: []guard.Cure{{Kind: engine.CureReconcileGone, Scope: scope, URL: url}},
		Detail: fmt.Sprintf("its pointer to the table, %s, is missing or damaged", engine.ScopeKey("", "counters", scope)),
	}
}

// followPointer reads the counter that the scope's pointer names, if there is a pointer.
func (s *sharedInit) followPointer(ctx context.Context) error {
	p, inBucket, err := ReadPointer(ctx, s.g.Store(), s.scope)
	switch {
	case inBucket:
		return s.refuseCounterInBucket(ctx)
	case err != nil || p == nil:
		return err
	case !p.Workers:
		return engine.RefuseWorkers(s.Owns[0])
	}

	if table := TableOf(s.iss); table != nil {
		if s.iss, err = table.follow(ctx, s.g.Store(), s.scope, p); err != nil {
			return err
		}
	}
	s.counter, err = private.Lookup[engine.WorkerTable](s.iss).ReadCounter(ctx, s.scope)
	if e, refused := errors.AsType[*Error](err); refused && errors.Is(e, engine.ErrNoCounter) { // the embedded issuer doesn't know of the pointer
		e.Cures = []guard.Cure{{Kind: engine.CureReconcileGone, Scope: s.scope, URL: s.Owns[0]}}
	}
	return err
}

// refuseCounterInBucket refuses a scope whose counter is in its bucket. If a job has created it, no issuer would help.
func (s *sharedInit) refuseCounterInBucket(ctx context.Context) error {
	c, err := private.Lookup[engine.WorkerTable](NewS3(s.g.Store(), "")).ReadCounter(ctx, s.scope)
	switch {
	case err != nil:
		return err
	case !c.Shared:
		return engine.RefuseWorkers(s.Owns[0])
	}
	return notInTable(s.g.Store(), s.scope)
}

// notInTable refuses a table as the issuer of a URL scope that has its counter in bucket.
func notInTable(bucket engine.Store, scope string) error {
	return &Error{Source: "the table", Scope: scope, Detail: "it keeps its counter in its bucket, so its issuer is " + bucket.URL("")}
}

// createPointed creates the counter, and then the pointer. So a role that may not write the counter leaves nothing in the
// bucket. The pointer decides between concurrent calls, and a counter without one is never used.
func (s *sharedInit) createPointed(ctx context.Context) error {
	endpoint, err := s.g.Store().Endpoint(ctx)
	if err != nil {
		return err
	}
	p := pointer.Pointer{Issuer: pointer.NewID(), Workers: true, Store: pointer.Fingerprint(endpoint)}
	counter := s.iss
	if table := TableOf(s.iss); table != nil {
		p.Table = dynamo.Of(table).ARN
		if t, _ := dynamo.Parse(p.Table); !t.ByARN() {
			return fmt.Errorf("%w: the issuer is not a DynamoDB table with a valid ARN", guard.ErrUnsupported)
		}
		counter = table.ForURLScope(s.scope, p.Issuer)
	}

	created, err := counter.Reconcile(ctx, s.scope, ReconcileOptions{Create: true, Issuer: p.Issuer})
	if err != nil {
		return err
	}
	p.Issuer = created.After.Issuer // the embedded store has one counter for each name
	if _, err := pointer.Write(ctx, s.g, s.scope, p, nil); err != nil {
		return err
	}

	switch err := s.followPointer(ctx); {
	case err != nil:
		return err
	case s.counter == Counter{}: // the key has a counter in the bucket, or a damaged object
		return notInTable(s.g.Store(), s.scope)
	case s.counter.Number > 0: // the scope is not new
		return errCounterChanged
	}
	return nil
}
