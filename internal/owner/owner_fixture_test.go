package owner_test

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/issuer"
	"github.com/s3fence/s3fence/internal/owner"
	"github.com/s3fence/s3fence/internal/site"
	"github.com/s3fence/s3fence/localstack"
)

const top, reports = "s3://data/", "s3://data/reports/"

// An ownerFixture is the embedded store with its bucket "data", and the embedded issuer.
type ownerFixture struct {
	*testing.T
	local   *localstack.Local
	bucket  *bucket
	counter *counter
	// number and configure apply to the next processes.
	number    engine.Number
	configure func(*site.Site)
}

// withOwnerFixture runs test in fake time.
func withOwnerFixture(t *testing.T, name string, test func(w *ownerFixture)) {
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			l, err := localstack.Open(t.TempDir(), nil)
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { l.Close() })
			data := front.Unseal(l.Store("data"))
			test(&ownerFixture{T: t, local: l, bucket: &bucket{Store: data}, counter: &counter{Local: l}, configure: func(*site.Site) {}})
		})
	})
}

// A bucket counts its readings.
type bucket struct {
	engine.Store
	reads atomic.Int64
}

func (b *bucket) Head(ctx context.Context, key string, o engine.HeadOptions) (engine.Object, error) {
	b.reads.Add(1)
	return b.Store.Head(ctx, key, o)
}

func (b *bucket) Get(ctx context.Context, key string, o engine.ReadOptions) (engine.Object, io.ReadCloser, error) {
	b.reads.Add(1)
	return b.Store.Get(ctx, key, o)
}

// A counter counts how often it is asked for a token. instead, if set, gives its answers.
type counter struct {
	*localstack.Local
	asked   int
	instead func() (engine.Token, error)
}

func (c *counter) Issue(ctx context.Context, scope string) (engine.Token, error) {
	return c.IssueAfter(ctx, engine.Record{Scope: scope})
}

func (c *counter) IssueAfter(ctx context.Context, claim engine.Record) (engine.Token, error) {
	if c.asked++; c.instead != nil {
		return c.instead()
	}
	return c.Local.IssueAfter(ctx, claim)
}

func issuerIs(iss issuer.ExclusiveIssuer, err error) func(*site.Site) {
	return func(s *site.Site) {
		s.Table = func(context.Context) (issuer.ExclusiveIssuer, error) { return iss, err }
	}
}

func (w *ownerFixture) is(err, want error) {
	w.Helper()
	if !errors.Is(err, want) {
		w.Fatalf("got %v, want %v", err, want)
	}
}

// site returns that of a new process.
func (w *ownerFixture) site() site.Site {
	s := site.Site{
		Bucket: func(context.Context, string) (site.Bucket, error) {
			return site.Bucket{Store: w.bucket, Endpoint: site.Local}, nil
		},
		Embedded: true, Options: engine.Options{Logger: slog.New(slog.DiscardHandler), NoWait: true},
	}
	issuerIs(w.counter, nil)(&s)
	w.configure(&s)
	return site.New(s)
}

func (w *ownerFixture) find(name string) *owner.Scope {
	w.Helper()
	s, err := owner.Find(w.Context(), w.site(), owner.Query{Name: name, Number: w.number, Near: "data"})
	w.is(err, nil)
	return s
}

// take takes a token of s, with a Guard.
func (w *ownerFixture) take(s *owner.Scope, opts owner.Options) (*owner.Owner, error) {
	w.Helper()
	g, err := s.Guard(w.Context(), "data")
	w.is(err, nil)
	o, err := s.Take(w.Context(), g, opts)
	w.Cleanup(func() { o.Close(w.Context()) })
	return o, err
}

// own lets a process claim the scope and end, and returns its token.
func (w *ownerFixture) own(name string) engine.Token {
	w.Helper()
	o, err := w.take(w.find(name), owner.Options{})
	w.is(err, nil)
	w.is(o.Claim(w.Context()), nil)
	w.is(o.Close(w.Context()), nil)
	return o.Token
}

// exclusive makes "job" the exclusive scope of reports.
func (w *ownerFixture) exclusive() {
	w.Helper()
	_, err := issuer.InitExclusive(w.Context(), engine.New(w.bucket, nil), w.local, "job", issuer.ExclusiveOptions{Owns: []string{reports}})
	w.is(err, nil)
}

// token makes up a token of "job".
func (w *ownerFixture) token(id engine.IssuerID, number int64, home string) engine.Token {
	w.Helper()
	tok, err := engine.NewToken(id, "job", number)
	w.is(err, nil)
	tok, err = tok.Exclusive(home)
	w.is(err, nil)
	return tok
}

func (w *ownerFixture) isEmpty() bool {
	for _, err := range w.bucket.List(w.Context(), engine.ListOptions{}) {
		w.is(err, nil)
		return false
	}
	return true
}

// shared makes "job" the shared scope of reports.
func (w *ownerFixture) shared() {
	w.Helper()
	_, err := issuer.InitShared(w.Context(), engine.New(w.bucket, nil), w.local, "job", issuer.SharedOptions{Owns: []string{reports}})
	w.is(err, nil)
}
