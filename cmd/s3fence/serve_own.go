package main

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/issuer"
)

// An ownership is a token that serve writes under.
type ownership struct {
	tok   guard.Token
	next  func(context.Context) (int64, error)
	lease *issuer.Lease // nil without one
	// claimed are the buckets in which the scope was claimed with the token.
	claimed map[string]bool
}

// claim claims the scope at the root of a bucket, once. A serve that restarts with the same
// token repeats the same claim.
func (o *ownership) claim(ctx context.Context, g *guard.Guard, bucket string) error {
	if o.lease != nil || o.claimed[bucket] {
		return nil
	}
	var id guard.WriteID
	sum := sha256.Sum256([]byte("serve " + o.tok.String()))
	copy(id[:], sum[:])
	if _, err := g.Claim(ctx, o.tok, &guard.ClaimOptions{WriteID: id}); err != nil {
		return err
	}
	if o.claimed == nil {
		o.claimed = make(map[string]bool)
	}
	o.claimed[bucket] = true
	return nil
}

// own takes the token that serve writes under.
func (a *app) own(ctx context.Context, url string, f serveFlags) (*ownership, error) {
	text, _ := a.setting("token")
	scope, scopeFlag := a.setting("scope")
	if text != "" && !scopeFlag {
		if f.lease {
			return nil, usagef("--lease takes a token of its own: give --scope without --token")
		}
		if f.sequences == "" {
			return nil, usagef("--token needs --sequence-file: serve must continue above the highest sequence of earlier writes")
		}
		tok, err := readToken(text)
		if err != nil {
			return nil, err
		}
		if err := makeSequence(f.sequences); err != nil {
			return nil, err
		}
		return &ownership{tok: tok, next: func(ctx context.Context) (int64, error) { return nextSequence(ctx, f.sequences) }}, nil
	}
	if f.sequences != "" {
		return nil, usagef("--sequence-file requires --token: a fresh token begins a new sequence")
	}
	if !f.lease {
		if scope == "" {
			return nil, usagef("serve needs --scope, or --token with --sequence-file")
		}
		return a.ownScope(ctx, scope, url)
	}
	if f.ttl == 0 {
		return nil, usagef("--ttl 0 is not between %v and %v", issuer.MinLeaseTTL, issuer.MaxLeaseTTL)
	}
	if scope == "" {
		return nil, usagef("--lease needs --scope")
	}
	if root, _ := a.setting("root"); root == "" {
		bucket, _, err := parseURL(url)
		if err != nil {
			return nil, err
		}
		if err := a.flags.Set("root", "s3://"+bucket); err != nil {
			return nil, err
		}
	}
	lease, err := a.lease(ctx, scope, runFlags{ttl: f.ttl, wait: f.wait})
	if err != nil {
		return nil, err
	}
	return &ownership{tok: lease.Token(), lease: lease, next: new(sequenceCounter).next}, nil
}

// ownScope takes a fresh token of a scope.
func (a *app) ownScope(ctx context.Context, scope, url string) (*ownership, error) {
	if err := guard.CheckScope(scope); err != nil {
		return nil, err
	}
	bucket, _, err := parseURL(url)
	if err != nil {
		return nil, err
	}
	g, err := a.openGuard(ctx, bucket)
	if err != nil {
		return nil, err
	}
	iss, err := a.openIssuer(ctx)
	if err != nil {
		return nil, err
	}
	tok, err := g.Issue(ctx, iss, scope)
	if err != nil {
		return nil, err
	}
	return &ownership{tok: tok, next: new(sequenceCounter).next}, nil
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
