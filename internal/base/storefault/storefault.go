// Package storefault describes the known faults of common stores, and the fix for each. A proxy hides which
// product a store is, so the advice depends on what the store did, and names the product that is known to do that.
package storefault

import (
	"slices"
	"strings"

	"github.com/s3fence/s3fence/internal/base/advice"
)

// The known faults of stores. Package advice has the words for each.
const (
	// Races: two writes have won under one condition.
	Races advice.Kind = "store-races"
	// Pools is Races for a bucket that keeps no versions.
	Pools advice.Kind = "store-races/pools"
	// Refuses: the store keeps rejecting a condition that holds.
	Refuses advice.Kind = "store-refuses"
	// ChangesETags: the store returns ETags which no If-Match can match.
	ChangesETags advice.Kind = "weak-etags"
	// Split: MinIO's drives may hold different writes of one object. A read uses the first drives that respond, but
	// a condition is checked against all drives. So the store may serve the object, and yet return 404 or 412 for an
	// If-Match with its ETag.
	Split advice.Kind = "heal"

	oldMinIO     advice.Kind = "old-minio"
	losesObjects advice.Kind = "enable-versioning"
	keepsIdle    advice.Kind = "idle-timeout"
)

// Suspended is the warning for a bucket whose versioning is suspended.
const Suspended = "versioning is suspended: if this store is Ceph, jobs fail at every object that was written while it was on, " +
	"so use a bucket that never had versioning"

// ForFailed returns the known faults, likeliest first, of a store that has failed these properties of the store test.
func ForFailed(failed []string) []advice.Kind {
	switch {
	case slices.Contains(failed, "etag-as-given"): // a second pool and weak ETags can fail the same properties
		return []advice.Kind{Races, ChangesETags}
	case slices.Contains(failed, "create-race"), slices.Contains(failed, "replace-race"):
		return []advice.Kind{Races}
	case slices.Contains(failed, "if-match-missing-refused"):
		return []advice.Kind{oldMinIO}
	case slices.Contains(failed, "versioned-drives"):
		return []advice.Kind{losesObjects}
	case slices.Contains(failed, "limit-silent-body"):
		return []advice.Kind{keepsIdle}
	}
	return nil
}

// ForRefusal returns the known faults, likeliest first, of a store that keeps rejecting a condition that holds on an
// object that was read with etag. missing reports whether the store returns 404 for an If-Match.
func ForRefusal(etag string, missing bool) []advice.Kind {
	switch {
	case missing:
		return []advice.Kind{Split, Refuses}
	case strings.HasPrefix(strings.TrimPrefix(etag, `"`), "W/"):
		return []advice.Kind{ChangesETags}
	}
	return []advice.Kind{Refuses, Split}
}

// RefusesDetail is the fault that a [Streak] shows.
const RefusesDetail = "it refuses a condition that holds"

// A Streak counts how often in a row a store has rejected a condition that holds. The zero value is ready.
type Streak struct {
	state string
	n     int
}

// longStreak is more rejections than a race or a short outage explains, given a pause after each.
const longStreak = 8

// Refused records that the store rejected a write that was conditional on state, in which the object had just
// been read. It reports whether the streak is long enough to show a fault. States must never recur, except
// for "", which stands for a missing object and never shows a fault.
func (s *Streak) Refused(state string) bool {
	if state != s.state {
		*s = Streak{state: state}
	}
	s.n++
	return state != "" && s.n >= longStreak
}

// Answered is [Streak.Refused] for a rejection that may be a 404. No race explains a 404 for an object that
// is still there, so it counts even if the state changes, as that of a [Split] object does.
func (s *Streak) Answered(state string, missing bool) bool {
	if missing && state != "" {
		state = "missing"
	}
	return s.Refused(state)
}
