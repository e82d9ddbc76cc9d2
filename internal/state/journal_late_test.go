package state

import (
	"testing"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
)

// A signal handler closes the journal, and the workers then finish the files that are queued.
func TestClosedJournalStillRecordsItsOwnRun(t *testing.T) {
	f := open(t, path(t))
	j := begin(t, f, put)
	inFlight := plan(t, j, "in flight", 7, mtime)
	closeAll(t, j)
	for _, s := range []*Step{inFlight, plan(t, j, "queued", 7, mtime)} {
		if err := s.Done(engine.Created); err != nil {
			t.Fatal(err)
		}
	}
	resumed := resume(t, f, put)
	defer closeAll(t, resumed)
	for _, key := range []string{"in flight", "queued"} {
		if s := plan(t, resumed, key, 7, mtime); s.Outcome != engine.Created {
			t.Errorf("%s: the outcome is %q", key, s.Outcome)
		}
	}
}

func TestLateEntryLeavesThatOfTheResumedRun(t *testing.T) {
	f := open(t, path(t))
	j := begin(t, f, put)
	late := plan(t, j, "k", 7, mtime)
	closeAll(t, j)
	resumed := resume(t, f, put)
	defer closeAll(t, resumed)
	plan(t, resumed, "k", 7, mtime.Add(time.Second))
	if err := late.Done(engine.Created); err != nil {
		t.Fatal(err)
	}
	if s := plan(t, resumed, "k", 7, mtime.Add(time.Minute)); s.Sequence != 3 {
		t.Errorf("the third content has sequence %d", s.Sequence)
	}
}
