package scope

// This file checks the place of a shared scope, and then lets [issuer.InitShared] create or convert it.

import (
	"cmp"
	"context"
	"errors"
	"strings"

	"github.com/s3fence/s3fence/internal/base/scopename"
	"github.com/s3fence/s3fence/internal/base/usage"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/issuer"
	"github.com/s3fence/s3fence/internal/site"
	"github.com/s3fence/s3fence/internal/store/pointer"
	"github.com/s3fence/s3fence/internal/store/s3text"
)

// checkWorkers refuses the settings that a shared scope can't have, or that only it can have.
func (s Setup) checkWorkers() error {
	switch {
	case s.DryRun && !s.Workers:
		return usage.Errorf("--dryrun needs --workers: init has no dry run for an exclusive scope or a store test")
	case !s.Workers:
		return nil
	case s.Name == "":
		return usage.Errorf("workers need a --scope: the URL of the prefix that they write, such as s3://bucket/out/, or a name for several prefixes")
	case s.Numbered || s.hasNumber():
		return usage.Errorf("workers get their tokens from a counter, so their scope can't be numbered")
	case !IsURL(s.Name) && len(s.Owns) == 0:
		return usage.Errorf("scope %s needs every prefix that its workers write to: s3fence init --workers --scope %[1]s s3://BUCKET/PREFIX/...", s.Name)
	}
	return nil
}

// isForWorkers reports whether the scope's fence, which may be nil, or else its pointer shows that it is shared.
func (m *maker) isForWorkers(ctx context.Context, fence *engine.ExclusiveScope) bool {
	if fence != nil {
		return fence.Workers
	}
	p, _ := m.at.ReadPointer(ctx) // creating the scope reports an error
	return p != nil && p.Workers
}

// workers creates or converts a shared scope. fence is the one that the scope has already, if any.
func (m *maker) workers(ctx context.Context, fence engine.ScopeState) error {
	if f := fence.Exclusive; f != nil && !f.Workers {
		return engine.RefuseWorkers(f.Owns[0])
	}
	counting, err := m.chooseIssuer(ctx, fence)
	if err != nil {
		return err
	}
	inBucket := counting.Counters
	if counting.KnownPointer() != nil {
		inBucket = ""
	}
	if err := m.checkSharedPlace(ctx, inBucket); err != nil {
		return err
	}
	if err := m.prepareStores(ctx, counting, bucketOf(inBucket)); err != nil || m.unsafe != nil {
		return err
	}
	if err := m.findLostScope(ctx); err != nil {
		return err
	}

	g, err := m.guardOf(ctx, m.Owns[0])
	if err != nil {
		return err
	}
	iss, err := m.openIssuer(ctx, counting, g)
	if err != nil {
		return err
	}
	describe := func(s issuer.SharedScope) Made {
		return Made{
			Name: m.Name, Issuer: s.Fence.Issuer, Home: g.Home(), Owns: s.Fence.Owns, Workers: true, Counters: inBucket,
			Created: s.Created, Converted: s.Converted, Follows: s.Created && m.found.follows,
			Tombstones: s.Tombstones, Unfenced: s.Unfenced, Others: s.Others,
		}
	}
	s, err := issuer.InitShared(ctx, g, iss, m.Name, issuer.SharedOptions{
		Owns: m.Owns, AfterLostFence: m.lost != "", Guard: m.guardOf, DryRun: m.DryRun,
		Confirm: func(ctx context.Context, plan issuer.SharedScope) error { return m.Confirm(ctx, describe(plan)) },
	})
	if err != nil {
		return err
	}
	made := describe(s)
	if !m.DryRun && s.Tombstones == 0 && s.Fence.Quiet.After(s.Fence.Date) { // their removal has waited
		made.Quiet = s.Fence.Quiet.UTC()
	}
	m.Made(made)
	return nil
}

// chooseIssuer returns the site whose issuer has the scope's counter, or is to get it.
func (m *maker) chooseIssuer(ctx context.Context, fence engine.ScopeState) (site.Site, error) {
	if !m.ofURL {
		g, err := m.rootGuard(ctx)
		if err == nil {
			m.at = m.at.WithCounterAtHome(ctx, g.Home(), m.Name, fence.Issuer)
		}
		return m.at, err
	}
	configured := m.configured
	configured.Chosen = m.at.Chosen
	at, err := counterSite(ctx, configured, m.Name, fence.Exclusive)
	top := scopename.Top(m.Owns[0])
	switch {
	case err != nil, at.Counters == "", at.KnownPointer() != nil, at.Chosen == "":
		return at, err
	case at.ChoseTable():
		return at, m.inBucket()
	case strings.TrimSuffix(at.Chosen, "/")+"/" != top:
		return at, usage.Errorf("the scope %s can keep its counter only in a table, or at the top level of its own bucket: "+
			"pass --issuer %s, or give the scope a name", m.Owns[0], at.Counters)
	}
	return at, nil
}

// checkSharedPlace is [maker.checkPlace] for a shared scope. counters is the URL of its issuer, if that is a bucket.
func (m *maker) checkSharedPlace(ctx context.Context, counters string) (err error) {
	var home string
	if !m.ofURL {
		if home, err = m.counterHome(ctx); err != nil && !isMissingTable(err) {
			return err
		}
	}
	if err := m.checkPlace(ctx, home); err != nil {
		return err
	}
	if f := m.existingFence(ctx).Exclusive; f != nil && f.Number > 0 {
		return nil
	}
	return m.at.CheckSharedExpiry(ctx, cmp.Or(m.at.Root, m.at.Home), counters, m.Name)
}

// prepareStores creates the issuer of the site counting, and tests the stores. counters is the issuer's bucket, if any.
func (m *maker) prepareStores(ctx context.Context, counting site.Site, counters string) error {
	if err := m.addStores(ctx, counters); err != nil {
		return err
	}
	if m.DryRun {
		return m.assumeTested(ctx)
	}
	if err := m.MakeIssuer(ctx, counting); err != nil {
		return err
	}
	return m.testStore(ctx)
}

// assumeTested lets a dry run continue as if the untested stores had passed their test, which would write.
func (m *maker) assumeTested(ctx context.Context) error {
	untested := false
	for _, url := range m.Stores {
		g, err := m.guardOf(ctx, url)
		if err == nil {
			err = g.CheckStore(ctx, true)
		}
		switch {
		case errors.Is(err, engine.ErrUnproven) && !errors.Is(err, engine.ErrOtherEndpoint):
			m.at.Notef("would test s3://%s first, which takes up to two minutes", bucketOf(url))
			untested = true
		case err != nil:
			return err
		}
	}
	m.at.SkipStoreTest = m.at.SkipStoreTest || untested
	return nil
}

// openIssuer opens the issuer of the site counting. g has the scope's root.
func (m *maker) openIssuer(ctx context.Context, counting site.Site, g *engine.Guard) (iss issuer.ExclusiveIssuer, err error) {
	if !m.ofURL {
		iss, err = m.at.ProvenIssuer(ctx)
	} else if counting.Counters == "" && !counting.Embedded {
		_, err = counting.For(m.Name).OwnTable(ctx) // it refuses a table that no pointer can name
	}
	if m.ofURL && err == nil {
		iss, err = counting.Issuer(ctx)
	}
	if !m.DryRun || !isMissingTable(err) {
		return iss, err
	}

	// The new table would have no counter, so the plan is the same for any issuer without one.
	standIn := Counter(g.Store())
	if _, _, peeked := standIn.Peek(ctx, m.Name); !errors.Is(peeked, engine.ErrNoCounter) {
		return nil, err
	}
	m.at.Notef("would create the table of %s first", m.IssuerName)
	return standIn, nil
}

// CheckNoWorkers refuses the first use of url if the creation of a shared scope has begun there. at is that
// scope's site.
func CheckNoWorkers(ctx context.Context, at site.Site, url string) error {
	p, err := at.ReadPointer(ctx)
	if p != nil && p.Workers {
		return unfinishedWorkers(url)
	}
	return err
}

// unfinishedWorkers refuses the shared scope at url, whose creation has not finished.
func unfinishedWorkers(url string) error {
	return &engine.Refusal{
		Reason: engine.ErrIssuerRefuses, URL: url,
		Detail: "its shared scope is not complete; to finish creating it, run: s3fence init --workers --scope " + s3text.ShellWord(url),
	}
}

// unfinished is [engine.ExclusiveScope.Unfinished] with the command that finishes the scope.
func unfinished(f *engine.ExclusiveScope) error {
	if r := f.Unfinished(); r.Reason == engine.ErrFenceLost { // it is a repair that has not finished
		return r
	}
	if _, ofURL := Bucket(f.Scope); ofURL {
		return unfinishedWorkers(f.Owns[0])
	}
	args := []string{"--root", s3text.ShellWord(f.Home())}
	for _, url := range f.Owns {
		args = append(args, s3text.ShellWord(url))
	}
	return unfinishedNamed(f.Scope, args...)
}

// unfinishedNamed refuses a named shared scope whose creation or conversion has not finished. args end the command that finishes it.
func unfinishedNamed(name string, args ...string) error {
	return &engine.Refusal{
		Reason: engine.ErrIssuerRefuses, URL: "scope " + name,
		Detail: "its creation or conversion is not complete; to finish it, run: s3fence init --workers --scope " + name + " " + strings.Join(args, " "),
	}
}

// counterSite returns the site whose issuer has the counter of a shared URL scope, or is to get it. That is the configured
// table, unless the configured issuer is a bucket, or the scope has a pointer or a counter in its own. fence may be nil.
func counterSite(ctx context.Context, configured site.Site, name string, fence *engine.ExclusiveScope) (site.Site, error) {
	at := configured.For(name)
	p, err := at.ReadPointer(ctx)
	if err != nil || p != nil || configured.Counters != "" || (fence != nil && !pointer.IsID(fence.Issuer)) {
		return at, err
	}
	bucket, err := at.Issuer(ctx)
	if err != nil {
		return at, err
	}
	if plan, _ := peekCounter(ctx, bucket, name); plan.Before != nil { // creating the scope reports an error
		return at, nil
	}
	return configured, nil
}
