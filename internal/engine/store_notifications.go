package engine

import (
	"net/url"
	"slices"
	"strings"
)

// A CreationEvent is the event that a bucket sends for a new object.
type CreationEvent string

// The events of a PutObject, a CopyObject and a CompleteMultipartUpload. No guarded write causes EventCopy.
const (
	EventPut   CreationEvent = "s3:ObjectCreated:Put"
	EventCopy  CreationEvent = "s3:ObjectCreated:Copy"
	EventParts CreationEvent = "s3:ObjectCreated:CompleteMultipartUpload"
)

// AnyCreation is the event of a rule that misses no write.
const AnyCreation = "s3:ObjectCreated:*"

// A NotificationRule sends some events of a bucket to a queue, a topic or a function.
type NotificationRule struct {
	// Destination is an ARN.
	Destination string
	Events      []string
	// Prefix and Suffix limit the keys. They are as the store reports them.
	Prefix, Suffix string
}

// filters returns each prefix and each suffix that the rule may mean. AWS decodes the values. MinIO takes them
// literally, and allows a wildcard at their open ends.
func (r NotificationRule) filters() (prefixes, suffixes []string) {
	decoded := func(value string) string {
		if text, err := url.QueryUnescape(value); err == nil {
			return text
		}
		return value
	}
	return []string{decoded(r.Prefix), strings.TrimSuffix(r.Prefix, "*")}, []string{decoded(r.Suffix), strings.TrimPrefix(r.Suffix, "*")}
}

// sends reports whether the rule sends event for key.
func (r NotificationRule) sends(event CreationEvent, key string) bool {
	prefixes, suffixes := r.filters()
	return (slices.Contains(r.Events, string(event)) || slices.Contains(r.Events, AnyCreation)) &&
		slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(key, prefix) }) &&
		slices.ContainsFunc(suffixes, func(suffix string) bool { return strings.HasSuffix(key, suffix) })
}

// misses reports whether the rule expects to notify its destination of key, but none of all the bucket's rules
// does so for the actual event.
func (r NotificationRule) misses(all []NotificationRule, key string, expected, actual CreationEvent) bool {
	notifies := func(other NotificationRule) bool {
		return other.Destination == r.Destination && other.sends(actual, key)
	}
	return r.sends(expected, key) && !slices.ContainsFunc(all, notifies)
}

// sampleKeys returns keys under prefix, among which is one that the rule covers, if it covers any. A rule with
// narrower filters covers none of them.
func (r NotificationRule) sampleKeys(prefix string) (keys []string) {
	prefixes, suffixes := r.filters()
	for _, start := range prefixes {
		if !strings.HasPrefix(start, prefix) {
			start = prefix
		}
		for _, end := range suffixes {
			keys = append(keys, start+"\x00"+end)
		}
	}
	return keys
}
