package s3store

import (
	"context"
	"errors"
	"net"
	"net/http"
	"net/http/httptrace"
	"strings"
	"sync/atomic"

	"github.com/s3fence/s3fence/internal/base/pool"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/store/linger"
)

// classify maps a store's response to a sentinel error, using the causes table and the
// status. nil means that the outcome is unknown. It is called only for failures, so a
// status of 2xx or 0 means a broken or missing response.
func classify(a answer) error {
	status := a.status
	code := a.code
	if err := a.outOfTime(); err != nil {
		return err
	}
	switch status {
	case http.StatusPreconditionFailed, http.StatusNotModified:
		return engine.ErrPreconditionFailed
	case http.StatusNotImplemented, http.StatusMethodNotAllowed:
		return engine.ErrUnsupported
	}
	if k := about(a); k != nil {
		return k.is
	}
	switch {
	case status == http.StatusMovedPermanently, status == http.StatusPermanentRedirect:
		return engine.ErrRejected // the bucket is in another region
	case status < 400 || status > 499:
		return nil
	}
	switch code {
	case "NoSuchUpload":
		return engine.ErrNoUpload
	case "RequestTimeout":
		// The request itself is valid, so it is retried.
		return nil
	}
	switch status {
	case http.StatusConflict:
		return engine.ErrConflict
	case http.StatusNotFound:
		switch code {
		case "", "NotFound", "NoSuchKey", "NoSuchVersion":
			return engine.ErrNotFound
		}
		return engine.ErrRejected // something else is missing, such as a KMS key
	case http.StatusUnauthorized, http.StatusForbidden:
		return engine.ErrDenied
	case http.StatusRequestTimeout, 499:
		// A proxy records 499 if its own client disconnected.
		return nil
	}
	return engine.ErrRejected
}

// throttled reports whether the store asks for fewer requests. The response to a HEAD has no
// error code, so any 503 counts.
func (a answer) throttled(o op) bool {
	switch a.code {
	case "SlowDown", "Throttling", "ThrottlingException", "KMS.ThrottlingException", "RequestLimitExceeded":
		return true
	}
	return a.status == http.StatusTooManyRequests || (a.status == http.StatusServiceUnavailable && o == opHead)
}

// A throttled is [engine.ErrThrottled] with the status and the code of its response. A 4xx means
// that the request was rejected before it was processed. After any other status, the outcome is
// unknown.
type throttled struct {
	status int
	code   string
}

func (throttled) Error() string { return engine.ErrThrottled.Error() }

// Is reports whether target is one of its sentinels.
func (t throttled) Is(target error) bool {
	switch target {
	case engine.ErrNotSent:
		return t.status/100 == 4
	case engine.ErrAnswered:
		// We assume that 503 SlowDown is a final response, after which the store cannot apply the
		// request. Any other 5xx may come from a proxy, or from a node whose peers are still writing, as
		// MinIO's SlowDownWrite does.
		return t.status == http.StatusServiceUnavailable && t.code == "SlowDown"
	}
	return target == engine.ErrThrottled
}

// outOfTime returns an error if the store rejected a request because of its time limit.
// S3 and most other stores say so only in the message.
func (a answer) outOfTime() error {
	if !a.limited || (a.status != http.StatusForbidden && a.status != http.StatusBadRequest) {
		return nil
	}
	words := strings.ToLower(a.message)
	early := strings.Contains(words, "not valid yet") || strings.Contains(words, "not yet valid")
	switch a.code {
	case "AccessDenied", "AuthorizationQueryParametersError":
		if early {
			return engine.ErrNotYetValid
		}
		if strings.Contains(words, "has expired") {
			return engine.ErrExpired
		}
	case "RequestNotValidYet", "RequestInTheFuture":
		return engine.ErrNotYetValid
	case "RequestExpired", "ExpiredRequest", "RequestTimeTooSkewed":
		// Our signature's date did not come from the local clock, so this is not clock skew.
		if !a.signedAgain || a.code != "RequestTimeTooSkewed" {
			return engine.ErrExpired
		}
	}
	return nil
}

// A requestTracker follows one outgoing request. It must be certain when it reports that
// nothing was sent, so it relies only on what it observed.
type requestTracker struct {
	host         *host
	lookupFailed bool // a host lookup had failed before the request began
	asked, got   atomic.Bool
	slowDown     func() // reports throttling to the request's transfer
}

// watch returns a context for the request itself.
func (t *requestTracker) watch(ctx context.Context) context.Context {
	t.slowDown = func() { pool.SlowDown(ctx) }
	t.asked.Store(false)
	t.got.Store(false)
	t.lookupFailed = t.host.failedLookups.Load() > 0
	return httptrace.WithClientTrace(linger.Watch(ctx), &httptrace.ClientTrace{
		GetConn: func(string) { t.asked.Store(true) },
		GotConn: func(c httptrace.GotConnInfo) {
			resetOnClose(c.Conn)
			t.got.Store(true)
			t.host.found()
		},
	})
}

// answered slows the transfer down if a failed request was throttled.
func (t *requestTracker) answered(o op, a answer) {
	if a.throttled(o) && t.slowDown != nil {
		t.slowDown()
	}
}

// notSent reports whether err occurred before there was a connection. If the transport
// does not report to the trace, only its error can tell.
func (t *requestTracker) notSent(err error) bool {
	var dial *net.OpError
	return (t.asked.Load() && !t.got.Load()) ||
		(!t.got.Load() && errors.As(err, &dial) && dial.Op == "dial")
}
