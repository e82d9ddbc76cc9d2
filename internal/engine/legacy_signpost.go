package engine

// A conversion puts a signpost wherever its scope may have another fence. That is a fence in the old format which refuses every token,
// and names the root of the real fence. Its number is the claim of the fence that it has replaced, or else 1.
//
// Concurrent conversions may choose different roots. Each writes its fence, and the one whose root the counter records wins. The other
// fences are rivals: see [Counted.hasRival]. They are then replaced with signposts.

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"slices"

	"github.com/s3fence/s3fence/internal/base/scopename"
)

// PutSignpost replaces the old fence at the top level of the Guard's bucket with a signpost to home. It fails if the fence has a claim
// above the number of c.
func (g *Guard) PutSignpost(ctx context.Context, c Counted, home string) error {
	key := ScopeFenceKey("", c.Scope)
	err := g.Retry(ctx, func(ctx context.Context) error {
		info, err := g.Stat(ctx, key)
		switch {
		case errors.Is(err, ErrNotFound):
			return g.writeSignpost(ctx, key, IfAbsent(), c.Scope, home, 0)
		case err != nil || info.Record == nil || info.Record.Issuer != c.Issuer || IsLeft(info.Record):
			return err // if err is nil, the existing fence already refuses these tokens
		case info.Record.Number > c.Number:
			return invalid("it was claimed meanwhile: end the old writers, and repeat this")
		}
		return g.writeSignpost(ctx, key, IfMatch(info.ETag), c.Scope, home, info.Record.Number)
	})
	if err != nil {
		return fmt.Errorf("stop the old tokens of scope %s at %s: %w", c.Scope, g.store.URL(key), err)
	}
	return nil
}

// writeSignpost sends one request.
func (g *Guard) writeSignpost(ctx context.Context, key string, cond Condition, scope, home string, claim int64) error {
	nonce, err := g.NewWriteID()
	if err != nil {
		return noRetry(err)
	}
	r := Record{Issuer: IssuerID([]byte(scopename.Signpost)), Scope: scope, Number: max(claim, 1), Sequence: 1, WriteID: nonce, State: Live}
	body, _ := json.Marshal(map[string]any{"s3fence_scope": 1, "scope": scope, "home": home, "write_id": nonce.String()}) // these values always marshal
	req := PutRequest{Condition: cond, Body: Bytes(append(body, '\n')), Headers: reservedHeaders}
	req.Headers.Metadata = map[string]string{RecordKey: r.String()}
	_, err = g.store.Put(ctx, key, req)
	return err
}

// HasSignpost reports whether scope is known to have a signpost under the Guard's root.
func (g *Guard) HasSignpost(ctx context.Context, scope string) bool {
	if _, ofURL := scopename.Bucket(scope); ofURL {
		return false
	}
	_, err := g.readUnconverted(ctx, scope)
	return errors.Is(err, ErrSignpost)
}

// A rootFence is what a scope has under one root: a fence in the current format, a signpost, or neither.
type rootFence struct {
	// at is the Guard of that root.
	at    *Guard
	fence *ExclusiveScope
	// claim and leadsTo are the number and the root in a signpost.
	claim   int64
	leadsTo string
}

// followSignposts yields what scope has under each of the roots, and under those to which signposts lead. An error concerns one root.
func (g *Guard) followSignposts(ctx context.Context, scope string, homes ...string) iter.Seq2[rootFence, error] {
	return func(yield func(rootFence, error) bool) {
		homes := slices.Compact(slices.Sorted(slices.Values(homes)))
		for i := 0; i < len(homes); i++ {
			found, err := g.readRootFence(ctx, scope, homes[i])
			if !yield(found, err) {
				return
			}
			if found.leadsTo != "" && !slices.Contains(homes, found.leadsTo) {
				homes = append(homes, found.leadsTo)
			}
		}
	}
}

func (g *Guard) readRootFence(ctx context.Context, scope, home string) (found rootFence, err error) {
	if found.at, err = g.under(ctx, home); err != nil {
		return found, err
	}
	h, err := found.at.holderOf(home, scope)
	if err != nil {
		return found, err
	}
	obj, body, err := h.get(ctx)
	switch {
	case errors.Is(err, ErrNotFound):
		return found, nil
	case err != nil:
		return found, err
	case IsExclusiveFence(obj.Metadata):
		found.fence, err = h.accept(nil, obj, body)
		return found, err
	}
	var to struct {
		Home string `json:"home"`
	}
	if r, err := ParseRecord(obj.Metadata[RecordKey]); err == nil && isSignpost(r) && json.Unmarshal(body, &to) == nil {
		found.claim = r.Number
		found.leadsTo = to.Home
	}
	return found, nil
}

// checkSignpost refuses to replace the signpost under the Guard's root with a fence, unless it leads only to rivals. It is then the work of
// a conversion that has not finished.
func (g *Guard) checkSignpost(ctx context.Context, c Counted) error {
	for found, err := range g.followSignposts(ctx, c.Scope, g.Home()) {
		if err != nil {
			return fmt.Errorf("follow the signpost of scope %s: %w", c.Scope, err)
		}
		if f := found.fence; f != nil && f.Home() != g.Home() && !c.hasRival(f) {
			return &Refusal{
				Reason: ErrScopeMismatch, URL: g.Home(), Cures: []Cure{{Kind: CureScopeRoot, Scope: c.Scope, Root: f.Home()}},
				Detail: "that is not the root of scope " + c.Scope + ", which keeps its fence under " + f.Home(),
			}
		}
	}
	return nil
}

// nearbyFences returns what scope has under the Guard's root, and under the roots that the buckets of the prefixes owns lead to. It skips
// what is damaged or out of reach, which the check for overlaps reports if it matters.
func (g *Guard) nearbyFences(ctx context.Context, scope string, owns []string) (all []rootFence, err error) {
	matters := func(err error) bool { return err != nil && ReasonOf(err) == "" && !unreachable(err) }
	var tops []string
	for _, url := range owns {
		tops = append(tops, scopename.Top(url+"/"))
	}
	homes := append([]string{g.Home()}, tops...)
	for _, home := range slices.Compact(slices.Sorted(slices.Values(tops))) {
		top, err := g.under(ctx, home)
		if matters(err) {
			return nil, err
		} else if err != nil {
			continue
		}
		for sign, err := range top.readSigns(ctx, owns) {
			if matters(err) {
				return nil, err
			}
			if err == nil && sign.Scope == scope {
				homes = append(homes, sign.Home)
			}
		}
	}
	for found, err := range g.followSignposts(ctx, scope, homes...) {
		if matters(err) {
			return nil, err
		}
		all = append(all, found)
	}
	return all, nil
}

// RivalClaim returns the highest claim that other conversions have taken over from the scope's old fences near the prefixes owns, or 0.
func (g *Guard) RivalClaim(ctx context.Context, c Counted, owns []string) (claim int64, err error) {
	nearby, err := g.nearbyFences(ctx, c.Scope, owns)
	for _, found := range nearby {
		switch f := found.fence; {
		case f != nil && f.Home() != g.Home() && c.hasRival(f):
			claim = max(claim, f.Number, f.carried)
		case 1 < found.claim && found.claim <= c.Number:
			claim = max(claim, found.claim)
		}
	}
	return claim, err
}

// RetireRivals replaces the scope's rivals near the prefixes owns with signposts. home is the root that the counter has recorded.
func (g *Guard) RetireRivals(ctx context.Context, c Counted, home string, owns []string) error {
	return g.Retry(ctx, func(ctx context.Context) error {
		nearby, err := g.nearbyFences(ctx, c.Scope, owns)
		for _, found := range nearby {
			f := found.fence
			if f == nil || f.Home() == home || !c.hasRival(f) {
				continue
			}
			key := ScopeFenceKey(found.at.options.Root, c.Scope)
			if err := found.at.writeSignpost(ctx, key, IfMatch(f.etag), c.Scope, home, f.carried); err != nil {
				return fmt.Errorf("replace %s, which another attempt to create or convert scope %s has left: %w", f.URL, c.Scope, err)
			}
		}
		return err
	})
}
