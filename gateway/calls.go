package gateway

import (
	"crypto/sha256"
	"strings"
	"sync"
	"time"

	"github.com/s3fence/s3fence/guard"
)

// invocation is the header that SDKs use to identify retries of the same call.
const invocation = "Amz-Sdk-Invocation-Id"

const (
	// maxCalls is how many calls are remembered, to recognise retries.
	maxCalls = 16384
	// callsAge is how long they are remembered: longer than an SDK retries a request.
	callsAge = 15 * time.Minute
)

// calls remembers what became of each write that a program asked for.
type calls struct {
	mu    sync.Mutex
	known map[string]*call
	// order lists the calls in the order they were first seen.
	order []*call
}

// A call is a write that a program asked for, in one request or several. Its mutex is held
// during the write, because a retry may arrive while the first request is still running.
type call struct {
	name  string
	first time.Time
	// guessed means that the client does not identify its calls. Its requests only look alike,
	// so each is a write of its own.
	guessed bool

	mu sync.Mutex
	// sequence and id are those of the latest attempt.
	sequence int64
	id       guard.WriteID
	// doubt is set while an attempt may have landed, or may still land.
	doubt bool
	// done is the result, once there is one.
	done *guard.Result
}

// of returns the call that a request to write key belongs to.
func (cs *calls) of(q *request, key string) *call {
	h := q.Header
	// An upload is completed only once, whoever asks.
	id := q.query.Get("uploadId")
	if id == "" {
		id = h.Get(invocation)
	}
	name := []string{id, q.op.name, q.bucket, key}
	if q.op.level == ofObject && !q.query.Has("uploadId") {
		name = append(name, h.Get("X-Amz-Content-Sha256"), h.Get("Content-Md5"), h.Get("Content-Length"),
			h.Get("If-Match"), h.Get("If-None-Match"), h.Get(copySource))
	}
	sum := sha256.Sum256([]byte(strings.Join(name, "\x00")))
	c := &call{name: string(sum[:16]), first: time.Now(), guessed: id == ""}
	cs.mu.Lock()
	defer cs.mu.Unlock()
	for len(cs.order) > 0 && (len(cs.order) >= maxCalls || c.first.Sub(cs.order[0].first) > callsAge) {
		delete(cs.known, cs.order[0].name)
		cs.order = cs.order[1:]
	}
	if known := cs.known[c.name]; known != nil {
		return known
	}
	if cs.known == nil {
		cs.known = make(map[string]*call)
	}
	cs.known[c.name] = c
	cs.order = append(cs.order, c)
	return c
}
