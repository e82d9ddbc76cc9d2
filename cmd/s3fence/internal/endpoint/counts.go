package endpoint

import (
	"net/http"
	"sync/atomic"

	"github.com/s3fence/s3fence/internal/gateway"
)

// Counts tally the requests to an endpoint. Failed counts the write requests that failed although
// s3fence did not refuse them.
type Counts struct{ Writes, Refused, Failed, Reads int64 }

type counts struct{ writes, refused, failed, reads, downloads atomic.Int64 }

// Counts returns the tally so far.
func (e *Endpoint) Counts() Counts {
	c := &e.counts
	return Counts{c.writes.Load(), c.refused.Load(), c.failed.Load(), c.reads.Load()}
}

// Downloaded reports whether a client has read an object's content.
func (e *Endpoint) Downloaded() bool { return e.counts.downloads.Load() > 0 }

func (c *counts) observe(e gateway.Event) {
	c.refused.Add(int64(e.Refused))
	switch {
	case e.Write && e.Status < http.StatusBadRequest:
		switch e.Operation {
		case "CreateMultipartUpload", "UploadPart", "UploadPartCopy":
		default:
			c.writes.Add(1)
		}
	case e.Refused > 0:
	case e.Write:
		c.failed.Add(1)
	default:
		c.reads.Add(1)
		if e.Operation == "GetObject" && e.Status < http.StatusBadRequest {
			c.downloads.Add(1)
		}
	}
}
