package engine

import (
	"context"
	"maps"
	"slices"
)

// SaveProfile writes p to <root>/.s3fence/profile.json, a guarded object like any other, with a token
// of [ProfileScope]. It needs no passing profile, and no settings for unique ETags: its bytes carry
// its write id, so its ETag can't recur. Errors are those of [Guard.Put], and of reading the existing
// profile. An expired profile is created again, even over a delete marker.
//
// The replaced profile becomes p.Previous. If both have the same verdict, its Previous is kept
// instead. Its endpoints are kept in p.AlsoEndpoints if p's findings also held there: a load
// balancer and a node are two names for one store.
//
// If p does not say whether the store is time-limited, it inherits that finding and its date from the
// replaced profile, provided that profile comes from the same version of the store test and p.Endpoint
// is one of its endpoints. The same goes for LimitedWrites.
//
// The result of a store test inherits nothing from an assumed profile (see [Profile.Proven]).
func (g *Guard) SaveProfile(ctx context.Context, tok Token, root string, p Profile) (Result, error) {
	p.Limits = slices.Sorted(slices.Values(p.Limits))
	p.ETagKinds = maps.Clone(p.ETagKinds)
	return g.write(ctx, tok, RootKey(root, profileName), saveProfileSpec(p), Body{}, PutOptions{Headers: reservedHeaders})
}

// saveProfileSpec describes the write of p with its write id and the fields inherited from the
// replaced profile.
func saveProfileSpec(p Profile) writeSpec {
	edit := func(ctx context.Context, e *Editing) ([]byte, error) {
		q := p
		q.WriteID = e.Record.WriteID
		q.Previous = nil
		if e.Replaces != nil {
			text, err := replacedProfile(ctx, e)
			if err != nil {
				return nil, err
			}
			q = q.keeping(text)
		}
		return q.MarshalText()
	}
	return writeSpec{op: OpPut, verb: "save the store's profile at", sender: &editSender{edit: edit}, uniqueBytes: true, reserved: true, mayExpire: true}
}

// replacedProfile returns the text of the profile that is replaced.
func replacedProfile(ctx context.Context, e *Editing) ([]byte, error) {
	_, r, err := e.Open(ctx)
	if err != nil {
		return nil, err
	}
	text, err := readProfileText(r)
	if err != nil {
		return nil, notSentYet("read the existing profile", err)
	}
	return text, nil
}

// keeping returns p with the fields that it inherits from the replaced profile in text. It
// inherits nothing if text is not a profile or describes another bucket. Nor does it inherit
// assumptions, which p's date would make look like findings.
func (p Profile) keeping(text []byte) Profile {
	was, err := ParseProfile(text)
	if err != nil || was.Bucket != p.Bucket || (was.Proven.IsZero() && !p.Proven.IsZero()) {
		return p
	}
	p = p.limitedAs(was).alsoAt(was)
	if !p.at(was.Endpoint) {
		return p
	}
	p.Previous = was.Previous
	if was.Pass != p.Pass {
		was.Previous = nil
		p.Previous = &was
	}
	return p
}

// limitedAs returns p with old's time-limited findings if p has none: a quick run must not discard
// what a full one has found. Another endpoint may be a proxy that holds requests for longer, so what
// was not tested there is not kept.
func (p Profile) limitedAs(old Profile) Profile {
	if p.Probe != old.Probe || !old.at(p.Endpoint) {
		return p
	}
	if !p.LimitedWrites && len(p.LimitedWritesFailed) == 0 {
		p.LimitedWrites = old.LimitedWrites
		p.LimitedWritesFailed = old.LimitedWritesFailed
	}
	if p.limitsTested() || !old.limitsTested() {
		return p
	}
	p.TimeLimited = old.TimeLimited
	p.TimeLimitedFailed = old.TimeLimitedFailed
	p.TimeLimitedProven = old.TimeLimitedProven
	if p.TimeLimitedProven.IsZero() {
		p.TimeLimitedProven = old.Proven
	}
	return p
}
