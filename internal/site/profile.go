package site

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/storetest/storecheck"
	"github.com/s3fence/s3fence/internal/storetest/storeprofile"
)

// A profileKey names a bucket and the place of its profile.
type profileKey struct{ endpoint, bucket, rootBucket, root string }

func (p place) key() profileKey { return profileKey{p.Endpoint, p.name, p.rootBucket, p.root} }

// A keptProfile is a cached profile. It saves a read for each of the Guards that start together.
type keptProfile struct {
	profile engine.Profile
	at      time.Time
}

// keptFor is how long a keptProfile is valid. A Guard that first asks later must check the store again.
const keptFor = 30 * time.Second

// Profile returns the source of the bucket's profile, or nil if none is needed.
func (s Site) Profile(ctx context.Context, bucket string) (engine.ProfileSource, error) {
	p, err := s.open(ctx, bucket)
	if err != nil {
		return nil, err
	}
	return s.profile(p), nil
}

// profile returns a source whose first call may return the site's cached profile. Later calls skip that
// cache, because a Guard asks again only to refresh its profile.
func (s Site) profile(p place) engine.ProfileSource {
	store, remote := p.Store.(front.Adapter)
	if !remote {
		return nil
	}
	root := engine.ProfileRoot(p.name, p.rootBucket, p.root)
	var read engine.ProfileSource
	switch {
	case s.SkipStoreTest && p.NeedsStoreTest():
		read = engine.VouchedProfile(engine.GlanceProfile(p.rootStore, root, p.Endpoint, p.name))
	case s.DryRun && p.NeedsStoreTest():
		read = engine.StoredProfile(p.rootStore, root, p.Endpoint, p.name)
	case s.OnlyReads && p.NeedsStoreTest():
		read = s.unlessDenied(s.sharedSource(p, store), engine.StoredProfile(p.rootStore, root, p.Endpoint, p.name))
	default:
		read = s.sharedSource(p, store)
	}
	var asked atomic.Bool
	source := func(ctx context.Context) (engine.Profile, error) {
		s.mu.Lock()
		kept, ok := s.profiles[p.key()]
		s.mu.Unlock()
		if first := !asked.Swap(true); first && ok && time.Since(kept.at).Abs() < keptFor {
			return kept.profile, nil
		}
		found, err := read(ctx)
		switch {
		case err == nil:
			s.keep(p, found)
		case storecheck.IsFault(err):
			s.forget(p)
		}
		return found, err
	}
	return store.ProfileFor(engine.Options{Profile: source}) // the store learns its quirks from it
}

// unlessDenied returns a source that uses stored instead of checked if the role may not check the store.
func (s Site) unlessDenied(checked, stored engine.ProfileSource) engine.ProfileSource {
	return func(ctx context.Context) (engine.Profile, error) {
		found, err := checked(ctx)
		if !errors.As(err, new(storecheck.DeniedError)) {
			return found, err
		}
		s.Options.Logger.InfoContext(ctx, "the store check was skipped", "error", err)
		return stored(ctx)
	}
}

// sharedSource returns the one source of a place's profile, so that its Guards share the checks of the store.
func (s Site) sharedSource(p place, store front.Adapter) engine.ProfileSource {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.sources[p.key()] != nil:
	case s.ExplainProfiles:
		s.sources[p.key()] = store.Profile(p.rootStore, p.root, s.Options.Logger)
	default:
		s.sources[p.key()] = store.ProfileFor(engine.Options{RootStore: p.rootStore, Root: p.root, Logger: s.Options.Logger})
	}
	return s.sources[p.key()]
}

// hasPassed reports whether a profile that allows writes is cached.
func (s Site) hasPassed(p place) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	_, ok := s.profiles[p.key()]
	return ok
}

// forget drops the cached profile.
func (s Site) forget(p place) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.profiles, p.key())
}

// keep caches a profile that allows writes.
func (s Site) keep(p place, passed engine.Profile) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.profiles[p.key()] = keptProfile{passed, time.Now().Round(0)} // the monotonic clock may stand still in a frozen process
}

// StoreToTest opens a bucket for the store test.
func (s Site) StoreToTest(ctx context.Context, bucket string) (storeprofile.Store, error) {
	p, err := s.open(ctx, bucket)
	if err != nil {
		return storeprofile.Store{}, err
	}
	counters, _, err := s.CounterBucket()
	return storeprofile.Store{
		Bucket: bucket, Endpoint: p.Endpoint, Store: p.Store, Client: p.Client, Options: p.Options, Remove: p.Remove,
		RootStore: p.rootStore, RootBucket: p.rootBucket, Root: p.root, HoldsCounter: counters == bucket, Log: s.Options.Logger,
		Issuer:  func(ctx context.Context) (storeprofile.Issuer, error) { return s.ProvenIssuer(ctx) },
		Profile: s.profile(p),
		Passed: func(passed engine.Profile) {
			if p.NeedsStoreTest() {
				s.keep(p, passed)
			}
		},
	}, err
}

// PrefetchProfile reads the bucket's profile ahead of the Guards that will need it. They report any error.
func (s Site) PrefetchProfile(ctx context.Context, bucket string) {
	p, err := s.open(ctx, bucket)
	if err == nil && p.NeedsStoreTest() {
		_, _ = s.profile(p)(ctx)
	}
}
