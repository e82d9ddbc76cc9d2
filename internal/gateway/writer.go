package gateway

import (
	"encoding/xml"
	"io"
	"net/http"
	"strconv"
	"sync"
	"time"
)

// A writer counts the bytes of a response and records its status.
type writer struct {
	http.ResponseWriter
	id     string
	status int
	code   string
	sent   int64
	// refusal is the error that was sent, if any.
	refusal *refusal
	// later holds the headers that slowly's callback sets. Most clients don't get them if the
	// response has already started.
	later http.Header
	// broken is set if the connection must be aborted, so that the response stays incomplete.
	broken bool

	mu   sync.Mutex
	over bool // ServeHTTP has returned
}

// SetReadDeadline is for http.ResponseController. An abandoned Read of the body may call it after ServeHTTP has
// returned, when HTTP/2 would panic.
func (w *writer) SetReadDeadline(t time.Time) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.over {
		return http.ErrBodyReadAfterClose
	}
	return http.NewResponseController(w.ResponseWriter).SetReadDeadline(t)
}

func (w *writer) finish() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.over = true
}

// WriteHeader implements http.ResponseWriter.
func (w *writer) WriteHeader(status int) {
	if w.status == 0 || w.status < 200 {
		w.status = status
	}
	w.ResponseWriter.WriteHeader(status)
}

// Write implements io.Writer.
func (w *writer) Write(b []byte) (int, error) {
	if w.status == 0 {
		w.status = http.StatusOK
	}
	n, err := w.ResponseWriter.Write(b)
	w.sent += int64(n)
	return n, err
}

// Unwrap is for http.ResponseController.
func (w *writer) Unwrap() http.ResponseWriter { return w.ResponseWriter }

// fail sends an error response. If the response has already started, fail aborts the
// connection instead.
func (w *writer) fail(req *request, r *refusal) {
	w.code = r.code
	w.refusal = r
	if w.status != 0 {
		w.status = r.status
		w.broken = true
		return
	}
	if r.after > 0 {
		w.Header().Set("Retry-After", strconv.Itoa(int(r.after/time.Second)+1))
	}
	w.xml(r.status, w.errorDocument(req, r), req.Method == http.MethodHead)
}

func (w *writer) errorDocument(req *request, r *refusal) xmlError {
	return xmlError{Code: r.code, Message: r.message, Condition: r.condition, Reason: r.reason, Resource: req.URL.Path, RequestID: w.id}
}

const (
	// maxDrain, drainTime and drainIdle bound the draining of a refused body.
	maxDrain  = 1 << 30
	drainTime = 30 * time.Second
	drainIdle = 2 * time.Second
)

// drain reads the rest of the body before a refusal. Many clients read the response only after
// sending everything, and would otherwise see a broken connection. This includes clients that
// ask for "100 Continue": aws-sdk-go-v2 does not wait for it.
func (w *writer) drain(req *request) {
	if req.Body == nil || req.Body == http.NoBody {
		return
	}
	if req.ProtoMajor > 1 && req.due.Load() != nil {
		return // the Guard has left a Read in progress, and HTTP/2 allows only one
	}
	control := http.NewResponseController(w)
	b := copyBuffers.Get().(*[256 << 10]byte)
	defer copyBuffers.Put(b)
	until := time.Now().Add(drainTime)
	for left := maxDrain; left > 0; {
		now := time.Now()
		if now.After(until) {
			return
		}
		_ = control.SetReadDeadline(now.Add(drainIdle))
		n, err := req.Body.Read(b[:])
		left -= n
		if err != nil {
			if err == io.EOF {
				_ = control.SetReadDeadline(time.Time{})
			}
			return
		}
	}
}

// xml responds with an XML document.
func (w *writer) xml(status int, doc any, headOnly bool) {
	b, err := xml.Marshal(doc)
	if err != nil {
		b = nil
		status = http.StatusInternalServerError
	}
	b = append([]byte(xml.Header), b...)
	w.Header().Set("Content-Type", "application/xml")
	w.Header().Set("Content-Length", strconv.Itoa(len(b)))
	w.WriteHeader(status)
	if !headOnly {
		_, _ = w.Write(b) // a client that is gone needs no response
	}
}
