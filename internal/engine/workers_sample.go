package engine

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// A Sample is what a bounded sample of the objects under a prefix shows to a shared scope that is about to gain the prefix.
type Sample struct {
	// Unfenced is the URL of an object that was written without s3fence, or "".
	Unfenced string
	// Others has one object of each scope that counts as unfenced only because it has no fence.
	Others []Trace
	// Highest is the object with the highest number of the scope's own counter, or nil.
	Highest *Trace
}

// CheckReplaceable reads a sample of the objects under url, for the shared scope with this name and issuer id, whose fence is under
// the Guard's root. It refuses with [ErrScopeMismatch] if one belongs to another scope that may still write it, because every
// write of that key would fail.
func (g *Guard) CheckReplaceable(ctx context.Context, scope string, id IssuerID, url string) (s Sample, err error) {
	own := Record{Issuer: id, Scope: scope}
	for info, err := range g.sample(ctx, url) {
		if err != nil {
			return s, fmt.Errorf("look for other scopes under %s: %w", url, err)
		}
		r := info.Record
		switch {
		case !strings.HasPrefix(info.URL, url):
			continue
		case r == nil:
			s.Unfenced = info.URL
			continue
		case sameCounter(*r, own):
			if s.Highest == nil || r.Number > s.Highest.Number {
				s.Highest = &Trace{*r, info.URL}
			}
			continue
		}

		by := sharedWriter(id, scope, g.Home())
		orphan, err := g.isOrphan(ctx, by, info.Key, info.Object)
		if err != nil {
			return s, err
		}
		other := Trace{*r, info.URL}
		other.Scope = cmp.Or(ParentScope(r.Scope), r.Scope)
		if !orphan {
			return s, &Refusal{
				Reason: ErrScopeMismatch, URL: url,
				Err:    errors.New("stop its writers and leave that scope first (at its root, and also at the top of the bucket), or choose another prefix"),
				Detail: info.URL + " was written in scope " + other.Scope + ", which may still write it",
			}
		}
		if slices.ContainsFunc(s.Others, func(t Trace) bool { return t.Scope == other.Scope }) {
			continue
		}
		by.shared = false
		certain, err := g.isOrphan(ctx, by, info.Key, info.Object)
		if err != nil {
			return s, err
		}
		if !certain {
			s.Others = append(s.Others, other)
		}
	}
	return s, nil
}
