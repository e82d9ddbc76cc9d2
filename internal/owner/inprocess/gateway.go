// Package inprocess is the plumbing of s3fence.Owner.Client: an S3 client whose requests go to a gateway in the
// same process.
package inprocess

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"sync"
	"sync/atomic"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/smithy-go/middleware"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/gateway"
	"github.com/s3fence/s3fence/internal/owner"
	"github.com/s3fence/s3fence/internal/store/address"
	"github.com/s3fence/s3fence/internal/store/s3text"
)

// A Gateway is a gateway, and a client that reaches it through in-memory pipes.
type Gateway struct {
	Client *s3.Client
	// CutOff, unless nil, returns why an invocation may no longer write, or nil if it may. Set it before
	// the client is used.
	CutOff func() error
	// Bypass is nil if there is no check.
	Bypass *owner.BypassCheck

	gateway *gateway.Gateway
	stopper *owner.Stopper
	server  *http.Server
	held    *owner.Owner
	scope   string // as passed to Own
	closed  atomic.Bool
	writing atomic.Int64 // how many of the client's writes have not returned
	uploads owner.OpenUploads
}

// errClosed is the error of a write after [Gateway.Close]. Another owner may have started since.
var errClosed = fmt.Errorf("%w: %w", engine.ErrLeaseLost, owner.ErrClosed)

// Late returns the reason why the owner may no longer write, or nil.
func (gw *Gateway) Late() error {
	if gw.closed.Load() {
		return cmp.Or(gw.Lost(), errClosed)
	}
	if gw.CutOff != nil {
		if why := gw.CutOff(); why != nil {
			gw.held.FenceOut(why)
		}
	}
	return gw.Lost()
}

// Lost returns why the owner is known to have lost its scope or to be cut off, or nil.
func (gw *Gateway) Lost() error {
	// The cause of a cut-off can be that an outer owner was closed.
	cause := context.Cause(gw.held.Context())
	if errors.Is(cause, engine.ErrCutOff) || (cause != nil && !errors.Is(cause, owner.ErrClosed)) {
		return Cause(cause, gw.scope)
	}
	return nil
}

// refuseIfLate runs before each write. It ensures that an invocation's writes are refused by the time
// its work sees a cancelled context, even if the goroutine that stops the gateway has not run yet.
func (gw *Gateway) refuseIfLate(ctx context.Context) {
	if gw.CutOff == nil {
		return
	}
	if why := gw.Late(); why != nil {
		gw.stopper.Refuse(ctx, why)
	}
}

// sequence returns the function that numbers a session's writes. The function fails once the Gateway is closed,
// which ends the session.
func (gw *Gateway) sequence() func(context.Context) (int64, error) {
	var last atomic.Int64
	return func(context.Context) (int64, error) {
		if gw.closed.Load() {
			return 0, gw.Late()
		}
		return last.Add(1), nil
	}
}

// Open claims the scope, and returns a Gateway for its prefixes and the session for its first prefix. Unless check is
// nil, it begins the check for writes that bypass the Gateway.
func Open(
	ctx context.Context, like *s3.Client, s *owner.Scope, held *owner.Owner, scope string, check *owner.BypassOptions,
) (*Gateway, *engine.Session, error) {
	gw := &Gateway{held: held, scope: scope}
	c := &calls{gateway: gw, buckets: make(map[string]url.URL)}
	key := gateway.NewKey()
	a := owner.Assembly{Open: s.Site.Bucket, Forward: forwarderOf}
	a.NewGuard = func(ctx context.Context, bucket string) (*engine.Guard, error) {
		if held.Guard.Store().URL("") == "s3://"+bucket+"/" {
			return held.Guard, nil // this Guard watches the fence
		}
		return s.Guard(ctx, bucket)
	}
	a.Options = gateway.Options{
		Keys: []gateway.Key{key}, Logger: OnlyWarnings(s.Site.Options.Logger),
		Observe: func(e gateway.Event) {
			gw.uploads.Observe(e)
			gw.Bypass.Observe(e)
			if why := owner.Loss(e); why != nil {
				held.FenceOut(why)
			}
		},
	}
	a.ReadOtherBuckets()
	owns, err := s.Owns(ctx, held.Guard)
	if err != nil {
		return nil, nil, err
	}
	a.Options.Hint = func(c engine.Cure) string {
		if s := held.Scope(); c.Kind == engine.CurePolicy && s != nil && len(owns) > 0 && !s3text.IsURL(c.Scope) {
			c = s.NamedPolicy(owns, "", c.KMSKey)
		}
		if c.Kind == engine.CureServe { // the caller cannot configure this gateway
			return outside(held, owns, c.URL)
		}
		return c.String()
	}
	places, err := owner.Places(owns)
	if err != nil {
		return nil, nil, err
	}
	err = a.AddScope(ctx, places, func(bucket string) (session *engine.Session, err error) {
		session, err = held.Session(ctx, a.Guard(bucket), gw.sequence())
		if err == nil {
			c.buckets[bucket], err = locate(ctx, s, bucket)
		}
		return session, err
	})
	if err != nil {
		return nil, nil, err
	}
	g, err := a.Build()
	if err == nil && check != nil {
		gw.Bypass, err = owner.NewBypassCheck(ctx, a.Options, *check)
	}
	if err != nil {
		return nil, nil, err
	}
	gw.gateway = g
	gw.stopper = owner.NewStopper(g)
	l := &pipes{conns: make(chan net.Conn), closed: make(chan struct{})}
	gw.server = &http.Server{Handler: c.contexts.serve(g), ReadHeaderTimeout: time.Minute}
	go func() { _ = gw.server.Serve(l) }() // it ends only when it is closed

	c.pipes = &http.Transport{DialTLSContext: l.dial, DialContext: dialNothing, DisableCompression: true}
	// The SDK sends an unseekable body only over TLS, so the pipes pose as an https endpoint.
	client := s3.Options{
		Region: "us-east-1", BaseEndpoint: aws.String("https://" + pipeHost), UsePathStyle: true,
		Credentials: credentials.NewStaticCredentialsProvider(key.Access, key.Secret, ""),
		HTTPClient:  &http.Client{Transport: c},
		APIOptions:  []func(*middleware.Stack) error{c.install},
	}
	if like != nil {
		theirs := like.Options()
		client.Region = cmp.Or(theirs.Region, client.Region)
		client.RequestChecksumCalculation = theirs.RequestChecksumCalculation
		client.ResponseChecksumValidation = theirs.ResponseChecksumValidation
		client.Retryer = theirs.Retryer
		client.APIOptions = append(client.APIOptions, forReads(theirs.APIOptions))
	}
	gw.Client = s3.New(client)
	return gw, a.Options.Scopes[0].Session, nil
}

// locate returns the URL of a bucket in its store. The embedded store has only s3:// URLs.
func locate(ctx context.Context, s *owner.Scope, name string) (url.URL, error) {
	b, err := s.Site.Bucket(ctx, name)
	if err != nil || b.Client == nil {
		return url.URL{Scheme: "s3", Host: name, Path: "/"}, err
	}
	return address.Bucket(ctx, b.Client, name)
}

// Incomplete returns an error if a write of the client is still in progress, which closing the Gateway would abort, if
// one was refused and its key has not been written since, or if a multipart upload is still open.
func (gw *Gateway) Incomplete() error {
	if gw.writing.Load() > 0 {
		return errors.New("the work has ended during a write, so it may be incomplete: wait for all goroutines that write")
	}
	writes, more := gw.gateway.Refused()
	text := fmt.Sprintf("s3fence refused writes that were not repeated (keys: %d), so the work is incomplete", len(writes)+more)
	switch {
	case len(writes) > 0:
		return fmt.Errorf("%s; the first was %s of s3://%s/%s: %s", text, writes[0].Operation, writes[0].Bucket, writes[0].Key, writes[0].Message)
	case more > 0:
		return errors.New(text)
	}
	if open := gw.uploads.URLs(); len(open) > 0 {
		return fmt.Errorf("multipart uploads are still open (keys: %d), so the work is incomplete; the first is of %s: "+
			"complete or abort each upload before the work ends", len(open), open[0])
	}
	return nil
}

// Refuse aborts the writes in progress, and refuses later ones.
func (gw *Gateway) Refuse(ctx context.Context, why error) {
	_ = gw.stopper.Stop(ctx, why) // closing the owner waits for the remaining requests
}

// EndWrites refuses all further writes, and cancels those in progress without waiting for them. The work can no longer
// be cut off afterwards.
func (gw *Gateway) EndWrites(ctx context.Context) {
	gw.closed.Store(true)
	gw.stopper.Refuse(ctx, owner.ErrClosed)
}

// Close refuses all further writes, and closes the client's connections.
func (gw *Gateway) Close(ctx context.Context) {
	gw.Bypass.Cancel()
	gw.closed.Store(true)
	gw.Refuse(ctx, owner.ErrClosed)
	_ = gw.server.Close() // closing pipes can't fail
}

// StopAndRelease stops the writes for the reason why, and releases the scope.
func (gw *Gateway) StopAndRelease(ctx context.Context, why error) error {
	return gw.stopper.StopAndRelease(ctx, why, gw.held.Close)
}

// Disconnect is [Gateway.Close] for a caller that does not wait. It ends the owner's context, and leaves the
// rest to whoever watches that context.
func (gw *Gateway) Disconnect() {
	gw.Bypass.Cancel()
	gw.closed.Store(true)
	gw.held.FenceOut(owner.ErrClosed)
	_ = gw.server.Close() // closing pipes can't fail
}

// pipes is a listener whose connections stay in memory.
type pipes struct {
	conns   chan net.Conn
	closed  chan struct{}
	closing sync.Once
}

func (p *pipes) dial(context.Context, string, string) (net.Conn, error) {
	client, server := net.Pipe()
	select {
	case p.conns <- server:
		return client, nil
	case <-p.closed:
		return nil, finalError{owner.ErrClosed}
	}
}

// A finalError is an error that the SDK must not retry.
type finalError struct{ error }

func (e finalError) Unwrap() error { return e.error }

// RetryableError tells the SDK not to retry.
func (finalError) RetryableError() bool { return false }

// Accept implements net.Listener.
func (p *pipes) Accept() (net.Conn, error) {
	select {
	case c := <-p.conns:
		return c, nil
	case <-p.closed:
		return nil, net.ErrClosed
	}
}

// Close implements net.Listener.
func (p *pipes) Close() error {
	p.closing.Do(func() { close(p.closed) })
	return nil
}

// Addr implements net.Listener.
func (*pipes) Addr() net.Addr { return &net.UnixAddr{Net: "pipe"} }
