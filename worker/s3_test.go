package worker_test

import (
	"bytes"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-lambda-go/events"

	"github.com/s3fence/s3fence/guard"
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

func TestOrderOfMinIOsSequencersGetsOneWarning(t *testing.T) {
	_, g, l := open(t)
	for _, c := range []struct {
		source   string
		order    worker.Order
		warnings int
	}{
		{"minio:s3", worker.OrderBySource, 1},
		{"minio:s3", worker.OrderByIssuer, 0},
		{"aws:s3", worker.OrderBySource, 0},
		{"ceph:s3", worker.OrderBySource, 0},
	} {
		var log bytes.Buffer
		w := newWorker(g, l, "scope", &worker.Options{Order: c.order, Logger: slog.New(slog.NewTextHandler(&log, nil))})
		r := s3Record(func(r *events.S3EventRecord) { r.EventSource = c.source })
		handler := w.S3(func(context.Context, *worker.Job, events.S3EventRecord) error { return nil })
		check(t, handler(t.Context(), events.S3Event{Records: []events.S3EventRecord{r, r}}))
		beginS3(t, w, r)
		if strings.Count(log.String(), "level=WARN") != c.warnings || strings.Count(log.String(), "overlapping uploads") != c.warnings {
			t.Errorf("%+v: the log is %q", c, &log)
		}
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

// A restore has the place of its upload. As another event, it would fail there at every delivery.
func TestRestoreInTheOrderOfTheSource(t *testing.T) {
	_, g, _ := open(t)
	w := newWorker(g, nil, "scope", bySource)
	put(t, beginS3(t, w, afterUpload("ObjectCreated:Put", 0)), "status", "uploaded", nil, engine.Created)
	put(t, beginS3(t, w, afterUpload("ObjectRestore:Completed", 1)), "status", "restored", nil, worker.Kept)
}

// cephUpload returns Ceph's notification of the nth upload to a key.
func cephUpload(n int) events.S3EventRecord {
	return s3Record(func(r *events.S3EventRecord) {
		r.EventSource = "ceph:s3"
		r.EventTime = r.EventTime.Add(time.Duration(n*n*n) * 31_415_927)
		seconds := binary.LittleEndian.AppendUint32(nil, uint32(r.EventTime.Unix()))
		r.S3.Object.Sequencer = fmt.Sprintf("%X", binary.LittleEndian.AppendUint32(seconds, uint32(r.EventTime.Nanosecond())))
	})
}

func TestOrderOfCephsSequencers(t *testing.T) {
	_, g, _ := open(t)
	w := newWorker(g, nil, "scope", bySource)
	put(t, notified(t, w, "FFFFFFFFFFFFFFFF"), "out", "the highest place that 0.7.0 could store", nil, engine.Created)
	for n := range 24 {
		put(t, beginS3(t, w, cephUpload(n+1)), "out", fmt.Sprint(n), nil, engine.Replaced)
		put(t, beginS3(t, w, cephUpload(n+1)), "out", fmt.Sprint(n), nil, engine.AlreadyApplied)
		put(t, beginS3(t, w, cephUpload(n)), "out", "late", nil, worker.Superseded)
	}
}

// Release 0.7.0 took Ceph's sequencers as they are, like those of any other source.
func TestUpgradeWithCephsEventsPending(t *testing.T) {
	_, g, _ := open(t)
	w := newWorker(g, nil, "scope", bySource)
	for n := 1; n < 24; n++ {
		key := fmt.Sprint("out/", n)
		put(t, notified(t, w, cephUpload(n).S3.Object.Sequencer), key, "by 0.7.0", nil, engine.Created)
		put(t, beginS3(t, w, cephUpload(n-1)), key, "older", nil, worker.Superseded)
		put(t, beginS3(t, w, cephUpload(n)), key, "again", &guard.PutOptions{CreateOnly: n%2 == 0}, worker.Kept)
		put(t, beginS3(t, w, cephUpload(n+1)), key, "newer", nil, engine.Replaced)
	}
	_, err := notified(t, w, cephUpload(2).S3.Object.Sequencer).Delete(t.Context(), "deleted", nil)
	check(t, err)
	put(t, beginS3(t, w, cephUpload(1)), "deleted", "older", nil, worker.Superseded)
}

func TestS3RefusesOtherPayloads(t *testing.T) {
	withCounter, g, _ := open(t)
	for payload, cure := range map[string]string{
		`{"Records":[{"eventSource":"aws:sqs","messageId":"1","body":"{}"}]}`: "Worker.S3ViaSQS",
		`{"Records":[{"EventSource":"aws:sns","Sns":{"Message":"{}"}}]}`:      "events.SNSEvent",
		`{"Records":[{"eventSource":"aws:dynamodb","eventName":"INSERT"}]}`:   `"aws:dynamodb"`,
	} {
		var e events.S3Event
		check(t, json.Unmarshal([]byte(payload), &e))
		for _, w := range []*worker.Worker{withCounter, newWorker(g, nil, "scope", bySource)} {
			err := w.S3(func(context.Context, *worker.Job, events.S3EventRecord) error { return errHandler })(t.Context(), e)
			if !errors.Is(err, engine.ErrInvalid) || !strings.Contains(err.Error(), "not an S3 notification") || !strings.Contains(err.Error(), cure) {
				t.Errorf("%s: %v", payload, err)
			}
		}
	}
}

// When a lifecycle rule of MinIO removes all versions, its event has the sequencer of the newest one.
func TestRemovalOfAllVersionsIsNoRedelivery(t *testing.T) {
	for removal, change := range map[string]string{
		"s3:ObjectRemoved:DeleteAllVersions":     "s3:ObjectCreated:Put",
		"s3:LifecycleDelMarkerExpiration:Delete": "s3:ObjectRemoved:DeleteMarkerCreated",
	} {
		withCounter, g, _ := open(t)
		for key, w := range map[string]*worker.Worker{"by counter": withCounter, "by source": newWorker(g, nil, "scope", bySource)} {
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
			put(t, beginS3(t, w, next), key, "next", nil, engine.Replaced)
			remove(worker.Superseded)
		}
	}
}

func TestS3EventWithoutASequencer(t *testing.T) {
	withCounter, g, _ := open(t)
	withoutCounter := newWorker(g, nil, "scope", bySource)
	var handMade events.S3EventRecord
	handMade.S3.Bucket.Name = "in"
	handMade.S3.Object.Key = "a.jpg"
	for _, w := range []*worker.Worker{withCounter, withoutCounter} {
		_, err := w.BeginS3(t.Context(), handMade)
		failsWith(t, err, engine.ErrInvalid, `set s3.object.sequencer to "1000"`)
	}
	handMade.ResponseElements = map[string]string{"x-amz-request-id": "R1"}
	_, err := withoutCounter.BeginS3(t.Context(), handMade)
	failsWith(t, err, engine.ErrInvalid, "has no sequencer")
	handMade.S3.Object.Sequencer = "1000"
	put(t, beginS3(t, withCounter, handMade), "by counter", "A", nil, engine.Created)
	put(t, beginS3(t, withoutCounter, handMade), "by source", "A", nil, engine.Created)
}

var bySource = &worker.Options{Logger: slog.New(slog.DiscardHandler), Order: worker.OrderBySource}

// notified begins the job of a notification about one input object.
func notified(t *testing.T, w *worker.Worker, sequencer string) *worker.Job {
	t.Helper()
	j, err := w.BeginS3(t.Context(), s3Record(func(r *events.S3EventRecord) { r.S3.Object.Sequencer = sequencer }))
	if err != nil {
		t.Fatal(err)
	}
	return j
}

func TestRemovalOvertakesCreate(t *testing.T) {
	_, g, _ := open(t)
	w := newWorker(g, nil, "scope", bySource)
	for _, tt := range []struct{ key, removed, created string }{
		{"never written", "0055AED6DCD90281E2", "0055AED6DCD90281E1"},
		{"never written", "0055AED6DCD90281E4", "0055AED6DCD90281E3"}, // now over a tombstone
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
	_, g, _ := open(t)
	w := newWorker(g, nil, "scope", bySource)
	put(t, notified(t, w, "617f08299329d189"), "out", "older", nil, engine.Created)
	put(t, notified(t, w, "006A00000000000001"), "out", "newer", nil, engine.Replaced)
	put(t, notified(t, w, "617f08299329d189"), "out", "older", nil, worker.Superseded)
}

// An output that holds the number of a right-padded sequencer outranks every later event.
// Those events must fail, not be dropped.
func TestOutputOfARightPaddedSequencer(t *testing.T) {
	_, g, _ := open(t)
	w := newWorker(g, nil, "scope", bySource)
	put(t, notified(t, w, "17F3A1C2D4E5B6A7"+"00"), "out", "stored", nil, engine.Created)
	res, err := notified(t, w, "17F3A1C2D4E5B6A8").Put(t.Context(), "out", engine.Bytes([]byte("newer")), nil)
	if !errors.Is(err, engine.ErrStale) {
		t.Errorf("got %q, %v", res.Outcome, err)
	}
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

// The newer sequencer ends in a zero, as one that was padded on the right does.
func TestLateShorterSequencer(t *testing.T) {
	_, g, _ := open(t)
	w := newWorker(g, nil, "scope", bySource)
	put(t, notified(t, w, "17F3A1C2D4E5B6A710"), "out", "newer", nil, engine.Created)
	put(t, notified(t, w, "F7F3A1C2D4E5B6A7"), "out", "older", nil, worker.Superseded)
}
