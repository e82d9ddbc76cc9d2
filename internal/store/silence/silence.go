// Package silence ends a request to a server that has stopped responding. Neither SDK does that by default.
package silence

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptrace"
	"sync/atomic"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"github.com/s3fence/s3fence/internal/engine"
)

// Max is how long a server may keep a request waiting without accepting or sending a byte. It is
// longer than S3 takes to store 5 GiB.
const Max = 2 * time.Minute

// Tick is the unit in which silence is counted. However long this process is frozen, that counts as one Tick.
const Tick = 15 * time.Second

// Error returns the error of a request that has waited for d.
func Error(d time.Duration) error { return fmt.Errorf("%w for %v", engine.ErrSilent, d) }

// Option applies the zero [Limit] to a call of the AWS SDK.
func Option(o *s3.Options) { o.HTTPClient = Client(o.HTTPClient) }

// Client returns next with the zero [Limit].
func Client(next aws.HTTPClient) aws.HTTPClient {
	return smithyhttp.ClientDoFunc(func(r *http.Request) (*http.Response, error) { return Limit{}.Send(r, next.Do) })
}

// A Limit cancels a request that makes no progress for [Max]. Only the time in which the caller waits for the
// server counts. If a request passes through several Limits, the last one applies.
type Limit struct {
	// GivesUp, unless nil, is called at each [Tick] of a silence, and may end the request early.
	GivesUp func(silence time.Duration) bool
	// OnceWritten leaves the sending of the request to the connection's own timeout.
	OnceWritten bool
}

// replacedKey is the context key for the flag that turns an earlier Limit off.
type replacedKey struct{}

// Send passes r to send.
func (l Limit) Send(r *http.Request, send func(*http.Request) (*http.Response, error)) (*http.Response, error) {
	if earlier, ok := r.Context().Value(replacedKey{}).(*atomic.Bool); ok {
		earlier.Store(true)
	}
	replaced := new(atomic.Bool)
	ctx, cancel := context.WithCancelCause(context.WithValue(r.Context(), replacedKey{}, replaced))
	check := func(silence time.Duration) {
		if !replaced.Load() && (silence >= Max || (l.GivesUp != nil && l.GivesUp(silence))) {
			cancel(Error(silence))
		}
	}
	headers := &stopwatch{onTick: check}
	defer headers.close()
	if l.OnceWritten {
		r = r.WithContext(httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{WroteRequest: func(httptrace.WroteRequestInfo) { headers.start() }}))
	} else {
		r = r.WithContext(ctx)
		if r.Body != nil && r.Body != http.NoBody {
			r.Body = requestBody{r.Body, headers, replaced}
		}
		headers.start() // the wait for a connection counts too
	}
	resp, err := send(r)
	if err != nil || resp.Body == nil || resp.Body == http.NoBody {
		err = explain(ctx, err)
		cancel(nil)
		return resp, err
	}
	resp.Body = &responseBody{resp.Body, stopwatch{onTick: check}, ctx, cancel}
	return resp, nil
}

// explain replaces the error of a transport that does not report why ctx has ended, if silence has ended it.
func explain(ctx context.Context, err error) error {
	if err == nil || err == io.EOF || errors.Is(err, engine.ErrSilent) {
		return err
	}
	if cause := context.Cause(ctx); errors.Is(cause, engine.ErrSilent) {
		return cause
	}
	return err
}

// maxBlock limits a read of a request's body. HTTP/2 would take half a megabyte, and on a slow link the time until
// its next read would look like silence.
const maxBlock = 32 << 10

// A requestBody takes each read as a sign that the server has accepted the bytes before it.
type requestBody struct {
	io.ReadCloser
	silence  *stopwatch
	replaced *atomic.Bool
}

// Read implements io.Reader.
func (b requestBody) Read(p []byte) (int, error) {
	if b.replaced.Load() {
		return b.ReadCloser.Read(p)
	}
	b.silence.stop()
	defer b.silence.start()
	return b.ReadCloser.Read(p[:min(len(p), maxBlock)])
}

// A responseBody is a body whose reads are timed.
type responseBody struct {
	body    io.ReadCloser
	silence stopwatch
	ctx     context.Context
	cancel  context.CancelCauseFunc
}

// Read implements io.Reader.
func (b *responseBody) Read(p []byte) (int, error) {
	b.silence.start()
	defer b.silence.stop()
	n, err := b.body.Read(p)
	return n, explain(b.ctx, err)
}

// Close implements io.Closer.
func (b *responseBody) Close() error {
	defer b.cancel(nil)
	return b.body.Close()
}
