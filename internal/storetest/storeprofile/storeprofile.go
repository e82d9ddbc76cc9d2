// Package storeprofile runs the store test (package probe) on a bucket, saves the result as the bucket's profile,
// and formats it for users.
package storeprofile

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/s3fence/s3fence/internal/base/rules"
	"github.com/s3fence/s3fence/internal/base/storefault"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/store/s3text"
	"github.com/s3fence/s3fence/internal/store/sdkerr"
	"github.com/s3fence/s3fence/internal/storetest/probe"
	"github.com/s3fence/s3fence/internal/storetest/storecheck"
	"github.com/s3fence/s3fence/s3store"
)

// A Store is a bucket, and the place where its profile is kept.
type Store struct {
	// Bucket and Endpoint identify the bucket as a profile does.
	Bucket, Endpoint string
	Store            engine.Store
	// Client and Options are those of Store. The embedded store has Remove instead.
	Client  *s3.Client
	Options *s3store.Options
	Remove  func(ctx context.Context, key string) error
	// RootStore, in RootBucket, and Root are those of [engine.Options]. All may be omitted if the root is the
	// top level of Bucket.
	RootStore        engine.Store
	RootBucket, Root string

	// Issuer opens the issuer whose token saves the profile. With Numbered, it is needed only if a counter's
	// token has saved the current profile.
	Issuer   func(context.Context) (Issuer, error)
	Numbered bool
	// MayLackIssuer means that the user specified no issuer. If Issuer then fails, a first profile is saved
	// as with Numbered.
	MayLackIssuer bool
	// HoldsCounter reports whether that issuer keeps its counters in Bucket.
	HoldsCounter bool
	// Passed, unless nil, gets each profile that allows writes. It is called before Issuer if
	// HoldsCounter is set.
	Passed func(engine.Profile)
	// Profile, unless nil, is the profile source that writers use. It detects a store that has changed.
	Profile engine.ProfileSource
	Log     *slog.Logger
}

// An Issuer is what saving a profile needs of an issuer.
type Issuer interface {
	engine.Issuer
	CreateScope(ctx context.Context, scope string) (id engine.IssuerID, created bool, err error)
}

// Ensure tests the store and saves its profile, unless the saved profile already has the required results.
// url is what will be guarded. how.Quick leaves out the time limits, which every scope needs. forScope says that
// one is about to be created. If the Result has a Verdict, it is valid even together with an error.
//
// Ensure refuses an endpoint that the saved profile does not list. It may be that of a replica, which would pass
// the test and then give every scope a second owner. Only [Store.RunStoreTest] adds an endpoint.
func (s Store) Ensure(ctx context.Context, url string, how probe.Options, forScope bool) (Result, error) {
	how.TimeLimited = !how.Quick
	how.Quick = true
	// An error counts as no profile, because the store test will hit the same error.
	p, err := s.read(ctx, engine.GlanceProfile)
	if errors.Is(err, engine.ErrOtherEndpoint) && s.Client != nil && s.Endpoint != rules.AWSEndpoint { // AWS needs no profile
		return Result{}, err
	}
	limitsTested := p.LimitedWrites || len(p.LimitedWritesFailed) > 0
	if err == nil && p.Probe == probe.Version && (limitsTested || (!forScope && !how.TimeLimited)) {
		if err := s.checkAsWriter(ctx); err != nil {
			return Result{}, err
		}
		r := Result{URL: url, Verdict: string(probe.Pass), Earlier: p.Proven, Reused: true, Assumed: p.Proven.IsZero()}
		r.take(p)
		return r, nil
	}
	r, err := s.RunStoreTest(ctx, url, how, true)
	if forScope && len(r.Failed) == 0 && len(r.LimitedWritesFailed) > 0 { // the profile stores only the names of the failed properties
		s.log().WarnContext(ctx, "scopes are not possible here", "fails", r.seen(r.LimitedWritesFailed))
	}
	signedAgain := slices.ContainsFunc(r.checks, func(c probe.Check) bool { return c.Got == storefault.SignsAgain })
	if forScope && err == nil && signedAgain && !r.LimitedWrites {
		return r, &engine.Refusal{
			Reason: engine.ErrStoreUnsafe, URL: url,
			Detail: "a scope needs time limits, which were " + storefault.SignsAgain,
		}
	}
	if len(r.Failed) > 0 || engine.ReasonOf(err) != engine.ErrIssuerMismatch {
		return r, err
	}
	// Another issuer saved the existing profile. It is good enough if it agrees on ETags, and allows the scope to write.
	switch p, perr := s.read(ctx, engine.StoredProfile); {
	case perr != nil && engine.ReasonOf(perr) != engine.ErrStoreUnsafe:
		return Result{}, errors.Join(perr, err)
	case forScope && r.LimitedWrites && !p.LimitedWrites:
		err = engine.WithCures(fmt.Errorf("the saved profile allows no scope: %w", err),
			engine.Fix("to replace that profile, run doctor --save with the issuer that saved it"))
	case perr == nil && p.UniqueETags == r.UniqueETags && maps.Equal(p.ETagKinds, r.ETagKinds):
		r.keptOthers = true
		err = nil
	}
	return r, err
}

// RunStoreTest tests the store and, with save, saves its profile. url is what will be guarded. If the store fails
// the test, RunStoreTest saves the profile first and then returns an error.
func (s Store) RunStoreTest(ctx context.Context, url string, how probe.Options, save bool) (Result, error) {
	r := Result{URL: url, Endpoint: s.Endpoint, Quick: how.Quick, Probe: probe.Version}
	_, guarded, err := s3text.ParseURL(url)
	if err != nil {
		return r, err
	}
	if save && !s.HoldsCounter { // a counter in this bucket is usable only after the test
		switch _, err := s.tokens(ctx); {
		case errors.Is(err, engine.ErrNoBucket):
			return r, err
		case err != nil:
			return r, fmt.Errorf("--save takes a number from the issuer (s3fence init creates it, --issuer names another): %w", err)
		}
	}
	report, err := s.run(ctx, guarded, how)
	found := report.Profile(s.Endpoint, s.Bucket)
	r.take(found)
	r.checks = report.Checks
	r.Verdict = string(report.Verdict)
	r.Millis = report.Duration.Milliseconds()
	switch {
	case err == nil || ctx.Err() == nil:
	case report.Verdict == probe.Fail:
		return r, fmt.Errorf("interrupted, and nothing was saved, but the store fails %s: %w", r.seen(r.Failed), err)
	default:
		return r, fmt.Errorf("interrupted, the store test did not finish: %w", err)
	}
	if why := sdkerr.GoogleRefusal(s.Endpoint, s.Bucket); why != nil && report.Verdict != probe.Pass {
		return r, errors.Join(why, err)
	}
	if report.Verdict == "" {
		return r, err
	}
	if err != nil {
		s.log().WarnContext(ctx, "the store has failed the store test, parts of which could not be run", "error", err)
	}
	if report.Verdict == probe.Pass && s.mayBeProven(ctx) {
		// The store test uses only new objects, so it misses faults that affect only older ones.
		if err := s.checkAsWriter(ctx); storecheck.IsFault(err) {
			r.failWritersCheck(err, how.Checked)
			return r, err
		}
	}
	if save {
		err = s.save(ctx, found, &r)
		return r, err
	}
	return r, r.failure("")
}

// failWritersCheck records a fault from the writers' store check as a failed property. checked may be nil.
func (r *Result) failWritersCheck(fault error, checked func(probe.Check)) {
	c := probe.Check{
		Property: "unchanged-since-proof", Why: "every writer checks that",
		Wanted: "no fault", Got: fault.Error(), Verdict: probe.Fail,
	}
	r.Verdict = string(probe.Fail)
	r.Failed = []string{c.Property}
	if checked != nil {
		checked(c)
	}
}

// mayBeProven reports false if the store is known to have no passing profile.
func (s Store) mayBeProven(ctx context.Context) bool {
	_, err := s.read(ctx, engine.GlanceProfile)
	return !errors.Is(err, engine.ErrStoreUnsafe)
}

// checkAsWriter returns the error that a writer would get for the store.
func (s Store) checkAsWriter(ctx context.Context) error {
	return engine.New(s.Store, &engine.Options{Profile: s.Profile, Logger: s.Log}).CheckStore(ctx, false)
}

// failure returns the error for a store that failed the test, or nil. It appends the text more to the message.
func (r *Result) failure(more string) error {
	if r.Verdict == string(probe.Pass) {
		return nil
	}
	return &engine.Refusal{
		Reason: engine.ErrStoreUnsafe, URL: r.URL, Detail: "it fails " + r.seen(r.Failed) + more,
		Cures: engine.FaultCures(r.URL, r.faults()...),
	}
}

// save saves p, and adds to r what the saved profile keeps of earlier runs.
func (s Store) save(ctx context.Context, p engine.Profile, r *Result) (err error) {
	before, _ := s.read(ctx, engine.GlanceProfile) // the profile is returned even if it is refused as another endpoint's
	if p.Pass {
		s.passed(p)
	}
	switch r.Saved, err = s.write(ctx, p); {
	case !p.Pass && s.HoldsCounter && errors.Is(err, engine.ErrStoreUnsafe):
		return r.failure("; the result is not saved, since the issuer's counter is in this bucket and can't be relied on")
	case err != nil:
		return errors.Join(r.failure(""), fmt.Errorf("save the profile: %w", err))
	}
	if p, err = s.read(ctx, engine.StoredProfile); err != nil && engine.ReasonOf(err) != engine.ErrStoreUnsafe {
		return errors.Join(r.failure(""), fmt.Errorf("the profile was saved, but reading it back failed: %w", err))
	}
	if !p.TimeLimitedProven.IsZero() {
		r.TimeLimits = timeLimitsOf(p)
	}
	r.LimitedWrites = p.LimitedWrites
	r.LimitedWritesFailed = p.LimitedWritesFailed
	if p.Pass {
		s.passed(p)
	}
	r.overAssumed = before.Pass && before.Proven.IsZero()
	if before.Pass && before.LimitedWrites && !r.overAssumed && r.failure("") == nil && !r.LimitedWrites {
		s.log().WarnContext(ctx, "this result replaces one that proved the time limits, so no scope can write at any endpoint; "+
			"to test them again, run doctor --save without --quick at each")
	}
	was := p.Previous
	if was == nil {
		return r.failure("")
	}
	r.Previous = &Previous{Verdict: string(probe.Fail), Failed: was.Failed, Quick: was.Quick, Proven: was.Proven}
	if was.Pass {
		r.Previous.Verdict = string(probe.Pass)
	}
	return r.failure("; this result is saved and supersedes the run of " + was.Proven.Format(time.RFC3339) + ", which passed")
}

// write writes p with a fresh token, and returns its URL.
func (s Store) write(ctx context.Context, p engine.Profile) (string, error) {
	next, err := s.tokens(ctx)
	if err != nil {
		return "", err
	}
	tok, err := next()
	if err != nil {
		return "", err
	}
	store, root := s.home()
	res, err := engine.New(store, &engine.Options{Logger: s.Log}).SaveProfile(ctx, tok, root, p)
	if r, ok := errors.AsType[*engine.Refusal](err); ok {
		cure(r, store.URL(engine.RootKey(root, "")))
	}
	if err != nil {
		return "", err
	}
	return res.URL, nil
}

// tokens returns the source of the token that saves the profile. A profile is always saved with the kind of
// token that it was first saved with.
func (s Store) tokens(ctx context.Context) (func() (engine.Token, error), error) {
	store, root := s.home()
	tok, saved, unread := engine.New(store, &engine.Options{Logger: s.Log}).ProfileToken(ctx, root)
	if errors.Is(unread, engine.ErrNoBucket) {
		return nil, unread
	}
	numbered := func() (engine.Token, error) { return tok, nil }
	if (!tok.IsZero() && saved) || (!saved && s.Numbered) {
		return numbered, unread
	}
	iss, err := s.Issuer(ctx)
	if err != nil && !saved && s.MayLackIssuer && unread == nil {
		return numbered, nil
	}
	if err != nil && s.Numbered {
		err = fmt.Errorf("the profile of s3://%s was saved with a counter's token, and only that counter can replace it: %w", s.Bucket, err)
	}
	return func() (engine.Token, error) {
		if _, _, err := iss.CreateScope(ctx, engine.ProfileScope); err != nil {
			return engine.Token{}, err
		}
		return iss.Issue(ctx, engine.ProfileScope)
	}, err
}

// cure sets the fixes for a refused write of the profile. They concern the profile's counter, whose scope is
// never claimed. own is the URL of the .s3fence/ prefix.
func cure(r *engine.Refusal, own string) {
	switch r.Reason {
	case engine.ErrStale, engine.ErrReplayed:
		r.Cures = []engine.Cure{
			engine.Fix("another store test may have saved its result first, so try again"),
			{Kind: engine.CureReconcile, Scope: engine.ProfileScope, URL: own},
		}
	case engine.ErrIssuerMismatch:
		r.Cures = []engine.Cure{
			{Kind: engine.CureOtherIssuer},
			{Kind: engine.CureReconcileGone, Scope: engine.ProfileScope, URL: own},
		}
	}
}

// home returns where the profile is.
func (s Store) home() (store engine.Store, root string) {
	if s.RootStore == nil {
		return s.Store, s.Root
	}
	return s.RootStore, engine.ProfileRoot(s.Bucket, s.RootBucket, s.Root)
}

// read reads the saved profile, and retries transient errors.
func (s Store) read(ctx context.Context, with func(engine.Store, string, string, string) engine.ProfileSource) (p engine.Profile, err error) {
	store, root := s.home()
	source := with(store, root, s.Endpoint, s.Bucket)
	err = engine.New(store, &engine.Options{Logger: s.Log}).Retry(ctx, func(ctx context.Context) (err error) {
		p, err = source(ctx)
		return err
	})
	return p, err
}

func (s Store) passed(p engine.Profile) {
	if s.Passed != nil {
		s.Passed(p)
	}
}

func (s Store) log() *slog.Logger { return cmp.Or(s.Log, slog.New(slog.DiscardHandler)) }
