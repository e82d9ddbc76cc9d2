package owner

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/s3fence/s3fence/internal/base/scopename"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/issuer"
	"github.com/s3fence/s3fence/internal/scope"
	"github.com/s3fence/s3fence/internal/site"
	"github.com/s3fence/s3fence/internal/store/s3text"
	"github.com/s3fence/s3fence/internal/storetest/probe"
)

// A prefix is what a scope that was given as a URL needs for its first use.
type prefix struct {
	bucket     string
	configured site.Site
	// unsettled means that the scope has had no owner, or was left. missing means that it has no readable fence.
	unsettled, missing bool
	likeFile           bool // the URL was given without a slash, and ends in a known extension
	file               bool // copied from Query.File
	// tried is the place whose listing Find has tried, if any, and listingErr is the result.
	tried      Place
	listingErr error
	// prepared is set if a [Group] has created the scope and tested its store. storeTest is the lock for that test,
	// which the group's scopes in one bucket share. A mutex would keep testing/synctest from advancing.
	prepared  bool
	storeTest chan struct{}
}

// findURL finds the scope that owns a prefix, or the one that its first use would create.
func findURL(ctx context.Context, at site.Site, q Query) (_ *Scope, err error) {
	s := &Scope{Number: q.Number, seen: readings{at: time.Now()}, prefix: prefix{configured: at.At(""), file: q.File}}
	if q.File {
		s.URL, err = scope.File(q.Name)
	} else {
		s.URL, err = scope.Given(ctx, s.prefix.configured, q.Name)
	}
	if err != nil {
		return nil, err
	}
	bucket, key, _ := s3text.ParseURL(q.Name) // it was just checked
	s.prefix.bucket = bucket
	s.prefix.likeFile = s3text.MediaType(key) != ""
	g := q.guard
	if g == nil {
		if g, err = s.prefix.configured.Guard(ctx, s.prefix.bucket); err != nil {
			return nil, err
		}
	}
	var ahead sync.WaitGroup
	defer ahead.Wait()
	reading, stop := context.WithCancel(ctx)
	defer stop()
	guessing, wrong := context.WithCancel(reading)
	defer wrong()
	if q.Lists {
		_, key, _ := s3text.ParseURL(s.URL)
		s.prefix.tried = Place{bucket, key}
		ahead.Go(func() { s.prefix.listingErr = tryListing(reading, g.Store(), key) })
	}
	likely := scopename.Of(s.URL)
	var leaseInTable *issuer.LeaseRecord
	if iss, err := at.For(likely).InBucket().Issuer(ctx); err == nil && q.Writes {
		ahead.Go(func() { s.prefix.configured.PrefetchProfile(reading, s.prefix.bucket) })
		if !s.Numbered() {
			ahead.Go(func() { leaseInTable = prefetchCounter(guessing, at.For(likely), likely, !q.Leases && !q.HasToken) })
		}
		if !s.Numbered() && !q.Leases {
			ahead.Go(func() { s.seen.lease = peekLease(guessing, iss, likely) })
		}
	}
	found, err := scope.Find(ctx, g, s.URL)
	if err != nil {
		return nil, err
	}
	if found.Fence == nil || found.Name != likely {
		wrong()
	}
	ahead.Wait()
	s.seen.lease = cmp.Or(leaseInTable, s.seen.lease)
	if found.Name != likely {
		s.seen.lease = nil
	}
	s.become(ctx, found, g)
	if s.prefix.missing {
		s.seen.absent = &found
	}
	if s.prefix.missing && q.DryRun {
		return s, s.useDraft(ctx, bucket)
	}
	return s, nil
}

// prefetchCounter reads the key of a URL scope's counter, which saves a read when the next token is taken. If that key
// has a pointer and wantsLease is set, it also returns the lease from the table. Errors are reported later.
func prefetchCounter(ctx context.Context, at site.Site, name string, wantsLease bool) *issuer.LeaseRecord {
	if p, _ := at.ReadPointer(ctx); p == nil || !wantsLease {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, peekTimeout)
	defer cancel()
	table, err := at.Issuer(ctx)
	if err != nil {
		return nil
	}
	return peekLease(ctx, table, name)
}

// become makes s the scope that g has found.
func (s *Scope) become(ctx context.Context, found scope.Scope, g *engine.Guard) {
	f := found.Fence
	s.Name = found.Name
	s.Site = s.prefix.configured.For(found.Name).At(found.Home)
	s.seen.bucket = s.prefix.bucket
	s.seen.guard = g
	s.seen.fence = f
	_, ofURL := scopename.Bucket(found.Name)
	s.seen.searched = !ofURL
	s.prefix.missing = f == nil
	s.noteKind(f)
	s.prefix.unsettled = !s.ForWorkers() && (f == nil || f.Number == 0 || engine.IsLeft(f.Claim()))
	if f != nil && !f.Issuer.Numbered() {
		s.Site = s.Site.WithCounterAtHome(ctx, found.Home, found.Name, f.Issuer)
	}
}

// Exists returns [engine.ErrNotFound] for a URL that has neither a fence nor a counter.
func (s *Scope) Exists(ctx context.Context) error {
	if !s.prefix.missing {
		return nil
	}
	iss, err := s.Site.Issuer(ctx)
	if err != nil {
		return err
	}
	if home, err := iss.Home(ctx, s.Name); err != nil || home != "" {
		return err
	}
	return fmt.Errorf("%w: no scope owns %s", engine.ErrNotFound, s.URL)
}

// errProven ends an attempt whose Guard read the profile before the store test, so that the caller retries
// with a new Guard.
var errProven = errors.New("the store has just been tested")

// useOptions returns the options for the first use of the scope's URL. mistaken reports that the URL seems to name a file, although
// a prefix is needed.
func (o *Owner) useOptions() (opts scope.UseOptions, mistaken bool) {
	s := o.scope
	file := s.prefix.file || o.opts.Writes+"/" == s.URL
	mistaken = s.prefix.likeFile && !file
	return scope.UseOptions{
		Numbered: s.Numbered(), Number: s.Number, File: file, OnlyFile: s.prefix.file,
		DryRun: o.opts.Claim.DryRun || mistaken, RunStoreTest: s.testStore, OpenBucket: s.Site.Store, CheckExpiry: s.Site.CheckExpiry,
		Site: &s.prefix.configured,
	}, mistaken
}

// checkUse makes the checks of [Owner.use], and creates nothing.
func (o *Owner) checkUse(ctx context.Context) error {
	s := o.scope
	g, err := s.prefix.configured.Guard(ctx, s.prefix.bucket)
	if err != nil {
		return err
	}
	opts, mistaken := o.useOptions()
	opts.DryRun = true
	opts.Found = s.recent().absent
	found, err := scope.Use(ctx, g, s.URL, opts)
	switch {
	case err != nil || found.Fence != nil:
		return err
	case mistaken:
		return scope.FileError{Err: s.notFolder()}
	}
	return scope.CheckNoWorkers(ctx, s.Site, s.URL)
}

// use creates the scope of a URL if this is its first use. It tests the store first if necessary.
func (o *Owner) use(ctx context.Context) error {
	s := o.scope
	opts, mistaken := o.useOptions()
	for {
		g, err := s.prefix.configured.Guard(ctx, s.prefix.bucket)
		if err != nil {
			return err
		}
		opts.Found = s.recent().absent
		s.seen.absent = nil // another attempt must search again
		found, err := scope.Use(ctx, g, s.URL, opts)
		switch {
		case errors.Is(err, errProven):
			opts.RunStoreTest = nil
			continue
		case errors.Is(err, engine.ErrDenied) && engine.ReasonOf(err) == "":
			return fmt.Errorf("%w; the first use of %s needs a role that may list the bucket, and may write under %s", err, s.URL, engine.OwnPrefix)
		case err != nil:
			return err
		case found.Fence == nil && mistaken:
			return scope.FileError{Err: s.notFolder()}
		case found.Fence == nil:
			return o.pretend(ctx, found)
		case found.Created && s.Numbered():
			s.Site.Notef("%s is now a scope, whose owners bring their numbers; s3fence keeps its state under %s%s", s.URL, found.Home, engine.OwnPrefix)
			if f := found.Fence; f.Number > 0 {
				s.Site.Notef("it follows a scope that was left, and takes only numbers above %s", f.Issuer.Label(f.Number))
			}
		case found.Created:
			var counter string
			if p := s.Site.For(found.Name).KnownPointer(); p != nil {
				counter = ", and its counter in " + p.URL()
			}
			s.Site.Notef("%s is now a scope; s3fence keeps its state under %s%s%s", s.URL, found.Home, engine.OwnPrefix, counter)
		}
		s.seen = readings{at: time.Now()}
		s.become(ctx, found, g)
		return nil
	}
}

// notFolder refuses the first use of a URL that looks like a file name. Its scope would keep the parent
// prefix from becoming a scope.
func (s *Scope) notFolder() error {
	given := strings.TrimSuffix(s.URL, "/")
	above, _, _ := strings.CutLast(given, "/")
	above += "/"
	if above == "s3://"+s.prefix.bucket+"/" { // a whole bucket would be refused too
		above = "a prefix"
	}
	return engine.WithCures(fmt.Errorf("%w: %s looks like a file, but a scope owns a prefix", engine.ErrInvalid, given),
		engine.Fix("use "+above+" as the scope, or end the URL with a slash if it is a prefix"), engine.Cure{Kind: scope.CureOwnFile, URL: given})
}

// testStore runs the store test on the scope's bucket, unless the bucket is known to fail it. It returns
// errProven on success.
func (s *Scope) testStore(ctx context.Context) error {
	if test := s.prefix.storeTest; test != nil {
		test <- struct{}{}
		defer func() { <-test }()
	}
	at := s.prefix.configured
	url := "s3://" + s.prefix.bucket
	unproven := s.checkStore(ctx)
	if unproven == nil { // another process has tested the store
		return errProven
	}
	r, ok := errors.AsType[*engine.Refusal](unproven)
	if !ok || !provable(r) || errors.Is(r, engine.ErrOtherEndpoint) { // another endpoint may be a replica
		return unproven
	}
	if err := s.Site.CheckNotCopied(ctx); err != nil {
		return err
	}
	store, err := at.WithCounterAtHome(ctx, url, engine.ProfileScope, engine.IssuerID{}).StoreToTest(ctx, s.prefix.bucket)
	if err != nil || store.Endpoint == site.AWS { // a custom resolver hides the client's real endpoint
		return cmp.Or(err, unproven)
	}
	store.Numbered = true
	store.HoldsCounter = false
	announce(ctx, at, "first use of "+url+": testing once that this store rejects stale writes, which takes up to two minutes")
	for { // restart the whole test: retrying a single request would change its result
		_, err = store.Ensure(ctx, s.URL, probe.Options{}, true)
		if errors.Is(err, probe.ErrRetention) || !at.RetryBudget.Pause(ctx, err) {
			break
		}
	}
	switch {
	case err == nil, errors.Is(err, engine.ErrStale), errors.Is(err, engine.ErrReplayed): // another process saved its profile first
		return errProven
	case errors.Is(ctx.Err(), context.DeadlineExceeded):
		return fmt.Errorf("the first use of %s tests the store, which takes up to two minutes, so give it a later deadline: %w", url, err)
	case errors.Is(err, engine.ErrDenied):
		return &engine.Refusal{
			Reason: engine.ErrStoreUnsafe, URL: url, Err: err, Cures: []engine.Cure{{Kind: engine.CureProve, URL: url}},
			Detail: "it is not proven, and these credentials may not test it: that needs a role which may write under " + engine.OwnPrefix,
		}
	case errors.Is(err, probe.ErrRetention): // also returned for any role that may not delete versions
		return &engine.Refusal{
			Reason: engine.ErrStoreUnsafe, URL: url, Err: err, Cures: []engine.Cure{{Kind: engine.CureProve, URL: url}},
			Detail: "it is not proven, and in a bucket that keeps versions that needs a role which may delete them under " + engine.OwnPrefix,
		}
	default:
		return err
	}
}

func (s *Scope) checkStore(ctx context.Context) error {
	g, err := s.prefix.configured.Guard(ctx, s.prefix.bucket)
	if err != nil {
		return err
	}
	return g.CheckStore(ctx, true)
}
