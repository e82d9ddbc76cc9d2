package scope

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/s3fence/s3fence/internal/base/scopename"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/issuer"
	"github.com/s3fence/s3fence/internal/store/pointer"
)

// A repair binds a counter to one root permanently. If that root has only a backup of the fence, the real fence goes
// on admitting old tokens. So where the counter does not record the root, a repair refuses to guess.

// A location is where the counter and the fence of a scope are.
type location struct {
	// roots are the Guards for the roots that may have a fence. If home is known, it is the only one.
	roots []*engine.Guard
	home  string
	// counter is valid if counted is set, and homed reports whether it records home.
	counter        issuer.Counter
	counted, homed bool
	// pointer, unless nil, names the table that has the counter. counted is then set only if that item is intact.
	pointer *pointer.Pointer
	// scanned reports whether finding the fence took the scan.
	scanned bool
}

// locate finds the counter and the roots of r's scope, and switches s to the scope's issuer. If the counter does
// not say where the fence is, it reads the objects under scan.
func (s *survey) locate(ctx context.Context, r *Repair, scan []string) (at location, err error) {
	urls := slices.Concat(s.Roots, s.Owns, s.Scan)
	if bucket, ofURL := scopename.Bucket(r.Scope); ofURL {
		at.home = "s3://" + bucket + "/"
		urls = []string{at.home}
	}
	if err := s.findCounter(ctx, r, &at, urls, ""); err != nil {
		return at, err
	}
	if at.home == "" {
		at.scanned = true
		if at.roots, err = s.roots(ctx, urls, ""); err != nil {
			return at, err
		}
		if err := s.scan(ctx, scan, "", r.Scope); err != nil {
			return at, err
		}
		if at.home, err = s.chooseHome(ctx, r.Scope, at); err != nil || at.home == "" {
			return at, err
		}
		if err := s.findCounter(ctx, r, &at, []string{at.home}, at.home); err != nil {
			return at, err
		}
	}
	at.roots, err = s.roots(ctx, []string{at.home}, at.home)
	return at, err
}

// findCounter switches s to the issuer of r's scope, and reads its counter into at. The counter may be under the
// root of any of the URLs. home is as for [Admin.Guard].
func (s *survey) findCounter(ctx context.Context, r *Repair, at *location, urls []string, home string) error {
	var tops []string
	for _, url := range urls {
		tops = append(tops, scopename.Top(url+"/"))
	}
	for _, top := range slices.Compact(tops) {
		var err error
		if s.Admin, err = s.of(ctx, r.Scope, top, home); err != nil {
			return err
		}
	}
	r.IssuerName = s.IssuerName
	recorded, p, err := s.home(ctx, r.Scope)
	if err != nil || s.Issuer == nil {
		return err
	}
	at.homed = recorded != ""
	if p != nil {
		return s.findPointed(ctx, r.Scope, at, p)
	}
	if _, ofURL := scopename.Bucket(r.Scope); !ofURL {
		at.home = cmp.Or(recorded, at.home)
	}
	// Given an id to restore, Reconcile returns a plan instead of an error for a counter that is
	// missing or has a damaged id.
	read, err := s.Issuer.Reconcile(ctx, r.Scope, issuer.ReconcileOptions{Issuer: engine.IssuerID{1}, DryRun: true})
	if err != nil && !errors.Is(err, engine.ErrIssuerRefuses) {
		return err
	}
	at.counter = issuer.Counter{}
	if at.counted = read.Before != nil; at.counted {
		at.counter = *read.Before
	} else if _, ofURL := scopename.Bucket(r.Scope); ofURL && s.URLs != nil && s.URLs.Embedded { // workers may have lost their pointer
		it, err := embeddedItem(ctx, *s.URLs, r.Scope)
		if at.counted = it.counter != nil; at.counted {
			at.counter = *it.counter
		}
		return err
	}
	return nil
}

// A candidate is an object that may be the fence of a scope.
type candidate struct {
	issuer          engine.IssuerID // zero if the fence is damaged
	exclusive, left bool
}

// candidatesAt returns the fences of a scope under the roots, by root.
func (s *survey) candidatesAt(ctx context.Context, name string, roots []*engine.Guard) (map[string]candidate, error) {
	found := make(map[string]candidate)
	for _, root := range roots {
		g, key, err := s.open(ctx, root.Home()+engine.ScopeFenceKey("", name), "")
		if err != nil {
			return nil, err
		}
		switch info, err := g.Stat(ctx, key); {
		case errors.Is(err, engine.ErrNotFound):
		case err != nil && engine.ReasonOf(err) == "":
			return nil, err
		case info.Record == nil:
			found[root.Home()] = candidate{}
		case string(info.Record.Issuer[:]) != scopename.Signpost:
			found[root.Home()] = candidate{info.Record.Issuer, engine.IsExclusiveFence(info.Metadata), engine.IsLeft(info.Record)}
		}
	}
	return found, nil
}

// chooseHome returns the root of the scope's fence if only the scan has found it, and otherwise "". It
// refuses a scope that has several candidate fences.
func (s *survey) chooseHome(ctx context.Context, name string, at location) (string, error) {
	atRoots, err := s.candidatesAt(ctx, name, at.roots)
	if err != nil || (s.FixedRoot && len(atRoots)+len(s.Owns) > 0) {
		return "", err
	}
	e := s.evidenceFor(name)
	all := maps.Clone(atRoots)
	own := at.counter.Issuer
	inUse := e.objects.has(own) // then a fence with another id, which none of its writers reads, is another scope's
	for root, id := range e.homes {
		if !inUse || id == own {
			all[root] = candidate{issuer: id, exclusive: true}
		}
	}
	var homes []string
	ids := make(map[engine.IssuerID]bool)
	anyLeft := false
	for _, root := range slices.Sorted(maps.Keys(all)) {
		c := all[root]
		ids[c.issuer] = true
		anyLeft = anyLeft || c.left
		if c.exclusive {
			homes = append(homes, root)
		}
	}
	numbered := len(ids) == 1 && ids[engine.NumberedIssuer()] // no counter is bound to its fence
	switch {
	case !numbered && len(homes) > 1, len(ids) > 1 && (len(homes) > 0 || anyLeft):
		return "", unknownRoot(name, "it has a fence under "+strings.Join(slices.Sorted(maps.Keys(all)), " and under ")+
			", and one may be a backup or another scope's")
	case len(homes) == 0, slices.ContainsFunc(homes, func(root string) bool { return atRoots[root].exclusive }):
		return "", nil
	}
	otherWriters := slices.ContainsFunc(e.objects.sorted(), func(p Peak) bool { return !ids[p.Issuer] })
	if s.FixedRoot || otherWriters {
		return "", unknownRoot(name, "it has no fence under "+at.roots[0].Home()+", and the one under "+homes[0]+" may be a backup or another scope's")
	}
	return homes[0], nil
}

// checkOriginal refuses the fence f under home if it seems to be a copy. The original is at the top level of the
// bucket of one of its prefixes, or a sign there points to it.
func (s *survey) checkOriginal(ctx context.Context, f *engine.ExclusiveScope, home string) error {
	if _, ofURL := scopename.Bucket(f.Scope); ofURL || f.Issuer.Numbered() {
		return nil
	}
	if slices.ContainsFunc(f.Owns, func(prefix string) bool { return scopename.Top(prefix) == home }) {
		return nil
	}
	for _, prefix := range f.Owns {
		store, err := s.store(ctx, scopename.Top(prefix))
		if err != nil {
			return err
		}
		if signed, err := hasSign(ctx, store, prefix, home, f.Scope); signed || unlessDenied(err) != nil {
			return err
		}
	}
	return unknownRoot(f.Scope, "no sign points to its fence under "+home+", which may be a backup")
}

func unknownRoot(name, why string) error {
	return &engine.Refusal{
		Reason: engine.ErrScopeMismatch, URL: "scope " + name,
		Detail: why + ", so nothing was changed: pass the root that the scope's writers use",
	}
}
