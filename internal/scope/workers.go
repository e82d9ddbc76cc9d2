package scope

import (
	"context"
	"sync"

	"github.com/s3fence/s3fence/internal/base/scopename"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/issuer"
	"github.com/s3fence/s3fence/internal/site"
	"github.com/s3fence/s3fence/internal/store/pointer"
	"github.com/s3fence/s3fence/internal/store/s3text"
)

// Workers opens the shared scope that owns a prefix. It finds the scope at its first use, and again once that scope
// was left or its counter has refused a token. It is safe for concurrent use.
type Workers struct {
	// URL is the scope's prefix, and Guard writes there with the tokens.
	URL   string
	Guard *engine.Guard

	at      site.Site
	opening chan struct{} // a lock whose wait can be cancelled
	current *engine.SharedScope
}

// NewWorkers returns the Workers of the prefix at url. It sends no request.
func NewWorkers(ctx context.Context, at site.Site, url string) (*Workers, error) {
	url, err := Folder(url)
	if err != nil {
		return nil, err
	}
	if err := Ownable(url); err != nil {
		return nil, err
	}
	g, err := at.For(scopename.Of(url)).ReadingGuard(ctx, bucketOf(url)) // workers have no permits to release
	return &Workers{URL: url, Guard: g, at: at, opening: make(chan struct{}, 1)}, err
}

// Open implements [front.WorkerScope].
func (w *Workers) Open(ctx context.Context) (*engine.SharedScope, error) {
	select {
	case w.opening <- struct{}{}:
		defer func() { <-w.opening }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	if w.current != nil && !w.current.Outdated() {
		return w.current, nil
	}
	w.at.ForgetPointers()
	found, err := w.find(ctx)
	if err != nil {
		return nil, err
	}
	opened, err := JoinWorkers(ctx, w.at.For(found.Name), w.Guard, found.Fence)
	if err != nil {
		return nil, err
	}
	w.current = opened
	return opened, nil
}

// find returns a scope that has a fence. On the embedded store, it creates a new one.
func (w *Workers) find(ctx context.Context) (Scope, error) {
	var ahead sync.WaitGroup
	likely := w.at.For(scopename.Of(w.URL))
	ahead.Go(func() { _, _ = likely.ReadPointer(ctx) }) // errors are reported when these are needed
	ahead.Go(func() { likely.PrefetchProfile(ctx, bucketOf(w.URL)) })
	s, err := Find(ctx, w.Guard, w.URL)
	ahead.Wait()
	s.Site = &w.at
	_, ofURL := Bucket(s.Name)
	switch unfinished := s.Fence == nil || (s.Fence.Workers && s.Fence.Number == 0); {
	case err != nil:
		return s, err
	case s.broken != nil:
		return s, s.broken
	case unfinished && w.at.Embedded && ofURL:
		if err := w.create(ctx, s); err != nil {
			return s, err
		}
		return Find(ctx, w.Guard, w.URL)
	case s.Fence == nil:
		return s, w.noScope(ctx, s)
	}
	return s, nil
}

// create creates a URL scope at its first use, or finishes that.
func (w *Workers) create(ctx context.Context, s Scope) error {
	at, err := counterSite(ctx, w.at, s.Name, s.Fence)
	if err != nil {
		return err
	}
	iss, err := at.Issuer(ctx)
	if err == nil {
		_, err = issuer.InitShared(ctx, w.Guard, iss, s.Name, issuer.SharedOptions{Owns: []string{s.URL}})
	}
	return err
}

// noScope refuses a URL that has no fence.
func (w *Workers) noScope(ctx context.Context, s Scope) error {
	if err := s.checkCounter(ctx, w.Guard); err != nil {
		return err
	}
	return &engine.Refusal{
		Reason: engine.ErrIssuerRefuses, URL: w.URL,
		Detail: "it is not a scope yet; to create it, run: s3fence init --workers --scope " + s3text.ShellWord(w.URL),
	}
}

// JoinWorkers lets g write in the shared scope whose fence is f. at is that scope's site, and g must have the fence's
// root. It refuses any other kind of scope, and one that is unfinished or was left.
func JoinWorkers(ctx context.Context, at site.Site, g *engine.Guard, f *engine.ExclusiveScope) (*engine.SharedScope, error) {
	switch {
	case engine.IsLeft(f.Claim()):
		return nil, engine.CheckLeft(f.Claim())
	case !f.Workers:
		return nil, engine.RefuseWorkers(f.Owns[0])
	case f.Number == 0:
		return nil, unfinished(f)
	}
	at, err := joinedSite(ctx, at, f)
	if err != nil {
		return nil, err
	}

	open := at.ProvenIssuer
	if at.KnownPointer() != nil { // its bucket has no counter
		open = at.Issuer
	}
	counter, err := open(ctx)
	if err != nil {
		return nil, err
	}
	return g.JoinWorkers(counter, f)
}

// joinedSite returns the site whose issuer has the counter of the shared scope with the fence f. at is that scope's site.
func joinedSite(ctx context.Context, at site.Site, f *engine.ExclusiveScope) (site.Site, error) {
	if _, ofURL := Bucket(f.Scope); !ofURL {
		return at.WithCounterAtHome(ctx, f.Home(), f.Scope, f.Issuer), nil
	}
	switch p, err := at.ReadPointer(ctx); {
	case err != nil:
		return at, err
	case p != nil && p.Workers && p.Issuer == f.Issuer, at.CountsInBucket():
		return at, nil
	case p != nil || pointer.IsID(f.Issuer):
		return at, issuer.LostPointer(f.Scope, f.Owns[0])
	}
	return at, &engine.Refusal{
		Reason: engine.ErrIssuerRefuses, URL: f.Owns[0], Cures: []engine.Cure{{Kind: engine.CureReconcileGone, Scope: f.Scope, URL: f.Owns[0]}},
		Detail: "its counter, " + engine.ScopeKey("", "counters", f.Scope) + ", is missing or damaged",
	}
}
