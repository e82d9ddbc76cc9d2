package scope_test

import (
	"context"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/issuer"
	"github.com/s3fence/s3fence/internal/scope"
	"github.com/s3fence/s3fence/internal/site"
)

// A sharedKind is one way to set up a shared scope.
type sharedKind struct {
	// given is the scope's name or URL. root and counters are the settings of its site.
	given, root, counters string
	owns                  []string
}

var (
	twoBuckets  = []string{"s3://data/in/", "s3://more/in/"}
	sharedKinds = map[string]sharedKind{
		"URL in a table":    {given: twoBuckets[0], owns: twoBuckets[:1]},
		"URL in its bucket": {given: twoBuckets[0], owns: twoBuckets[:1], counters: "s3://data"},
		"name in a table":   {given: "uploads", owns: twoBuckets},
		"name in a bucket":  {given: "uploads", owns: twoBuckets, counters: "s3://data"},
		"name under a root": {given: "uploads", owns: twoBuckets, root: "s3://ops/team", counters: "s3://ops/team"},
	}
)

// A sharedFixture has one shared scope on the embedded store, in fake time. Each method acts as a new process.
type sharedFixture struct {
	*fixture
	sharedKind
	made scope.Made
}

// inEachSharedKind runs test for a new scope of each kind.
func inEachSharedKind(t *testing.T, test func(f *sharedFixture)) {
	for name, kind := range sharedKinds {
		t.Run(name, func(t *testing.T) {
			inFixture(t, func(base *fixture) {
				f := &sharedFixture{fixture: base, sharedKind: kind}
				f.is(f.init(f.setup()), nil)
				test(f)
			})
		})
	}
}

func (f *sharedFixture) named() bool { return !scope.IsURL(f.given) }

func (f *sharedFixture) site() site.Site {
	return site.New(site.Site{
		Bucket: func(_ context.Context, name string) (site.Bucket, error) {
			store := front.Unseal(f.local.Store(name))
			if f.wrap != nil {
				store = f.wrap(store)
			}
			return site.Bucket{Store: store, Endpoint: site.Local}, nil
		},
		Table:    func(context.Context) (issuer.ExclusiveIssuer, error) { return f.Issuer, nil },
		Embedded: true, Root: f.root, Counters: f.counters,
		Options: engine.Options{Logger: slog.New(slog.DiscardHandler)},
	})
}

func (f *sharedFixture) setup() scope.Setup {
	return scope.Setup{Name: f.given, Owns: f.owns, Workers: true}
}

func (f *sharedFixture) init(s scope.Setup) error {
	made, err := (&scopeFixture{f.T, f.local}).initWith(f.site(), s)
	if err == nil {
		f.made = made
	}
	return err
}

// admin returns the fixture with an Admin like that of a command.
func (f *sharedFixture) admin() *fixture {
	at := f.site()
	iss, err := at.Issuer(f.Context())
	f.is(err, nil)
	with := *f.fixture
	with.Admin = scope.Admin{Issuer: iss, IssuerName: "local", URLs: &at, Guard: func(ctx context.Context, url, home string) (*engine.Guard, error) {
		return at.For(f.made.Name).At(home).Guard(ctx, strings.Split(url, "/")[2])
	}}
	return &with
}

// join opens the scope for writes to the bucket of url, and returns the key in url.
func (f *sharedFixture) join(url string) (*engine.Guard, *engine.SharedScope, string) {
	f.Helper()
	at := f.site().For(f.made.Name).At(f.made.Home)
	g, err := at.Guard(f.Context(), strings.Split(url, "/")[2])
	f.is(err, nil)
	fence, err := g.ExclusiveScope(f.Context(), f.made.Home, f.made.Name)
	f.is(err, nil)
	shared, err := scope.JoinWorkers(f.Context(), at, g, fence)
	f.is(err, nil)
	return g, shared, strings.TrimPrefix(url, g.Store().URL(""))
}

// work writes "kept" and deletes "gone" under each prefix, and returns an older token.
func (f *sharedFixture) work() (older engine.Token) {
	f.Helper()
	for _, url := range f.owns {
		g, shared, prefix := f.join(url)
		tok, err := shared.Issue(f.Context())
		f.is(err, nil)
		if older.IsZero() {
			older = tok
			tok, err = shared.Issue(f.Context())
			f.is(err, nil)
		}
		_, err = g.Put(f.Context(), tok, prefix+"kept", engine.Bytes(nil), nil)
		f.is(err, nil)
		_, err = g.Delete(f.Context(), tok, prefix+"gone", &engine.DeleteOptions{Absent: true})
		f.is(err, nil)
	}
	return older
}

// recovers checks that a repair has fenced out the token older, and that the scope works after the wait.
func (f *sharedFixture) recovers(r *scope.Repair, older engine.Token) {
	f.Helper()
	if !r.Workers || r.Quiet.IsZero() {
		f.Fatalf("the repair is %+v", r)
	}
	time.Sleep(time.Until(r.Quiet) + time.Minute)
	for _, url := range f.owns {
		g, _, prefix := f.join(url)
		_, err := g.Put(f.Context(), older, prefix+"gone", engine.Bytes(nil), nil)
		f.is(err, engine.ErrStale)
	}
	f.work()
	f.admin().shows(inData, f.made.Name)
}

// ownKeys returns the keys under a prefix of s3fence's own objects in the scope's root, and their bucket.
func (f *sharedFixture) ownKeys(prefix string) (bucket string, keys []string) {
	bucket, root, _ := strings.Cut(strings.TrimPrefix(f.made.Home, "s3://"), "/")
	for l, err := range front.Unseal(f.local.Store(bucket)).List(f.Context(), engine.ListOptions{Prefix: engine.RootKey(root, prefix)}) {
		f.is(err, nil)
		keys = append(keys, l.Key)
	}
	return bucket, keys
}

// lose deletes those objects.
func (f *sharedFixture) lose(prefix string) {
	bucket, keys := f.ownKeys(prefix)
	for _, key := range keys {
		f.is(f.local.Remove(f.Context(), bucket, key), nil)
	}
}

// loseIssuer deletes the scope's counter and key items.
func (f *sharedFixture) loseIssuer() {
	f.Issuer = f.folder()
	f.lose("counters/")
	f.lose("items/")
}
