package worker

import "github.com/s3fence/s3fence/guard"

// forgets returns the [engine.WriteHook.Forgets] of the job's writes to key.
//
// A Guard remembers the token number of an output that a consumer has deleted, and refuses writes that
// are not above it. Retries of the refused event would keep the process warm and block a stream's
// partition. Stream records, and the event that wrote the output, therefore write as they would in a
// new process.
//
// Other older events still fail. They do not count as superseded, because the store holds no newer
// output.
func (j *Job) forgets(key string) func(guard.Record) bool {
	return func(remembered guard.Record) bool { return j.inStream || j.isOwnWriteID(key, remembered.WriteID) }
}
