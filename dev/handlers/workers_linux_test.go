package handlers

import (
	"fmt"
	"strings"
	"testing"

	"github.com/s3fence/s3fence/internal/testhelp/lambdaapi"
)

// workersAccount returns an account with a table and a scope, both named after its bucket.
func workersAccount(t *testing.T) *account {
	a := newAccount(t)
	a.shell("s3fence init --workers " + a.namedScope() + " s3://bucket/")
	return a
}

// namedScope returns the flags for the scope of a workersAccount.
func (a *account) namedScope() string {
	return "--issuer dynamodb://" + a.bucket + " --scope " + a.bucket
}

func message(n int) string { return lambdaapi.FIFOMessage("today", n, fmt.Sprint("event-", n)) }

func kafkaRecord(n int) string {
	return fmt.Sprintf(`{"eventSourceArn": "arn:cluster", "records": {"orders-0": [{"topic": "orders", "offset": %d, "timestamp": %[1]d}]}}`, n)
}

func objectChange(n int) string {
	return fmt.Sprintf(`{"bucket": {"name": "photos"}, "object": {"key": "cat.jpg", "etag": "e", "sequencer": "A000%d"}}`, n)
}

// Each example survives a failed write, two deliveries at once, and a write that arrives after a newer one.
// TestHistories in package worker runs the other examples.
func TestWorkerExamples(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		handler, key string
		event        func(n int) string
		want         string
	}{
		{"put", "latest/today.txt", message, "made from event-3"},
		{"worker_messages.handler", "latest/today.txt", message, "made from event-3"},
		{"update", "seen.json", message, `{"event-1":true,"event-2":true,"event-3":true}`},
		{"sequence", "latest/today.txt", message, "fixed event-3"},
		{"eventbridge", "today.txt", func(n int) string { return `{"detail": ` + objectChange(n) + `}` }, "Sequencer:A0003"},
		{"s3", "today.txt", func(n int) string { return `{"Records": [{"s3": ` + objectChange(n) + `}]}` }, "Sequencer:A0003"},
		{"replay", "today.txt", kafkaRecord, "Offset:3"},
	} {
		t.Run(tt.handler, func(t *testing.T) {
			t.Parallel()
			a := workersAccount(t)
			f := a.instances(2, tt.handler)
			f[0].failsAt(a.s3, putOf(tt.key), tt.event(1))
			atOnce(f, func(int) string { return tt.event(1) })
			resume := f[0].pausedAt(a.s3.Hold(putOf(tt.key)), tt.event(2))
			f[1].succeeds(tt.event(3))
			if result := resume(); !succeeded(result) {
				t.Error(result)
			}
			f[0].succeeds(tt.event(1))
			a.wantIn(tt.key, tt.want)
		})
	}
}

// An expiry has the sequencer of its upload. Only that of an unversioned object counts as a later event.
func TestEventBridgeExampleAfterAnExpiry(t *testing.T) {
	t.Parallel()
	upload := func(n int) string { return `{"detail": ` + objectChange(n) + `}` }
	expiry := strings.Replace(upload(1), `"bucket"`, `"reason": "Lifecycle Expiration", "deletion-type": "Permanently Deleted", "bucket"`, 1)
	a := workersAccount(t)
	f := a.instances(2, "eventbridge")
	f[0].succeeds(upload(1), strings.Replace(expiry, `"key"`, `"version-id": "v1", "key"`, 1))
	a.wantIn("today.txt", "EventName: ")
	f[0].failsAt(a.s3, putOf("today.txt"), expiry)
	atOnce(f, func(int) string { return expiry })
	f[0].succeeds(upload(1))
	a.wantIn("today.txt", "EventName:LifecycleExpiration:Delete")
	f[1].succeeds(upload(2), expiry)
	a.wantIn("today.txt", "Sequencer:A0002")
}

// The FIFO example writes one key per group. It rejects a message of a standard queue, even if that has a group.
func TestFIFOExample(t *testing.T) {
	t.Parallel()
	a := workersAccount(t)
	f := a.instance("put")
	f.succeeds(message(1), lambdaapi.FIFOMessage("other", 2, "event-2"))
	f.fails(strings.NewReplacer(`"SequenceNumber":"3",`, "", ".fifo", "").Replace(message(3)))
	if !strings.Contains(f.Log(), "requires a FIFO queue") {
		t.Error("the log does not say why the message was rejected")
	}
	a.wantIn("latest/today.txt", "event-1")
	a.wantIn("latest/other.txt", "event-2")
}

// A higher sequence replaces an event's own output, and never that of a newer event.
func TestReprocessingWithASequence(t *testing.T) {
	t.Parallel()
	a := workersAccount(t)
	buggy := a.instance("put")
	fixed := a.instance("sequence")
	buggy.succeeds(message(1), message(2), lambdaapi.FIFOMessage("today", 2, "kept"))
	fixed.succeeds(message(1))
	a.wantIn("latest/today.txt", "made from event-2")
	fixed.succeeds(message(2), message(1))
	buggy.succeeds(message(2)) // a lowered sequence can't write again
	a.wantIn("latest/today.txt", "fixed event-2")
	fixed.succeeds(message(0)) // the table has no record of it, as after an expiry
	a.wantIn("latest/today.txt", "fixed event-0")
}

func TestReprocessingWithAReplay(t *testing.T) {
	t.Parallel()
	a := workersAccount(t)
	a.instance("stream").succeeds(kafkaRecord(1))
	a.instance("stream", "FIXED=1").succeeds(kafkaRecord(1))
	a.wantIn("today.txt", "fixed:false")
	a.instance("replay", "FIXED=1").succeeds(kafkaRecord(1))
	a.wantIn("today.txt", "fixed:true")
}
