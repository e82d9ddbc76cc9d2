package s3store

import (
	"encoding/xml"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/store/sdkerr"
)

// invalidKeyCodes are the error codes for a key that the store can't have.
var invalidKeyCodes = []string{"XMinioInvalidObjectName", "XMinioInvalidResourceName", "KeyTooLongError"}

// gatewayServer is the Server header of an s3fence gateway. A gateway hides s3fence's state, so its 404 for a fence
// does not mean that the fence is missing.
const gatewayServer = "s3fence"

const behindGateway = "the endpoint is an s3fence gateway, but a program that uses s3fence itself needs the store's endpoint; " +
	"if s3fence run starts this program, pass --guard-s3=false to run"

// notSent is fail for a request that did not leave this machine.
func (b bucket) notSent(o op, key string, err error) error {
	return b.fail(o, key, err, true, answer{}, "")
}

// fail wraps err in a sentinel: ErrNotSent if nothing left this machine, otherwise the
// sentinel for the response, or none if the outcome is unknown. features is what the
// request needs from the store, for the message about a missing feature.
func (b bucket) fail(o op, key string, err error, notSent bool, a answer, features string) error {
	at := o.verb + " " + b.URL(key)
	err = unquotedError{err}
	if u, ok := errors.AsType[*unsignable](err); ok {
		return fmt.Errorf("%s: %w: %w", at, u.is, u)
	}
	if notSent {
		return fmt.Errorf("%s: %w: %w", at, engine.ErrNotSent, b.host.judge(err, a.lookupFailed))
	}
	if a.server == gatewayServer && engine.IsOwn(key) {
		return fmt.Errorf("%s: %w: %s", at, engine.ErrRejected, behindGateway)
	}
	if a.status != 0 {
		err = &sdkerr.Response{Status: a.status, Code: a.code, Message: a.message, Err: err}
	}
	if q := a.quirk(o); q != 0 {
		b.learn(q)
		err = quirkError{err, q}
	}
	if slices.Contains(invalidKeyCodes, a.code) {
		err = sdkerr.Worded(err.Error(), errors.Join(err, engine.ErrInvalidKey))
	}
	if a.throttled(o) {
		return fmt.Errorf("%s: %w: %w", at, throttled{a.status, a.code}, err)
	}
	sentinel := classify(a)
	cause := b.cause(key, a)
	switch {
	case sentinel == nil:
		return fmt.Errorf("%s: %w", at, err)
	case errors.Is(sentinel, engine.ErrNoBucket): // it does not matter which request discovered this
		return sdkerr.Worded(fmt.Sprintf("%v: s3://%s", sentinel, b.name), errors.Join(sentinel, cause, err))
	case errors.Is(sentinel, engine.ErrDenied):
		if cause == nil {
			cause = &Cause{Code: a.code, What: o.denied}
			if a.limited {
				cause.What += "; or a policy refuses signatures in the query (s3:authType REST-QUERY-STRING, s3:signatureAge), or a proxy changes or drops the query"
			}
		}
		cause.conditions(o, a)
		if a.owner != "" && slices.Contains(accessDenied, a.code) && a.action() == "" {
			cause.What += "; or the bucket does not belong to account " + a.owner + ", the expected owner"
		}
		return fmt.Errorf("%s: %w (%w): %w", at, sentinel, cause, err)
	case errors.Is(sentinel, engine.ErrUnsupported) && features != "":
		return fmt.Errorf("%s: %w (the request used %s): %w", at, sentinel, features, err)
	case cause != nil:
		return fmt.Errorf("%s: %w (%w): %w", at, sentinel, cause, err)
	}
	return fmt.Errorf("%s: %w: %w", at, sentinel, err)
}

// firstByte is the range that returns the body of an error, or one byte.
const firstByte = "bytes=0-0"

// whyHead tries to replace err, the error of a HEAD with the response a, with a more
// specific error. A HEAD response has no body to name the cause, so get requests the
// object's first byte.
func (b bucket) whyHead(a answer, err error, get func() (answer, error)) error {
	if !a.mute() {
		return err
	}
	got, why := get()
	if about(got) == nil {
		return a.blameProxy(err, got, why)
	}
	return why
}

// refusesQuery reports whether a time-limited request got the response a because its
// signature is in the query string. head sends a HEAD for the object, with or without the
// time limit. It does not matter whether the object exists, only whether the store allows
// the HEAD.
func (a answer) refusesQuery(l engine.Limit, head func(engine.Limit) answer) bool {
	const margin = 5 * time.Second
	if !a.limited || !slices.Contains(accessDenied, a.code) || a.outOfTime() != nil ||
		a.date.IsZero() || a.date.Add(margin).After(l.From.Add(l.For)) {
		return false
	}
	plain := head(engine.Limit{})
	if plain.status != 0 && plain.status != http.StatusOK && plain.status != http.StatusNotFound {
		return false
	}
	return head(l).status == http.StatusForbidden
}

// unlessGone drops ErrNotFound from a delete. Most stores don't even report that there
// was nothing to delete.
func unlessGone(err error) error {
	if errors.Is(err, engine.ErrNotFound) {
		return nil
	}
	return err
}

var errNoETag = sdkerr.ErrNoETag

// unknowable reports whether err leaves a setting permanently unknown, so that Settings
// continues without it. Some stores return a different document.
func unknowable(err error) bool {
	var otherXML xml.UnmarshalError
	if errors.As(err, &otherXML) {
		return true
	}
	return slices.ContainsFunc([]error{engine.ErrDenied, engine.ErrUnsupported, engine.ErrRejected, engine.ErrNotFound},
		func(e error) bool { return errors.Is(err, e) })
}
