package worker

import (
	"context"
	"errors"
	"slices"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/storefault"
)

// Stamp returns a short random string that gives the output a unique ETag. Include it in the content,
// for example as a JSON field, in a comment, or in the file format's own metadata. Each job has a new
// stamp, and it is safe to publish.
//
// Without SSE-KMS, [Job.Put] fails for several minutes if a small object is repeatedly written with
// identical content, even only every five minutes, or is replaced a few hundred times in 7.5 minutes.
// Content that contains the job's stamp has no such limit. Put searches the content for the stamp, so
// the stamp must be in an uncompressed part, such as the name in a gzip header. Because each delivery
// has a different stamp, a redelivery has the outcome [Kept] instead of [guard.AlreadyApplied].
//
// If a job puts identical content twice, to the same key or to different keys, the second put can still
// fail: see [guard.Stamp]. At a different key, this can happen if that key's recent ETags are unknown,
// or if several processes replace that key more than a dozen times per second. Do not pass stamped
// content to another writer before the job has put it.
func (j *Job) Stamp() string { return j.stamp.String() }

// kmsCure is the second part of the hint for a write that must wait.
const kmsCure = ", or encrypt with KMS (" + storefault.KMSReaders + ")"

// stampCure returns the first part of the hint for a write that must wait.
func (j *Job) stampCure() string {
	const cure = "put job.Stamp() into the bytes, and let each put of a job have other bytes"
	if j.isFresh() {
		return cure + " (a fresh job has a stamp of its own)"
	}
	return cure
}

// namingCures calls put with o. If the write must wait, or later writes soon will, it adds hints on how
// to avoid that.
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
