package engine

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"

	"github.com/s3fence/s3fence/internal/base/scopename"
)

// Overlapping yields the exclusive scopes that own the prefix at url, or one above or below it, even
// if they were left. Those under the Guard's root come first. Then come those that have their fence or
// a sign at the top level of url's bucket, if the caller has permission to read there.
//
// Errors are those of [Guard.ExclusiveScopes], and end the iteration. If a sign points to a fence that
// is lost or can't be read, the error is [ErrFenceLost] or [ErrScopeMismatch]. Scopes that are named
// after other URLs cost no request.
func (g *Guard) Overlapping(ctx context.Context, url string) iter.Seq2[*ExclusiveScope, error] {
	return search{g: g, home: g.Home(), urls: []string{url}}.all(ctx)
}

// OverlappingElsewhere yields those scopes of [Guard.Overlapping] that are not under the Guard's root. A place that the
// caller may not read is an error.
func (g *Guard) OverlappingElsewhere(ctx context.Context, url string) iter.Seq2[*ExclusiveScope, error] {
	return together(ctx, search{g: g, home: g.Home(), urls: []string{url}, complete: true}.atTops)
}

// An overlapFilter says which overlapping scopes count.
type overlapFilter int

const (
	// anyOverlap also refuses a fence that is damaged, or that a sign points to and that can't be read,
	// since it is unknown what its scope owns.
	anyOverlap overlapFilter = iota
	// intactOverlap ignores such a fence. A damaged fence admits no writer, and is checked against ours
	// when it is rebuilt.
	intactOverlap
	// claimedOverlap also ignores a scope that has had no owner, which is checked against ours at its
	// first claim.
	claimedOverlap
)

// A search is one check for the scopes that overlap the prefixes at urls.
type search struct {
	g *Guard
	// home is the URL of the searcher's root, and self its scope there, if it has one.
	home, self string
	urls       []string
	counts     overlapFilter
	// complete makes it an error if a place outside the root can't be read. Otherwise that place is skipped.
	complete bool
}

// all yields the scopes under the searcher's root, and then those at the top level of each prefix's
// bucket. An error ends the iteration.
func (s search) all(ctx context.Context) iter.Seq2[*ExclusiveScope, error] {
	return together(ctx, s.underRoot, s.atTops)
}

// underRoot is the [finder] of the scopes under the searcher's root.
func (s search) underRoot(ctx context.Context, yield func(*ExclusiveScope, error) bool) {
	root := strings.TrimPrefix(s.home, s.g.rootGuard.store.URL(""))
	s.g.overlapping(ctx, root, s.self, s.urls, s.counts != anyOverlap)(yield)
}

// atTops is the [finder] of the scopes at the top level of each prefix's bucket.
func (s search) atTops(ctx context.Context, yield func(*ExclusiveScope, error) bool) {
	var tops []string
	for _, url := range s.urls {
		tops = append(tops, scopename.Top(url))
	}
	for _, top := range slices.Compact(slices.Sorted(slices.Values(tops))) {
		found, err := s.atTop(ctx, top)
		for _, f := range found {
			if !yield(f, nil) {
				return
			}
		}
		denied := errors.Is(err, ErrDenied) || errors.Is(err, errOutOfReach)
		switch {
		case denied && s.complete:
			yield(nil, fmt.Errorf("look under %s for other scopes that own the prefix, which needs a role that may list and read there: %w", top+OwnPrefix, err))
			return
		case denied:
			s.g.log.DebugContext(ctx, "this role may not look for other scopes at the top of the bucket", "url", top+OwnPrefix, "error", err)
		case err != nil && !errors.Is(err, ErrNoBucket):
			yield(nil, err)
			return
		}
	}
}

// atTop returns the scopes of other roots that have their fence or a sign at the top level of a
// bucket. With an error it returns those that it has found. It continues after an access-denied error.
func (s search) atTop(ctx context.Context, url string) (found []*ExclusiveScope, denied error) {
	top, err := s.g.under(ctx, url)
	if err != nil {
		return nil, err
	}
	// note keeps what was found, and returns an error that ends the search.
	note := func(f *ExclusiveScope, err error) error {
		if f != nil {
			found = append(found, f)
		}
		if errors.Is(err, ErrDenied) || errors.Is(err, errOutOfReach) {
			denied = err
			return nil
		}
		return err
	}
	if url != s.home {
		for f, err := range top.overlapping(ctx, "", "", s.urls, s.counts != anyOverlap) {
			if err := note(f, err); err != nil {
				return found, err
			}
		}
	}
	for sign, err := range top.readSigns(ctx, s.urls) {
		var f *ExclusiveScope
		if err == nil && sign.Home != s.home {
			f, err = s.follow(ctx, sign)
		}
		// A refusal says that the sign or its fence is damaged or lost. If the scope has the searcher's
		// name, it is about to be rebuilt under the wrong root.
		if ReasonOf(err) != "" && s.counts != anyOverlap && sign.Scope != s.self {
			continue
		}
		if err := note(f, err); err != nil {
			return found, err
		}
	}
	return found, denied
}

// follow returns the fence that a sign points to, if it overlaps. A sign without a fence means nothing,
// unless the scope's list of owners shows that the fence was lost.
func (s search) follow(ctx context.Context, to signpost) (*ExclusiveScope, error) {
	var f *ExclusiveScope
	var lost *Trace
	there, err := s.g.under(ctx, to.Home)
	if err == nil {
		f, err = there.neighbour(ctx, there.options.Root, to.Scope, false)
	}
	if err == nil && f == nil {
		lost, err = there.lostFence(ctx, to.Scope)
	}
	ours, _ := overlap(s.urls, []string{to.Prefix})
	who := "scope " + to.Scope + " under " + to.Home + " may own " + to.Prefix
	switch {
	case errors.Is(err, ErrNoBucket):
		return nil, nil
	case (errors.Is(err, ErrDenied) || errors.Is(err, errOutOfReach)) && s.counts == anyOverlap:
		return nil, &Refusal{
			Reason: ErrScopeMismatch, URL: ours,
			Detail: who + ", and its fence can't be read (" + err.Error() + "); choose a prefix beside it, or if that scope has ended, delete " + to.url,
		}
	case lost != nil:
		return nil, &Refusal{
			Reason: ErrFenceLost, URL: ours,
			Detail: who + ", and has lost its fence, as " + lost.URL + " shows; repair that scope, or if it has ended, delete " + to.url,
		}
	case f == nil:
		return nil, err
	}
	if ours, _ := overlap(s.urls, f.Owns); ours == "" {
		return nil, nil
	}
	return f, nil
}

// gaveBack reports whether the scope was left and its wait is over, so that it no longer owns its prefixes.
func (s *ExclusiveScope) gaveBack() bool { return IsLeft(s.Claim()) && s.Date.After(s.Quiet) }

// checkAlone refuses prefixes that overlap another scope's, or for which that can't be ruled out.
func (h *holder) checkAlone(ctx context.Context, owns []string, counts overlapFilter) error {
	return h.checkOverlaps(ctx, owns, counts, true, Counted{})
}

// recheckAlone is [holder.checkAlone] for prefixes that have passed it before. A writer's role needs no access
// outside the root, so it skips the places there that it can't read.
func (h *holder) recheckAlone(ctx context.Context, owns []string, counts overlapFilter) error {
	return h.checkOverlaps(ctx, owns, counts, false, Counted{})
}

// checkOverlaps ignores the rivals of own, which may be zero. complete is as in [search].
func (h *holder) checkOverlaps(ctx context.Context, owns []string, counts overlapFilter, complete bool, own Counted) error {
	if len(owns) == 0 {
		return nil
	}
	for other, err := range (search{h.g, h.home(), h.scope, owns, counts, complete}).all(ctx) {
		if err != nil {
			return err
		}
		if other.gaveBack() || own.hasRival(other) || (other.Number == 0 && !other.inRepair() && counts == claimedOverlap) {
			continue
		}
		ours, theirs := overlap(owns, other.Owns)
		detail := "it overlaps " + theirs + ", which " + other.Kind() + " scope " + other.Scope + " owns"
		_, ofURL := scopename.Bucket(other.Scope)
		switch home := other.Home(); {
		case ofURL && ours == theirs:
			detail = "it is a scope of its own"
		case ofURL:
			detail = "it overlaps " + theirs + ", which is a scope of its own"
		case home != h.home():
			detail += ", with its fence under " + home
		}
		return &Refusal{
			Reason: ErrScopeMismatch, URL: ours,
			Detail: detail + "; use that scope, or choose another prefix",
			Cause:  OverlapError{URL: ours, Home: h.home(), Other: other},
		}
	}
	return nil
}

// An OverlapError is part of the refusal of the prefix URL, which the scope Other overlaps. Home is the root of the
// refused scope.
type OverlapError struct {
	URL, Home string
	Other     *ExclusiveScope
}

func (e OverlapError) Error() string { return "scope " + e.Other.Scope + " overlaps " + e.URL }
