package worker

import (
	"context"

	"github.com/aws/aws-lambda-go/events"

	"github.com/s3fence/s3fence/issuer/position"
)

// SQS returns a Lambda handler that runs handle for each queue message in turn. It reports
// failed messages, so that only these are redelivered. In a FIFO queue it also reports those
// after them. All others are done. In a standard queue, a message that others follow gets half of
// the time that is left. With [Options.Concurrency], all this holds for each part of the batch.
//
// The event source mapping must have ReportBatchItemFailures among its function
// response types: without it, Lambda deletes the failed messages.
//
// The event is the message, identified by its id. A message that a producer sends twice is two
// events, and so is one that is moved back from a dead-letter queue. With [OrderBySource] the
// token of a FIFO queue's message is its sequence number.
func (w *Worker) SQS(handle func(context.Context, *Job, events.SQSMessage) error) func(context.Context, events.SQSEvent) (events.SQSEventResponse, error) {
	return w.SQSEach(func(ctx context.Context, m events.SQSMessage) error {
		job, err := w.beginSQS(ctx, m)
		if err != nil {
			return err
		}
		return handle(ctx, job, m)
	})
}

// SQSEach is [Worker.SQS] for a handler that begins its own jobs. It takes no token, so the worker needs
// an issuer only if those jobs do.
//
// For the S3 notifications inside a message, call [Worker.BeginS3]. For a message that carries the
// version of its entity, make the token from that version, and call [Worker.BeginWith]. An older version
// then never replaces a newer one, even if it returns from a dead-letter queue.
func (w *Worker) SQSEach(handle func(context.Context, events.SQSMessage) error) func(context.Context, events.SQSEvent) (events.SQSEventResponse, error) {
	return func(ctx context.Context, e events.SQSEvent) (events.SQSEventResponse, error) {
		ctx, cancel := withReserve(ctx)
		defer cancel()
		b := sqsBatch{w: w, messages: e.Records, handle: handle, done: make([]bool, len(e.Records))}
		b.run(ctx)
		var resp events.SQSEventResponse
		for i, m := range e.Records {
			if !b.done[i] {
				resp.BatchItemFailures = append(resp.BatchItemFailures, events.SQSBatchItemFailure{ItemIdentifier: m.MessageId})
			}
		}
		return resp, nil
	}
}

// beginSQS begins the work on a message.
func (w *Worker) beginSQS(ctx context.Context, m events.SQSMessage) (*Job, error) {
	group := m.Attributes["MessageGroupId"]
	number := m.Attributes["SequenceNumber"]
	// A message from a standard queue may have a group, but has no number.
	if w.order != OrderBySource || number == "" || group == "" {
		return w.Begin(ctx, sqsID(m))
	}
	if sqsID(m) == "" {
		return nil, errNoID
	}
	pos := position.New("sqs", m.EventSourceARN, "")
	place, err := pos.SequenceNumber(GroupScope(w.scope, group), number)
	if err != nil {
		return nil, err
	}
	return w.BeginAt(place.Token, place.Sequence, sqsID(m)), nil
}

// GroupScope returns the scope of a message group of an SQS FIFO queue under
// [OrderBySource], or of an entity whose versions are its tokens: scope/group-HASH.
func GroupScope(scope, group string) string { return partScope(scope, "group", group) }
