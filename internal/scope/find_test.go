package scope_test

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"reflect"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/scope"
	"github.com/s3fence/s3fence/internal/scopename"
)

const day = reports + "day/"

var (
	counterID = guard.IssuerID{1}
	dryRun    = scope.UseOptions{DryRun: true}
)

// A renamed store has the URLs of another bucket.
type renamed struct {
	*watched
	bucket string
}

func (s renamed) URL(key string) string { return "s3://" + s.bucket + "/" + key }

// A planted scope is one with this name, or else named after its URL, that is in this state.
type planted struct {
	name  string
	state string // "unclaimed", "owned", "left" or "just left"
	url   string
}

// plant puts the fence of a scope into the bucket, whatever it overlaps, as a race can.
func (w *world) plant(p planted) {
	w.Helper()
	o := guard.ExclusiveOptions{Issuer: counterID, Owns: []string{p.url}}
	if p.name == "" {
		p.name = scopename.Of(p.url)
	} else if _, ofURL := scope.Bucket(p.name); !ofURL {
		o.Owns = append(o.Owns, "s3://another/"+p.name)
	}
	if p.state == "owned" || p.state == "just left" {
		o.Number = 1
	}
	apart := w.local.Store(fmt.Sprint("apart-", crc32.ChecksumIEEE([]byte(p.name))))
	g := guard.New(renamed{&watched{Store: apart}, "data"}, &guard.Options{NoWait: true})
	_, err := g.MakeExclusive(w.Context(), p.name, o)
	w.is(err, nil)
	if strings.HasSuffix(p.state, "left") {
		_, err = g.Leave(w.Context(), g.Home(), p.name, counterID)
		w.is(err, map[string]error{"just left": guard.ErrLeaseHeld}[p.state])
	}
	key := guard.ScopeFenceKey("", p.name)
	body, metadata := w.read(apart, key)
	w.store(key, body, metadata)
}

// editFence replaces a text in the fence of a scope, and keeps its checksum right.
func (w *world) editFence(name, from, to string) {
	w.Helper()
	key := guard.ScopeFenceKey("", name)
	body, metadata := w.read(w.local.Store("data"), key)
	body = strings.Replace(body, from, to, 1)
	metadata["fence-exclusive"] = fmt.Sprintf("%08x", crc32.Checksum([]byte(body), crc32.MakeTable(crc32.Castagnoli)))
	w.lose(key)
	w.store(key, body, metadata)
}

func (w *world) read(s guard.Store, key string) (string, map[string]string) {
	w.Helper()
	obj, r, err := s.Get(w.Context(), key, guard.ReadOptions{})
	w.is(err, nil)
	defer r.Close()
	body, err := io.ReadAll(r)
	w.is(err, nil)
	return string(body), obj.Metadata
}

// store creates an object around the guard.
func (w *world) store(key, body string, metadata map[string]string) {
	w.Helper()
	_, err := w.local.Store("data").Put(w.Context(), key, guard.PutRequest{Condition: guard.IfAbsent(), Body: guard.Bytes([]byte(body)), Headers: guard.Headers{Metadata: metadata}})
	w.is(err, nil)
}

// refuses checks that err is the refusal want, with these words in its detail.
func (w *world) refuses(err error, want guard.Refusal, words ...string) {
	w.Helper()
	got, ok := errors.AsType[*guard.Refusal](err)
	if !ok || got.Error() != err.Error() { // nothing may stand before its message
		w.Fatalf("got %v, want %v", err, want.Reason)
	}
	if want.Detail = got.Detail; !reflect.DeepEqual(*got, want) {
		w.Errorf("got %#v, want %#v", *got, want)
	}
	for _, word := range words {
		w.says(withWayOut(err), want.Reason, word)
	}
}

// withWayOut adds the way out of err for a job without numbers.
func withWayOut(err error) error {
	return fmt.Errorf("%w; %s", err, scope.Text(scope.WayOut(err, false)))
}

// denying returns a Guard whose requests are denied if they begin so, as in "LIST reports/".
func (w *world) denying(request string) *guard.Guard {
	return w.process(func(_ int64, verb, key string) error {
		if strings.HasPrefix(verb+" "+key, request) {
			return guard.ErrDenied
		}
		return nil
	})
}

// underRoot returns a Guard with another root. It does not wait.
func (w *world) underRoot(root string) *guard.Guard {
	return guard.New(&watched{Store: w.local.Store("data")}, &guard.Options{Root: root, NoWait: true})
}

// failingFirst returns a Guard whose first request that begins so fails with err.
func (w *world) failingFirst(request string, err error) *guard.Guard {
	var failed atomic.Bool
	return w.process(func(_ int64, verb, key string) error {
		if strings.HasPrefix(verb+" "+key, request) && !failed.Swap(true) {
			return err
		}
		return nil
	})
}

func requestsOf(g *guard.Guard) int64 { return g.Store().(*watched).requests.Load() }

func TestFolders(t *testing.T) {
	if !scope.IsURL("gs://data") || scope.IsURL("nightly/report") {
		t.Error("a URL and a name are confused")
	}
	if got, err := scope.Folders([]string{"s3://data", "s3://data/reports", day}); err != nil || !slices.Equal(got, []string{"s3://data/", reports, day}) {
		t.Errorf("%q, %v", got, err)
	}
	if got, err := scope.Folders([]string{reports, reports + "*"}); got != nil || !errors.Is(err, guard.ErrInvalid) {
		t.Errorf("%q, %v", got, err)
	}
}

// A scope that has had an owner comes before one that has not, and that before one that was left.
func TestURLFindsItsOneScope(t *testing.T) {
	const odd = reports + "it's new/"
	for name, c := range map[string]struct {
		scopes   []planted
		finds    string // "" if Find refuses too
		overlaps string
	}{
		"owned after unclaimed":       {scopes: []planted{{"a", "unclaimed", reports}, {"b", "owned", reports}}, finds: "b"},
		"owned after its own":         {scopes: []planted{{"", "unclaimed", reports}, {"b", "owned", reports}}, finds: "b"},
		"owned after a rival":         {scopes: []planted{{"a", "unclaimed", day}, {"b", "owned", reports}}, finds: "b"},
		"unclaimed after left":        {scopes: []planted{{"", "left", reports}, {"b", "unclaimed", reports}}, finds: "b"},
		"unclaimed before left":       {scopes: []planted{{"a", "unclaimed", reports}, {"b", "left", reports}}, finds: "a"},
		"none, and one left":          {scopes: []planted{{"a", "left", day}}, finds: scopename.Of(reports)},
		"two unclaimed":               {[]planted{{"a", "unclaimed", reports}, {"b", "unclaimed", reports}}, "a", reports + ", which exclusive scope b owns; it has had no owner"},
		"unclaimed, with a rival":     {[]planted{{"a", "unclaimed", reports}, {"b", "owned", day}}, "a", "which has had no owner: s3fence leave " + reports},
		"inside a scope":              {[]planted{{"a", "owned", "s3://data/"}}, "", "overlaps s3://data/, which exclusive scope a owns; to take turns with the jobs of s3://data/, name that URL"},
		"around a URL's scope":        {[]planted{{"", "owned", day}}, "", "overlaps " + day + ", which is a scope of its own; " + backfill + "; to own all of " + reports},
		"around two scopes":           {[]planted{{"a", "owned", day}, {"b", "unclaimed", odd}}, "", "overlaps " + day},
		"around an unclaimed one":     {[]planted{{"a", "unclaimed", odd}}, "", `s3fence leave --scope a 's3://data/reports/it'\''s new/'`},
		"one just left after a rival": {[]planted{{"a", "unclaimed", day}, {"b", "just left", odd}}, "", "overlaps " + day},
		"around one just left":        {[]planted{{"a", "just left", day}}, "", "was just left; wait until"},
	} {
		inWorld(t, name, func(w *world) {
			for _, p := range c.scopes {
				w.plant(p)
			}
			s, err := scope.Find(w.Context(), w.process(nil), reports)
			if c.finds == "" {
				w.is(err, guard.ErrScopeMismatch)
			} else if w.is(err, nil); s.Name != c.finds || (s.Fence == nil) != (c.finds == scopename.Of(reports)) || s.Fence != nil && s.Fence.Scope != s.Name {
				w.Errorf("found %+v, want %s", s, c.finds)
			}
			if _, err = scope.Use(w.Context(), w.process(nil), reports, dryRun); c.overlaps == "" {
				w.is(err, nil)
			} else {
				w.refuses(err, guard.Refusal{Reason: guard.ErrScopeMismatch, URL: reports}, c.overlaps)
				w.equal(strings.Contains(err.Error(), "s3fence leave"), false) // only a step gets the flags that name the store
			}
		})
	}
}

// Only a scope that has not ended yet can give way to its rival.
func TestWayPastARivalInUse(t *testing.T) {
	inWorld(t, "unclaimed", func(w *world) {
		w.plant(planted{"", "unclaimed", reports})
		w.plant(planted{"", "owned", day})
		w.wayOutIs(w.firstUse(reports, false), "leave "+reports, onlyAdvice, "leave -r "+reports, initOf[false])
	})
	inWorld(t, "left", func(w *world) {
		w.plant(planted{"", "left", reports})
		w.plant(planted{"", "owned", day})
		_, err := w.initAt(w.site(nil), reports, false)
		w.wayOutIs(err, onlyAdvice, "leave -r "+reports, initOf[false])
	})
}

func TestOwnedScopeOfAURLIsFoundWithoutAListing(t *testing.T) {
	w := newWorld(t)
	w.plant(planted{"", "owned", reports})
	g := w.process(nil)
	s, err := scope.Find(t.Context(), g, reports)
	if n := g.Store().(*watched).requests.Load(); err != nil || s.Fence == nil || n != 1 {
		t.Errorf("%+v, %v, after %d requests", s, err, n)
	}
}

func TestLeftScopeIsFoundAndRefused(t *testing.T) {
	w := newWorld(t)
	w.plant(planted{"a", "left", reports})
	w.plant(planted{"b", "left", reports})
	s, err := scope.Use(t.Context(), w.process(nil), reports, dryRun)
	if s.Name != "a" || s.Fence == nil {
		t.Fatalf("%+v, %v", s, err)
	}
	w.refuses(err, guard.Refusal{Reason: guard.ErrIssuerRefuses, URL: reports, Claim: s.Fence.Claim()}, "was left", "s3fence init --scope NAME --exclusive "+reports)
}

// The scope of a broken fence is found, so that it can be repaired. It gives no token.
func TestBrokenFenceIsFoundAndRefused(t *testing.T) {
	for _, want := range []guard.Reason{guard.ErrFenceLost, guard.ErrCorruptRecord} {
		inWorld(t, string(want), func(w *world) {
			w.plant(planted{"", "owned", reports})
			g, key := w.process(nil), guard.ScopeFenceKey("", scopename.Of(reports))
			_, err := scope.Find(w.Context(), g, reports)
			w.is(err, nil)
			_, metadata := w.read(g.Store(), key)
			if w.lose(key); want == guard.ErrCorruptRecord {
				w.store(key, "edited", metadata)
			}
			if s, err := scope.Find(w.Context(), g, reports); err != nil || s.Name != scopename.Of(reports) || s.Fence != nil {
				w.Errorf("%+v, %v", s, err)
			}
			_, err = scope.Use(w.Context(), g, reports, dryRun)
			w.is(err, want)
		})
	}
}

// Releases without URL scopes let a scope have any name. What counts is the prefix that it owns.
func TestScopeWithTheNameOfAnotherURL(t *testing.T) {
	w := newWorld(t)
	w.plant(planted{"", "owned", reports})
	w.editFence(scopename.Of(reports), reports, "s3://data/elsewhere/")
	if s, err := scope.Find(t.Context(), w.process(nil), reports); err != nil || s.Fence != nil {
		t.Errorf("%+v, %v", s, err)
	}
	w.editFence(scopename.Of(reports), "s3://data/elsewhere/", day)
	_, err := scope.Find(t.Context(), w.process(nil), reports)
	w.says(err, guard.ErrScopeMismatch, "overlaps "+day)
}

// The wait is the business of the first owner.
func TestUnclaimedScopeWithAWaitIsNotItsOwnRival(t *testing.T) {
	inWorld(t, "a minute", func(w *world) {
		w.plant(planted{"", "unclaimed", reports})
		w.editFence(scopename.Of(reports), "{", `{"quiet":"`+time.Now().Add(time.Minute).Format(time.RFC3339)+`",`)
		s, err := scope.Use(w.Context(), w.process(nil), reports, dryRun)
		w.is(err, nil)
		w.equal(s.Fence.Quiet.After(s.Fence.Date), true)
	})
}

func TestScopeOfAURLIsNotUsedUnderARoot(t *testing.T) {
	for state, want := range map[string]error{"owned": guard.ErrScopeMismatch, "left": nil} {
		inWorld(t, state, func(w *world) {
			w.plant(planted{"", state, reports})
			s, err := scope.Find(w.Context(), w.underRoot("team"), reports)
			if w.is(err, want); s.Fence != nil {
				w.Errorf("found %+v", s.Fence)
			}
			if want != nil {
				w.says(err, want, "with its fence at the top of the bucket, so its jobs leave out the root")
			}
		})
	}
}

// If only the root is wrong, nobody is told to end the scope.
func TestOverlapWithAScopeUnderAnotherRoot(t *testing.T) {
	for name, c := range map[string]struct {
		url          string
		number       int64
		left, wayOut bool
	}{
		"owned":     {url: reports, number: 1},
		"a part":    {url: day, number: 1, wayOut: true},
		"unclaimed": {url: reports, wayOut: true},
		"just left": {url: reports, number: 1, left: true, wayOut: true},
	} {
		inWorld(t, name, func(w *world) {
			g := w.underRoot("team")
			_, err := g.MakeExclusive(w.Context(), "a", guard.ExclusiveOptions{Issuer: counterID, Number: c.number, Owns: []string{c.url}})
			w.is(err, nil)
			if c.left {
				_, err = g.Leave(w.Context(), g.Home(), "a", counterID)
				w.is(err, guard.ErrLeaseHeld)
			}
			_, err = scope.Find(w.Context(), w.process(nil), reports)
			w.says(err, guard.ErrScopeMismatch, "with its fence under s3://data/team/, so its jobs give --scope a --root s3://data/team/")
			w.equal(scope.WayOut(err, false) != nil, c.wayOut)
		})
	}
}

func TestInitDoesNotAskToEndAScopeThatWasLeft(t *testing.T) {
	w := newWorld(t)
	w.plant(planted{"", "left", reports})
	w.plant(planted{"a", "owned", day})
	_, err := w.initAt(w.site(nil), reports, false)
	w.says(err, guard.ErrScopeMismatch, "overlaps "+day)
	if strings.Contains(err.Error(), "end this scope") {
		t.Error(err)
	}
}

func TestFindNotesAScopeThatWasLeft(t *testing.T) {
	for state, follows := range map[string]bool{"left": true, "unclaimed": false} {
		inWorld(t, state, func(w *world) {
			w.plant(planted{"a", state, day})
			w.plant(planted{"b", "unclaimed", reports})
			s, err := scope.Find(w.Context(), w.process(nil), reports)
			w.is(err, nil)
			w.equal(s.Follows(), follows)
		})
	}
}

func TestFindTakesNoFailureForAnAnswer(t *testing.T) {
	w := newWorld(t)
	_, err := scope.Find(t.Context(), w.process(nil), "s3://another/reports/")
	w.says(err, guard.ErrInvalid, "is not in s3://data/")
	_, err = scope.Find(t.Context(), w.denying("LIST"), reports)
	w.is(err, guard.ErrDenied)
	_, err = scope.Use(t.Context(), w.process(func(n int64, _, _ string) error { return map[int64]error{1: guard.ErrDenied}[n] }), reports, dryRun)
	w.is(err, guard.ErrDenied)
}

// A scope is named after its URL only at the top of a bucket whose name suits a scope.
func TestURLThatCannotNameAScope(t *testing.T) {
	w := newWorld(t)
	_, err := scope.Use(t.Context(), guard.New(renamed{&watched{Store: w.local.Store("data")}, "a+b"}, nil), "s3://a+b/reports", scope.UseOptions{Numbered: true})
	w.says(err, guard.ErrInvalid, "can't be named after the bucket")
	w.says(err, guard.ErrInvalid, "s3fence init --numbered --scope NAME --exclusive s3://a+b/reports/")
	underRoot := guard.New(w.denying("GET").Store(), &guard.Options{Root: "team"})
	_, err = scope.Use(t.Context(), underRoot, reports, dryRun)
	w.says(err, guard.ErrInvalid, "leave out the root")
}

func TestFirstUseReportsWhoCreatedTheScope(t *testing.T) {
	for kind, o := range map[string]scope.UseOptions{"counted": {}, "numbered": {Numbered: true}} {
		for rivalAt, created := range map[string]bool{"never": true, "HEAD reports": false} {
			inWorld(t, kind+", a rival at "+rivalAt, func(w *world) {
				rival := sync.OnceValues(func() (scope.Scope, error) { return scope.Use(w.Context(), w.process(nil), reports, o) })
				s, err := scope.Use(w.Context(), w.process(func(_ int64, verb, key string) (err error) {
					if verb+" "+key == rivalAt {
						_, err = rival()
					}
					return err
				}), reports, o)
				if err != nil || s.Created != created || s.Fence == nil || s.Fence.Issuer.Numbered() != o.Numbered || !slices.Equal(s.Fence.Owns, []string{reports}) {
					w.Errorf("%+v, %v", s, err)
				}
			})
		}
		inWorld(t, kind+", denied", func(w *world) {
			if s, err := scope.Use(w.Context(), w.denying("PUT .s3fence/scopes/"), reports, o); !errors.Is(err, guard.ErrDenied) || s.Created {
				w.Errorf("%+v, %v", s, err)
			}
		})
	}
}

// The caller gets the rival's scope, and finds out at its claim that the kind is wrong.
func TestFirstUseLosesToARivalOfTheOtherKind(t *testing.T) {
	w := newWorld(t)
	s, err := scope.Use(t.Context(), w.process(func(_ int64, verb, key string) (err error) {
		if verb+" "+key == "HEAD reports" {
			_, err = scope.Use(t.Context(), w.process(nil), reports, scope.UseOptions{})
		}
		return err
	}), reports, scope.UseOptions{Numbered: true})
	if err != nil || s.Created || s.Fence == nil || s.Fence.Issuer.Numbered() {
		t.Errorf("%+v, %v", s, err)
	}
}

func TestLastNumberIsSought(t *testing.T) {
	inWorld(t, "left, and a failure is not taken for no number", func(w *world) {
		w.plant(planted{"", "left", day})
		s, err := scope.Find(w.Context(), w.process(nil), reports)
		w.is(err, nil)
		_, err = s.CreateNumbered(w.Context(), w.failingFirst("LIST reports/", guard.ErrDenied))
		w.is(err, guard.ErrDenied)
		w.equal(len(w.keys(guard.ScopeFenceKey("", s.Name))), 0)
	})
}

// A rival makes the scope while a first use looks for traces.
func TestTracesOfARivalThatHasJustBegun(t *testing.T) {
	for state, want := range map[string]error{"owned": nil, "unclaimed": guard.ErrDenied} {
		inWorld(t, state, func(w *world) {
			var begun atomic.Bool
			s, err := scope.Use(w.Context(), w.process(func(_ int64, verb, key string) error {
				if verb == "LIST" && key == "reports/" && !begun.Swap(true) {
					w.plant(planted{"", state, reports})
					w.written("reports/out", scopename.Of(reports), 1)
				}
				if verb == "LIST" && begun.Load() {
					return want // an unclaimed scope counts only once all others were seen
				}
				return nil
			}), reports, scope.UseOptions{})
			if w.is(err, want); s.Created || (s.Fence == nil) != (want != nil) {
				w.Errorf("%+v", s)
			}
		})
	}
}

func TestFirstUseProvesOnlyAnUnprovenStore(t *testing.T) {
	proven := guard.Profile{Pass: true, LimitedWrites: true}
	for name, c := range map[string]struct {
		profile       guard.Profile
		unread, proof error
		proofs        int
		want          error
	}{
		"proven":             {profile: proven},
		"unproven":           {proofs: 1},
		"for shared scopes":  {profile: guard.Profile{Pass: true}, proof: io.EOF, proofs: 1, want: io.EOF},
		"unreadable profile": {unread: guard.ErrDenied, want: guard.ErrDenied},
	} {
		inWorld(t, name, func(w *world) {
			proofs := 0
			g := guard.New(w.local.Store("data"), &guard.Options{Profile: func(context.Context) (guard.Profile, error) { return c.profile, c.unread }})
			s, err := scope.Use(w.Context(), g, reports, scope.UseOptions{Prove: func(context.Context) error {
				proofs, c.profile = proofs+1, proven
				return c.proof
			}})
			if w.is(err, c.want); proofs != c.proofs || s.Created != (err == nil) || err != nil && w.keys("") != nil {
				w.Errorf("%+v after %d proofs; the bucket has %q", s, proofs, w.keys(""))
			}
		})
	}
}
