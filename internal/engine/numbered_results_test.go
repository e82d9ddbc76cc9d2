package engine_test

import (
	"strings"
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
)

func TestFailedMakeNumberedHasCreatedNothing(t *testing.T) {
	withoutWorkers(t, func(e *workersFixture) {
		created, err := e.guard(nil).MakeNumbered(e.Context(), "site")
		e.is(err, engine.ErrInvalid)
		e.deeplyEqual(created, false)
	})
}

func TestReplayedNumberSuggestsTheNextAttempt(t *testing.T) {
	withNumberedJob(t, func(e *workersFixture, _ func() error) {
		for _, c := range []struct{ attempt, next int64 }{{0, 2}, {3, 4}} {
			claim := func() error {
				_, _, err := e.guard(nil).ClaimNumber(e.Context(), "job", engine.Number{Run: 8, Attempt: c.attempt}, nil)
				return err
			}
			e.is(claim(), nil)
			if r := wantRefusal(e.T, claim(), engine.ErrReplayed); !strings.HasSuffix(r.Detail, " "+engine.Number{Run: 8, Attempt: c.next}.String()) {
				e.Errorf("after attempt %d: %s", c.attempt, r.Detail)
			}
		}
	})
}
