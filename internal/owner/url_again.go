package owner

import (
	"context"
	"errors"
	"strings"
	"sync"

	"github.com/s3fence/s3fence/internal/base/scopename"
	"github.com/s3fence/s3fence/internal/base/sentinel"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/scope"
)

// findLost switches s to the newest generation of its URL, if that generation has lost its fence. A program that
// shows or repairs a scope needs that generation. A writer learns of the loss when it tries to create the scope.
func (s *Scope) findLost(ctx context.Context) error {
	g := s.seen.guard
	usable := s.seen.fence != nil && !engine.IsLeft(s.seen.fence.Claim())
	if usable || g == nil {
		return nil
	}
	found, err := scope.Find(ctx, g, s.URL)
	if err == nil {
		found.Site = &s.prefix.configured
		err = found.FindLost(ctx, g)
	}
	if err == nil {
		s.become(ctx, found, g)
		found.WarnOfLostSuccessor(ctx, s.prefix.configured)
	}
	if errors.Is(err, engine.ErrDenied) { // an operator may lack read access to the data
		return nil
	}
	return err
}

// prepare creates the scope of a URL at its first use, and tests its store again if the profile is gone.
func (o *Owner) prepare(ctx context.Context) error {
	s := o.scope
	if s.prefix.unsettled {
		first := s.prefix.missing
		if err := o.use(ctx); err != nil {
			return err
		}
		if first {
			return o.afterFirstUse(ctx)
		}
	}
	if s.URL == "" || o.Guard == nil || o.opts.Claim.DryRun {
		return nil
	}
	// The Guard caches the result for its first write, which reports any other error.
	err := o.Guard.CheckStore(ctx, true)
	if !errors.Is(err, sentinel.ErrUnproven) || errors.Is(err, sentinel.ErrOtherEndpoint) {
		return nil
	}
	if err := s.testStore(ctx); !errors.Is(err, errProven) {
		return err
	}
	s.readCounter(ctx) // the last read was before the store test
	return nil
}

// afterFirstUse warns about the bucket's settings, and concurrently reads what the first token needs.
func (o *Owner) afterFirstUse(ctx context.Context) error {
	s := o.scope
	var reading sync.WaitGroup
	defer reading.Wait()
	if !s.Numbered() { // a numbered scope is refused instead
		reading.Go(func() { s.Site.WarnOfExpiry(ctx, s.Site.Home) })
	}
	reading.Go(func() { s.Site.WarnOfReplication(ctx, s.prefix.bucket) })
	if s.Numbered() || o.opts.Claim.DryRun {
		return nil
	}
	reading.Go(func() { s.readCounter(ctx) })
	_, err := s.Fence(ctx, o.Guard)
	return err
}

// readCounter prefetches an S3 counter, which saves a read when the token is taken. Errors are reported then.
func (s *Scope) readCounter(ctx context.Context) {
	if !s.Numbered() {
		s.Site.PrefetchCounter(ctx, s.Name)
	}
}

// PastOutside returns the fix for a write to the URL outside, which is under none of the prefixes in owns. It
// returns nil if it knows of no particular mistake, and for a nil Owner.
func (o *Owner) PastOutside(owns []string, outside string) []scope.Step {
	if o == nil {
		return nil
	}
	return o.pastOutside(o.ctx, owns, outside)
}

// A stepsCache caches the last result of [Owner.PastOutside]. Computing it costs requests, and a job may try
// many writes under one prefix.
type stepsCache struct {
	parent string // the parent prefix of the refused write
	steps  []scope.Step
}

// maxHintDepth is the number of slashes up to which a URL gets a specific fix. The search for one reads a fence
// for each parent prefix.
const maxHintDepth = 16

// pastOutside is [Owner.PastOutside] with a context.
func (o *Owner) pastOutside(ctx context.Context, owns []string, outside string) []scope.Step {
	for _, url := range owns { // a client with virtual-hosted addressing sends only the key, whose first segment looks like a bucket
		top := scopename.Top(url)
		if whole := top + strings.TrimPrefix(outside, "s3://"); url != top && scopename.Top(outside) != top && strings.HasPrefix(whole, url) {
			return []scope.Step{{Words: "if the bucket's name is missing, the URL should be " + whole + " (an S3 client must use path-style addressing)"}}
		}
	}
	if steps := scope.PastUnownable(outside); steps != nil {
		return steps
	}
	parent := outside[:strings.LastIndex(outside, "/")+1]
	if strings.Count(parent, "/") > maxHintDepth {
		return nil
	}
	cached := o.stepsCache.Load()
	if cached == nil || cached.parent != parent {
		cached = &stepsCache{parent, o.scope.stepsToWrite(ctx, outside)}
		o.stepsCache.Store(cached)
	}
	return cached.steps
}

// Writer describes the program for the choice of a fix.
func (s *Scope) Writer() scope.Writer {
	return scope.Writer{Scope: s.Name, ByURL: s.URL != "", Numbered: s.Numbered(), Configured: s.prefix.configured, Site: s.Site}
}

// stepsToWrite computes the result of [Owner.pastOutside].
func (s *Scope) stepsToWrite(ctx context.Context, outside string) []scope.Step {
	cure := scope.BucketNameCure(ctx, s.Site, outside)
	if cure == "" && s.prefix.missing {
		cure = scope.BucketNameCure(ctx, s.Site, s.URL)
	}
	if cure != "" {
		return []scope.Step{{Words: cure}}
	}
	if s.prefix.file {
		return []scope.Step{{Words: "this scope owns only one file, so correct the key, or give each file its own scope"}}
	}
	if m := s.Writer().Mistake(ctx, outside[:strings.LastIndex(outside, "/")+1]); m != nil {
		return []scope.Step{{Words: m.Fact + "; " + m.Fix.Words, Args: m.Fix.Args}}
	}
	return nil
}

// NoLease returns err, an error from the counter that would hold the scope's lease. If the scope is numbered,
// it returns a refusal that explains why there is no lease.
func (s *Scope) NoLease(ctx context.Context, err error) error {
	if !errors.Is(err, engine.ErrIssuerRefuses) {
		return err
	}
	if _, state, _ := s.nearbyFence(ctx, s.prefix.bucket); !state.Issuer.Numbered() {
		return err
	}
	return &engine.Refusal{
		Reason: engine.ErrIssuerRefuses, URL: "scope " + s.Name,
		Detail: "it is numbered, so it has no lease; to fence out its owner, run a command with a higher --number",
	}
}
