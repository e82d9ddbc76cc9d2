package owner

// A shared scope has no owner. This file lets a program write there as one of its workers.

import (
	"context"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/scope"
)

// joinsWorkers reports whether the program writes as one of a shared scope's workers.
func (o *Owner) joinsWorkers() bool {
	s := o.scope
	return o.opts.AsWorker && !s.Numbered() && (s.ForWorkers() || s.unused != nil)
}

// joinWorkers opens the shared scope. Unless the program has a token, it takes one, which fences nobody out.
func (o *Owner) joinWorkers(ctx context.Context) error {
	s := o.scope
	if s.unused != nil && o.opts.Claim.DryRun {
		return o.pretendFirstUse(ctx)
	}
	counter, err := s.Site.ProvenIssuer(ctx)
	if err != nil {
		return err
	}
	var shared *engine.SharedScope
	switch {
	case o.Guard == nil: // the scope is unused, and gets the bucket of its first write
		o.Token, err = counter.Issue(ctx, s.Name)
		return err
	case s.ForWorkers() && s.workers.Number > 0:
		shared, err = o.Guard.JoinWorkers(counter, s.workers)
	case s.ForWorkers() && !s.Site.Embedded: // its refusal has the command that finishes the scope
		shared, err = scope.JoinWorkers(ctx, s.Site, o.Guard, s.workers)
	default: // the embedded store creates or finishes the scope
		shared, err = o.Guard.OpenShared(ctx, counter, s.Name)
	}
	if err != nil {
		return err
	}
	s.workers = shared.Fence()
	s.unused = nil
	if !o.Token.IsZero() {
		return nil
	}
	o.Counter = counter
	if o.opts.Claim.DryRun {
		o.Token, err = shared.Next(ctx)
	} else {
		o.Token, err = shared.Issue(ctx)
	}
	return err
}
