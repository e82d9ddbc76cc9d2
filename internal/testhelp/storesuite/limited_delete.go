package storesuite

import (
	"errors"
	"testing"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
)

// needLimits skips a test of time-limited deletes unless the store enforces time limits.
func (h Harness) needLimits(t *testing.T) {
	t.Helper()
	if !h.Limits {
		t.Skip("the store has no time-limited deletes")
	}
}

// limitDelete: a delete within its limit behaves like one without a limit.
func (h Harness) limitDelete(t *testing.T) {
	s := h.Open(t)
	h.needLimits(t)
	now := limitFrom(t, s, -5*time.Second, time.Minute)
	const key = "a b+c/é/x~y=&(1)'!*%41"
	w := put(t, s, key, engine.IfAbsent(), "one", meta())
	_, err := s.DeleteWithin(t.Context(), key, engine.DeleteRequest{})
	refused(t, err, engine.ErrRejected)
	stands(t, s, key, w)
	for _, what := range []string{"an object", "a missing object"} {
		res, err := s.DeleteWithin(t.Context(), key, engine.DeleteRequest{Limit: now})
		if err != nil || res.Date.Before(now.From) {
			t.Errorf("%s: %+v, %v", what, res, err)
		}
		absent(t, s, key)
	}

	// A store may ignore If-Match, but its response must say what it did.
	old := put(t, s, key, engine.IfAbsent().Within(now), "two", meta())
	w = put(t, s, key, engine.IfMatch(old.res.ETag), "three", meta())
	switch _, err = s.DeleteWithin(t.Context(), key, engine.DeleteRequest{Limit: now, ETag: old.res.ETag}); {
	case err == nil && !h.ConditionalDelete:
		absent(t, s, key)
		w = put(t, s, key, engine.IfAbsent(), "three", meta())
	case errors.Is(err, engine.ErrPreconditionFailed):
		stands(t, s, key, w)
	default:
		t.Fatalf("with an older ETag: %v", err)
	}
	if _, err := s.DeleteWithin(t.Context(), key, engine.DeleteRequest{Limit: now, ETag: w.res.ETag}); err != nil {
		t.Errorf("with its ETag: %v", err)
	}
	absent(t, s, key)
}

// limitDeleteMarker: in a versioned bucket, a time-limited delete leaves a delete marker, over which a
// time-limited create succeeds.
func (h Harness) limitDeleteMarker(t *testing.T) {
	if h.Versioned == nil {
		t.Skip("the store keeps no versions")
	}
	s, _ := h.Versioned(t)
	h.needLimits(t)
	now := limitFrom(t, s, -5*time.Second, time.Minute)
	w := put(t, s, "k", engine.IfAbsent(), "one", meta())
	res, err := s.DeleteWithin(t.Context(), "k", engine.DeleteRequest{Limit: now, ETag: w.res.ETag})
	if err != nil || res.VersionID == "" || res.VersionID == w.res.VersionID {
		t.Fatalf("%+v, %v", res, err)
	}
	absent(t, s, "k")
	if _, err := s.Head(t.Context(), "k", engine.HeadOptions{VersionID: w.res.VersionID}); err != nil {
		t.Errorf("the version under the marker: %v", err)
	}
	stands(t, s, "k", put(t, s, "k", engine.IfAbsent().Within(now), "two", meta()))
}

// deleteOutOfTime: outside its limit a delete changes nothing, with or without a condition.
func (h Harness) deleteOutOfTime(t *testing.T, after time.Duration, want error) {
	s := h.Open(t)
	h.needLimits(t)
	then := limitFrom(t, s, after, 30*time.Second)
	w := put(t, s, "k", engine.IfAbsent(), "stays", meta())
	for _, etag := range []string{"", w.res.ETag} {
		_, err := s.DeleteWithin(t.Context(), "k", engine.DeleteRequest{Limit: then, ETag: etag})
		refused(t, err, want)
		stands(t, s, "k", w)
	}
}
