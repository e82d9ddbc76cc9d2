package worker_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/aws/aws-lambda-go/events"
	"github.com/aws/aws-lambda-go/lambda"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/worker"
)

func jsonOf(v any) string {
	text, _ := json.Marshal(v)
	return string(text)
}

// notificationOf returns the text of an S3 notification with a record for each key.
func notificationOf(keys ...string) string {
	var e events.S3Event
	for _, key := range keys {
		e.Records = append(e.Records, s3Record(func(r *events.S3EventRecord) { r.S3.Object.Key = key }))
	}
	return jsonOf(e)
}

func messagesOf(bodies ...string) (e events.SQSEvent) {
	for i, body := range bodies {
		e.Records = append(e.Records, events.SQSMessage{MessageId: fmt.Sprint(i), Body: body})
	}
	return e
}

// lambdaHandlers returns a function for each trigger, as Lambda's runtime calls it. handle gets a text from each record.
func lambdaHandlers(w *worker.Worker, handle recordHandler) map[string]lambda.Handler {
	s3 := func(ctx context.Context, j *worker.Job, r events.S3EventRecord) error {
		return handle(ctx, j, r.S3.Object.Key)
	}
	return map[string]lambda.Handler{
		"S3":       lambda.NewHandler(w.S3(s3)),
		"S3ViaSQS": lambda.NewHandler(w.S3ViaSQS(s3)),
		"SQS": lambda.NewHandler(w.SQS(func(ctx context.Context, j *worker.Job, m events.SQSMessage) error {
			return handle(ctx, j, m.Body)
		})),
		"Kinesis": lambda.NewHandler(w.Kinesis(func(ctx context.Context, j *worker.Job, r events.KinesisEventRecord) error {
			return handle(ctx, j, string(r.Kinesis.Data))
		})),
		"DynamoDB": lambda.NewHandler(w.DynamoDB(func(ctx context.Context, j *worker.Job, r events.DynamoDBEventRecord) error {
			return handle(ctx, j, r.EventID)
		})),
		"Kafka": lambda.NewHandler(w.Kafka(func(ctx context.Context, j *worker.Job, r events.KafkaRecord) error {
			return handle(ctx, j, r.Value)
		})),
		"EventBridge": lambda.NewHandler(w.EventBridge(func(ctx context.Context, j *worker.Job, e events.EventBridgeEvent) error {
			return handle(ctx, j, e.ID)
		})),
	}
}

// payloads has one record from each trigger.
var payloads = map[string]string{
	"S3":          notificationOf("a"),
	"S3ViaSQS":    jsonOf(messagesOf(notificationOf("a"))),
	"SQS":         jsonOf(messagesOf("a")),
	"Kinesis":     jsonOf(kinesisBatch("1")),
	"DynamoDB":    jsonOf(streamBatch("a")),
	"Kafka":       `{"eventSource": "aws:kafka", "records": {"t-0": [{"topic": "t", "offset": 1, "value": "a"}]}}`,
	"EventBridge": `{"id": "a", "source": "shop", "detail-type": "order", "time": "2030-01-31T12:00:00Z"}`,
}

func TestFailedRecordFailsTheInvocation(t *testing.T) {
	_, g, l := open(t)
	for source, batch := range map[string]any{
		"SQS":      messagesOf("1", "2"),
		"S3ViaSQS": messagesOf(notificationOf("1"), notificationOf("2")),
		"Kinesis":  kinesisBatch("1", "2"),
		"DynamoDB": streamBatch("1", "2"),
	} {
		for _, tt := range []struct {
			reportsItems bool
			failing      string
			wantError    bool
			wantListed   int
		}{
			{false, "", false, 0},
			{false, "2", true, 0},
			{false, "12", true, 0},
			{true, "", false, 0},
			{true, "2", false, 1},
			{true, "12", true, 0},
		} {
			w := newWorker(g, l, "scope", &worker.Options{Logger: quiet.Logger, ReportBatchItemFailures: tt.reportsItems})
			response, err := lambdaHandlers(w, func(_ context.Context, _ *worker.Job, text string) error {
				if strings.Contains(tt.failing, text) {
					return errHandler
				}
				return nil
			})[source].Invoke(t.Context(), []byte(jsonOf(batch)))
			if errors.Is(err, errHandler) != tt.wantError || strings.Count(string(response), "itemIdentifier") != tt.wantListed {
				t.Errorf("%s, %+v: %s, %v", source, tt, response, err)
			}
		}
	}
}

func TestHandlersRefuseOtherTriggers(t *testing.T) {
	w, _, _ := open(t)
	calls := 0
	handlers := lambdaHandlers(w, func(context.Context, *worker.Job, string) error {
		calls++
		return nil
	})
	for name, handler := range handlers {
		for source, payload := range payloads {
			calls = 0
			_, err := handler.Invoke(t.Context(), []byte(payload))
			if source == name || (name == "SQS" && source == "S3ViaSQS") {
				if err != nil || calls != 1 {
					t.Errorf("%s handles its own event in %d calls: %v", name, calls, err)
				}
			} else if !errors.Is(err, guard.ErrInvalid) || !strings.Contains(err.Error(), "Worker."+source) || calls != 0 {
				t.Errorf("%s handles an event for %s in %d calls: %v", name, source, calls, err)
			}
		}
		for payload, fix := range map[string]string{
			`{"id": "daily"}`:   "",
			`{"Records": null}`: "",
			`"text"`:            "not a JSON object",
			`{"requestPayload": ` + payloads[name] + `}`:                            "only its requestPayload",
			`{"Records": [{"EventSource": "aws:sns", "Sns": {"Message": "text"}}]}`: "subscribe a queue",
			`[` + payloads["EventBridge"] + `]`:                                     "MaxBatchSize",
		} {
			_, err := handler.Invoke(t.Context(), []byte(payload))
			failsWith(t, err, guard.ErrInvalid, fix)
		}
		for _, payload := range []string{"", "null", "{}", `{"Service": "Amazon S3", "Event": "s3:TestEvent"}`} {
			if _, err := handler.Invoke(t.Context(), []byte(payload)); (err != nil) != (name == "EventBridge") {
				t.Errorf("%s handles %q: %v", name, payload, err)
			}
		}
	}
}

func TestTumblingWindowIsRefused(t *testing.T) {
	w, _, _ := open(t)
	handlers := lambdaHandlers(w, func(context.Context, *worker.Job, string) error { return errHandler })
	const window = `{"window": {"start": "2030-01-01T00:00:00Z", "end": "2030-01-01T00:01:00Z"}, "state": {"total": "7"}, `
	for _, name := range []string{"Kinesis", "DynamoDB"} {
		for _, rest := range []string{payloads[name][1:], `"Records": [], "isFinalInvokeForWindow": true}`} {
			_, err := handlers[name].Invoke(t.Context(), []byte(window+rest))
			failsWith(t, err, guard.ErrInvalid, "TumblingWindowInSeconds")
		}
	}
}

func TestDirectCallWithoutRecords(t *testing.T) {
	w, _, _ := open(t)
	ctx := t.Context()
	_, sqs := w.SQS(nil)(ctx, events.SQSEvent{})
	_, kinesis := w.Kinesis(nil)(ctx, events.KinesisEvent{})
	_, dynamoDB := w.DynamoDB(nil)(ctx, events.DynamoDBEvent{})
	check(t, errors.Join(sqs, kinesis, dynamoDB, w.S3(nil)(ctx, events.S3Event{}), w.Kafka(nil)(ctx, events.KafkaEvent{})))
}

func TestS3ViaSQS(t *testing.T) {
	w, _, _ := open(t)
	r := &recorder{fail: map[string]bool{"broken": true}}
	failed := reportedAsFailed(t, w.S3ViaSQS(func(ctx context.Context, j *worker.Job, e events.S3EventRecord) error {
		return r.handle(ctx, j, e.S3.Object.URLDecodedKey)
	}), messagesOf(
		notificationOf("a+b"),
		jsonOf(map[string]string{"Type": "Notification", "Message": notificationOf("a+b")}),
		`{"Event": "s3:TestEvent"}`,
		notificationOf(".s3fence/profile.json"),
		notificationOf("broken", "c"),
		"text",
		"{}",
		payloads["EventBridge"],
	))
	if want := []guard.Outcome{guard.Created, guard.AlreadyApplied, guard.Created}; failed != "4 5 6 7" || !slices.Equal(r.outcomes, want) {
		t.Errorf("the messages %q failed, after the outcomes %q for %q", failed, r.outcomes, r.began)
	}
}
