package engine

import (
	"errors"
	"fmt"
	"time"
)

// A Limit is the time window in which a store accepts a request, by the store's own clock. A
// request that arrives later changes nothing, however long it was delayed in transit
// ([ErrExpired]). The zero value is no limit.
type Limit struct {
	// From is the start of the window, in whole seconds: slightly before a Date from the store.
	From time.Time
	// For is how long it lasts, in whole seconds, at most [MaxLimit].
	For time.Duration
}

// MaxLimit is the longest window that S3 accepts.
const MaxLimit = 7 * 24 * time.Hour

// IsZero reports whether there is no limit.
func (l Limit) IsZero() bool { return l == Limit{} }

func (l Limit) end() time.Time { return l.From.Add(l.For) }

// Check returns the error that a store gives a request with this limit when the store's clock reads
// now: [ErrNotYetValid], [ErrExpired], or nil within the limit. A non-S3 store, which checks no
// signature, calls it when it evaluates the condition.
func (l Limit) Check(now time.Time) error {
	switch end := l.end(); {
	case l.IsZero():
		return nil
	case now.Before(l.From):
		return fmt.Errorf("%w: it is %s, and the request is valid from %s", ErrNotYetValid, formatDate(now), formatDate(l.From))
	case now.After(end):
		return fmt.Errorf("%w: it is %s, and the request was valid until %s", ErrExpired, formatDate(now), formatDate(end))
	}
	return nil
}

func formatDate(t time.Time) string { return t.UTC().Format(time.RFC3339) }

// valid refuses a limit that no signature can express.
func (l Limit) valid() error {
	whole := l.For%time.Second == 0 && l.From.Nanosecond() == 0
	if l.IsZero() || (whole && !l.From.IsZero() && l.For > 0 && l.For <= MaxLimit) {
		return nil
	}
	return fmt.Errorf("%w: a limit of %s from %s: it needs a start time and whole seconds, at most a week", ErrRejected, l.For, l.From)
}

// limitLeadTime is how long before the store's date a limit begins: the clocks of its nodes
// do not agree to the second.
const limitLeadTime = 5 * time.Second

// A Condition is the condition of a write. The zero value is no condition, and a Store rejects a write
// without one.
type Condition struct {
	ifAbsent bool
	etag     string
	limit    Limit
}

// IfAbsent is the condition If-None-Match: *.
func IfAbsent() Condition { return Condition{ifAbsent: true} }

// IfMatch is the condition If-Match: etag, with an ETag as the store gave it.
func IfMatch(etag string) Condition { return Condition{etag: etag} }

// Within returns the condition with a time limit. A Store that can't make sure that the request is
// rejected after the limit must return [ErrUnsupported] and send nothing.
func (c Condition) Within(l Limit) Condition {
	c.limit = l
	return c
}

// Limit returns the limit, zero if there is none.
func (c Condition) Limit() Limit { return c.limit }

// Absent reports whether the object must not exist.
func (c Condition) Absent() bool { return c.ifAbsent }

// ETag returns the ETag that the object must have, or "".
func (c Condition) ETag() string { return c.etag }

// Check returns an error for a missing condition or an invalid limit. Stores call it first.
func (c Condition) Check() error {
	if !c.ifAbsent && c.etag == "" {
		return errors.Join(ErrRejected, errors.New("a write without a condition"))
	}
	return c.limit.valid()
}
