package main

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/s3fence/s3fence/guard"
)

// A peak is the highest number seen with one issuer id.
type peak struct {
	objects int64
	highest int64
	url     string
}

func (f *peak) add(number int64, url string) {
	f.objects++
	if number > f.highest || f.url == "" {
		f.highest, f.url = number, url
	}
}

// numbers are the numbers seen for a scope.
type numbers struct {
	fences, objects map[guard.IssuerID]*peak
	corrupt         int64
}

func note(in map[guard.IssuerID]*peak, r *guard.Record, url string) {
	f := in[r.Issuer]
	if f == nil {
		f = &peak{}
		in[r.Issuer] = f
	}
	f.add(r.Number, url)
}

// fenceRoots returns the buckets whose roots may have the scope's fence.
func fenceRoots(a *app, urls []string) (roots []string, err error) {
	root, _, err := a.root("")
	if err != nil {
		return nil, err
	}
	if root != "" {
		roots = append(roots, root)
	}
	for _, u := range urls {
		bucket, _, err := parseURL(u)
		if err != nil {
			return nil, fmt.Errorf("--scan: %w", err)
		}
		if root == "" && !slices.Contains(roots, bucket) {
			roots = append(roots, bucket)
		}
	}
	if len(roots) == 0 {
		return nil, usagef("where is the scope's fence? give --scan URL, --root or S3FENCE_ROOT")
	}
	return roots, nil
}

// numbersOf reads the scope's shared fences in roots, and the objects under the URLs.
func numbersOf(ctx context.Context, a *app, scope string, roots, scan []string) (*numbers, error) {
	n := &numbers{fences: make(map[guard.IssuerID]*peak), objects: make(map[guard.IssuerID]*peak)}
	for _, bucket := range roots {
		if err := addFence(ctx, a, n, bucket, scope); err != nil {
			return nil, err
		}
	}
	bar := a.progress("scanning", unknown, objects)
	defer bar.end()
	var count int64
	for _, u := range scan {
		bucket, prefix, err := parseURL(u)
		if err != nil {
			return nil, err
		}
		g, err := a.openGuard(ctx, bucket)
		if err != nil {
			return nil, err
		}
		for info, err := range g.Walk(ctx, prefix, &guard.WalkOptions{Tombstones: true, Own: true}) {
			switch {
			case guard.ReasonOf(err) == guard.ErrCorruptRecord:
				n.corrupt++
			case err != nil:
				return nil, err
			case info.Record != nil && info.Record.Scope == scope && !guard.IsExclusiveFence(info.Metadata):
				note(n.objects, info.Record, info.URL)
			}
			count++
			bar.at(count)
		}
	}
	return n, nil
}

func addFence(ctx context.Context, a *app, n *numbers, bucket, scope string) error {
	g, err := a.openGuard(ctx, bucket)
	if err != nil {
		return err
	}
	r, err := g.Claimed(ctx, scope)
	if err != nil || r == nil {
		return err
	}
	rootBucket, root, err := a.root(bucket)
	if err == nil {
		note(n.fences, r, "s3://"+rootBucket+"/"+guard.ScopeFenceKey(root, scope))
	}
	return err
}

// issuer returns the id that the counter must get: the fence's id, without which no write
// succeeds, otherwise the objects' id, or zero if there is neither. own is the id that it
// has now.
func (n *numbers) issuer(own guard.IssuerID) (guard.IssuerID, error) {
	from, what := n.fences, "the scope's fences"
	if len(from) == 0 {
		from, what = n.objects, "the objects"
		if from[own] != nil {
			return own, nil
		}
	}
	if len(from) > 1 {
		return guard.IssuerID{}, fmt.Errorf("%s belong to several counters, so it is unknown which one to restore: issuer ids %s", what, strings.Join(ids(from), ", "))
	}
	for id := range from {
		return id, nil
	}
	return guard.IssuerID{}, nil
}

func ids(in map[guard.IssuerID]*peak) []string {
	return slices.Sorted(func(yield func(string) bool) {
		for id := range in {
			if !yield(id.String()) {
				return
			}
		}
	})
}

// highest returns the highest number of an issuer id, 0 for none.
func (n *numbers) highest(id guard.IssuerID) (highest int64) {
	for _, in := range []map[guard.IssuerID]*peak{n.fences, n.objects} {
		if f := in[id]; f != nil {
			highest = max(highest, f.highest)
		}
	}
	return highest
}

// fill puts what was seen into j. Only what has the counter's new id is counted.
func (n *numbers) fill(j *reconcileJSON, id guard.IssuerID) {
	list := func(in map[guard.IssuerID]*peak) (all []foundJSON) {
		for i, f := range in {
			all = append(all, foundJSON{Issuer: i.String(), Objects: f.objects, Token: f.highest, URL: f.url, Counted: i == id})
		}
		slices.SortFunc(all, func(x, y foundJSON) int { return strings.Compare(x.Issuer, y.Issuer) })
		return all
	}
	j.ScopeFences, j.Objects, j.Corrupt = list(n.fences), list(n.objects), n.corrupt
}
