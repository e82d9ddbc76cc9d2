package scope_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/s3fence/s3fence/internal/base/scopename"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/scope"
	"github.com/s3fence/s3fence/internal/storetest/storeprofile"
	"github.com/s3fence/s3fence/internal/testhelp/testsize"
)

// The object that one scope after another writes, and the URLs whose scopes own it.
const (
	heirloom    = "up/day/a.csv"
	itsURL      = "s3://data/" + heirloom + "/"
	itsFolder   = "s3://data/up/day/"
	folderAbove = "s3://data/up/"
)

// A scopeKind is unconverted if it has no url, and is named after its url unless it is named.
type scopeKind struct {
	what                    string
	url                     string
	named, numbered, shared bool
}

func scopeKinds() (kinds []scopeKind) {
	for _, k := range []scopeKind{
		{what: "unconverted", named: true},
		{what: "named", named: true, url: itsFolder},
		{what: "file", url: itsURL},
		{what: "folder", url: itsFolder},
		{what: "parent", url: folderAbove},
	} {
		kinds = append(kinds, k, scopeKind{what: "numbered " + k.what, url: k.url, named: k.named, numbered: true})
	}
	return append(kinds, scopeKind{what: "shared", url: itsFolder, named: true, shared: true})
}

// newKinds returns the kinds that init can create.
func newKinds() []scopeKind {
	return slices.DeleteFunc(scopeKinds(), func(k scopeKind) bool { return k.url == "" })
}

// makeKind makes a scope as init does, and returns its name.
func (w *scopeFixture) makeKind(k scopeKind, name string) string {
	w.Helper()
	setup := scope.Setup{Name: k.url, Numbered: k.numbered, Workers: k.shared}
	if k.named {
		setup.Name = name
		setup.Owns = []string{k.url}
	}
	made, err := w.initWith(w.site(nil), setup)
	w.is(err, nil)
	return made.Name
}

// writeHeirloom writes as the build run of a numbered scope, or with a counter's next token.
func (w *scopeFixture) writeHeirloom(k scopeKind, name string, run int64) (tok engine.Token, err error) {
	ctx := w.Context()
	g := w.process(nil)
	defer g.Release(ctx)
	switch {
	case k.numbered:
		tok, _, err = g.ClaimNumber(ctx, name, engine.Number{Run: run}, nil)
	case k.named:
		tok, err = g.Issue(ctx, w.local, name)
	default:
		tok, err = g.Issue(ctx, scope.Counter(g.Store()), name)
	}
	if err == nil {
		_, err = g.Put(ctx, tok, heirloom, engine.Bytes([]byte(tok.String())), nil)
	}
	return tok, err
}

// Build 50 writes an object, and its scope is left. Then builds 3 and 51 come in a new scope.
func TestEveryKindOfScopeAfterEveryOther(t *testing.T) {
	for _, ended := range scopeKinds() {
		for _, next := range testsize.OrQuick(newKinds(), newKinds()[:1]) {
			name := fmt.Sprintf("%s, then %s", ended.what, next.what)
			withScopeFixture(t, name, func(w *scopeFixture) { w.succession(ended, next) })
			if ended.numbered && next.numbered && !ended.named { // without its list, a named scope leaves no orphans
				withScopeFixture(t, name+", without the list of owners", func(w *scopeFixture) { w.succession(ended, next, ".s3fence/claims/") })
			}
		}
	}
}

// writeFirst makes the scope "old", in which build 50 or the first token writes.
func (w *scopeFixture) writeFirst(k scopeKind) engine.Token {
	if k.url != "" {
		tok, err := w.writeHeirloom(k, w.makeKind(k, "old"), 50)
		w.is(err, nil)
		return tok
	}
	f := &fixture{T: w.TB.(*testing.T), Admin: scope.Admin{Issuer: w.local}, local: w.local}
	if !k.numbered {
		return f.writeOld("old", heirloom)
	}
	tok, err := engine.Number{Run: 50}.Token("old", "")
	w.is(err, nil)
	f.fenceOld(tok)
	f.storeOld(tok, heirloom)
	return tok
}

func (w *scopeFixture) succession(ended, next scopeKind, lost ...string) {
	ctx := w.Context()
	old := w.writeFirst(ended)
	_, err := w.process(nil).Leave(ctx, old.Home(), old.Scope(), old.Issuer())
	w.is(err, nil)
	w.lose(lost...)

	if !next.named { // a first use may refuse, and leave it to init
		_, err := scope.Use(ctx, w.process(nil), next.url, scope.UseOptions{Numbered: next.numbered, Number: engine.Number{Run: 3}, File: next.url == itsURL})
		if engine.ReasonOf(err) == "" {
			w.is(err, nil)
		}
	}
	name := w.makeKind(next, "new")

	var older error
	if ended.numbered && next.numbered {
		older = engine.ErrStale
	}
	_, err = w.writeHeirloom(next, name, 3)
	w.is(err, older)
	_, err = w.writeHeirloom(next, name, 51)
	w.is(err, nil)
	stale := engine.New(w.process(nil).Store(), &engine.Options{Issuer: func(context.Context, string) (engine.Issuer, error) { return w.local, nil }})
	_, err = stale.Put(ctx, old, heirloom, engine.Bytes(nil), &engine.PutOptions{Sequence: 2})
	if engine.ReasonOf(err) == "" {
		w.Errorf("the ended scope's token is not refused: %v", err)
	}
}

func TestFenceOfAFileIsNotRebuiltBelowTheFile(t *testing.T) {
	withScopeFixture(t, "a damaged fence", func(w *scopeFixture) {
		file := scopeKind{url: itsURL, numbered: true}
		name := w.makeKind(file, "")
		_, err := w.writeHeirloom(file, name, 50)
		w.is(err, nil)
		w.lose(".s3fence/")
		w.damaged(name)
		_, err = w.initWith(w.site(nil), scope.Setup{Name: itsURL, Numbered: true, Number: engine.Number{Run: 3}})
		w.says(err, engine.ErrFenceLost, "the highest is 50")
	})
}

// Build 50 has written in a scope with a name, whose fence is not at the top of the bucket.
func TestRecordsWithoutAFenceKeepOlderBuildsOut(t *testing.T) {
	record := func(w *scopeFixture, state engine.State) {
		tok, err := engine.Number{Run: 50}.Token("old", "")
		w.is(err, nil)
		r := engine.Record{Issuer: tok.Issuer(), Scope: tok.Scope(), Number: tok.Number(), Sequence: 1, WriteID: engine.WriteID{1}, State: state}
		w.store(heirloom, "", map[string]string{engine.RecordKey: r.String()})
	}
	for name, write := range map[string]func(*scopeFixture){
		"an object":   func(w *scopeFixture) { record(w, engine.Live) },
		"a tombstone": func(w *scopeFixture) { record(w, engine.Deleted) },
		"an object, once the list of owners is deleted too": func(w *scopeFixture) {
			named := scopeKind{url: itsFolder, named: true, numbered: true}
			_, err := w.writeHeirloom(named, w.makeKind(named, "old"), 50)
			w.is(err, nil)
			w.lose(".s3fence/scopes/")
			_, err = w.initAt(w.site(nil), itsFolder, true)
			w.is(err, engine.ErrFenceLost)
			w.lose(".s3fence/claims/")
		},
	} {
		withScopeFixture(t, name, func(w *scopeFixture) {
			write(w)
			w.mustInit(itsFolder, true)
			w.is(w.owning(itsFolder, 3), engine.ErrStale)
			w.is(w.owning(itsFolder, 51), nil)
		})
	}
}

const days = "s3://data/days/"

func TestOwnedAgain(t *testing.T) {
	withScopeFixture(t, "each generation, of either kind", func(w *scopeFixture) {
		var old []engine.Token
		for i, run := range []int64{5, 0, 6, 7, 0} {
			made := w.mustInit(days, run > 0)
			w.equal(made.Name, scopename.Nth(days, i+1))
			w.equal(w.mustInit(days, run > 0).Created, false)
			if i > 0 && run > 0 {
				w.is(w.owning(days, 4), engine.ErrStale)
			}
			_, tok, err := w.own(w.process(nil), days, run)
			w.is(err, nil)
			for _, tok := range old {
				_, err := w.process(nil).Put(w.Context(), tok, "days/late", engine.Bytes(nil), nil)
				w.is(err, engine.ErrStale)
			}
			old = append(old, tok)
			w.is(w.owning(days+"child/", run), engine.ErrScopeMismatch)
			w.mustLeaveAll(days, 1)
			w.is(w.owning(days, run), engine.ErrIssuerRefuses)
		}
	})
	for _, gone := range []string{".s3fence/claims/", "days/"} {
		withScopeFixture(t, "the last number, without "+gone, func(w *scopeFixture) {
			w.mustOwn(days, 9)
			w.mustLeaveAll(days, 1)
			w.lose(gone)
			w.mustInit(days, true)
			w.is(w.owning(days, 8), engine.ErrStale)
			w.mustOwn(days, 10)
		})
	}
	for _, urls := range [][2]string{{days, days + "child/"}, {days + "child/", days}} {
		withScopeFixture(t, "the last number, at the first use of "+urls[1], func(w *scopeFixture) {
			w.mustOwn(urls[0], 9)
			w.mustLeaveAll(urls[0], 1)
			w.lose("days/")
			w.is(w.owning(urls[1], 8), engine.ErrStale)
			w.mustOwn(urls[1], 10)
		})
	}
	for _, gone := range [][]string{{".s3fence/"}, {".s3fence/scopes/", "days/"}, {".s3fence/scopes/s3fence/gen/", ".s3fence/claims/", "days/"}} {
		withScopeFixture(t, fmt.Sprint("a later generation is lost with ", gone), func(w *scopeFixture) {
			w.mustOwn(days, 0)
			w.mustLeaveAll(days, 1)
			w.mustInit(days, false)
			w.mustOwn(days, 0)
			w.lose(gone...)
			s, _, err := w.own(w.process(nil), days, 0)
			w.is(err, engine.ErrFenceLost)
			w.equal(s.Name, scopename.Nth(days, 2))
			_, err = w.initAt(w.site(nil), days, false)
			w.is(err, engine.ErrFenceLost)
		})
	}
	withScopeFixture(t, "a damaged fence hides no later generation", func(w *scopeFixture) {
		w.mustOwn(days, 0)
		w.mustLeaveAll(days, 1)
		second := w.mustInit(days, false).Name
		w.mustOwn(days, 0)
		damage := func(name string) {
			key := engine.ScopeFenceKey("", name)
			w.lose(key)
			headers := engine.Headers{Metadata: map[string]string{"fence-exclusive": "0"}}
			_, err := front.Unseal(w.local.Store("data")).Put(w.Context(), key, engine.PutRequest{Condition: engine.IfAbsent(), Body: engine.Bytes(nil), Headers: headers})
			w.is(err, nil)
		}
		damage(scopename.Of(days))
		w.mustOwn(days, 0)
		damage(second)
		w.lose(engine.ScopeFenceKey("", scopename.Of(days)))
		s, _, err := w.own(w.process(nil), days, 0)
		w.is(err, engine.ErrCorruptRecord)
		w.equal(s.Name, second)
	})
}

// A numbered init is paused before each of its requests, while a competitor does all of its work.
func TestInitRaces(t *testing.T) {
	others := map[string]func(w *scopeFixture){
		"numbered": func(w *scopeFixture) { _, _ = w.initAt(w.site(nil), days, true); _ = w.owning(days, 20) },
		"counted":  func(w *scopeFixture) { _, _ = w.initAt(w.site(nil), days, false); _ = w.owning(days, 0) },
		"child":    func(w *scopeFixture) { _ = w.owning(days+"new/", 0) },
		"leave":    func(w *scopeFixture) { _, _ = w.leaveAll(days, nil) },
	}
	for name, other := range others {
		for pause, reached := int64(1), true; reached; pause += testsize.OrQuick(testsize.Pick[int64](3, 1), 17) {
			withScopeFixture(t, fmt.Sprint(name, pause), func(w *scopeFixture) {
				w.mustOwn(days, 9)
				w.mustLeaveAll(days, 1)
				reached = false
				_, _ = w.initAt(w.site(func(n int64, _, _ string) error {
					if n == pause {
						reached = true
						other(w)
					}
					return nil
				}), days, true)
				w.equal(w.owning(days, 8) != nil, true)
				owners := 0
				for _, err := range []error{w.owning(days, 30), w.owning(days, 0), w.owning(days+"new/", 0)} {
					if err == nil {
						owners++
					} else if !errors.As(err, new(*engine.Refusal)) {
						w.Fatal(err)
					}
				}
				w.equal(owners <= 1, true)
			})
		}
	}
}

// A scope that was told to begin below its predecessor is rebuilt above its own numbers.
func TestRebuildKeepsALowerStart(t *testing.T) {
	withScopeFixture(t, "", func(w *scopeFixture) {
		asked := 0
		initAt := func(run int64) error {
			return scope.Init(w.Context(), w.site(nil), scope.Setup{
				Name: days, Numbered: true, Number: engine.Number{Run: run}, Made: func(scope.Made) {},
				RunStoreTest: func(context.Context, storeprofile.Store, string, bool) (bool, error) { return true, nil },
				ConfirmLower: func(context.Context, *engine.Trace) error { asked++; return nil },
			})
		}
		w.mustOwn(days, 9000)
		w.mustLeaveAll(days, 1)
		w.is(initAt(1), nil)
		w.mustOwn(days, 5)
		w.lose(engine.ScopeFenceKey("", scopename.Nth(days, 2)))
		w.says(initAt(0), engine.ErrFenceLost, "the highest is 5,")
		w.is(initAt(6), nil)
		w.equal(asked, 1)
	})
}

func TestCreationRepeatsNoSearch(t *testing.T) {
	withScopeFixture(t, "one overlap check before the fence, and one after", func(w *scopeFixture) {
		found, err := scope.Find(w.Context(), w.process(nil), reports)
		w.is(err, nil)
		var steps []string
		g := w.process(func(_ int64, verb, key string) error {
			if verb == "PUT" || key == ".s3fence/scopes/" {
				steps = append(steps, verb+" "+strings.Split(key, "/")[1])
			}
			return nil
		})
		s, err := scope.Use(w.Context(), g, reports, scope.UseOptions{Found: &found})
		w.is(err, nil)
		if got := strings.Join(steps, ", "); got != "PUT counters, LIST scopes, PUT scopes, LIST scopes" || !s.Created {
			w.Errorf("%s; created: %v", got, s.Created)
		}
	})
}

func TestInterruptedCreationIsFinished(t *testing.T) {
	for name, tt := range map[string]struct{ url, denied string }{
		"at the counter":                 {reports, "counters"},
		"at the fence":                   {reports, "scopes"},
		"at the fence, with a backslash": {`s3://data/a\b/`, "scopes"},
	} {
		withScopeFixture(t, name, func(w *scopeFixture) {
			g := w.process(func(_ int64, verb, key string) error {
				if verb == "PUT" && strings.HasPrefix(key, ".s3fence/"+tt.denied) {
					return engine.ErrDenied
				}
				return nil
			})
			for range 2 {
				s, err := scope.Use(w.Context(), g, tt.url, scope.UseOptions{})
				w.is(err, engine.ErrDenied)
				if s.Created || w.keys(".s3fence/scopes/") != nil {
					w.Fatalf("a failed creation returned %+v", s)
				}
			}
			if s := w.mustOwn(tt.url, 0); !s.Created || s.Fence == nil {
				w.Errorf("the next use returned %+v", s)
			}
		})
	}
}

func TestCreationKeepsAConcurrentlyCreatedCounter(t *testing.T) {
	withScopeFixture(t, "the other process finishes first", func(w *scopeFixture) {
		overtake := sync.OnceFunc(func() { w.mustOwn(reports, 0) })
		g := w.process(func(_ int64, verb, _ string) error {
			if verb == "PUT" {
				overtake()
			}
			return nil
		})
		s, _, err := w.own(g, reports, 0) // this fails if the counter's issuer id is no longer the fence's
		w.is(err, nil)
		if s.Created {
			w.Error("both processes created the scope")
		}
	})
}

func TestRefusedBackslashLeavesNoCounter(t *testing.T) {
	withScopeFixture(t, "keys are paths", func(w *scopeFixture) {
		const url = `s3://data/a\b/`
		g := engine.New(front.Unseal(w.local.Store("data")), &engine.Options{Profile: func(context.Context) (engine.Profile, error) {
			return engine.Profile{Pass: true, LimitedWrites: true, KeysArePaths: true}, nil
		}})
		_, err := scope.Use(w.Context(), g, url, scope.UseOptions{})
		w.says(err, engine.ErrInvalid, "backslash")
		if keys := w.keys(""); keys != nil {
			w.Errorf("the bucket has %q", keys)
		}
		w.mustOwn(url, 0) // other stores accept it
	})
}
