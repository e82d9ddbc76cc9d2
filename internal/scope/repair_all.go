package scope

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/s3fence/s3fence/internal/base/pool"
	"github.com/s3fence/s3fence/internal/base/scopename"
	"github.com/s3fence/s3fence/internal/engine"
)

// PlanRepairs plans a repair, as [Admin.PlanRepair] does, for every scope that has a counter, a fence or
// a scanned object, [engine.ProfileScope] included, in the order of their names. It reads each object
// once, and examines the scopes concurrently.
//
// It is more cautious than PlanRepair, because it does not know which scopes belong to this issuer or
// where they write. A counter is not changed if nothing of its scope was found ([ErrNoEvidence]), or if
// it would get another issuer id ([engine.ErrIssuerMismatch]). A URL scope is not repaired from copies
// in another bucket, and lost scopes that overlap are not rebuilt ([engine.ErrScopeMismatch]). Such
// errors are in [Repair.Err]. A prefix to scan that has no object is treated as a mistake
// ([engine.ErrNotFound]).
//
// If the counters can't be listed, it returns that error with the plans for the other scopes.
func (s Admin) PlanRepairs(ctx context.Context, o RepairOptions) (repairs []*Repair, unlisted error) {
	if len(o.Owns) > 0 {
		return nil, fmt.Errorf("%w: RepairOptions.Owns is for one scope", engine.ErrInvalid)
	}
	found := s.newSurvey(o)
	found.all = true
	urls := slices.Concat(o.Roots, o.Scan)
	roots, err := found.roots(ctx, urls, "")
	if err != nil {
		return nil, err
	}
	if err := found.scan(ctx, o.Scan, "", ""); err != nil {
		return nil, err
	}
	if len(found.empty) > 0 {
		return nil, emptyScan(found.empty[0])
	}
	for scope, err := range s.counters(ctx, roots...) {
		unlisted = cmp.Or(unlisted, err)
		if err == nil {
			found.evidenceFor(scope)
		}
	}
	for _, g := range roots {
		for scope, err := range g.Scopes(ctx, "scopes") {
			if err != nil {
				return nil, err
			}
			if found.scopes[scope] == nil && !g.HasSignpost(ctx, scope) {
				found.evidenceFor(scope)
			}
		}
	}
	profiles, err := s.profiles(ctx, urls, "")
	if err == nil {
		err = found.scanProfiles(ctx, profiles)
	}
	if err != nil {
		return nil, err
	}
	scopes := slices.DeleteFunc(slices.Sorted(maps.Keys(found.scopes)), func(scope string) bool {
		return engine.ParentScope(scope) != "" // a derived scope has no counter
	})
	if repairs, err = found.planEach(ctx, scopes); err != nil {
		return nil, err
	}
	others := slices.DeleteFunc(slices.Clone(repairs), func(r *Repair) bool { return r.Scope == engine.ProfileScope })
	refuseOverlaps(others)
	index := engine.NewFenceIndex()
	var further []string // the profiles of the roots and the buckets that only the plans have shown
	for _, r := range others {
		r.index = index
		if r.home != nil {
			more, err := s.profiles(ctx, slices.Concat([]string{r.home.Home()}, r.Owns), r.home.Home())
			if err != nil {
				return nil, err
			}
			further = append(further, more...)
		}
	}
	further = slices.DeleteFunc(found.unscanned(further), func(url string) bool { return slices.Contains(profiles, url) })
	if err := found.scanProfiles(ctx, further); err != nil {
		return nil, err
	}
	if len(further) > 0 && found.scopes[engine.ProfileScope] != nil { // its plan lacks their evidence
		again := found.fork(engine.ProfileScope).planOneOfAll(ctx, engine.ProfileScope)
		repairs = slices.Concat(others, []*Repair{again})
		slices.SortFunc(repairs, func(a, b *Repair) int { return strings.Compare(a.Scope, b.Scope) })
	}
	return repairs, cmp.Or(ctx.Err(), unlisted)
}

// scanProfiles reads those of the profiles at urls that RepairOptions.Scan does not cover.
func (s *survey) scanProfiles(ctx context.Context, urls []string) error {
	return s.scan(ctx, slices.Compact(slices.Sorted(slices.Values(s.unscanned(urls)))), "", engine.ProfileScope)
}

// refuseOverlaps refuses the rebuilds whose prefixes overlap. Only one of two such scopes can have been
// in use, and the objects of the other do not show that it was left.
func refuseOverlaps(repairs []*Repair) {
	type prefix struct {
		url string
		of  *Repair
	}
	var prefixes []prefix
	for _, r := range repairs {
		if r.Err != nil || r.Rebuild == "" {
			continue
		}
		for _, url := range r.Owns {
			prefixes = append(prefixes, prefix{url, r})
		}
	}
	slices.SortFunc(prefixes, func(a, b prefix) int { return strings.Compare(a.url, b.url) })
	var top prefix // the last prefix that is not inside another
	for _, p := range prefixes {
		if top.of == nil || !strings.HasPrefix(p.url, top.url) {
			top = p
			continue
		}
		if p.of != top.of {
			p.of.Err = lostOverlap(p.of.Scope, top.url)
			top.of.Err = lostOverlap(top.of.Scope, p.url)
		}
	}
}

func lostOverlap(scope, url string) error {
	return &engine.Refusal{
		Reason: engine.ErrScopeMismatch, URL: "scope " + scope,
		Detail: "it overlaps " + url + ", whose scope is lost too, so one of them may have been left",
		Cures:  []engine.Cure{engine.Fix("to repair only the one that is in use, reconcile it by itself, with --scope")},
	}
}

// planEach plans the scopes concurrently, and returns the plans in the scopes' order. Each scope must be in s.scopes.
func (s *survey) planEach(ctx context.Context, scopes []string) ([]*Repair, error) {
	newest := make(generations)
	for scope := range s.scopes {
		newest.note(scope)
	}
	s.scanner.turn = make(chan struct{}, 1)
	defer func() { s.scanner.turn = nil }()
	admin := s.concurrent()
	repairs := make([]*Repair, len(scopes))
	plan := func(ctx context.Context, nth int, scope string) struct{} {
		if newest.superseded(scope) {
			repairs[nth] = &Repair{Scope: scope, Left: true}
			return struct{}{}
		}
		own := s.fork(scope)
		own.Admin = admin
		repairs[nth] = own.planOneOfAll(ctx, scope)
		return struct{}{}
	}
	for _, err := range pool.Run(ctx, 0, pool.Items(slices.Values(scopes)), func() bool { return true }, plan) {
		if err != nil {
			return nil, err
		}
	}
	return repairs, nil
}

// planOneOfAll plans one scope, and switches s to its issuer.
func (s *survey) planOneOfAll(ctx context.Context, scope string) *Repair {
	r := &Repair{Scope: scope, Scanned: scope == engine.ProfileScope} // the profiles are always read
	named := slices.Concat(s.Roots, s.Scan, []string{s.IssuerName})
	if !slices.ContainsFunc(named, func(url string) bool { return !copied(scope, url) }) {
		r.Err = s.ofOtherBucket(scope)
		return r
	}
	if r.Err = s.plan(ctx, r, nil); errors.Is(r.Err, errUnfinished) {
		r = &Repair{Scope: scope, IssuerName: s.IssuerName}
		if s.evidenceFor(scope).copy != "" {
			r.Err = s.ofOtherBucket(scope)
		}
	}
	if !r.Needed() {
		return r
	}
	before := r.Counter.Before
	after := r.Counter.After
	switch {
	case r.options.Issuer == engine.IssuerID{}:
		r.Err = s.noEvidence(scope, "no fence and no object of the scope was found")
	case before == nil || before.Issuer == after.Issuer || before.Issuer == engine.IssuerID{}:
	case scope == engine.ProfileScope && !r.Counter.Moved: // several issuers may share a bucket
		r.Counter.After = *before
		r.Counter.Changed = false
	default:
		r.Err = s.otherCounter(scope, before.Issuer, after.Issuer)
	}
	return r
}

// ofOtherBucket refuses a URL scope of which only copies were found.
func (s *survey) ofOtherBucket(scope string) error {
	bucket, _ := scopename.Bucket(scope)
	name, ok := scopename.URL(scope, "")
	if !ok {
		name = scope
	}
	return &engine.Refusal{
		Reason: engine.ErrScopeMismatch, URL: "scope " + name,
		Detail: "it belongs to the bucket " + bucket + ", from which " + cmp.Or(s.evidenceFor(scope).copy, "its fence or its counter") +
			" was copied, so nothing of it was changed",
		Cures: []engine.Cure{engine.Fix("to guard the copies, give their prefix a scope with init, and if that bucket is gone, adopt them with --from-issuer")},
	}
}

// profiles returns the URLs of the profiles of these buckets. A root in another bucket has a prefix for
// each bucket.
func (s Admin) profiles(ctx context.Context, urls []string, home string) (profiles []string, err error) {
	for _, url := range urls {
		g, _, err := s.open(ctx, url, home)
		if err != nil {
			return nil, err
		}
		root := g.Home()
		if bucket := g.Store().URL(""); !strings.HasPrefix(root, bucket) {
			root += strings.TrimPrefix(bucket, "s3://")
		}
		profiles = append(profiles, root+engine.RootKey("", "profile.json"))
	}
	return profiles, nil
}
