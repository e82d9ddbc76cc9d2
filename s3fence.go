// Package s3fence makes a program the one owner of a prefix in S3, MinIO or another store that
// speaks S3. Once a newer owner has started, the store refuses this one's writes, even those that
// were already on their way.
//
//	owner, err := s3fence.Own(ctx, client, "s3://bucket/reports/", nil)
//	if err != nil {
//		return err
//	}
//	err = job(owner.Context(), owner.Client())
//	return errors.Join(err, owner.Close())
//
// The command s3fence and the Python package do the same, so they can take turns with a Go program.
// For many writers at once, see the packages [github.com/s3fence/s3fence/worker] and [guard].
package s3fence

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"sync/atomic"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/address"
	"github.com/s3fence/s3fence/internal/owner"
	"github.com/s3fence/s3fence/internal/s3text"
	"github.com/s3fence/s3fence/internal/scope"
	"github.com/s3fence/s3fence/internal/scopename"
	"github.com/s3fence/s3fence/internal/site"
	"github.com/s3fence/s3fence/internal/usage"
	"github.com/s3fence/s3fence/issuer"
	"github.com/s3fence/s3fence/s3store"
)

// The errors that every program should expect. Package [guard] has the others.
const (
	// ErrLeaseHeld means that another owner is alive, so this program did not start.
	ErrLeaseHeld = guard.ErrLeaseHeld
	// ErrLeaseLost means that another owner has taken over, or may do so at any moment.
	ErrLeaseLost = guard.ErrLeaseLost
	// ErrStale means that a newer owner has started, and refuses this one's number or write.
	ErrStale = guard.ErrStale
)

// Options refine [Own]. The zero value of each field means its default.
type Options struct {
	// File says that the URL names one file, new or existing, instead of a folder. The owners of other
	// files in its folder then work side by side. The scope is that of s3fence put --scope FILE.
	//
	// The key is taken literally: it is not percent-encoded, and * is no wildcard. A key that ends in a
	// slash is [guard.ErrInvalid], and so is the first use of one that has objects below it.
	File bool
	// Wait is how long to wait for another owner that is alive. Even without it, Own watches a lease
	// that is held until it is renewed, which takes up to half of its TTL, or until it expires. With
	// a negative Wait, Own does not watch.
	Wait time.Duration
	// TakeOver displaces such an owner at once.
	TakeOver bool
	// TTL is how long others wait for this owner if it dies, from [issuer.MinLeaseTTL] to
	// [issuer.MaxLeaseTTL]. An owner with a Number looks for a higher one three times per TTL.
	// Default: [issuer.DefaultLeaseTTL].
	TTL time.Duration
	// Number is this owner's own, such as a build's number and attempt. The scope then has neither a
	// counter nor a lease, and the highest number owns it. Default: the counter's next number.
	Number guard.Number
	// Issuer has the counter of a scope with a name, such as an [*issuer.DynamoDB]. A scope that a
	// URL has made does not use it, and counts in its bucket.
	Issuer issuer.ExclusiveIssuer
	// Root is the URL under which a scope with a name has its fence. Default: where its counter
	// says, or the top of the URL's bucket.
	Root string
	// Label tells other owners about this one, for example with the URL of a CI job.
	Label string
	// Store has the options of every bucket.
	Store *s3store.Options
	// Logger is told of waits and of a first use, and gets warnings. By default [slog.Default] gets
	// the warnings, and is told of a first use and of each wait. The rest is dropped.
	Logger *slog.Logger
	// Embedded, a [github.com/s3fence/s3fence/localstack.Local], takes the place of the client and
	// the Issuer in tests.
	Embedded interface {
		issuer.ExclusiveIssuer
		Store(bucket string) guard.Store
	}
}

// An Owner owns a scope until it is closed or deposed. It is safe for concurrent use.
type Owner struct {
	held    *owner.Owner
	ctx     context.Context
	session *guard.Session
	door    *door
	scope   string     // as it was given
	site    *site.Site // a pointer keeps Owner comparable
	closed  atomic.Bool
}

// Own makes the caller the owner of a scope. scope is the URL of a prefix, that of a file with
// [Options.File], or the name of an exclusive scope. opts may be nil. The Owner must be closed.
//
// The first use of a URL makes its scope, whose state is kept under .s3fence/ in the bucket. On a
// store other than AWS it first proves that late writes are refused, which takes up to two minutes.
//
// Own returns when no request of a former owner can be applied any more, so read only after it. If
// another owner is alive, the error is [ErrLeaseHeld]. A Number that is too low is [ErrStale], and
// one that was used before is [guard.ErrReplayed].
//
// After an owner that died while it wrote, Own waits for minutes. If ctx ends first, the error matches
// that of ctx and a [*guard.WaitError], which says when the wait is over.
//
// If ctx comes from [Owner.Context], or the program was started by s3fence run, and that owner was
// replaced, the error is [ErrStale] too: a fresh token would get ahead of the successor's work.
func Own(ctx context.Context, client *s3.Client, scope string, opts *Options) (_ *Owner, err error) {
	o := *cmp.Or(opts, &Options{})
	var waits waitReport
	defer func() {
		err = waits.explain(ctx, err, scope)
		err = withPathStyle(err, client)
		err = withWayOut(err, o.Number != guard.Number{})
		err = show(o.explainDenial(err, scope), scope)
	}()
	if err := o.check(client, scope); err != nil {
		return nil, err
	}
	at := o.site(client, scope)
	waits.note = at.Note
	at.Options.Waiting = waits.begin
	s, err := owner.Find(ctx, at, owner.Query{Name: scope, File: o.File, Number: o.Number, Writes: s3text.IsURL(scope), Leases: true})
	if errors.Is(err, usage.Err) {
		err = fmt.Errorf("%w: %w", guard.ErrInvalid, err)
	}
	if err != nil {
		return nil, err
	}
	if !s.Exclusive() {
		return nil, fmt.Errorf("%w: there is no exclusive scope %s at this issuer and root: make it first, or give the URL of a prefix", guard.ErrInvalid, scope)
	}
	s.Outer = surrounding(ctx, at)
	take, err := s.Plan(ctx, owner.Hold{TTL: o.TTL, Wait: o.Wait, TakeOver: o.TakeOver})
	if err != nil {
		return nil, err
	}
	g, err := s.RootGuard(ctx)
	if err != nil {
		return nil, err
	}
	w := &Owner{scope: scope, site: &s.Site}
	if w.held, err = s.Take(ctx, g, take); err == nil {
		w.door, w.session, err = openDoor(ctx, client, s, w.held, scope)
	}
	if err != nil {
		return nil, errors.Join(err, w.held.Close(ctx))
	}
	var depose context.CancelCauseFunc
	w.ctx, depose = context.WithCancelCause(w.within(ctx))
	context.AfterFunc(w.held.Context(), func() {
		cause := context.Cause(w.held.Context())
		depose(show(cause, scope))
		w.door.refuse(ctx, cause)
	})
	return w, nil
}

func (o Options) check(client *s3.Client, scope string) error {
	var why string
	_, _, badRoot := s3text.ParseURL(o.Root)
	switch numbered := o.Number != (guard.Number{}); {
	case client == nil && o.Embedded == nil:
		why = "the client is nil"
	case o.Root != "" && badRoot != nil:
		why = "Options.Root: " + badRoot.Error()
	case numbered && (o.TakeOver || o.Wait != 0):
		why = "a numbered scope has no lease to wait for or to take over: a higher number takes over"
	case numbered && o.Root == "" && guard.CheckScope(scope) == nil:
		why = "a numbered scope with a name needs Options.Root, the place of its fence"
	default:
		return nil
	}
	return fmt.Errorf("%w: %s", guard.ErrInvalid, why)
}

func (o Options) site(client *s3.Client, scope string) site.Site {
	counters := o.Issuer
	if counters == nil && o.Embedded != nil {
		counters = o.Embedded
	}
	regions := new(address.Regions)
	s := site.Site{
		Root: o.Root, IssuerIsImplicit: counters == nil, Embedded: o.Embedded != nil && o.Issuer == nil,
		Options: guard.Options{Logger: cmp.Or(o.Logger, slog.New(onlyWarnings{slog.Default().Handler()}))},
		Note:    func(line string) { cmp.Or(o.Logger, slog.Default()).Info(scopename.Show(line, scope)) },
		Bucket: func(_ context.Context, name string) (site.Bucket, error) {
			if o.Embedded != nil {
				return site.Bucket{Store: o.Embedded.Store(name), Endpoint: site.Local}, nil
			}
			return site.Remote(regions.Client(client, name), name, o.Store)
		},
		Table: func(context.Context) (issuer.ExclusiveIssuer, error) {
			if counters == nil {
				return nil, fmt.Errorf("%w: a scope with a name needs Options.Issuer, which has its counter", guard.ErrInvalid)
			}
			return counters, nil
		},
	}
	owner.Identify(&s.Options, o.Label)
	return site.New(s)
}

// Context ends when the owner is deposed or closed, and with the context of [Own]. Its
// [context.Cause] is [ErrLeaseLost] or [ErrStale] if the owner was deposed. Work that ignores it
// is still safe, since its late writes are refused.
func (o *Owner) Context() context.Context { return o.ctx }

// Client returns a client whose writes are guarded, in this process. It may write under the scope's
// prefixes, and read everywhere.
//
// Once the owner is deposed or closed, the error of a write matches [ErrStale] or [ErrLeaseLost], or
// whatever else is the cause of [Owner.Context]. A late PutObject, CopyObject or DeleteObject without
// a condition also has the code PreconditionFailed. Any other late write has the code WriteRefused,
// so that the program can't take it for the failure of its own condition.
//
// The client can't presign URLs ([guard.ErrUnsupported]), and a call can't name another endpoint
// ([guard.ErrInvalid]).
func (o *Owner) Client() *s3.Client { return o.door.client }

// Session returns the session for the bucket of the scope's first prefix. It is the most direct way
// to write, and its errors say the most. Its token lets other processes join this owner. After
// [Owner.Close] its writes fail with [ErrLeaseLost], or with what had deposed the owner.
func (o *Owner) Session() *guard.Session { return o.session }

// Close gives the scope back, so that the next owner can start at once. Call it when the writes
// are done, even if they failed: it waits for the requests that are still on their way.
//
// If the owner has learned that it was deposed, Close returns why, because the work may be
// incomplete. Any other error only means that the next owner has to wait.
func (o *Owner) Close() error {
	o.closed.Store(true)
	ctx := context.WithoutCancel(o.ctx)
	o.door.close(ctx)
	err := o.held.Close(ctx)
	if cause := context.Cause(o.held.Context()); !errors.Is(cause, owner.ErrClosed) {
		err = errors.Join(cause, err)
	}
	return show(err, o.scope)
}

// shownError is an error with another text, such as one that has URLs in place of the names of their scopes.
type shownError struct {
	error
	text string
}

func (e shownError) Error() string { return e.text }
func (e shownError) Unwrap() error { return e.error }

func show(err error, url string) error {
	if err == nil {
		return nil
	}
	if text := scopename.Show(err.Error(), url); text != err.Error() {
		return shownError{err, text}
	}
	return err
}

// withWayOut adds the option or the commands that lead past a refusal, if there are any.
func withWayOut(err error, numbered bool) error {
	if errors.As(err, new(scope.FileError)) {
		return fmt.Errorf("%w; to own only this file, set Options.File", err)
	}
	if steps := scope.WayOut(err, numbered); len(steps) > 0 {
		return fmt.Errorf("%w; %s", err, scope.Text(steps))
	}
	return err
}

// withPathStyle adds the cure if a client has put the bucket before the host of its own endpoint.
func withPathStyle(err error, client *s3.Client) error {
	dns, ok := errors.AsType[*net.DNSError](err)
	if !ok || !dns.IsNotFound || client == nil || client.Options().BaseEndpoint == nil || client.Options().UsePathStyle {
		return err
	}
	return fmt.Errorf("%w; for a store such as MinIO, set UsePathStyle in the client's s3.Options", err)
}
