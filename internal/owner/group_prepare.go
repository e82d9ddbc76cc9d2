package owner

// This file has the steps of a [Group] that precede its first lease.

import (
	"cmp"
	"context"
	"slices"

	"github.com/s3fence/s3fence/internal/base/usage"
	"github.com/s3fence/s3fence/internal/store/s3text"
)

// openGuards gives each member its Guard. A gateway has one Guard for a bucket.
func (g *Group) openGuards(ctx context.Context) (err error) {
	for i, m := range g.Members {
		if m.Bucket, _, err = m.Scope.Site.RootOf(""); err != nil {
			return err
		}
		if j := slices.IndexFunc(g.Members[:i], func(other *Member) bool { return other.Bucket == m.Bucket }); j >= 0 {
			m.Guard = g.Members[j].Guard
		} else if m.Guard, err = m.Scope.RootGuard(ctx); err != nil {
			return err
		}
	}
	return nil
}

// prepare checks several scopes, and then creates those that are new. The leases are taken one after the other, so it
// concurrently makes every request that need not wait for them.
func (g *Group) prepare(ctx context.Context) error {
	if err := g.each(ctx, func(ctx context.Context, m *Member) error { return m.check(ctx) }); err != nil {
		return err
	}
	if err := g.Members[0].Scope.CheckOuter(ctx); err != nil {
		return err
	}

	storeTests := make(map[string]chan struct{}) // by bucket
	for _, m := range g.Members {
		storeTests[m.Bucket] = cmp.Or(storeTests[m.Bucket], make(chan struct{}, 1))
		m.Scope.prefix.storeTest = storeTests[m.Bucket]
	}
	return g.each(ctx, func(ctx context.Context, m *Member) error {
		if err := m.unowned().prepare(ctx); err != nil {
			return err
		}
		m.Scope.prefix.prepared = true
		_, err := m.Scope.Fence(ctx, m.Guard)
		return err
	})
}

// unowned returns an Owner for the steps that need no token.
func (m *Member) unowned() *Owner { return &Owner{Guard: m.Guard, scope: m.Scope, opts: m.opts} }

// check refuses a scope that can't be one of several. It changes nothing.
func (m *Member) check(ctx context.Context) error {
	s := m.Scope
	if s.seen.fence != nil && s.seen.fence.Issuer.Numbered() {
		return usage.Errorf("a run of several URLs takes a new token from each scope's counter, but %s is numbered: give it a run of its own", s.URL)
	}
	if err := s.CheckOwnable(ctx, m.Guard); err != nil {
		return err
	}
	if f := s.seen.fence; f != nil {
		for _, url := range f.Owns {
			if bucket, _, _ := s3text.ParseURL(url); bucket != m.Bucket { // a fence has valid URLs
				return usage.Errorf("%s belongs to scope %s, which spans several buckets, so it must be the run's only scope: nest a run of it inside this one", s.URL, s.Name)
			}
		}
	}
	if !s.prefix.unsettled {
		return nil
	}
	return m.unowned().checkUse(ctx)
}
