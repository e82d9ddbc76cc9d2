package worker

import "github.com/s3fence/s3fence/guard"

// forgets returns the [guard.WriteHook.Forgets] of the job's writes to key.
//
// A Guard remembers the number of an output that a consumer has deleted, and refuses writes that are not
// above it. The retries of such a refusal keep the process warm, and block a stream's partition. So a stream's
// record, and the remembered event itself, write as they would in a new process.
//
// Other older events keep the error. They are not superseded, since the store has nothing to show for that.
func (j *Job) forgets(key string) func(guard.Record) bool {
	return func(remembered guard.Record) bool { return j.inStream || j.wrote(key, remembered.WriteID) }
}
