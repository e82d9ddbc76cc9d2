package guard_test

import (
	"context"
	"errors"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/testhelp/mems3"
)

// readToReplace returns the options of a write that replaces what g reads at key.
func readToReplace(t *testing.T, g *guard.Guard, key string) *guard.PutOptions {
	t.Helper()
	info, body, err := g.Get(t.Context(), key, &guard.GetOptions{ToReplace: true})
	if err != nil || info.Requests != 2 {
		t.Fatalf("%d requests, %v", info.Requests, err)
	}
	body.Close()
	return &guard.PutOptions{IfETag: info.ETag, Read: &info}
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
		"an older token":      {2, []string{"2"}, guard.ErrPreconditionFailed, 1, "2"},
		"a newer token":       {6, []string{"6"}, guard.ErrStale, 1, "6"},
		"the ETag comes back": {6, []string{"6", "1"}, guard.ErrStale, 1, "1"},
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
	guard.Store
	cache guard.Store
}

func (s cachedStore) Get(ctx context.Context, key string, o guard.ReadOptions) (guard.Object, io.ReadCloser, error) {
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
	for name, o := range map[string]*guard.PutOptions{
		"a cached GET":   readToReplace(t, g, "k"),
		"another key":    readToReplace(t, g, "other"),
		"another bucket": readToReplace(t, limitedGuard(old), "k"),
		"made by hand":   {IfETag: etag, Read: &guard.Info{Key: "k", Object: old.Newest("k").Object}},
	} {
		if err := tryPut(t, g, 5, "k", "late", o); !errors.Is(err, guard.ErrStale) {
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
	mustPut(t, limitedGuard(m), 2, "k", "2", &guard.PutOptions{Adopt: true, SSE: "aws:kms"})
	wantRefusal(t, tryPut(t, g, 1, "k", "1", unfenced), guard.ErrStale)

	o := readToReplace(t, g, "k")
	o.SSE = "aws:kms"
	newer := mustPut(t, limitedGuard(m), 4, "k", "4", kms)
	o.DryRun = true
	wantRefusal(t, tryPut(t, g, 3, "k", "3", o), guard.ErrStale)
	o.DryRun = false
	o.IfETag = newer.ETag
	mustPut(t, g, 5, "k", "5", o)
}

func TestReadIsIgnoredWhereETagsComeBack(t *testing.T) {
	g := newGuard(mems3.New())
	mustPut(t, g, 1, "k", "same", nil)
	o := readToReplace(t, g, "k")
	o.AcceptRepeatableETag = true
	mustPut(t, g, 3, "k", "same", &guard.PutOptions{AcceptRepeatableETag: true})
	wantRefusal(t, tryPut(t, g, 2, "k", "late", o), guard.ErrStale)
}

// The memory and the versions count as they do after the write's own HEAD.
func TestReadOfAKeyThatLostItsNumber(t *testing.T) {
	m := mems3.New()
	m.Bucket.Versioning = guard.VersioningOn
	g := limitedGuard(m)
	mustPut(t, g, 1, "k", "1", nil)
	first := m.Newest("k")
	mustPut(t, g, 9, "k", "9", nil)
	m.Overwrite("k", "1", first.Metadata)
	wantRefusal(t, tryPut(t, g, 5, "k", "5", readToReplace(t, g, "k")), guard.ErrFenceLost)

	m.Overwrite("k", "plain", nil)
	o := readToReplace(t, g, "k")
	o.Adopt = true
	o.SSE = "aws:kms"
	wantRefusal(t, tryPut(t, g, 5, "k", "5", o), guard.ErrStale)
	for _, sse := range []string{"aws:kms", ""} {
		o.SSE = sse
		m.Before = once("list", 1, guard.ErrDenied)
		if err := tryPut(t, g, 5, "k", "5", o); !errors.Is(err, guard.ErrDenied) {
			t.Errorf("without the versions: %v", err)
		}
	}
}

// A spoiledHead passes the answer to each HEAD through a function.
type spoiledHead struct {
	guard.Store
	spoil func(*guard.Object) error
}

func (s spoiledHead) Head(ctx context.Context, key string, o guard.HeadOptions) (guard.Object, error) {
	obj, _ := s.Store.Head(ctx, key, o)
	err := s.spoil(&obj)
	return obj, err
}

// A failed HEAD does not fail the read, and the write sends its own.
func TestReadWithAFailedHead(t *testing.T) {
	m := mems3.New()
	mustPut(t, limitedGuard(m), 1, "k", "1", nil)
	denied := limitedGuard(spoiledHead{m, func(*guard.Object) error { return guard.ErrDenied }})
	if err := tryPut(t, denied, 2, "k", "2", readToReplace(t, denied, "k")); !errors.Is(err, guard.ErrDenied) {
		t.Errorf("a denied HEAD: %v", err)
	}
	stripped := limitedGuard(spoiledHead{m, func(o *guard.Object) error {
		o.ETag = ""
		return nil
	}})
	err := tryPut(t, stripped, 2, "k", "2", &guard.PutOptions{Read: readToReplace(t, stripped, "k").Read})
	if !strings.Contains(wantRefusal(t, err, guard.ErrStoreUnsafe).Error(), "without an ETag") || m.Puts != 1 {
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
		wantRefusal(t, tryPut(t, g, 5, "k", "5", o), guard.ErrStale)
	})
}

// A request's time limit counts from the HEAD that it rests on.
func TestSlowWorkAfterAReadSpendsNoAttempt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := guard.New(mems3.New(), &guard.Options{MaxAttempts: 1, Profile: func(context.Context) (guard.Profile, error) {
			return guard.Profile{Pass: true, TimeLimited: true}, nil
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
