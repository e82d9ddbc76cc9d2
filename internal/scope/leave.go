package scope

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/s3fence/s3fence/internal/base/rules"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/store/owned"
)

// LeaveOptions configure [Admin.Leave].
type LeaveOptions struct {
	// DryRun checks and counts, and changes nothing.
	DryRun bool
	// Confirm is called with what would be done, before a scope is ended. An error stops Leave. It is not
	// called for a scope that was left already. Default: Leave proceeds without confirmation.
	Confirm func(context.Context, Departure) error
}

// A Departure says what [Admin.Leave] did, or would do.
type Departure struct {
	// Folder is the URL of the prefix that is cleaned up, with a trailing slash.
	Folder string
	// Fence is the scope's fence as it was before the call.
	Fence engine.ScopeState
	// Counter reports whether the issuer has a counter for the scope. The counter is not deleted.
	Counter    bool
	IssuerName string
	// Tombstones and Staged count the objects that are removed. Staged is normally 0, because a staged
	// object is removed only if it has a fence record of the scope: see [engine.LeftScope.Remove].
	Tombstones, Staged int64
	// Uploads counts the incomplete multipart uploads under the prefix and under the staging prefix. They
	// are not aborted, because nothing identifies their scope. The count is 0 if they cannot be listed.
	Uploads int64
	// Versioned reports whether the bucket is known to be versioned. Older versions are not deleted.
	Versioned bool
	// Items is zero unless the scope is shared.
	Items KeyItems
}

// Leave permanently ends scope with [engine.Guard.Leave], which takes minutes. It then removes the
// scope's tombstones under the prefix url. It never touches a live object. Call it again after an
// interruption, and for each additional prefix of the scope.
//
// Leave changes nothing if a job is running ([engine.ErrLeaseHeld]), if nothing under the prefix belongs
// to the scope ([engine.ErrScopeMismatch]), or if the issuer is not the scope's
// ([engine.ErrIssuerRefuses], [engine.ErrIssuerMismatch]). It detects a running job by its permit in an
// exclusive scope, or by its lease, which Leave watches for up to the lease's TTL.
//
// In a shared scope, it also removes the key items, and can't detect running workers.
//
// For an unconverted scope, the Guard must have the root that its writers use, or their tokens stay valid.
func (s Admin) Leave(ctx context.Context, scope, url string, o LeaveOptions) (Departure, error) {
	l := leaving{Admin: s, scope: scope}
	if err := engine.CheckScope(scope); err != nil {
		return l.Departure, err
	}
	if err := l.find(ctx, url); err != nil {
		return l.Departure, err
	}
	already := engine.IsLeft(l.Fence.Claim)
	if !already || o.DryRun {
		if err := l.rehearse(ctx, already); err != nil || o.DryRun {
			return l.Departure, err
		}
	}
	if !already && o.Confirm != nil {
		if err := o.Confirm(ctx, l.Departure); err != nil {
			return l.Departure, err
		}
		if err := l.checkIdle(ctx); err != nil { // a job may have started while Confirm was waiting
			return l.Departure, err
		}
	}
	if l.isShared() { // this also replaces a fence that is lost
		if _, err := l.g.EndWorkers(ctx, l.home, scope, l.id, l.Fence.Exclusive.Owns); err != nil {
			return l.Departure, fmt.Errorf("scope %s may have been left; repeat this to finish: %w", scope, err)
		}
	}
	left, err := l.g.Leave(ctx, l.home, scope, l.id)
	if errors.As(err, new(*engine.WaitError)) || errors.Is(err, engine.ErrLeaseHeld) { // the wait was interrupted, or is not allowed
		return l.Departure, l.unfinished(err)
	}
	if err == nil {
		err = l.unfinished(l.clear(ctx, left))
	}
	return l.Departure, err
}

// leaving is one call of Leave.
type leaving struct {
	Admin
	Departure
	g                   *engine.Guard
	scope, home, prefix string
	id                  engine.IssuerID
	lease               LeaseWatch
	// guessed is set if the fence of a named shared scope is lost, so that only the caller says what the scope owns.
	guessed bool
}

// unfinished returns the error for a failure after the scope has ended.
func (l *leaving) unfinished(err error) error {
	if w, ok := errors.AsType[*engine.WaitError](err); ok {
		err = w.Err // a WaitError would wrongly say that nothing was written
	}
	remains := "tombstones"
	if l.isShared() {
		remains = "key items"
	}
	switch {
	case err == nil:
		return nil
	case errors.Is(err, engine.ErrDenied):
		return fmt.Errorf("scope %s was left, but its %s may remain; "+
			"repeat this in a role that may delete, and that the bucket's policy exempts: %w", l.scope, remains, err)
	}
	return fmt.Errorf("scope %s was left, but its %s may remain; repeat this to remove them: %w", l.scope, remains, err)
}

// find reads the scope's fence and counter.
func (l *leaving) find(ctx context.Context, url string) (err error) {
	if err := l.findShared(ctx, url); err != nil || l.isShared() {
		return err
	}
	// A role that uses the table may be denied the counters in the bucket. Leaving creates no counter.
	if l.Admin, err = l.of(ctx, l.scope, url, ""); unlessDenied(err) != nil {
		return err
	}
	l.home, err = l.follow(ctx, l.scope)
	l.Departure.IssuerName = l.Admin.IssuerName
	unreadable := err // a numbered scope needs no issuer
	if err := l.openFolder(ctx, url); err != nil {
		return err
	}
	if l.Fence, err = l.g.ScopeState(ctx, l.home, l.scope); err != nil {
		return err
	}
	if l.id = l.Fence.Issuer; l.id.Numbered() {
		return nil
	}
	if unreadable != nil {
		return unreadable
	}
	var id engine.IssuerID
	err = l.refuse(l.scope, "there is no issuer to ask for its lease")
	if l.Issuer != nil {
		id, _, err = l.Issuer.Peek(ctx, l.scope)
	}
	l.Counter = err == nil
	switch {
	case engine.IsLeft(l.Fence.Claim):
		return nil
	case err != nil:
		return l.withoutCounter(ctx, err)
	case l.Fence.Issuer != (engine.IssuerID{}) && id != l.Fence.Issuer:
		return l.otherCounter(l.scope, id, l.Fence.Issuer)
	}
	l.id = id
	return nil
}

// openFolder opens the bucket of the prefix at url.
func (l *leaving) openFolder(ctx context.Context, url string) (err error) {
	l.Folder = strings.TrimSuffix(url, "/") + "/"
	if l.g, l.prefix, err = l.open(ctx, l.Folder, l.home); err != nil {
		return err
	}
	if engine.IsOwn(l.prefix) || l.scope == engine.ProfileScope {
		return fmt.Errorf("%w: s3fence's own objects are not a job's: name a scope that writes your data, and its prefix", engine.ErrInvalid)
	}
	settings, _ := l.g.Store().Settings(ctx) // only for the report
	l.Versioned = settings.Versioning == engine.VersioningOn
	return nil
}

// rehearse counts what would be removed, and returns an error if the scope must not be ended.
func (l *leaving) rehearse(ctx context.Context, already bool) error {
	if err := l.countTombstones(ctx); err != nil {
		return err
	}
	err := l.eachStaged(ctx, func(string) error {
		l.Staged++
		return nil
	})
	l.countUploads(ctx)
	if err != nil || already {
		return err
	}
	if err := l.checkFolder(ctx); err != nil {
		return err
	}
	if err := l.g.CheckStore(ctx, l.Fence.Exclusive != nil); err != nil {
		return err
	}
	return l.checkIdle(ctx)
}

// checkFolder refuses a prefix that has no connection with the scope. The user has probably mistyped
// one of the two, and leaving cannot be undone.
func (l *leaving) checkFolder(ctx context.Context) error {
	if l.Tombstones > 0 {
		return nil
	}
	refusal := &engine.Refusal{Reason: engine.ErrScopeMismatch, URL: l.Folder}
	switch f := l.Fence.Exclusive; {
	case f == nil, l.guessed:
	case owned.Within(f.Owns, l.Folder):
		return nil
	case !f.Covers(l.Folder):
		refusal.Detail = f.Kind() + " scope " + l.scope + " owns only " + strings.Join(f.Owns, ", ") + ", so nothing was changed"
		return refusal
	}
	if l.prefix == "" && l.Fence.Claim != nil { // the scope may have no object at all
		return nil
	}
	for info, err := range l.g.Walk(ctx, l.prefix, nil) {
		if (err != nil && engine.ReasonOf(err) != engine.ErrCorruptRecord) || l.wrote(info) {
			return err
		}
	}
	refusal.Detail = "no object there was written in scope " + l.scope + ", so nothing was changed: pass a prefix that the scope writes to"
	return refusal
}

func (l *leaving) wrote(info engine.Info) bool {
	return info.Record != nil && l.ours(*info.Record)
}

// checkIdle refuses a scope whose lease is being renewed, or whose owner holds a valid permit.
func (l *leaving) checkIdle(ctx context.Context) error {
	if l.isShared() {
		return nil
	}
	if l.Counter {
		if err := l.lease.Check(ctx, l.Issuer, l.scope); err != nil {
			return err
		}
	}
	now, err := l.g.ScopeState(ctx, l.home, l.scope)
	if err != nil || now.Exclusive == nil {
		return err
	}
	return CheckPermits(now.Exclusive)
}

// clear removes the tombstones, the key items and the staged objects.
func (l *leaving) clear(ctx context.Context, left *engine.LeftScope) error {
	if err := l.removeTombstones(ctx, left); err != nil {
		return err
	}
	if l.isShared() {
		if err := l.removeItems(ctx, left); err != nil {
			return err
		}
	}
	l.countUploads(ctx)
	l.Staged = 0
	return l.eachStaged(ctx, func(key string) error {
		removed, err := left.Remove(ctx, key)
		if removed {
			l.Staged++
		}
		return err
	})
}

// staging returns the prefix of staged objects: under the root, or at the top level of any other
// bucket.
func (l *leaving) staging() string {
	root, inBucket := strings.CutPrefix(cmp.Or(l.home, l.g.Home()), l.g.Store().URL(""))
	if !inBucket {
		root = ""
	}
	return engine.RootKey(root, rules.StagingPrefix)
}

func (l *leaving) eachStaged(ctx context.Context, do func(key string) error) error {
	for info, err := range l.g.Walk(ctx, l.staging(), &engine.WalkOptions{Own: true}) {
		if err == nil && l.wrote(info) {
			err = do(info.Key)
		}
		if err != nil && engine.ReasonOf(err) != engine.ErrCorruptRecord {
			return err
		}
	}
	return nil
}

func (l *leaving) countUploads(ctx context.Context) {
	prefixes := []string{l.prefix}
	if !strings.HasPrefix(l.staging(), l.prefix) {
		prefixes = append(prefixes, l.staging())
	}
	l.Uploads = 0
	for _, prefix := range prefixes {
		for _, err := range l.g.Store().Uploads(ctx, prefix) {
			if err == nil {
				l.Uploads++
			}
		}
	}
}
