package scope

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/s3fence/s3fence/internal/base/scopename"
	"github.com/s3fence/s3fence/internal/engine"
)

// findLost returns the URL scopes under the prefix that have traces, but are not listed in fenced. Each gets
// an in-memory fence that is built from its traces.
func (l *leavingAll) findLost(ctx context.Context, fenced map[string]bool) (members []*member, err error) {
	top := scopename.Top(l.Folder)
	at := l.at.At(top)
	at.Root = ""
	g, err := at.Guard(ctx, bucketOf(top))
	if err != nil {
		return nil, err
	}
	lost := make(map[string]*engine.ExclusiveScope)
	note := func(t *engine.Trace) {
		url, ok := scopename.URL(t.Scope, l.Folder)
		if !ok {
			url, ok = scopename.URL(t.Scope, t.URL)
		}
		inside := strings.HasPrefix(url, l.Folder) || (!ok && scopename.Inside(t.Scope, l.Folder))
		if !inside || fenced[t.Scope] {
			return
		}
		if lost[t.Scope] == nil {
			// The scope's own prefix may be unknown, since a name does not preserve every character of its URL.
			lost[t.Scope] = &engine.ExclusiveScope{Scope: t.Scope, Owns: []string{l.Folder}, URL: top + engine.ScopeFenceKey("", t.Scope)}
		}
		if ok {
			lost[t.Scope].Owns[0] = url
		}
		lost[t.Scope].Issuer = cmp.Or(lost[t.Scope].Issuer, t.Issuer)
	}
	for t, err := range g.Traces(ctx, l.Folder) {
		if err != nil {
			return nil, err
		}
		note(t)
	}
	// The prefix's own scope may have only a counter or a delete marker, which Traces does not show.
	own := Scope{Name: scopename.Of(l.Folder), URL: l.Folder, Home: top, Site: &l.at}
	for name := range fenced {
		own.generation = max(own.generation, scopename.Generation(name, l.Folder))
	}
	if err := own.FindLost(ctx, g); err != nil {
		return nil, err
	}
	if own.generation == 0 && own.mayBeNamedAfterURL(g) {
		if own.trace, err = own.counterTrace(ctx, g, own.Name); err != nil {
			return nil, err
		}
	}
	if own.trace != nil {
		note(own.trace)
	}
	for _, name := range slices.Sorted(maps.Keys(lost)) {
		f := lost[name]
		if err := findKind(ctx, l.at, g, f); err != nil {
			return nil, err
		}
		if f.Issuer == (engine.IssuerID{}) { // any id will do: a fence also refuses another counter's tokens
			if f.Issuer, err = engine.NewIssuerID(rand.Reader); err != nil {
				return nil, err
			}
		}
		members = append(members, &member{fence: f, broken: true})
	}
	return members, nil
}

// rebuild replaces the member's fence with that of a scope that was left.
func (m *member) rebuild(ctx context.Context) error {
	if f := m.fence; f.Workers {
		_, err := m.noWait.EndWorkers(ctx, f.Home(), f.Scope, f.Issuer, f.Owns)
		return err
	}
	last, err := engine.NewToken(m.fence.Issuer, m.fence.Scope, math.MaxInt64)
	if err == nil {
		last, err = last.Exclusive(m.fence.Home())
	}
	if err == nil {
		_, err = m.noWait.RebuildFence(ctx, last, m.fence.Owns)
	}
	if errors.Is(err, engine.ErrStale) { // another call has left it
		return nil
	}
	return err
}
