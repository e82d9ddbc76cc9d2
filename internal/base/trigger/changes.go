package trigger

// This file finds the changed objects in a payload, whichever route it has taken.

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"strings"
	"unicode/utf8"
)

// A Change names an object that may have changed. Its key is not encoded.
type Change struct{ Bucket, Key string }

// Notification returns a payload whose only change is c.
func (c Change) Notification() []byte {
	type fields = map[string]any
	s3 := fields{"bucket": fields{"name": c.Bucket}, "object": fields{"key": url.QueryEscape(c.Key)}}
	payload, _ := json.Marshal(fields{"Records": []fields{{"s3": s3}}}) // it has only strings
	return payload
}

// IsQueued reports whether payload is a batch of SQS messages.
func IsQueued(payload []byte) bool {
	records, _ := parse(payload).records()
	return len(records) > 0 && SQS.check(payload) == nil
}

// Changes returns the objects in the payload of an invocation that is not from a queue: a notification, a batch of SNS
// messages, or an EventBridge event. A warm-up call has none.
func Changes(payload []byte) (all []Change, err error) {
	var topic struct {
		Records []struct{ SNS *struct{ Message string } }
	}
	if len(bytes.TrimSpace(payload)) == 0 || (Unmarshal(payload, &topic) == nil && len(parse(payload)) == 0) {
		return nil, nil
	}
	if len(topic.Records) == 0 || topic.Records[0].SNS == nil {
		return ChangesIn(string(payload))
	}
	for _, r := range topic.Records {
		if r.SNS == nil {
			return nil, notAChange(errors.New("only some of its records are from SNS"))
		}
		changes, err := ChangesIn(r.SNS.Message)
		if err != nil {
			return nil, err
		}
		all = append(all, changes...)
	}
	return all, nil
}

// ChangesIn returns the objects in the body of a message. It leaves out test events, and reads, which MinIO reports.
func ChangesIn(body string) (changes []Change, err error) {
	var notification struct {
		Records []struct {
			EventSource, EventName string
			S3                     struct {
				Bucket struct{ Name string }
				Object struct{ Key string }
			}
		}
	}
	payload, err := notificationIn(body)
	if err == nil {
		err = Unmarshal(payload, &notification)
	}
	if err != nil {
		return nil, notAChange(err)
	}
	for _, r := range notification.Records {
		key := r.S3.Object.Key
		if r.EventSource != "ceph:s3" { // only Ceph doesn't encode it
			if key, err = url.QueryUnescape(key); err != nil {
				return nil, mismatch("", err, encodeKey)
			}
		}
		switch {
		case key == "":
			return nil, notAChange(errors.New("a record names no key"))
		case !utf8.ValidString(key): // no object has such a key, and JSON would turn it into another
			return nil, &Mismatch{"a record's key is not UTF-8 once it is decoded", encodeKey}
		case !strings.Contains(r.EventName, "ObjectAccessed"):
			changes = append(changes, Change{r.S3.Bucket.Name, key})
		}
	}
	return changes, nil
}

func notAChange(cause error) error {
	return fmt.Errorf("the event is neither an S3 notification nor an EventBridge event of S3: %w; "+
		"send this function only the bucket's events, unchanged, directly or through SNS, EventBridge or SQS", cause)
}
