package owner

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/issuer"
	"github.com/s3fence/s3fence/internal/scope"
	"github.com/s3fence/s3fence/internal/store/owned"
	"github.com/s3fence/s3fence/internal/store/s3text"
	"github.com/s3fence/s3fence/internal/store/sdkerr"
)

// Options say how a token is taken. By default, it is the counter's next token. Lease and Watch
// come from [Scope.Plan].
type Options struct {
	// Writes is the URL of the object, or of the prefix with a trailing slash, that the program is about to
	// write. If the scope does not own it, no number is taken and nobody is fenced out. The refusal
	// of a stale claim names this URL.
	Writes string
	// Lease, unless nil, takes the token together with the scope's lease. A numbered scope has no lease.
	Lease *Lease
	// Watch, unless zero, is how often an owner without a lease checks for a newer owner.
	Watch time.Duration
	// Resume, unless zero, is the token of an earlier process that this process continues to use.
	Resume engine.Token
	// Claim holds the options of the claim. A dry run uses the number that would be next, and takes none.
	Claim engine.ClaimOptions
	// AsWorker says that the program needs no claim, lease or session, so that it can write in a shared scope.
	AsWorker bool
	// Run says that the program does a job. If it takes its own token as an owner, its claim then marks it as a
	// run in the list of owners, and it gets an [Owner.Result].
	Run bool
	// Resumable says that [Scope.ResumeRun] can continue the run.
	Resumable bool
}

// An OutsideError means that the scope does not own [Options.Writes], or that this is not known.
type OutsideError struct{ error }

func (e OutsideError) Unwrap() error { return e.error }

// Take gets the token. g is the Guard that will claim the scope; it may be nil if the scope has no
// home. A supplied number is claimed immediately, as by [Owner.Claim]. The first use
// of a URL creates its scope.
//
// The Owner is never nil, and must be closed even after an error. It then has a Token if a number was consumed.
func (s *Scope) Take(ctx context.Context, g *engine.Guard, opts Options) (*Owner, error) {
	o := &Owner{Token: s.Token, Guard: g, scope: s, opts: opts}
	o.ctx, o.end = context.WithCancelCause(context.WithoutCancel(ctx))
	err := o.take(ctx)
	if err == nil && o.lease == nil && opts.Watch > 0 {
		go func() { o.end(g.WatchClaim(o.ctx, o.Token, opts.Watch)) }()
	}
	return o, o.naming(err)
}

func (o *Owner) take(ctx context.Context) (err error) {
	s := o.scope
	if err := o.check(ctx); err != nil {
		return err
	}
	switch {
	case o.Token.IsZero():
	case o.joinsWorkers():
		return o.joinWorkers(ctx)
	default:
		return nil
	}
	counted := s.seen.fence != nil && !s.seen.fence.Issuer.Numbered() // the number is then the mistake
	if err := s.Site.CheckNoIssuer(); err != nil && s.Numbered() && !counted {
		return err
	}
	if err := s.CheckOuter(ctx); err != nil {
		return err
	}
	if o.opts.Resume.IsZero() {
		if err := o.prepare(ctx); err != nil {
			return err
		}
		o.beginRun()
	}
	fence := s.seen.fence
	switch {
	case o.joinsWorkers():
		err = o.joinWorkers(ctx)
	case !o.Token.IsZero(): // prepare has made up a token for a dry run's first use
		return nil
	case !o.opts.Resume.IsZero():
		return o.resume(ctx)
	case s.Numbered():
		err = o.claimNumber(ctx)
	case o.opts.Lease != nil:
		err = o.takeLease(ctx)
	default:
		err = o.issue(ctx)
	}
	if err == nil {
		err = s.checkNamesake(o.Token, fence)
	}
	if err == nil {
		err = o.checkOuter(ctx)
	}
	o.Fresh = err == nil && !o.opts.Claim.DryRun
	if fence != nil {
		err = scope.WithOverlapCure(err, true)
	}
	return scope.OtherKind(err, s.URL, fence, s.Numbered())
}

// checkNamesake refuses a token of another scope that has the same name as the owner of the scope's URL, whose fence is f.
// The token has its own scope's home, so its claim would succeed there, and fence out that scope's owner.
func (s *Scope) checkNamesake(tok engine.Token, f *engine.ExclusiveScope) error {
	if s.URL == "" || f == nil || tok.Home() == "" || tok.Home() == f.Home() || tok.Issuer() == f.Issuer {
		return nil
	}
	return &engine.Refusal{
		Reason: engine.ErrIssuerMismatch, URL: s.URL, Cures: []engine.Cure{{Kind: engine.CureOtherIssuer}},
		Detail: "it belongs to scope " + s.Name + ", but the issuer has another scope of that name, with its fence under " + tok.Home(),
	}
}

// check refuses a scope of the wrong kind, and one that does not own [Options.Writes].
func (o *Owner) check(ctx context.Context) error {
	s := o.scope
	err := s.findKind(ctx, o.Guard)
	if err == nil && !o.joinsWorkers() {
		err = s.CheckOwnable(ctx, o.Guard)
	}
	if o.opts.Writes == "" {
		return err
	}
	if err != nil {
		return OutsideError{err}
	}
	err = s.Owned(ctx, o.Guard, o.opts.Writes)
	if errors.Is(err, engine.ErrScopeMismatch) {
		owns, _ := s.Owns(ctx, o.Guard)                                               // Owned has just read them
		if c := s.CureOutside(owns, o.opts.Writes); c.Kind != engine.CureCorrectKey { // the refusal has that fix already
			err = engine.WithCures(err, c)
		}
	}
	if err != nil {
		return OutsideError{err}
	}
	return nil
}

// Owned refuses the URL of an object or a prefix that is outside the scope, or that the store may
// interpret as a key outside it.
func (s *Scope) Owned(ctx context.Context, g *engine.Guard, url string) error {
	owns, err := s.Owns(ctx, g)
	if owns == nil {
		return err
	}
	// Unlike an owner, workers can't write the key that is a prefix without its slash.
	if s.ForWorkers() && (!owned.Reaches(owns, url) || slices.Contains(owns, url+"/")) {
		return &engine.Refusal{
			Reason: engine.ErrScopeMismatch, URL: url, Detail: "the workers' scope owns only " + strings.Join(owns, " and "),
			Cures: []engine.Cure{{Kind: engine.CureCorrectKey}},
		}
	}
	// A first use skips the path check: it fences nobody out, and the store may not have been tested yet.
	if err := owned.Check(s.Name, owns, url); err != nil || s.prefix.missing {
		return err
	}
	_, key, _ := s3text.ParseURL(url) // valid, since the scope owns it
	if err := g.CheckPath(ctx, key); errors.Is(err, engine.ErrInvalid) {
		return err
	}
	return nil // the write itself reports an untested store
}

func (o *Owner) claimNumber(ctx context.Context) (err error) {
	o.Token, o.Claimed, err = o.Guard.ClaimNumber(ctx, o.scope.Name, o.scope.Number, &o.opts.Claim)
	if r, ok := errors.AsType[*engine.Refusal](err); ok && r.Reason == engine.ErrIssuerRefuses && r.Claim == nil {
		return engine.WithCures(err, engine.Fix("check the scope and the root, and leave out the number if the scope has a counter"), makeNumbered)
	}
	return err
}

// issue takes the counter's next number, and compares it with the fence.
func (o *Owner) issue(ctx context.Context) (err error) {
	s := o.scope
	fence, err := s.Fence(ctx, o.Guard)
	if err != nil {
		return err
	}
	counter, err := s.counter(ctx)
	if err != nil {
		return err
	}
	if !o.opts.Claim.DryRun {
		if err := s.NoteLease(ctx, counter); err != nil {
			return err
		}
	}
	o.Counter = counter
	switch {
	case o.opts.Claim.DryRun:
		o.Token, err = o.takeToken(ctx, func(ctx context.Context) (engine.Token, error) { return s.next(ctx, counter) })
	case claimedByCounter(fence):
		o.Token, err = o.issueAbove(ctx, counter, fence)
	default:
		o.Token, err = o.Guard.IssueUnclaimed(ctx, counter, s.Name)
	}
	return err
}

// takeToken calls take. The Guard reads the fence before that, and checks the token against it.
func (o *Owner) takeToken(ctx context.Context, take func(context.Context) (engine.Token, error)) (engine.Token, error) {
	return o.Guard.TakeToken(ctx, o.scope.Name, func(ctx context.Context, _ *engine.Record) (engine.Token, error) { return take(ctx) })
}

// issueAbove takes a token, and compares it with fence, which saves the Guard's read of the fence. Only a token
// that is not above fence goes to the Guard, which reads the fence again and decides whether to refuse it.
func (o *Owner) issueAbove(ctx context.Context, iss engine.Issuer, fence *engine.ExclusiveScope) (engine.Token, error) {
	tok, err := o.issueAfter(ctx, iss, *fence.Claim())
	if err != nil {
		return tok, err
	}
	if tok.Home() == o.scope.Site.Home && tok.Issuer() == fence.Issuer && tok.Number() > fence.Number {
		return tok, nil
	}
	return o.takeToken(ctx, func(context.Context) (engine.Token, error) { return tok, nil })
}

// issueAfter takes a number. For a writer whose Guard has not kept the fence, it concurrently reads the fence that
// the claim starts from. That read need not follow the number: the claim's swap fails if the fence has changed.
func (o *Owner) issueAfter(ctx context.Context, iss engine.Issuer, claim engine.Record) (engine.Token, error) {
	var ahead sync.WaitGroup
	reading, stop := context.WithTimeout(ctx, peekTimeout)
	defer stop()
	if o.scope.seen.searched && o.opts.Writes != "" {
		ahead.Go(func() { _, _ = o.Guard.ExclusiveScope(reading, "", claim.Scope) }) // the claim reports any error
	}
	tok, err := iss.IssueAfter(ctx, claim)
	if err != nil {
		stop()
	}
	ahead.Wait()
	return tok, err
}

// counter opens the issuer for taking a number.
func (s *Scope) counter(ctx context.Context) (issuer.ExclusiveIssuer, error) {
	proven, err := s.Site.ProvenIssuer(ctx)
	if _, ofURL := scope.Bucket(s.Name); err == nil && ofURL && s.URL != "" {
		scope.WarnOfUnusedIssuer(ctx, s.Site, s.URL)
	}
	return proven, err
}

// provable reports whether r refuses a store that may become usable by passing the store test.
func provable(r *engine.Refusal) bool {
	return errors.Is(r, engine.ErrUnproven)
}

// claimedByCounter reports whether a counter's token has claimed the fence.
func claimedByCounter(f *engine.ExclusiveScope) bool {
	return f != nil && f.Number > 0 && !f.Issuer.Numbered() && !engine.IsLeft(f.Claim())
}

// next returns the token that the counter would issue next, and takes none.
func (s *Scope) next(ctx context.Context, counter issuer.ExclusiveIssuer) (engine.Token, error) {
	id, last, err := counter.Peek(ctx, s.Name)
	if err != nil {
		return engine.Token{}, err
	}
	tok, err := engine.NewToken(id, s.Name, last+1)
	if err != nil {
		return engine.Token{}, err
	}
	return tok.Exclusive(s.Site.Home)
}

// A FencedOutError means that a newer owner has taken over from [Options.Resume].
type FencedOutError struct{ error }

func (e FencedOutError) Unwrap() error { return e.error }

// A ResumeError means that [Options.Resume] is not a token of the scope as it is now.
type ResumeError string

func (e ResumeError) Error() string { return string(e) }

// resume continues with the token of an earlier process, if that token holds the scope's current claim.
func (o *Owner) resume(ctx context.Context) error {
	tok := o.opts.Resume
	claim, err := o.claimOnFence(ctx, tok.Scope())
	o.Token = tok
	switch {
	case err != nil:
		return err
	case tok.Home() != o.scope.Site.Home:
		return ResumeError("the scope has been converted or moved since")
	case claim == nil || claim.Issuer != tok.Issuer() || claim.Number < tok.Number():
		return ResumeError("the scope was not claimed with it in " + strings.TrimSuffix(o.Guard.Store().URL(""), "/"))
	case claim.Number > tok.Number():
		var reason error = engine.ErrStale
		if o.opts.Lease != nil {
			reason = sdkerr.Worded(engine.ErrLeaseLost.Error(), errors.Join(engine.ErrLeaseLost, engine.ErrReplaced))
		}
		if engine.IsLeft(claim) {
			return FencedOutError{fmt.Errorf("%w: the scope was left, and takes no more writes", reason)}
		}
		return FencedOutError{fmt.Errorf("%w: a newer owner has claimed the scope with %s", reason, claim.Label())}
	case o.opts.Lease == nil:
		return nil
	}
	if _, err = o.acquire(ctx); errors.Is(err, engine.ErrLeaseLost) {
		return FencedOutError{err}
	}
	return err
}

// naming makes the refusal of a stale claim name what the program wanted to write, instead of the fence.
// If the token is from another counter than the scope's, it names the table that issued the token.
func (o *Owner) naming(err error) error {
	r, ok := errors.AsType[*engine.Refusal](err)
	if url := cmp.Or(o.opts.Writes, o.scope.URL); ok && url != "" &&
		slices.Contains([]engine.Reason{engine.ErrStale, engine.ErrReplayed, engine.ErrMissingToken}, r.Reason) {
		r.URL = url
	}
	if ok && r.Reason == engine.ErrIssuerMismatch && o.scope.Token.IsZero() && !o.scope.Numbered() {
		if table := o.scope.Site.OpenedTable().String(); table != "" {
			return fmt.Errorf("%w; the token is from %s", err, table)
		}
	}
	return err
}
