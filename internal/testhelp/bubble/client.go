package bubble

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"time"
)

// RoundTrip is how long a request of a [Client] takes on the fake clock. Nothing else takes any time
// there, so a job's duration shows how many round trips it has made in a row.
const RoundTrip = time.Millisecond

// A Client sends a bubble's HTTP requests to a real server.
type Client struct {
	// Outside is the result of [Outside].
	Outside func(func())
	// Arrives, if set, is called when a request's round trip has passed.
	Arrives func(*http.Request)
}

// Do implements the HTTP client of the AWS SDK.
func (c Client) Do(r *http.Request) (res *http.Response, err error) {
	if err := r.Context().Err(); err != nil {
		return nil, err
	}
	r = r.Clone(context.Background())
	if r.ContentLength != 0 {
		if r.Body, err = inMemory(r.Body); err != nil {
			return nil, err
		}
	}
	time.Sleep(RoundTrip)
	if c.Arrives != nil {
		c.Arrives(r)
	}
	c.Outside(func() {
		if res, err = http.DefaultTransport.RoundTrip(r); err == nil { //nolint:bodyclose // inMemory closes it
			res.Body, err = inMemory(res.Body)
		}
	})
	return res, err
}

func inMemory(body io.ReadCloser) (io.ReadCloser, error) {
	defer body.Close()
	all, err := io.ReadAll(body)
	return io.NopCloser(bytes.NewReader(all)), err
}
