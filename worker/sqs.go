package worker

import (
	"cmp"
	"context"
	"slices"

	"github.com/aws/aws-lambda-go/events"
)

// SQS returns a Lambda handler that runs handle for each queue message in turn. If a message fails,
// the handler returns an error at the end, so that Lambda redelivers the batch. With
// [Options.ReportBatchItemFailures], Lambda redelivers only the failed messages. In a FIFO queue, the later
// messages of a failed message's group are skipped, and fail too. The other groups are still handled.
//
// In a standard queue, every message but the last gets half of the remaining time. A FIFO message gets
// all of it, so if one runs out of time, the later messages of every group fail too. With
// [Options.Concurrency], these rules apply to each part of the batch separately. A write that is in flight may
// outlast its message's share, because abandoning it would block its key.
//
// Each message is an event, identified by its message id. A message therefore counts as a new event if
// the producer sends it again, or if it is redriven from a dead-letter queue.
func (w *Worker) SQS(handle func(context.Context, *Job, events.SQSMessage) error) BatchHandler[events.SQSEvent, events.SQSEventResponse] {
	return w.SQSEach(func(ctx context.Context, m events.SQSMessage) error {
		job, err := w.Begin(ctx, sqsID(m))
		if err != nil {
			return err
		}
		return handle(ctx, job, m)
	})
}

// SQSEach is like [Worker.SQS], but for a handler that begins its own jobs. It takes no token.
//
// Call [Worker.Begin] with an id from the message's content, so that a message keeps its token even if it is sent again,
// or redriven from a dead-letter queue.
func (w *Worker) SQSEach(handle func(context.Context, events.SQSMessage) error) BatchHandler[events.SQSEvent, events.SQSEventResponse] {
	return func(ctx context.Context, e events.SQSEvent) (events.SQSEventResponse, error) {
		ctx, cancel := withReserve(ctx)
		defer cancel()
		b := sqsBatch{w: w, messages: e.Records, handle: handle, errs: slices.Repeat([]error{errNotHandled}, len(e.Records))}
		b.run(ctx)
		var resp events.SQSEventResponse
		var first error
		for i, m := range e.Records {
			if b.errs[i] != nil {
				first = cmp.Or(first, b.errs[i])
				resp.BatchItemFailures = append(resp.BatchItemFailures, events.SQSBatchItemFailure{ItemIdentifier: m.MessageId})
			}
		}
		return resp, w.batchError(len(resp.BatchItemFailures), len(e.Records), first)
	}
}
