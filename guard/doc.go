// Package guard makes late writers to object storage harmless.
//
// A lock or a lease prevents two writers at once. It does not stop a former holder: paused
// in the middle of a write, it wakes up after a new owner has written, and overwrites the
// newer data. A fencing token prevents this. Before it touches a resource, an owner takes a
// number from an [Issuer]. Every write carries the number, and is refused if the object
// already holds the same number or a higher one.
//
// The guard keeps the number in the object's metadata, as a fence [Record], and writes with
// conditional requests: If-None-Match if there was no object, If-Match on the ETag if there
// was one. So bytes and number change together in one request, and the high-water mark can't
// be lost without the data.
//
//	g := s3store.New(client, "bucket", nil).Guard(nil) // writes only to a store that is known to be safe
//	defer g.Release(ctx)
//	session, err := g.OpenSession(ctx, tokens, "nightly/report", nil)
//	...
//	res, err := session.Put(ctx, "reports/today.csv", guard.Bytes(data), nil)
//	switch {
//	case err == nil:                              // res.Outcome: created, replaced, already applied
//	case errors.Is(err, guard.ErrStale):          // a newer owner has taken over: stop
//	case errors.Is(err, guard.ErrOutcomeUnknown): // it may have been applied
//	default:                                      // nothing changed
//	}
//
// # Two kinds of scope
//
// An exclusive scope has one owner at a time, such as a batch job. An owner records in the scope
// fence until when its requests are valid, the store enforces that time, and the next owner waits
// for it unless the former one has called [Guard.Release]. Deletes are real, and a late writer is
// harmless at every key. Package issuer's InitExclusive makes such a scope, and its tokens then
// need no other calls.
//
// A shared scope, the default, has many writers with tokens of their own, such as queue workers.
// Each key defends itself: a delete leaves a tombstone, which readers without the guard see as
// data, and the ETag rule below applies.
//
// # Where to start
//
// Most programs need only the first three lines:
//
//   - Set up: [New], [Options], [Guard.Issue], [Token].
//   - Write: [Guard.Put], [Guard.PutStream], [Guard.Delete], [Guard.Copy], [Guard.Adopt].
//   - Handle errors: errors.Is finds a [Reason], and errors.As a [Refusal] with its [Cure] values.
//   - Read: [Guard.Get], [Guard.Download], [Guard.Stat], [Guard.Walk].
//   - Write a key many times, or shut older owners out of every key: [Session], [Guard.Claim].
//   - Own an exclusive scope: [Guard.OpenSession], [Guard.Release], [Guard.ExclusiveScope].
//   - Write only to a proven store: the method Guard of a store from package s3store, or [Options.Profile].
//   - Record metrics and traces: [Observer].
//
// The rest is for extensions. [Store] and its request types are for a new kind of store, and
// [Issuer] for a new source of tokens. [Guard.Edit], [Guard.NewParts] and [Guard.Retry] are for
// new ways to write, such as the packages publish and gateway.
//
// # What is promised
//
// For one key: once a write with number N is in the object, no write with a
// number of N or less ever becomes the object, whatever pauses, retries,
// restarts, duplicated requests or lost answers happen, as long as every
// writer goes through the guard and the store honours conditional writes.
//
// # What is not promised
//
// The guard can't detect these in advance: writers and deletes that bypass it, a bucket that is
// restored or copied and then written on both sides, and a store that ignores conditions.
//
// # The ETag rule of shared scopes
//
// On most stores the ETag of a plain object is the MD5 of its bytes, without the metadata.
// If a writer is paused after it observed the object, and others write meanwhile so that the
// bytes are the same again (an empty marker file, an unchanged report), its If-Match would
// still match. So a write that replaces an object must do one of two things, or it is refused
// with [ErrRepeatableETag]:
//
//   - It gets an ETag that can't come back: from SSE-KMS, from random part boundaries (6 MiB or
//     more), or from a store whose ETags are unique.
//   - It is time-limited: the store refuses the request if it arrives late, and an ETag comes back
//     only after every request that saw it has expired. This needs a [Profile] that proves it.
//     The third write of the same bytes within minutes must wait ([PutOptions.Wait]).
//
// A write that creates a key may get any ETag.
package guard
