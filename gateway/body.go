package gateway

import (
	"errors"
	"io"
	"net/http"
	"os"
	"time"

	"github.com/s3fence/s3fence/gateway/internal/wire"
)

// A Body is a request body, decoded and verified against its signature.
type Body struct {
	*wire.Body
	q *request
	// control sets the read deadline.
	control *http.ResponseController
	idle    time.Duration
}

var errSilent = refused(http.StatusBadRequest, "RequestTimeout", "the client stopped sending the body")

// idle is how long a client may take to send the next bytes of a body. S3's own timeout is similar.
const idle = time.Minute

// body returns the body of a request.
func (g *Gateway) body(q *request) (*Body, error) {
	b, err := q.signed.Body(q.Request, wire.BodyOptions{})
	if err != nil {
		return nil, err
	}
	return g.watched(b, q), nil
}

// watched wraps a body with an idle timeout.
func (g *Gateway) watched(b *wire.Body, q *request) *Body {
	d := idle
	if g.testIdle > 0 {
		d = g.testIdle
	}
	return &Body{b, q, http.NewResponseController(q.w), d}
}

// Read implements io.Reader.
func (b *Body) Read(p []byte) (int, error) {
	_ = b.control.SetReadDeadline(time.Now().Add(b.idle))
	n, err := b.Body.Read(p)
	b.q.received.Add(int64(n))
	switch {
	case errors.Is(err, os.ErrDeadlineExceeded):
		// The timeout also cancels the request's context, and the guard may see that first.
		b.q.silent.Store(true)
		err = errSilent
	case err == io.EOF, b.q.received.Load() == b.Size():
		// The deadline must not apply to the next request on the connection.
		_ = b.control.SetReadDeadline(time.Time{})
	}
	return n, err
}

// end checks that no bytes remain and that the body matches its signature.
func (b *Body) end() error {
	var one [1]byte
	n, err := io.ReadFull(b, one[:])
	switch {
	case n > 0:
		return refused(http.StatusBadRequest, "InvalidRequest", "the body is longer than declared")
	case err == io.EOF:
		return nil
	}
	return err
}

// document reads a small body into memory.
func (g *Gateway) document(q *request) ([]byte, error) {
	body, err := g.body(q)
	if err != nil {
		return nil, err
	}
	return readDocument(body)
}

func readDocument(body io.Reader) ([]byte, error) {
	b, err := io.ReadAll(io.LimitReader(body, maxDocument+1))
	var signed *wire.Error
	switch {
	case errors.As(err, &signed):
		return nil, err
	case err != nil:
		return nil, unread(err)
	case len(b) > maxDocument:
		return nil, refused(http.StatusBadRequest, "MalformedXML", "the document is longer than %d bytes", maxDocument)
	}
	return b, nil
}
