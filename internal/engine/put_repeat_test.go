package engine_test

import (
	"strings"
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
)

// No other call can have used a random write id, so the record alone shows that a lost request was applied.
func TestWriteWithARandomIDComparesNoContent(t *testing.T) {
	for name, put := range map[string]func(*workersFixture) (engine.Result, error){
		"a body": func(e *workersFixture) (engine.Result, error) {
			return e.g.Put(e.Context(), e.token(1), outputKey, engine.Bytes([]byte("A")), nil)
		},
		"a stream": func(e *workersFixture) (engine.Result, error) {
			return e.g.PutStream(e.Context(), e.token(1), outputKey, strings.NewReader("A"), nil)
		},
	} {
		t.Run(name, func(t *testing.T) {
			withWorkers(t, func(e *workersFixture) {
				e.next("send", losingResponse)
				e.deeplyEqual(told(put(e)), string(engine.AlreadyApplied))
				e.sent("item head swap send send item head")
			})
		})
	}
}

func TestOnlyARealRepeatOfAStreamIsCompared(t *testing.T) {
	withWorkers(t, func(e *workersFixture) {
		stream := func(text string, dryRun bool) (engine.Result, error) {
			return e.g.PutStream(e.Context(), e.token(1), outputKey, strings.NewReader(text), &engine.PutOptions{WriteID: testWriteID, DryRun: dryRun})
		}
		e.deeplyEqual(told(stream("A", false)), string(engine.Created))
		e.sent(oneAttempt)

		e.deeplyEqual(told(stream("B", true)), string(engine.AlreadyApplied))
		e.sent("item head")

		res, err := stream("B", false)
		e.is(err, engine.ErrReplayed)
		e.deeplyEqual([]any{res.Outcome, res.ETag}, []any{engine.Outcome(""), ""})
	})
}
