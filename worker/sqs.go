package worker

import (
	"cmp"
	"context"
	"slices"
	"sync"

	"github.com/aws/aws-lambda-go/events"

	"github.com/s3fence/s3fence/issuer/position"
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
// the producer sends it again, or if it is redriven from a dead-letter queue. With [OrderBySource], the
// token of a FIFO message is derived from its sequence number.
func (w *Worker) SQS(handle func(context.Context, *Job, events.SQSMessage) error) BatchHandler[events.SQSEvent, events.SQSEventResponse] {
	return func(ctx context.Context, e events.SQSEvent) (events.SQSEventResponse, error) {
		var firsts sync.Map // the number of each group's first token
		return w.SQSEach(func(ctx context.Context, m events.SQSMessage) error {
			job, err := w.beginSQS(ctx, m)
			if err != nil {
				return err
			}
			first, _ := firsts.LoadOrStore(groupOf(m), job.tok.Number())
			if err := job.forgetAcrossRepair(ctx, first.(int64)); err != nil {
				return err
			}
			job.watch = writeWatchOf(ctx)
			return handle(ctx, job, m)
		})(ctx, e)
	}
}

// SQSEach is like [Worker.SQS], but for a handler that begins its own jobs. It takes no token, so the
// worker needs an issuer only if those jobs do.
//
// For a message that carries the version of its entity, derive the token from that version, and call
// [Worker.BeginWith]. An older version then never replaces a newer one, even if it is redriven from a
// dead-letter queue.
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

// beginSQS returns the job for a message.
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
	return w.beginAt(place.Token, place.Sequence, sqsID(m)), nil
}

// GroupScope returns the scope of a message group of an SQS FIFO queue under
// [OrderBySource], or of an entity whose versions are its tokens: scope/group-HASH.
func GroupScope(scope, group string) string { return partScope(scope, "group", group) }
