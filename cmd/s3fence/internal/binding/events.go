package binding

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"time"

	"github.com/aws/aws-lambda-go/events"

	"github.com/s3fence/s3fence/internal/base/advice"
	"github.com/s3fence/s3fence/internal/base/usage"
)

// A payload is the event of an invocation, or the body of a message. It is nil if that is not a JSON object.
type payload map[string]json.RawMessage

var errNoDict = errors.New("it is not a dict")

func parsePayload(text []byte) (p payload) {
	if json.Unmarshal(text, &p) != nil {
		return nil
	}
	return p
}

// text returns the value of a field, or "" if it is not a string.
func (p payload) text(name string) (value string) {
	if json.Unmarshal(p[name], &value) != nil {
		return ""
	}
	return value
}

// recordsOf decodes the records of an event. Only an empty warm-up call and S3's test event may lack them.
func recordsOf[R any](p payload) ([]R, error) {
	if p == nil {
		return nil, errNoDict
	}
	if len(p) == 0 || p.isS3Test() {
		return []R{}, nil
	}
	var records []R
	if list := p["Records"]; list != nil {
		if err := decode(list, &records); err != nil {
			return nil, err
		}
	}
	if records == nil {
		names := slices.Sorted(maps.Keys(p))
		return nil, fmt.Errorf("it has no list of Records, and its keys include %.40q", names[:min(len(names), 5)])
	}
	return records, nil
}

func (p payload) isS3Test() bool { return p.text("Event") == "s3:TestEvent" }

func (p payload) isOnFailureRecord() bool { return p["requestPayload"] != nil }

func (p payload) s3Records() ([]events.S3EventRecord, error) {
	records, err := recordsOf[events.S3EventRecord](p)
	for _, r := range records {
		if r.S3.Bucket.Name == "" {
			return nil, fmt.Errorf("a record names no bucket, and its source is %q", r.EventSource)
		}
	}
	return records, err
}

func (p payload) sqsMessages() ([]events.SQSMessage, error) {
	messages, err := recordsOf[events.SQSMessage](p)
	for _, m := range messages {
		if m.MessageId == "" { // another trigger would ignore a list of failed messages
			return nil, fmt.Errorf("a record has no messageId, and its source is %q", m.EventSource)
		}
	}
	return messages, err
}

// eventBridgeEvent requires more than the id that the worker uses. A rule's constant input may have an id too, which
// would make every later event a redelivery of the first.
func (p payload) eventBridgeEvent() (e events.EventBridgeEvent, err error) {
	if p == nil {
		return e, errNoDict
	}
	for _, name := range []string{"id", "source", "detail-type", "time"} {
		if p.text(name) == "" {
			return e, fmt.Errorf("its %q is missing, empty or not a string", name)
		}
	}
	e.ID = p.text("id")
	if e.Time, err = time.Parse(time.RFC3339, p.text("time")); err != nil {
		return e, errors.New(`its "time" is not of the form 2030-01-31T12:00:00Z`)
	}
	return e, nil
}

// notificationIn returns the S3 notification in a message, which SNS may have put into an envelope, and its records.
func notificationIn(m events.SQSMessage) (payload, []events.S3EventRecord, error) {
	p := parsePayload([]byte(m.Body))
	if p.text("Type") == "Notification" {
		p = parsePayload([]byte(p.text("Message")))
	}
	if len(p) == 0 { // a message is never a warm-up call
		return nil, nil, errors.New("it is empty, or not a JSON object")
	}
	records, err := p.s3Records()
	return p, records, err
}

// fixFor returns the fix for an event that the handler's decorator does not take. It returns "" if the event's
// source is unknown.
func fixFor(event []byte) string {
	var array []json.RawMessage
	if json.Unmarshal(event, &array) == nil && len(array) > 0 {
		if _, err := parsePayload(array[0]).eventBridgeEvent(); err == nil {
			return "@worker.eventbridge takes one event at a time, but the bus has sent an array: set its MaxBatchSize to 1"
		}
	}
	p := parsePayload(event)
	if p.isOnFailureRecord() {
		return advice.ResendPayload
	}
	if records, _ := p.s3Records(); len(records) > 0 || p.isS3Test() {
		return "use @worker.s3 for a bucket's notifications"
	}
	if messages, _ := p.sqsMessages(); len(messages) > 0 {
		for _, m := range messages {
			if _, _, err := notificationIn(m); err == nil {
				return "use @worker.s3_via_sqs for notifications that arrive through a queue"
			}
		}
		return "use @worker.sqs for a queue's messages"
	}
	if _, err := p.eventBridgeEvent(); err == nil {
		return "use @worker.eventbridge for the events of a bus or a schedule"
	}
	if records, _ := recordsOf[payload](p); len(records) > 0 && records[0]["Sns"] != nil {
		return "subscribe a queue to the SNS topic, and use @worker.s3_via_sqs for a bucket's notifications, or @worker.sqs for other messages; " +
			"without a queue, pass json.loads of each notification's Message to a handler from @worker.s3"
	}
	return ""
}

const (
	otherTriggers = "a Worker handles only the triggers of @worker.s3, @worker.s3_via_sqs, @worker.sqs and @worker.eventbridge"
	constantInput = "the usual cause is a constant input or an input transformer on the rule or schedule: " +
		"remove it, because s3fence needs the event's own id to tell a new event from a redelivery"
)

// badEvent returns the error for an event that could not be decoded. It uses problem and fix unless err shows a
// common mistake in a handmade event.
func badEvent(problem string, err error, fix string) error {
	switch {
	case errors.As(err, new(url.EscapeError)):
		return usage.Errorf("a record's key has an %w: encode the key with urllib.parse.quote_plus, as S3 does", err)
	case errors.As(err, new(*time.ParseError)):
		return usage.Errorf("a record has an invalid time: write it with a time zone, as in 2030-01-31T12:00:00Z")
	}
	return usage.Errorf("%s: %w; %s", problem, err, fix)
}
