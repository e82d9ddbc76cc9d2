package engine

// The comment that opens exclusive_orphan.go says what these lookups are for.

import (
	"slices"
	"sync"
	"time"

	"github.com/s3fence/s3fence/internal/base/bounded"
	"github.com/s3fence/s3fence/internal/base/scopename"
)

// maxLookups bounds the number of cached lookups.
const maxLookups = 4096

// otherScopes caches a Guard's lookups of the other scopes whose records it has found.
type otherScopes struct {
	mu      sync.Mutex
	byScope bounded.Map[otherScope, *cachedLookup]
}

// A cachedLookup is the last lookup of one scope. Before the first, it has the zero time, and so has expired.
type cachedLookup struct {
	// inProgress is held during a lookup, so that concurrent writes share its result.
	inProgress gate
	last       lookupResult
}

// entry returns the entry for scope, and adds it if necessary.
func (o *otherScopes) entry(scope otherScope) *cachedLookup {
	o.mu.Lock()
	defer o.mu.Unlock()
	l, ok := o.byScope.Get(scope)
	if !ok {
		l = &cachedLookup{inProgress: make(gate, 1)}
		o.byScope.Put(scope, l, maxLookups)
	}
	return l
}

// An otherScope is the scope of a record, and the token that found the record.
type otherScope struct {
	name string
	// issuer is zero for the parent of a derived scope, whose records don't show it.
	issuer IssuerID
	by     Token
	// deleted says that the record is a tombstone's.
	deleted bool
}

// ambiguous reports whether the record could belong to several scopes. All numbered scopes have the
// same issuer id, and named scopes under different roots may have the same name.
func (s otherScope) ambiguous() bool {
	_, ofURL := scopename.Bucket(s.name)
	return s.issuer.Numbered() && !ofURL
}

// A lookupResult is the result of a lookup: the fences that may belong to one scope.
type lookupResult struct {
	at     time.Time
	fences []otherFence
	// unread is set if a place that may have such a fence could not be read.
	unread bool
}

// An otherFence is a fence with the name and the issuer id of a record's scope.
type otherFence struct {
	// prefixes are the key prefixes that the fence's scope may be able to write in the Guard's bucket.
	prefixes []string
	// An ambiguous fence matches only records with a number in owners, and only objects from its own
	// kind of scope.
	ambiguous, exclusive bool
	owners               []int64
	// current is the fence, unless that has the old format.
	current *ExclusiveScope
}

// mayWrite reports whether the scope of any of the fences may be able to write key.
func (l lookupResult) mayWrite(key string) bool {
	return slices.ContainsFunc(l.fences, func(f otherFence) bool { return (&ExclusiveScope{Owns: f.prefixes}).Covers(key) })
}

// orphans reports whether the object at key with the record r is an orphan: at least one fence matches
// the record, and no fence's scope can write the key. unconverted says that the object was certainly written in
// an unconverted scope.
func (l lookupResult) orphans(r Record, key string, unconverted bool) bool {
	return !l.mayWrite(key) && slices.ContainsFunc(l.fences, func(f otherFence) bool {
		otherKind := unconverted && f.exclusive
		return !f.ambiguous || (slices.Contains(f.owners, r.Number) && !otherKind)
	})
}
