package worker

import "github.com/s3fence/s3fence/guard"

// For enhanced fan-out, Lambda unpacks an aggregated Kinesis record into its user records, and may give
// them all the same event id.
//
// They stay one event with one token. With ids of their own, the later ones would get their tokens only
// when they are reached, and an old event that is delivered again could replace newer output. Instead,
// each user record writes with higher sequences than those before it.

// sequencesPerUserRecord leaves room for a million user records.
const sequencesPerUserRecord = 10_000

// follow makes j the job of the user record after previous, unless that is nil. The offset does not
// depend on what the earlier ones have written, since a handler may skip those at the next delivery.
func (j *Job) follow(previous *Job) {
	if previous != nil {
		j.previous = previous
		j.offset = previous.offset + sequencesPerUserRecord
	}
}

// lastSequence returns the sequence of the event's last write to key in this delivery, or 0.
func (j *Job) lastSequence(key string) (last int64) {
	for job := j; job != nil && last == 0; job = job.previous {
		job.mu.Lock()
		last = job.written[key]
		job.mu.Unlock()
	}
	return last
}

// createdFromAnotherPlace reports whether key, whose write id is held, counts as this user record's own
// output. Its sequence is lower if the record had an earlier place in another batch, or if release 0.5.0
// wrote it. A write with CreateOnly would otherwise fail at every delivery.
func (j *Job) createdFromAnotherPlace(key string, held guard.WriteID) bool {
	return j.previous != nil && j.wrote(key, held) && j.lastSequence(key) == 0
}
