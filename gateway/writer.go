package gateway

import (
	"encoding/xml"
	"io"
	"maps"
	"net/http"
	"strconv"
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
	// later holds the headers that slowly's callback sets. They are lost if the response has
	// already started.
	later http.Header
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
func (w *writer) fail(q *request, r *refusal) {
	w.code = r.code
	w.refusal = r
	if w.status != 0 {
		panic(http.ErrAbortHandler)
	}
	if r.after > 0 {
		w.Header().Set("Retry-After", strconv.Itoa(int(r.after/time.Second)+1))
	}
	w.xml(r.status, xmlError{Code: r.code, Message: r.message, Reason: r.reason, Resource: q.URL.Path, RequestID: w.id}, q.Method == http.MethodHead)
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
func (w *writer) drain(q *request) {
	if q.Body == nil || q.Body == http.NoBody {
		return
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
		n, err := q.Body.Read(b[:])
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

// beat is how long a response may take before its header is sent, and the interval of the
// spaces that follow. Clients time out if they receive nothing. S3 does the same.
const beat = 20 * time.Second

// slowly responds with the result of do. If do is slow, slowly sends a success status early
// and reports any error in the body, as S3 does. SDKs check the body for errors in these
// operations.
func (w *writer) slowly(g *Gateway, q *request, do func() (any, error)) error {
	type result struct {
		doc any
		err error
	}
	done := make(chan result, 1)
	w.later = make(http.Header)
	go func() {
		r := result{err: errPanic}
		defer func() {
			if p := recover(); p != nil {
				g.log.ErrorContext(q.Context(), "panic", "request", w.id, "panic", p)
			}
			done <- r
		}()
		r.doc, r.err = do()
	}()
	tick := time.NewTicker(g.beat())
	defer tick.Stop()
	control := http.NewResponseController(w)
	for {
		select {
		case r := <-done:
			if r.err != nil && w.status == 0 {
				return r.err
			}
			if w.status == 0 {
				maps.Copy(w.Header(), w.later)
				w.xml(http.StatusOK, r.doc, false)
				return nil
			}
			if r.err != nil {
				e := g.explain(q, r.err)
				w.status = e.status
				w.code = e.code
				w.refusal = e
				r.doc = xmlError{Code: e.code, Message: e.message, Reason: e.reason, Resource: q.URL.Path, RequestID: w.id}
			}
			_ = xml.NewEncoder(w).Encode(r.doc)
			return nil
		case <-tick.C:
			if w.status == 0 {
				w.Header().Set("Content-Type", "application/xml")
				w.WriteHeader(http.StatusOK)
				_, _ = io.WriteString(w, xml.Header)
			}
			_, _ = io.WriteString(w, " ")
			_ = control.Flush()
		}
	}
}
