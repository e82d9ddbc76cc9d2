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
//	store := s3store.New(client, "bucket", nil)
//	g := guard.New(store, nil)
//	tok, err := issuer.Issue(ctx, "nightly/report")
//	...
//	res, err := g.Put(ctx, tok, "report.csv", guard.Bytes(data), nil)
//	switch {
//	case err == nil:                         // res.Outcome: created, replaced, already applied
//	case errors.Is(err, guard.ErrStale):     // a newer owner has written: stop
//	case errors.Is(err, guard.ErrOutcomeUnknown): // it may have been applied: repeat it with the same write id
//	}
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
// # The ETag rule
//
// On most stores the ETag of a plain object is the MD5 of its bytes, without the metadata.
// If a writer is paused after it observed the object, and others write meanwhile so that the
// bytes are the same again (an empty marker file, an unchanged report), its If-Match would
// still match. So a write that replaces an object must get an ETag that can't come back, or
// it is refused with [ErrRepeatableETag]. A write that creates a key may get any ETag.
package guard
