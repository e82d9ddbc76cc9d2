package worker_test

import (
	"testing"

	"github.com/aws/aws-lambda-go/events"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/worker"
)

// The object expires and is uploaded again, and the notification of the expiry arrives last.
func TestDelayedExpiryLeavesALaterOutput(t *testing.T) {
	for name, start := range map[string]func(*testing.T, *worker.Worker, events.S3EventRecord) *worker.Job{
		"BeginS3": func(t *testing.T, w *worker.Worker, r events.S3EventRecord) *worker.Job { return beginS3(t, w, r) },
		"Begin": func(t *testing.T, w *worker.Worker, r events.S3EventRecord) *worker.Job {
			return begin(t, w, worker.S3ID(r))
		},
	} {
		t.Run(name, func(t *testing.T) {
			w, g, _ := open(t)
			put(t, start(t, w, change(uploaded, "1", "")), "out", "first", nil, guard.Created)
			put(t, start(t, w, change(uploaded, "2", "")), "out", "next", nil, guard.Replaced)
			deleteOutput(t, start(t, w, change(expired, "1", "")), worker.Superseded)
			if got := read(t, g, "out"); got != "next" {
				t.Errorf("the output is %q", got)
			}
		})
	}
}

func TestExpiryFollowsTheSequencesOfItsUpload(t *testing.T) {
	for _, sequence := range []int64{0, guard.MaxSequence} {
		w, _, _ := open(t)
		put(t, begin(t, w, worker.S3ID(change(uploaded, "1", ""))), "out", "first", &guard.PutOptions{Sequence: 2}, guard.Created)
		put(t, begin(t, w, worker.S3ID(change(expired, "1", ""))), "out", "gone", &guard.PutOptions{Sequence: sequence}, guard.Replaced)
	}
}
