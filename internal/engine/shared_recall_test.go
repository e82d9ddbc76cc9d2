package engine_test

import (
	"context"
	"errors"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/mems3"
)

// readToReplace returns the options of a write that replaces what g reads at key.
func readToReplace(t *testing.T, g *engine.Guard, key string) *engine.PutOptions {
	t.Helper()
	info, body, err := g.Get(t.Context(), key, &engine.GetOptions{ToReplace: true})
	if err != nil || info.Requests != 2 {
		t.Fatalf("%d requests, %v", info.Requests, err)
	}
	body.Close()
	return &engine.PutOptions{IfETag: info.ETag, Read: &info}
}

// Token 5 reads what 1 has written. Another token may write before 5 does.
func TestReadStandsInForTheHead(t *testing.T) {
	for name, c := range map[string]struct {
		other  int64
		writes []string
		want   error
		heads  int
		holds  string
	}{
		"nobody writes":       {holds: "5"},
		"an older token":      {2, []string{"2"}, engine.ErrPreconditionFailed, 1, "2"},
		"a newer token":       {6, []string{"6"}, engine.ErrStale, 1, "6"},
		"the ETag comes back": {6, []string{"6", "1"}, engine.ErrStale, 1, "1"},
		"it is back, and old": {2, []string{"2", "1"}, nil, 1, "5"},
	} {
		synctest.Test(t, func(t *testing.T) {
			m := mems3.New()
			g := limitedGuard(m)
			mustPut(t, g, 1, "k", "1", nil)
			o := readToReplace(t, g, "k")
			for i, body := range c.writes {
				time.Sleep(time.Duration(i) * time.Hour)
				mustPut(t, g, c.other+int64(i), "k", body, nil)
			}
			m.Heads = 0
			if err := tryPut(t, g, 5, "k", "5", o); !errors.Is(err, c.want) || m.Heads != c.heads || m.Body("k") != c.holds {
				t.Errorf("%s: %v after %d HEADs, and the key holds %q", name, err, m.Heads, m.Body("k"))
			}
		})
	}
}

// A cachedStore answers each GET from another store, and passes each HEAD on.
type cachedStore struct {
	engine.Store
	cache engine.Store
}

func (s cachedStore) Get(ctx context.Context, key string, o engine.ReadOptions) (engine.Object, io.ReadCloser, error) {
	return s.cache.Get(ctx, key, o)
}

// The key holds token 9, and each Info shows the same ETag under token 1.
func TestReadOfAnotherObjectDoesNoHarm(t *testing.T) {
	m := mems3.New()
	old := mems3.New()
	etag := mustPut(t, limitedGuard(m), 9, "k", "same", nil).ETag
	mustPut(t, limitedGuard(m), 1, "other", "same", nil)
	mustPut(t, limitedGuard(old), 1, "other", "same", nil)
	mustPut(t, limitedGuard(old), 1, "k", "same", nil)
	g := limitedGuard(cachedStore{m, old})
	for name, o := range map[string]*engine.PutOptions{
		"a cached GET":   readToReplace(t, g, "k"),
		"another key":    readToReplace(t, g, "other"),
		"another bucket": readToReplace(t, limitedGuard(old), "k"),
		"made by hand":   {IfETag: etag, Read: &engine.Info{Key: "k", Object: old.Newest("k").Object}},
	} {
		if err := tryPut(t, g, 5, "k", "late", o); !errors.Is(err, engine.ErrStale) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// Nothing that the store does not check is decided on an old reading.
func TestOldReadDecidesNothingAlone(t *testing.T) {
	m := mems3.New()
	g := limitedGuard(m)
	m.Overwrite("k", "plain", nil)
	unfenced := readToReplace(t, g, "k")
	mustPut(t, limitedGuard(m), 2, "k", "2", &engine.PutOptions{Adopt: true, SSE: "aws:kms"})
	wantRefusal(t, tryPut(t, g, 1, "k", "1", unfenced), engine.ErrStale)

	o := readToReplace(t, g, "k")
	o.SSE = "aws:kms"
	newer := mustPut(t, limitedGuard(m), 4, "k", "4", kms)
	o.DryRun = true
	wantRefusal(t, tryPut(t, g, 3, "k", "3", o), engine.ErrStale)
	o.DryRun = false
	o.IfETag = newer.ETag
	mustPut(t, g, 5, "k", "5", o)
}

func TestReadIsIgnoredWhereETagsComeBack(t *testing.T) {
	g := newGuard(mems3.New())
	mustPut(t, g, 1, "k", "same", nil)
	o := readToReplace(t, g, "k")
	o.AcceptRepeatableETag = true
	mustPut(t, g, 3, "k", "same", &engine.PutOptions{AcceptRepeatableETag: true})
	wantRefusal(t, tryPut(t, g, 2, "k", "late", o), engine.ErrStale)
}

// The memory and the versions count as they do after the write's own HEAD.
func TestReadOfAKeyThatLostItsNumber(t *testing.T) {
	m := mems3.New()
	m.Bucket.Versioning = engine.VersioningOn
	g := limitedGuard(m)
	mustPut(t, g, 1, "k", "1", nil)
	first := m.Newest("k")
	mustPut(t, g, 9, "k", "9", nil)
	m.Overwrite("k", "1", first.Metadata)
	wantRefusal(t, tryPut(t, g, 5, "k", "5", readToReplace(t, g, "k")), engine.ErrFenceLost)

	m.Overwrite("k", "plain", nil)
	o := readToReplace(t, g, "k")
	o.Adopt = true
	o.SSE = "aws:kms"
	wantRefusal(t, tryPut(t, g, 5, "k", "5", o), engine.ErrStale)
	for _, sse := range []string{"aws:kms", ""} {
		o.SSE = sse
		m.Before = once("list", 1, engine.ErrDenied)
		if err := tryPut(t, g, 5, "k", "5", o); !errors.Is(err, engine.ErrDenied) {
			t.Errorf("without the versions: %v", err)
		}
	}
}

// A spoiledHead passes the answer to each HEAD through a function.
type spoiledHead struct {
	engine.Store
	spoil func(*engine.Object) error
}

func (s spoiledHead) Head(ctx context.Context, key string, o engine.HeadOptions) (engine.Object, error) {
	obj, _ := s.Store.Head(ctx, key, o)
	err := s.spoil(&obj)
	return obj, err
}

// A failed HEAD does not fail the read, and the write sends its own.
func TestReadWithAFailedHead(t *testing.T) {
	m := mems3.New()
	mustPut(t, limitedGuard(m), 1, "k", "1", nil)
	denied := limitedGuard(spoiledHead{m, func(*engine.Object) error { return engine.ErrDenied }})
	if err := tryPut(t, denied, 2, "k", "2", readToReplace(t, denied, "k")); !errors.Is(err, engine.ErrDenied) {
		t.Errorf("a denied HEAD: %v", err)
	}
	stripped := limitedGuard(spoiledHead{m, func(o *engine.Object) error {
		o.ETag = ""
		return nil
	}})
	err := tryPut(t, stripped, 2, "k", "2", &engine.PutOptions{Read: readToReplace(t, stripped, "k").Read})
	if !strings.Contains(wantRefusal(t, err, engine.ErrStoreUnsafe).Error(), "without an ETag") || m.Puts != 1 {
		t.Errorf("a HEAD without an ETag: %v after %d PUTs", err, m.Puts)
	}
}

// While token 5 is at work, a consumer deletes what it has read, and token 6 creates the same bytes.
func TestSlowWorkAfterAReadMeetsTheSameETag(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := mems3.New()
		g := limitedGuard(m)
		mustPut(t, g, 1, "k", "same", nil)
		o := readToReplace(t, g, "k")
		time.Sleep(2 * time.Second)
		m.Remove("k")
		mustPut(t, limitedGuard(m), 6, "k", "same", nil)
		wantRefusal(t, tryPut(t, g, 5, "k", "5", o), engine.ErrStale)
	})
}

// A request's time limit counts from the HEAD that it rests on.
func TestSlowWorkAfterAReadSpendsNoAttempt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := engine.New(mems3.New(), &engine.Options{MaxAttempts: 1, Profile: func(context.Context) (engine.Profile, error) {
			return engine.Profile{Pass: true, TimeLimited: true}, nil
		}})
		mustPut(t, g, 1, "k", "1", nil)
		o := readToReplace(t, g, "k")
		time.Sleep(time.Minute)
		mustPut(t, g, 2, "k", "2", o)
	})
}

func TestReadCountsForOneSecond(t *testing.T) {
	for work, heads := range map[time.Duration]int{time.Second: 0, time.Second + 1: 1} {
		synctest.Test(t, func(t *testing.T) {
			m := mems3.New()
			g := limitedGuard(m)
			mustPut(t, g, 1, "k", "1", nil)
			o := readToReplace(t, g, "k")
			time.Sleep(work)
			m.Heads = 0
			mustPut(t, g, 2, "k", "2", o)
			if m.Heads != heads {
				t.Errorf("%d HEADs after %v, want %d", m.Heads, work, heads)
			}
		})
	}
}
