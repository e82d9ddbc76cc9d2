// Package endpoint puts a gateway on a port: the listener, its keys and certificates, the tally
// of its requests, and the order in which it stops.
package endpoint

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/s3fence/s3fence/internal/base/trickle"
	"github.com/s3fence/s3fence/internal/gateway"
	"github.com/s3fence/s3fence/internal/owner"
)

// An Endpoint serves requests on a port. It holds S3 requests until it is opened, since a listing must
// not be served while a previous owner's writes can still be applied.
type Endpoint struct {
	// URL is set by Listen.
	URL string

	log      *slog.Logger
	server   *http.Server
	failed   chan error
	counts   counts
	activity activity
	metrics  *metrics // nil without probes
	stale    atomic.Pointer[error]
	check    atomic.Pointer[owner.BypassCheck]

	opened  chan struct{}
	stopper *owner.Stopper
	s3      http.Handler
	ready   atomic.Bool // writes are accepted

	cutOffWrite atomic.Bool
}

// New returns an endpoint that does not listen yet. With probes it has /-/healthy, /-/ready and
// /-/metrics.
func New(log *slog.Logger, probes bool) *Endpoint {
	e := &Endpoint{log: log, failed: make(chan error, 1), opened: make(chan struct{})}
	if probes {
		e.metrics = newMetrics()
	}
	return e
}

// OpenListener returns a listener and its URL. A test on the fake clock replaces it, since a socket stops that clock.
var OpenListener = listen

// Listen starts to accept requests on an address that was loaded. checkOrigin decides who may use the probes.
func (e *Endpoint) Listen(ctx context.Context, at Address, checkOrigin func(*http.Request) error) error {
	l, url, err := OpenListener(ctx, at.At, at.tls != nil)
	if err != nil {
		return err
	}
	if at.tls != nil {
		l = tls.NewListener(l, at.tls)
	} else {
		l = trickle.Listener(plainListener{l, sync.OnceFunc(func() { e.log.WarnContext(ctx, handshakeWarning) })})
	}
	limitMemory()
	e.URL = url
	e.server = newServer(e.handler(checkOrigin))
	e.server.ConnState = e.activity.connState
	go func() {
		if err := e.server.Serve(l); !errors.Is(err, http.ErrServerClosed) {
			e.failed <- err
		}
	}()
	return nil
}

// ListenWhenFree is [Endpoint.Listen] without probes. It waits up to limit for an address that is
// in use.
func (e *Endpoint) ListenWhenFree(ctx context.Context, at Address, limit time.Duration) error {
	end := time.Now().Add(limit)
	for first := true; ; first = false {
		err := e.Listen(ctx, at, nil)
		if !errors.Is(err, errAddressInUse) {
			return err
		}
		if time.Now().After(end) {
			return fmt.Errorf("%w: end the program that has it, or pass another --listen", err)
		}
		if first {
			e.log.WarnContext(ctx, "the address of --listen is in use", "waiting", limit)
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(100 * time.Millisecond):
		}
	}
}

// handler returns the handler of the port. No bucket can have the name "-".
func (e *Endpoint) handler(checkOrigin func(*http.Request) error) http.Handler {
	probes := http.NewServeMux()
	probes.HandleFunc("GET /-/healthy", func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "healthy\n") })
	probes.HandleFunc("GET /-/ready", func(w http.ResponseWriter, _ *http.Request) {
		if !e.ready.Load() {
			http.Error(w, "not ready: writes are refused", http.StatusServiceUnavailable)
			return
		}
		_, _ = io.WriteString(w, "ready\n")
	})
	if e.metrics != nil {
		probes.Handle("GET /-/metrics", e.metrics.handler())
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if e.metrics != nil && strings.HasPrefix(r.URL.Path, "/-/") && checkOrigin(r) == nil {
			probes.ServeHTTP(w, r)
			return
		}
		select {
		case <-e.opened:
			e.s3.ServeHTTP(w, r)
		case <-r.Context().Done():
			panic(http.ErrAbortHandler) // an empty 200 would look like success
		}
	})
}

// Open lets S3 requests through to h, which is g or leads to it. If refusal is not nil, every
// write is refused with it.
func (e *Endpoint) Open(g *gateway.Gateway, h http.Handler, refusal error) {
	e.stopper = owner.NewStopper(g)
	e.s3 = h
	e.ready.Store(refusal == nil)
	if refusal != nil {
		_ = e.stopper.Stop(context.Background(), refusal) // no write is in progress
	}
	close(e.opened)
}

// Inform passes the gateway's events on to check, which may be nil.
func (e *Endpoint) Inform(check *owner.BypassCheck) { e.check.Store(check) }

// Observe must get each event of the gateway.
func (e *Endpoint) Observe(event gateway.Event) {
	e.counts.observe(event)
	e.activity.observe(event)
	e.check.Load().Observe(event)
	if e.metrics != nil {
		e.metrics.observe(event)
	}
	if event.Stale != nil {
		e.stale.CompareAndSwap(nil, new(event.Stale))
	}
	if event.Superseded && e.ready.CompareAndSwap(true, false) && e.metrics != nil {
		e.log.Warn("a newer owner has claimed the scope, and every write is refused from now on: stop the programs that write here",
			"key", "s3://"+event.Bucket+"/"+event.Key)
	}
}

// Stale returns the error of the first stale write, or nil.
func (e *Endpoint) Stale() error {
	if err := e.stale.Load(); err != nil {
		return *err
	}
	return nil
}

// Failed gets the error of a listener that accepts no more connections.
func (e *Endpoint) Failed() <-chan error { return e.failed }

// Stop refuses all further writes with reason, and waits for those in progress. Reads go on. If
// the reason is a newer owner or a lost lease, it aborts the unfinished uploads.
func (e *Endpoint) Stop(ctx context.Context, reason error) {
	e.ready.Store(false)
	if err := e.stopper.Stop(ctx, reason); err != nil {
		e.log.WarnContext(ctx, "writes in progress did not finish in time", "error", err)
	}
}

// Refuse is [owner.Stopper.Refuse].
func (e *Endpoint) Refuse(ctx context.Context, reason error) {
	e.ready.Store(false)
	e.stopper.Refuse(ctx, reason)
}

// StopAndRelease is [owner.Stopper.StopAndRelease].
func (e *Endpoint) StopAndRelease(ctx context.Context, reason error, release func(context.Context) error) error {
	return e.stopper.StopAndRelease(ctx, reason, release)
}

// Close stops listening. The requests in progress have the grace period to finish, also if ctx has
// ended.
func (e *Endpoint) Close(ctx context.Context, grace time.Duration) {
	if e.server == nil {
		return
	}
	if e.stopper == nil {
		_ = e.server.Close() // it has only held requests
		return
	}
	e.ready.Store(false)
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), grace)
	defer cancel()
	if e.server.Shutdown(ctx) != nil {
		e.cutOffWrite.Store(e.Activity().Busy())
		_ = e.server.Close()
	}
	e.Stop(ctx, errors.New("the endpoint is closed"))
}

// CutOffWrite reports whether a write request was still in progress at the end of the grace period of [Endpoint.Close].
func (e *Endpoint) CutOffWrite() bool { return e.cutOffWrite.Load() }

// CutDownloads ends the downloads in progress when ctx ends. The program is done with its
// endpoint by then, and a body that it has not read would hold up the end for the whole grace period.
func CutDownloads(ctx context.Context, h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodGet {
			control := http.NewResponseController(w)
			defer context.AfterFunc(ctx, func() { _ = control.SetWriteDeadline(time.Now()) })()
		}
		h.ServeHTTP(w, r)
	})
}
