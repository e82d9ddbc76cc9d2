package engine

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/s3fence/s3fence/internal/base/redact"
	"github.com/s3fence/s3fence/internal/base/scopename"
)

// ExclusiveOptions describe the scope that [Guard.MakeExclusive] creates.
type ExclusiveOptions struct {
	// Issuer is the id of the scope's counter, and Number the last number that it has issued. A new
	// numbered scope refuses all numbers up to Number, which is as in [Token.Number].
	Issuer IssuerID
	Number int64
	// Owns are the URLs of the prefixes that the scope's tokens may write. A slash is added
	// where it is missing.
	Owns []string
	// AfterLostFence says that a scope which has lost its fence may have owned one of the new prefixes.
	// That fence may have held permits, so the next owner goes through the request-expiry wait.
	AfterLostFence bool
	// DryRun runs the checks without writing.
	DryRun bool

	// These are set by [Guard.MakeWorkers].
	workers bool
	carried int64
}

// counted returns the counter of scope, as far as o shows it.
func (o ExclusiveOptions) counted(scope string) Counted {
	return Counted{Scope: scope, Issuer: o.Issuer, Number: max(o.Number, o.carried)}
}

// maxOwned is how many prefixes a scope may own.
const maxOwned = 100

// MakeExclusive writes the fence of an exclusive scope under the Guard's root. The scope's counter
// must then record [Guard.Home], so that its tokens carry it. Repeating the call changes nothing,
// except that it adds prefixes. If a scope appears to be new but has [Guard.Traces] of earlier use, it
// has lost its fence, and the error is [ErrFenceLost]: see [Guard.RebuildFence]. The error is the same if
// the traces of a new prefix include an object of another scope that lost its fence before it was left.
//
// An unconverted scope that has issued tokens is converted to an exclusive one. Its writers must have been
// stopped, because their creates have no time limit. Its first owner waits 285 seconds for their other
// requests, and ten minutes more on a store that may keep writes waiting behind readers, as MinIO does.
//
// A prefix that overlaps another exclusive scope is refused with [ErrScopeMismatch]: see
// [Guard.Overlapping]. So that scopes under other roots can find this one, MakeExclusive writes a
// sign, a small object that points to the fence, under .s3fence/ in each prefix's bucket. It fails
// if it may not read or write there, or can't open that bucket (Options.OpenBucket).
//
// If the store's profile does not show that it rejects expired creates and deletes, the error is
// [ErrStoreUnsafe]. If the store treats keys as paths, a new prefix with a backslash is refused with
// [ErrInvalid].
func (g *Guard) MakeExclusive(ctx context.Context, scope string, o ExclusiveOptions) (*ExclusiveScope, error) {
	if _, err := NewToken(o.Issuer, scope, max(o.Number, 1)); err != nil {
		return nil, err
	}
	h, owns, err := g.mayOwn(ctx, g.Home(), scope, o.Owns, false)
	if err != nil {
		return nil, err
	}
	if len(owns) == 0 {
		return nil, invalid("a scope needs a prefix to own")
	}
	var made *ExclusiveScope
	var contested, added []string
	f, err := h.update(ctx, nil, func(ctx context.Context) (*ExclusiveScope, error) { return h.convertible(ctx, o, owns) },
		func(f *ExclusiveScope, _ int) (bool, error) {
			if err := CheckLeft(f.Claim()); err != nil {
				return false, err
			}
			if f.Workers != o.workers {
				return false, otherKind(f)
			}
			if f.Issuer != o.Issuer {
				return false, h.admit(f, partialToken(o.Issuer, scope, o.Number, ""))
			}
			if err := cmp.Or(g.checkOwned(f), g.checkNewPrefixes(ctx, f, owns)); err != nil {
				return false, err
			}
			// Once the scope has had an owner, its existing prefixes conflict only with claimed scopes.
			more := slices.DeleteFunc(slices.Clone(owns), func(url string) bool { return !f.neverOwned() && slices.Contains(f.Owns, url) })
			if err := h.checkOverlaps(ctx, more, anyOverlap, true, o.counted(scope)); err != nil {
				return false, err
			}
			if err := g.checkGained(ctx, scope, g.unsampled(f, owns)); err != nil {
				return false, err
			}
			// Write the signs before the fence, so that a scope never exists without them.
			if !o.DryRun {
				if err := h.putSigns(ctx, slices.Concat(f.Owns, owns)); err != nil {
					return false, err
				}
			}
			// An earlier call may have added a prefix before it found the overlap with a claimed
			// scope. ErrDenied is ignored, because a writer needs no permission to read other fences.
			if len(contested) == 0 && len(more) < len(owns) {
				if err := h.checkOverlaps(ctx, owns, claimedOverlap, false, o.counted(scope)); err != nil && !errors.Is(err, ErrDenied) {
					return false, err
				}
			}
			fresh, err := f.own(owns)
			if len(fresh) > 0 && o.AfterLostFence {
				h.awaitLostPermits(f)
			}
			made = f
			contested = append(contested, more...)
			added = append(added, fresh...)
			carries := o.carried > max(f.Number, f.carried)
			if carries {
				f.carried = o.carried
			}
			return (len(fresh) > 0 || carries) && !o.DryRun, err
		})
	switch {
	case err != nil:
		return nil, err
	case o.DryRun:
		return made, nil
	}
	if err := h.checkOverlaps(ctx, contested, anyOverlap, true, o.counted(scope)); err != nil { // an overlapping scope was created meanwhile
		return nil, errors.Join(err, h.disown(ctx, f, added))
	}
	return f.clone(), nil
}

// checkOwned applies Options.CheckOwned to f.
func (g *Guard) checkOwned(f *ExclusiveScope) error {
	if g.options.CheckOwned == nil {
		return nil
	}
	return g.options.CheckOwned(f.Owns)
}

// otherKind refuses to create the scope of f for workers if it is a job's, and the reverse.
func otherKind(f *ExclusiveScope) *Refusal {
	if f.Workers {
		return RefuseOwner(f.title())
	}
	return RefuseWorkers(strings.Join(f.Owns, ", "))
}

// awaitLostPermits makes the next owner of f wait until every permit of a lost fence has expired.
func (h *holder) awaitLostPermits(f *ExclusiveScope) {
	who := "a scope that has lost its fence"
	if f.WaitsFor == beforeRebuild { // the next claim needs this mark
		who = beforeRebuild
	}
	f.former = nil // lost permits are unknown, so no release may shorten the wait
	f.floor = nil
	f.quietAfter(h.bounds.DeadAfter(h.newLimit().end().Add(h.g.lockWait())), who)
}

// unsampled returns the prefixes among urls that f gains, without those that [Guard.checkNew] has sampled.
func (g *Guard) unsampled(f *ExclusiveScope, urls []string) []string {
	isNew := f.etag == "" && f.neverOwned()
	return slices.DeleteFunc(slices.Clone(urls), func(url string) bool {
		return f.Covers(url) || (isNew && strings.HasPrefix(url, g.store.URL("")))
	})
}

// own adds prefixes to s, and returns those that it lacked.
func (s *ExclusiveScope) own(urls []string) (added []string, err error) {
	added = slices.DeleteFunc(slices.Clone(urls), func(url string) bool { return slices.Contains(s.Owns, url) })
	if s.Owns = slices.Compact(slices.Sorted(slices.Values(append(s.Owns, added...)))); len(s.Owns) > maxOwned {
		err = invalid("a scope may own at most %d prefixes: name a parent prefix that contains them", maxOwned)
	}
	return added, err
}

// disown removes prefixes that were just added to f, unless f's first claim would be refused anyway,
// or they are its only prefixes.
func (h *holder) disown(ctx context.Context, f *ExclusiveScope, added []string) error {
	_, err := h.update(ctx, f, h.read, func(f *ExclusiveScope, _ int) (bool, error) {
		before := len(f.Owns)
		f.Owns = slices.DeleteFunc(f.Owns, func(url string) bool { return slices.Contains(added, url) })
		return f.Number > 0 && 0 < len(f.Owns) && len(f.Owns) < before, nil
	})
	return err
}

// convertible reads the fence for MakeExclusive. If the fence is missing or that of an unconverted scope, it returns the
// fence that will replace it, without prefixes.
func (h *holder) convertible(ctx context.Context, o ExclusiveOptions, owns []string) (*ExclusiveScope, error) {
	obj, body, err := h.current(ctx)
	// A numbered scope always has a fence, so without one there is nothing to convert.
	unused := (o.Number == 0 && o.carried == 0) || o.Issuer.Numbered()
	if err == nil && obj.ETag == "" && unused {
		if traced := h.g.checkNew(ctx, h.scope, owns); traced != nil {
			if obj, body, err = h.current(ctx); err == nil && obj.ETag == "" { // unless another process has just created it
				err = traced
			}
		}
	}
	if err != nil {
		return nil, err
	}
	f := &ExclusiveScope{Scope: h.scope, Issuer: o.Issuer, Number: o.Number, Workers: o.workers, URL: h.url, Date: obj.Date, etag: obj.ETag}
	if obj.ETag != "" {
		claim, err := ParseRecord(obj.Metadata[RecordKey])
		if err != nil || claim.Scope != h.scope || IsExclusiveFence(obj.Metadata) {
			return h.accept(nil, obj, body)
		}
		if isSignpost(claim) && !unused {
			if err := h.g.checkSignpost(ctx, o.counted(h.scope)); err != nil {
				return nil, err
			}
			claim.Issuer = o.Issuer
			claim.Number = o.counted(h.scope).Number
		}
		f.Issuer = claim.Issuer
		f.Number = max(claim.Number, o.Number)
	}
	switch {
	case f.Number == 0, f.Number == leftNumber:
	case o.workers: // it admits nobody until its floor is set
		f.carried = f.Number
		f.Number = 0
	case obj.ETag == "" && unused:
		f.WaitsFor = beforeRebuild // so that the first claim checks for overlaps, as for a fence at 0
	default:
		f.quietAfter(obj.Date.Add(h.bounds.RequestLifetime()+h.g.lockWait()), beforeConversion)
	}
	return f, nil
}

var errOnlyHeadFinds = errors.New("HEAD finds it, but GET does not; check for a proxy that caches responses")

// current fetches the fence's object, or only the date if there is none.
func (h *holder) current(ctx context.Context) (Object, []byte, error) {
	c := call{g: h.at}
	obj, body, err := h.get(ctx)
	for first := true; errors.Is(err, ErrNotFound); first = false {
		if obj, err = c.head(ctx, h.key, HeadOptions{}); err != nil {
			break
		}
		if !first { // it may have just appeared, but only once
			if err := c.pause(ctx, errOnlyHeadFinds); err != nil {
				return obj, nil, fmt.Errorf("read the fence of scope %s: %w", h.scope, err)
			}
		}
		obj, body, err = h.get(ctx)
	}
	switch {
	case err != nil && !errors.Is(err, ErrNotFound):
		return obj, nil, err
	case obj.Date.IsZero():
		return obj, nil, h.undated()
	}
	h.noteDate(obj.Date)
	return obj, body, nil
}

// RebuildFence replaces the fence of tok's exclusive scope, whether it is missing, damaged, restored
// or wrongly dated. tok must be freshly issued, from a counter that is above every number in use. tok
// becomes the owner. The lost fence may have held permits, so no owner can write until the
// request-expiry wait is over, as after a crash.
//
// owns are the scope's prefixes, as in [ExclusiveOptions]. They are added to those of a fence
// that can still be read, and required otherwise ([ErrInvalid]). If such a fence has a number
// that is not below tok's, the error is [ErrStale]. Otherwise, if the fence or [Guard.Owners] shows that
// the scope was left, it is [ErrIssuerRefuses].
//
// A prefix that overlaps another claimed scope is refused with [ErrScopeMismatch]. If the overlap is
// found only after the fence is written, the fence stays, and refuses its owners until one of the two
// scopes is left. A rebuild with the highest possible number ends the scope, as [Guard.Leave] does,
// and is never refused because of an overlap.
func (g *Guard) RebuildFence(ctx context.Context, tok Token, owns []string) (*ExclusiveScope, error) {
	return g.rebuildFence(ctx, tok, owns, false)
}

// CheckRebuild returns the refusal that [Guard.RebuildFence] would return, and writes nothing. tok
// need not have been issued.
func (g *Guard) CheckRebuild(ctx context.Context, tok Token, owns []string) error {
	_, err := g.rebuildFence(ctx, tok, owns, true)
	return err
}

func (g *Guard) rebuildFence(ctx context.Context, tok Token, owns []string, dryRun bool) (*ExclusiveScope, error) {
	if tok.Home() == "" {
		return nil, invalid("only the token of an exclusive scope can rebuild its fence")
	}
	h, owns, err := g.mayOwn(ctx, tok.Home(), tok.Scope(), owns, tok.Number() == leftNumber)
	if err != nil {
		return nil, err
	}
	read := func(ctx context.Context) (*ExclusiveScope, error) {
		f, old, err := h.readAnyway(ctx)
		switch {
		case err != nil:
			return nil, err
		case f.Workers:
			return nil, RefuseOwner(f.title())
		case tok.Number() == leftNumber:
			return f, nil
		}
		return f, CheckLeft(old)
	}
	// contested returns the prefixes that must not overlap another scope.
	contested := func(f *ExclusiveScope) []string {
		if tok.Number() == leftNumber {
			return nil
		}
		return f.Owns
	}
	swapped := false
	f, err := h.update(ctx, nil, read, func(f *ExclusiveScope, _ int) (bool, error) {
		if f.Issuer == tok.Issuer() && f.Number >= tok.Number() {
			if swapped && f.Number == tok.Number() { // the response was lost
				return false, nil
			}
			return false, &Refusal{
				Reason: ErrStale, Key: h.key, URL: h.url, Claim: f.Claim(), Offered: recordOf(tok),
				Cures: []Cure{{Kind: CureReconcile, Scope: tok.Scope()}},
			}
		}
		if tok.Number() != leftNumber {
			if err := cmp.Or(CheckLeft(f.Claim()), g.checkNeverLeft(ctx, tok), g.checkOwned(f), g.checkNewPrefixes(ctx, f, owns)); err != nil {
				return false, err
			}
		}
		if _, err := f.own(owns); err != nil {
			return false, err
		}
		if len(f.Owns) == 0 {
			return false, invalid("the fence of scope %s no longer says which prefixes the scope owns: name them", tok.Scope())
		}
		if err := h.checkAlone(ctx, contested(f), claimedOverlap); err != nil || dryRun {
			return false, err
		}
		if err := h.putSigns(ctx, f.Owns); err != nil {
			return false, err
		}
		f.Issuer = tok.Issuer()
		swapped = true
		f.applyClaim(tok.Number(), h.bounds)
		h.awaitLostPermits(f)
		f.WaitsFor = beforeRebuild
		return true, nil
	})
	if err == nil && swapped { // an overlapping scope may have been claimed meanwhile
		err = h.checkAlone(ctx, contested(f), claimedOverlap)
	}
	if err != nil {
		return nil, err
	}
	return f.clone(), nil
}

// readAnyway reads a fence that may be missing, damaged or restored, and returns what can be trusted of it. old is
// the claim of an unconverted scope's fence that is in its place.
func (h *holder) readAnyway(ctx context.Context) (f *ExclusiveScope, old *Record, err error) {
	obj, body, err := h.current(ctx)
	if err != nil {
		return nil, nil, err
	}
	f, err = parseExclusive(h.scope, obj, body, h.bounds)
	switch {
	case errors.Is(err, errNewerFence):
		f, err = h.accept(nil, obj, body)
		return f, nil, err
	case f == nil:
		return &ExclusiveScope{Scope: h.scope, Date: obj.Date, etag: obj.ETag}, unconvertedClaim(obj, body), nil
	case err != nil: // the fence's dates can't be trusted
		f.Quiet = time.Time{}
		f.Permits = nil
		f.SharedUntil = time.Time{}
	}
	return f, nil, nil
}

// checkNeverLeft refuses tok if its scope's list of owners shows that the scope was left. A rebuild needs no
// permission to read that list, and the list may be damaged too.
func (g *Guard) checkNeverLeft(ctx context.Context, tok Token) error {
	owners, err := g.Owners(ctx, tok.Home(), tok.Scope())
	if errors.Is(err, ErrDenied) || errors.Is(err, ErrRejected) {
		return nil
	}
	if len(owners) == 0 {
		return err
	}
	return CheckLeft(&Record{Issuer: owners[0].Issuer, Scope: tok.Scope(), Number: owners[0].Number, Sequence: 1, State: Live})
}

// mayOwn checks the store and the prefixes for a scope under home, and returns the prefixes with
// trailing slashes. A scope that is leaving writes nowhere, so it may name a parent of its own prefix.
func (g *Guard) mayOwn(ctx context.Context, home, scope string, urls []string, leaving bool) (h *holder, owns []string, err error) {
	for _, url := range urls {
		url = strings.TrimSuffix(url, "/") + "/"
		_, rest, ok := strings.Cut(url, "://")
		bucket, prefix, _ := strings.Cut(rest, "/")
		switch {
		case !ok || bucket == "" || redact.URL(url) != url:
			return nil, nil, invalid("%q is not the URL of a prefix, such as s3://bucket/reports/", redact.URL(url))
		case IsOwn(prefix):
			return nil, nil, invalid("%s is under %s, which is reserved for s3fence: choose another prefix", url, OwnPrefix)
		case strings.Contains("/"+prefix, "//") || strings.Contains("/"+prefix, "/./") || strings.Contains("/"+prefix, "/../"):
			return nil, nil, invalid("%s has a part that is empty, . or .., so some stores take it for another prefix: leave that part out", url)
		case !leaving && strings.HasPrefix(scope, scopename.Reserved) && (scope != scopename.Of(url) || home != strings.TrimSuffix(url, prefix)):
			return nil, nil, invalid("scope %s is named after a URL, so it owns only that, with its fence at the top of the bucket: "+
				"to own %s under %s, choose a name", scope, url, home)
		case prefix != "":
			if err := CheckKey(prefix); err != nil {
				return nil, nil, fmt.Errorf("%s: %w", url, err)
			}
		}
		owns = append(owns, url)
	}
	if err = g.requireExclusiveProven(ctx); err == nil {
		h, err = g.holderOf(home, scope)
	}
	return h, owns, err
}

// ExclusiveScope reads the fence of the scope that has this home. A fence that is
// missing or damaged is refused. With an empty home it looks under the Guard's root, and returns nil
// if the scope has no fence there, or is unconverted. A claim that follows can reuse this read.
func (g *Guard) ExclusiveScope(ctx context.Context, home, scope string) (*ExclusiveScope, error) {
	if err := CheckScope(scope); err != nil {
		return nil, err
	}
	f, err := g.readExclusive(ctx, home, scope)
	if f == nil {
		return nil, err
	}
	return f.clone(), nil
}
