package gateway

import (
	"context"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/s3fence/s3fence/gateway/internal/wire"
	"github.com/s3fence/s3fence/guard"
)

// A refusal is an error that carries the response for the client.
type refusal struct {
	status        int
	code, message string
	// after is how long to wait before a retry, or zero if that does not apply.
	after time.Duration
}

func (r *refusal) Error() string { return r.code + ": " + r.message }

func refused(status int, code, format string, args ...any) error {
	return &refusal{status: status, code: code, message: fmt.Sprintf(format, args...)}
}

// ErrStopped is returned for writes after [Gateway.Stop].
var ErrStopped = errors.New("s3fence has stopped writing")

// answers maps the errors of package guard to S3 errors. The first match wins, so a Reason
// comes before the store error that caused it.
var answers = []struct {
	err    error
	status int
	code   string
}{
	// No SDK retries these.
	{ErrStopped, http.StatusPreconditionFailed, "PreconditionFailed"},
	{guard.ErrLeaseLost, http.StatusPreconditionFailed, "PreconditionFailed"},
	{guard.ErrStale, http.StatusPreconditionFailed, "PreconditionFailed"},
	{guard.ErrReplayed, http.StatusPreconditionFailed, "PreconditionFailed"},
	{guard.ErrExists, http.StatusPreconditionFailed, "PreconditionFailed"},
	// The token may not write this object.
	{guard.ErrUnfenced, http.StatusConflict, "ObjectNotFenced"},
	{guard.ErrCorruptRecord, http.StatusConflict, "ObjectFenceCorrupt"},
	{guard.ErrFenceLost, http.StatusConflict, "ObjectFenceLost"},
	{guard.ErrIssuerMismatch, http.StatusConflict, "ObjectOfOtherIssuer"},
	{guard.ErrScopeMismatch, http.StatusConflict, "ObjectOfOtherScope"},
	{guard.ErrStoreUnsafe, http.StatusConflict, "StoreNotProven"},
	{guard.ErrRepeatableETag, http.StatusConflict, "ETagCanComeBack"},
	// SDKs retry these, and the retry is recognised as the same write.
	{guard.ErrOutcomeUnknown, http.StatusInternalServerError, "InternalError"},
	{guard.ErrInvalid, http.StatusBadRequest, "InvalidArgument"},
	{guard.ErrNoBucket, http.StatusNotFound, "NoSuchBucket"},
	{guard.ErrNoUpload, http.StatusNotFound, "NoSuchUpload"},
	{guard.ErrNotFound, http.StatusNotFound, "NoSuchKey"},
	{guard.ErrDenied, http.StatusForbidden, "AccessDenied"},
	{guard.ErrPreconditionFailed, http.StatusPreconditionFailed, "PreconditionFailed"},
	{guard.ErrUnsupported, http.StatusNotImplemented, "NotImplemented"},
	{guard.ErrRejected, http.StatusBadRequest, "InvalidRequest"},
	{guard.ErrConflict, http.StatusServiceUnavailable, "ServiceUnavailable"},
	{guard.ErrUnreachable, http.StatusServiceUnavailable, "ServiceUnavailable"},
	{guard.ErrNotSent, http.StatusServiceUnavailable, "ServiceUnavailable"},
	{context.Canceled, http.StatusServiceUnavailable, "ServiceUnavailable"},
	{context.DeadlineExceeded, http.StatusServiceUnavailable, "ServiceUnavailable"},
}

// writeRefused replaces PreconditionFailed for programs that would treat it as a success.
const writeRefused = "WriteRefused"

// skips reports whether the client is an s3 command of AWS CLI version 2. These commands
// always read PreconditionFailed as "the file already exists", even without --no-overwrite.
// They skip the file silently and exit with 0.
func (q *request) skips() bool {
	agent := q.UserAgent()
	return strings.HasPrefix(agent, "aws-cli/2") && strings.Contains(agent, "md/command#s3.")
}

// explain converts err into the response to q.
func (g *Gateway) explain(q *request, err error) *refusal {
	r := g.explained(err)
	if r.code == "PreconditionFailed" && q.skips() && !errors.Is(err, guard.ErrExists) {
		changed := *r
		changed.code = writeRefused
		return &changed
	}
	return r
}

func (g *Gateway) explained(err error) *refusal {
	var own *refusal
	if errors.As(err, &own) {
		return own
	}
	// A body that fails verification takes precedence, whatever the operation was.
	var signed *wire.Error
	if errors.As(err, &signed) {
		return &refusal{status: signed.Status, code: signed.Code, message: signed.Message}
	}
	r := &refusal{status: http.StatusInternalServerError, code: "InternalError", message: err.Error()}
	for _, a := range answers {
		if errors.Is(err, a.err) {
			r.status, r.code = a.status, a.code
			var said interface{ ErrorCode() string }
			if a.err == guard.ErrRejected && errors.As(err, &said) && said.ErrorCode() != "" { //nolint:errorlint // a table entry
				r.code = said.ErrorCode() // the store's own, such as InvalidPart
			}
			break
		}
	}
	var why *guard.Refusal
	if errors.As(err, &why) {
		if cure := g.cure(why); cure != "" {
			r.message += ". " + cure
		}
		if !why.PossibleFrom.IsZero() {
			// The refusal is temporary, and SDKs back off on SlowDown.
			r.status, r.code = http.StatusServiceUnavailable, "SlowDown"
			r.after = time.Until(why.PossibleFrom)
			r.message = fmt.Sprintf("%s can't be replaced yet: %s. No write waits in a bucket that encrypts with KMS by default", why.URL, why.Detail)
		}
	}
	return r
}

// cure describes the cure in one sentence.
func (g *Gateway) cure(why *guard.Refusal) string {
	switch why.Reason {
	case guard.ErrUnfenced:
		return g.hint(guard.Cure{Kind: guard.CureAdoptOnWrite, URL: why.URL})
	case guard.ErrStale:
		if why.Claim == nil && why.Held != nil && why.Held.Number == why.Offered.Number {
			return "A later write under the same token has overtaken this one"
		}
		return "A newer owner has taken over: end this program"
	case guard.ErrIssuerMismatch, guard.ErrScopeMismatch, guard.ErrRepeatableETag, guard.ErrStoreUnsafe, guard.ErrFenceLost, guard.ErrCorruptRecord:
		if len(why.Cures) > 0 { // the later ones need options that a gateway lacks
			return g.hint(why.Cures[0])
		}
	}
	return ""
}

func (g *Gateway) hint(c guard.Cure) string {
	if g.o.Hint == nil {
		return "Hint: " + c.String()
	}
	return "Hint: " + g.o.Hint(c)
}

// xmlError is the body of an error.
type xmlError struct {
	XMLName   xml.Name `xml:"Error"`
	Code      string
	Message   string
	Resource  string
	RequestID string `xml:"RequestId"`
}

// A writer counts the bytes of a response and records its status.
type writer struct {
	http.ResponseWriter
	id     string
	status int
	code   string
	sent   int64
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
	if w.status != 0 {
		panic(http.ErrAbortHandler)
	}
	if r.after > 0 {
		w.Header().Set("Retry-After", strconv.Itoa(int(r.after/time.Second)+1))
	}
	w.xml(r.status, xmlError{Code: r.code, Message: r.message, Resource: q.URL.Path, RequestID: w.id}, q.Method == http.MethodHead)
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
		if left -= n; err != nil {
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
		_, _ = w.Write(b) // a client that is gone needs no answer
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
	go func() {
		r := result{err: errors.New("s3fence failed; its log has the reason")}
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
				w.xml(http.StatusOK, r.doc, false)
				return nil
			}
			if r.err != nil {
				e := g.explain(q, r.err)
				w.status, w.code = e.status, e.code
				r.doc = xmlError{Code: e.code, Message: e.message, Resource: q.URL.Path, RequestID: w.id}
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
