package faultproxy

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
)

// An outgoing is a request to forward, as it was received.
type outgoing struct {
	method, target, host string
	header, trailer      http.Header
	length               int64 // -1 when it came in chunks
	body                 io.ReadCloser
	buffered             []byte
	isBuffered           bool
}

func newOutgoing(r *http.Request) *outgoing {
	o := &outgoing{
		method: r.Method, target: r.RequestURI, host: r.Host,
		header: r.Header.Clone(), trailer: r.Trailer,
		length: r.ContentLength, body: r.Body,
	}
	delete(o.header, "Connection")
	delete(o.header, "Keep-Alive")
	if _, ok := o.header["User-Agent"]; !ok {
		o.header["User-Agent"] = []string{""} // or Go would add its own
	}
	return o
}

// buffer reads the body, so that the request no longer needs its client.
func (o *outgoing) buffer() error {
	if o.isBuffered {
		return nil
	}
	body, err := io.ReadAll(o.body)
	if err != nil {
		return fmt.Errorf("reading the client's request: %w", err)
	}
	o.buffered = body
	o.isBuffered = true
	// The client has received its 100 Continue, and the body is buffered.
	delete(o.header, "Expect")
	return nil
}

// url returns the request target byte for byte. Opaque is written as it is, unless it begins
// with two slashes, which net/http would mistake for a host.
func (o *outgoing) url(host string) (*url.URL, error) {
	path, query, hasQuery := strings.Cut(o.target, "?")
	u := &url.URL{Scheme: "http", Host: host, Opaque: path, RawQuery: query, ForceQuery: hasQuery && query == ""}
	if strings.HasPrefix(path, "//") {
		decoded, err := url.PathUnescape(path)
		if err != nil {
			return nil, err
		}
		u.Opaque = ""
		u.Path = decoded
		u.RawPath = path
	}
	if u.RequestURI() != o.target {
		return nil, fmt.Errorf("can't be forwarded byte for byte: %q", o.target)
	}
	return u, nil
}

func (p *Proxy) forward(ctx context.Context, o *outgoing) (*http.Response, error) {
	u, err := o.url(p.target.Host)
	if err != nil {
		return nil, err
	}
	req := (&http.Request{
		Method: o.method, URL: u, Host: o.host, Header: o.header.Clone(), Trailer: o.trailer,
		Proto: "HTTP/1.1", ProtoMajor: 1, ProtoMinor: 1,
		ContentLength: o.length, Body: o.body,
	}).WithContext(ctx)
	if o.isBuffered {
		req.Body = io.NopCloser(bytes.NewReader(o.buffered))
	}
	switch {
	case o.length < 0:
		req.TransferEncoding = []string{"chunked"}
	case o.length == 0:
		req.Body = http.NoBody
		if o.header.Get("Content-Length") != "" {
			req.TransferEncoding = []string{"identity"} // makes net/http send "Content-Length: 0" where it wouldn't
		}
	}
	return p.transport.RoundTrip(req)
}

// SendDuplicates resends the requests that DuplicateLater kept, in order, each once, and returns the
// server's statuses. It stops at the first that gets no response; those after it are kept. The requests
// are logged as duplicates.
func (p *Proxy) SendDuplicates(ctx context.Context) ([]int, error) {
	var statuses []int
	for {
		p.mu.Lock()
		if len(p.duplicates) == 0 {
			p.mu.Unlock()
			return statuses, nil
		}
		if p.closed {
			p.mu.Unlock()
			return statuses, fmt.Errorf("faultproxy: %w", errClosed)
		}
		o := p.duplicates[0]
		p.duplicates = p.duplicates[1:]
		q := &Request{Method: o.method, Header: o.header.Clone(), Duplicate: true}
		q.Header.Del("Authorization")
		q.Header.Del("X-Amz-Security-Token")
		q.Path, q.Query, _ = strings.Cut(o.target, "?")
		q.Query = withoutSecrets(q.Query)
		p.log = append(p.log, q)
		p.mu.Unlock()
		resp, err := p.forward(ctx, o)
		if err == nil {
			_, err = io.Copy(io.Discard, resp.Body)
			resp.Body.Close()
		}
		if err != nil {
			p.note(func() { q.Err = err })
			return statuses, fmt.Errorf("faultproxy: duplicate of %s %s: %w", o.method, q.Path, err)
		}
		p.note(func() { q.Upstream = resp.StatusCode })
		statuses = append(statuses, resp.StatusCode)
	}
}
