// Package worker guards the writes of handlers whose events are delivered at least once, as on AWS Lambda.
// It prevents a delayed or repeated delivery from overwriting newer output.
//
// Create one [Worker] per process with [New]. Its methods [Worker.SQS], [Worker.Kinesis],
// [Worker.DynamoDB], [Worker.Kafka], [Worker.S3], [Worker.S3ViaSQS] and [Worker.EventBridge] return Lambda
// handlers, which call your function with a [Job] for each event. An event fails if your function returns
// an error or ignores a failed write. For any other source, call [Worker.Begin].
//
// # What to use
//
// To convert an uploaded object, use [Worker.S3ViaSQS] and [Job.Put]. Read the object's current content inside
// the handler, and skip the event if its ETag differs, because a newer upload has its own event.
// docs/workers/go.md has the complete function.
//
// If your handler reads other current state from S3, a database or an API, use
// [github.com/s3fence/s3fence.OwnForInvocation] instead of this package, and read inside its callback. Do
// the same to maintain a status or an index, to rewrite a prefix, or to delete objects that ordinary S3
// clients read. ([Job.Fresh] is a cheaper alternative for handlers that read their input and write
// millions of files.)
//
// Otherwise, choose by what the handler does:
//
//   - To write output derived from the message alone, use [Job.Put], [Job.PutStream] and [Job.Delete].
//     With SQS, use a FIFO queue and one key per message group.
//   - To order the messages of a standard queue, put a version in each message. Then use [Worker.SQSEach],
//     and call [Worker.BeginWith] with a token derived from the version.
//   - To merge changes into one object, use [Job.Update].
//   - To commit several files together, use [Job.Publish].
//
// In a bucket without SSE-KMS, include [Job.Stamp] in each small output that can be rewritten with
// identical content, or very often.
//
// # The token of an event
//
// Every event gets one fencing token from a [guard.EventIssuer], and every write gets an ID derived from
// the event and the key. A repeated write is therefore recognised as already applied, and a write is
// refused if a newer event has written the key. A redelivery that produces a different result, such as an
// empty one, does not replace the first result. Each of these cases is a [guard.Outcome] rather than an
// error, so the event counts as processed.
//
// An event gets its token when its handler first begins. If a function crashes in mid-batch, the
// unprocessed messages get higher tokens on redelivery and can overwrite newer output, except within a
// FIFO message group. A message that is redriven from a dead-letter queue can do so in any queue. Versions
// prevent both problems. The records of a stream keep their order at each key, even if the consumer is
// rewound: see [Worker.Kinesis]. So do the notifications about one object on AWS: see [Worker.S3].
//
// The handlers stop work up to a second before the invocation's deadline, and the remaining events fail.
// Lambda then redelivers the whole batch, unless [Options.ReportBatchItemFailures] applies.
//
// The events of a scope are handled concurrently, so an exclusive scope is refused.
package worker
