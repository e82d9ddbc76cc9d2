package worker

import (
	"context"
	"errors"
	"slices"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/storefault"
)

// Stamp returns a short text for the handler to put into its output: as a JSON field, in a comment, or
// in a file's metadata. It is random, new for each job, and safe to publish.
//
// Without KMS, [Job.Put] fails for minutes if a small object keeps getting the same bytes, even if that is only
// every five minutes, or if it is replaced a few hundred times in 7.5 minutes.
// Bytes that contain the job's stamp have no such limit. Put searches
// them for it, so it must be in a part that is not compressed, such as the name in a gzip header.
// Since each delivery has another stamp, a redelivery is [Kept], and not [guard.AlreadyApplied].
//
// If a job puts the same bytes twice, at one key or at two, the second put can still fail: see
// [guard.Stamp]. Don't hand stamped bytes to another writer before the job has put them.
func (j *Job) Stamp() string { return j.stamp.String() }

// kmsCure is the second cure for a write that must wait.
const kmsCure = ", or encrypt with KMS (" + storefault.KMSReaders + ")"

// stampCure is the first cure for a put that must wait.
func (j *Job) stampCure() string {
	const cure = "put job.Stamp() into the bytes, and let each put of a job have other bytes"
	if j.isFresh() {
		return cure + " (a fresh job has a stamp of its own)"
	}
	return cure
}

// namingCures calls put with o. Wherever the write must wait, or later ones soon will, it names the cures.
func (w *Worker) namingCures(ctx context.Context, stampCure string, o guard.PutOptions, put func(*guard.PutOptions) (guard.Result, error)) (guard.Result, error) {
	if wait := o.Wait; wait != nil {
		o.Wait = func(waiting guard.Waiting) {
			waiting.Why += "; to avoid such waits, " + stampCure + kmsCure
			wait(waiting)
		}
	}
	res, err := put(&o)
	if res.NearWait != "" && w.warnedOfWait.CompareAndSwap(false, true) {
		w.log.WarnContext(ctx, "events that write this key may soon fail: "+stampCure+kmsCure, "url", res.URL, "why", res.NearWait)
	}
	r, refused := errors.AsType[*guard.Refusal](err)
	if refused && r.Reason == guard.ErrRepeatableETag && !o.StrictETag {
		r.Detail += "; to avoid this, " + stampCure
		if !slices.Contains(r.Cures, guard.Cure{Kind: guard.CureUniqueETags}) && !slices.Contains([]string{"aws:kms", "aws:kms:dsse"}, o.SSE) {
			r.Detail += kmsCure
		}
	}
	return res, err
}
