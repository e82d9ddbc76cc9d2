package engine_test

import (
	"context"
	"errors"
	"iter"
	"slices"
	"strings"
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/mems3"
)

func TestLost(t *testing.T) {
	keys := func(m *mems3.Store, ctx context.Context, prefix string) (keys []string, last error) {
		for key, err := range newGuard(m).Lost(ctx, prefix) {
			if err != nil {
				last = err
				continue
			}
			keys = append(keys, key)
		}
		return keys, last
	}
	for _, versioning := range []engine.Versioning{engine.VersioningOff, engine.VersioningOn, engine.VersioningUnknown} {
		m := mems3.New()
		m.Bucket.Versioning = engine.VersioningOn
		g := newGuard(m)
		for _, key := range []string{"a", "dir/1", "dir/2", "dir/3", "dirty"} {
			mustPut(t, g, 5, key, "x", nil)
			mustPut(t, g, 6, key, "y", &engine.PutOptions{SSE: "aws:kms"})
		}
		m.Overwrite(".s3fence/x", "y", nil)
		mustDelete(t, g, 7, "dir/2", nil) // a tombstone is not lost
		for _, key := range []string{"dir/1", "dir/3", "dirty", ".s3fence/x"} {
			m.Remove(key)
		}
		mustAdopt(t, g, 8, "dir/3", &engine.AdoptOptions{Recover: true})
		m.Bucket.Versioning = versioning
		want := []string{"dir/1", "dirty"}
		if versioning == engine.VersioningOff {
			want = nil
		}
		if got, err := keys(m, t.Context(), ""); !slices.Equal(got, want) || err != nil {
			t.Errorf("versioning %v: %v, %v, want %v", versioning, got, err, want)
		}
		if versioning == engine.VersioningOff {
			continue
		}
		if got, err := keys(m, t.Context(), "dir/"); !slices.Equal(got, []string{"dir/1"}) || err != nil {
			t.Errorf("under dir/: %v, %v", got, err)
		}
		for range newGuard(m).Lost(t.Context(), "") {
			break
		}
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		if got, err := keys(m, ctx, ""); got != nil || !errors.Is(err, context.Canceled) {
			t.Errorf("a done context: %v, %v", got, err)
		}
		// A transient error is retried; a permanent one ends the listing.
		failures := 1
		m.Before = func(op, _ string) error {
			if op == "list" && failures > 0 {
				failures--
				return errors.New("no answer")
			}
			return nil
		}
		if got, err := keys(m, t.Context(), ""); !slices.Equal(got, want) || err != nil {
			t.Errorf("after an error: %v, %v", got, err)
		}
		failures = 1000
		if got, err := keys(m, t.Context(), ""); got != nil || err == nil {
			t.Errorf("errors for ever: %v, %v", got, err)
		}
	}
}

// faltering is a store whose listings fail after their first entry.
type faltering struct{ *mems3.Store }

func (f faltering) List(ctx context.Context, o engine.ListOptions) iter.Seq2[engine.Listed, error] {
	return func(yield func(engine.Listed, error) bool) {
		for l, err := range f.Store.List(ctx, o) {
			if yield(l, err) {
				yield(engine.Listed{}, errLost)
			}
			return
		}
	}
}

func TestProgressResetsTheRetriesOfLost(t *testing.T) {
	m := mems3.New()
	m.Bucket.Versioning = engine.VersioningOn
	want := strings.Split("abcdefghijkl", "")
	for _, key := range want {
		m.Overwrite(key, "x", nil)
		m.Remove(key)
	}
	if got := namesOrReasons(newGuard(faltering{m}).Lost(t.Context(), ""), strings.Clone); !slices.Equal(got, want) {
		t.Error(got)
	}
}
