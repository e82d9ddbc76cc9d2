package worker_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-lambda-go/events"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/worker"
)

func beginS3(t *testing.T, w *worker.Worker, r events.S3EventRecord) *worker.Job {
	t.Helper()
	j, err := w.BeginS3(t.Context(), r)
	check(t, err)
	return j
}

// afterUpload returns a notification with the sequencer of an upload, some days after that.
func afterUpload(name string, days int) events.S3EventRecord {
	return s3Record(func(r *events.S3EventRecord) {
		r.EventName = name
		r.EventTime = r.EventTime.AddDate(0, 0, days)
	})
}

func TestRestoreIsNoRedeliveryOfItsUpload(t *testing.T) {
	w, _, _ := open(t)
	upload := afterUpload("ObjectCreated:Put", 0)
	put(t, beginS3(t, w, upload), "status", "uploaded", nil, engine.Created)
	for i, r := range []events.S3EventRecord{
		afterUpload("LifecycleTransition", 1),
		afterUpload("ObjectRestore:Post", 2),
		afterUpload("ObjectRestore:Completed", 2),
		afterUpload("ObjectRestore:Delete", 3),
		afterUpload("ObjectRestore:Completed", 4),
	} {
		put(t, beginS3(t, w, r), "status", fmt.Sprint(i), nil, engine.Replaced)
		r.EventTime = r.EventTime.In(time.FixedZone("elsewhere", 3600))
		put(t, begin(t, w, worker.S3ID(r)), "status", fmt.Sprint(i), nil, engine.AlreadyApplied)
	}
	put(t, beginS3(t, w, upload), "status", "uploaded", nil, worker.Superseded)
}

// MinIO calls a change of tags or of a lock a creation, but gives it the sequencer of the upload.
func TestMinIOsTaggingIsNoRedeliveryOfItsUpload(t *testing.T) {
	w, _, _ := open(t)
	put(t, beginS3(t, w, afterUpload("s3:ObjectCreated:Put", 0)), "tags", "none", nil, engine.Created)
	for i, name := range []string{"PutTagging", "PutTagging", "DeleteTagging", "PutRetention", "PutLegalHold"} {
		r := afterUpload("s3:ObjectCreated:"+name, i+1)
		put(t, beginS3(t, w, r), "tags", fmt.Sprint(i), nil, engine.Replaced)
		put(t, beginS3(t, w, r), "tags", fmt.Sprint(i), nil, engine.AlreadyApplied)
	}
}

// With another id, an event that an earlier release has recorded would get a new token.
func TestEventWithItsOwnSequencerKeepsItsID(t *testing.T) {
	for _, name := range []string{
		"", "ObjectCreated:Copy", "ObjectRemoved:DeleteMarkerCreated", "LifecycleExpiration:Delete",
		"s3:ObjectCreated:Put", "s3:ObjectRemoved:Delete", // MinIO
		"ObjectLifecycle:Expiration:Current", "ObjectSynced:Create", // Ceph
	} {
		if id := worker.S3ID(afterUpload(name, 1)); id != `s3 "0055AED6DCD90281E5" "in" "a+b" "v1"` {
			t.Errorf("the id of %q is %s", name, id)
		}
	}
}

func TestS3RefusesOtherPayloads(t *testing.T) {
	w, _, _ := open(t)
	for payload, cure := range map[string]string{
		`{"Records":[{"eventSource":"aws:sqs","messageId":"1","body":"{}"}]}`: "Worker.S3ViaSQS",
		`{"Records":[{"EventSource":"aws:sns","Sns":{"Message":"{}"}}]}`:      "events.SNSEvent",
		`{"Records":[{"eventSource":"aws:dynamodb","eventName":"INSERT"}]}`:   `"aws:dynamodb"`,
	} {
		var e events.S3Event
		check(t, json.Unmarshal([]byte(payload), &e))
		err := w.S3(func(context.Context, *worker.Job, events.S3EventRecord) error { return errHandler })(t.Context(), e)
		if !errors.Is(err, engine.ErrInvalid) || !strings.Contains(err.Error(), "not an S3 notification") || !strings.Contains(err.Error(), cure) {
			t.Errorf("%s: %v", payload, err)
		}
	}
}

// When a lifecycle rule of MinIO removes all versions, its event has the sequencer of the newest one.
func TestRemovalOfAllVersionsIsNoRedelivery(t *testing.T) {
	for removal, change := range map[string]string{
		"s3:ObjectRemoved:DeleteAllVersions":     "s3:ObjectCreated:Put",
		"s3:LifecycleDelMarkerExpiration:Delete": "s3:ObjectRemoved:DeleteMarkerCreated",
	} {
		w, _, _ := open(t)
		const key = "out"
		remove := func(want engine.Outcome) {
			t.Helper()
			if res, err := beginS3(t, w, afterUpload(removal, 1)).Delete(t.Context(), key, nil); err != nil || res.Outcome != want {
				t.Errorf("%s %s: %q, %v; want %q", removal, key, res.Outcome, err, want)
			}
		}
		put(t, beginS3(t, w, afterUpload(change, 0)), key, "first", nil, engine.Created)
		remove(engine.Removed)
		remove(engine.AlreadyApplied)
		put(t, beginS3(t, w, afterUpload(change, 0)), key, "first", nil, worker.Superseded)
		next := s3Record(func(r *events.S3EventRecord) { r.S3.Object.Sequencer = "0055AED6DCD90281E6" })
		put(t, beginS3(t, w, next), key, "next", nil, engine.Created)
		remove(worker.Superseded)
	}
}

func TestS3EventWithoutASequencer(t *testing.T) {
	w, _, _ := open(t)
	var handMade events.S3EventRecord
	handMade.S3.Bucket.Name = "in"
	handMade.S3.Object.Key = "a.jpg"
	_, err := w.BeginS3(t.Context(), handMade)
	failsWith(t, err, engine.ErrInvalid, `set s3.object.sequencer to "1000"`)
	handMade.S3.Object.Sequencer = "1000"
	put(t, beginS3(t, w, handMade), "out", "A", nil, engine.Created)
}

// notified begins the job of a notification about one input object.
func notified(t *testing.T, w *worker.Worker, sequencer string) *worker.Job {
	t.Helper()
	r := onAWS(uploaded, 1)
	r.S3.Object.Sequencer = sequencer
	return beginS3(t, w, r)
}

func TestRemovalOvertakesCreate(t *testing.T) {
	w, g, _ := open(t)
	for _, tt := range []struct{ key, removed, created string }{
		{"never written", "0055AED6DCD90281E2", "0055AED6DCD90281E1"},
		{"never written", "0055AED6DCD90281E4", "0055AED6DCD90281E3"}, // now over a delete
	} {
		if res, err := notified(t, w, tt.removed).Delete(t.Context(), tt.key, nil); err != nil || res.Outcome != engine.Removed {
			t.Errorf("event %s deletes: %q, %v", tt.removed, res.Outcome, err)
		}
		put(t, notified(t, w, tt.created), tt.key, "late", nil, worker.Superseded)
		if _, _, err := g.Get(t.Context(), tt.key, nil); !errors.Is(err, engine.ErrNotFound) {
			t.Errorf("after event %s the output exists: %v", tt.created, err)
		}
	}
}

func TestSequencersOfDifferentLengths(t *testing.T) {
	w, _, _ := open(t)
	put(t, notified(t, w, "617f08299329d189"), "out", "older", nil, engine.Created)
	put(t, notified(t, w, "006A00000000000001"), "out", "newer", nil, engine.Replaced)
	put(t, notified(t, w, "617f08299329d189"), "out", "older", nil, worker.Superseded)
}

func TestS3SkipsOwnKeys(t *testing.T) {
	w, _, _ := open(t)
	var e events.S3Event
	for _, key := range []string{
		".s3fence/scopes/a.json", "team/.s3fence/staging/0a", "team%2F.s3fence%2Fcounters%2Fa.json", "%2Es3fence/probe-1/a",
		"in/a.s3fence/b", "100%",
	} {
		e.Records = append(e.Records, s3Record(func(r *events.S3EventRecord) { r.S3.Object.Key = key }))
	}
	var handled []string
	err := w.S3(func(_ context.Context, j *worker.Job, r events.S3EventRecord) error {
		if handled = append(handled, r.S3.Object.Key); j.Token().Number() != int64(len(handled)) {
			t.Errorf("%s has token %d: a skipped event took a number", r.S3.Object.Key, j.Token().Number())
		}
		return nil
	})(t.Context(), e)
	if want := []string{"in/a.s3fence/b", "100%"}; err != nil || !slices.Equal(handled, want) {
		t.Errorf("handled %q, %v; want %q", handled, err, want)
	}
}

func TestLateShorterSequencer(t *testing.T) {
	w, _, _ := open(t)
	put(t, notified(t, w, "17F3A1C2D4E5B6A710"), "out", "newer", nil, engine.Created)
	put(t, notified(t, w, "F7F3A1C2D4E5B6A7"), "out", "older", nil, worker.Superseded)
}
