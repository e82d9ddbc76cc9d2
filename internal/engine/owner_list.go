package engine

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"
)

const (
	maxOwners = 100
	// maxOwnersBytes is more than maxOwners take, even if JSON escapes every byte.
	maxOwnersBytes = 1 << 20
	ownersFormat   = 1
	// ownersTimeout limits how long the list of owners may delay a claim or a refusal.
	ownersTimeout = 5 * time.Second
	// ownersMaxAge is how long a cached list is used before a missing number causes another read.
	ownersMaxAge = time.Second
)

// ownersJSON is the body of a scope's list of owners, newest first.
type ownersJSON struct {
	Format int         `json:"s3fence_claims"`
	Scope  string      `json:"scope"`
	Owners []ownerJSON `json:"owners"`
	// Since is the first owner's Start, once the list has dropped that owner.
	Since time.Time `json:"since,omitzero"`
}

// firstStart returns the earliest start that the list has recorded, or zero.
func (l ownersJSON) firstStart() time.Time {
	first := l.Since
	for _, o := range l.Owners {
		if !o.Start.IsZero() && (first.IsZero() || o.Start.Before(first)) {
			first = o.Start
		}
	}
	return first
}

type ownerJSON struct {
	Issuer string    `json:"issuer"`
	Token  int64     `json:"token"`
	User   string    `json:"user,omitempty"`
	Host   string    `json:"host,omitempty"`
	Label  string    `json:"label,omitempty"`
	Start  time.Time `json:"start,omitzero"`
}

// ownersKey returns the key of a scope's list of owners, beside its fence.
func (g *Guard) ownersKey(home, scope string) (string, error) {
	root := g.options.Root
	if home != "" {
		if _, err := g.holderOf(home, scope); err != nil {
			return "", err
		}
		root = strings.TrimPrefix(home, g.rootGuard.store.URL(""))
	}
	return ScopeKey(root, "claims", scope), CheckScope(scope)
}

// readOwners fetches the list at key. A missing one is empty, and has no ETag.
func (g *Guard) readOwners(ctx context.Context, key string) (list ownersJSON, obj Object, err error) {
	obj, r, err := g.rootGuard.store.Get(ctx, key, ReadOptions{})
	if errors.Is(err, ErrNotFound) {
		return list, Object{Date: obj.Date}, nil
	}
	if err != nil {
		return list, obj, err
	}
	defer r.Close()
	body, err := io.ReadAll(io.LimitReader(r, maxOwnersBytes))
	if err != nil {
		return list, obj, err
	}
	switch err := json.Unmarshal(body, &list); {
	case list.Format > ownersFormat:
		return ownersJSON{}, obj, fmt.Errorf("%w: %s %w", ErrUnsupported, g.rootGuard.store.URL(key), errNewerFence)
	case err != nil || list.Format != ownersFormat:
		return ownersJSON{}, obj, fmt.Errorf("%w: %s: %w", ErrRejected, g.rootGuard.store.URL(key), ErrDamagedOwners)
	}
	// A scope that has had an owner since it was left is in use again, as after a repair by an earlier release.
	if o := list.Owners; len(o) > 1 && o[0].Token == leftNumber && o[1].Start.After(o[0].Start) && !o[0].Start.IsZero() {
		list.Owners = o[1:]
	}
	return list, obj, nil
}

// loadOwners is [Guard.readOwners] with retries, for a caller that does not replace the list.
func (g *Guard) loadOwners(ctx context.Context, key, scope string) (list ownersJSON, err error) {
	err = g.Retry(ctx, func(ctx context.Context) (err error) {
		list, _, err = g.readOwners(ctx, key)
		return err
	})
	if err != nil {
		return ownersJSON{}, fmt.Errorf("read the owners of scope %s: %w", scope, err)
	}
	return list, nil
}

// Owners returns the last 100 owners that claimed scope through a Guard with Options.Owner,
// newest first. home is that of the scope's tokens, or "" for the Guard's root.
func (g *Guard) Owners(ctx context.Context, home, scope string) ([]Owner, error) {
	key, err := g.ownersKey(home, scope)
	if err != nil {
		return nil, err
	}
	list, err := g.loadOwners(ctx, key, scope)
	if err != nil {
		return nil, err
	}
	var owners []Owner
	for _, o := range list.Owners[:min(len(list.Owners), maxOwners)] {
		if id, err := ParseIssuerID(o.Issuer); err == nil {
			owners = append(owners, Owner{id, o.Token, o.User, o.Host, o.Label, o.Start}.bounded())
		}
	}
	return owners, nil
}

// An ownersReader is [Guard.readOwners], or stands in for it.
type ownersReader func(ctx context.Context, key string) (ownersJSON, Object, error)

// readOwnersAhead begins to read the list while tok claims its scope. The first call of read returns
// the result. It may be out of date by then, which only makes the list's compare-and-swap fail. stop
// cancels the request, and must be called.
func (g *Guard) readOwnersAhead(ctx context.Context, tok Token) (read ownersReader, stop func()) {
	key, err := g.ownersKey(tok.home, tok.scope)
	if err != nil || g.owner == (Owner{}) {
		return g.readOwners, func() {}
	}
	var list ownersJSON
	var obj Object
	var reading sync.WaitGroup
	ctx, cancel := context.WithTimeout(ctx, ownersTimeout)
	reading.Go(func() { list, obj, err = g.readOwners(ctx, key) })
	used := false
	read = func(ctx context.Context, key string) (ownersJSON, Object, error) {
		reading.Wait()
		if used || err != nil {
			return g.readOwners(ctx, key)
		}
		used = true
		return list, obj, nil
	}
	return read, func() {
		cancel()
		reading.Wait()
	}
}

// recordOwner adds the Guard's owner to the list, after tok has claimed its scope. The claim
// stands whether or not that works.
func (g *Guard) recordOwner(ctx context.Context, tok Token, read ownersReader) {
	if g.owner == (Owner{}) {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, ownersTimeout)
	defer cancel()
	key, err := g.ownersKey(tok.home, tok.scope)
	if err == nil {
		err = g.Retry(ctx, func(ctx context.Context) error { return g.addOwner(ctx, key, tok, g.owner, read) })
	}
	if err == nil {
		return
	}
	level := slog.LevelInfo // a role that may only write the fence would warn at every claim
	if g.owner.Label != "" {
		level = slog.LevelWarn
	}
	g.log.Log(ctx, level, "the scope is claimed, but its owner was not recorded", "url", g.rootGuard.store.URL(key), "error", err)
}

// keepLastNumber makes sure that the list has the last number of a numbered scope that is about to be
// left. Leaving overwrites that number in the fence, and a successor scope must start from it. The
// objects need not have it, since the last owner may only have deleted. claim is the fence's record, or nil.
func (g *Guard) keepLastNumber(ctx context.Context, home string, claim *Record) error {
	if claim == nil || !claim.Issuer.Numbered() || claim.Number <= unclaimed || IsLeft(claim) {
		return nil
	}
	key, err := g.ownersKey(home, claim.Scope)
	if err == nil {
		last := Token{issuer: claim.Issuer, scope: claim.Scope, number: claim.Number}
		err = g.Retry(ctx, func(ctx context.Context) error {
			return g.addOwner(ctx, key, last, Owner{Label: "noted when the scope was left"}, g.readOwners)
		})
	}
	if errors.Is(err, ErrDenied) {
		return fmt.Errorf("scope %s was not left: its last number, %s, must be recorded first, or an older build could write in a scope that follows; "+
			"use a role that may read and write %s: %w", claim.Scope, claim.Label(), g.rootGuard.store.URL(key), err)
	}
	return err
}

// addOwner makes one attempt to add the owner of tok, by compare-and-swap.
func (g *Guard) addOwner(ctx context.Context, key string, tok Token, who Owner, read ownersReader) error {
	list, obj, err := read(ctx, key)
	if err != nil && !errors.Is(err, ErrDamagedOwners) {
		return err
	}
	if obj.Date.IsZero() { // the error response to a GET may have no Date
		head, _ := g.rootGuard.store.Head(ctx, key, HeadOptions{})
		obj.Date = head.Date
	}
	me := ownerJSON{tok.issuer.String(), tok.number, who.User, who.Host, who.Label, obj.Date.UTC()}
	if slices.ContainsFunc(list.Owners, func(o ownerJSON) bool { return o.Issuer == me.Issuer && o.Token == me.Token }) {
		return nil
	}
	// A later claim may have been recorded first.
	at := 0
	for at < len(list.Owners) && list.Owners[at].Issuer == me.Issuer && list.Owners[at].Token > me.Token {
		at++
	}
	if len(list.Owners) >= maxOwners {
		list.Since = list.firstStart()
	}
	owners := slices.Insert(list.Owners, at, me)
	if tok.issuer.Numbered() { // such a scope usually deploys a website, whose bucket anyone can read
		for i := range owners {
			owners[i].User = ""
			owners[i].Host = ""
		}
	}
	body, err := json.Marshal(ownersJSON{ownersFormat, tok.scope, owners[:min(len(owners), maxOwners)], list.Since})
	if err != nil {
		return fmt.Errorf("%w: %w", ErrRejected, err)
	}
	req := PutRequest{Condition: IfMatch(obj.ETag), Body: Bytes(append(body, '\n')), Headers: reservedHeaders}
	if obj.ETag == "" {
		req.Condition = IfAbsent()
	}
	_, err = g.rootGuard.store.Put(ctx, key, req)
	return err
}

// maxKnownOwners bounds the lists that are kept.
const maxKnownOwners = 64

// OwnerOf returns the owner of r's number, or nil if none is recorded or the list can't be read.
// home is as for [Guard.Owners]. However many records it is asked about, it reads a scope's list
// at most once a second.
func (g *Guard) OwnerOf(ctx context.Context, home string, r Record) *Owner {
	k := &g.knownOwners
	name := [2]string{home, r.Scope}
	k.mu.Lock()
	defer k.mu.Unlock()
	list, _ := k.lists.Get(name)
	find := func() *Owner {
		for _, o := range list.owners {
			if o.Issuer == r.Issuer && o.Number == r.Number {
				return &o
			}
		}
		return nil
	}
	if o := find(); o != nil || time.Since(list.at) < ownersMaxAge {
		return o
	}
	ctx, cancel := context.WithTimeout(ctx, ownersTimeout)
	defer cancel()
	owners, err := g.Owners(ctx, home, r.Scope)
	if err != nil {
		g.log.DebugContext(ctx, "the owner is unknown", "scope", r.Scope, "error", err)
	}
	list = ownersReading{owners, time.Now()}
	k.lists.Put(name, list, maxKnownOwners)
	return find()
}

// nameOwner adds the newer owner to err, if that refuses tok as stale.
func (g *Guard) nameOwner(ctx context.Context, tok Token, err error) {
	r, ok := errors.AsType[*Refusal](err)
	if !ok || r.Reason != ErrStale || g.owner == (Owner{}) {
		return
	}
	newer := r.Claim
	if newer == nil {
		newer = r.Held
	}
	// A write that lost to a later one of its own token has no newer owner.
	if newer != nil && newer.Number != tok.number {
		r.Owner = g.OwnerOf(ctx, tok.home, *newer)
	}
}
