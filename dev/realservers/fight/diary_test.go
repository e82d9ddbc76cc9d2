//go:build unix

package fight

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"sync/atomic"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
)

// The kinds of event.
const (
	took     = "took"     // the lease, and a token with it
	released = "released" // the lease
	entered  = "entered"  // the scope, after the wait
	looked   = "looked"   // at an object
	sent     = "sent"     // a write
	answered = "answered" // the store's response
	made     = "made"     // the guard's final result: the write was applied,
	refused  = "refused"  // or it is stale
	// These come from the process that stops the fighters.
	begun   = "begun"
	stopped = "stopped"
	woken   = "woken"
	killed  = "killed"
)

// An event is a line in the log of a fighter.
type event struct {
	What   string
	At     time.Time
	Owner  int64   `json:",omitempty"` // the number of its token
	Key    string  `json:",omitempty"`
	Text   string  `json:",omitempty"`
	ETag   string  `json:",omitempty"`
	Report *report `json:",omitempty"`
}

// A diary is the log of a fighter. A line that was written outlives its process.
type diary struct {
	file  *os.File
	owner atomic.Int64
}

func (d *diary) write(e event) error {
	e.At, e.Owner = time.Now(), d.owner.Load()
	line, err := json.Marshal(e)
	if err == nil {
		_, err = d.file.Write(append(line, '\n'))
	}
	return err
}

// holds summarises a record: its number and sequence.
func holds(r engine.Record) string { return fmt.Sprintf("%d.%d", r.Number, r.Sequence) }

func over(r *engine.Record) string {
	if r == nil {
		return ""
	}
	return r.WriteID.String()
}

// request describes a write as it is sent: what the object will hold, and the condition.
func request(req engine.PutRequest) string {
	condition := "If-Match"
	if req.Condition.Absent() {
		condition = "If-None-Match: *"
	}
	rec, err := engine.ParseRecord(req.Headers.Metadata[engine.RecordKey])
	if err != nil {
		return condition
	}
	return holds(rec) + ", " + condition
}

// answer summarises a store error.
func answer(err error) string {
	switch {
	case errors.Is(err, engine.ErrPreconditionFailed):
		return "412 Precondition Failed"
	case errors.Is(err, engine.ErrNotFound):
		return "404 Not Found"
	}
	return err.Error()
}

// refusal returns the guard's message for a stale write, without the URL.
func refusal(err error) string {
	var r *engine.Refusal
	switch {
	case errors.As(err, &r) && r.Claim != nil:
		return "stale: the scope is claimed with " + holds(*r.Claim)
	case r != nil && r.Held != nil:
		return "stale: the object holds " + holds(*r.Held)
	}
	return err.Error()
}
