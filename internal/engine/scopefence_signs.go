package engine

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"
	"slices"
	"strings"

	"github.com/s3fence/s3fence/internal/base/scopename"
)

// Scopes under different roots find each other at the top level of the bucket in which they own a prefix.
// A scope whose fence is not there has a sign there for each such prefix. A sign never changes, and only
// says where the fence is: the fence decides what the scope owns, and whether it still does.

// A signpost is a sign: a JSON object, under .s3fence/ at a bucket's top level, that points to a fence under another root.
type signpost struct {
	Format int    `json:"s3fence_sign"`
	Scope  string `json:"scope"`
	Home   string `json:"home"`
	Prefix string `json:"prefix"`

	url string // of the sign itself
}

const (
	signFormat = 1
	// maxSign is more than a sign takes, even if JSON escapes every byte.
	maxSign = 64 << 10
)

func (s signpost) key() string {
	return RootKey("", scopename.SignFolder+scopename.Sign(s.Prefix, s.Home, s.Scope))
}

// errOutOfReach is the error for a bucket that is neither the Guard's nor its root's, without
// Options.OpenBucket.
var errOutOfReach = errors.New("this Guard can't open its bucket; set Options.OpenBucket")

// under returns a Guard for s3fence's own objects under the root at url.
func (g *Guard) under(ctx context.Context, url string) (_ *Guard, err error) {
	top := scopename.Top(url)
	store := g.store
	if store.URL("") != top {
		store = g.rootGuard.store
	}
	if open := g.options.OpenBucket; store.URL("") != top && open != nil {
		if store, err = open(ctx, top); err != nil {
			return nil, fmt.Errorf("open %s: %w", top, err)
		}
	}
	if store.URL("") != top {
		return nil, errOutOfReach
	}
	return New(store, &Options{
		Root: strings.TrimPrefix(url, top), Logger: g.options.Logger, MaxAttempts: g.options.MaxAttempts, Backoff: g.options.Backoff, Rand: g.options.Rand,
		FenceIndex: g.options.FenceIndex, Waiting: g.options.Waiting, NoWait: g.options.NoWait,
	}), nil
}

// home returns the URL of the holder's root.
func (h *holder) home() string { return h.at.store.URL(h.root()) }

// signs returns the signs that the holder's scope needs for these prefixes.
func (h *holder) signs(owns []string) (signs []signpost) {
	for _, url := range slices.Compact(slices.Sorted(slices.Values(owns))) {
		if scopename.Top(url) != h.home() {
			signs = append(signs, signpost{Format: signFormat, Scope: h.scope, Home: h.home(), Prefix: url})
		}
	}
	return signs
}

// lacksSign reports whether the sign for one of these prefixes is known to be missing.
func (h *holder) lacksSign(ctx context.Context, owns []string) bool {
	return slices.ContainsFunc(h.signs(owns), func(s signpost) bool {
		top, err := h.g.under(ctx, scopename.Top(s.Prefix))
		if err == nil {
			_, err = (&call{g: top}).head(ctx, s.key(), HeadOptions{})
		}
		return errors.Is(err, ErrNotFound)
	})
}

// putSigns writes the signs for these prefixes. Without its sign, a prefix could get a second owner.
func (h *holder) putSigns(ctx context.Context, owns []string) error {
	for _, s := range h.signs(owns) {
		top, err := h.g.under(ctx, scopename.Top(s.Prefix))
		if err == nil {
			err = top.putSign(ctx, s)
		}
		if err != nil && !errors.Is(err, ErrNoBucket) {
			return fmt.Errorf("write the sign %s, which keeps other scopes out of %s: %w", scopename.Top(s.Prefix)+s.key(), s.Prefix, err)
		}
	}
	return nil
}

// putSign creates s, unless it exists. g's root is the top level of the sign's bucket.
func (g *Guard) putSign(ctx context.Context, s signpost) error {
	body, _ := json.Marshal(s) // strings and a number
	err := g.Retry(ctx, func(ctx context.Context) error {
		_, err := g.store.Put(ctx, s.key(), PutRequest{Condition: IfAbsent(), Body: Bytes(append(body, '\n')), Headers: reservedHeaders})
		if errors.Is(err, ErrPreconditionFailed) {
			return nil
		}
		return err
	})
	if errors.Is(err, ErrDenied) {
		if _, missing := (&call{g: g}).head(ctx, s.key(), HeadOptions{}); missing == nil { // another role has written it
			return nil
		}
	}
	return err
}

// readSigns yields the signs for prefixes that overlap those at urls. g's root is the top level of
// their bucket. Other signs cost no request of their own. A damaged one is [ErrCorruptRecord], and
// only other errors end the iteration.
func (g *Guard) readSigns(ctx context.Context, urls []string) iter.Seq2[signpost, error] {
	return func(yield func(signpost, error) bool) {
		folder := RootKey("", scopename.SignFolder)
		for info, err := range g.Walk(ctx, folder, &WalkOptions{Own: true, Listed: true, NoMetadata: true}) {
			if err != nil {
				yield(signpost{}, fmt.Errorf("list the signs: %w", err))
				return
			}
			name := strings.TrimPrefix(info.Key, folder)
			if !slices.ContainsFunc(urls, func(url string) bool { return scopename.SignNear(name, url) }) {
				continue
			}
			s, err := g.readSign(ctx, info.Key)
			if ours, _ := overlap(urls, []string{s.Prefix}); errors.Is(err, ErrNotFound) || (err == nil && ours == "") {
				continue
			}
			if !yield(s, err) {
				return
			}
		}
	}
}

func (g *Guard) readSign(ctx context.Context, key string) (s signpost, err error) {
	s.url = g.store.URL(key)
	var body []byte
	err = g.Retry(ctx, func(ctx context.Context) error {
		_, r, err := g.store.Get(ctx, key, ReadOptions{})
		if err != nil {
			return err
		}
		defer r.Close()
		body, err = io.ReadAll(io.LimitReader(r, maxSign))
		return err
	})
	if err != nil {
		return s, fmt.Errorf("read %s: %w", s.url, err)
	}
	// The key contains hashes of the sign's fields, so it serves as a checksum.
	if json.Unmarshal(body, &s) != nil || s.key() != key {
		return s, &Refusal{
			Reason: ErrCorruptRecord, Key: key, URL: s.url,
			Detail: "this sign of a scope under another root is damaged; delete it, and repeat that scope's init",
		}
	}
	return s, nil
}
