// Package faultproxy is a reverse proxy that injects faults between an SDK and a server, for s3fence's own
// tests. Responses are lost after the server applied the request, and requests are delayed, duplicated, or
// failed by the proxy itself. Other programs should not build on it.
//
// Faults are data with a text form. Each counts how often it occurred, so that a test can
// assert that all of them did.
//
//	p, _ := faultproxy.New(server.URL)
//	defer p.Close()
//	lost := p.Add(faultproxy.Rule{Method: "PUT", Key: "a/b", Fault: faultproxy.Fault{Kind: faultproxy.DropAnswer}})
//	... use p.URL() as the endpoint ...
//	if lost.Fired() != 1 { ... }
//
// Without a rule it forwards requests unchanged, so signatures stay valid: the path and the query reach
// the server byte for byte, and the Host header, the other headers, body, chunks and trailers are the
// client's. Only the per-connection headers (Connection, Keep-Alive) are the proxy's own. It never
// sends a request twice by itself. If the server can't be reached or does not respond, it resets the
// client's connection, since a 502 would be a response that no server gave.
package faultproxy

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/s3fence/s3fence/internal/testhelp/loopback"
)

// A Proxy is a proxy to one server. It is safe for concurrent use.
type Proxy struct {
	target    *url.URL
	listener  net.Listener
	server    *http.Server
	transport *http.Transport
	ctx       context.Context // ends with Close
	cancel    context.CancelFunc
	working   sync.WaitGroup

	mu         sync.Mutex
	closed     bool
	asAWS      bool
	services   []serviceRule
	injections []*Injection
	chooser    *Chooser
	counts     map[string]int // requests per operation, for the chooser
	log        []*Request
	duplicates []*outgoing
}

// A Request is the proxy's log entry for one request.
type Request struct {
	Method string
	// Path and Query are as they were on the wire, except for the signature and the session
	// token in the query of a presigned request.
	Path, Query string
	Key         string // without the bucket, decoded; "" when the path has none
	Op          string // the DynamoDB operation, from X-Amz-Target
	// Header is as received, without Authorization and X-Amz-Security-Token.
	Header http.Header
	Faults []Fault // the faults applied to it
	// Upstream is the server's status; 0 when the server wasn't contacted or did not respond.
	Upstream int
	// Status is what the client got; 0 when it got no response.
	Status    int
	Duplicate bool  // sent by SendDuplicates
	Err       error // why the server gave no response

	etag string // in the server's response
}

// New starts a proxy on a free port of 127.0.0.1. The target is a server's
// URL: http, host and port, nothing more.
func New(target string) (*Proxy, error) {
	u, err := url.Parse(target)
	if err != nil {
		return nil, fmt.Errorf("faultproxy: %w", err)
	}
	if u.Scheme != "http" || u.Host == "" || strings.Trim(u.Path, "/") != "" || u.RawQuery != "" || u.User != nil {
		return nil, fmt.Errorf("faultproxy: target %s: it must be http://HOST:PORT", u.Redacted())
	}
	listener, err := loopback.Listen()
	if err != nil {
		return nil, fmt.Errorf("faultproxy: %w", err)
	}
	p := &Proxy{
		target:   u,
		listener: listener,
		transport: &http.Transport{
			// Keep no idle connections: on a reused one, the transport resends some requests
			// when the server hangs up. DisableKeepAlives would also work, but it sends
			// "Connection: close". A Go server then resets the connection after an early
			// response, such as a 412, instead of reading the body first.
			MaxIdleConnsPerHost: -1,
			DisableCompression:  true, // or it would request and decode gzip
			// Wait for the server's 100 first, because reading the body makes the proxy send
			// its own 100. The timeout matches Go's client.
			ExpectContinueTimeout: time.Second,
		},
		counts: map[string]int{},
	}
	p.ctx, p.cancel = context.WithCancel(context.Background())
	p.server = &http.Server{
		Handler:                      http.HandlerFunc(p.serve),
		BaseContext:                  func(net.Listener) context.Context { return p.ctx },
		ErrorLog:                     log.New(io.Discard, "", 0), // aborts are intentional
		DisableGeneralOptionsHandler: true,
	}
	// The same applies on the client side. Go's client, which the SDK uses, silently resends a
	// GET when a reused connection is reset, so an injected fault would never surface.
	p.server.SetKeepAlivesEnabled(false)
	p.working.Go(func() { _ = p.server.Serve(listener) }) // Close ends it
	return p, nil
}

// URL is the endpoint to give to clients.
func (p *Proxy) URL() string { return "http://" + p.listener.Addr().String() }

// Close stops the proxy. It aborts pending requests, never forwards held ones, and returns when
// all of them have ended.
func (p *Proxy) Close() error {
	p.mu.Lock()
	p.closed = true
	p.mu.Unlock()
	p.cancel()
	err := p.server.Close()
	p.working.Wait()
	return err
}

// Requests returns the log so far, in order of arrival.
func (p *Proxy) Requests() []Request {
	p.mu.Lock()
	defer p.mu.Unlock()
	all := make([]Request, len(p.log))
	for i, q := range p.log {
		all[i] = *q
		all[i].Header = q.Header.Clone()
		all[i].Faults = slices.Clone(q.Faults)
	}
	return all
}

// ClearRequests empties the log.
func (p *Proxy) ClearRequests() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.log = nil
}

// arrive logs a request and returns the faults that apply to it.
func (p *Proxy) arrive(r *http.Request) (*Request, []firedFault) {
	q := &Request{Method: r.Method, Header: r.Header.Clone()}
	q.Header.Del("Authorization")
	q.Header.Del("X-Amz-Security-Token")
	q.Path, q.Query, _ = strings.Cut(r.RequestURI, "?")
	q.Query = withoutSecrets(q.Query)
	_, q.Key, _ = strings.Cut(strings.TrimPrefix(q.Path, "/"), "/")
	if key, err := url.PathUnescape(q.Key); err == nil {
		q.Key = key
	}
	if _, op, ok := strings.Cut(r.Header.Get("X-Amz-Target"), "."); ok {
		q.Op = op
	}

	p.mu.Lock()
	defer p.mu.Unlock()
	p.log = append(p.log, q)
	var faults []firedFault
	decided := false
	for _, in := range p.injections {
		if !in.rule.matches(q) {
			continue
		}
		in.seen++
		nth := max(in.rule.Nth, 1)
		times := in.rule.Times
		if in.seen < nth || (times != Forever && in.seen >= nth+max(times, 1)) {
			continue
		}
		in.fired++
		faults = append(faults, firedFault{Fault: in.rule.Fault, in: in})
		if decided = in.rule.Fault.decides(); decided {
			break
		}
	}
	if p.asAWS && !decided && p.overtaken(q) {
		faults = append(faults, firedFault{Fault: Fault{Kind: Status, Status: http.StatusConflict}})
		decided = true
	}
	if !decided {
		if r := p.refuses(q); r != nil {
			faults = append(faults, firedFault{Fault: Fault{Kind: Status, Status: r.status}, says: *r})
			decided = true
		}
	}
	if p.chooser != nil && !decided {
		op := operation(q)
		p.counts[op]++
		if f := p.chooser.Choose(op, p.counts[op]); f != (Fault{}) {
			faults = append(faults, firedFault{Fault: f})
		}
	}
	for _, f := range faults {
		q.Faults = append(q.Faults, f.Fault)
	}
	return q, faults
}

// withoutSecrets removes credentials from a query.
func withoutSecrets(query string) string {
	return strings.Join(slices.DeleteFunc(strings.Split(query, "&"), func(param string) bool {
		name, _, _ := strings.Cut(param, "=")
		return strings.EqualFold(name, "X-Amz-Signature") || strings.EqualFold(name, "X-Amz-Security-Token")
	}), "&")
}

// operation names what a request does, without the values in its query: an
// upload's id differs from run to run.
func operation(q *Request) string {
	var names []string
	for name := range parameters(q.Query) {
		names = append(names, name)
	}
	slices.Sort(names)
	return strings.Join(append([]string{q.Method, q.Path, q.Op}, names...), " ")
}

// note changes a log entry.
func (p *Proxy) note(change func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	change()
}

var errClosed = errors.New("the proxy is closed")

func (p *Proxy) serve(w http.ResponseWriter, r *http.Request) {
	p.mu.Lock()
	if p.closed {
		p.mu.Unlock()
		reset(w)
		return
	}
	p.working.Add(1)
	p.mu.Unlock()
	defer p.working.Done()

	// After an early response, net/http must not read the body while the transport does.
	_ = http.NewResponseController(w).EnableFullDuplex()
	q, faults := p.arrive(r)
	out := newOutgoing(r)

	// A fault takes effect whether or not the client still waits. Without a fault, a client
	// that disconnects also disconnects from the server.
	ctx := r.Context()
	if len(faults) > 0 {
		ctx = p.ctx
	}
	var final firedFault
	var held []firedFault
	duplicate := false
	for _, f := range faults {
		switch f.Kind {
		case Delay, Hold:
			if err := out.buffer(); err != nil {
				p.note(func() { q.Err = err })
				reset(w)
				return
			}
			f.takesEffect()
			if !p.wait(f) {
				p.note(func() { q.Err = errClosed })
				reset(w)
				return
			}
		case DuplicateLater:
			if err := out.buffer(); err != nil {
				p.note(func() { q.Err = err })
				reset(w)
				return
			}
			f.takesEffect()
			duplicate = true
		case StripHeaders:
			strip(out.header, f.Headers)
			f.takesEffect()
		case HoldAnswer:
			held = append(held, f)
		default:
			final = f
		}
	}
	if duplicate {
		p.note(func() { p.duplicates = append(p.duplicates, out) })
	}

	switch final.Kind {
	case Reset:
		final.takesEffect()
		reset(w)
		return
	case Status, ErrorIn200:
		// Read the body as a server would. A client that is still sending might miss the
		// response.
		_ = out.buffer()
		status := final.Status
		if final.Kind == ErrorIn200 {
			status = http.StatusOK
		}
		a := errorAnswer(q, status, final.says)
		final.takesEffect()
		if !p.waitAll(held) {
			reset(w)
			return
		}
		p.note(func() { q.Status = status })
		a.write(w)
		return
	}

	resp, err := p.forward(ctx, out)
	if err != nil {
		p.note(func() { q.Err = err })
		reset(w)
		return
	}
	defer resp.Body.Close()
	p.note(func() {
		q.Upstream = resp.StatusCode
		q.etag = resp.Header.Get("Etag")
	})
	if len(held) == 0 && final.Kind == "" {
		p.note(func() { q.Status = resp.StatusCode })
		stream(w, resp)
		return
	}

	a := answer{status: resp.StatusCode, header: answerHeader(resp), head: r.Method == http.MethodHead}
	if a.body, err = io.ReadAll(resp.Body); err != nil {
		p.note(func() { q.Err = err })
		reset(w)
		return
	}
	if !p.waitAll(held) {
		reset(w)
		return
	}
	final.takesEffect()
	switch final.Kind {
	case DropAnswer:
		reset(w)
	case TruncateAnswer:
		a.writeTruncated(w)
	case EmptyAnswer:
		p.note(func() { q.Status = a.status })
		a.body = nil
		a.head = false
		a.write(w)
	default:
		p.note(func() { q.Status = a.status })
		a.write(w)
	}
}
