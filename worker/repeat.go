package worker

import (
	"context"
	"errors"
	"slices"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/base/advice"
	"github.com/s3fence/s3fence/internal/base/sentinel"
	"github.com/s3fence/s3fence/internal/engine"
)

// exemptMarker lets a write repeat the ETag of a folder marker, which can get no other.
func exemptMarker(o *engine.PutOptions, key string, size int64) {
	if engine.IsFolderMarker(key, size) && !o.StrictETag {
		o.AcceptRepeatableETag = true
	}
}

// The parts of the fix for a write that could repeat an ETag.
var (
	useWait = advice.Fix{
		Go:     "set PutOptions.Wait and give the function a 15-minute timeout; ",
		Python: "pass wait=True and give the function a 15-minute timeout; ",
	}
	ifStampable = advice.Plain("to avoid such waits, if the output has room for a comment (never an image or a CSV file), ")
	seeWaits    = advice.Plain(", or see docs/workers/waits.md")
)

// putWithWaitHints calls put with o. If the write must wait, or later writes soon will, it adds hints on how
// to avoid that.
func (w *Worker) putWithWaitHints(
	ctx context.Context, useStamp advice.Fix, o engine.PutOptions, put func(*engine.PutOptions) (engine.Result, error),
) (engine.Result, error) {
	avoid := advice.Join(ifStampable, useStamp, seeWaits)
	if wait := o.Wait; wait != nil {
		o.Wait = func(waiting guard.Waiting) {
			waiting.Why += "; " + avoid.Go
			wait(waiting)
		}
	}
	res, err := put(&o)
	if res.NearWait != "" && w.warnedOfWait.CompareAndSwap(false, true) {
		w.log.WarnContext(ctx, "events that write this key may soon fail", "url", res.URL, "why", res.NearWait, "hint", avoid)
	}
	r, refused := errors.AsType[*guard.Refusal](err)
	switch {
	case !refused:
	case errors.Is(r, sentinel.ErrExpiryUntested):
		r.Detail += ", so the worker cannot replace a small object until it is restarted after a full store test"
		r.Cures = slices.DeleteFunc(r.Cures, func(c guard.Cure) bool { return c.Kind != engine.CureProve })
		r.Err = advice.Fix{Go: "test the bucket with the doctor command, and save the result"} // Python prints the whole command, from Cures
	case r.Reason == guard.ErrRepeatableETag && !o.StrictETag:
		r.Err = advice.Join(whenToRetry(r), avoid)
	}
	return res, err
}

// whenToRetry says how the refused event can still succeed. It follows the date in r's message. The ledger
// rounds its dates up, so a new process may still be refused during that very second.
func whenToRetry(r *guard.Refusal) advice.Fix {
	switch early, waitHelps := errors.AsType[sentinel.TooEarlyError](r); {
	case !waitHelps:
		return advice.Plain("a retry will fail too; ")
	case early.Restarts:
		return advice.Join(advice.Plain("a retry after a cold start begins the wait again, so "), useWait)
	}
	return advice.Plain("a retry will succeed once that second has passed, unless the key is written again; ")
}
