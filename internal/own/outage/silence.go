package outage

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptrace"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"

	"github.com/s3fence/s3fence/internal/base/sentinel"
)

// MaxSilence is how long a server may keep a request waiting without accepting or sending a byte. It is
// longer than S3 takes to store 5 GiB.
const MaxSilence = 2 * time.Minute

// tick is the unit in which silence is counted. However long this process is frozen, that counts as one tick.
const tick = 15 * time.Second

func silentFor(d time.Duration) error { return fmt.Errorf("%w for %v", sentinel.ErrSilent, d) }

// A Client cancels a request whose response does not begin, or stalls, for [MaxSilence]. Only the time in
// which the caller waits for the server counts. [Conn] provides the timeout for sending the request's body.
type Client struct {
	Next aws.HTTPClient
	// RetryBudget shortens the timeout of reads to 15 seconds after [RetryBudget.Hurry]. Writes keep the full
	// timeout, because a write without a final response makes the next owner wait.
	RetryBudget *RetryBudget
	// Log gets a warning if a read has had to wait for 15 seconds.
	Log *slog.Logger
}

// Do implements aws.HTTPClient.
func (c Client) Do(r *http.Request) (*http.Response, error) {
	ctx, cancel := context.WithCancelCause(r.Context())
	reads := r.Method == http.MethodGet || r.Method == http.MethodHead
	checkSilence := func(silence time.Duration) {
		switch {
		case silence >= MaxSilence, reads && c.RetryBudget.isHurried():
			cancel(silentFor(silence))
		case reads && silence == tick:
			c.Log.WarnContext(ctx, "the server is silent: waiting for its response", "host", r.URL.Host)
		}
	}
	headers := &stopwatch{onTick: checkSilence}
	defer headers.close()
	if reads { // the wait for a connection counts too
		headers.start()
	}
	trace := &httptrace.ClientTrace{WroteRequest: func(httptrace.WroteRequestInfo) { headers.start() }}
	resp, err := c.Next.Do(r.WithContext(httptrace.WithClientTrace(ctx, trace)))
	if err != nil || resp.Body == http.NoBody {
		cancel(nil)
		return resp, err
	}
	resp.Body = &timedBody{resp.Body, stopwatch{onTick: checkSilence}, cancel}
	return resp, nil
}

// A timedBody is the body of a response whose reads are timed.
type timedBody struct {
	body    io.ReadCloser
	silence stopwatch
	cancel  context.CancelCauseFunc
}

// Read implements io.Reader.
func (b *timedBody) Read(p []byte) (int, error) {
	b.silence.start()
	defer b.silence.stop()
	return b.body.Read(p)
}

// Close implements io.Closer.
func (b *timedBody) Close() error {
	defer b.cancel(nil)
	return b.body.Close()
}

// A stopwatch calls onTick at each tick while it runs, with the time since its last start.
type stopwatch struct {
	onTick func(elapsed time.Duration)

	mu              sync.Mutex
	timer           *time.Timer
	elapsed         time.Duration
	running, closed bool
}

func (s *stopwatch) start() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return
	}
	s.running = true
	s.elapsed = 0
	if s.timer == nil {
		s.timer = time.AfterFunc(tick, s.ticked)
	}
	s.timer.Reset(tick)
}

func (s *stopwatch) ticked() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.running {
		s.elapsed += tick
		s.timer.Reset(tick)
		s.onTick(s.elapsed)
	}
}

func (s *stopwatch) stop() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.running {
		s.running = false
		s.timer.Stop()
	}
}

// close stops s permanently. A server may respond before the request has been written.
func (s *stopwatch) close() {
	s.mu.Lock()
	s.closed = true
	s.mu.Unlock()
	s.stop()
}

// A Conn fails a write if the server accepts none of its bytes for [MaxSilence]. A higher layer could not
// distinguish a slow link from a broken one, because a body is read in large blocks.
type Conn struct {
	net.Conn
	hasDeadline atomic.Bool
}

// SetWriteDeadline implements net.Conn. A deadline, such as the one that TLS sets for closing,
// replaces the timeout.
func (c *Conn) SetWriteDeadline(t time.Time) error {
	c.hasDeadline.Store(!t.IsZero())
	return c.Conn.SetWriteDeadline(t)
}

// Write implements io.Writer.
func (c *Conn) Write(p []byte) (written int, _ error) {
	if c.hasDeadline.Load() {
		return c.Conn.Write(p)
	}
	for silence := time.Duration(0); silence < MaxSilence; {
		_ = c.Conn.SetWriteDeadline(time.Now().Add(tick)) // if the connection is closed, Write reports it
		n, err := c.Conn.Write(p[written:])
		written += n
		if !errors.Is(err, os.ErrDeadlineExceeded) {
			return written, err
		}
		silence += tick
		if n > 0 {
			silence = 0
		}
	}
	return written, silentFor(MaxSilence)
}
