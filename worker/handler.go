package worker

import (
	"context"
	"encoding/json"
	"fmt"

	"github.com/aws/aws-lambda-go/events"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/base/trigger"
)

// A Handler is a Lambda function for events of type E. Pass it to lambda.Start, which calls
// [Handler.Invoke], or call it directly with a decoded event.
//
// If you wrap a handler in a function of your own, convert that function to the handler's type. Otherwise
// Lambda's runtime decodes the payload of another trigger as an event without records, which succeeds.
type Handler[E any] func(context.Context, E) error

// Invoke implements lambda.Handler. It returns [guard.ErrInvalid], without calling h, if the payload is not
// from the trigger that sends events of type E. An empty warm-up call and S3's test event count as events
// without records, except for EventBridge.
func (h Handler[E]) Invoke(ctx context.Context, payload []byte) ([]byte, error) {
	return BatchHandler[E, any](func(ctx context.Context, e E) (any, error) { return nil, h(ctx, e) }).Invoke(ctx, payload)
}

// A BatchHandler is a [Handler] with a response of type R, which lists the failed records. Lambda ignores
// the response if the handler also returns an error: see [Options.ReportBatchItemFailures].
type BatchHandler[E, R any] func(context.Context, E) (R, error)

// Invoke is like [Handler.Invoke].
func (h BatchHandler[E, R]) Invoke(ctx context.Context, payload []byte) ([]byte, error) {
	var e E
	if err := decodeEvent(payload, &e); err != nil {
		return nil, fmt.Errorf("%w: %w", guard.ErrInvalid, err)
	}
	response, err := h(ctx, e)
	if err != nil {
		return nil, err
	}
	return json.Marshal(response)
}

// decodeEvent decodes a payload that is from the trigger of event's type.
func decodeEvent(payload []byte, event any) error {
	switch event := event.(type) {
	case *events.S3Event:
		return trigger.S3.Decode(payload, event)
	case *events.SQSEvent:
		return trigger.SQS.Decode(payload, event)
	case *events.KinesisEvent:
		return trigger.Kinesis.Decode(payload, event)
	case *events.DynamoDBEvent:
		return trigger.DynamoDB.Decode(payload, event)
	case *events.KafkaEvent:
		return trigger.Kafka.Decode(payload, event)
	case *events.EventBridgeEvent:
		return trigger.EventBridge.Decode(payload, event)
	case *json.RawMessage: // its handler finds out the trigger
		*event = payload
		return nil
	}
	return fmt.Errorf("package worker has no handler for a %T: pass an ordinary function to lambda.Start", event)
}

// batchError returns the error of an invocation in which failed of total records must be redelivered. first is the
// error of the first of them.
func (w *Worker) batchError(failed, total int, first error) error {
	if failed == 0 || (w.reportsItems && failed < total) {
		return nil
	}
	return fmt.Errorf("%d of %d records failed, so the whole batch fails; the first error: %w", failed, total, first)
}
