package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"sync"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/issuer"
)

// An ownership is a scope that serve writes under, and what it writes there.
type ownership struct {
	scope  string
	places []place
	leased bool // serve takes the scope's lease

	tok   guard.Token // zero until it is taken, unless it was given
	given bool
	next  func(context.Context) (int64, error)
	lease *issuer.Lease
	// binding is nil without a credentials file that can keep the token.
	binding *binding
	// deposed is why a restarted serve can't resume its token.
	deposed error
}

// A place is a bucket and a prefix.
type place struct{ bucket, prefix string }

// ownerships returns the scopes that the command line names, the main one first.
func (a *app) ownerships(urls []string, f serveFlags) ([]*ownership, error) {
	main, err := a.mainOwnership(f)
	if err != nil {
		return nil, err
	}
	also, err := parseAlso(f.also)
	if err != nil {
		return nil, err
	}
	var named []scopeURL
	for _, url := range urls {
		named = append(named, scopeURL{main.scope, url})
	}
	all, byScope := []*ownership{main}, map[string]*ownership{main.scope: main}
	for _, s := range append(named, also...) {
		bucket, prefix, err := parseURL(s.url)
		if err != nil {
			return nil, err
		}
		o := byScope[s.scope]
		if o == nil {
			o = a.scopeOwnership(s.scope)
			all, byScope[s.scope] = append(all, o), o
		}
		o.places = append(o.places, place{bucket, prefix})
	}
	return all, nil
}

// mainOwnership returns the ownership of --scope or --token.
func (a *app) mainOwnership(f serveFlags) (*ownership, error) {
	text, given := a.givenToken()
	scope, _ := a.setting("scope")
	switch {
	case !a.runToken.IsZero() && f.sequences == "":
		// The run holds the lease.
		return &ownership{scope: scope, tok: a.runToken, given: true, next: sequenceIn(a.getenv("S3FENCE_SEQUENCE"))}, nil
	case given && f.lease:
		return nil, usagef("--lease takes a token of its own: give --scope without --token")
	case given:
		tok, err := readToken(text)
		o := &ownership{scope: tok.Scope(), tok: tok, given: true, next: new(sequenceCounter).next}
		if err == nil && f.sequences != "" {
			o.next, err = sequenceIn(f.sequences), makeSequence(f.sequences)
		}
		return o, err
	case f.sequences != "":
		return nil, usagef("--sequence-file requires --token: a fresh token begins a new sequence")
	case scope == "" && f.lease:
		return nil, usagef("--lease needs --scope")
	case scope == "":
		return nil, usagef("serve needs --scope or --token")
	case f.lease && f.ttl == 0:
		return nil, usagef("--ttl 0 is not between %v and %v", issuer.MinLeaseTTL, issuer.MaxLeaseTTL)
	}
	o := a.scopeOwnership(scope)
	o.leased = f.lease && !o.given
	return o, guard.CheckScope(scope)
}

// scopeOwnership returns the ownership of a scope. Inside a run of that scope it is the run's.
func (a *app) scopeOwnership(scope string) *ownership {
	for text, sequences := range a.runs() {
		if tok, err := guard.ParseToken(text); err == nil && tok.Scope() == scope {
			return &ownership{scope: scope, tok: tok, given: true, next: sequenceIn(sequences[0])}
		}
	}
	return &ownership{scope: scope, next: new(sequenceCounter).next}
}

// take gives o its token: the one that it was given, the one that its credentials file belongs
// to, or a fresh one. g guards its first bucket.
func (a *app) take(ctx context.Context, o *ownership, g *guard.Guard, f serveFlags) error {
	var bound guard.Token
	if o.binding != nil {
		bound = o.binding.tok
	}
	switch {
	case o.given && !bound.IsZero() && bound != o.tok:
		return o.binding.spent(usagef("the programs that hold these credentials must not write with token %d", o.tok.Number()))
	case o.given:
		return nil
	case !bound.IsZero():
		o.tok = bound
		return a.resume(ctx, o, g, f)
	}
	var iss guard.Issuer = issueFunc(func(ctx context.Context, _ string) (guard.Token, error) {
		if err := a.acquire(ctx, o, g, f); err != nil {
			return guard.Token{}, err
		}
		return o.lease.Token(), nil
	})
	var err error
	if !o.leased {
		if iss, err = a.openIssuer(ctx); err != nil {
			return err
		}
	}
	o.tok, err = g.Issue(ctx, iss, o.scope)
	return err
}

// resume continues with the token of an earlier process, or sets o.deposed.
func (a *app) resume(ctx context.Context, o *ownership, g *guard.Guard, f serveFlags) error {
	claim, err := g.Claimed(ctx, o.scope)
	switch {
	case err != nil:
		return err
	case claim == nil || claim.Issuer != o.tok.Issuer() || claim.Number < o.tok.Number():
		return o.binding.spent(usagef("the scope was not claimed with it in s3://%s", o.places[0].bucket))
	case claim.Number > o.tok.Number():
		reason := guard.ErrStale
		if o.leased {
			reason = guard.ErrLeaseLost
		}
		err = fmt.Errorf("%w: a newer owner has claimed the scope with %d", reason, claim.Number)
	case o.leased:
		if err = a.acquire(ctx, o, g, f); !errors.Is(err, guard.ErrLeaseLost) {
			return err
		}
	}
	if err != nil {
		o.deposed = o.binding.spent(err)
	}
	return nil
}

// acquire takes the lease, with o's token if it has one.
func (a *app) acquire(ctx context.Context, o *ownership, g *guard.Guard, f serveFlags) error {
	leases, err := a.openLeases(ctx)
	if err != nil {
		return err
	}
	o.lease, err = issuer.Acquire(ctx, leases, o.scope, issuer.LeaseOptions{
		Owner: owner(), TTL: f.ttl, Wait: f.wait, Logger: a.log, Claimed: g.Claimed, Resume: o.tok,
	})
	return err
}

// session claims the scope at g's root, unless it is already claimed with the token, and
// returns the session for writes through g.
func (o *ownership) session(ctx context.Context, g *guard.Guard) (*guard.Session, error) {
	if o.deposed == nil {
		_, err := g.Claim(ctx, o.tok, nil)
		switch {
		case errors.Is(err, guard.ErrStale) && !o.given && o.binding != nil && o.binding.tok == o.tok:
			o.deposed = o.binding.spent(err)
		case err != nil && !errors.Is(err, guard.ErrReplayed):
			return nil, err
		}
	}
	return g.ResumeSession(ctx, o.tok, &guard.SessionOptions{NoClaim: true, Next: o.next})
}

// disown gives up what o holds.
func (a *app) disown(ctx context.Context, o *ownership) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), releaseTimeout)
	defer cancel()
	if o.lease != nil {
		if err := o.lease.Release(ctx); err != nil {
			a.log.WarnContext(ctx, "the lease was not released; it will expire", "error", err)
		}
	}
	if o.binding != nil {
		o.binding.close()
	}
}

// makeSequence creates a sequence file if it does not exist.
func makeSequence(name string) error {
	f, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if errors.Is(err, fs.ErrExist) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("create --sequence-file: %w", err)
	}
	_, err = f.Write(sequenceText(0))
	return errors.Join(err, f.Sync(), f.Close())
}

// sequenceIn counts a sequence in a file.
func sequenceIn(name string) func(context.Context) (int64, error) {
	var mu sync.Mutex // the file's lock is polled, which is slow among goroutines
	return func(ctx context.Context) (int64, error) {
		mu.Lock()
		defer mu.Unlock()
		return nextSequence(ctx, name)
	}
}
