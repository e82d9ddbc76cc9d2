package worker_test

import (
	"testing"

	"github.com/aws/aws-lambda-go/events"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/worker"
)

const (
	uploaded = "ObjectCreated:Put"
	expired  = "LifecycleExpiration:Delete"
)

// change returns a notification of AWS. The sequencers of the changes ascend with the digit n.
func change(name, n, version string) events.S3EventRecord {
	return s3Record(func(r *events.S3EventRecord) {
		r.EventName = name
		r.S3.Object.Sequencer = "0055AED6DCD90281E" + n
		r.S3.Object.VersionID = version
	})
}

func deleteOutput(t *testing.T, j *worker.Job, want guard.Outcome) {
	t.Helper()
	if res, err := j.Delete(t.Context(), "out", nil); err != nil || res.Outcome != want {
		t.Errorf("event %s deletes: %q, %v; want %q", j.Event(), res.Outcome, err, want)
	}
}

func TestExpiryIsNoRedeliveryOfItsUpload(t *testing.T) {
	// The expiry repeats the upload's sequencer, or has one of its own.
	for _, n := range []string{"1", "2"} {
		w, _, _ := open(t)
		upload := change(uploaded, "1", "")
		expiry := change(expired, n, "")
		put(t, beginS3(t, w, upload), "out", "first", nil, guard.Created)
		deleteOutput(t, beginS3(t, w, expiry), guard.Removed)
		deleteOutput(t, beginS3(t, w, expiry), guard.AlreadyApplied)
		put(t, beginS3(t, w, upload), "out", "first", nil, worker.Superseded)
		put(t, beginS3(t, w, change(uploaded, "3", "")), "out", "next", nil, guard.Created)
		deleteOutput(t, beginS3(t, w, expiry), worker.Superseded)
	}
}

func TestExpiryOfAnOldVersionLeavesTheOutput(t *testing.T) {
	for _, old := range []string{"v1", "null"} {
		w, _, _ := open(t)
		put(t, beginS3(t, w, change(uploaded, "1", old)), "out", "old", nil, guard.Created)
		put(t, beginS3(t, w, change(uploaded, "2", "v2")), "out", "current", nil, guard.Replaced)
		deleteOutput(t, beginS3(t, w, change(expired, "1", old)), worker.Superseded)
	}
}

func TestOtherExpiriesKeepTheirIDs(t *testing.T) {
	for _, name := range []string{expired + "MarkerCreated", "s3:" + expired, "ObjectLifecycle:Expiration:Current", "ObjectRemoved:Delete"} {
		if id := worker.S3ID(change(name, "1", "")); id != `s3 "0055AED6DCD90281E1" "in" "a+b" ""` {
			t.Errorf("the id of %q is %s", name, id)
		}
	}
}

// Release 0.13.0 gave an expiry the id and the place of an upload with its sequencer.
func TestUpgradeWithAnExpiryPending(t *testing.T) {
	w, _, _ := open(t)
	deleteOutput(t, beginS3(t, w, change(uploaded, "1", "")), guard.Removed)
	_, err := beginS3(t, w, change(expired, "1", "")).Delete(t.Context(), "out", nil)
	check(t, err)
	put(t, beginS3(t, w, change(uploaded, "2", "")), "out", "next", nil, guard.Created)
}

// An expiry has a token of its own. With its upload's token, any write in the days between would keep the output.
func TestExpiryDeletesAnOutputThatWasWrittenAgain(t *testing.T) {
	w, _, _ := open(t)
	put(t, beginS3(t, w, change(uploaded, "1", "")), "out", "first", nil, guard.Created)
	put(t, begin(t, w, "backfill"), "out", "corrected", nil, guard.Replaced)
	deleteOutput(t, beginS3(t, w, change(expired, "1", "")), guard.Removed)
}
