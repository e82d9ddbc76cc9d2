package s3fence

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/smithy-go/middleware"

	"github.com/s3fence/s3fence/gateway"
	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/address"
	"github.com/s3fence/s3fence/internal/owner"
	"github.com/s3fence/s3fence/internal/sentinel"
	"github.com/s3fence/s3fence/internal/site"
)

// A door is a gateway, and a client that reaches it through in-memory pipes.
type door struct {
	stopper *owner.Stopper
	server  *http.Server
	client  *s3.Client

	held   *owner.Owner
	scope  string // as passed to Own
	closed atomic.Bool
	// cutOff is [invocation.cutOff], or nil for an owner from [Own].
	cutOff func() error
}

// errClosed is the error of a write after [Owner.Close]. Another owner may have started since.
var errClosed = fmt.Errorf("%w: %w", ErrLeaseLost, owner.ErrClosed)

// late returns the reason why the owner may no longer write, or nil.
func (d *door) late() error {
	if d.cutOff != nil {
		if why := d.cutOff(); why != nil {
			d.held.Depose(why)
		}
	}
	// The cause of a cut-off can be that an outer owner was closed.
	cause := context.Cause(d.held.Context())
	if errors.Is(cause, sentinel.ErrCutOff) || (cause != nil && !errors.Is(cause, owner.ErrClosed)) {
		return show(cause, d.scope)
	}
	if d.closed.Load() {
		return errClosed
	}
	return nil
}

// refuseIfLate runs before each write. It ensures that an invocation's writes are refused by the time
// its work sees a cancelled context, even if the goroutine that stops the gateway has not run yet.
func (d *door) refuseIfLate(ctx context.Context) {
	if d.cutOff == nil {
		return
	}
	if why := d.late(); why != nil {
		d.stopper.Refuse(ctx, why)
	}
}

// sequence returns the function that numbers a session's writes. The function fails once the door is closed,
// which ends the session.
func (d *door) sequence() func(context.Context) (int64, error) {
	var last atomic.Int64
	return func(context.Context) (int64, error) {
		if d.closed.Load() {
			return 0, d.late()
		}
		return last.Add(1), nil
	}
}

// openDoor claims the scope, and returns a door for its prefixes and the session for its first prefix.
func openDoor(ctx context.Context, like *s3.Client, s *owner.Scope, held *owner.Owner, scope string) (*door, *guard.Session, error) {
	d := &door{held: held, scope: scope}
	c := &calls{door: d, buckets: make(map[string]url.URL)}
	key := gateway.NewKey()
	o := gateway.Options{
		Keys: []gateway.Key{key}, Buckets: make(map[string]gateway.Bucket), Logger: slog.New(onlyWarnings{s.Site.Options.Logger.Handler()}),
		OtherBucket: func(ctx context.Context, name string) (gateway.Bucket, error) {
			b, err := s.Site.Bucket(ctx, name)
			return served(b, name, guard.New(b.Store, nil)), err
		},
		Observe: func(e gateway.Event) {
			if why := s.Loss(e); why != nil {
				held.Depose(why)
			}
		},
	}
	owns, err := s.Owns(ctx, held.Guard)
	if err != nil {
		return nil, nil, err
	}
	o.Hint = func(c guard.Cure) string {
		if c.Kind == guard.CureServe { // the caller cannot configure this gateway
			return "this Owner owns only " + strings.Join(owns, ", ") + "; correct the key, or write it through a second Owner"
		}
		return c.String()
	}
	places, err := owner.Places(owns)
	if err != nil {
		return nil, nil, err
	}
	err = owner.OpenSessions(&o, places, func(bucket string) (session *guard.Session, err error) {
		o.Buckets[bucket], session, err = d.enter(ctx, s, bucket)
		if err == nil {
			c.buckets[bucket], err = locate(ctx, s, bucket)
		}
		return session, err
	})
	if err != nil {
		return nil, nil, err
	}
	g, err := gateway.New(o)
	if err != nil {
		return nil, nil, err
	}
	d.stopper = owner.NewStopper(g)
	l := &pipes{conns: make(chan net.Conn), closed: make(chan struct{})}
	d.server = &http.Server{Handler: c.contexts.serve(g), ReadHeaderTimeout: time.Minute}
	go func() { _ = d.server.Serve(l) }() // it ends only when it is closed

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
		client.RequestChecksumCalculation = theirs.RequestChecksumCalculation
		client.ResponseChecksumValidation = theirs.ResponseChecksumValidation
		client.Retryer = theirs.Retryer
		client.APIOptions = append(client.APIOptions, forReads(theirs.APIOptions))
	}
	d.client = s3.New(client)
	return d, o.Scopes[0].Session, nil
}

// enter opens one of the scope's buckets for the gateway.
func (d *door) enter(ctx context.Context, s *owner.Scope, name string) (gateway.Bucket, *guard.Session, error) {
	b, err := s.Site.Bucket(ctx, name)
	g := d.held.Guard // this Guard watches the fence
	if err == nil && g.Store().URL("") != b.Store.URL("") {
		g, err = s.Guard(ctx, name)
	}
	if err != nil {
		return gateway.Bucket{}, nil, err
	}
	session, err := d.held.Session(ctx, g, d.sequence())
	return served(b, name, g), session, err
}

// locate returns the URL of a bucket in its store. The embedded store has only s3:// URLs.
func locate(ctx context.Context, s *owner.Scope, name string) (url.URL, error) {
	b, err := s.Site.Bucket(ctx, name)
	if err != nil || b.Client == nil {
		return url.URL{Scheme: "s3", Host: name, Path: "/"}, err
	}
	return address.Bucket(ctx, b.Client, name)
}

func served(b site.Bucket, name string, g *guard.Guard) gateway.Bucket {
	if b.Client == nil {
		return gateway.Bucket{Guard: g, Forward: gateway.FromStore(b.Store)}
	}
	return gateway.Bucket{Guard: g, Forward: forwarderOf(b.Client, name, b.Options)}
}

// refuse aborts the writes in progress, and refuses later ones.
func (d *door) refuse(ctx context.Context, why error) {
	_ = d.stopper.Stop(ctx, why) // closing the owner waits for the remaining requests
}

func (d *door) close(ctx context.Context) {
	d.closed.Store(true)
	d.refuse(ctx, owner.ErrClosed)
	_ = d.server.Close() // closing pipes can't fail
}

// pipes is a listener whose connections stay in memory.
type pipes struct {
	conns   chan net.Conn
	closed  chan struct{}
	closing sync.Once
}

func (l *pipes) dial(context.Context, string, string) (net.Conn, error) {
	client, server := net.Pipe()
	select {
	case l.conns <- server:
		return client, nil
	case <-l.closed:
		return nil, finalError{owner.ErrClosed}
	}
}

// A finalError is an error that the SDK must not retry.
type finalError struct{ error }

func (e finalError) Unwrap() error { return e.error }

// RetryableError tells the SDK not to retry.
func (finalError) RetryableError() bool { return false }

// Accept implements net.Listener.
func (l *pipes) Accept() (net.Conn, error) {
	select {
	case c := <-l.conns:
		return c, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

// Close implements net.Listener.
func (l *pipes) Close() error {
	l.closing.Do(func() { close(l.closed) })
	return nil
}

// Addr implements net.Listener.
func (*pipes) Addr() net.Addr { return &net.UnixAddr{Net: "pipe"} }
