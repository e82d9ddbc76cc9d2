package worker_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aws/aws-lambda-go/events"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/worker"
)

func TestScheduleWithAConstantInput(t *testing.T) {
	w, _, _ := open(t)
	err := w.EventBridge(func(context.Context, *worker.Job, events.EventBridgeEvent) error { return nil })(t.Context(), events.EventBridgeEvent{})
	failsWith(t, err, engine.ErrInvalid, "remove the input, or call Worker.Begin")
}

// A delete that bypasses s3fence loses the key's token.
func TestOutputDeletedWithoutTheGuard(t *testing.T) {
	w, g, _ := open(t)
	begin(t, w, "A")
	put(t, begin(t, w, "B"), "out", "B", nil, engine.Created)
	check(t, g.Store().Delete(t.Context(), "out"))
	put(t, begin(t, w, "A"), "out", "A", nil, engine.Created)
}

func TestMessageThatHasUsedItsHalfSaysSo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, log := withoutKMS(t)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		_, err := w.SQSEach(func(ctx context.Context, m events.SQSMessage) error {
			if m.MessageId == "broken" {
				return errHandler
			}
			<-ctx.Done()
			return ctx.Err()
		})(ctx, events.SQSEvent{Records: []events.SQSMessage{{MessageId: "broken"}, {MessageId: "slow"}, {MessageId: "last"}}})
		failsWith(t, err, errHandler, "3 of 3 records failed")
		var explained []bool
		for line := range strings.Lines(log.String()) {
			explained = append(explained, strings.Contains(line, "half of the time") && strings.Contains(line, "raise the function's timeout"))
		}
		if fmt.Sprint(explained) != "[false true false]" {
			t.Errorf("only the second error should name the half and its cure:\n%s", log)
		}
	})
}
