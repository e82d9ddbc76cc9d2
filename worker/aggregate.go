package worker

// For enhanced fan-out, Lambda unpacks an aggregated Kinesis record into its user records, and may give
// them all the same event id.
//
// The user records remain one event with one token. If each had its own id, the later ones would get
// their tokens only when they are reached, and an old event that is delivered again could replace newer
// output. Instead, each user record writes with higher sequences than those before it.

// sequencesPerUserRecord leaves room for a million user records.
const sequencesPerUserRecord = 10_000

// userRecord returns the index of the user record that writes with this sequence.
func userRecord(sequence int64) int64 { return (sequence - 1) / sequencesPerUserRecord }

// follow makes j the job of the user record after previous, unless previous is nil. The offset does not
// depend on what earlier user records wrote, because a handler may skip them in the next delivery.
func (j *Job) follow(previous *Job) {
	if previous != nil {
		j.previous = previous
		j.offset = previous.offset + sequencesPerUserRecord
	}
}

// lastSequence returns the sequence of the last write to key by this job, or else by an earlier user
// record. It is 0 if there was none.
func (j *Job) lastSequence(key string) int64 {
	j.mu.Lock()
	last := j.written[key]
	j.mu.Unlock()
	for job := j.previous; job != nil && last == 0; job = job.previous {
		job.mu.Lock()
		last = job.keys[key].sequence
		job.mu.Unlock()
	}
	return last
}
