package owner_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"math"
	"net/http"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/issuer"
	"github.com/s3fence/s3fence/internal/owner"
	"github.com/s3fence/s3fence/internal/scope"
	"github.com/s3fence/s3fence/internal/site"
	"github.com/s3fence/s3fence/internal/testhelp/testsize"
)

var dryRun = owner.Options{Claim: engine.ClaimOptions{DryRun: true}}

var asWorker = owner.Options{AsWorker: true}

func TestTakeGetsTheNextNumber(t *testing.T) {
	for kind, home := range map[string]string{"shared": "", "exclusive": top} {
		withOwnerFixture(t, kind, func(w *ownerFixture) {
			if home != "" {
				w.exclusive()
			} else {
				w.shared()
			}
			for number := int64(1); number <= 2; number++ {
				dry, err := w.take(w.find("job"), owner.Options{Claim: dryRun.Claim, AsWorker: true})
				w.is(err, nil)
				w.bucket.reads.Store(0)
				o, err := w.take(w.find("job"), asWorker)
				w.is(err, nil)
				if want := w.token(dry.Token.Issuer(), number, home); o.Token != want || dry.Token != want || !o.Fresh || dry.Fresh || o.Counter != w.counter {
					w.Fatalf("%+v after the dry run %+v, want %v", o, dry, want)
				}
				if reads := w.bucket.reads.Load(); number == 2 && reads != 1 {
					w.Errorf("the fence was read %d times", reads)
				}
				w.is(o.Claim(w.Context()), nil)
				w.is(o.Close(w.Context()), nil)
			}
		})
	}
	withOwnerFixture(t, "an issuer that can't check a claim", func(w *ownerFixture) {
		w.exclusive()
		w.configure = issuerIs(struct{ issuer.ExclusiveIssuer }{w.local}, nil)
		if first, second := w.own("job"), w.own("job"); second != w.token(first.Issuer(), 2, top) {
			w.Errorf("%v after %v", second, first)
		}
	})
	withOwnerFixture(t, "without a Guard", func(w *ownerFixture) {
		o, err := w.find("job").Take(w.Context(), nil, asWorker)
		if err != nil || o.Token.Number() != 1 || o.Context().Err() != nil {
			w.Errorf("%+v, %v", o, err)
		}
	})
}

// A token that is not above the fence's number, of the same counter and home, is never used.
func TestTakeRefusesAWrongToken(t *testing.T) {
	withOwnerFixture(t, "exclusive", func(w *ownerFixture) {
		w.exclusive()
		id := w.own("job").Issuer()
		for _, c := range []struct {
			tok       engine.Token
			err, want error
		}{
			{tok: w.token(id, 1, top), want: engine.ErrIssuerRefuses},
			{tok: w.token(id, 2, ""), want: engine.ErrIssuerRefuses},
			{tok: w.token(engine.IssuerID{1}, 2, top), want: engine.ErrIssuerMismatch},
			{err: io.EOF, want: io.EOF},
		} {
			w.counter.asked, w.counter.instead = 0, func() (engine.Token, error) { return c.tok, c.err }
			if o, err := w.take(w.find("job"), owner.Options{}); !errors.Is(err, c.want) || !o.Token.IsZero() || o.Fresh || w.counter.asked != 1 {
				w.Errorf("%+v: %+v, %v, after asking %d times", c, o, err, w.counter.asked)
			}
		}
	})
	withOwnerFixture(t, "shared", func(w *ownerFixture) {
		w.shared()
		w.counter.instead = func() (engine.Token, error) { return w.token(engine.IssuerID{1}, 2, ""), nil }
		_, err := w.take(w.find("job"), asWorker)
		w.is(err, engine.ErrIssuerMismatch)
	})
}

func TestTakeUsesNoNumberInVain(t *testing.T) {
	for name, c := range map[string]struct {
		before func(*ownerFixture) error
		want   error
	}{
		"a lost fence": {func(w *ownerFixture) error { return w.bucket.Delete(w.Context(), engine.ScopeFenceKey("", "job")) }, engine.ErrFenceLost},
		"a left scope": {func(w *ownerFixture) error {
			_, err := engine.New(w.bucket, nil).Leave(w.Context(), top, "job", w.own("job").Issuer())
			return err
		}, engine.ErrIssuerRefuses},
		"a held lease": {func(w *ownerFixture) error {
			_, err := w.take(w.find("job"), owner.Options{Lease: &owner.Lease{}})
			return err
		}, engine.ErrLeaseHeld},
	} {
		withOwnerFixture(t, name, func(w *ownerFixture) {
			w.exclusive()
			w.is(c.before(w), nil)
			w.counter.asked = 0
			if _, err := w.take(w.find("job"), owner.Options{}); !errors.Is(err, c.want) || w.counter.asked != 0 {
				w.Errorf("%v, after asking %d times", err, w.counter.asked)
			}
		})
	}
}

// A worn counter stands at the last number.
type worn struct{ issuer.ExclusiveIssuer }

func (worn) Peek(context.Context, string) (engine.IssuerID, int64, error) {
	return engine.IssuerID{1}, math.MaxInt64, nil
}

// Only the embedded issuer makes a counter by itself.
func TestDryRunFailsWhereTheRunWould(t *testing.T) {
	withOwnerFixture(t, "shared", func(w *ownerFixture) {
		for _, c := range []struct {
			configure func(*site.Site)
			want      error
		}{
			{func(s *site.Site) { s.Embedded = false }, engine.ErrIssuerRefuses},
			{func(s *site.Site) { s.Counters = top }, engine.ErrIssuerRefuses},
		} {
			w.configure = c.configure
			_, err := w.take(w.find("job"), owner.Options{Claim: dryRun.Claim, AsWorker: true})
			w.is(err, c.want)
		}
	})
	withOwnerFixture(t, "exclusive", func(w *ownerFixture) {
		w.exclusive()
		w.configure = issuerIs(worn{w.local}, nil)
		_, err := w.take(w.find("job"), dryRun)
		if w.is(err, engine.ErrInvalid); !strings.Contains(err.Error(), "a token's number") {
			w.Errorf("the error does not blame the counter's number: %v", err)
		}
	})
}

func TestNoOwnerInASharedScope(t *testing.T) {
	for name, opts := range map[string]owner.Options{"a token": {}, "a lease": {Lease: &owner.Lease{}}} {
		for _, given := range []string{"job", reports} {
			withOwnerFixture(t, name+" "+given, func(w *ownerFixture) {
				w.shared()
				_, err := w.take(w.find(given), opts)
				w.is(err, engine.ErrForWorkers)
				if _, last, err := w.local.Peek(w.Context(), "job"); last != 0 || err != nil {
					w.Errorf("the counter is at %d: %v", last, err)
				}
			})
		}
	}
}

// A bare store responds to every request with its status.
type bare int

func (status bare) Do(*http.Request) (*http.Response, error) {
	return &http.Response{StatusCode: int(status), Header: http.Header{}, Body: http.NoBody}, nil
}

func TestUnusableIssuerHasTheRightCure(t *testing.T) {
	unproven := func(store bare) func(*site.Site) {
		return func(s *site.Site) {
			s.Counters = "s3://remote"
			s.Bucket = func(_ context.Context, name string) (site.Bucket, error) {
				return site.Remote(s3.New(s3.Options{Region: "us-east-1", BaseEndpoint: new("http://127.0.0.1"), HTTPClient: store}), name, nil)
			}
		}
	}
	withOwnerFixture(t, "exclusive", func(w *ownerFixture) {
		w.exclusive()
		g := engine.New(w.bucket, nil)
		for cure, configure := range map[engine.CureKind]func(*site.Site){
			engine.CureProve:      unproven(http.StatusNotFound),
			engine.CureOtherStore: issuerIs(nil, &engine.Refusal{Reason: engine.ErrStoreUnsafe, Cures: []engine.Cure{{Kind: engine.CureOtherStore}}}),
		} {
			w.configure = configure
			_, err := (&owner.Scope{Name: "job", Site: w.site().At(top)}).Take(w.Context(), g, owner.Options{})
			w.is(err, engine.ErrStoreUnsafe)
			if r, _ := errors.AsType[*engine.Refusal](err); !slices.ContainsFunc(r.Cures, func(c engine.Cure) bool { return c.Kind == cure }) {
				w.Errorf("%v has the cures %v, want %s", err, r.Cures, cure)
			}
		}
	})
}

func TestWriteOutsideTheScopeDeposesNobody(t *testing.T) {
	withOwnerFixture(t, "exclusive", func(w *ownerFixture) {
		w.exclusive()
		for _, url := range []string{top + "rep", top + "reports.csv", top + "other/"} {
			_, err := w.take(w.find("job"), owner.Options{Writes: url})
			r, _ := errors.AsType[*engine.Refusal](err)
			want := &engine.Refusal{
				Reason: engine.ErrScopeMismatch, URL: url, Detail: "exclusive scope job owns only " + reports,
				Cures: engine.OutsideCures(),
			}
			if !errors.As(err, new(owner.OutsideError)) || !reflect.DeepEqual(r, want) || w.counter.asked != 0 {
				w.Errorf("%#v, after asking %d times", r, w.counter.asked)
			}
		}
		for _, url := range []string{reports + "out", reports, top + "reports", top} {
			if o, err := w.take(w.find("job"), owner.Options{Writes: url}); err != nil || !o.Fresh {
				w.Errorf("%s: %+v, %v", url, o, err)
			}
		}
	})
}

// A store that reads keys as paths would take the URL for one outside the scope.
func TestURLThatLeadsOutOfTheScopeIsNotOwned(t *testing.T) {
	readsPaths := engine.Profile{Pass: true, KeysArePaths: true}
	withOwnerFixture(t, "exclusive", func(w *ownerFixture) {
		w.exclusive()
		for name, c := range map[string]struct {
			scope, url string
			profile    engine.Profile
			want       error
		}{
			"the store reads paths":            {"job", reports + "../out", readsPaths, engine.ErrInvalid},
			"the path stays inside":            {"job", reports + "out", readsPaths, nil},
			"the store reads keys as they are": {"job", reports + "../out", engine.Profile{Pass: true}, nil},
			"the write reports a failed proof": {"job", reports + "../out", engine.Profile{}, nil},
			"a first use deposes nobody":       {top + "new/", top + "new/../out", readsPaths, nil},
		} {
			g := engine.New(w.bucket, &engine.Options{Profile: func(context.Context) (engine.Profile, error) { return c.profile, nil }})
			if err := w.find(c.scope).Owned(w.Context(), g, c.url); !errors.Is(err, c.want) {
				w.Errorf("%s: got %v, want %v", name, err, c.want)
			}
		}
	})
}

func TestWrongLeaseTTLCreatesNothing(t *testing.T) {
	for ttl, want := range map[time.Duration]error{0: nil, time.Second - 1: engine.ErrInvalid, time.Second: nil, 24 * time.Hour: nil, 24*time.Hour + 1: engine.ErrInvalid} {
		withOwnerFixture(t, ttl.String(), func(w *ownerFixture) {
			s := w.find(reports)
			o := new(owner.Owner)
			opts, err := s.Plan(w.Context(), owner.Hold{TTL: ttl})
			if err == nil {
				o, err = w.take(s, opts)
			}
			if w.is(err, want); w.isEmpty() != (err != nil) {
				w.Fatalf("the bucket is empty: %v", w.isEmpty())
			}
			if held, _ := s.Holder(w.Context()); held.Token != o.Token || o.Fresh != (err == nil) {
				w.Errorf("%+v, and the lease is %+v", o, held)
			}
		})
	}
}

func TestOnlyAFreshTokenMakesTheScopeOfAURL(t *testing.T) {
	withOwnerFixture(t, "URL", func(w *ownerFixture) {
		tok, joined := w.token(engine.IssuerID{1}, 1, top), w.find(reports)
		joined.Token = tok
		if o, err := w.take(joined, owner.Options{}); err != nil || o.Token != tok || o.Fresh {
			w.Errorf("%+v, %v", o, err)
		}
		_, err := w.take(w.find(reports), owner.Options{Resume: tok})
		w.is(err, engine.ErrFenceLost)
		_, err = w.take(w.find(top), owner.Options{})
		if w.is(err, engine.ErrInvalid); !w.isEmpty() {
			w.Error("something was created")
		}
	})
}

func TestWatchEndsTheContextOfADeposedOwner(t *testing.T) {
	for name, c := range map[string]struct {
		opts      owner.Options
		err, want error
	}{
		"watching":     {opts: owner.Options{Watch: time.Second}, want: engine.ErrStale},
		"not watching": {},
		"no token":     {opts: owner.Options{Watch: time.Second, Lease: &owner.Lease{TTL: -1}}, err: engine.ErrInvalid},
		"a lease, which looks once per heartbeat": {opts: owner.Options{Watch: time.Second, Lease: &owner.Lease{TTL: time.Hour}}},
	} {
		withOwnerFixture(t, name, func(w *ownerFixture) {
			w.exclusive()
			o, err := w.take(w.find("job"), c.opts)
			w.is(err, c.err)
			synctest.Wait()
			fence, err := o.Guard.ExclusiveScope(w.Context(), top, "job")
			w.is(err, nil)
			_, err = engine.New(w.bucket, nil).Claim(w.Context(), w.token(fence.Issuer, 9, top), nil) // whoever has the lease
			w.is(err, nil)
			time.Sleep(10 * time.Second)
			w.is(context.Cause(o.Context()), c.want)
		})
	}
}

// The refusal of a late number names what the program wanted to write, if that is known.
func TestTakeClaimsANumber(t *testing.T) {
	withOwnerFixture(t, "URL", func(w *ownerFixture) {
		w.number = engine.Number{Run: 7}
		o, err := w.take(w.find(reports), owner.Options{})
		if err != nil || o.Token.Label() != w.number.String() || o.Claimed.Outcome != engine.Claimed || !o.Fresh {
			w.Fatalf("%+v, %v", o, err)
		}
		for _, c := range []struct {
			name, writes string
			run          int64
			want         engine.Reason
			url          string
		}{
			{reports, "", 6, engine.ErrStale, reports},
			{reports, reports + "out", 7, engine.ErrReplayed, reports + "out"},
			{reports, "", 0, engine.ErrMissingToken, reports},
			{o.Token.Scope(), "", 6, engine.ErrStale, o.Claimed.URL},
		} {
			w.number.Run = c.run
			_, err := w.take(w.find(c.name), owner.Options{Writes: c.writes})
			if r, _ := errors.AsType[*engine.Refusal](err); r == nil || r.Reason != c.want || r.URL != c.url {
				w.Errorf("%+v: %v", c, err)
			}
		}
	})
	withOwnerFixture(t, "only a missing scope is told to be made", func(w *ownerFixture) {
		g := engine.New(w.bucket, nil)
		_, err := issuer.InitExclusive(w.Context(), g, w.local, "counted", issuer.ExclusiveOptions{Owns: []string{top + "counted/"}})
		w.is(err, nil)
		w.own("counted")
		_, err = g.MakeNumbered(w.Context(), "left", reports)
		w.is(err, nil)
		_, err = g.Leave(w.Context(), top, "left", engine.NumberedIssuer())
		w.is(err, nil)
		w.number = engine.Number{Run: 7}
		for name, want := range map[string]error{"missing": engine.ErrIssuerRefuses, "left": engine.ErrIssuerRefuses, "counted": engine.ErrIssuerMismatch} {
			url := reports + "out"
			if name == "counted" {
				url = top + "counted/out"
			}
			_, err := w.take(w.find(name), owner.Options{Writes: url})
			if w.is(err, want); strings.Contains(fmt.Sprint(err, scope.Cures(err, true)), "to create the scope") != (name == "missing") {
				w.Errorf("%s: %v", name, err)
			}
			if strings.Contains(err.Error(), url) {
				w.Errorf("%s: the object is not at fault: %v", name, err)
			}
		}
	})
}

func TestResumeTakesOnlyTheFencesOwnToken(t *testing.T) {
	withOwnerFixture(t, "exclusive", func(w *ownerFixture) {
		w.exclusive()
		resume := func(tok engine.Token, lease *owner.Lease, kind string, want error) {
			w.Helper()
			o, err := w.take(w.find("job"), owner.Options{Resume: tok, Lease: lease})
			if fmt.Sprintf("%T", err) != kind || want != nil && !errors.Is(err, want) || o.Token != tok || o.Fresh {
				w.Fatalf("%+v, %T: %v; want %s: %v", o, err, err, kind, want)
			}
			if held, _ := w.local.Lease(w.Context(), "job"); err == nil && held.Free() != (lease == nil) {
				w.Errorf("the lease is %+v", held)
			}
		}
		const resumed, foreign, fencedOut = "<nil>", "owner.ResumeError", "owner.FencedOutError"
		lease := &owner.Lease{}
		resume(w.token(engine.IssuerID{1}, 1, top), nil, foreign, nil) // nobody has claimed the scope
		former, tok := w.own("job"), w.own("job")
		resume(w.token(tok.Issuer(), 2, ""), nil, foreign, nil)
		resume(w.token(tok.Issuer(), 3, top), nil, foreign, nil)
		resume(w.token(engine.IssuerID{1}, 2, top), nil, foreign, nil)
		resume(former, nil, fencedOut, engine.ErrStale)
		resume(former, lease, fencedOut, engine.ErrLeaseLost)
		resume(tok, nil, resumed, nil)
		resume(tok, lease, resumed, nil)
		_, err := w.take(w.find("job"), owner.Options{Lease: &owner.Lease{TakeOver: tok}}) // it has yet to claim
		w.is(err, nil)
		resume(tok, lease, fencedOut, engine.ErrLeaseLost)
	})
	withOwnerFixture(t, "an issuer that is away deposes nobody", func(w *ownerFixture) {
		w.exclusive()
		tok := w.own("job")
		w.configure = issuerIs(nil, io.EOF)
		_, err := w.take(&owner.Scope{Name: "job", Site: w.site().At(top)}, owner.Options{Resume: tok, Lease: &owner.Lease{}})
		if w.is(err, io.EOF); errors.As(err, new(owner.FencedOutError)) {
			w.Errorf("%#v", err)
		}
	})
}

func TestResumeSaysWhatHasEndedTheOwner(t *testing.T) {
	withOwnerFixture(t, "exclusive", func(w *ownerFixture) {
		w.exclusive()
		former := w.own("job")
		says := func(words string) {
			w.Helper()
			_, err := w.take(w.find("job"), owner.Options{Resume: former})
			if w.is(err, engine.ErrStale); !strings.Contains(err.Error(), words) {
				w.Errorf("%q lacks %q", err, words)
			}
		}
		w.own("job")
		says("a newer owner has claimed the scope")
		_, err := engine.New(w.bucket, nil).Leave(w.Context(), top, "job", former.Issuer())
		w.is(err, nil)
		says("the scope was left")
	})
}

func TestDryRunOfAFirstUseNeedsNoCounter(t *testing.T) {
	withOwnerFixture(t, "URL", func(w *ownerFixture) {
		s, err := owner.Find(w.Context(), w.site(), owner.Query{Name: reports, Writes: true, DryRun: true})
		w.is(err, nil)
		o, err := w.take(s, dryRun)
		if w.is(err, nil); o.Token.Number() != 1 || o.Fresh || !w.isEmpty() {
			w.Errorf("%+v; the bucket is empty: %v", o, w.isEmpty())
		}
	})
}

// An interrupted is a bucket that is away for two minutes, from one of its requests on.
type interrupted struct {
	*bucket
	*site.RetryBudget

	mu     sync.Mutex
	before int // requests that are left until then
	until  time.Time
}

func (s *interrupted) away() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.before == 0 {
		s.until = time.Now().Add(2 * time.Minute)
	}
	s.before--
	return time.Now().Before(s.until)
}

func (s *interrupted) wasAway() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.before < 0
}

func (s *interrupted) Head(ctx context.Context, key string, o engine.HeadOptions) (engine.Object, error) {
	if s.away() {
		return engine.Object{}, engine.ErrNotSent
	}
	return s.bucket.Head(ctx, key, o)
}

func (s *interrupted) Get(ctx context.Context, key string, o engine.ReadOptions) (engine.Object, io.ReadCloser, error) {
	if s.away() {
		return engine.Object{}, nil, engine.ErrNotSent
	}
	return s.bucket.Get(ctx, key, o)
}

func (s *interrupted) Put(ctx context.Context, key string, r engine.PutRequest) (engine.PutResult, error) {
	if s.away() {
		return engine.PutResult{}, engine.ErrNotSent
	}
	return s.bucket.Put(ctx, key, r)
}

func (s *interrupted) List(ctx context.Context, o engine.ListOptions) iter.Seq2[engine.Listed, error] {
	if s.away() {
		return func(yield func(engine.Listed, error) bool) { yield(engine.Listed{}, engine.ErrNotSent) }
	}
	return s.bucket.List(ctx, o)
}

// An owner with a retry budget gets through an outage that begins at any of its requests, and its successor need not wait.
func TestOutageAtEveryRequest(t *testing.T) {
	for _, kind := range []string{"first use", "second night", "numbered"} {
		for at, met := 0, true; met; at += testsize.OrQuick(1, 7) {
			met = false
			withOwnerFixture(t, fmt.Sprint(kind, "/", at), func(w *ownerFixture) {
				switch kind {
				case "second night":
					w.own(reports)
				case "numbered":
					w.number.Run = 1
				}
				retrying := w.site()
				retrying.RetryBudget = site.NewRetryBudget(retrying.Options.Logger)
				retrying.RetryBudget.PerOutage(10 * time.Minute)
				store := &interrupted{bucket: w.bucket, RetryBudget: retrying.RetryBudget, before: at}
				defer func() { met = store.wasAway() }()
				retrying.Bucket = func(context.Context, string) (site.Bucket, error) {
					return site.Bucket{Store: store, Endpoint: site.Local}, nil
				}
				s, err := owner.Find(w.Context(), retrying, owner.Query{Name: reports, Number: w.number, Writes: true})
				w.is(err, nil)
				opts, err := s.Plan(w.Context(), owner.Hold{TTL: time.Hour})
				w.is(err, nil)
				o, err := w.take(s, opts)
				w.is(err, nil)
				w.is(o.Claim(w.Context()), nil)
				_, err = o.Guard.Put(w.Context(), o.Token, "reports/a", engine.Bytes(nil), nil)
				w.is(err, nil)
				w.is(o.Close(w.Context()), nil)
				w.number.Run *= 2
				w.own(reports)          // it would refuse to wait
				time.Sleep(time.Minute) // the Guard's own attempts end
			})
		}
	}
}
