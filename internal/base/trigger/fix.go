package trigger

import (
	"encoding/json"
	"errors"
	"net/url"
	"slices"
	"time"

	"github.com/s3fence/s3fence/internal/base/advice"
)

// The fixes for a payload. Package advice has their words.
const (
	// ResendPayload is for a failed event that was resent inside the record in which Lambda had stored it.
	ResendPayload advice.Kind = "resend-payload"

	encodeKey      advice.Kind = "encode-key"
	timeZone       advice.Kind = "time-zone"
	constantInput  advice.Kind = "constant-input"
	arrayOfEvents  advice.Kind = "one-event"
	throughAQueue  advice.Kind = "through-a-queue"
	anotherQueue   advice.Kind = "another-queue"
	otherTriggers  advice.Kind = "handler"
	useS3          advice.Kind = "handler/s3"
	useS3ViaSQS    advice.Kind = "handler/s3-via-sqs"
	useSQS         advice.Kind = "handler/sqs"
	useEventBridge advice.Kind = "handler/eventbridge"
	useKinesis     advice.Kind = "handler/kinesis"
	useDynamoDB    advice.Kind = "handler/dynamodb"
	useKafka       advice.Kind = "handler/kafka"
)

// A Mismatch says why a handler can't take a payload, and what to do.
type Mismatch struct {
	Problem string
	Fix     advice.Kind
}

func (m *Mismatch) Error() string { return m.Problem + "; " + advice.Of(m.Fix).Text }

// mismatch uses problem and fix unless cause shows a common mistake in a handmade event.
func mismatch(problem string, cause error, fix advice.Kind) *Mismatch {
	switch {
	case errors.As(cause, new(url.EscapeError)):
		return &Mismatch{"a record's key has an " + cause.Error(), encodeKey}
	case errors.As(cause, new(*time.ParseError)):
		return &Mismatch{"a record has an invalid time", timeZone}
	}
	return &Mismatch{problem + ": " + cause.Error(), fix}
}

// fixFor returns the fix for a payload that a handler of this kind does not take.
func (k Kind) fixFor(payload []byte) advice.Kind {
	var array []json.RawMessage
	if json.Unmarshal(payload, &array) == nil && len(array) > 0 && EventBridge.check(array[0]) == nil {
		return arrayOfEvents
	}
	o := parse(payload)
	records, _ := o.records()
	hasRecordsOf := func(other Kind) bool { return other != k && len(records) > 0 && other.check(payload) == nil }
	switch {
	case o.isOnFailureRecord():
		return ResendPayload
	case hasRecordsOf(S3), o.isS3Test():
		return useS3
	case hasRecordsOf(SQS) && slices.ContainsFunc(records, carriesNotification):
		return useS3ViaSQS
	case hasRecordsOf(SQS):
		return useSQS
	case hasRecordsOf(Kinesis):
		return useKinesis
	case hasRecordsOf(DynamoDB):
		return useDynamoDB
	case k != Kafka && parse(o["records"]) != nil:
		return useKafka
	case k != EventBridge && o.checkEventBridge() == nil:
		return useEventBridge
	case len(records) > 0 && records[0].SNS != nil:
		return throughAQueue
	case k == EventBridge:
		return constantInput
	}
	return otherTriggers
}

// fixForMessage returns the fix for the content of a message that is not an S3 notification.
func fixForMessage(payload []byte) advice.Kind {
	if parse(payload).isOnFailureRecord() {
		return ResendPayload
	}
	return anotherQueue
}

func (o object) isOnFailureRecord() bool { return o["requestPayload"] != nil }

func carriesNotification(r record) bool {
	_, err := notificationIn(r.Body)
	return err == nil
}
