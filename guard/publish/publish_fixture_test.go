package publish_test

import (
	"errors"
	"maps"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/s3fence/s3fence/guard/publish"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/testhelp/mems3"
	"github.com/s3fence/s3fence/internal/testhelp/sharedscope"
)

const testScope = "nightly/report"

var (
	testIssuer  = engine.IssuerID{0x8c, 0x1d, 0x0f, 0x2a, 0xb6, 0x4e, 0x97, 0xd3}
	testWriteID = engine.WriteID{15: 7}

	errLost = errors.New("connection reset by peer")
)

// A rootStore has the fence of the shared scope that owns another store. Its requests are not counted, and are free of faults.
type rootStore struct {
	*mems3.Store
	owned engine.Store
}

func (r rootStore) URL(key string) string { return r.owned.URL(key) }

// optionsOfStores has the options of each store's Guards, which share one scope.
var optionsOfStores sync.Map

// sharedOptions returns the options of a Guard that writes in the shared scope of s, and does not wait between attempts.
func sharedOptions(t testing.TB, s engine.Store) *engine.Options {
	create, _ := optionsOfStores.LoadOrStore(s, sync.OnceValue(func() engine.Options {
		t.Cleanup(func() { optionsOfStores.Delete(s) })
		root := rootStore{mems3.New(), s}
		return engine.Options{
			Backoff: func(int) time.Duration { return 0 }, RootStore: root, Issuer: sharedscope.New(t, root, testIssuer, testScope).Of,
		}
	}))
	return new(create.(func() engine.Options)())
}

func newGuard(t testing.TB, s engine.Store) *engine.Guard { return engine.New(s, sharedOptions(t, s)) }

func token(t testing.TB, n int64) engine.Token {
	t.Helper()
	tok, err := engine.NewToken(testIssuer, testScope, n)
	if err != nil {
		t.Fatal(err)
	}
	return tok
}

func mustDelete(t *testing.T, g *engine.Guard, n int64, key string) {
	t.Helper()
	if _, err := g.Delete(t.Context(), token(t, n), key, &engine.DeleteOptions{Absent: true}); err != nil {
		t.Fatalf("delete %d: %v", n, err)
	}
}

func wantRefusal(t *testing.T, err error, reason engine.Reason) *engine.Refusal {
	t.Helper()
	var r *engine.Refusal
	if !errors.As(err, &r) || r.Reason != reason || engine.ReasonOf(err) != reason {
		t.Fatalf("got %v, want a refusal for %s", err, reason)
	}
	return r
}

func stand(t *testing.T, m *mems3.Store, key string) engine.Object {
	t.Helper()
	obj, err := m.Head(t.Context(), key, engine.HeadOptions{})
	if err != nil {
		t.Fatal(err)
	}
	return obj
}

type bodies = map[string]string

// toPublish returns files with these names and bodies.
func toPublish(files bodies) []publish.File {
	var all []publish.File
	for _, name := range slices.Sorted(maps.Keys(files)) {
		all = append(all, publish.File{Name: name, ContentType: "text/plain", Open: func() (engine.Body, func() error, error) {
			return engine.Bytes([]byte(files[name])), func() error { return nil }, nil
		}})
	}
	return all
}

func mustPublish(t *testing.T, g *engine.Guard, n int64, files bodies, opts *publish.Options) publish.Published {
	t.Helper()
	set, err := newPublisher(g).Publish(t.Context(), token(t, n), "ds", toPublish(files), opts)
	if err != nil {
		t.Fatalf("publish %d: %v", n, err)
	}
	return set
}

// wantSet resolves the set, which must be these files, each whole.
func wantSet(t *testing.T, m *mems3.Store, want bodies) publish.Manifest {
	t.Helper()
	set, err := newPublisher(newGuard(t, m)).Resolve(t.Context(), "ds", nil)
	if err != nil {
		t.Fatal(err)
	}
	got := bodies{}
	for _, f := range set.Files {
		got[f.Name] = m.Body(f.Key("ds"))
		if int64(len(got[f.Name])) != f.Size || f.Checksum != crc(got[f.Name]) {
			t.Errorf("%s is %q and should have %d bytes, checksum %s", f.Name, got[f.Name], f.Size, f.Checksum)
		}
	}
	if !maps.Equal(got, want) {
		t.Errorf("the set is %v, want %v", got, want)
	}
	return set
}

func crc(body string) engine.Checksum {
	m := mems3.New()
	m.Overwrite("k", body, nil)
	return m.Written("k")[0].Checksum
}

// newPublisher is [publish.New] for a Guard over one of the tests' stores.
func newPublisher(g *engine.Guard) *publish.Publisher { return publish.New(front.Guard(g)) }
