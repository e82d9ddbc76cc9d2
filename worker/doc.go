// Package worker guards the writes of handlers whose events are delivered at least once, as on AWS Lambda.
// It prevents a delayed or repeated delivery from overwriting newer output.
//
// Create one [Worker] per process with [github.com/s3fence/s3fence.NewWorker], whose scope is the URL of the prefix that
// the handlers write. Its methods [Worker.S3Changes], [Worker.SQS], [Worker.Kinesis], [Worker.DynamoDB], [Worker.Kafka],
// [Worker.S3], [Worker.S3ViaSQS] and [Worker.EventBridge] return Lambda handlers, which call your function with a [Job]
// for each event. An event fails if your function returns an error or ignores a failed write. For any other source, call
// [Worker.Begin].
//
// # What to use
//
// Choose by the source of the output, and write each key in only one of these ways. docs/workers.md has a sample
// for each.
//
//   - For the object that a notification names, use [Worker.S3Changes].
//   - For a FIFO message or a stream's record, call [Job.Put], [Job.PutStream] or [Job.Delete]. With SQS, write each
//     key from one message group.
//   - For a database or an API, call [Job.Fresh], read, and then write with the job that Fresh has returned.
//   - For the output's previous content, or a message with a version, call [Job.Update].
//
// [New] creates a worker from a Guard and an issuer, and also takes the name of a shared scope, which can have several
// prefixes. A scope whose counter is in a bucket needs no DynamoDB. It records no events, so it serves only
// [Worker.S3Changes] and [Worker.Do].
//
// # The token of an event
//
// Except with [Worker.S3Changes], every event gets one fencing token, which the issuer records, and every write
// gets an ID derived from the event and the key. A repeated write is therefore recognised as already applied, and a write is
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
// The events of a scope are handled concurrently, so a job's exclusive scope is refused.
package worker
