package scope_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/proof"
	"github.com/s3fence/s3fence/internal/scope"
	"github.com/s3fence/s3fence/internal/scopename"
	"github.com/s3fence/s3fence/internal/site"
	"github.com/s3fence/s3fence/internal/testhelp/testsize"
	"github.com/s3fence/s3fence/issuer"
)

const days = "s3://data/days/"

// site returns a new process's site.
func (w *world) site(before func(n int64, verb, key string) error) site.Site {
	store := &watched{Store: w.local.Store("data"), before: before}
	return site.New(site.Site{
		Bucket: func(context.Context, string) (site.Bucket, error) {
			return site.Bucket{Store: store, Endpoint: site.Local}, nil
		},
		Table:   func(context.Context) (issuer.ExclusiveIssuer, error) { return w.local, nil },
		Options: guard.Options{Logger: slog.New(slog.DiscardHandler)},
	})
}

func (w *world) initAt(at site.Site, url string, numbered bool) (scope.Made, error) {
	return w.initWith(at, scope.Setup{Name: url, Numbered: numbered})
}

// initWith runs init with an issuer that exists and a store that passes its proof.
func (w *world) initWith(at site.Site, setup scope.Setup) (made scope.Made, err error) {
	setup.Made = func(m scope.Made) { made = m }
	setup.MakeIssuer = func(context.Context, site.Site) error { return nil }
	setup.Prove = func(context.Context, site.Site, proof.Store, string, bool) (bool, error) { return true, nil }
	err = scope.Init(w.Context(), at, setup)
	return made, err
}

func (w *world) mustInit(url string, numbered bool) scope.Made {
	w.Helper()
	made, err := w.initAt(w.site(nil), url, numbered)
	w.is(err, nil)
	return made
}

func (w *world) leaveAll(url string, asked func()) (scope.Departure, error) {
	return scope.LeaveAll(w.Context(), w.site(nil), url, scope.LeaveOptions{Confirm: func(context.Context, scope.Departure) error {
		if asked != nil {
			asked()
		}
		return nil
	}})
}

func (w *world) mustLeaveAll(url string, want int) {
	w.Helper()
	d, err := w.leaveAll(url, nil)
	w.is(err, nil)
	w.equal(len(d.Ended), want)
}

func (w *world) equal(got, want any) {
	w.Helper()
	if got != want {
		w.Fatalf("got %v, want %v", got, want)
	}
}

func (w *world) owning(url string, run int64) error {
	_, _, err := w.own(w.process(nil), url, run)
	return err
}

// crash ends an owner of url that still has its permit.
func (w *world) crash(url string) {
	dead := false
	g := w.process(func(int64, string, string) error { return map[bool]error{true: guard.ErrDenied}[dead] })
	s := w.mustOwn(url, 0)
	tok, err := g.Issue(w.Context(), scope.Counter(g.Store()), s.Name)
	w.is(err, nil)
	_, err = g.Put(w.Context(), tok, strings.TrimPrefix(url, "s3://data/")+"out", guard.Bytes(nil), nil)
	w.is(err, nil)
	dead = true
	_ = g.Release(w.Context())
}

func TestLeaveAll(t *testing.T) {
	inWorld(t, "many scopes, one question", func(w *world) {
		n := testsize.Pick(40, 1000)
		for i := range n {
			name := scopename.Of(fmt.Sprint(days, i, "/"))
			_, err := w.process(nil).MakeNumbered(w.Context(), name, fmt.Sprint(days, i, "/"))
			w.is(err, nil)
		}
		w.mustOwn("s3://data/days2/", 0)
		asked := 0
		for _, want := range []int{n, 0} {
			d, err := w.leaveAll(days, func() { asked++ })
			w.is(err, nil)
			w.equal(fmt.Sprint(len(d.Ended), d.Earlier, asked), fmt.Sprint(want, n-want, 1))
		}
		w.is(w.owning(days+"1/", 5), guard.ErrIssuerRefuses)
		w.mustOwn("s3://data/days2/", 0)
		w.equal(w.mustInit(days, false).Follows, true)
	})
	inWorld(t, "one wait, and nothing while a permit is valid", func(w *world) {
		w.mustOwn(days+"0/", 0)
		w.crash(days + "1/")
		w.crash(days + "2/")
		_, err := w.leaveAll(days, nil)
		w.is(err, guard.ErrLeaseHeld)
		w.mustOwn(days+"0/", 0)
		time.Sleep(35 * time.Second)
		begun := time.Now()
		w.mustLeaveAll(days, 3)
		w.equal(time.Minute < time.Since(begun) && time.Since(begun) < 3*time.Minute, true)
		w.mustInit(days, false)
		time.Sleep(time.Hour)
	})
	inWorld(t, "a job that starts while the question is open", func(w *world) {
		w.mustOwn(days+"0/", 0)
		name := w.mustOwn(days+"1/", 0).Name
		var lease *issuer.Lease
		_, err := w.leaveAll(days, func() {
			lease, _ = issuer.Acquire(w.Context(), scope.Counter(w.local.Store("data")), name, issuer.LeaseOptions{Owner: "cron"})
		})
		w.is(err, guard.ErrLeaseHeld)
		w.is(lease.Release(w.Context()), nil)
		w.mustOwn(days+"0/", 0)
	})
	inWorld(t, "a scope that owns more stays", func(w *world) {
		_, err := issuer.InitExclusive(w.Context(), w.process(nil), w.local, "wide", issuer.ExclusiveOptions{Owns: []string{days + "a/", "s3://data/logs/"}})
		w.is(err, nil)
		_, err = w.leaveAll(days, nil)
		w.is(err, guard.ErrScopeMismatch)
		_, err = issuer.InitExclusive(w.Context(), w.process(nil), w.local, "narrow", issuer.ExclusiveOptions{Owns: []string{days + "b/", days + "c/"}})
		w.is(err, nil)
		d, err := w.leaveAll(days, nil)
		w.is(err, nil)
		w.equal(fmt.Sprintln(len(d.Ended), d.Ended[0].Scope, d.Staying[0].Scope), "1 narrow wide\n")
		_, err = w.leaveAll("s3://data/typo/", nil)
		w.is(err, guard.ErrNotFound)
	})
	inWorld(t, "scopes that have lost their fences", func(w *world) {
		_, old, err := w.own(w.process(nil), days+"day=1/", 0)
		w.is(err, nil)
		w.mustOwn(days+"2/", 7)
		w.lose(".s3fence/scopes/", "days/day=1/") // so nothing says which folder that scope had
		begun := time.Now()
		w.mustLeaveAll(days, 2)
		w.equal(2*time.Minute < time.Since(begun) && time.Since(begun) < 4*time.Minute, true)
		_, err = w.process(nil).Claim(w.Context(), old, nil)
		w.is(err, guard.ErrStale)
		w.is(w.owning(days+"day=1/", 0), guard.ErrIssuerRefuses)
		w.mustInit(days, true)
		w.is(w.owning(days, 6), guard.ErrStale)
	})
}

func TestOwnedAgain(t *testing.T) {
	inWorld(t, "each generation, of either kind", func(w *world) {
		var old []guard.Token
		for i, run := range []int64{5, 0, 6, 7, 0} {
			made := w.mustInit(days, run > 0)
			w.equal(made.Name, scopename.Nth(days, i+1))
			w.equal(w.mustInit(days, run > 0).Created, false)
			if i > 0 && run > 0 {
				w.is(w.owning(days, 4), guard.ErrStale)
			}
			_, tok, err := w.own(w.process(nil), days, run)
			w.is(err, nil)
			for _, tok := range old {
				_, err := w.process(nil).Put(w.Context(), tok, "days/late", guard.Bytes(nil), nil)
				w.is(err, guard.ErrStale)
			}
			old = append(old, tok)
			w.is(w.owning(days+"child/", run), guard.ErrScopeMismatch)
			w.mustLeaveAll(days, 1)
			w.is(w.owning(days, run), guard.ErrIssuerRefuses)
		}
	})
	for _, gone := range []string{".s3fence/claims/", "days/"} {
		inWorld(t, "the last number, without "+gone, func(w *world) {
			w.mustOwn(days, 9)
			w.mustLeaveAll(days, 1)
			w.lose(gone)
			w.mustInit(days, true)
			w.is(w.owning(days, 8), guard.ErrStale)
			w.mustOwn(days, 10)
		})
	}
	for _, urls := range [][2]string{{days, days + "child/"}, {days + "child/", days}} {
		inWorld(t, "the last number, at the first use of "+urls[1], func(w *world) {
			w.mustOwn(urls[0], 9)
			w.mustLeaveAll(urls[0], 1)
			w.lose("days/")
			w.is(w.owning(urls[1], 8), guard.ErrStale)
			w.mustOwn(urls[1], 10)
		})
	}
	for _, gone := range [][]string{{".s3fence/"}, {".s3fence/scopes/", "days/"}, {".s3fence/scopes/s3fence/gen/", ".s3fence/claims/", "days/"}} {
		inWorld(t, fmt.Sprint("a later generation is lost with ", gone), func(w *world) {
			w.mustOwn(days, 0)
			w.mustLeaveAll(days, 1)
			w.mustInit(days, false)
			w.mustOwn(days, 0)
			w.lose(gone...)
			s, _, err := w.own(w.process(nil), days, 0)
			w.is(err, guard.ErrFenceLost)
			w.equal(s.Name, scopename.Nth(days, 2))
			_, err = w.initAt(w.site(nil), days, false)
			w.is(err, guard.ErrFenceLost)
		})
	}
	inWorld(t, "a damaged fence hides no later generation", func(w *world) {
		w.mustOwn(days, 0)
		w.mustLeaveAll(days, 1)
		second := w.mustInit(days, false).Name
		w.mustOwn(days, 0)
		damage := func(name string) {
			key := guard.ScopeFenceKey("", name)
			w.lose(key)
			headers := guard.Headers{Metadata: map[string]string{"fence-exclusive": "0"}}
			_, err := w.local.Store("data").Put(w.Context(), key, guard.PutRequest{Condition: guard.IfAbsent(), Body: guard.Bytes(nil), Headers: headers})
			w.is(err, nil)
		}
		damage(scopename.Of(days))
		w.mustOwn(days, 0)
		damage(second)
		w.lose(guard.ScopeFenceKey("", scopename.Of(days)))
		s, _, err := w.own(w.process(nil), days, 0)
		w.is(err, guard.ErrCorruptRecord)
		w.equal(s.Name, second)
	})
}

// A numbered init is paused before each of its requests, while a rival does all of its work.
func TestInitRaces(t *testing.T) {
	rivals := map[string]func(w *world){
		"numbered": func(w *world) { _, _ = w.initAt(w.site(nil), days, true); _ = w.owning(days, 20) },
		"counted":  func(w *world) { _, _ = w.initAt(w.site(nil), days, false); _ = w.owning(days, 0) },
		"child":    func(w *world) { _ = w.owning(days+"new/", 0) },
		"leave":    func(w *world) { _, _ = w.leaveAll(days, nil) },
	}
	for name, rival := range rivals {
		for pause, reached := int64(1), true; reached; pause += testsize.Pick[int64](3, 1) {
			inWorld(t, fmt.Sprint(name, pause), func(w *world) {
				w.mustOwn(days, 9)
				w.mustLeaveAll(days, 1)
				reached = false
				_, _ = w.initAt(w.site(func(n int64, _, _ string) error {
					if n == pause {
						reached = true
						rival(w)
					}
					return nil
				}), days, true)
				w.equal(w.owning(days, 8) != nil, true)
				owners := 0
				for _, err := range []error{w.owning(days, 30), w.owning(days, 0), w.owning(days+"new/", 0)} {
					if err == nil {
						owners++
					} else if !errors.As(err, new(*guard.Refusal)) {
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
	inWorld(t, "", func(w *world) {
		asked := 0
		initAt := func(run int64) error {
			return scope.Init(w.Context(), w.site(nil), scope.Setup{
				Name: days, Numbered: true, Number: guard.Number{Run: run}, Made: func(scope.Made) {},
				Prove:        func(context.Context, site.Site, proof.Store, string, bool) (bool, error) { return true, nil },
				ConfirmLower: func(context.Context, *guard.Trace) error { asked++; return nil },
			})
		}
		w.mustOwn(days, 9000)
		w.mustLeaveAll(days, 1)
		w.is(initAt(1), nil)
		w.mustOwn(days, 5)
		w.lose(guard.ScopeFenceKey("", scopename.Nth(days, 2)))
		w.says(initAt(0), guard.ErrFenceLost, "the highest is 5,")
		w.is(initAt(6), nil)
		w.equal(asked, 1)
	})
}
