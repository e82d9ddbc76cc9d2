package engine

import (
	"time"

	"github.com/s3fence/s3fence/internal/base/rules"
)

// decideShared is the write rule of a shared scope. To [decide] it adds lost records, the time
// limit, the ledger and the scope fence.
func decideShared(proposed proposal, seen observation) verdict {
	rule := decide
	switch {
	case seen.expired != nil:
		rule = decideExpired
	case seen.lostRecord != nil:
		rule = decideLost
	}
	objectVerdict := decideInTime(proposed, seen, rule(proposed, seen))
	if !objectVerdict.wouldWrite() || seen.scopeFence == nil {
		return objectVerdict
	}
	// The scope fence refuses only writes that the object would accept. A write that was
	// applied before the scope was claimed stays applied.
	if reason := shutsOut(*seen.scopeFence, proposed.record); reason != "" {
		return verdict{action: refuse, reason: reason, held: objectVerdict.held, scopeFence: seen.scopeFence}
	}
	return objectVerdict
}

// decideLost is the rule for an object that was deleted, rolled back or overwritten without s3fence.
// Only an adoption passes, and only with a number above the lost one.
func decideLost(proposed proposal, seen observation) verdict {
	unfenced := seen.exists && seen.record == ""
	if repairs := proposed.recover || unfenced; !repairs || !proposed.takesUnfenced() {
		return verdict{action: refuse, reason: ErrFenceLost, held: seen.lostRecord}
	}
	// If there is no object, this write creates one.
	proposed.repeatableETag = proposed.repeatableETag && seen.exists
	held := *seen.lostRecord
	if seen.exists && proposed.adopts {
		held.State = Live // the current object is live, even if the lost one was a tombstone
	}
	if fencedVerdict := decideFenced(proposed, seen, held); fencedVerdict.action != replace {
		return fencedVerdict
	}
	if !seen.exists {
		return verdict{action: create, held: seen.lostRecord}
	}
	return verdict{action: replace, etag: seen.etag, held: seen.lostRecord}
}

// decideExpired is the rule for a write that adopts a key whose fence record is under a delete marker.
// It may create the key if it could have replaced the hidden object.
func decideExpired(proposed proposal, seen observation) verdict {
	proposed.createOnly = false // there is no live object
	proposed.evenAbsent = true  // the tombstone opens the key to writes that do not adopt
	hiddenVerdict := decideFenced(proposed, seen, *seen.lostRecord)
	if hiddenVerdict.action != replace {
		return hiddenVerdict
	}
	return verdict{action: create, held: hiddenVerdict.held, recreates: true}
}

// decideInTime adds the time-dependent parts to a verdict: the time limit within which the store must
// accept the request, the ETag form (one PUT or a one-part upload), and the key's new ledger.
func decideInTime(proposed proposal, seen observation, decision verdict) verdict {
	if proposed.bounds == nil {
		// The store may pass its test while this write is delayed, and other writers then rely on time
		// limits. So this write carries one already.
		if proposed.unprovenBounds != nil && decision.action == replace && !seen.date.IsZero() && !seen.uniqueETag {
			decision.optionalLimit = seen.timeLimit(*proposed.unprovenBounds)
		}
		return decision
	}
	// First the cases that need no earlier ledger, or lack the store's date.
	switch {
	case decision.action == create && seen.lostRecord == nil:
		decision.ledger = &ledger{}
		return decision
	case decision.action == create && !decision.recreates && !seen.date.IsZero():
		decision.ledger = &ledger{base: seen.date} // the key may have had any ETag
		return decision
	case !decision.followsObject():
		return decision
	case seen.date.IsZero() && !seen.uniqueETag:
		return verdict{action: refuse, reason: ErrStoreUnsafe, held: decision.held}
	case seen.date.IsZero() && proposed.repeatableETag:
		decision.action = wait // the object was not observed
		return decision
	case seen.date.IsZero():
		return decision
	}

	// Set the time limit, and add the replaced ETag to the ledger.
	replacedETag := ""
	if decision.action == replace && !seen.uniqueETag {
		replacedETag = seen.etag
		decision.timeLimit = seen.timeLimit(*proposed.bounds)
	}
	newLedger := seen.ledger(proposed.adopts).next(replacedETag, seen.date, *proposed.bounds)
	decision.ledger = &newLedger
	firstAdoption := proposed.intent == intentAdopt && decision.held == nil // it keeps the bytes, and gets another ETag
	if !proposed.repeatableETag || firstAdoption {
		return decision
	}
	if proposed.newBytes {
		if len(proposed.candidateETags) > 0 {
			decision.writes = proposed.candidateETags[0]
		}
		return decision
	}

	// Choose the first form whose ETag no earlier request can still match, or else wait for the earliest.
	// The current ETag already counts as replaced, so identical content takes the other form.
	relevant := newLedger.since(proposed.bytesSince)
	for i, etag := range proposed.candidateETags {
		possibleFrom := relevant.possible(etag, *proposed.bounds)
		if !seen.date.Before(possibleFrom) {
			decision.candidate = i
			decision.writes = etag
			return decision
		}
		if decision.until.IsZero() || possibleFrom.Before(decision.until) {
			decision.until = possibleFrom
		}
	}
	if proposed.accepted {
		decision.until = time.Time{}
		return decision
	}
	decision.action = wait
	return decision
}

// timeLimit returns the limit for a request that replaces the observed object.
func (obs observation) timeLimit(t rules.TimeBounds) Limit {
	return Limit{From: obs.date.Add(-limitLeadTime), For: limitLeadTime + t.T}
}

// ledger returns the object's ledger. If that is missing, damaged, from another write or restored
// without s3fence, the result says only that any ETag may have been replaced until the object or its
// delete marker appeared. noBypass means that no writer bypasses s3fence while the object is replaced, so
// its date can be trusted.
func (obs observation) ledger(noBypass bool) ledger {
	if r, err := ParseRecord(obs.record); err == nil && obs.lostRecord == nil {
		if obs.cachedLedger != nil {
			return *obs.cachedLedger
		}
		if l, err := parseLedger(obs.ledgerText, r); err == nil {
			return l.notAfter(obs.firstSeenAt)
		}
	}
	base := obs.firstSeenAt
	if e := obs.expired; e != nil && !e.by.IsZero() && e.by.Before(base) {
		base = e.by
	}
	// An upload's LastModified may be its start time, and an object written without s3fence may have
	// been replaced under the same ETag since.
	undisturbed := obs.record != "" || noBypass
	trusted := undisturbed && obs.lostRecord == nil && !isMultipart(obs.etag)
	if m := obs.object.LastModified; trusted && !m.IsZero() && m.Before(base) {
		base = m
	}
	return ledger{base: base}
}

// wouldWrite reports whether the object accepts the write, now or after a wait.
func (v verdict) wouldWrite() bool {
	return v.action == create || v.action == replace || v.action == wait
}
