package owner_test

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/s3fence/s3fence/internal/base/dynamo"
	"github.com/s3fence/s3fence/internal/base/usage"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/issuer"
	"github.com/s3fence/s3fence/internal/owner"
	"github.com/s3fence/s3fence/internal/site"
)

// A getHook is a bucket whose GETs fail with the error of before.
type getHook struct {
	*bucket
	before func(ctx context.Context, key string) error
}

func (b *getHook) Get(ctx context.Context, key string, o engine.ReadOptions) (engine.Object, io.ReadCloser, error) {
	if b.before != nil {
		if err := b.before(ctx, key); err != nil {
			return engine.Object{}, nil, err
		}
	}
	return b.bucket.Get(ctx, key, o)
}

// hookGets gives the next processes a getHook.
func (w *ownerFixture) hookGets() *getHook {
	hook, configure := &getHook{bucket: w.bucket}, w.configure
	w.configure = func(s *site.Site) {
		configure(s)
		s.Bucket = func(context.Context, string) (site.Bucket, error) {
			return site.Bucket{Store: hook, Endpoint: site.Local}, nil
		}
	}
	return hook
}

func TestNumberAndIssuerExcludeEachOther(t *testing.T) {
	for name, c := range map[string]struct {
		before func(*ownerFixture)
		run    int64
		want   error
	}{
		"a first use":          {func(*ownerFixture) {}, 7, usage.Err},
		"a numbered scope":     {func(w *ownerFixture) { w.number.Run = 1; w.own(reports) }, 7, usage.Err},
		"a scope that counts":  {func(w *ownerFixture) { w.own(reports) }, 7, engine.ErrIssuerMismatch},
		"only an issuer given": {func(*ownerFixture) {}, 0, nil},
	} {
		withOwnerFixture(t, name, func(w *ownerFixture) {
			c.before(w)
			w.number.Run, w.configure = c.run, func(s *site.Site) { s.Chosen = top }
			_, err := w.take(w.find(reports), owner.Options{})
			w.is(err, c.want)
		})
	}
}

func TestUnusedIssuerIsWarnedOfOnlyForAURLScope(t *testing.T) {
	for name, c := range map[string]struct {
		scope func(*ownerFixture) string
		read  error
		want  bool
	}{
		"by its URL":            {scope: func(w *ownerFixture) string { w.own(reports); return reports }, want: true},
		"by its name":           {scope: func(w *ownerFixture) string { return w.own(reports).Scope() }},
		"a named scope's URL":   {scope: func(w *ownerFixture) string { w.exclusive(); return reports }},
		"an unreadable counter": {scope: func(w *ownerFixture) string { w.own(reports); return reports }, read: engine.ErrDenied},
	} {
		withOwnerFixture(t, name, func(w *ownerFixture) {
			given := c.scope(w)
			var log strings.Builder
			w.configure = func(s *site.Site) {
				s.Chosen = "s3://elsewhere"
				s.Options.Logger = slog.New(slog.NewTextHandler(&log, nil))
			}
			hook := w.hookGets()
			s := w.find(given)
			hook.before = func(context.Context, string) error { return c.read }
			_, err := w.take(s, owner.Options{})
			if w.is(err, c.read); strings.Contains(log.String(), "the given issuer is ignored") != c.want {
				w.Errorf("the log is %q", &log)
			}
		})
	}
}

// The token would claim the other scope, and fence out that scope's owner.
func TestTakeRefusesTheTokenOfANamesake(t *testing.T) {
	withOwnerFixture(t, "exclusive", func(w *ownerFixture) {
		w.exclusive()
		other := issuer.NewS3(w.bucket, "other")
		g := engine.New(w.bucket, &engine.Options{Root: "other"})
		_, err := issuer.InitExclusive(w.Context(), g, other, "job", issuer.ExclusiveOptions{Owns: []string{top + "logs/"}})
		w.is(err, nil)
		w.configure = issuerIs(other, nil)
		o, err := w.take(w.find(reports), owner.Options{})
		if w.is(err, engine.ErrIssuerMismatch); o.Fresh || !strings.Contains(err.Error(), "another scope of that name") {
			w.Errorf("%+v, %v", o, err)
		}
	})
}

// A tabledCounter claims to be in the table "fences".
type tabledCounter struct {
	*counter
	dynamo.Location
}

func TestOnlyAMismatchNamesTheTableOfTheToken(t *testing.T) {
	for name, c := range map[string]struct {
		noTable, ownID, passed bool
		run                    int64
		want                   error
		named                  bool
	}{
		"another counter":   {want: engine.ErrIssuerMismatch, named: true},
		"not a table":       {noTable: true, want: engine.ErrIssuerMismatch},
		"a rollback":        {ownID: true, want: engine.ErrIssuerRefuses},
		"a passed token":    {passed: true, want: engine.ErrIssuerMismatch},
		"a supplied number": {run: 7, want: engine.ErrIssuerMismatch},
	} {
		withOwnerFixture(t, name, func(w *ownerFixture) {
			w.exclusive()
			tok := w.own("job")
			if !c.ownID {
				tok = w.token(engine.IssuerID{1}, 2, top)
			}
			w.counter.instead = func() (engine.Token, error) { return tok, nil }
			if !c.noTable {
				w.configure = issuerIs(tabledCounter{w.counter, dynamo.At(&dynamo.Table{Given: "fences"})}, nil)
			}
			s := w.find("job") // it opens the issuer
			s.Number.Run = c.run
			if c.passed {
				s.Token = tok
			}
			o, err := w.take(s, owner.Options{})
			if err == nil {
				err = o.Claim(w.Context())
			}
			_, table, named := strings.Cut(err.Error(), "; the token is from ")
			if w.is(err, c.want); named != c.named || named && table != "dynamodb://fences" {
				w.Errorf("got %v", err)
			}
		})
	}
}

// A search leaves the Guard without the fence that a writer's claim starts from.
func TestFenceIsReadAheadOnlyForAWriterAfterASearch(t *testing.T) {
	for name, c := range map[string]struct {
		named  bool
		writes string
		issue  error
		waits  time.Duration
	}{
		"a writer":        {named: true, writes: reports + "out", waits: 5 * time.Second},
		"no writer":       {named: true},
		"no search":       {writes: reports + "out"},
		"a failed issuer": {named: true, writes: reports + "out", issue: io.EOF},
	} {
		withOwnerFixture(t, name, func(w *ownerFixture) {
			if c.named {
				w.exclusive()
			}
			fence := engine.ScopeFenceKey("", w.own(reports).Scope())
			if c.issue != nil {
				w.counter.instead = func() (engine.Token, error) { return engine.Token{}, c.issue }
			}
			hook := w.hookGets()
			s := w.find(reports)
			hook.before = func(ctx context.Context, key string) error {
				if key == fence { // the read hangs
					<-ctx.Done()
				}
				return ctx.Err()
			}
			w.takes(c.waits, c.waits, func() {
				if _, err := w.take(s, owner.Options{Writes: c.writes}); !errors.Is(err, c.issue) {
					w.Errorf("got %v, want %v", err, c.issue)
				}
			})
		})
	}
}

// An unpeekable counter can't tell its last number.
type unpeekable struct{ issuer.ExclusiveIssuer }

func (unpeekable) Peek(context.Context, string) (engine.IssuerID, int64, error) {
	return engine.IssuerID{}, 0, io.EOF
}

func TestDryRunReportsAnUnreadableCounter(t *testing.T) {
	withOwnerFixture(t, "exclusive", func(w *ownerFixture) {
		w.exclusive()
		w.configure = issuerIs(unpeekable{w.local}, nil)
		_, err := w.take(w.find("job"), dryRun)
		w.is(err, io.EOF)
	})
}
