package engine

import (
	"context"

	"github.com/s3fence/s3fence/internal/base/scopename"
)

// Only its fence says whether a scope is exclusive. These are the clues that remain after the fence is lost.

// SignOf returns the URL of a sign that points to the fence of scope under the Guard's root, for a prefix that
// overlaps url, or "" if it finds none that it may read. Only an exclusive scope has signs.
func (g *Guard) SignOf(ctx context.Context, scope, url string) (string, error) {
	top, err := g.under(ctx, scopename.Top(url))
	if err != nil {
		return "", unlessUnreachable(err)
	}
	for s, err := range top.readSigns(ctx, []string{url}) {
		switch {
		case ReasonOf(err) == ErrCorruptRecord:
		case err != nil:
			return "", unlessUnreachable(err)
		case s.Scope == scope && s.Home == g.Home():
			return s.url, nil
		}
	}
	return "", nil
}

func unlessUnreachable(err error) error {
	if unreachable(err) {
		return nil
	}
	return err
}

// WritesLedgers reports whether a shared scope gives the objects in the Guard's bucket a ledger. An exclusive scope
// never does.
func (g *Guard) WritesLedgers(ctx context.Context) (bool, error) {
	c := &call{g: g}
	if err := g.requireProven(ctx, c); err != nil {
		return false, err
	}
	if _, err := g.bucketSettings(ctx, c); err != nil {
		return false, err
	}
	p := g.profile.known.Load()
	return p != nil && p.TimeLimited && !g.etagFacts().allUnique, nil
}
