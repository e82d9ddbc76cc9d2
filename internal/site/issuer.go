package site

import (
	"context"
	"fmt"
	"strings"

	"github.com/s3fence/s3fence/internal/base/dynamo"
	"github.com/s3fence/s3fence/internal/base/usage"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/issuer"
	"github.com/s3fence/s3fence/internal/store/s3text"
)

// CounterBucket returns the bucket and the prefix of the counters, "" if they are not in a bucket.
func (s Site) CounterBucket() (bucket, prefix string, err error) {
	if s.Counters == "" {
		return "", "", nil
	}
	if bucket, prefix, err = s3text.ParseURL(s.Counters); err != nil {
		return "", "", usage.Errorf("%w", err)
	}
	return bucket, strings.TrimRight(prefix, "/"), nil
}

// WithCounterAtHome returns a site whose counters are under home, if the user specified no issuer and the
// scope's counter is there. The counter must have the given id, unless id is zero. Otherwise it returns s.
func (s Site) WithCounterAtHome(ctx context.Context, home, scope string, id engine.IssuerID) Site {
	if !s.IssuerIsImplicit {
		return s
	}
	beside := s
	beside.Counters = home
	beside.IssuerIsImplicit = false
	iss, err := beside.Issuer(ctx)
	if err != nil {
		return s
	}
	if found, _, err := iss.Peek(ctx, scope); err != nil || (found != id && id != (engine.IssuerID{})) {
		return s
	}
	return beside
}

// Issuer opens the issuer for reading, once. That of a URL scope is the one that its pointer names, if it has one.
func (s Site) Issuer(ctx context.Context) (iss issuer.ExclusiveIssuer, err error) {
	switch p, err := s.ReadPointer(ctx); {
	case err != nil:
		return nil, err
	case p != nil:
		return s.pointedTo(ctx, p)
	}
	s.opening <- struct{}{}
	defer func() { <-s.opening }()
	if iss = s.issuers[s.Counters]; iss != nil {
		return iss, nil
	}
	switch bucket, prefix, err := s.CounterBucket(); {
	case err != nil:
		return nil, err
	case bucket == "":
		if iss, err = s.Table(ctx); err != nil {
			return nil, err
		}
	default:
		b, err := s.Bucket(ctx, bucket)
		if err != nil {
			return nil, err
		}
		iss = issuer.NewS3(b.Store, prefix)
	}
	s.issuers[s.Counters] = iss
	return iss, nil
}

// OpenedTable returns the table that [Site.Issuer] has opened, or else the zero Table. It sends no request.
func (s Site) OpenedTable() dynamo.Table {
	if iss, ok := s.followed.Load(s.followedKey(s.KnownPointer())); ok {
		return dynamo.Of(iss)
	}
	s.opening <- struct{}{}
	defer func() { <-s.opening }()
	return dynamo.Of(s.issuers[s.Counters])
}

// ProvenIssuer is [Site.Issuer] for taking numbers. The bucket of the counters must have passed the store
// test, like every bucket that is written to.
func (s Site) ProvenIssuer(ctx context.Context) (issuer.ExclusiveIssuer, error) {
	iss, err := s.Issuer(ctx)
	if err != nil || s.Counters == "" {
		return iss, err
	}
	bucket, _, _ := s.CounterBucket() // Issuer has checked it
	p, err := s.open(ctx, bucket)
	if err != nil {
		return nil, err
	}
	if err := engine.New(p.Store, &engine.Options{Profile: s.profile(p)}).CheckStore(ctx, false); err != nil {
		return nil, fmt.Errorf("issuer s3://%s: %w", bucket, err)
	}
	return iss, nil
}

// issuerOf returns [engine.Options.Issuer] for a Guard whose root is home.
func (s Site) issuerOf(home string) func(context.Context, string) (engine.Issuer, error) {
	if s.configured != nil {
		s = *s.configured
	}
	return func(ctx context.Context, scope string) (engine.Issuer, error) {
		return s.For(scope).WithCounterAtHome(ctx, home, scope, engine.IssuerID{}).ProvenIssuer(ctx)
	}
}
