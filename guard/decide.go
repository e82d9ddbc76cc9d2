package guard

import (
	"time"
)

// A proposal is a write as the write rule sees it.
type proposal struct {
	record Record
	intent intent
	// adopts lets a put or a delete replace an object that is not fenced.
	adopts bool
	// createOnly refuses to replace a live object, whatever its number.
	createOnly bool
	// evenAbsent lets a delete leave a tombstone where there is nothing to delete.
	evenAbsent bool
	// unordered lets the write replace any other write of its own number, whatever the sequence.
	unordered bool
	// repeatableETag is set if the same bytes would get the same ETag again.
	repeatableETag bool
	// accepted is set if the caller accepts a repeatable ETag.
	accepted bool
	// bounds is set if the store refuses requests that arrive after their limit.
	bounds *timeBounds
	// unprovenBounds is set if that has not been tested.
	unprovenBounds *timeBounds
	// forms are the ETags that the bytes can get, the preferred one first. Without
	// any, an ETag must be unique.
	forms []string
	// from is the counter whose objects an adoption may take over.
	from IssuerID
	// recover lets an adoption take an object that was deleted or rolled back without the guard.
	recover bool
}

// takesUnfenced reports whether an object that is not fenced may be replaced.
func (o proposal) takesUnfenced() bool { return o.intent == adopting || o.adopts }

// mayRepeat reports whether the ETag could come back with no known protection.
func (o proposal) mayRepeat() bool {
	timeLimited := o.bounds != nil && len(o.forms) > 0
	return o.repeatableETag && !o.accepted && !timeLimited
}

// needsObject reports whether the write has nothing to do where there is no object.
func (o proposal) needsObject() bool {
	leavesAbsent := o.intent == deleting && !o.evenAbsent
	return o.intent == adopting || leavesAbsent
}

// An intent determines what a write expects at the key. All intents follow the same rule.
type intent int

const (
	// putting expects no object, or an older fenced one.
	putting intent = iota
	// deleting expects an older, live, fenced object.
	deleting
	// adopting expects an unfenced object, or one written under another counter.
	adopting
)

// An observation is what was seen at the key.
type observation struct {
	exists bool
	etag   string
	// record is the text of the fence record, "" when there is none.
	record string
	// lostRecord is set if the object was deleted or rolled back without the guard. It is the
	// highest record that the key is known to have had.
	lostRecord *Record
	// differs is set if the object's bytes are known to differ from the proposal's.
	differs bool
	// scopeFence is the scope fence's record, if the scope is claimed.
	scopeFence *Record
	// object is the store's full answer, for a write that preserves the object.
	object Object
	// uniqueETag is set if no other write gets the ETag.
	uniqueETag bool
	// date is the store's date for this observation. firstSeenAt is the date when the call first
	// saw the object in its current state. Both are zero if there was no observation.
	date, firstSeenAt time.Time
	// ledgerText is the text of the ledger, "" when there is none.
	ledgerText string
	// cachedLedger overrides ledgerText if the Guard knows more than that text records.
	cachedLedger *ledger
}

type action int

const (
	refuse action = iota
	create
	replace
	alreadyApplied
	// missing: there is no object to act on.
	missing
	// alreadyFenced: the object to adopt is under the guard already.
	alreadyFenced
	// wait: the ETag must not come back yet.
	wait
)

// A verdict is what to do: refuse for a reason, write under a condition, or
// nothing, because there is nothing left to do.
type verdict struct {
	action        action
	reason        Reason  // for refuse
	etag          string  // the ETag that replace must match
	held          *Record // the object's record, if any
	scopeFence    *Record // the scope fence, if it caused the refusal
	timeLimit     Limit   // when the store must accept the request; zero for no limit
	optionalLimit Limit   // a limit that the store may not enforce; no rule relies on it
	form          int     // index of the proposal's form to write the bytes in
	writes        string  // the resulting ETag, if the rule depends on it
	ledger        *ledger // the ledger that the write carries, or nil
	// permitted: the request gets its limit from a permit, when it is sent.
	permitted bool
	// until is when the wait ends, by the store's clock.
	until time.Time
}

// wouldWrite reports whether the object accepts the write, now or after a wait.
func (v verdict) wouldWrite() bool {
	return v.action == create || v.action == replace || v.action == wait
}

// limited reports whether a rule relies on the request having a limit and a short life.
func (v verdict) limited() bool { return v.permitted || !v.timeLimit.IsZero() }

// decide is the write rule: given what was observed, what to do. No write of any kind is sent
// without its verdict.
func decide(o proposal, s observation) verdict {
	v := decideInTime(o, s, decideObject(o, s))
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

// shutsOut is the rule of the scope fence, in shared and exclusive scopes. It returns why the
// fence refuses a writer, or "" if the writer's number is that of the fence or a newer one.
func shutsOut(scopeFence, writer Record) Reason {
	switch {
	case scopeFence.Issuer != writer.Issuer:
		return ErrIssuerMismatch
	case scopeFence.Number > writer.Number:
		return ErrStale
	}
	return ""
}

func decideObject(o proposal, s observation) verdict {
	no := func(r Reason, held *Record) verdict { return verdict{action: refuse, reason: r, held: held} }
	// An unfenced object on top of a fenced version was written without the guard. Adopting it
	// always requires a number above that version's.
	unfenced := s.exists && s.record == ""
	repairs := o.recover || unfenced
	rescue := o.takesUnfenced() && repairs
	switch {
	case s.lostRecord != nil && !rescue:
		return no(ErrFenceLost, s.lostRecord)
	case s.lostRecord != nil:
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
	case !s.exists && o.needsObject():
		return verdict{action: missing}
	case !s.exists:
		return verdict{action: create}
	case s.record == "" && o.adopts && o.createOnly:
		return no(ErrExists, nil)
	case s.record == "" && o.adopts && o.mayRepeat():
		return no(ErrRepeatableETag, nil)
	case s.record == "" && o.takesUnfenced():
		return verdict{action: replace, etag: s.etag}
	case s.record == "":
		return no(ErrUnfenced, nil)
	}
	held, err := ParseRecord(s.record)
	if err != nil {
		return no(ErrCorruptRecord, nil)
	}
	return decideFenced(o, s, held)
}

// decideFenced compares the proposal with a record of the key.
func decideFenced(o proposal, s observation, held Record) verdict {
	no := func(r Reason) verdict { return verdict{action: refuse, reason: r, held: &held} }
	order := o.record.Fence().Compare(held.Fence())
	foreign := held.Scope != o.record.Scope || held.Issuer != o.record.Issuer
	switch {
	case foreign && o.intent == adopting && held.Issuer == o.from:
		order = +1 // numbers from two counters can't be compared; the caller vouches for the order
	case held.Scope != o.record.Scope:
		return no(ErrScopeMismatch)
	case held.Issuer != o.record.Issuer:
		return no(ErrIssuerMismatch)
	}
	switch {
	case order == 0 && held.WriteID == o.record.WriteID && held.State == o.record.State && !s.differs:
		return verdict{action: alreadyApplied, held: &held}
	case o.intent == adopting && !foreign && s.lostRecord == nil:
		return verdict{action: alreadyFenced, held: &held}
	case o.unordered && held.Number == o.record.Number && o.createOnly && held.State == Live:
		return no(ErrExists)
	case o.unordered && held.Number == o.record.Number:
	case order < 0:
		return no(ErrStale)
	case order == 0:
		return no(ErrReplayed)
	case o.intent == deleting && held.State == Deleted && !o.evenAbsent:
		return verdict{action: missing, held: &held}
	case o.createOnly && held.State == Live:
		return no(ErrExists)
	case o.mayRepeat():
		return no(ErrRepeatableETag)
	}
	return verdict{action: replace, etag: s.etag, held: &held}
}

// decideInTime adds the time-dependent parts to a verdict: the limit within which the store
// must accept the request, the form of the bytes, and the key's new ledger.
func decideInTime(o proposal, s observation, v verdict) verdict {
	if o.bounds == nil {
		// The store may be proven while this write is delayed, and other writers then rely on
		// limits. So this write carries a limit already.
		if o.unprovenBounds != nil && v.action == replace && !s.date.IsZero() && !s.uniqueETag {
			v.optionalLimit = s.timeLimit(*o.unprovenBounds)
		}
		return v
	}
	switch {
	case v.action == create && s.lostRecord == nil:
		v.ledger = &ledger{}
		return v
	case v.action == create && !s.date.IsZero():
		v.ledger = &ledger{base: s.date} // it may have had any ETag
		return v
	case v.action != replace:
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
	if !s.uniqueETag {
		replaced = s.etag
		v.timeLimit = s.timeLimit(*o.bounds)
	}
	after := s.ledger(o.adopts).next(replaced, s.date, *o.bounds)
	v.ledger = &after
	firstAdoption := o.intent == adopting && v.held == nil // it keeps the bytes, and gets another ETag
	if !o.repeatableETag || firstAdoption {
		return v
	}
	// The current ETag already counts as replaced, so the same bytes take the other form.
	for i, etag := range o.forms {
		from := after.possible(etag, *o.bounds)
		if !s.date.Before(from) {
			v.form, v.writes = i, etag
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

// limitLeadTime is how long before the store's date a limit begins: the clocks of its nodes
// do not agree to the second.
const limitLeadTime = 5 * time.Second

// timeLimit returns the limit for a request that replaces the observed object.
func (s observation) timeLimit(t timeBounds) Limit {
	return Limit{From: s.date.Add(-limitLeadTime), For: limitLeadTime + t.T}
}

// ledger returns the object's ledger. If that is missing, damaged, from another write or
// restored without the guard, the result says only that any ETag may have been replaced until
// the object appeared. quiet means that no writer bypasses the guard while the object is
// replaced, so its date can be trusted.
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
	// An upload's LastModified may be its start time, and an object written without the guard
	// may have been replaced under the same ETag since.
	undisturbed := s.record != "" || quiet
	trusted := undisturbed && s.lostRecord == nil && !isMultipart(s.etag)
	if m := s.object.LastModified; trusted && !m.IsZero() && m.Before(base) {
		base = m
	}
	return ledger{base: base}
}

// outcome returns the outcome of the write that v asks for, unless its spec has its own.
func (v verdict) outcome(own Outcome) Outcome {
	switch {
	case own != "":
		return own
	case v.action == replace:
		return Replaced
	}
	return Created
}
