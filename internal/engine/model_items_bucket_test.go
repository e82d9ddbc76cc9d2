package engine

// Items in a bucket, in the model of key items; see model_doc_test.go. A bucket can't remove one attribute, so a release
// reads the item, and replaces all of it on the condition of its ETag. That ETag changes with every swap and every release.

// releasesInBucket takes a step of a writer whose attempt the item still lists. ended is the state once the writer has gone on.
func (c *imSearch) releasesInBucket(s, ended imState, slot int) {
	i := slot / imSlots
	switch a := &s.attempts[slot]; {
	case a.release == imNoRelease:
		a.release = imReleaseMatches
		a.change = s.item
		a.change.set(slot, false)
		c.yield("the item is read, and the release is sent", i, &s)
	case s.faults > 0:
		ended.faults--
		c.yield("no response to the release", i, &ended)
	}
}

// An imRelease is the state of a release's PUT.
type imRelease int8

const (
	imNoRelease imRelease = iota
	// imReleaseMatches: it is in flight, and the item has the ETag that its condition names.
	imReleaseMatches
	imReleaseOutdated
)

// newItemETag outdates the releases in flight.
func (s *imState) newItemETag() {
	for i := range s.attempts {
		if s.attempts[i].release == imReleaseMatches {
			s.attempts[i].release = imReleaseOutdated
		}
	}
}

// releaseArrives leaves the item's version unchanged. A writer that still waits reads the item again.
func (c *imSearch) releaseArrives(s imState, slot int) {
	a := &s.attempts[slot]
	step := "the bucket rejects a release"
	if a.release == imReleaseMatches || c.bug == "a release has no condition" {
		step = "the bucket applies a release"
		s.item = a.change
		s.newItemETag()
	}
	if !s.awaits(slot, imReleasesAndRetries) && !s.awaits(slot, imReleasesAndEnds) {
		step += ", late"
	}
	a.release = imNoRelease
	a.change = imItem{}
	c.yield(step, slot/imSlots, &s)
}
