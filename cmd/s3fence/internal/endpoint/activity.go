package endpoint

import (
	"net"
	"net/http"
	"sync"

	"github.com/s3fence/s3fence/internal/gateway"
	"github.com/s3fence/s3fence/internal/owner"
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

// Busy reports whether a write request is in progress.
func (a Activity) Busy() bool { return a.Begun > a.Ended }

// Uploading reports whether a multipart upload is open.
func (a Activity) Uploading() bool { return a.Uploads > 0 }

type activity struct {
	mu      sync.Mutex
	now     Activity
	uploads owner.OpenUploads

	announcements []*announcement
}

// An announcement has the arguments of [Endpoint.Announce].
type announcement struct {
	while func(Activity) bool
	begin func() (end func())
	end   func() // nil unless it has begun
}

// Activity returns the activity so far.
func (e *Endpoint) Activity() Activity {
	e.activity.mu.Lock()
	defer e.activity.mu.Unlock()
	return e.activity.now
}

// OpenUploads returns the sorted URLs of the keys that [Activity.Uploads] counts.
func (e *Endpoint) OpenUploads() []string { return e.activity.uploads.URLs() }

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

// Announce arranges for begin to be called whenever while becomes true, and for the function that
// begin returns to be called when while becomes false.
func (e *Endpoint) Announce(while func(Activity) bool, begin func() (end func())) {
	e.activity.mu.Lock()
	defer e.activity.mu.Unlock()
	e.activity.announcements = append(e.activity.announcements, &announcement{while: while, begin: begin})
}

// announce follows each change of the activity. a.mu is held.
func (a *activity) announce() {
	for _, n := range a.announcements {
		switch holds := n.while(a.now); {
		case holds && n.end == nil:
			n.end = n.begin()
		case !holds && n.end != nil:
			n.end()
			n.end = nil
		}
	}
}

func (a *activity) observe(e gateway.Event) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.now.Uploads = a.uploads.Observe(e)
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
	a.announce()
}
