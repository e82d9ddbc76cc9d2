// Package calls performs the guarded writes of an S3 client that retries by itself. A call is a
// write that a program asked for, in one request or in several.
//
// The Guard fences out stale writers, and resolves the outcome of its own retries. This package
// adds three rules for the retries of the client:
//
//   - A write that S3 would not repeat is never applied twice.
//   - A request succeeds only if its own content was written.
//   - While an earlier request of the call may have been applied, no failure says that
//     nothing changed.
//
// A request to the store that got no final response may still be applied
// after later calls, if its condition then holds. S3 would apply such a request too, so no rule
// here forbids that.
package calls

import (
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
)

const (
	// maxCalls is how many calls are remembered.
	maxCalls = 16384
	// maxAge is how long they are remembered: longer than an SDK retries a request.
	maxAge = 15 * time.Minute
)

var (
	// ErrContended is for a write that changed nothing, and will probably succeed if it is retried.
	ErrContended = errors.New("other requests under the same token wrote the object meanwhile: send this one again")
	// ErrOtherParts refuses to complete an upload again with other parts.
	ErrOtherParts = errors.New("the upload was completed with other parts")
)

// A Table remembers the outcomes of the latest calls. The zero value is ready for concurrent use.
type Table struct {
	// changes counts the calls of NoteChange.
	changes atomic.Int64

	mu    sync.Mutex
	known map[string]*call
	// order lists the calls in the order they were first seen.
	order []*call
}

// NoteChange records a change of tags, ACLs or settings. That leaves no fence record, so an
// object can't show whether it is still as an earlier request wrote it.
func (t *Table) NoteChange() { t.changes.Add(1) }

// A call is the state of the requests with one name. Its mutex is held during a write, because a
// retry may arrive while the first request is still running.
type call struct {
	name  string
	first time.Time

	mu sync.Mutex
	// unidentified means that the client does not identify its calls, or has given one id to several.
	// Its requests only look alike, so each is treated as a separate write.
	unidentified bool
	// number is the client's attempt number for the latest request.
	number int
	// content is the digest of what the requests carry, once that is known.
	content string
	// sequence and id are those of the latest attempt, and changes is Table.changes before it.
	sequence, changes int64
	id                engine.WriteID
	// doubt is set while an attempt may have been applied, or may still be.
	doubt bool
	// done is the result, once there is one.
	done *engine.Result
}

// find returns the call with this name, which may be a new one.
func (t *Table) find(name string) *call {
	now := time.Now()
	t.mu.Lock()
	defer t.mu.Unlock()
	for len(t.order) > 0 && (len(t.order) >= maxCalls || now.Sub(t.order[0].first) > maxAge) {
		delete(t.known, t.order[0].name)
		t.order = t.order[1:]
	}
	c := t.known[name]
	if c == nil {
		if t.known == nil {
			t.known = make(map[string]*call)
		}
		c = &call{name: name, first: now}
		t.known[name] = c
		t.order = append(t.order, c)
	}
	return c
}

// Repeats reports whether the request with this name and attempt number is a retry of the write with this id, and
// no tags or ACLs have changed since. If so, it counts the request as an attempt of that call.
func (t *Table) Repeats(name string, number int, id engine.WriteID) bool {
	c := t.find(name)
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.unidentified || number <= c.number || !c.mayHaveLanded() || c.id != id || c.changes != t.changes.Load() {
		return false
	}
	c.number = number
	return true
}

// admit adds a request to the call. The request counts as a retry only if it has a higher
// attempt number and identical content. For r.Once, only the content matters.
func (c *call) admit(r *Request) error {
	if r.Once {
		if c.content != r.Content && c.mayHaveLanded() {
			return ErrOtherParts
		}
		c.content = r.Content
		return nil
	}
	if r.Number <= c.number {
		c.unidentified = true
		c.done = nil
	}
	c.number = r.Number
	if r.Rest == nil {
		c.carries(r.Content)
	}
	return nil
}

// carries records a request's content digest, and reports whether the earlier requests
// had the same one.
func (c *call) carries(content string) bool {
	same := c.content == "" || c.content == content
	c.content = content
	if !same {
		c.unidentified = true
		c.done = nil
	}
	return same
}

func (c *call) mayHaveLanded() bool { return c.doubt || c.done != nil }
