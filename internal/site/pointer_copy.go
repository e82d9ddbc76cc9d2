package site

// This file keeps a copy of a bucket from using the counters and the leases that its pointers name.

import (
	"context"
	"errors"

	"github.com/s3fence/s3fence/internal/base/scopename"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/issuer"
	"github.com/s3fence/s3fence/internal/store/pointer"
)

// searchedCounters limits the search for a pointer, because each file of a bucket may have a scope.
const searchedCounters = 200

// CheckNotCopied is [Site.CheckBucketNotCopied] for the site's URL scope, whose own pointer it reads first.
func (s Site) CheckNotCopied(ctx context.Context) error {
	if p, _ := s.ReadPointer(ctx); p != nil { // a pointer that can't be read can't be followed either
		return s.checkStoreOf(ctx, p)
	}
	bucket, ofURL := scopename.Bucket(s.urlScope)
	if !ofURL {
		return nil
	}
	return s.CheckBucketNotCopied(ctx, bucket)
}

// CheckBucketNotCopied refuses a bucket whose pointers may be copies from another store. Call it before any store test
// but that of doctor, because the test's profile would admit this endpoint for all pointers. The first pointer that it
// can read decides.
func (s Site) CheckBucketNotCopied(ctx context.Context, bucket string) error {
	at, err := s.open(ctx, bucket)
	if err != nil || s.SkipStoreTest || !at.NeedsStoreTest() || at.rootBucket != bucket || at.root != "" {
		return err
	}
	if !errors.Is(pointer.ListsEndpoint(ctx, at.Store, at.Endpoint), engine.ErrUnproven) {
		return nil
	}
	counters := issuer.NewS3(at.Store, "")
	searched := 0
	for name, unlisted := range engine.New(at.Store, &engine.Options{Logger: s.Options.Logger}).Scopes(ctx, "counters") {
		if searched++; unlisted != nil || searched > searchedCounters { // a writer's role may not list them
			break
		}
		if of, _ := scopename.Bucket(name); of != bucket {
			continue
		}
		_, err := counters.Home(ctx, name)
		if p, points := errors.AsType[*pointer.Pointer](err); points {
			return s.For(name).checkStoreOf(ctx, p)
		}
	}
	return nil
}

// checkStoreOf is [pointer.Pointer.CheckEndpoint] for the site's URL scope.
func (s Site) checkStoreOf(ctx context.Context, p *pointer.Pointer) error {
	bucket, _, _ := s.CounterBucket() // that of a URL scope is valid
	at, err := s.open(ctx, bucket)
	if err != nil || s.SkipStoreTest || (at.NeedsStoreTest() && s.hasPassed(at)) {
		return err
	}
	return p.CheckEndpoint(ctx, at.Store, at.Endpoint, s.urlScope)
}
