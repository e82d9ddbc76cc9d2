package engine

// An unconverted scope is a named scope that release 0.18.0 or an earlier one has created without prefixes. It has a
// counter without a home, and a fence in another format, or none. Nothing writes in it. The files whose names begin
// with legacy read what it has stored, and help to convert and to leave it.
//
// This file has its fence: an object whose fence record is the scope's highest claim.

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"

	"github.com/s3fence/s3fence/internal/base/scopename"
)

// Unconverted returns the refusal of a write in an unconverted scope, whose tokens have this issuer id.
func Unconverted(scope string, id IssuerID) *Refusal {
	r := &Refusal{Reason: ErrIssuerRefuses, URL: "scope " + scope, Cause: ErrUnconverted}
	if id.Numbered() {
		r.Detail = "it is numbered and owns no prefix; end its writers, run s3fence leave --scope " + scope +
			" PREFIX, and then s3fence init --numbered --scope PREFIX, and use that URL as the scope; see docs/convert.md"
		return r
	}
	r.Detail = "it owns no prefix yet; end its old writers, and then run: s3fence init --workers --scope " + scope +
		" PREFIX...; for run, serve or sync, pass --exclusive PREFIX instead of --workers; see docs/convert.md"
	return r
}

// ErrSignpost is part of the refusal of a signpost: a fence in the old format, which a conversion has written so that
// no old token can write in its bucket.
var ErrSignpost = errors.New("its fence is under another root")

func isSignpost(r Record) bool { return string(r.Issuer[:]) == scopename.Signpost }

// beforeConversion is the WaitsFor of the fence that a conversion to an exclusive scope writes. Stored fences have these words.
const beforeConversion = "its shared writers"

// A Counted is the counter of a named scope, with a number that it has reached.
type Counted struct {
	Scope  string
	Issuer IssuerID
	Number int64
}

// hasRival reports whether f, a fence under another root, is one that an attempt to convert or create the counter's scope has written,
// and that has not been used. Such a fence admits nobody unless the counter records its root, and the counter records only one.
func (c Counted) hasRival(f *ExclusiveScope) bool {
	switch {
	case f.Scope != c.Scope, f.Issuer != c.Issuer, f.Issuer.Numbered(), max(f.Number, f.carried) > c.Number:
		return false
	case f.Workers:
		return f.Number == 0 && !f.inRepair()
	}
	return f.WaitsFor == beforeConversion && len(f.entries()) == 0
}

// readUnconverted returns the claim in a scope's fence under the Guard's root, or nil if there is no fence. If the fence
// has the current format, the error is errExclusive.
func (g *Guard) readUnconverted(ctx context.Context, scope string) (*Record, error) {
	key := ScopeFenceKey(g.options.Root, scope)
	url := g.rootGuard.store.URL(key)
	refuse := func(reason Reason, err error, detail string) error {
		return &Refusal{Reason: reason, Key: key, URL: url, Err: err, Detail: detail, Cures: []Cure{undo}, Cause: ErrChangedFence}
	}

	obj, err := (&call{g: g.rootGuard}).head(ctx, key, HeadOptions{})
	switch {
	case errors.Is(err, ErrNotFound) && obj.DeleteMarker:
		return nil, refuse(ErrFenceLost, nil, "the fence of scope "+scope+" was deleted without s3fence")
	case errors.Is(err, ErrNotFound):
		return nil, nil
	case err != nil:
		return nil, fmt.Errorf("read the fence of scope %s: %w", scope, err)
	case IsExclusiveFence(obj.Metadata):
		return nil, sharedToken(scope, key, url)
	case obj.Metadata[RecordKey] == "":
		return nil, refuse(ErrUnfenced, nil, "the fence of scope "+scope+" was overwritten without s3fence")
	}

	r, err := ParseRecord(obj.Metadata[RecordKey])
	switch {
	case err != nil:
		return nil, refuse(ErrCorruptRecord, err, "the fence of scope "+scope+" was edited without s3fence")
	case r.Scope != scope:
		return nil, refuse(ErrCorruptRecord, nil, "it should be the fence of scope "+scope+" but belongs to scope "+r.Scope)
	case isSignpost(r):
		return nil, &Refusal{Reason: ErrMalformedToken, Key: key, URL: url, Err: ErrSignpost, Detail: "scope " + scope + " was converted"}
	}
	return &r, nil
}

// unconvertedClaim returns the record of an unconverted scope's intact fence, or nil for any other object. The metadata alone
// would not do, because that of a current fence has the number of a scope that was left.
func unconvertedClaim(obj Object, body []byte) *Record {
	r, err := ParseRecord(obj.Metadata[RecordKey])
	if err != nil || !bytes.Equal(body, recordJSON("s3fence_scope", r)) {
		return nil
	}
	return &r
}

// recordJSON returns the body of such a fence, or that of a tombstone.
func recordJSON(kind string, r Record) []byte {
	b, _ := json.Marshal(struct { // strings and numbers always marshal
		Scope    string `json:"scope"`
		Issuer   string `json:"issuer"`
		Token    int64  `json:"token"`
		Sequence int64  `json:"sequence"`
		WriteID  string `json:"write_id"`
	}{r.Scope, r.Issuer.String(), r.Number, r.Sequence, r.WriteID.String()})
	return append([]byte(`{"`+kind+`":1,`), append(b[1:], '\n')...)
}

var derivedScope = regexp.MustCompile(`^(.+)/(?:s3|group)-[0-9a-f]{32}$`)

// ParentScope returns the unconverted scope whose worker has derived this one from a source key or a message
// group, or "" if scope is not of that form. A derived scope has neither a counter nor a fence, and it ends with its parent.
func ParentScope(scope string) string {
	if m := derivedScope.FindStringSubmatch(scope); m != nil {
		return m[1]
	}
	return ""
}
