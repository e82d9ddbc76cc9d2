package gateway

import (
	"slices"
	"sync"
	"time"

	"github.com/s3fence/s3fence/guard"
)

// A RefusedWrite is a change of an object that a Gateway refused or failed to pass on, although the store
// might have accepted it.
type RefusedWrite struct {
	// Operation is the S3 operation name, or the method of an unknown request.
	Operation   string
	Bucket, Key string
	// Code and Message are the error that the program received.
	Code, Message string
}

const (
	// maxRefused is how many refused keys a Gateway names.
	maxRefused = 1000
	// maxUnnamed is how many more keys it tracks by digest. Refusals beyond that are only
	// counted, so a later write can't clear them.
	maxUnnamed = 100_000
)

// Refused returns the latest refusal at each key that has not been written since, for the first
// 1,000 such keys. more counts the refusals at other keys. The following do not count as refusals:
// a write whose own If-Match or If-None-Match did not hold, a damaged request, an error of the
// store, an abort of an upload, and a change of a bucket's settings.
func (g *Gateway) Refused() (writes []RefusedWrite, more int) {
	r := &g.refusals
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.writes), len(r.unnamed) + r.more
}

type refusals struct {
	mu     sync.Mutex
	writes []RefusedWrite
	// unnamed has the digests of the keys that writes has no room for, and more counts the rest.
	unnamed map[string]bool
	more    int
}

func (r *refusals) index(bucket, key string) int {
	return slices.IndexFunc(r.writes, func(w RefusedWrite) bool { return w.Key == key && w.Bucket == bucket })
}

func (r *refusals) add(w RefusedWrite) {
	r.mu.Lock()
	defer r.mu.Unlock()
	id := digest(w.Bucket, w.Key)
	delete(r.unnamed, id)
	switch i := r.index(w.Bucket, w.Key); {
	case i >= 0:
		r.writes[i] = w
	case len(r.writes) < maxRefused:
		r.writes = append(r.writes, w)
	case r.unnamed == nil:
		r.unnamed = map[string]bool{id: true}
	case len(r.unnamed) < maxUnnamed:
		r.unnamed[id] = true
	default:
		r.more++
	}
}

func (r *refusals) has(bucket, key string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.index(bucket, key) >= 0 || r.unnamed[digest(bucket, key)]
}

// forget clears the refusal at a key that has been written.
func (r *refusals) forget(bucket, key string) {
	id := digest(bucket, key)
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.unnamed, id)
	if i := r.index(bucket, key); i >= 0 {
		r.writes = slices.Delete(r.writes, i, i+1)
	}
}

// forgetChange clears the refusal of an operation that writes no bytes, and has now succeeded.
func (r *refusals) forgetChange(bucket, key, operation string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if i := r.index(bucket, key); i >= 0 && r.writes[i].Operation == operation {
		r.writes = slices.Delete(r.writes, i, i+1)
	}
}

// report counts and logs the response for a key, if the store might have accepted the request.
func (g *Gateway) report(req *request, key string, r *refusal) {
	if !r.guarded || (key != "" && guard.CheckKey(key) != nil) {
		return
	}
	// A refused change of tags must not take the place of a refused write, or its success
	// would clear both.
	if (req.op != nil && req.op.write) || !g.refusals.has(req.bucket, key) {
		g.refusals.add(RefusedWrite{Operation: req.name(), Bucket: req.bucket, Key: key, Code: r.code, Message: r.message})
	}
	req.note(func(e *Event) { e.Refused++ })
	g.warn(req, "refused", "request", req.w.id, "operation", req.name(), "bucket", req.bucket, "key", key, "code", r.code, "reason", r.message)
}

// After warningsAtOnce warnings about requests, one is logged per warningsInterval.
const (
	warningsAtOnce   = 10
	warningsInterval = 10 * time.Second
)

// warnings limits the rate of logged warnings: some programs retry a 412 thousands of times.
type warnings struct {
	mu sync.Mutex
	// paid is the time by which the warnings so far average one per interval.
	paid    time.Time
	dropped int

	// tags is for the warning that copies get no tags.
	tags sync.Once
	// buckets is for the warning that the list of buckets is not the store's.
	buckets sync.Once
}

// warn logs a warning about a request, unless there have been too many.
func (g *Gateway) warn(req *request, message string, args ...any) {
	w := &g.warnings
	now := time.Now()
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.paid.Before(now) {
		w.paid = now
	}
	if w.paid.Sub(now) > (warningsAtOnce-1)*warningsInterval {
		w.dropped++
		return
	}
	if w.dropped > 0 {
		args = append(args, "not_logged", w.dropped)
	}
	w.paid = w.paid.Add(warningsInterval)
	w.dropped = 0
	g.log.WarnContext(req.Context(), message, args...)
}
