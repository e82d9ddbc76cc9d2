package dirsync

import (
	"context"
	"fmt"
	"iter"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/mems3"
)

func TestGuessedNamesAreThoseOfTheWalk(t *testing.T) {
	src := Dir(tree(t, map[string]string{"a": "", "b-old/x": "", "b/c/d": "", "b/c.tmp": "", "b/e": "", "b0": "", "cache/x": "", "z": ""}))
	w := Walk{Rules: parseRules(t, "-*.tmp -cache/")}
	var got, want []string
	for e := range src.entries(t.Context(), w, sorted) {
		want = append(want, e.Name)
	}
	src.guessNames(t.Context(), w.Rules, "", func(name string) bool {
		got = append(got, name)
		return true
	})
	if !slices.Equal(got, want) || len(got) != 6 {
		t.Errorf("got %q, want %q", got, want)
	}
}

// A rangedStore is on AWS, and records where its listings start.
type rangedStore struct {
	engine.Store
	mu     sync.Mutex
	starts []string
}

func (*rangedStore) OnAWS(context.Context) bool { return true }

func (r *rangedStore) List(ctx context.Context, o engine.ListOptions) iter.Seq2[engine.Listed, error] {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.starts = append(r.starts, o.StartAfter)
	return r.Store.List(ctx, o)
}

// The file at which the ranges meet has no object, and its neighbours must survive.
func TestSyncDownInRanges(t *testing.T) {
	m := mems3.New()
	dir := t.TempDir()
	split := fmt.Sprintf("%04d", engine.RangeKeys-1)
	for i := range engine.RangeKeys + 5 {
		name := fmt.Sprintf("%04d", i)
		if err := os.WriteFile(filepath.Join(dir, name), nil, 0o600); err != nil {
			t.Fatal(err)
		}
		m.Overwrite("m/"+name, "", nil)
	}
	m.Remove("m/" + split)
	m.Overwrite("m/"+split+"-new", "", nil)
	store := &rangedStore{Store: m}
	down := collect(SyncDown(t.Context(), engine.New(store, nil), "m", dir, &SyncDownOptions{SyncOptions: SyncOptions{Delete: true}}))
	if n := down.count("unchanged"); n != engine.RangeKeys+4 || !slices.Contains(store.starts, "m/"+split) {
		t.Errorf("%d unchanged, in listings after %q", n, store.starts)
	}
	down.lines = slices.DeleteFunc(down.lines, func(line string) bool { return line[4:] == " unchanged" })
	down.want(t, nil, split+" deleted", split+"-new fetched")
}
