package scope_test

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/issuer"
	"github.com/s3fence/s3fence/internal/scope"
	"github.com/s3fence/s3fence/localstack"
)

// A fixture is an Admin on the embedded store, in fake time.
type fixture struct {
	*testing.T
	scope.Admin
	local *localstack.Local
	// wrap, if set, stands between the Admin and its buckets.
	wrap func(engine.Store) engine.Store
}

func inFixture(t *testing.T, test func(f *fixture)) {
	synctest.Test(t, func(t *testing.T) {
		f := &fixture{T: t}
		f.local = f.folder()
		f.Admin = scope.Admin{Issuer: f.local, IssuerName: "local", Guard: func(_ context.Context, url, home string) (*engine.Guard, error) {
			bucket, _, _ := strings.Cut(strings.TrimPrefix(url, "s3://"), "/")
			store, o := front.Unseal(f.local.Store(bucket)), engine.Options{}
			o.OpenBucket = func(ctx context.Context, url string) (engine.Store, error) {
				g, err := f.Guard(ctx, url, "")
				if err != nil {
					return nil, err
				}
				return g.Store(), nil
			}
			if f.wrap != nil {
				store = f.wrap(store)
			}
			if root, prefix, _ := strings.Cut(strings.TrimPrefix(home, "s3://"), "/"); home != "" {
				if o.Root = prefix; root != bucket {
					o.RootStore = front.Unseal(f.local.Store(root))
				}
			}
			return engine.New(store, &o), nil
		}}
		test(f)
	})
}

func (f *fixture) folder() *localstack.Local {
	l, err := localstack.Open(f.TempDir(), nil)
	f.is(err, nil)
	f.Cleanup(func() { l.Close() })
	return l
}

func (f *fixture) is(err, want error) {
	f.Helper()
	if !errors.Is(err, want) {
		f.Fatalf("got %v, want %v", err, want)
	}
}

// guard returns a new process's Guard for the bucket "data".
func (f *fixture) guard() *engine.Guard {
	return engine.New(front.Unseal(f.local.Store("data")), &engine.Options{Owner: engine.Owner{User: "cron"}})
}

// write puts the keys under one fresh token, and deletes those that begin with a minus.
func (f *fixture) write(scope string, keys ...string) engine.Token {
	f.Helper()
	g := f.guard()
	tok, err := g.Issue(f.Context(), f.Issuer, scope)
	f.is(err, nil)
	for _, key := range keys {
		if gone, ok := strings.CutPrefix(key, "-"); ok {
			_, err = g.Delete(f.Context(), tok, gone, &engine.DeleteOptions{Absent: true})
		} else {
			_, err = g.Put(f.Context(), tok, key, engine.Bytes(make([]byte, 150)), nil) // of a tombstone's size
		}
		f.is(err, nil)
	}
	f.is(g.Release(f.Context()), nil)
	return tok
}

func (f *fixture) claim(scope string) {
	f.Helper()
	_, err := f.guard().OpenSession(f.Context(), f.Issuer, scope, nil)
	f.is(err, nil)
}

func (f *fixture) exclusive(scope, home string) {
	f.Helper()
	g, _ := f.Guard(f.Context(), home, home)
	_, err := issuer.InitExclusive(f.Context(), g, f.Issuer, scope, issuer.ExclusiveOptions{Owns: []string{g.Store().URL(scope)}})
	f.is(err, nil)
}

// restore replaces the issuer with a backup from when the scopes' counters were at 0.
func (f *fixture) restore(scopes ...string) {
	f.Helper()
	backup := f.folder()
	for _, scope := range scopes {
		id, _, err := f.Issuer.Peek(f.Context(), scope)
		f.is(err, nil)
		home, _ := f.Issuer.Home(f.Context(), scope)
		_, err = backup.Reconcile(f.Context(), scope, issuer.ReconcileOptions{Issuer: id, Home: home})
		f.is(err, nil)
	}
	f.Issuer = backup
}

// lists checks a plain listing of the bucket "data", but for fences and lists of owners.
func (f *fixture) lists(want ...string) {
	f.Helper()
	var got []string
	for l, err := range front.Unseal(f.local.Store("data")).List(f.Context(), engine.ListOptions{}) {
		if f.is(err, nil); !engine.IsOwn(l.Key) || strings.Contains(l.Key, "/staging/") {
			got = append(got, l.Key)
		}
	}
	if !slices.Equal(got, want) {
		f.Fatalf("the bucket lists %q, want %q", got, want)
	}
}

// noList is a bucket that may not be listed.
type noList struct {
	engine.Store
}

func (noList) List(context.Context, engine.ListOptions) iter.Seq2[engine.Listed, error] {
	return func(yield func(engine.Listed, error) bool) { yield(engine.Listed{}, engine.ErrDenied) }
}

// noLister is an issuer that can't list its counters.
type noLister struct{ issuer.ExclusiveIssuer }

func (noLister) Scopes(context.Context) iter.Seq2[string, error] {
	return func(yield func(string, error) bool) { yield("", engine.ErrUnsupported) }
}

// moved is an issuer whose table was restored.
type moved struct{ *localstack.Local }

func (m moved) Reconcile(ctx context.Context, scope string, o issuer.ReconcileOptions) (issuer.Reconciled, error) {
	r, err := m.Local.Reconcile(ctx, scope, o)
	r.Moved, r.Changed = r.Before != nil, true
	return r, err
}

func (f *fixture) saveProfile() {
	f.Helper()
	tok := f.oldToken(engine.ProfileScope)
	_, err := f.guard().SaveProfile(f.Context(), tok, "", engine.Profile{Endpoint: "local", Bucket: "data", Pass: true, Probe: 1})
	f.is(err, nil)
}

// repairs applies the plans for all scopes, and checks what became of each.
func (f *fixture) repairs(o scope.RepairOptions, wantErr error, want ...string) {
	f.Helper()
	plans, err := f.PlanRepairs(f.Context(), o)
	f.is(err, wantErr)
	var got []string
	for _, r := range plans {
		what := "stays"
		if r.Needed() {
			what = fmt.Sprint("to ", r.Counter.After.Number)
		}
		if err := r.Apply(f.Context()); err != nil {
			what, _ = engine.Explain(err)
		}
		got = append(got, r.Scope+" "+what)
	}
	if !slices.Equal(got, want) {
		f.Fatalf("got %q, want %q", got, want)
	}
}

// shows checks the scopes of Status with the reasons of their problems, and its errors.
func (f *fixture) shows(o scope.StatusOptions, want ...string) (all []scope.ScopeStatus) {
	f.Helper()
	var got []string
	for st, err := range f.Status(f.Context(), o) {
		line := []string{st.Scope}
		for _, err := range st.Problems {
			word, _ := engine.Explain(err)
			if errors.Is(err, engine.ErrUnconverted) {
				word = "unconverted"
			}
			line = append(line, word)
		}
		if word, _ := engine.Explain(err); errors.Is(err, scope.ErrUnlisted) {
			line = []string{"unlisted:", word}
		} else if err != nil {
			line = []string{"error:", word}
		}
		got, all = append(got, strings.Join(line, " ")), append(all, st)
	}
	if !slices.Equal(got, want) {
		f.Fatalf("got %q, want %q", got, want)
	}
	return all
}

var inData = scope.StatusOptions{URL: "s3://data"}

// wipe removes what is under a prefix of s3fence's folder in the bucket "data".
func (f *fixture) wipe(prefix string) {
	for l, err := range front.Unseal(f.local.Store("data")).List(f.Context(), engine.ListOptions{Prefix: engine.OwnPrefix + prefix}) {
		f.is(err, nil)
		f.is(f.local.Remove(f.Context(), "data", l.Key), nil)
	}
}

func (f *fixture) repair(scope string, o scope.RepairOptions) *scope.Repair {
	f.Helper()
	r, err := f.PlanRepair(f.Context(), scope, o)
	f.is(err, nil)
	f.is(r.Apply(f.Context()), nil)
	return r
}

var scanData = scope.RepairOptions{Scan: []string{"s3://data/"}}

// use writes under a URL, and returns the name of its scope.
func (f *fixture) use(prefix string) string {
	f.Helper()
	g := f.guard()
	s, err := scope.Use(f.Context(), g, "s3://data/"+prefix, scope.UseOptions{})
	f.is(err, nil)
	beside := *f
	beside.Issuer = scope.Counter(g.Store())
	beside.write(s.Name, prefix+"/a")
	return s.Name
}
