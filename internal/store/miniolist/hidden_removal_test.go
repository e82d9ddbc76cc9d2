package miniolist

import (
	"errors"
	"io"
	"slices"
	"strings"
	"testing"
)

// Each key has its own page of the listing, and is deleted as soon as it is yielded.
func TestRemovalDeletesNothingThatItReveals(t *testing.T) {
	for _, end := range []error{nil, io.ErrUnexpectedEOF} {
		var deleted []string
		listing := func(yield func(string, error) bool) {
			for _, key := range []string{"a", "a.b", "a.b.c", "a.b/x", "a/", "a/x", "b", "b/x"} {
				hider, hidden := strings.CutSuffix(key, "/x")
				if (!hidden || slices.Contains(deleted, hider)) && !yield(key, nil) {
					return
				}
			}
			if end != nil {
				yield("", end)
			}
		}
		var last error
		for key, err := range new(Removal).Keys(listing) {
			last = err
			if err == nil {
				deleted = append(deleted, key)
			}
		}
		slices.Sort(deleted)
		if want := []string{"a", "a.b", "a.b.c", "a/", "b"}; !slices.Equal(deleted, want) || !errors.Is(last, end) {
			t.Errorf("got %q and %v, want %q and %v", deleted, last, want, end)
		}
	}
}
