package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/guard/sequence"
	"github.com/s3fence/s3fence/issuer"
)

// issueFunc is a guard.Issuer.
type issueFunc func(ctx context.Context, scope string) (guard.Token, error)

func (f issueFunc) Issue(ctx context.Context, scope string) (guard.Token, error) {
	return f(ctx, scope)
}

// A tenure is what a run has of its scope: a token, and the lease unless it joins an owner or
// the scope is numbered.
type tenure struct {
	scope    string
	token    guard.Token
	dir      string // the run's private folder
	sequence string // the file that counts the writes under the token

	lease     *issuer.Lease
	held      context.Context         // ends when the lease is lost, or a higher number claims the scope
	stopWatch context.CancelCauseFunc // set by watchClaim

	// With a root, the scope is claimed through this bucket, guard and session.
	bucket  string
	guard   *guard.Guard
	session *guard.Session
	owns    []string // the prefixes of an exclusive scope
}

// newTenure finds the scope, and the token if the run joins an owner: that of --token, or a
// surrounding run of the scope. It sends no request.
func newTenure(a *app) (o *tenure, err error) {
	o = &tenure{token: a.runToken, held: context.Background()}
	if text, given := a.setting("token"); given {
		if o.token, err = a.readGiven(text); err != nil {
			return nil, err
		}
		if scope, given := a.setting("scope"); given && scope != o.token.Scope() {
			return nil, usagef("--token is of scope %s, but --scope is %s", o.token.Scope(), scope)
		}
	}
	if o.scope = o.token.Scope(); o.token.IsZero() {
		if o.scope, err = a.needScope(); err != nil {
			return nil, err
		}
	}
	// Absolute, since the command may change directory.
	tmp, err := filepath.Abs(os.TempDir())
	if err == nil {
		o.dir, err = os.MkdirTemp(tmp, "s3fence-run-") // 0700
	}
	if err != nil {
		return nil, fmt.Errorf("create the run's private folder, see TMPDIR: %w", err)
	}
	if o.sequence = a.runs().Get(o.token.String()); o.sequence == "" && !a.runToken.IsZero() {
		o.sequence = a.getenv("S3FENCE_SEQUENCE")
	}
	if o.sequence == "" {
		o.sequence = filepath.Join(o.dir, "sequence")
		if err := sequence.Create(o.sequence); err != nil {
			return nil, errors.Join(err, os.RemoveAll(o.dir))
		}
	}
	return o, nil
}

// beginTenure acquires the lease, unless the run joins an owner, and claims the scope with the
// token. In an exclusive scope it returns when no request of a former owner can land any more.
func beginTenure(ctx context.Context, a *app, o *tenure, f runFlags) (err error) {
	// A signal or --timeout ends the waits, but CMD keeps the lease while it shuts down.
	waiting, cancel := context.WithCancel(context.WithoutCancel(ctx))
	stops := []func() bool{context.AfterFunc(ctx, cancel)}
	if f.timeout > 0 {
		stops = append(stops, time.AfterFunc(f.timeout, func() {
			a.log.WarnContext(ctx, "--timeout has expired", "timeout", f.timeout)
			cancel()
		}).Stop)
	}
	err = claimScope(waiting, a, o, f)
	for _, stop := range stops {
		if !stop() && err == nil {
			err = context.Canceled
		}
	}
	if loss := context.Cause(o.held); errors.Is(loss, guard.ErrLeaseLost) {
		return loss
	}
	return err
}

func claimScope(ctx context.Context, a *app, o *tenure, f runFlags) (err error) {
	if err := a.findHome(ctx); err != nil {
		return err
	}
	opts := issuer.LeaseOptions{Owner: owner(), TTL: f.ttl, Wait: f.wait, Logger: a.log}
	if f.takeOver && a.bringsNumber(o.scope) {
		return usagef("--take-over needs a lease, and a numbered scope has none: a higher --number takes over")
	}
	if f.takeOver && o.token.IsZero() {
		if opts.TakeOver, err = toDisplace(ctx, a, o.scope); err != nil {
			return err
		}
	}
	if o.bucket, _, err = a.root(""); err != nil {
		return err
	}
	if o.bucket == "" && f.guard.on && len(f.guard.buckets) == 0 {
		if o.token.IsZero() && a.local == nil { // a mistyped scope, or the wrong issuer, is the likelier cause
			if _, _, err := a.issuing.opened.Peek(ctx, o.scope); err != nil {
				return err
			}
		}
		return usagef("scope %s is not exclusive, so --guard-s3 needs --guard-bucket s3://BUCKET/PREFIX, or --root s3://BUCKET: what may the command write?", o.scope)
	}
	if o.bucket != "" {
		if o.guard, err = a.openGuard(ctx, o.bucket); err != nil {
			return err
		}
		opts.Guard = o.guard
	}
	if a.home() != "" {
		opts.Claimed = func(ctx context.Context, scope string) (*guard.Record, error) {
			fence, err := o.guard.ExclusiveScope(ctx, a.home(), scope)
			if err != nil {
				return nil, err
			}
			o.owns = fence.Owns
			return fence.Claim(), nil
		}
	}
	if a.home() != "" && a.home() != o.guard.Home() { // before the issuer looks for its profile under a wrong root
		_, err := opts.Claimed(ctx, o.scope)
		return err
	}
	acquire := issueFunc(func(ctx context.Context, scope string) (guard.Token, error) {
		leases, err := openLeases(ctx, a)
		if err == nil {
			o.lease, err = issuer.Acquire(ctx, leases, scope, opts)
		}
		if err == nil {
			o.token, o.held = o.lease.Token(), o.lease.Context()
		}
		return o.token, err
	})
	if a.bringsNumber(o.scope) { // there is no lease: the run joins the owner that it has just become
		if o.token, _, err = a.claimNumber(ctx, o.guard, o.scope, nil); err != nil {
			return err
		}
		o.watchClaim(ctx, max(f.ttl, issuer.MinLeaseTTL)/3)
	}
	switch {
	case !o.token.IsZero():
		if a.home() != "" && f.guard.on {
			_, err = opts.Claimed(ctx, o.scope)
		}
	case o.guard == nil:
		if _, err = acquire(ctx, o.scope); err == nil {
			a.log.WarnContext(ctx, "the scope is not claimed: an older owner can still write keys that this one does not write; give --root", "scope", o.scope)
		}
	case a.home() != "": // one reading of the fence serves the lease and the claim
		_, err = acquire(ctx, o.scope)
	default:
		_, err = o.guard.Issue(ctx, acquire, o.scope)
	}
	if err != nil || o.guard == nil {
		return err
	}
	if o.lease != nil {
		ctx = o.held
	}
	return o.openSession(ctx)
}

// toDisplace returns the token of the lease's holder, zero if there is none.
func toDisplace(ctx context.Context, a *app, scope string) (guard.Token, error) {
	held, err := findHolder(ctx, a, scope)
	if err != nil || held.Free() {
		return guard.Token{}, err
	}
	a.log.WarnContext(ctx, "taking the lease over", "scope", scope, "from", held.String())
	return held.Token, nil
}

// watchClaim ends a tenure without a lease when a higher number claims the scope.
func (o *tenure) watchClaim(ctx context.Context, interval time.Duration) {
	o.held, o.stopWatch = context.WithCancelCause(ctx)
	go func() { o.stopWatch(o.guard.WatchClaim(o.held, o.token, interval)) }()
}

// openSession claims the scope, or joins the owner that has.
func (o *tenure) openSession(ctx context.Context) (err error) {
	opts := guard.SessionOptions{Next: sequence.InFile(o.sequence)}
	if o.session, err = o.guard.ResumeSession(ctx, o.token, &opts); o.lease == nil && errors.Is(err, guard.ErrReplayed) {
		opts.NoClaim = true // the owner that we join has claimed it
		o.session, err = o.guard.ResumeSession(ctx, o.token, &opts)
	}
	return err
}

// endTenure releases what the run holds.
func endTenure(ctx context.Context, a *app, o *tenure, f runFlags) {
	if o.stopWatch != nil {
		o.stopWatch(nil)
	}
	a.release(ctx) // before the lease, or a standby would find the permits, and wait
	// ctx may have ended: Ctrl-C cancels it.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), releaseTimeout)
	defer cancel()
	if o.lease != nil {
		if err := o.lease.Release(ctx); err != nil {
			a.log.WarnContext(ctx, "the lease was not released; it will expire", "after", f.ttl, "error", err)
		}
	}
}
