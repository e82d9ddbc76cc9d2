package engine

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync/atomic"
	"time"

	"github.com/s3fence/s3fence/internal/base/pool"
	"github.com/s3fence/s3fence/internal/base/storefault"
)

// A holder is a permit holder: it sends a Guard's requests to the fence of one exclusive scope, and
// keeps the results in its [permit].
type holder struct {
	*permit
	g *Guard
	// at is the Guard of the bucket that has the fence at key.
	at              *Guard
	scope, key, url string
	refreshLock     gate
	// jitter, from 0.5 to 1.5, keeps holders that start together from accessing the fence in lockstep.
	jitter float64
	// belowObject is the refusal of a token that found a higher number in an object than in the fence.
	belowObject atomic.Pointer[Refusal]
}

// Home returns the URL of the Guard's root. It is the home of the exclusive scopes that the Guard
// creates: see [Token.Home].
func (g *Guard) Home() string {
	return strings.TrimSuffix(g.rootGuard.store.URL(RootKey(g.options.Root, "")), OwnPrefix)
}

// holderOf returns the holder for the scope whose fence is under home, the root that the scope's tokens name.
// A Guard that was given a root accepts only that one. Any other Guard accepts every root in its bucket.
func (g *Guard) holderOf(home, scope string) (*holder, error) {
	root, reached := strings.CutPrefix(home, g.rootGuard.store.URL(""))
	rooted := g.options.Root != "" || g.rootGuard != g
	otherRoot := rooted && home != g.Home()
	if !reached || otherRoot {
		return nil, &Refusal{
			Reason: ErrScopeMismatch, URL: g.Home(), Cures: []Cure{{Kind: CureScopeRoot, Scope: scope, Root: home}},
			Detail: fmt.Sprintf("that is not the root of scope %s, which keeps its fence under %s", scope, home),
		}
	}
	key := ScopeFenceKey(root, scope)
	if h, ok := g.holders.Load(key); ok {
		return h.(*holder), nil
	}
	id, err := g.NewWriteID()
	if err != nil {
		return nil, err
	}
	h, _ := g.holders.LoadOrStore(key, &holder{
		permit: &permit{id: id.String(), bounds: g.bounds, fenceLock: make(gate, 1), ownerChanged: make(chan struct{})},
		g:      g, at: g.rootGuard, scope: scope, key: key, url: g.rootGuard.store.URL(key),
		refreshLock: make(gate, 1), jitter: 0.5 + float64(id[len(id)-1])/256,
	})
	return h.(*holder), nil
}

// get fetches the fence's object. A missing one is ErrNotFound.
func (h *holder) get(ctx context.Context) (obj Object, body []byte, err error) {
	c := call{g: h.at}
	for {
		var r io.ReadCloser
		obj, r, err = h.at.store.Get(ctx, h.key, ReadOptions{})
		if err == nil {
			body, err = io.ReadAll(io.LimitReader(r, maxFence))
			_ = r.Close()
		}
		if err == nil || errors.Is(err, ErrNotFound) {
			return obj, body, err
		}
		if err := c.pause(ctx, err); err != nil {
			return obj, nil, fmt.Errorf("read the fence of scope %s: %w", h.scope, err)
		}
	}
}

// read reads a fence that must exist. A missing or damaged one is refused: it is never a fresh
// start, since it may have held permits.
func (h *holder) read(ctx context.Context) (*ExclusiveScope, error) {
	before := h.last()
	obj, body, err := h.get(ctx)
	err = retryNotFound(ctx, err, func() error {
		obj, body, err = h.get(ctx)
		return err
	})
	switch {
	case errors.Is(err, ErrNotFound):
		return nil, h.broken(ErrFenceLost, "is missing")
	case err != nil:
		return nil, err
	}
	return h.accept(before, obj, body)
}

// fenceMaxAge is how often a writer reads the fence.
const fenceMaxAge = time.Second

// refreshTimeout bounds a read of the fence on which safety does not depend.
const refreshTimeout = 5 * time.Second

// refresh reads the fence, unless the last read is younger than fenceMaxAge. Concurrent calls share one
// read. Its only purpose is to notice a newer owner early, so a failure is just logged.
func (h *holder) refresh(ctx context.Context) {
	if h.age() < fenceMaxAge {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, refreshTimeout)
	defer cancel()
	unlock, err := h.refreshLock.lock(ctx)
	if err != nil {
		return
	}
	defer unlock()
	if h.age() < fenceMaxAge {
		return
	}
	if _, err := h.read(ctx); err != nil {
		h.g.log.DebugContext(ctx, "the fence could not be read", "scope", h.scope, "error", err)
	}
}

// accept validates and records the result of a GET of the fence. before is the fence that was known
// when the GET was sent.
func (h *holder) accept(before *ExclusiveScope, obj Object, body []byte) (*ExclusiveScope, error) {
	if obj.Date.IsZero() || obj.ETag == "" {
		return nil, h.undated()
	}
	f, err := parseExclusive(h.scope, obj, body, h.bounds)
	switch {
	case errors.Is(err, errNewerFence):
		r := h.broken(ErrCorruptRecord, err.Error())
		r.Cures = []Cure{NewerVersion}
		r.Cause = nil // the fence is not broken
		return nil, r
	case err != nil:
		r := h.broken(ErrCorruptRecord, err.Error())
		if f != nil {
			f.URL = h.url
			r.Cause = MisdatedFence{Fence: f}
		}
		return nil, r
	case before != nil && before.Issuer == f.Issuer && before.Number > f.Number && !f.inRepair():
		return nil, h.broken(ErrFenceLost, fmt.Sprintf("went back from %s to %s: an older one was restored", f.Issuer.Label(before.Number), f.Issuer.Label(f.Number)))
	}
	f.URL = h.url
	h.noteFence(f)
	return f, nil
}

// broken stops signing, and refuses a fence that only a rebuild repairs. how completes a sentence that
// begins with "the fence".
func (h *holder) broken(reason Reason, how string) *Refusal {
	h.stopSigning()
	return &Refusal{
		Reason: reason, Key: h.key, URL: h.url, Detail: "the fence of scope " + h.scope + " " + how,
		Cures: []Cure{{Kind: CureRebuildFence, Scope: h.scope, URL: h.url}}, Cause: ErrBrokenFence,
	}
}

func (h *holder) undated() *Refusal {
	return &Refusal{Reason: ErrStoreUnsafe, Key: h.key, URL: h.url, Detail: "its responses lack a Date or an ETag, which permits need"}
}

// maxRaces is how many races one change of the fence may lose before it fails.
const maxRaces = 50

// A change edits a copy of the fence, and reports whether to swap it in. It is called again, with a freshly
// read fence, after each swap that was not confirmed. lostRaces counts the swaps that others have won so far.
type change func(f *ExclusiveScope, lostRaces int) (swap bool, err error)

// A fenceReader supplies the fence that a change starts from.
type fenceReader func(context.Context) (*ExclusiveScope, error)

// The highest step of Options.Backoff that a change reaches after lost races. A release backs off less
// so that it wins: it makes room for other holders, and has a short timeout.
const (
	ordinaryBackoff = 5
	releaseBackoff  = 3
)

// update applies a change by compare-and-swap, and returns the fence as it then is. It starts from f,
// or from what read returns if f is nil. A swap without a final response is never assumed to have been
// applied: update reads the fence and calls edit again.
func (h *holder) update(ctx context.Context, f *ExclusiveScope, read fenceReader, edit change) (*ExclusiveScope, error) {
	return h.updateWithBackoff(ctx, f, read, ordinaryBackoff, edit)
}

func (h *holder) updateWithBackoff(ctx context.Context, f *ExclusiveScope, read fenceReader, maxStep int, edit change) (_ *ExclusiveScope, err error) {
	retries := call{g: h.at}
	lostRaces := 0
	var streak storefault.Streak
	for {
		if f == nil {
			if f, err = read(ctx); err != nil {
				return nil, err
			}
		}
		next := f.clone()
		swap, err := edit(next, lostRaces)
		if err != nil || !swap {
			return f, err
		}
		err = h.swap(ctx, next)
		if err == nil {
			return next, nil
		}
		missing := errors.Is(err, ErrNotFound)
		if (missing || errors.Is(err, ErrPreconditionFailed)) && streak.Answered(f.etag, missing) {
			return nil, &Refusal{
				Reason: ErrStoreUnsafe, Key: h.key, URL: h.url, Detail: storefault.RefusesDetail, Err: err,
				Cures: h.at.curesForRefusedCondition(h.key, f.etag, missing),
			}
		}
		if isLostRace(err) {
			lostRaces++
			err = h.backOff(ctx, err, lostRaces, maxStep)
		} else {
			err = retries.pause(ctx, err)
		}
		if err != nil {
			return nil, fmt.Errorf("change the fence of scope %s: %w", h.scope, err)
		}
		f = nil
	}
}

// isLostRace reports whether a swap failed because somebody else changed the fence, or was changing it.
func isLostRace(err error) bool {
	changed := classify(err) == moved && !errors.Is(err, ErrExpired)
	return changed || errors.Is(err, ErrConflict)
}

// backOff pauses after a swap has lost a race with the error cause. It returns nil to try again.
func (h *holder) backOff(ctx context.Context, cause error, lostRaces, maxStep int) error {
	if lostRaces >= maxRaces {
		return &gaveUp{lostRaces, cause}
	}
	if lostRaces == 1 { // the first loss only shows that the cached fence was out of date
		return nil
	}
	if err := pool.Sleep(ctx, h.g.options.Backoff(min(lostRaces, maxStep))); err != nil {
		return &gaveUp{lostRaces, err}
	}
	return nil
}

// swap stores f, on the condition that the fence has not changed since f was read. The request has a
// time limit, so a fence that was stored after that limit is known to be a copy.
func (h *holder) swap(ctx context.Context, f *ExclusiveScope) error {
	nonce, err := h.g.NewWriteID()
	if err != nil {
		return fmt.Errorf("%w: %w", ErrRejected, err)
	}
	ctx, cancel := context.WithTimeout(ctx, h.bounds.T)
	defer cancel()
	res, err := h.at.store.Put(ctx, h.key, f.request(h.newLimit(), nonce))
	h.g.log.DebugContext(ctx, "swap the fence", "url", h.url, "token", f.Number, "permits", len(f.Permits), "error", err)
	if err != nil {
		if classify(err) == unknown {
			h.locked(func() { h.unansweredSwap = f.etag })
		}
		return err
	}
	if res.Date.IsZero() || res.ETag == "" {
		return h.undated()
	}
	f.etag = res.ETag
	f.Date = res.Date
	f.URL = h.url
	h.noteFence(f)
	return nil
}

// readExclusive is [Guard.ExclusiveScope]. The result must not be changed.
func (g *Guard) readExclusive(ctx context.Context, home, scope string) (*ExclusiveScope, error) {
	h, err := g.holderOf(cmp.Or(home, g.Home()), scope)
	if err != nil {
		return nil, err
	}
	if home != "" || h.last() != nil {
		return h.read(ctx)
	}
	obj, body, err := h.get(ctx)
	switch {
	case errors.Is(err, ErrNotFound):
		return nil, nil
	case err != nil || !IsExclusiveFence(obj.Metadata):
		return nil, err
	}
	return h.accept(nil, obj, body)
}

// knownFence returns the fence of scope under the Guard's root as it was last read, or nil.
func (g *Guard) knownFence(scope string) *ExclusiveScope {
	if h, ok := g.holders.Load(ScopeFenceKey(g.options.Root, scope)); ok {
		return h.(*holder).last()
	}
	return nil
}

// errExclusive marks the refusal of a shared scope's token at an exclusive fence.
var errExclusive = errors.New("only a token of the exclusive scope can write in it")

func sharedToken(scope, key, url string) *Refusal {
	return &Refusal{
		Reason: ErrMalformedToken, Key: key, URL: url, Err: errExclusive,
		Detail: "scope " + scope + " is exclusive, and the token is that of a shared scope",
		Cures:  []Cure{{Kind: CureTakeToken, Scope: scope}},
	}
}

// A MisdatedFence is the [ErrBrokenFence] of a fence of which only the dates are wrong, as after a restore.
type MisdatedFence struct{ Fence *ExclusiveScope }

func (MisdatedFence) Error() string { return ErrBrokenFence.Error() }

// Unwrap returns [ErrBrokenFence].
func (MisdatedFence) Unwrap() error { return ErrBrokenFence }
