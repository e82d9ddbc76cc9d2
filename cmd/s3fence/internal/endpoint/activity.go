package endpoint

import (
	"net"
	"net/http"
	"sync"

	"github.com/s3fence/s3fence/gateway"
)

// Activity shows whether an endpoint's clients are still at work.
type Activity struct {
	// Begun and Ended count the calls of [Endpoint.BeginWrite], and of the functions that it returns.
	Begun, Ended int64
	// Uploads counts the keys with a multipart upload that was begun here, and is still open.
	Uploads int
	// Connections counts the open connections.
	Connections int
}

type activity struct {
	mu      sync.Mutex
	now     Activity
	uploads map[string]bool // by BUCKET/KEY

	// begin is that of [Endpoint.AnnounceWrites], and end is its result while the clients are writing.
	begin func() (end func())
	end   func()
}

// maxUploads is how many open uploads are remembered.
const maxUploads = 10_000

// Activity returns the activity so far.
func (e *Endpoint) Activity() Activity {
	e.activity.mu.Lock()
	defer e.activity.mu.Unlock()
	return e.activity.now
}

// BeginWrite notes a write request that is in progress until end is called.
func (e *Endpoint) BeginWrite() (end func()) {
	a := &e.activity
	a.mu.Lock()
	defer a.mu.Unlock()
	a.now.Begun++
	a.announce()
	return func() {
		a.mu.Lock()
		defer a.mu.Unlock()
		a.now.Ended++
		a.announce()
	}
}

// AnnounceWrites has begin called whenever the clients begin to write. Its result is called when no write
// request is in progress, and no upload is open.
func (e *Endpoint) AnnounceWrites(begin func() (end func())) {
	e.activity.mu.Lock()
	defer e.activity.mu.Unlock()
	e.activity.begin = begin
}

// announce follows each change of the writes. a.mu is held.
func (a *activity) announce() {
	switch writing := a.now.Begun > a.now.Ended || len(a.uploads) > 0; {
	case a.begin == nil:
	case writing && a.end == nil:
		a.end = a.begin()
	case !writing && a.end != nil:
		a.end()
		a.end = nil
	}
}

// observe follows uploads by their keys, so that a second try makes up for an abandoned first one.
func (a *activity) observe(e gateway.Event) {
	a.mu.Lock()
	defer a.mu.Unlock()
	key := e.Bucket + "/" + e.Key
	succeeded := e.Status < http.StatusBadRequest
	switch {
	case e.Operation == "AbortMultipartUpload", e.Operation == "CompleteMultipartUpload", succeeded && e.Outcome != "":
		delete(a.uploads, key)
	case e.Operation == "CreateMultipartUpload" && succeeded && len(a.uploads) < maxUploads:
		a.uploads[key] = true
	}
	a.now.Uploads = len(a.uploads)
	a.announce()
}

// connState is [http.Server.ConnState].
func (a *activity) connState(_ net.Conn, state http.ConnState) {
	a.mu.Lock()
	defer a.mu.Unlock()
	switch state {
	case http.StateNew:
		a.now.Connections++
	case http.StateClosed, http.StateHijacked:
		a.now.Connections--
	}
}
