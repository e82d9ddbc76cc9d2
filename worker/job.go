package worker

import (
	"context"
	"crypto/rand"
	"fmt"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/guard/publish"
)

// A Job is the work on one event in one delivery. It is safe for concurrent use, except
// for concurrent writes to one key.
type Job struct {
	*delivery
	tok   guard.Token
	event string
	stamp guard.Stamp
	// written has the job's highest sequence for each key. The delivery's mutex guards it.
	written map[string]int64
}

// Token returns the token of the job's writes. It is the event's, unless the job is from [Job.Fresh].
func (j *Job) Token() guard.Token { return j.tok }

// Event returns the event's id.
func (j *Job) Event() string { return j.event }

// Put is [guard.Guard.Put] with the job's token and a write id derived from the event and the
// key. opts must not set a write id, a stamp or a hook. [Superseded] and [Kept] are outcomes and not
// errors, so a handler can continue with its other keys. If events write the key again and again, put
// [Job.Stamp] into the body.
//
// The first write of an event stays, and a superseded write is dropped even if it has IfETag or
// CreateOnly. If the output depends on more than the event, use [Job.Fresh] or [Job.Update].
//
// A job writes a key once. A handler that writes it several times, such as a status,
// numbers its writes with the Sequence, the same way at each delivery. A write with a
// sequence that is not above the job's last one is [guard.ErrInvalid]. So is a write with
// a sequence if the event's source determines it ([OrderBySource]). After an error the
// write can be repeated.
//
// If an output is deleted without the guard from a bucket without versions, a redelivery or a stream's
// record writes it again. Any other older event fails as [guard.ErrFenceLost] in the process that wrote it.
//
// A write that the scope fence refuses is an error: the scope has been claimed, and the output
// was not written. To replace existing objects, set Adopt in opts. An event that is older than
// the key's adoption fails as [guard.ErrStale], until the key has been written with a newer token.
func (j *Job) Put(ctx context.Context, key string, body guard.Body, opts *guard.PutOptions) (guard.Result, error) {
	return j.write(ctx, key, orZero(opts), func(tok guard.Token, o guard.PutOptions) (guard.Result, error) {
		return j.w.namingCures(ctx, j.stampCure(), o, func(o *guard.PutOptions) (guard.Result, error) {
			return j.w.g.Put(ctx, tok, key, body, o)
		})
	})
}

// Delete wraps [guard.Guard.Delete] in the same way that Put wraps [guard.Guard.Put]. It
// always leaves a tombstone, as with Absent: an older event may have yet to write the key.
func (j *Job) Delete(ctx context.Context, key string, opts *guard.DeleteOptions) (guard.Result, error) {
	o := orZero(opts)
	o.Absent = true
	asked := guard.PutOptions{Sequence: o.Sequence, WriteID: o.WriteID, Hook: o.Hook, DryRun: o.DryRun, IfETag: o.IfETag}
	return j.write(ctx, key, asked, func(tok guard.Token, filled guard.PutOptions) (guard.Result, error) {
		o.Sequence = filled.Sequence
		o.WriteID = filled.WriteID
		o.Hook = filled.Hook
		return j.w.g.Delete(ctx, tok, key, &o)
	})
}

// Publish is [publish.Publisher.Publish] with the job's token. The outcome is [Superseded] if a newer
// event has published the dataset, and [Kept] if another delivery of this one has. opts are as for
// [Job.Put], and must not set Append: the files of a superseded event would be missing.
func (j *Job) Publish(ctx context.Context, dataset string, files []publish.File, opts *publish.Options) (set publish.Published, err error) {
	o := orZero(opts)
	if o.Append {
		return set, fmt.Errorf("%w: an event can't append to dataset %q, since it may arrive after a newer one: publish the whole set", guard.ErrInvalid, dataset)
	}
	asked := guard.PutOptions{Sequence: o.Sequence, WriteID: o.WriteID, Hook: o.Hook, DryRun: o.DryRun, Stamp: o.Stamp}
	set.Result, err = j.write(ctx, publish.ManifestKey(dataset), asked, func(tok guard.Token, filled guard.PutOptions) (guard.Result, error) {
		o.Sequence = filled.Sequence
		o.WriteID = filled.WriteID
		o.Hook = filled.Hook
		o.Stamp = filled.Stamp
		// Each delivery needs a folder of its own: an interrupted one may have sent other bytes.
		rand.Read(o.WriteID[eventBytes+len(standInMark):])
		set, err = publish.New(j.w.g).Publish(ctx, tok, dataset, files, &o)
		return set.Result, err
	})
	return set, err
}

// orZero returns a copy of the options, which may be nil.
func orZero[T any](opts *T) (o T) {
	if opts != nil {
		o = *opts
	}
	return o
}
