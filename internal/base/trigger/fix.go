package trigger

import (
	"encoding/json"
	"errors"
	"net/url"
	"slices"
	"time"

	"github.com/s3fence/s3fence/internal/base/advice"
)

// A Mismatch says why a handler can't take a payload, and what to do.
type Mismatch struct {
	Problem string
	Fix     advice.Fix
}

func (m *Mismatch) Error() string { return m.Problem + "; " + m.Fix.Go }

// mismatch uses problem and fix unless cause shows a common mistake in a handmade event.
func mismatch(problem string, cause error, fix advice.Fix) *Mismatch {
	switch {
	case errors.As(cause, new(url.EscapeError)):
		return &Mismatch{"a record's key has an " + cause.Error(), advice.Fix{
			Go:     "encode the key with url.QueryEscape, as S3 does",
			Python: "encode the key with urllib.parse.quote_plus, as S3 does",
		}}
	case errors.As(cause, new(*time.ParseError)):
		return &Mismatch{"a record has an invalid time", advice.Plain("write it with a time zone, as in 2030-01-31T12:00:00Z")}
	}
	return &Mismatch{problem + ": " + cause.Error(), fix}
}

var (
	otherTriggers = advice.Fix{
		Go:     "for a payload of your own, write an ordinary Lambda handler that calls Worker.Begin",
		Python: "a Worker handles only the triggers of @worker.s3, @worker.s3_via_sqs, @worker.sqs and @worker.eventbridge",
	}
	constantInput = advice.Plain("the usual cause is a constant input or an input transformer on the rule or schedule: " +
		"remove it, because s3fence needs the event's own id to tell a new event from a redelivery")
	arrayOfEvents = advice.Fix{
		Go:     "Worker.EventBridge takes one event at a time, but the bus has sent an array: set its MaxBatchSize to 1",
		Python: "@worker.eventbridge takes one event at a time, but the bus has sent an array: set its MaxBatchSize to 1",
	}
	throughAQueue = advice.Fix{
		Go: "subscribe a queue to the SNS topic, and use Worker.S3ViaSQS for a bucket's notifications, or Worker.SQS for other messages; " +
			"without a queue, pass each notification's Message to the Invoke method of a handler from Worker.S3",
		Python: "subscribe a queue to the SNS topic, and use @worker.s3_via_sqs for a bucket's notifications, or @worker.sqs for other messages; " +
			"without a queue, pass json.loads of each notification's Message to a handler from @worker.s3",
	}
)

// use recommends a method of Go's Worker, or a decorator of Python's. The decorator is "" if Python has none.
func use(method, decorator, purpose string) advice.Fix {
	fix := advice.Fix{Go: "use Worker." + method + " for " + purpose, Python: otherTriggers.Python}
	if decorator != "" {
		fix.Python = "use @worker." + decorator + " for " + purpose
	}
	return fix
}

// fixFor returns the fix for a payload that a handler of this kind does not take.
func (k Kind) fixFor(payload []byte) advice.Fix {
	var array []json.RawMessage
	if json.Unmarshal(payload, &array) == nil && len(array) > 0 && EventBridge.check(array[0]) == nil {
		return arrayOfEvents
	}
	o := parse(payload)
	records, _ := o.records()
	hasRecordsOf := func(other Kind) bool { return other != k && len(records) > 0 && other.check(payload) == nil }
	switch {
	case o.isOnFailureRecord():
		return advice.Plain(advice.ResendPayload)
	case hasRecordsOf(S3), o.isS3Test():
		return use("S3", "s3", "a bucket's notifications")
	case hasRecordsOf(SQS) && slices.ContainsFunc(records, carriesNotification):
		return use("S3ViaSQS", "s3_via_sqs", "notifications that arrive through a queue")
	case hasRecordsOf(SQS):
		return use("SQS", "sqs", "a queue's messages")
	case hasRecordsOf(Kinesis):
		return use("Kinesis", "", "the records of a Kinesis stream")
	case hasRecordsOf(DynamoDB):
		return use("DynamoDB", "", "the records of a DynamoDB stream")
	case k != Kafka && parse(o["records"]) != nil:
		return use("Kafka", "", "the records of a Kafka topic")
	case k != EventBridge && o.checkEventBridge() == nil:
		return use("EventBridge", "eventbridge", "the events of a bus or a schedule")
	case len(records) > 0 && records[0].SNS != nil:
		return throughAQueue
	case k == EventBridge:
		return constantInput
	}
	return otherTriggers
}

// fixForMessage returns the fix for the content of a message that is not an S3 notification.
func fixForMessage(payload []byte) advice.Fix {
	if parse(payload).isOnFailureRecord() {
		return advice.Plain(advice.ResendPayload)
	}
	return advice.Fix{
		Go:     "send other messages to another queue, and handle them with Worker.SQS",
		Python: "send other messages to another queue, and handle them with @worker.sqs",
	}
}

func (o object) isOnFailureRecord() bool { return o["requestPayload"] != nil }

func carriesNotification(r record) bool {
	_, err := notificationIn(r.Body)
	return err == nil
}
