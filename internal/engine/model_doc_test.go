package engine

// The four models explore every order of a few writers' steps. docs/internals/verification.md has their
// commands and results; this comment says how they work and what they leave out.
//
// # The write rule (model_test.go)
//
// Writers run the real engine of a shared scope, without key items: no ETag recurs in these configurations, which is
// what the items ensure. At each request the engine stops, and the model tries every response that the store could
// give. A configuration has:
//
//   - up to 4 puts with their own numbers, in any order; two sequences under one token, by one
//     process or two; one write run again, by the same process or by another at the same time;
//     or two writes with one fencing number;
//   - ETags that are MD5s, unique, or mixed, with any subset of the writers asking for SSE-KMS;
//   - writes that only create;
//   - writers that pause for any time, or for ever, at any step;
//   - a budget of faults: up to 4 lost responses, 3 copies of requests, 3 errors (409, 403, and
//     500 to a HEAD) and one ended context. MaxAttempts is 3.
//
// Every state must keep these promises:
//
//  1. Once a write with fence N was the object, no write with N or less becomes the object.
//  2. A write that reported success was the object, and a reader sees it or a newer write.
//  3. A write that failed, or was refused without "may have been applied", never was the object
//     and never will be.
//  4. A write that reported "stale, may have been applied" is not applied after that.
//
// States are compared in full, not by a hash. Two histories of a process are merged if nothing
// that follows can differ; TestModelMerges gets the same results without merging. The search is
// breadth first, so a counterexample is a shortest one. A run fails if it visits too few states,
// or if some kind of result never occurs.
//
// It does not model multipart uploads (a completion follows the rule of a PUT), adoption, publishing, sessions,
// leases, issuers, versioned buckets, writes that bypass s3fence, or the comparison of bytes under a caller's write id.
// The other models have deletes, key items, the scope fence and time. Nor does it ask whether a result is as precise as
// possible: "outcome unknown" is always allowed.
//
// Two tests must find a flaw, and print the shortest path to it: TestModelWithoutKeyItems (ABA) and
// TestModelRepeatingProxy (a refusal reported for a write that was applied).
//
// # Permits (model_exclusive_test.go)
//
// T, B and S are one unit each. Up to three processes claim, wait, take their own permit or the
// shared one, write one object, and release, before or after they are fenced out. Some run the release
// that knows no hand-over, whose changes of the fence are modelled. A swap of the fence may be slow,
// and its sender may give up on it. A request may stay on the network for any time, go unanswered,
// be retried, and be answered after its write has ended.
// Creates and replacements have conditions on ETags that come back; a delete has none. The
// promises are:
//
//  1. No request of a lower number is committed after a higher one has stopped waiting.
//  2. No unanswered attempt of a holder undoes its later write, in all 27 programs of three puts
//     and deletes.
//
// The guard's own code computes a claim, a release and the end of a wait, and decides which
// attempts can undo a write. The renewal of a permit and the loop of a write are modelled. Long
// completions, rebuilt fences and conversions are not.
//
// # Key items (model_items_test.go)
//
// Two or three workers write one key of a shared scope. A tick is the lifetime of an attempt. A worker
// reads the item, sends a HEAD that may be dated a tick later, swaps, sends its request and releases it. It
// may pause at any step. A swap or a request may arrive at any time, also after its sender has given up.
// A request may be resent, a release may be lost, and an item with a TTL may vanish.
//
// The writes are puts of three contents, deletes, uploads in parts and updates, alone or two under one
// token. Workers have positions in one lane in every order, or none, and two may be deliveries of one event. An
// overtaken worker takes a new token, and so does each round of an update. In some configurations, nobody can
// predict an ETag.
//
// With a sweeper, the key begins with a tombstone, whose number has every place among the workers' tokens. It has a
// position in their lane, or none. The floor is the lowest worker's token, so the oldest tombstones are below it. The
// sweeper races one or two workers, or a worker and a second sweeper. It may crash once it has sent a swap, and is then repeated.
//
// An item in a bucket never expires, and its release is a compare-and-swap of the whole item, which may arrive after its
// sender has given up. Its swap is the same step as in a table: a swap that is applied although its response is lost
// counts as unanswered. TestRacingSwapsOfABucketItem in package issuer checks that the real swap is atomic.
//
// The promises are:
//
//  1. No write takes effect after one with a higher number or a later position.
//  2. A put replaces only the write that its worker observed, and an update only the one that it read.
//  3. A write that is reported as superseded or already applied is not newer than the key's last write,
//     or is older than a tombstone without a position.
//  4. No swap lowers the delete mark, except that a worker's delete may replace the mark of one that has not taken effect.
//  5. The sweep deletes no live object, and does not end while the tombstone remains.
//
// The engine's own code gives each verdict, says which must be confirmed, and builds and parses each change of
// the item. For a sweep, it also checks the floor and the ETag, and chooses the mark. The loop of a write, the first HEAD
// of a sweep, the requests for an item in a bucket, and the hooks of package worker are modelled. Several lanes, orphans
// and their tombstones, and the limit of sixteen attempts are not. An item in a table lasts two ticks instead of 30 days,
// and a worker has at most three attempts that anybody still knows of.
//
// # The waits of workers (model_waits_test.go)
//
// T, B and S are one unit each, and every response may be dated by either of two clocks. One worker reads the
// fence, sends a HEAD, opens an attempt and sends its request, while an administrator leaves or repairs the scope
// with two swaps, and may stop after the first. The request must not be committed after:
//
//  1. leave has stopped waiting, or the repaired fence has admitted a new token;
//  2. leave has removed the key's item; or
//  3. another worker has ignored the attempt.
//
// The engine's own code decides whom the fence admits, how long each wait is, and when an attempt is dead. Only
// the last two promises hold for a long completion, which the fence's wait does not cover. The creation of a
// scope and overlapping scopes are not modelled.
