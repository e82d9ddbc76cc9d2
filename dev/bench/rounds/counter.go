// Package rounds counts the sequential round trips of a process, without measuring time.
//
// A proxy holds each response until the process has sent all that it can. It then releases the responses together,
// which is one round trip.
package rounds

import (
	"bytes"
	"io"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"time"
)

// A program that measures only a part of its work requests these paths before and after that part. No bucket has such a name.
const (
	beginPath = "/-/begin"
	endPath   = "/-/end"
)

// A round ends when the client was idle in this many consecutive samples. One sample can miss a thread that is
// being woken.
const (
	idleSamples    = 4
	sampleInterval = time.Millisecond
	// busyInterval follows a sample in which the client was busy, because sampling takes CPU time from it.
	busyInterval = 3 * time.Millisecond
)

// A Request is a request that was counted.
type Request struct {
	// After is the number of round trips that had ended when the request was sent.
	After int
	// Operation is S3's HTTP method, or the name of DynamoDB's operation.
	Operation string
	URL       url.URL
}

// A Count describes the requests of one client.
type Count struct {
	Trips    int
	Requests []Request
	// Longest is the longest time for which the client waited for a response.
	Longest time.Duration
}

// A Counter is the transport of a proxy. It holds responses only during [Counter.Count].
type Counter struct {
	Next http.RoundTripper

	mu      sync.Mutex
	current *tally
}

// A tally is the state of one call of [Counter.Count].
type tally struct {
	mu    sync.Mutex
	count Count
	ended bool // the client has requested endPath
	// sent is the number of all requests so far, and forwarded the number of those that the server has not responded to.
	sent, forwarded int
	held            int
	began           time.Time     // when the round's first request was sent
	release         chan struct{} // closed when the round ends
	begin           chan struct{} // not nil while a request for beginPath waits
}

// RoundTrip implements [http.RoundTripper]. It buffers both bodies, so that the server never waits for the client.
func (c *Counter) RoundTrip(r *http.Request) (*http.Response, error) {
	c.mu.Lock()
	t := c.current
	c.mu.Unlock()
	if r.URL.Path == beginPath || r.URL.Path == endPath {
		if t != nil {
			t.mark(r)
		}
		return &http.Response{StatusCode: http.StatusNoContent, Header: http.Header{}, Body: http.NoBody}, nil
	}
	r = r.Clone(r.Context())
	if err := buffer(&r.Body); err != nil {
		return nil, err
	}
	if t == nil {
		return c.forward(r)
	}
	t.add(r)
	res, err := c.forward(r)
	t.hold(r)
	return res, err
}

func (c *Counter) forward(r *http.Request) (*http.Response, error) {
	res, err := c.Next.RoundTrip(r)
	if err != nil {
		return nil, err
	}
	if err := buffer(&res.Body); err != nil {
		return nil, err
	}
	return res, nil
}

func buffer(body *io.ReadCloser) error {
	if *body == nil || *body == http.NoBody {
		return nil
	}
	defer (*body).Close()
	content, err := io.ReadAll(*body)
	*body = io.NopCloser(bytes.NewReader(content))
	return err
}

// Count counts the requests that are sent until client returns. idle reports whether the client can do nothing more
// without a response.
func (c *Counter) Count(client func(), idle func() bool) Count {
	t := &tally{release: make(chan struct{})}
	c.use(t)
	done := make(chan struct{})
	go func() {
		defer close(done)
		client()
	}()
	t.endRounds(done, idle)
	c.use(nil)

	t.mu.Lock()
	defer t.mu.Unlock()
	t.ended = true
	close(t.release) // nobody waits for these responses, so they are no round trip
	return t.count
}

func (c *Counter) use(t *tally) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.current = t
}

// endRounds ends each round when the client is idle, until done is closed.
func (t *tally) endRounds(done <-chan struct{}, idle func() bool) {
	samples := 0
	before := 0
	interval := sampleInterval
	for {
		select {
		case <-done:
			return
		case <-time.After(interval):
		}
		interval = sampleInterval
		sent, ready := t.state()
		switch {
		case !ready || sent != before:
			samples = 0
		case idle():
			samples++
		default:
			samples = 0
			interval = busyInterval
		}
		before = sent
		if samples == idleSamples {
			t.endRound(sent)
			samples = 0
		}
	}
}

// state returns the number of requests so far, and whether a round can end.
func (t *tally) state() (sent int, ready bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.sent, t.forwarded == 0 && (t.held > 0 || t.begin != nil)
}

// endRound releases the responses, unless there have been more than sent requests.
func (t *tally) endRound(sent int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	switch {
	case t.sent != sent:
	case t.held > 0:
		if !t.ended {
			t.count.Trips++
			t.count.Longest = max(t.count.Longest, time.Since(t.began))
		}
		close(t.release)
		t.release = make(chan struct{})
		t.held = 0
	case t.begin != nil: // the background requests of the earlier work have ended
		t.count = Count{}
		close(t.begin)
		t.begin = nil
	}
}

func (t *tally) add(r *http.Request) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.forwarded+t.held == 0 {
		t.began = time.Now()
	}
	t.sent++
	t.forwarded++
	if t.ended {
		return
	}
	operation := r.Method
	if _, name, ok := strings.Cut(r.Header.Get("X-Amz-Target"), "."); ok {
		operation = name
	}
	t.count.Requests = append(t.count.Requests, Request{t.count.Trips, operation, *r.URL})
}

// hold waits until the round ends, or the client abandons the request.
func (t *tally) hold(r *http.Request) {
	t.mu.Lock()
	t.forwarded--
	t.held++
	release := t.release
	t.mu.Unlock()
	select {
	case <-release:
	case <-r.Context().Done():
		t.mu.Lock()
		defer t.mu.Unlock()
		if t.release == release {
			t.held--
		}
	}
}

// mark handles a request for beginPath or endPath.
func (t *tally) mark(r *http.Request) {
	t.mu.Lock()
	t.ended = r.URL.Path == endPath
	if t.ended {
		t.mu.Unlock()
		return
	}
	begin := make(chan struct{})
	t.begin = begin
	t.mu.Unlock()
	select {
	case <-begin:
	case <-r.Context().Done():
	}
}
