package owner

// A scope for workers has no owner. This file refuses those who want to be one, and gives the others a token.

import (
	"context"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/scope"
)

// ForWorkers reports whether the scope was found to be for workers, and was not left.
func (s *Scope) ForWorkers() bool { return s.workers != nil }

// noteKind records the kind of scope that its fence f, which may be nil, shows.
func (s *Scope) noteKind(f *engine.ExclusiveScope) {
	s.workers = nil
	if f != nil && f.Workers && !engine.IsLeft(f.Claim()) {
		s.workers = f
	}
}

// CheckOwnable returns an error if the scope is for workers. g is as for [Scope.Take].
func (s *Scope) CheckOwnable(ctx context.Context, g *engine.Guard) error {
	if _, ofURL := scope.Bucket(s.Name); ofURL && s.URL == "" && g != nil { // only the search for a URL reads the fence
		f, err := s.Fence(ctx, g)
		if err != nil {
			return err
		}
		s.noteKind(f)
	}
	if !s.ForWorkers() {
		return nil
	}
	return engine.RefuseOwner(s.workers.Owns[0])
}

// CheckPassed refuses a worker's token that was passed on. Only the process that took such a token knows what it
// has read since.
func CheckPassed(tok engine.Token) error {
	if !engine.OfWorkers(tok) {
		return nil
	}
	return &engine.Refusal{
		Reason: engine.ErrMalformedToken, URL: "scope " + tok.Scope(), Err: engine.ErrForWorkers,
		Detail: "the token is a worker's, and can't be passed on",
	}
}

// joinsWorkers reports whether the program takes a token as one of the scope's workers.
func (o *Owner) joinsWorkers() bool {
	s := o.scope
	return o.opts.AsWorker && s.ForWorkers() && s.URL != "" && !s.Numbered()
}

// joinWorkers takes a new token, which fences nobody out.
func (o *Owner) joinWorkers(ctx context.Context) error {
	joined, err := scope.JoinWorkers(ctx, o.scope.Site, o.Guard, o.scope.workers)
	if err != nil {
		return err
	}
	o.Counter = joined.Counter
	if o.opts.Claim.DryRun {
		o.Token, err = joined.Next(ctx)
	} else {
		o.Token, err = joined.Issue(ctx)
	}
	return err
}
