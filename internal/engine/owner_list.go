package engine

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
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
	// LastSuccess is when a run last succeeded, even if the list has dropped that run.
	LastSuccess time.Time `json:"last_success,omitzero"`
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
	// Run marks a run, which sets the next three fields at its end.
	Run    bool       `json:"run,omitempty"`
	End    time.Time  `json:"end,omitzero"`
	Result RunOutcome `json:"result,omitempty"`
	Exit   int        `json:"exit,omitempty"`
	// Resumable marks a run whose whole work a later process can finish.
	Resumable bool `json:"resumable,omitempty"`
}

func newOwnerJSON(tok Token, who Owner) ownerJSON {
	return ownerJSON{Issuer: tok.Issuer().String(), Token: tok.Number(), User: who.User, Host: who.Host, Label: who.Label}
}

// outcome returns the outcome of the run at index i.
func (l ownersJSON) outcome(i int) RunOutcome {
	switch result := l.Owners[i].Result; {
	case result == RunSucceeded, result == RunFailed, result == RunReplaced:
		return result
	case result != "":
		return RunUnknown
	case i > 0:
		return RunReplaced
	}
	return RunUnfinished
}

// index returns the index of tok's entry, or -1.
func (l ownersJSON) index(tok Token) int {
	issuer := tok.Issuer().String()
	return slices.IndexFunc(l.Owners, func(o ownerJSON) bool { return o.Issuer == issuer && o.Token == tok.Number() })
}

// insert adds the entry of tok.
func (l *ownersJSON) insert(tok Token, me ownerJSON) {
	l.Scope = tok.Scope()
	// A later claim may have been recorded first.
	at := 0
	for at < len(l.Owners) && l.Owners[at].Issuer == me.Issuer && l.Owners[at].Token > me.Token {
		at++
	}
	if len(l.Owners) >= maxOwners {
		l.Since = l.firstStart()
	}
	l.Owners = slices.Insert(l.Owners, at, me)
	if tok.Issuer().Numbered() { // such a scope usually deploys a website, whose bucket anyone can read
		for i := range l.Owners {
			l.Owners[i].User = ""
			l.Owners[i].Host = ""
		}
	}
	l.trim()
}

// trim drops the oldest entries beyond maxOwners. It keeps the newest run, and the newest earlier one with a known
// result, so that no number of other owners can hide a failure.
func (l *ownersJSON) trim() {
	var kept []int
	for i, o := range l.Owners {
		if o.Run && (len(kept) == 0 || (len(kept) == 1 && l.outcome(i) != RunUnknown)) {
			kept = append(kept, i)
		}
	}
	for i := len(l.Owners) - 1; len(l.Owners) > maxOwners; i-- {
		if !slices.Contains(kept, i) {
			l.Owners = slices.Delete(l.Owners, i, i+1)
		}
	}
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
	// A scope that has had an owner since it was left is in use again.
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
	h, err := g.History(ctx, home, scope)
	return h.Owners, err
}

// History is [Guard.Owners] with the results of the runs.
func (g *Guard) History(ctx context.Context, home, scope string) (h History, err error) {
	key, err := g.ownersKey(home, scope)
	if err != nil {
		return h, err
	}
	list, err := g.loadOwners(ctx, key, scope)
	if err != nil {
		return h, err
	}
	h.LastSuccess = list.LastSuccess
	for i, o := range list.Owners[:min(len(list.Owners), maxOwners)] {
		id, err := ParseIssuerID(o.Issuer)
		if err != nil {
			continue
		}
		who := Owner{id, o.Token, o.User, o.Host, o.Label, o.Start}.bounded()
		h.Owners = append(h.Owners, who)
		if o.Run {
			h.Runs = append(h.Runs, Run{who, RunResult{list.outcome(i), o.Exit}, o.End})
		}
	}
	return h, nil
}

// An ownersReader is [Guard.readOwners], or stands in for it.
type ownersReader func(ctx context.Context, key string) (ownersJSON, Object, error)

// readOwnersAhead begins to read the list while tok claims its scope. The first call of read returns
// the result. It may be out of date by then, which only makes the list's compare-and-swap fail. stop
// cancels the request, and must be called.
func (g *Guard) readOwnersAhead(ctx context.Context, tok Token) (read ownersReader, stop func()) {
	key, err := g.ownersKey(tok.Home(), tok.Scope())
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

// keepLastNumber makes sure that the list has the last number of a numbered scope that is about to be
// left. Leaving overwrites that number in the fence, and a successor scope must start from it. The
// objects need not have it, since the last owner may only have deleted. claim is the fence's record, or nil.
func (g *Guard) keepLastNumber(ctx context.Context, home string, claim *Record) error {
	if claim == nil || !claim.Issuer.Numbered() || claim.Number <= unclaimed || IsLeft(claim) {
		return nil
	}
	key, err := g.ownersKey(home, claim.Scope)
	if err == nil {
		last := partialToken(claim.Issuer, claim.Scope, claim.Number, "")
		_, err = g.addOwner(ctx, key, last, newOwnerJSON(last, Owner{Label: "noted when the scope was left"}), g.readOwners)
	}
	if errors.Is(err, ErrDenied) {
		return fmt.Errorf("scope %s was not left: its last number, %s, must be recorded first, or an older build could write in a scope that follows; "+
			"use a role that may read and write %s: %w", claim.Scope, claim.Label(), g.rootGuard.store.URL(key), err)
	}
	return err
}

// An ownersVersion is the list as one response has shown it.
type ownersVersion struct {
	list ownersJSON
	etag string // "" if there is no list
	// date is the store's time in that response, which had arrived by the local time at.
	date, at time.Time
}

// dateAt returns the store's time at a local time, counted from the response. It may be a little early, and is zero
// if the response had no date.
func (v *ownersVersion) dateAt(local time.Time) time.Time {
	if v.date.IsZero() {
		return v.date
	}
	return v.date.Add(local.Sub(v.at)).Truncate(time.Second).UTC()
}

// keepsTime reports whether [ownersVersion.dateAt] can still be trusted. It can't if this machine was suspended since.
func (v *ownersVersion) keepsTime() bool { return age(v.at)-time.Since(v.at) < time.Second }

// ownersToReplace reads the list for a compare-and-swap. A damaged one counts as empty.
func (g *Guard) ownersToReplace(ctx context.Context, key string, read ownersReader) (*ownersVersion, error) {
	list, obj, err := read(ctx, key)
	if err != nil && !errors.Is(err, ErrDamagedOwners) {
		return nil, err
	}
	if obj.Date.IsZero() { // the error response to a GET may have no Date
		head, _ := g.rootGuard.store.Head(ctx, key, HeadOptions{})
		obj.Date = head.Date
	}
	return &ownersVersion{list, obj.ETag, obj.Date, time.Now()}, nil
}

// swapOwners makes one attempt to store v's list in place of the version that it was read from, and returns the new version.
func (g *Guard) swapOwners(ctx context.Context, key string, v *ownersVersion) (*ownersVersion, error) {
	v.list.Format = ownersFormat
	body, err := json.Marshal(v.list)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrRejected, err)
	}
	req := PutRequest{Condition: IfMatch(v.etag), Body: Bytes(append(body, '\n')), Headers: reservedHeaders}
	if v.etag == "" {
		req.Condition = IfAbsent()
	}
	res, err := g.rootGuard.store.Put(ctx, key, req)
	switch {
	case err != nil:
		return nil, err
	case res.Date.IsZero():
		return &ownersVersion{v.list, res.ETag, v.date, v.at}, nil
	}
	return &ownersVersion{v.list, res.ETag, res.Date, time.Now()}, nil
}

// addOwner adds the entry of tok by compare-and-swap, unless the list has one. It returns the version with that entry.
func (g *Guard) addOwner(ctx context.Context, key string, tok Token, me ownerJSON, read ownersReader) (v *ownersVersion, err error) {
	err = g.Retry(ctx, func(ctx context.Context) (err error) {
		if v, err = g.ownersToReplace(ctx, key, read); err != nil || v.list.index(tok) >= 0 {
			return err
		}
		me.Start = v.date.UTC()
		if claimed := g.fenceDate(tok); claimed.After(me.Start) { // the date of a missing list is that of an error
			me.Start = claimed.UTC()
		}
		v.list.insert(tok, me)
		v, err = g.swapOwners(ctx, key, v)
		return err
	})
	return v, err
}

// fenceDate returns the date of the last response for the fence of tok's exclusive scope, or zero.
func (g *Guard) fenceDate(tok Token) time.Time {
	if h, err := g.holderOf(tok.Home(), tok.Scope()); err == nil && h.last() != nil {
		return h.last().Date
	}
	return time.Time{}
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
	if !ok || r.Reason != ErrStale || OfWorkers(tok) || g.owner == (Owner{}) {
		return
	}
	newer := r.Claim
	if newer == nil {
		newer = r.Held
	}
	// A write that lost to a later one of its own token has no newer owner.
	if newer != nil && newer.Number != tok.Number() {
		if owner := g.OwnerOf(ctx, tok.Home(), *newer); owner != nil {
			r.Owner = owner
		}
	}
}
