// Package trigger checks that the payload of a Lambda invocation comes from the trigger that its handler expects.
// Decoding alone can't, because it turns the payload of any other trigger into an event without records.
package trigger

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"
)

// A Kind is a source of events. Its value describes the payload, for use in errors.
type Kind string

// The sources for which package worker has handlers.
const (
	S3          Kind = "an S3 notification"
	SQS         Kind = "a batch of SQS messages"
	Kinesis     Kind = "a batch of Kinesis records"
	DynamoDB    Kind = "a batch of DynamoDB stream records"
	Kafka       Kind = "a batch of Kafka records"
	EventBridge Kind = "an EventBridge event"
)

// Decode decodes a payload of this kind into event. Only an empty warm-up call and S3's test event may lack
// records. The error is a [*Mismatch], unless the payload is that of a tumbling window.
func (k Kind) Decode(payload []byte, event any) error {
	if len(bytes.TrimSpace(payload)) == 0 {
		payload = []byte("{}")
	}
	err := k.check(payload)
	if err == nil {
		err = Unmarshal(payload, event)
	}
	if err != nil {
		return mismatch("the event is not "+string(k), err, k.fixFor(payload))
	}
	if k == Kinesis || k == DynamoDB {
		return checkNoWindow(payload)
	}
	return nil
}

// checkNoWindow refuses the batch of a trigger that has a tumbling window. No handler returns the window's state.
func checkNoWindow(payload []byte) error {
	var batch struct{ Window *struct{} }
	if err := Unmarshal(payload, &batch); err != nil || batch.Window == nil {
		return err
	}
	return errors.New("the batch belongs to a tumbling window, whose state this handler would drop: " +
		"set the trigger's TumblingWindowInSeconds to 0, or handle the window yourself, and call Worker.Begin")
}

// DecodeNotification decodes the S3 notification in the body of an SQS message into event. SNS may have put the
// notification into an envelope, and it may be an EventBridge event. The error is a [*Mismatch].
func DecodeNotification(body string, event any) error {
	payload, err := notificationIn(body)
	if err == nil {
		err = Unmarshal(payload, event)
	}
	if err != nil {
		return mismatch("the message is not "+string(S3), err, fixForMessage(payload))
	}
	return nil
}

// notificationIn returns the content of a message, with an error unless that is an S3 notification.
func notificationIn(body string) ([]byte, error) {
	payload := []byte(body)
	if envelope := parse(payload); envelope.text("Type") == "Notification" {
		payload = []byte(envelope.text("Message"))
	}
	if len(parse(payload)) == 0 { // a message is never a warm-up call
		return payload, errors.New("it is empty, or not a JSON object")
	}
	payload = asNotification(payload)
	return payload, S3.check(payload)
}

// Unmarshal is [json.Unmarshal], with an error that names no Go type.
func Unmarshal(data []byte, v any) error {
	err := json.Unmarshal(data, v)
	if wrong, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		return fmt.Errorf("%s has a value of the wrong type (%s)", cmp.Or(wrong.Field, "it"), wrong.Value)
	}
	return err
}

// An object is a JSON object whose values are not decoded yet.
type object map[string]json.RawMessage

// parse returns nil if text is not a JSON object.
func parse(text []byte) (o object) {
	if json.Unmarshal(text, &o) != nil {
		return nil
	}
	return o
}

// text returns the value of a field, or "" if it is not a string.
func (o object) text(name string) (value string) {
	if json.Unmarshal(o[name], &value) != nil {
		return ""
	}
	return value
}

func (o object) isS3Test() bool { return o.text("Event") == "s3:TestEvent" }

// A record has the fields that tell the records of different sources apart.
type record struct {
	EventSource            string
	MessageID, Body        string
	S3                     struct{ Bucket struct{ Name string } }
	Kinesis, DynamoDB, SNS *struct{}
}

// records returns an error if o has no list of records.
func (o object) records() (records []record, err error) {
	if list := o["Records"]; list != nil {
		if err := Unmarshal(list, &records); err != nil {
			return nil, err
		}
	}
	if records == nil {
		return nil, o.lacks("list of Records")
	}
	return records, nil
}

func (o object) lacks(what string) error {
	names := slices.Sorted(maps.Keys(o))
	return fmt.Errorf("it has no %s, and its keys include %.40q", what, names[:min(len(names), 5)])
}

// check says why payload is not of this kind.
func (k Kind) check(payload []byte) error {
	var o object
	switch err := json.Unmarshal(payload, &o); {
	case err != nil:
		return errors.New("it is not a JSON object")
	case k == EventBridge:
		return o.checkEventBridge()
	case len(o) == 0, o.isS3Test():
		return nil
	case k == Kafka && parse(o["records"]) == nil:
		return o.lacks("records by partition")
	case k == Kafka:
		return nil
	}
	records, err := o.records()
	for _, r := range records {
		if problem := k.problemOf(r); problem != "" {
			return fmt.Errorf("a record %s, and its source is %q", problem, r.EventSource)
		}
	}
	return err
}

// problemOf says why r is not a record of this kind, or returns "".
func (k Kind) problemOf(r record) string {
	switch {
	case k == S3 && r.S3.Bucket.Name == "":
		return "names no bucket"
	case k == SQS && r.MessageID == "":
		return "has no messageId"
	case k == Kinesis && r.Kinesis == nil:
		return "has no field kinesis"
	case k == DynamoDB && r.DynamoDB == nil:
		return "has no field dynamodb"
	}
	return ""
}

// checkEventBridge requires more than the id that the worker uses. A rule's constant input may have an id too, which
// would make every later event a redelivery of the first.
func (o object) checkEventBridge() error {
	for _, name := range []string{"id", "source", "detail-type", "time"} {
		if o.text(name) == "" {
			return fmt.Errorf("its %q is missing, empty or not a string", name)
		}
	}
	if _, err := time.Parse(time.RFC3339, o.text("time")); err != nil {
		return errors.New(`its "time" is not of the form 2030-01-31T12:00:00Z`)
	}
	return nil
}
