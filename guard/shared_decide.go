package guard

import (
	"time"

	"github.com/s3fence/s3fence/internal/base/rules"
)

// decideShared is the write rule of a shared scope. To [decide] it adds lost records, the time
// limit, the ledger and the scope fence.
func decideShared(o proposal, s observation) verdict {
	rule := decide
	switch {
	case s.expired != nil:
		rule = decideExpired
	case s.lostRecord != nil:
		rule = decideLost
	}
	v := decideInTime(o, s, rule(o, s))
	if !v.wouldWrite() || s.scopeFence == nil {
		return v
	}
	// The scope fence refuses only writes that the object would accept. A write that was
	// applied before the scope was claimed stays applied.
	if reason := shutsOut(*s.scopeFence, o.record); reason != "" {
		return verdict{action: refuse, reason: reason, held: v.held, scopeFence: s.scopeFence}
	}
	return v
}

// decideLost is the rule for an object that was deleted, rolled back or overwritten without s3fence.
// Only an adoption passes, and only with a number above the lost one.
func decideLost(o proposal, s observation) verdict {
	unfenced := s.exists && s.record == ""
	if repairs := o.recover || unfenced; !repairs || !o.takesUnfenced() {
		return verdict{action: refuse, reason: ErrFenceLost, held: s.lostRecord}
	}
	// If there is no object, this write creates one.
	o.repeatableETag = o.repeatableETag && s.exists
	held := *s.lostRecord
	if s.exists && o.adopts {
		held.State = Live // the current object is live, even if the lost one was a tombstone
	}
	if v := decideFenced(o, s, held); v.action != replace {
		return v
	}
	if !s.exists {
		return verdict{action: create, held: s.lostRecord}
	}
	return verdict{action: replace, etag: s.etag, held: s.lostRecord}
}

// decideExpired is the rule for a write that adopts a key whose fence record is under a delete marker.
// It may create the key if it could have replaced the hidden object.
func decideExpired(o proposal, s observation) verdict {
	o.createOnly = false // there is no live object
	o.evenAbsent = true  // the tombstone opens the key to writes that do not adopt
	v := decideFenced(o, s, *s.lostRecord)
	if v.action != replace {
		return v
	}
	return verdict{action: create, held: v.held, recreates: true}
}

// decideInTime adds the time-dependent parts to a verdict: the time limit within which the store must
// accept the request, the ETag form (one PUT or a one-part upload), and the key's new ledger.
func decideInTime(o proposal, s observation, v verdict) verdict {
	if o.bounds == nil {
		// The store may pass its test while this write is delayed, and other writers then rely on time
		// limits. So this write carries one already.
		if o.unprovenBounds != nil && v.action == replace && !s.date.IsZero() && !s.uniqueETag {
			v.optionalLimit = s.timeLimit(*o.unprovenBounds)
		}
		return v
	}
	switch {
	case v.action == create && s.lostRecord == nil:
		v.ledger = &ledger{}
		return v
	case v.action == create && !v.recreates && !s.date.IsZero():
		v.ledger = &ledger{base: s.date} // the key may have had any ETag
		return v
	case !v.followsObject():
		return v
	case s.date.IsZero() && !s.uniqueETag:
		return verdict{action: refuse, reason: ErrStoreUnsafe, held: v.held}
	case s.date.IsZero() && o.repeatableETag:
		v.action = wait // the object was not observed
		return v
	case s.date.IsZero():
		return v
	}
	replaced := ""
	if v.action == replace && !s.uniqueETag {
		replaced = s.etag
		v.timeLimit = s.timeLimit(*o.bounds)
	}
	after := s.ledger(o.adopts).next(replaced, s.date, *o.bounds)
	v.ledger = &after
	firstAdoption := o.intent == adopting && v.held == nil // it keeps the bytes, and gets another ETag
	if !o.repeatableETag || firstAdoption {
		return v
	}
	if o.newBytes {
		if len(o.forms) > 0 {
			v.writes = o.forms[0]
		}
		return v
	}
	// The current ETag already counts as replaced, so identical content takes the other form.
	relevant := after.since(o.bytesSince)
	for i, etag := range o.forms {
		from := relevant.possible(etag, *o.bounds)
		if !s.date.Before(from) {
			v.form = i
			v.writes = etag
			return v
		}
		if v.until.IsZero() || from.Before(v.until) {
			v.until = from
		}
	}
	if o.accepted {
		v.until = time.Time{}
		return v
	}
	v.action = wait
	return v
}

// timeLimit returns the limit for a request that replaces the observed object.
func (s observation) timeLimit(t rules.TimeBounds) Limit {
	return Limit{From: s.date.Add(-limitLeadTime), For: limitLeadTime + t.T}
}

// ledger returns the object's ledger. If that is missing, damaged, from another write or restored
// without s3fence, the result says only that any ETag may have been replaced until the object or its
// delete marker appeared. quiet means that no writer bypasses s3fence while the object is replaced, so
// its date can be trusted.
func (s observation) ledger(quiet bool) ledger {
	if r, err := ParseRecord(s.record); err == nil && s.lostRecord == nil {
		if s.cachedLedger != nil {
			return *s.cachedLedger
		}
		if l, err := parseLedger(s.ledgerText, r); err == nil {
			return l.notAfter(s.firstSeenAt)
		}
	}
	base := s.firstSeenAt
	if e := s.expired; e != nil && !e.by.IsZero() && e.by.Before(base) {
		base = e.by
	}
	// An upload's LastModified may be its start time, and an object written without s3fence may have
	// been replaced under the same ETag since.
	undisturbed := s.record != "" || quiet
	trusted := undisturbed && s.lostRecord == nil && !isMultipart(s.etag)
	if m := s.object.LastModified; trusted && !m.IsZero() && m.Before(base) {
		base = m
	}
	return ledger{base: base}
}

// wouldWrite reports whether the object accepts the write, now or after a wait.
func (v verdict) wouldWrite() bool {
	return v.action == create || v.action == replace || v.action == wait
}
