package engine

import (
	"testing"
	"time"
)

// A write observes a key twice. Its wait counts from the first time only if both show the same object.
func TestFirstSeenTellsObjectsApart(t *testing.T) {
	early, late := timeAt(1), timeAt(2)
	one, two := timeRecord(1).String(), timeRecord(2).String()
	for name, tt := range map[string]struct {
		record string
		change func(first, second *observation)
		want   time.Time
	}{
		"unchanged":           {"", func(_, _ *observation) {}, early},
		"another ETag":        {"", func(_, s *observation) { s.object.ETag = "other" }, late},
		"another version":     {"", func(_, s *observation) { s.object.VersionID = "other" }, late},
		"written again":       {"", func(_, s *observation) { s.object.LastModified = late }, late},
		"another record":      {one, func(_, s *observation) { s.record = two }, late},
		"the record suffices": {one, func(_, s *observation) { s.object.LastModified = late }, early},
		"no date at first":    {one, func(f, _ *observation) { f.date = time.Time{} }, late},
	} {
		first := observation{exists: true, record: tt.record, date: early, object: Object{ETag: "e", VersionID: "v", LastModified: timeAt(0)}}
		second := first
		second.date = late
		tt.change(&first, &second)
		w := sharedOn(&stubStore{}, &Profile{TimeLimited: true})
		w.addLedger(&first, Remembered{})
		w.addLedger(&second, Remembered{})
		if !second.firstSeenAt.Equal(tt.want) {
			t.Errorf("%s: first seen at %s, want %s", name, second.firstSeenAt, tt.want)
		}
	}
}

// A write takes over an earlier write's first observation only to adopt an object without a record,
// and only if the object's date would show that the same bytes were written again.
func TestFirstSeenOutlastsAnAdoptingWrite(t *testing.T) {
	early, late := timeAt(1), timeAt(2)
	for name, tt := range map[string]struct {
		adopts         bool
		record         string
		modified, want time.Time
	}{
		"an adopting write": {adopts: true, modified: timeAt(0), want: early},
		"another write":     {modified: timeAt(0), want: late},
		"a fenced object":   {adopts: true, record: timeRecord(1).String(), modified: timeAt(0), want: late},
		"no Last-Modified":  {adopts: true, want: late},
	} {
		w := sharedOn(&stubStore{}, &Profile{TimeLimited: true})
		w.spec.wants.adopts = tt.adopts
		seen := observation{exists: true, record: tt.record, date: early, object: Object{ETag: "e", LastModified: tt.modified}}
		w.addLedger(&seen, Remembered{})
		seen.date = late
		repeated := &sharedWrite{write: w.write}
		repeated.addLedger(&seen, Remembered{})
		if !seen.firstSeenAt.Equal(tt.want) {
			t.Errorf("%s: first seen at %s, want %s", name, seen.firstSeenAt, tt.want)
		}
	}
}
