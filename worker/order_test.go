package worker_test

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"testing"

	"github.com/aws/aws-lambda-go/events"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/worker"
)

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
	w := worker.New(g, nil, "scope", bySource)
	for _, tt := range []struct{ key, removed, created string }{
		{"never written", "0055AED6DCD90281E2", "0055AED6DCD90281E1"},
		{"never written", "0055AED6DCD90281E4", "0055AED6DCD90281E3"}, // now over a tombstone
	} {
		if res, err := notified(t, w, tt.removed).Delete(t.Context(), tt.key, nil); err != nil || res.Outcome != guard.Removed {
			t.Errorf("event %s deletes: %q, %v", tt.removed, res.Outcome, err)
		}
		put(t, notified(t, w, tt.created), tt.key, "late", nil, worker.Superseded)
		if _, _, err := g.Get(t.Context(), tt.key, nil); !errors.Is(err, guard.ErrNotFound) {
			t.Errorf("after event %s the output exists: %v", tt.created, err)
		}
	}
}

func TestSequencersOfDifferentLengths(t *testing.T) {
	_, g, _ := open(t)
	w := worker.New(g, nil, "scope", bySource)
	put(t, notified(t, w, "617f08299329d189"), "out", "older", nil, guard.Created)
	put(t, notified(t, w, "006A00000000000001"), "out", "newer", nil, guard.Replaced)
	put(t, notified(t, w, "617f08299329d189"), "out", "older", nil, worker.Superseded)
}

// An output that holds the number of a right-padded sequencer outranks every later event.
// Those events must fail, not be dropped.
func TestOutputOfARightPaddedSequencer(t *testing.T) {
	_, g, _ := open(t)
	w := worker.New(g, nil, "scope", bySource)
	put(t, notified(t, w, "17F3A1C2D4E5B6A7"+"00"), "out", "stored", nil, guard.Created)
	res, err := notified(t, w, "17F3A1C2D4E5B6A8").Put(t.Context(), "out", guard.Bytes([]byte("newer")), nil)
	if !errors.Is(err, guard.ErrStale) {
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
