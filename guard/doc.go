// Package guard protects objects in S3 from stale writes, using fencing tokens and conditional requests.
//
// Take a token, and put an object with it:
//
//	g := s3store.New(client, "bucket", nil).Guard(nil) // writes only to a store that is known to be safe
//	token, err := g.Issue(ctx, table, "s3://bucket/out/")
//	...                                                // read the input only now
//	res, err := g.Put(ctx, token, "out/count", guard.Bytes(data), nil)
//	switch {
//	case err == nil:                              // res.Outcome: created, replaced, already applied
//	case errors.Is(err, guard.ErrStale):          // a newer token has written the key: stop
//	case errors.Is(err, guard.ErrOutcomeUnknown): // it may have been applied
//	default:                                      // nothing changed
//	}
//
// table is an [Issuer] from package issuer. Create the scope once, with
//
//	s3fence init --workers --scope s3://bucket/out/
//
// The examples run on the embedded store of package localstack, so they need no account.
//
// If your program is a job that owns a prefix, start with [github.com/s3fence/s3fence.Own] instead. It
// takes the lease and a token, and returns an S3 client whose writes are guarded. If it handles the
// events of a queue or a stream, start with [github.com/s3fence/s3fence/worker]. This package is the
// layer below both, for programs that handle tokens themselves.
//
// # Why tokens
//
// A lock or a lease keeps two writers from running concurrently, but it can't stop a previous holder. A
// process that pauses in the middle of a write can resume after a new owner has written, and overwrite the
// newer data. A fencing token prevents this stale write. Before it touches a resource, a writer
// takes a monotonically increasing number from an [Issuer]. Every write carries that number, and is refused if
// the object already holds a higher one. A second write with the same number is refused too, unless it has a
// higher sequence: see [Fence].
//
// A [Guard] stores the number in the object's metadata, as a fence [Record], and writes by
// compare-and-swap: with If-None-Match if there was no object, and with If-Match on the ETag if there
// was one. The content and the number therefore change in one request.
//
// # What a program needs
//
// Most programs need only the first four items:
//
//   - Set up: the method Guard of a store from package s3store, or [New].
//   - Take a [Token]: [Guard.Issue]. A program that parses a token that it was given sets Options.Issuer instead.
//   - Write: [Guard.Put] with a [Body], [Guard.PutStream] and [Guard.Delete]. A [WriteID] is the idempotency key of one write.
//   - Handle errors: errors.Is finds a [Reason], and errors.As a [Refusal] with suggested fixes ([Cure]).
//   - Read: [Guard.Get], [Guard.Stat], [Guard.Walk].
//   - Own an exclusive scope: [Guard.OpenSession], and [Guard.Release] at the end. A [Session] may write a key many
//     times. [Guard.Claim], [Guard.ResumeSession] and [Guard.Adopt] are for such a scope too.
//   - Record metrics and traces: [Observer].
//
// The command s3fence creates, inspects, repairs and ends scopes.
//
// # Two kinds of scope
//
// A scope is a protected resource, such as a job's output, with its own series of tokens. Numbers are
// compared only within a scope. Every scope owns prefixes. It is known by the URL of its prefix, or by a name if it
// needs several. In both kinds, a delete removes the object, and a write replaces an object that has no fence record.
//
// A shared scope has many concurrent writers with tokens of their own, such as queue workers. Each key is
// protected separately. It has an item beside the scope's counter, which lists the requests that are in flight, and keeps
// the token of the key's last delete. If a writer crashes during a write, its key can be blocked until that request has
// expired. Other writes of the key then fail with [ErrLeaseHeld], and [Refusal.PossibleFrom] says when to retry.
//
// An exclusive scope has one owner at a time, such as a batch job. The scope fence is an object that records the highest
// number with which the scope was claimed. The owner records there
// when its requests expire, and the store rejects them after that time. This record is called a permit.
// The next owner waits until those requests can no longer be applied, unless the previous owner releases
// its permit. An owner that is still running does so automatically, and so does [Guard.Release]. A previous
// owner is fenced out at every key. Create such a scope with InitExclusive in package issuer; its tokens then work
// with the same methods as any other.
//
// # Guarantees
//
// Once a key has been written or deleted with number N, no write with a lower number is ever applied to it, despite
// pauses, retries, restarts, delayed requests and lost responses. This holds as long as every
// writer goes through s3fence and the store honours conditional writes. In a shared scope, the writes
// of one number are ordered in the same way by their sequence. In an exclusive scope, no write of a
// previous owner is applied to any key once the new owner's wait is over.
//
// Both kinds also assume that the store's clocks are steady, that it rejects expired requests, and that it finishes a
// request in time. docs/guarantees.md lists the assumptions.
//
// # Limitations
//
// A Guard can't detect these in advance: writers and deletes that bypass s3fence, a bucket that is
// restored or copied and then written on both sides, and a store that ignores conditions.
//
// A Guard over a Store from package s3store writes only to AWS, or to a store that has passed the store test,
// whose saved result is its profile. [Options.Profile] replaces that check.
package guard
