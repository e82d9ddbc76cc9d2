package s3store

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptrace"
	"strconv"
	"strings"
	"sync/atomic"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/s3utils"

	"github.com/s3fence/s3fence/internal/engine"
)

// A minioCall tracks one request through minio-go. Its transportState connects it to the transport.
type minioCall struct {
	requestTracker
	*transportState
}

// watch returns a context for the request itself. Our transport restores the hooks for requests to the
// store, so they don't see a renewal even if the provider has an HTTP client of its own.
func (c *minioCall) watch(ctx context.Context) context.Context {
	ctx = c.requestTracker.watch(ctx)
	if c.ours {
		ctx = untraced{ctx}
	}
	return context.WithValue(ctx, transportStateKey{}, c.transportState)
}

// ready checks names, credentials and the transport first. minio-go rejects invalid
// ones before it sends anything, with an error that looks like a failure of the
// request.
func (s *minioAdapter) ready(ctx context.Context, o op, key string) (*minioCall, error) {
	return s.readyFor(ctx, o, key, engine.Limit{}, nil)
}

// readyFor is ready for a write, which may have a time limit.
func (s *minioAdapter) readyFor(ctx context.Context, o op, key string, l engine.Limit, form *payloadForm) (*minioCall, error) {
	creds, err := s.credentials(ctx, o, key)
	if err != nil {
		return nil, err
	}
	state := &transportState{bucket: s.bucket, limit: l, form: form, owner: s.opts.ExpectedBucketOwner, creds: aws.Credentials{
		AccessKeyID: creds.AccessKeyID, SecretAccessKey: creds.SecretAccessKey, SessionToken: creds.SessionToken,
	}}
	if err := s.checkTransport(ctx, o, key, state); err != nil {
		return nil, err
	}
	state.ours = s.ours.Load()
	c := &minioCall{requestTracker: requestTracker{host: s.host}, transportState: state}
	err = s.checkSignature(o, key, l, func() error {
		head := c.followUp()
		head.form = new(payloadForm)
		return s.stat(ctx, key, head)
	})
	if err != nil {
		return nil, err
	}
	return c, nil
}

// stat sends a HEAD that may have a time limit, and returns minio-go's error.
func (s *minioAdapter) stat(ctx context.Context, key string, c *minioCall) error {
	ctx, cancel := c.withCancel(ctx)
	defer cancel()
	_, err := s.client.StatObject(c.watch(ctx), s.name, key, s.getOptions())
	return cmp.Or(c.refused, err)
}

// followUp returns a call for another request of the same operation.
func (c *minioCall) followUp() *minioCall {
	state := *c.transportState
	state.transportRecord = transportRecord{}
	return &minioCall{requestTracker: requestTracker{host: c.host}, transportState: &state}
}

// credentials returns the credentials that sign the request.
func (s *minioAdapter) credentials(ctx context.Context, o op, key string) (creds credentials.Value, err error) {
	var none credentials.Value
	if err := s3utils.CheckValidBucketName(s.name); err != nil {
		return none, s.reject(o, key, err)
	}
	if key != "" {
		if err := s3utils.CheckValidObjectName(key); err != nil {
			return none, s.reject(o, key, err)
		}
	}
	if s.client.IsOffline() {
		return none, s.notSent(o, key, errors.New("the client's health check found the store offline"))
	}
	// GetCreds has no context, and a provider may hang.
	type got struct {
		creds credentials.Value
		err   error
	}
	done := make(chan got, 1)
	go func() {
		creds, err := s.client.GetCreds()
		done <- got{creds, err}
	}()
	select {
	case g := <-done:
		creds = g.creds
		err = g.err
		if err != nil {
			err = credentialsFailed(err)
		}
	case <-ctx.Done():
		err = ctx.Err()
	}
	if err != nil {
		return none, s.notSent(o, key, err)
	}
	return creds, nil
}

// fail returns the response to a request that has failed with err, and the error for the caller. Call it once for
// each request, because it also acts on the failure: see [minioAdapter.failWith].
func (s *minioAdapter) fail(o op, key string, err error, c *minioCall, features string) (answer, error) {
	a := c.readAnswer(o, err)
	return a, s.failWith(o, key, err, c, a, features)
}

// cause returns why the request has failed, given minio-go's error, and the store's response if there was one.
func (c *minioCall) cause(err error) (minio.ErrorResponse, error) {
	if c.refused != nil {
		err = c.refused
	}
	resp, _ := errors.AsType[minio.ErrorResponse](err)
	if resp.StatusCode != 0 {
		// minio-go's message may be only "Access Denied."
		err = &answered{resp}
	}
	return resp, err
}

// readAnswer returns what is known about the response to a request that has failed with err.
func (c *minioCall) readAnswer(o op, err error) answer {
	resp, _ := c.cause(err)
	a := answer{
		// minio-go makes up its own code and message for a response without a body.
		hasCode:     c.hasCode || (resp.Code != "AccessDenied" && !strings.HasPrefix(resp.Code, strconv.Itoa(resp.StatusCode))),
		signedAgain: c.signedAgain, server: cmp.Or(c.server, resp.Server),
		status: resp.StatusCode, code: resp.Code, message: resp.Message, limited: !c.limit.IsZero(), lookupFailed: c.lookupFailed,
		region: cmp.Or(resp.Region, submatch(expecting, resp.Message)), signedRegion: c.region, date: c.date, sent: c.sent, owner: c.owner,
	}
	a.infer(o)
	return a
}

// failWith returns the error for a request that has failed with err and the response a. It also acts on the
// failure: it slows a throttled transfer down, and lets [bucket.fail] record a quirk or a failed host lookup.
func (s *minioAdapter) failWith(o op, key string, err error, c *minioCall, a answer, features string) error {
	_, err = c.cause(err)
	c.answered(o, a)
	return s.bucket.fail(o, key, err, c.notSent(err), a, features)
}

// failLimited is fail for a write that may have a time limit. After a denial, it may send HEADs to find out
// whether the store refuses signatures in the query.
func (s *minioAdapter) failLimited(ctx context.Context, o op, key string, err error, c *minioCall, features string) (answer, error) {
	a := c.readAnswer(o, err)
	a.queryRefused = a.refusesQuery(c.limit, func(l engine.Limit) answer {
		head := c.followUp()
		head.limit = l
		err := s.stat(ctx, key, head)
		if err == nil {
			return answer{status: http.StatusOK}
		}
		got, _ := s.fail(opHead, key, err, head, "")
		return got
	})
	return a, s.failWith(o, key, err, c, a, features)
}

// failHead is fail for Head. It gets the cause from the response to a GET.
func (s *minioAdapter) failHead(ctx context.Context, key string, opts engine.HeadOptions, err error, c *minioCall) error {
	a, err := s.fail(opHead, key, err, c, "")
	return s.whyHead(a, err, func() (answer, error) {
		o := s.getOptions()
		o.VersionID = opts.VersionID
		o.Set("Range", firstByte)
		get := c.followUp()
		body, _, _, err := s.core.GetObject(get.watch(ctx), s.name, key, o)
		if err == nil {
			return answer{}, body.Close()
		}
		return s.fail(opHead, key, err, get, "")
	})
}

// checkTransport makes sure that the client has the transport that state needs.
func (s *minioAdapter) checkTransport(ctx context.Context, o op, key string, state *transportState) error {
	what := "it can't be signed with an expiry time"
	switch {
	case !state.limit.IsZero():
	case state.owner != "":
		what = "it can't carry the expected owner of the bucket"
	default:
		return nil
	}
	if s.ours.Load() {
		return nil
	}
	// A harmless request shows whether the transport is ours: ours doesn't send it, any
	// other does.
	ask := &transportState{bucket: s.bucket, ask: true}
	asking, cancel := ask.withCancel(context.WithValue(ctx, transportStateKey{}, ask))
	defer cancel()
	_, err := s.client.BucketExists(asking, s.name)
	switch {
	case ask.seen:
		s.ours.Store(true)
		return nil
	case err != nil && minio.ToErrorResponse(err).StatusCode == 0:
		return s.notSent(o, key, err)
	}
	return s.notSent(o, key, refusedFor(what, errors.New("create the client with minio.Options{Transport: s3store.LimitTransport(base)}")))
}

// failUnpaid is fail for a request to which minio-go can't add the requester-pays header.
func (s *minioAdapter) failUnpaid(o op, key string, err error, c *minioCall, features string) error {
	_, err = s.fail(o, key, err, c, features)
	if s.opts.RequestPayer && errors.Is(err, engine.ErrDenied) {
		err = fmt.Errorf("%w (minio-go can't agree to pay for this request; use aws-sdk-go-v2 on a requester-pays bucket)", err)
	}
	return err
}

// answered is a minio.ErrorResponse whose text has its status, code and request id.
type answered struct{ minio.ErrorResponse }

func (a *answered) Error() string {
	msg := fmt.Sprintf("%s: %s (status %d", a.Code, a.ErrorResponse.Error(), a.StatusCode)
	if a.RequestID != "" {
		msg += ", request id " + a.RequestID
	}
	return msg + ")"
}

func (a *answered) Unwrap() error { return a.ErrorResponse }

const requestPayer = "x-amz-request-payer"

func (s *minioAdapter) getOptions() minio.GetObjectOptions {
	var o minio.GetObjectOptions
	if s.opts.RequestPayer {
		o.Set(requestPayer, "requester")
	}
	return o
}

var errRepeat = errors.New("minio-go got a response that it wanted to retry; " +
	"create the client with minio.Options{MaxRetries: 1} to see the response")

// once limits a minio-go call to one request. minio-go silently repeats requests without
// a body of ours, up to the client's MaxRetries; the second request fails here, unsent,
// with errRepeat. A request that was definitely not sent may be repeated.
func (s *minioAdapter) once(ctx context.Context, c *minioCall, send func(context.Context) error) error {
	// The location lookup must not count as the first request. minio-go caches the location.
	if _, err := s.client.GetBucketLocation(c.watch(ctx), s.name); err != nil {
		return err
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var left, repeated atomic.Bool
	err := send(c.watch(httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		WroteHeaders: func() { left.Store(true) },
		GetConn: func(string) {
			if left.Load() {
				repeated.Store(true)
				cancel(errRepeat)
			}
		},
		GotConn: func(got httptrace.GotConnInfo) {
			// Over HTTP/2, nothing is sent after the context ended. Over HTTP/1, an idle
			// connection may still be used, and then serves only this request.
			if repeated.Load() && !isHTTP2(got.Conn) {
				_ = got.Conn.Close()
			}
		},
	})))
	mayHaveLeft := left.Load() || (c.handed && !c.asked.Load()) // some transports call no hooks
	if repeated.Load() || (mayHaveLeft && c.refused != nil) {
		c.refused = nil // it concerns only the repeat, and must not make the first request count as unsent
		return errRepeat
	}
	return err
}

func isHTTP2(c net.Conn) bool {
	t, ok := c.(interface{ ConnectionState() tls.ConnectionState })
	return ok && t.ConnectionState().NegotiatedProtocol == "h2"
}
