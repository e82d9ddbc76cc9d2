package engine_test

import (
	"testing"

	"github.com/s3fence/s3fence/internal/base/scopename"
	"github.com/s3fence/s3fence/internal/engine"
)

// A signpost has the format of an unconverted scope's fence, but it is not a claim.
func TestSignpostIsNoClaim(t *testing.T) {
	withoutWorkers(t, func(e *workersFixture) {
		plantUnconverted(e.store, e.scopeToken(engine.IssuerID([]byte(scopename.Signpost)), "many", 1, ""))
		_, err := e.guard(nil).Claimed(e.Context(), "many")
		e.is(err, engine.ErrMalformedToken)
		e.says(err, "was converted", "under another root")
	})
}

// A signpost admits no writer, so it does not protect the objects of its scope.
func TestWorkerReplacesAnObjectBehindASignpost(t *testing.T) {
	withWorkers(t, func(e *workersFixture) {
		plantUnconverted(e.store, e.scopeToken(engine.IssuerID([]byte(scopename.Signpost)), "many", 1, ""))
		e.plantRecord(outputKey, "many", 1000, engine.Live)
		e.writes(1, "A", engine.Replaced)
	})
}
