package trigger

// This file turns the events that S3 sends to EventBridge into notification records.

import (
	"cmp"
	"encoding/json"
	"net/url"
	"strings"
	"time"
)

// A BusEvent has the fields of an EventBridge event that a notification record needs.
type BusEvent struct {
	Source     string
	DetailType string `json:"detail-type"`
	Region     string
	Time       time.Time
	Detail     json.RawMessage
}

// s3Detail is the detail of S3's events.
type s3Detail struct {
	Bucket struct{ Name string }
	Object struct {
		Key, ETag, Sequencer string
		Size                 *int64
		Version              string `json:"version-id"`
	}
	Reason, Requester string
	Deletion          string `json:"deletion-type"`
	RequestID         string `json:"request-id"`
	SourceIP          string `json:"source-ip-address"`
}

// eventNames has the name of each detail type in a notification, for the types that have only one.
var eventNames = map[string]string{
	"Object Restore Initiated":     "ObjectRestore:Post",
	"Object Restore Completed":     "ObjectRestore:Completed",
	"Object Restore Expired":       "ObjectRestore:Delete",
	"Object Tags Added":            "ObjectTagging:Put",
	"Object Tags Deleted":          "ObjectTagging:Delete",
	"Object ACL Updated":           "ObjectAcl:Put",
	"Object Storage Class Changed": "LifecycleTransition",
	"Object Access Tier Changed":   "IntelligentTiering",
}

// creations has the end of a creation's name, by its reason.
var creations = map[string]string{"POST Object": "Post", "CopyObject": "Copy", "CompleteMultipartUpload": "CompleteMultipartUpload"}

func (d s3Detail) eventName(detailType string) string {
	switch detailType {
	case "Object Created":
		return "ObjectCreated:" + cmp.Or(creations[d.Reason], "Put")
	case "Object Deleted":
		return d.removalName()
	}
	return cmp.Or(eventNames[detailType], detailType)
}

func (d s3Detail) removalName() string {
	name := "ObjectRemoved:Delete"
	if d.Reason == "Lifecycle Expiration" {
		name = "LifecycleExpiration:Delete"
	}
	if d.Deletion == "Delete Marker Created" {
		name += "MarkerCreated"
	}
	return name
}

// S3Record returns the JSON of the record that S3 would have sent in a notification, or nil unless e is S3's event about
// an object. A record's key is encoded, and an event's is not.
func (e BusEvent) S3Record() json.RawMessage {
	var d s3Detail
	if e.Source != "aws.s3" || json.Unmarshal(e.Detail, &d) != nil || d.Bucket.Name == "" || d.Object.Key == "" {
		return nil
	}
	type fields = map[string]any
	object := struct {
		Key       string `json:"key"`
		Size      *int64 `json:"size,omitempty"`
		ETag      string `json:"eTag,omitempty"`
		Version   string `json:"versionId,omitempty"`
		Sequencer string `json:"sequencer,omitempty"`
	}{strings.ReplaceAll(url.QueryEscape(d.Object.Key), "%2F", "/"), d.Object.Size, d.Object.ETag, d.Object.Version, d.Object.Sequencer}
	record, _ := json.Marshal(fields{ // it fails only for a year that no JSON event can have
		"eventSource": "aws:s3", "awsRegion": e.Region, "eventTime": e.Time, "eventName": d.eventName(e.DetailType),
		"userIdentity":      fields{"principalId": d.Requester},
		"requestParameters": fields{"sourceIPAddress": d.SourceIP},
		"responseElements":  fields{"x-amz-request-id": d.RequestID},
		"s3":                fields{"bucket": fields{"name": d.Bucket.Name}, "object": object},
	})
	return record
}

// asNotification returns payload as a notification if it is S3's EventBridge event, and otherwise unchanged.
func asNotification(payload []byte) []byte {
	var e BusEvent
	if json.Unmarshal(payload, &e) != nil {
		return payload
	}
	if record := e.S3Record(); record != nil {
		return []byte(`{"Records":[` + string(record) + `]}`)
	}
	return payload
}
