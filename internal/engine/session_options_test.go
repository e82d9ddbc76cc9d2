package engine_test

import (
	"context"
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
)

func TestResumedSessionContinuesItsSequence(t *testing.T) {
	for want, o := range map[int64]engine.SessionOptions{
		8:  {LastSequence: 7},
		40: {Next: func(context.Context) (int64, error) { return 40, nil }},
	} {
		withExclusiveFixture(t, func(e *exclusiveFixture) {
			s, err := e.guard(nil).ResumeSession(e.Context(), e.token(1), &o)
			e.is(err, nil)
			res, err := s.Put(e.Context(), "out/k", engine.Bytes(nil), nil)
			e.is(err, nil)
			e.deeplyEqual(res.Record.Sequence, want)
		})
	}
}

func TestSessionChecksItsTokenBeforeItsOptions(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		e.is(errorOf(e.guard(nil).ResumeSession(e.Context(), engine.Token{}, &engine.SessionOptions{LastSequence: -1})), engine.ErrMissingToken)
	})
}

func TestSessionCallsFencedOutAfterANewerClaim(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		var newer []int64
		s := e.session(e.guard(&engine.Options{FencedOut: func(r engine.Refusal) { newer = append(newer, r.Claim.Number) }}), 1)
		e.is(e.claimScope("job", 2), nil)
		e.is(e.put(s, "out/k", "x"), engine.ErrStale)
		e.deeplyEqual(newer, []int64{2})
	})
}
