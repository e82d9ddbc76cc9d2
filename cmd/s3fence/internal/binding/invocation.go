package binding

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"strconv"
	"time"

	"github.com/aws/aws-lambda-go/events"

	"github.com/s3fence/s3fence/internal/base/private"
	"github.com/s3fence/s3fence/internal/base/trigger"
	"github.com/s3fence/s3fence/internal/base/usage"
	"github.com/s3fence/s3fence/worker"
)

// An invocation is the work on one of Lambda's events. Decoding drops unknown fields, so the program keeps the
// original records, and a job names its record by an index.
type invocation struct {
	*Session
	w      *worker.Worker
	event  []byte
	budget budget
	// queued is set for a batch of SQS messages.
	queued bool
}

// invoke handles an event, and returns the function's response.
func (s *Session) invoke(ctx context.Context, w *worker.Worker, r request) (response any, err error) {
	ctx, cancel := context.WithTimeout(ctx, time.Duration(r.Millis)*time.Millisecond)
	defer cancel()
	// The SDK sends it with each request, so that Lambda can detect a function that triggers itself.
	if err := os.Setenv("_X_AMZN_TRACE_ID", r.Trace); err != nil {
		return nil, err
	}
	in := &invocation{Session: s, w: w, event: r.body}
	private.Field(w).Pace = in.budget.pace // a session runs one invocation at a time
	switch r.Op {
	case "s3":
		return nil, in.s3(ctx)
	case "s3_changes":
		return in.changes(ctx, r.Inputs)
	case "sqs":
		return in.batch(ctx, w.SQS(in.message))
	case "s3_via_sqs":
		return in.batch(ctx, w.SQSEach(in.notification))
	case "eventbridge":
		return nil, in.eventBridge(ctx)
	case "job":
		return nil, w.Do(ctx, func(ctx context.Context, job *worker.Job) error { return in.runJob(ctx, job, reply{}) })
	}
	return nil, fmt.Errorf("unexpected request %q", r.Op)
}

func (in *invocation) s3(ctx context.Context) error {
	var e events.S3Event
	if err := trigger.S3.Decode(in.event, &e); err != nil {
		return badEvent(err)
	}
	for i := range e.Records {
		e.Records[i].S3.ConfigurationID = strconv.Itoa(i) // the worker does not use this field
	}
	return firstError(in.w.S3(func(ctx context.Context, job *worker.Job, r events.S3EventRecord) error {
		return in.runJob(ctx, job, reply{"record": json.Number(r.S3.ConfigurationID), "etag": r.S3.Object.ETag})
	})(ctx, e))
}

// badEvent puts the error for an event that could not be decoded into Python's terms.
func badEvent(err error) error {
	if m, ok := errors.AsType[*trigger.Mismatch](err); ok {
		return usage.Errorf("%s; %s", m.Problem, m.Fix.Python)
	}
	return usage.Mark(err)
}

// firstError returns the first of the errors of a notification's records. The worker has logged all of them.
func firstError(err error) error {
	if joined, ok := any(err).(interface{ Unwrap() []error }); ok {
		return joined.Unwrap()[0]
	}
	return err
}

func (in *invocation) batch(ctx context.Context, handler worker.BatchHandler[events.SQSEvent, events.SQSEventResponse]) (any, error) {
	var e events.SQSEvent
	if err := trigger.SQS.Decode(in.event, &e); err != nil {
		return nil, badEvent(err)
	}
	for i := range e.Records {
		e.Records[i].ReceiptHandle = strconv.Itoa(i) // the worker does not use this field
	}
	in.queued = true
	response, err := handler(ctx, e)
	if response.BatchItemFailures == nil {
		response.BatchItemFailures = []events.SQSBatchItemFailure{}
	}
	return response, err
}

func (in *invocation) message(ctx context.Context, job *worker.Job, m events.SQSMessage) error {
	in.budget.noteStart(m)
	return in.budget.noteResult(m, in.runJob(ctx, job, reply{"record": json.Number(m.ReceiptHandle)}))
}

// notification tries every record of the S3 notification in a message, and returns the first error.
func (in *invocation) notification(ctx context.Context, m events.SQSMessage) error {
	var e events.S3Event
	var texts struct{ Records []json.RawMessage }
	if err := cmp.Or(trigger.DecodeNotification(m.Body, &e), trigger.DecodeNotification(m.Body, &texts)); err != nil {
		return badEvent(err)
	}
	return in.eachRecord(ctx, m, len(e.Records), func(ctx context.Context, i int) error {
		return in.w.S3(func(_ context.Context, job *worker.Job, r events.S3EventRecord) error {
			return in.runJob(ctx, job, reply{"record": json.Number(m.ReceiptHandle), "part": i, "text": string(texts.Records[i]), "etag": r.S3.Object.ETag})
		})(reservedContext{ctx}, events.S3Event{Records: e.Records[i : i+1]})
	})
}

// eachRecord calls handle for each of the records in a message, with its share of the time, and returns the first error.
func (in *invocation) eachRecord(ctx context.Context, m events.SQSMessage, records int, handle func(context.Context, int) error) error {
	in.budget.noteStart(m)
	var first error
	var previous time.Duration // the handler's time for the previous record
	for i := range records {
		if previous > timeLeft(cmp.Or(in.budget.batch, ctx)) {
			return cmp.Or(first, fmt.Errorf("too little time is left for record %d of the message: raise the function's timeout", i+1))
		}
		before := in.budget.current
		ctx, cancel := in.budget.step(ctx, 0) // the handler may have used up the previous record's step
		err := handle(ctx, i)
		cancel()
		previous = in.budget.current - before
		if first == nil {
			first = firstError(err)
		}
	}
	return in.budget.noteResult(m, first)
}

func (in *invocation) eventBridge(ctx context.Context) error {
	var used struct { // only the program reads the other fields, so they may have any type
		ID, Source string
		DetailType string `json:"detail-type"`
		Time       time.Time
		Detail     json.RawMessage
	}
	if err := trigger.EventBridge.Decode(in.event, &used); err != nil {
		return badEvent(err)
	}
	e := events.EventBridgeEvent{ID: used.ID, Source: used.Source, DetailType: used.DetailType, Time: used.Time, Detail: used.Detail}
	return in.w.EventBridge(func(ctx context.Context, job *worker.Job, _ events.EventBridgeEvent) error {
		return in.runJob(ctx, job, reply{})
	})(ctx, e)
}
