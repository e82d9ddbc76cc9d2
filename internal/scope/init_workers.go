package scope

// This file creates a scope for workers. The steps are those of a job's scope in a table: the item, the pointer and the
// fence. Repeating them finishes an interrupted creation.

import (
	"context"

	"github.com/s3fence/s3fence/internal/base/usage"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/issuer"
	"github.com/s3fence/s3fence/internal/site"
	"github.com/s3fence/s3fence/internal/store/s3text"
)

// checkWorkers refuses the settings that a scope for workers can't have.
func (s Setup) checkWorkers() error {
	switch {
	case !s.Workers:
		return nil
	case !IsURL(s.Name):
		return usage.Errorf("the scope of workers is the URL of the prefix that they write, such as s3://bucket/out/")
	case s.Numbered || s.hasNumber():
		return usage.Errorf("workers get their tokens from DynamoDB, so their scope can't be numbered")
	case len(s.Owns) > 0:
		return usage.Errorf("workers share their scope, so it can't be exclusive")
	}
	return nil
}

// isForWorkers reports whether the scope's fence, which may be nil, or else its pointer shows that it is for workers.
func (m *maker) isForWorkers(ctx context.Context, fence *engine.ExclusiveScope) bool {
	if fence != nil {
		return fence.Workers
	}
	p, _ := m.at.ReadPointer(ctx) // creating the scope reports an error
	return p != nil && p.Workers
}

// workers creates a scope for workers. fence is the one that the scope has already, if any.
func (m *maker) workers(ctx context.Context, fence *engine.ExclusiveScope) error {
	url := m.Owns[0]
	if fence != nil && !fence.Workers {
		return engine.RefuseWorkers(url)
	}
	if m.configured.Counters != "" {
		return usage.Errorf("workers need a DynamoDB table, but the issuer is %s: choose dynamodb://TABLE", m.configured.Counters)
	}
	if err := m.checkNewPrefixes(ctx); err != nil {
		return err
	}
	if err := m.checkNotPublic(ctx); err != nil {
		return err
	}
	p, err := m.at.ReadPointer(ctx)
	if err != nil {
		return err
	}
	withTable := m.at
	if p == nil || p.Table == "" {
		withTable = m.configured
	}
	if err := m.MakeIssuer(ctx, withTable); err != nil {
		return err
	}
	if err := m.addStores(ctx, ""); err != nil {
		return err
	}
	if err := m.testStore(ctx); err != nil || m.unsafe != nil {
		return err
	}
	if err := m.findLostScope(ctx); err != nil {
		return err
	}
	g, err := m.at.Guard(ctx, bucketOf(url))
	if err != nil {
		return err
	}
	at, err := counterSite(ctx, m.configured, m.Name)
	if err != nil {
		return err
	}
	iss, err := at.Issuer(ctx)
	if err != nil {
		return err
	}
	r, err := issuer.InitShared(ctx, g, iss, m.Name, issuer.SharedOptions{Owns: m.Owns, AfterLostFence: m.lost != ""})
	if err != nil {
		return err
	}
	made := Made{Name: m.Name, Home: g.Home(), Owns: m.Owns, Workers: true, Issuer: r.Fence.Issuer, Created: r.Created, Unfenced: r.Unfenced}
	made.Follows = made.Created && m.found.follows
	m.Made(made)
	return nil
}

// CheckNoWorkers refuses the first use of url if the creation of a scope for workers has begun there. at is that
// scope's site.
func CheckNoWorkers(ctx context.Context, at site.Site, url string) error {
	p, err := at.ReadPointer(ctx)
	if p != nil && p.Workers {
		return unfinishedWorkers(url)
	}
	return err
}

// unfinishedWorkers refuses the scope for workers at url, whose creation has not finished.
func unfinishedWorkers(url string) error {
	return &engine.Refusal{
		Reason: engine.ErrIssuerRefuses, URL: url,
		Detail: "its scope for workers is not complete; to finish creating it, run: s3fence init --workers --scope " + s3text.ShellWord(url),
	}
}

// unfinished is [engine.ExclusiveScope.Unfinished] with the command that finishes the scope.
func unfinished(f *engine.ExclusiveScope) error {
	if r := f.Unfinished(); r.Reason == engine.ErrFenceLost { // it is a repair that has not finished
		return r
	}
	return unfinishedWorkers(f.Owns[0])
}

// counterSite returns the site whose issuer has the counter of a shared URL scope, or is to get it. That is the configured
// table, unless the scope's bucket has a pointer or a counter, or the configured issuer is a bucket.
func counterSite(ctx context.Context, configured site.Site, name string) (site.Site, error) {
	at := configured.For(name)
	if p, err := at.ReadPointer(ctx); err != nil || p != nil || at.CountsInBucket() || configured.Counters != "" {
		return at, err
	}
	return configured, nil
}
