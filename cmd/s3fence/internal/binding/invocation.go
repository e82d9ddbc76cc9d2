package binding

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"os"
	"slices"
	"strconv"
	"time"

	"github.com/aws/aws-lambda-go/events"

	"github.com/s3fence/s3fence/internal/usage"
	"github.com/s3fence/s3fence/worker"
)

// invoke handles an event. The program keeps the original records, since decoding drops unknown fields. Each
// record therefore carries its index through the worker, in a field that the worker does not use.
func (s *Session) invoke(ctx context.Context, w *worker.Worker, r request) (reply, error) {
	ctx, cancel := context.WithTimeout(ctx, time.Duration(r.Millis)*time.Millisecond)
	defer cancel()
	// The SDK sends it with each request, so that Lambda can detect a function that triggers itself.
	if err := os.Setenv("_X_AMZN_TRACE_ID", r.Trace); err != nil {
		return nil, err
	}
	switch r.Op {
	case "s3":
		return s.invokeS3(ctx, w, r.body)
	case "sqs":
		return s.invokeSQS(ctx, w, r.body)
	}
	return nil, fmt.Errorf("unexpected request %q", r.Op)
}

func (s *Session) invokeS3(ctx context.Context, w *worker.Worker, event []byte) (reply, error) {
	const notS3 = "the event is not an S3 notification: %w; subscribe the function directly to the bucket, " +
		"or, behind SQS or SNS, call this handler with json.loads of each message's text"
	records, err := recordsOf[events.S3EventRecord](event)
	switch {
	case errors.As(err, new(url.EscapeError)):
		return nil, usage.Errorf("a record's key has an %w: encode the key with urllib.parse.quote_plus, as S3 does", err)
	case errors.As(err, new(*time.ParseError)):
		return nil, usage.Errorf("a record has an invalid time: write it with a time zone, as in 2030-01-31T12:00:00Z")
	case err != nil:
		return nil, usage.Errorf(notS3, err)
	}
	for i, r := range records {
		if r.S3.Bucket.Name == "" {
			return nil, usage.Errorf(notS3, fmt.Errorf("a record names no bucket, and its source is %q", r.EventSource))
		}
		records[i].S3.ConfigurationID = strconv.Itoa(i)
	}
	err = w.S3(func(ctx context.Context, job *worker.Job, r events.S3EventRecord) error {
		return s.runJob(ctx, job, reply{"record": json.Number(r.S3.ConfigurationID), "etag": r.S3.Object.ETag})
	})(ctx, events.S3Event{Records: records})
	if joined, ok := any(err).(interface{ Unwrap() []error }); ok {
		err = joined.Unwrap()[0] // the worker has logged all of them
	}
	return reply{"response": nil}, err
}

func (s *Session) invokeSQS(ctx context.Context, w *worker.Worker, event []byte) (reply, error) {
	const notSQS = "the event is not a batch of SQS messages: %w; give the function an SQS trigger, or use worker.s3 for a bucket's notifications"
	messages, err := recordsOf[events.SQSMessage](event)
	if err != nil {
		return nil, usage.Errorf(notSQS, err)
	}
	for i, m := range messages {
		if m.MessageId == "" { // another trigger would ignore a list of failed messages
			return nil, usage.Errorf(notSQS, fmt.Errorf("a record has no messageId, and its source is %q", m.EventSource))
		}
		messages[i].ReceiptHandle = strconv.Itoa(i)
	}
	response, err := w.SQS(func(ctx context.Context, job *worker.Job, m events.SQSMessage) error {
		return s.runJob(ctx, job, reply{"record": json.Number(m.ReceiptHandle)})
	})(ctx, events.SQSEvent{Records: messages})
	if response.BatchItemFailures == nil {
		response.BatchItemFailures = []events.SQSBatchItemFailure{}
	}
	return reply{"response": response}, err
}

// recordsOf decodes the records of an event. Only an empty warm-up call and S3's test event may lack them.
func recordsOf[R any](event []byte) ([]R, error) {
	var fields map[string]json.RawMessage
	if json.Unmarshal(event, &fields) != nil {
		return nil, errors.New("it is not a dict")
	}
	if len(fields) == 0 || string(fields["Event"]) == `"s3:TestEvent"` {
		return []R{}, nil
	}
	var records []R
	if list := fields["Records"]; list != nil {
		if err := decode(list, &records); err != nil {
			return nil, err
		}
	}
	if records == nil {
		names := slices.Sorted(maps.Keys(fields))
		return nil, fmt.Errorf("it has no list of Records, and its keys include %.40q", names[:min(len(names), 5)])
	}
	return records, nil
}
