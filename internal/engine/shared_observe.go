package engine

import "context"

// assume starts from the caller's HEAD result, from the remembered last write, or from the caller's
// hint that there is no object.
func (w *sharedWrite) assume(ctx context.Context) (observation, error) {
	if r := w.callersReading(ctx); r != nil { // the write is like one that was paused after that HEAD
		s, err := w.addPast(ctx, w.found(r.object), r.before)
		if err != nil || w.wouldReplace(ctx, s) {
			return s, err
		}
	}
	observesAnyway := w.bounds() != nil && w.sender.plannedFactors(w.write, observation{}).randomParts
	needsMetadata := w.spec.wants.intent == intentAdopt || w.opts.doubtsMD5()
	last := w.g.recall(ctx, w.key)
	if !needsMetadata && !w.opts.DryRun && !observesAnyway {
		if last.ETag != "" && w.hookCanJudge(last) && w.wouldReplace(ctx, last.observation()) {
			return last.observation(), nil
		}
	}
	if olderThan(w.res.Record, last.Record) { // a create would pass if that newer write has been deleted
		return w.observe(ctx)
	}
	if w.opts.ExpectAbsent && w.opts.IfETag == "" && !w.opts.DryRun && w.hookAllows(nil) { // these need the real object
		// A second write of stamped bytes needs a date from before the first.
		if _, stamped, _ := findStamp(ctx, w.opts.Stamp, w.body); stamped {
			return w.observe(ctx)
		}
		// In a versioned bucket, a delete marker may hide a fenced version, which a create
		// would bypass.
		s, err := w.g.bucketSettings(ctx, &w.call)
		if err != nil || s.Versioning == VersioningOff {
			return observation{}, err
		}
	}
	return w.observe(ctx)
}

// wouldReplace reports whether s leads to a request that the store rejects if s is out of date. An old
// observation may be used for nothing else.
func (w *sharedWrite) wouldReplace(ctx context.Context, s observation) bool {
	_, v, err := w.propose(ctx, s)
	return err == nil && v.action == replace && w.hookAllows(s.object.Metadata)
}

// callersReading returns the HEAD result in [PutOptions.Read], if it is recent, and of the object that the
// write wants to replace. Where ETags may recur, only a fresh HEAD notices a newer write of identical content.
func (w *sharedWrite) callersReading(ctx context.Context) *reading {
	if w.opts.Read == nil || w.opts.DryRun || w.acceptsRepeatableETag() {
		return nil
	}
	r := w.opts.Read.reading.await(ctx)
	if r == nil || r.by != w.g || r.key != w.key || !sameETag(r.object.ETag, w.opts.IfETag) || age(r.at) > readingMaxAge {
		return nil
	}
	return r
}

func (w *sharedWrite) observe(ctx context.Context) (observation, error) {
	before := w.g.recall(ctx, w.key) // recall first: a memory newer than the observation proves nothing
	seen, err := w.observeWithHead(ctx)
	if err != nil {
		return seen, err
	}
	return w.addPast(ctx, seen, before)
}

// addPast adds the key's history, from the Memory, the ledger and the versions, to the result of a HEAD.
func (w *sharedWrite) addPast(ctx context.Context, seen observation, before Remembered) (_ observation, err error) {
	if w.hookMayForget() && w.isNotAbove(before.Record) && w.opts.Hook.Forgets(before.Record) {
		before = Remembered{}
	}
	wants := w.spec.wants
	marked := seen.object.DeleteMarker
	if marked && wants.adopts {
		err = w.observeExpired(ctx, &seen, before.Record)
	}
	if err != nil {
		return seen, err
	}
	w.addLedger(&seen, before)
	var h keyHistory
	switch {
	case marked && wants.adopts:
	case marked:
		h, err = w.underMarker(ctx)
		seen.lostRecord = h.highest
		seen.object = h.newest
	case !seen.exists:
		if w.isNotAbove(before.Record) {
			seen.lostRecord = &before.Record // the object is gone, but the Memory still has its number
		}
	case w.spec.claimant != nil && IsExclusiveFence(seen.object.Metadata):
		err = sharedToken(w.tok.Scope(), w.key, w.res.URL)
	case wants.takesUnfenced() && !wants.recover && seen.record == "" && seen.object.VersionID != "":
		h, err = w.history(ctx)
		seen.lostRecord = h.highest
	case before.known() || wants.recover:
		seen.lostRecord, err = w.rolledBackFrom(ctx, seen, before.Record)
	}
	if seen.lostRecord != nil {
		// The content of the lost write is not compared. It counts as this write's only if this call may
		// have sent it.
		seen.differs = w.unanswered == nil
	}
	return seen, err
}

// addLedger adds what is known about the ETags that the object has had.
func (w *sharedWrite) addLedger(seen *observation, last Remembered) {
	obj := seen.object // has no ETag if the object is absent, so that is a state of its own
	now := firstSeen{etag: obj.ETag, version: obj.VersionID, record: seen.record, date: seen.date}
	if seen.record == "" {
		now.modified = obj.LastModified
	}
	if e := seen.expired; e != nil {
		now = firstSeen{version: e.marker.ID, modified: e.marker.LastModified, date: seen.date}
	}
	if w.firstSeen.date.IsZero() || !w.firstSeen.same(now) {
		w.firstSeen = now
		w.g.ledgers.changed(w.key, now)
		if w.remembersUnfenced(*seen) {
			w.firstSeen.date = w.g.ledgers.earliest(w.key, now)
		}
	}
	seen.ledgerText = obj.Metadata[RecentKey]
	seen.uniqueETag = w.uniqueETag(obj, last)
	seen.firstSeenAt = w.firstSeen.date
	if w.bounds() != nil && seen.record != "" && isMultipart(obj.ETag) && !seen.firstSeenAt.IsZero() {
		if seen.cachedLedger = w.g.ledgers.ledger(w.key, w.firstSeen); seen.cachedLedger == nil {
			w.g.ledgers.learn(w.key, w.firstSeen, seen.ledger(false))
		}
	}
}

// remembersUnfenced reports whether the Guard keeps the date when it first saw the object, which has no
// fence record or has expired, so that a refused write does not restart its wait when it is repeated.
func (w *sharedWrite) remembersUnfenced(seen observation) bool {
	return w.spec.wants.adopts && seen.record == "" && !seen.object.LastModified.IsZero()
}

// uniqueETag reports whether no other write gets the object's ETag: the store gives every write
// its own, or the remembered write saw that it got one.
func (w *sharedWrite) uniqueETag(obj Object, last Remembered) bool {
	e := w.g.etagFacts()
	written := last.ETag != "" && sameETag(last.ETag, obj.ETag) && last.Record.String() == obj.Metadata[RecordKey]
	trusted := w.limitRefused && e.looksUnique(obj) // see dropLimit
	return e.allUnique || written || trusted
}
