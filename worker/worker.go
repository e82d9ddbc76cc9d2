package worker

import (
	"context"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/base/borrow"
	"github.com/s3fence/s3fence/internal/base/private"
	"github.com/s3fence/s3fence/internal/base/trigger"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
)

// Options configure a Worker. The zero value of each field means its default.
type Options struct {
	// ReportBatchItemFailures says that the function's trigger has the setting of that name. The handlers
	// for SQS, Kinesis and DynamoDB then return only the list of failed records, so that Lambda does not
	// redeliver the others. They still return an error if every record has failed. Never set it for a
	// trigger without the setting, because Lambda would discard the failed records.
	// Default: a handler returns an error if any record has failed, and Lambda redelivers the whole batch.
	ReportBatchItemFailures bool
	// Logger logs the error of each failed event, since a batch's error names only the first. At info
	// level it also logs each write with the outcome Superseded or Kept. Default: slog.Default().
	Logger *slog.Logger
	// Order selects how events are ordered. Default: [OrderByIssuer].
	Order Order
	// Replay names a replay of a stream, such as one after a bug fix. It becomes part of the id of each
	// Kinesis, DynamoDB or Kafka record whose token comes from the issuer. With a new name, records get
	// new tokens and replace their earlier output. Stop the old consumers first, and keep the name until
	// the next replay. Default: none.
	Replay string
	// Concurrency is the number of parts into which the handlers for SQS split each batch.
	// The parts are handled concurrently, as if by separate processes, so above 1 the handler must be
	// safe for concurrent use. If the handler panics, the panic is re-raised in the caller after the
	// other parts have finished.
	//
	// Only messages in the same FIFO group keep their order. If several messages from a standard queue
	// write one key, any of them may win, so use separate keys, message versions or FIFO groups. Other
	// sources ignore Concurrency. For a Kinesis or DynamoDB stream, set the trigger's
	// ParallelizationFactor instead. Default: 1.
	Concurrency int
}

// An Order selects where the numbers of the events' tokens come from.
type Order int

const (
	// OrderByIssuer numbers events in the order in which their handlers first begin. If the source first
	// delivers an older event after a newer one, the older event overwrites the newer output, unless
	// both are in one lane of a stream ([Worker.Kinesis]) or about one key on AWS ([Worker.S3]).
	OrderByIssuer Order = iota
	// OrderBySource takes the number from the event itself if its source orders events:
	// the sequencer of an S3 notification, and the sequence number of a message of an SQS
	// FIFO queue. It makes no request, and an older event never replaces a newer one,
	// however late it arrives.
	//
	// Such events are ordered per S3 object key, or per message group, and each of these has its own
	// scope under the worker's (see [GroupScope]). So a key must be written only from the events
	// of one object key, or of one group: a write from any other fails with [guard.ErrScopeMismatch]. A
	// job writes each key once, since the source determines the sequence. It cannot replace an object
	// that got its token from "s3fence adopt". Running "s3fence leave" for the worker's scope also ends
	// all of the scopes under it.
	//
	// MinIO can give overlapping uploads of one key their sequencers in the wrong order, because it
	// derives a sequencer from a timestamp that it takes before it locks the key. The output of the
	// overwritten upload then remains. The worker logs one warning if it gets an event from MinIO.
	//
	// A restore event repeats the sequencer of the object's upload, so it cannot replace that upload's output.
	// On MinIO, neither can a change of tags or object locks. Ceph derives sequencers from its gateways' clocks,
	// so keep those synchronised. A recreated bucket or queue may start with lower numbers, so write to new
	// output keys. Never send the Lambda console's sample S3 event for a real key: its sequencer is higher than
	// real ones, so all later events for that key would be [Superseded].
	//
	// Events of other sources, and events without an order (AWS's notification about tags, a
	// message of a standard queue), get their numbers from the issuer.
	OrderBySource
)

// A Worker creates the handlers for one scope. It is safe for concurrent use. Create one per process,
// with its Guard and clients; creating it makes no request.
type Worker struct {
	g           *engine.Guard
	iss         guard.EventIssuer
	scope       string
	log         *slog.Logger
	order       Order
	replay      string
	concurrency int
	// reportsItems is [Options.ReportBatchItemFailures].
	reportsItems bool
	// The worker gives each of these warnings once.
	warnedOfWait, warnedOfIfETag, warnedOfMix, warnedOfMinIO, warnedOfOtherKeys atomic.Bool

	hidden //nolint:unused // private.Field reaches it
}

// hidden lets s3fence.NewWorker set the scope, and the Python binding also replace [inHalfTheTime], which assumes
// that a handler stops when its context ends.
type hidden = private.Value[front.WorkerFields] //nolint:unused // private.Field reaches it

// urlScope returns the worker's scope if that is a URL, and nil if it is a name.
func (w *Worker) urlScope() front.WorkerScope { return private.Field(w).Scope }

// showURL replaces the internal name of the worker's scope in the text of err.
func (w *Worker) showURL(err error) error {
	if err == nil || w.urlScope() == nil {
		return err
	}
	return w.urlScope().ShowURL(err)
}

// New returns a Worker for a named scope, which writes through g with tokens from iss. New programs should use
// [github.com/s3fence/s3fence.NewWorker] instead. iss may be nil if each event has its own token ([Worker.BeginWith], [OrderBySource]). opts may be nil.
func New(g *guard.Guard, iss guard.EventIssuer, scope string, opts *Options) *Worker {
	w := &Worker{g: front.Engine(g), iss: iss, scope: scope}
	private.Field(w).Pace = inHalfTheTime
	if opts != nil {
		w.log = opts.Logger
		w.order = opts.Order
		w.replay = opts.Replay
		w.concurrency = opts.Concurrency
		w.reportsItems = opts.ReportBatchItemFailures
	}
	if w.log == nil {
		w.log = slog.Default()
	}
	return w
}

var errNoID = fmt.Errorf("%w: the event has no id, so it is probably not from this handler's source: "+
	"use the method of Worker that matches the function's trigger. A schedule with a constant input sends no id: "+
	"remove the input, or call Worker.Begin with the scheduled time or with Lambda's request id; "+trigger.ResendPayload, guard.ErrInvalid)

// Begin takes the token of an event, and returns a job that writes with it. event is the event's id,
// which must be the same in every delivery and unique within the scope. Begin returns
// [guard.ErrInvalid] if the id is empty. Other errors come from the issuer.
//
// The handlers of this package call Begin for you. Call it directly for another source of events with ids. Never pass
// the id of an entity, such as a customer: its later jobs would count as redeliveries, and write nothing. Use [Worker.Do].
func (w *Worker) Begin(ctx context.Context, event string) (*Job, error) {
	tok, forget, err := w.eventToken(ctx, event)
	switch {
	case err != nil && event == "":
		return nil, errNoID
	case err != nil:
		return nil, w.showURL(err)
	}
	j := w.BeginWith(tok, event)
	j.forget = forget
	j.watch = writeWatchOf(ctx)
	j.unordered = j.watch == nil || !j.watch.fifo
	return j, nil
}

// eventToken returns the token of an event, and the [delivery.forget] for it.
func (w *Worker) eventToken(ctx context.Context, event string) (guard.Token, func(context.Context) error, error) {
	if scope := w.urlScope(); scope != nil {
		tokens, err := scope.Open(ctx)
		if err != nil {
			return guard.Token{}, nil, err
		}
		return tokens.IssueFor(ctx, event)
	}
	if w.iss == nil {
		return guard.Token{}, nil, fmt.Errorf("%w: event %s needs a token, and the worker has no issuer: "+
			"pass one to New, or use Worker.SQSEach if the handler begins its own jobs", guard.ErrInvalid, event)
	}
	tok, err := w.g.IssueFor(ctx, w.iss, w.scope, event)
	forget := func(ctx context.Context) error {
		return private.Lookup[engine.WorkerTable](w.iss).ForgetEvent(ctx, tok, event)
	}
	return tok, forget, err
}

// BeginWith is like [Worker.Begin], but for an event whose token is already known, for example from its
// position in a log (package position). The token must be the same in every delivery. If the worker's scope is a URL,
// the job's writes return [guard.ErrInvalid].
func (w *Worker) BeginWith(tok guard.Token, event string) *Job {
	d := &delivery{w: w, eventToken: tok, keys: make(map[string]keyUse)}
	return d.newJob(tok, event)
}

// beginAt is like [Worker.BeginWith], but for an event whose position in its source (package position)
// determines both a token and a sequence. The job's writes use that sequence.
func (w *Worker) beginAt(tok guard.Token, sequence int64, event string) *Job {
	j := w.BeginWith(tok, event)
	j.sequence = sequence
	return j
}

// reserve is how long before its deadline a handler stops work: enough for the Guard's cleanup and for
// the response.
const reserve = time.Second

// withReserve returns the context for the events of one invocation. A short invocation reserves a third
// of its time.
func withReserve(ctx context.Context) (context.Context, context.CancelFunc) {
	deadline, ok := ctx.Deadline()
	if !ok {
		return ctx, func() {}
	}
	reserved := min(reserve, max(time.Until(deadline)/3, 0))
	ctx = borrow.WithLimit(ctx, deadline.Add(-reserved/2))
	deadline = deadline.Add(-reserved)
	return context.WithDeadline(engine.WithInvocationEnd(ctx, deadline), deadline)
}

// run begins the job of one event and handles it, unless the time is up.
func (w *Worker) run(ctx context.Context, event string, begin func() (*Job, error), handle func(context.Context, *Job) error) error {
	return w.try(ctx, event, func() error {
		job, err := begin()
		if err != nil {
			return err
		}
		return job.call(ctx, handle)
	})
}

// call calls the job's handler, and returns an error if that has failed or left a write undone.
func (j *Job) call(ctx context.Context, handle func(context.Context, *Job) error) error {
	return watchWrites(ctx, false, func(ctx context.Context) error {
		j.watch = writeWatchOf(ctx)
		j.repeatable = true
		err := handle(ctx, j)
		if j.overtaken.Load() != nil {
			j.watch.forgetFailures()
			return j.handleAgain(ctx, handle)
		}
		return err
	})
}

// try does the work on one event, unless the time is up, and logs its error.
func (w *Worker) try(ctx context.Context, event string, work func() error) error {
	err := ctx.Err()
	if err == nil {
		err = w.showURL(work())
	}
	if err != nil {
		w.log.ErrorContext(ctx, "event failed", "event", event, "error", err)
	}
	return err
}
