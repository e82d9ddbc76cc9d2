package guard_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/base/minattempt"
	"github.com/s3fence/s3fence/internal/testhelp/mems3"
)

// In a numbered scope, a small floor is a build and its attempt, and a large one is the stored form.
func TestFloorOfANumberedScope(t *testing.T) {
	for _, tt := range []struct {
		held  guard.Number
		floor guard.Fence
		want  error
		says  string
	}{
		{guard.Number{Run: 41}, guard.Fence{Number: 42}, guard.ErrStale, "it holds 41 (scope site), and the reader has seen 42"},
		{guard.Number{Run: 41, Attempt: 9}, guard.Fence{Number: 42}, guard.ErrStale, ""},
		{guard.Number{Run: 42}, guard.Fence{Number: 42}, nil, ""},
		{guard.Number{Run: 42}, guard.Fence{Number: 42, Sequence: 1}, guard.ErrStale, "the reader has seen 42.1"},
		{guard.Number{Run: 42, Attempt: 10}, guard.Fence{Number: 42, Sequence: 9}, nil, ""},
		{guard.Number{Run: 43}, guard.Fence{Number: 42, Sequence: 9}, nil, ""},
		{guard.Number{Run: 9e6}, guard.Fence{Number: 9e6}, nil, ""},
		{guard.Number{Run: 9e6}, guard.Fence{Number: 1e12 - 1}, guard.ErrStale, ""},
		{guard.Number{Run: 9e6}, guard.Fence{Number: 9e6, Sequence: 1e4}, guard.ErrInvalid, "at most 4 digits"},
		{guard.Number{Run: 1}, guard.Fence{Number: 1e12, Sequence: 1}, nil, ""},
		{guard.Number{Run: 42}, guard.Fence{Number: 42e12, Sequence: 2}, guard.ErrStale, "the reader has seen 42#2"},
	} {
		tok, err := tt.held.Token("site", "")
		if err != nil {
			t.Fatal(err)
		}
		m := mems3.New()
		r := guard.Record{Issuer: tok.Issuer(), Scope: "site", Number: tok.Number(), Sequence: 1, State: guard.Live}
		m.Overwrite("k", "x", map[string]string{guard.RecordKey: r.String()})
		g := newGuard(m)
		floor := guard.Floor{Fence: tt.floor}
		typed := minattempt.With(t.Context(), tt.floor.Sequence) // as --min-token does
		_, _, ofGet := g.Get(typed, "k", &guard.GetOptions{Floor: floor})
		_, ofDownload := g.Download(typed, "k", target(t), &guard.DownloadOptions{Floor: floor})
		for _, err := range []error{ofGet, ofDownload} {
			if !errors.Is(err, tt.want) || (err != nil && !strings.Contains(err.Error(), tt.says)) {
				t.Errorf("build %s, floor %+v: %v, want %v", tt.held, tt.floor, err, tt.want)
			}
		}
		for _, own := range []guard.Floor{tok.Floor(), r.Floor(), {Fence: guard.Fence{Number: tt.held.Run, Sequence: 1}}} {
			if _, _, err := g.Get(t.Context(), "k", &guard.GetOptions{Floor: own}); err != nil {
				t.Errorf("build %s is below its own floor: %v", tt.held, err)
			}
		}
	}
}
