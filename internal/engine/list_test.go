package engine_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/mems3"
	"github.com/s3fence/s3fence/internal/testhelp/noise"
)

func TestWalk(t *testing.T) {
	for _, lists := range []bool{false, true} {
		m := mems3.New()
		m.ListsMetadata = lists
		g := newGuard(m)
		plantUnconverted(m, token(t, 1))
		for i := range 40 {
			mustPut(t, g, 5, fmt.Sprintf("dir/%03d", i), "x", nil)
		}
		mustPut(t, g, 5, "a", "x", nil)
		mustPut(t, g, 5, "dir0", "x", nil)
		plantTombstone(m, token(t, 6), "dir/007")
		m.Overwrite("dir/008", "theirs", nil)
		m.Overwrite("dir/009", "theirs", map[string]string{engine.RecordKey: "48"})

		keys := func(prefix string, o *engine.WalkOptions) (keys []string) {
			t.Helper()
			for info, err := range g.Walk(t.Context(), prefix, o) {
				if err != nil && (info.Key != "dir/009" || engine.ReasonOf(err) != engine.ErrCorruptRecord) {
					t.Fatal(err)
				}
				if info.Key == "dir/008" && info.Record != nil || info.Key == "dir/010" && (info.Record == nil || info.Record.Number != 5 || info.Size != 1) {
					t.Errorf("%+v", info)
				}
				keys = append(keys, info.Key)
			}
			return keys
		}
		all := keys("dir/", nil)
		if len(all) != 39 || !slices.IsSorted(all) || slices.Contains(all, "dir/007") {
			t.Errorf("lists=%v: %v", lists, all)
		}
		if got := keys("dir/", &engine.WalkOptions{Tombstones: true, Concurrency: 1}); len(got) != 40 {
			t.Errorf("with tombstones: %v", got)
		}
		if got := keys("dir/", &engine.WalkOptions{StartAfter: "dir/037"}); !slices.Equal(got, []string{"dir/038", "dir/039"}) {
			t.Errorf("start after: %v", got)
		}
		if got := keys("", &engine.WalkOptions{Delimiter: "/"}); !slices.Equal(got, []string{"a", "dir/", "dir0"}) {
			t.Errorf("delimiter: %v", got)
		}
		if got := keys("", &engine.WalkOptions{Delimiter: "/", Own: true}); !slices.Equal(got, []string{".s3fence/", "a", "dir/", "dir0"}) {
			t.Errorf("own: %v", got)
		}
		if heads := m.Heads; lists {
			keys("", nil)
			if m.Heads != heads {
				t.Errorf("%d HEADs where the listing says it all", m.Heads-heads)
			}
		}
		for range g.Walk(t.Context(), "", nil) {
			break // nothing hangs
		}
	}
}

// A walk with Listed observes no object; a tombstone shows where the listing has metadata.
func TestWalkListed(t *testing.T) {
	for lists, want := range map[bool]int{false: 3, true: 2} {
		m := mems3.New()
		m.ListsMetadata = lists
		g := newGuard(m)
		for _, key := range []string{"a", "b", "c"} {
			mustPut(t, g, 5, key, "xyz", nil)
		}
		plantTombstone(m, token(t, 6), "b")
		heads, n := m.Heads, 0
		for info, err := range g.Walk(t.Context(), "", &engine.WalkOptions{Listed: true}) {
			if err != nil {
				t.Fatal(err)
			}
			if n++; info.ETag == "" || info.Size < 3 || (info.Metadata != nil) != lists || (info.Record != nil) != lists {
				t.Errorf("%t: %+v", lists, info)
			}
		}
		if n != want || m.Heads != heads {
			t.Errorf("%t: %d objects, %d looks", lists, n, m.Heads-heads)
		}
	}
}

func TestWalkErrors(t *testing.T) {
	m := mems3.New()
	for i := range 5 {
		mustPut(t, newGuard(m), 5, fmt.Sprint(i), "x", nil)
	}
	count := func(ctx context.Context) (n int, last error) {
		for _, err := range newGuard(m).Walk(ctx, "", nil) {
			if last = err; err == nil {
				n++
			}
		}
		return n, last
	}
	m.Before = once("list", 1, errLost)
	if n, err := count(t.Context()); n != 5 || err != nil {
		t.Errorf("an error that passes: %d, %v", n, err)
	}
	m.Before = always("list", engine.ErrDenied)
	if n, err := count(t.Context()); n != 0 || !errors.Is(err, engine.ErrDenied) {
		t.Errorf("denied: %d, %v", n, err)
	}
	m.Before = func(op, key string) error {
		if op == "head" && key == "3" {
			return engine.ErrDenied
		}
		return nil
	}
	if n, err := count(t.Context()); n != 3 || !errors.Is(err, engine.ErrDenied) {
		t.Errorf("one denied: %d, %v", n, err)
	}
	m.Before = func(op, key string) error {
		if op == "head" && key == "3" {
			m.Remove("3")
		}
		return nil
	}
	if n, err := count(t.Context()); n != 4 || err != nil {
		t.Errorf("one gone: %d, %v", n, err)
	}
	m.Before = nil
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if n, err := count(ctx); n != 0 || !errors.Is(err, context.Canceled) {
		t.Errorf("canceled: %d, %v", n, err)
	}
}

func TestGetFloor(t *testing.T) {
	m := mems3.New()
	g := newGuard(m)
	mustPut(t, g, 5, "k", "five", nil)
	plantTombstone(m, token(t, 5), "gone")
	m.Overwrite("theirs", "x", nil)
	info, err := g.Stat(t.Context(), "k")
	if err != nil {
		t.Fatal(err)
	}
	floor := engine.Floor{Fence: info.Record.Fence(), Issuer: info.Record.Issuer, Scope: info.Record.Scope}
	other := token(t, 5).Floor()
	other.Issuer = engine.IssuerID{3}
	for _, tt := range []struct {
		key    string
		floor  engine.Floor
		reason engine.Reason
		is     error
	}{
		{"k", floor, "", nil},
		{"k", token(t, 4).Floor(), "", nil},
		{"k", engine.Floor{Fence: engine.Fence{Number: 5, Sequence: 2}}, engine.ErrStale, nil},
		{"k", token(t, 6).Floor(), engine.ErrStale, nil},
		{"k", other, engine.ErrIssuerMismatch, nil},
		{"k", engine.Floor{Fence: engine.Fence{Number: 1}, Scope: "other"}, engine.ErrScopeMismatch, nil},
		{"gone", token(t, 5).Floor(), "", engine.ErrNotFound},
		{"gone", token(t, 6).Floor(), engine.ErrStale, nil},
		{"theirs", token(t, 1).Floor(), engine.ErrUnfenced, nil},
		{"never", token(t, 1).Floor(), engine.ErrFenceLost, engine.ErrNotFound},
		{"never", engine.Floor{}, "", engine.ErrNotFound},
	} {
		_, body, err := g.Get(t.Context(), tt.key, &engine.GetOptions{Floor: tt.floor})
		if engine.ReasonOf(err) != tt.reason || tt.is != nil && !errors.Is(err, tt.is) || (err == nil) != (tt.reason == "" && tt.is == nil) {
			t.Errorf("%s from %v: %v", tt.key, tt.floor, err)
		}
		if body != nil {
			_ = body.Close()
		}
	}
	_, _, err = g.Get(t.Context(), "k", &engine.GetOptions{Floor: token(t, 6).Floor()})
	if want := "stale object s3://mem/k: it holds 5 (scope nightly/report), and the reader has seen 6"; err.Error() != want {
		t.Errorf("got  %v\nwant %s", err, want)
	}
}

// An error does not repeat what the store's message says about the request.
func TestErrorsInWords(t *testing.T) {
	for _, tt := range []struct {
		op, says string
		do       func(g *engine.Guard) error
	}{
		{"list", "list s3://mem/dir/", func(g *engine.Guard) (failed error) {
			for _, failed = range g.Walk(t.Context(), "dir/", nil) {
			}
			return failed
		}},
		{"create-upload", "begin a multipart upload of s3://mem/new", func(g *engine.Guard) error {
			_, err := g.Put(t.Context(), token(t, 5), "new", engine.Bytes(noise.Bytes(1, 17*mib)), nil)
			return err
		}},
		{"create-upload", "begin a multipart upload of s3://mem/k", func(g *engine.Guard) error {
			_, err := newOwner(g.Store()).Adopt(t.Context(), ownerToken(t, 5), "k", nil)
			return err
		}},
		{"tags", "read the tags of s3://mem/k", func(g *engine.Guard) error {
			_, err := newOwner(g.Store()).Adopt(t.Context(), ownerToken(t, 5), "k", nil)
			return err
		}},
	} {
		m := mems3.New()
		m.Overwrite("k", "theirs", nil)
		g := newGuard(m)
		m.Before = always(tt.op, fmt.Errorf("%s: %w", tt.says, engine.ErrDenied))

		if err := tt.do(g); err == nil || err.Error() != tt.says+": access denied" {
			t.Errorf("%s: %v", tt.says, err)
		}
		// A store with terse errors.
		m.Before = always(tt.op, engine.ErrDenied)
		if err := tt.do(g); err == nil || !strings.Contains(err.Error(), "s3://mem/") || !strings.HasSuffix(err.Error(), ": access denied") {
			t.Errorf("%s: %v", tt.says, err)
		}
	}
}
