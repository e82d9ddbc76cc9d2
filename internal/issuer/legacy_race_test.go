package issuer_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/s3fence/s3fence/internal/base/private"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/issuer"
	"github.com/s3fence/s3fence/internal/store/s3text"
	"github.com/s3fence/s3fence/internal/testhelp/mems3"
)

// A conversion is one command that converts the scope of a [memSite].
type conversion struct {
	exclusive bool
	root      string
	owns      []string
}

// A converter is a process that runs a conversion. It stops before a change once it has none left.
type converter struct {
	conversion
	m      *memSite
	left   atomic.Int64
	resume chan struct{}
	kill   context.CancelFunc
	done   chan error
}

// start runs c until it has made this many changes, or has ended.
func (m *memSite) start(c conversion, changes int64) *converter {
	ctx, kill := context.WithCancel(m.Context())
	p := &converter{conversion: c, m: m, resume: make(chan struct{}), kill: kill, done: make(chan error, 1)}
	p.left.Store(changes)
	go func() { p.done <- p.run(ctx) }()
	synctest.Wait()
	return p
}

func (m *memSite) convert(c conversion) error { return m.start(c, math.MaxInt64).finish() }

func (p *converter) finish() error {
	close(p.resume)
	return <-p.done
}

func (p *converter) beforeChange(ctx context.Context) error {
	if p.left.Add(-1) < 0 {
		<-p.resume
	}
	return ctx.Err()
}

type convertersStore struct {
	engine.Store
	p *converter
}

func (s convertersStore) Put(ctx context.Context, key string, r engine.PutRequest) (engine.PutResult, error) {
	if err := s.p.beforeChange(ctx); err != nil {
		return engine.PutResult{}, err
	}
	return s.Store.Put(ctx, key, r)
}

type convertersIssuer struct {
	issuer.ExclusiveIssuer
	private.Value[engine.WorkerTable]
	p *converter
}

func (i *convertersIssuer) Reconcile(ctx context.Context, scope string, o issuer.ReconcileOptions) (issuer.Reconciled, error) {
	if err := i.p.beforeChange(ctx); err != nil {
		return issuer.Reconciled{}, err
	}
	return i.ExclusiveIssuer.Reconcile(ctx, scope, o)
}

func (p *converter) store(_ context.Context, url string) (engine.Store, error) {
	bucket, _, err := s3text.ParseURL(url)
	return convertersStore{p.m.buckets[bucket], p}, err
}

func (p *converter) guard(ctx context.Context, url string) (*engine.Guard, error) {
	_, prefix, _ := s3text.ParseURL(p.root)
	o := engine.Options{Root: prefix, Logger: slog.New(slog.DiscardHandler), OpenBucket: p.store}
	store, err := p.store(ctx, url)
	if root, _ := p.store(ctx, p.root); root != store {
		o.RootStore = root
	}
	return engine.New(store, &o), err
}

func (p *converter) run(ctx context.Context) error {
	iss := &convertersIssuer{ExclusiveIssuer: issuer.NewS3(p.m.counters, ""), p: p}
	*private.Field(iss) = itemsIn(p.m.counters)
	g, err := p.guard(ctx, p.owns[0])
	switch {
	case err != nil:
	case p.exclusive:
		o := issuer.ExclusiveOptions{Owns: p.owns, Guard: p.guard, Confirm: func(context.Context) error { return nil }}
		_, err = issuer.InitExclusive(ctx, g, iss, p.m.scope, o)
	default:
		o := p.m.confirmed(p.owns...)
		o.Guard = p.guard
		_, err = issuer.InitShared(ctx, g, iss, p.m.scope, o)
	}
	return err
}

// Each of two conversions stops after each of its changes. They then go on, or are killed. One of them can be repeated to the end,
// and then the scope has one fence, which has kept the claims of both buckets.
func TestConcurrentConversions(t *testing.T) {
	const topOne, topTwo = "s3://" + one + "/", "s3://" + two + "/"
	both := []string{out, topTwo + "out/"}
	for name, pair := range map[string][2]conversion{
		"shared":                 {{false, topOne, both}, {false, topTwo, both}},
		"exclusive":              {{true, topOne, both}, {true, topTwo, both}},
		"shared, then exclusive": {{false, topOne, both}, {true, topTwo, both}},
		"exclusive, then shared": {{true, topOne, both}, {false, topTwo, both}},
		"two kinds at one root":  {{true, topOne, both}, {false, topOne, both}},
		"a root under a prefix":  {{false, topOne + "meta/", both}, {false, topTwo, both}},
		"other prefixes":         {{false, topOne, both[:1]}, {false, topTwo, both[1:]}},
	} {
		t.Run(name, func(t *testing.T) {
			const stops = 6
			for n := range int64(2 * stops * stops) {
				first, second, killed := n%stops, n/stops%stops, n >= stops*stops
				inMemSite(t, func(m *memSite) {
					if err := m.raceConversions(pair, both, first, second, killed); err != nil {
						m.Fatalf("after %d and %d changes (killed: %t): %v", first, second, killed, err)
					}
				})
			}
		})
	}
}

func (m *memSite) raceConversions(pair [2]conversion, all []string, first, second int64, killed bool) error {
	old := m.oldTokens(9)
	putOldClaim(m.T, m.buckets[one], old[3])
	putOldClaim(m.T, m.buckets[two], old[4])

	succeeded := 0
	for _, p := range []*converter{m.start(pair[0], first), m.start(pair[1], second)} {
		if killed {
			p.kill()
		}
		if p.finish() == nil {
			succeeded++
		}
	}
	if succeeded > 1 || (succeeded == 0 && !killed) {
		return fmt.Errorf("%d conversions have succeeded", succeeded)
	}

	var errs []error
	for _, c := range pair {
		c.owns = all
		if err := m.convert(c); err != nil {
			errs = append(errs, err)
		}
	}
	if len(errs) != 1 {
		return fmt.Errorf("%d of the repeats have failed: %w", len(errs), errors.Join(errs...))
	}
	return m.checkOneFence()
}

func (m *memSite) checkOneFence() error {
	home := m.counter().Home
	for _, root := range []string{"s3://" + one + "/", "s3://" + two + "/", "s3://" + one + "/meta/"} {
		bucket, prefix, _ := s3text.ParseURL(root)
		s, err := engine.New(m.buckets[bucket], &engine.Options{Root: prefix}).ScopeState(m.Context(), "", m.scope)
		switch {
		case root != home && s.Issuer != engine.IssuerID{}:
			return fmt.Errorf("the counter has recorded %s, but %s is still a fence", home, s.URL)
		case root == home && (s.Exclusive == nil || s.Exclusive.Number < 4 || s.Exclusive.Workers != m.counter().Shared):
			return errors.Join(fmt.Errorf("the fence is %+v", s.Exclusive), err)
		}
	}
	return nil
}

// A counter from before the conversion does not let the scope move to the root that has its signpost.
func TestSignpostOfAFinishedConversionStays(t *testing.T) {
	inMemSite(t, func(m *memSite) {
		id := m.oldTokens(3)[1].Issuer()
		m.mustInit(m.confirmed(out, wholeTwo+"out/"))
		m.counters = mems3.New()
		_, err := m.issuer().Reconcile(m.Context(), m.scope, issuer.ReconcileOptions{Issuer: id, AtLeast: 3})
		m.must(err)
		for _, exclusive := range []bool{false, true} {
			if err := m.convert(conversion{exclusive, wholeTwo, []string{wholeTwo + "other/"}}); engine.ReasonOf(err) == "" || !m.hasSignpost(two) {
				m.Errorf("exclusive %t: %v", exclusive, err)
			}
		}
	})
}
