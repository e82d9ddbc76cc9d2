package worker

// Stamp returns a short random string that gives the output a unique ETag. Include it in the content,
// for example as a JSON field, in a comment, or in the file format's own metadata. Each job has a new
// stamp, and it is safe to publish. Only a named scope needs stamps.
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
