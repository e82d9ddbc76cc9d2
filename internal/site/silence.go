package site

import (
	"errors"
	"log/slog"
	"net"
	"net/http"
	"os"
	"sync/atomic"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"

	"github.com/s3fence/s3fence/internal/store/silence"
)

// MaxSilence is how long a server may keep a request waiting without accepting or sending a byte.
const MaxSilence = silence.Max

// A TimeoutClient cancels a request whose response does not begin, or stalls, for [MaxSilence]. Only the time in
// which the caller waits for the server counts. [TimeoutConn] provides the timeout for sending the request's body.
type TimeoutClient struct {
	Next aws.HTTPClient
	// RetryBudget shortens the timeout of reads to 15 seconds after [RetryBudget.Hurry]. Writes keep the full
	// timeout, because a write without a final response makes the next owner wait.
	RetryBudget *RetryBudget
	// Log gets a warning if a read has had to wait for 15 seconds.
	Log *slog.Logger
}

// Do implements aws.HTTPClient.
func (c TimeoutClient) Do(r *http.Request) (*http.Response, error) {
	if r.Method != http.MethodGet && r.Method != http.MethodHead {
		return silence.Limit{OnceWritten: true}.Send(r, c.Next.Do)
	}
	givesUp := func(waited time.Duration) bool {
		hurried := c.RetryBudget.isHurried()
		if !hurried && waited == silence.Tick {
			c.Log.WarnContext(r.Context(), "the server is silent: waiting for its response", "host", r.URL.Host)
		}
		return hurried
	}
	return silence.Limit{GivesUp: givesUp}.Send(r, c.Next.Do)
}

// A TimeoutConn fails a write if the server accepts none of its bytes for [MaxSilence]. A higher layer could not
// distinguish a slow link from a broken one, because a body is read in large blocks.
type TimeoutConn struct {
	net.Conn
	hasDeadline atomic.Bool
}

// SetWriteDeadline implements net.Conn. A deadline, such as the one that TLS sets for closing,
// replaces the timeout.
func (c *TimeoutConn) SetWriteDeadline(t time.Time) error {
	c.hasDeadline.Store(!t.IsZero())
	return c.Conn.SetWriteDeadline(t)
}

// Write implements io.Writer.
func (c *TimeoutConn) Write(p []byte) (written int, _ error) {
	if c.hasDeadline.Load() {
		return c.Conn.Write(p)
	}
	for waited := time.Duration(0); waited < MaxSilence; {
		_ = c.Conn.SetWriteDeadline(time.Now().Add(silence.Tick)) // if the connection is closed, Write reports it
		n, err := c.Conn.Write(p[written:])
		written += n
		if !errors.Is(err, os.ErrDeadlineExceeded) {
			return written, err
		}
		waited += silence.Tick
		if n > 0 {
			waited = 0
		}
	}
	return written, silence.Error(MaxSilence)
}
