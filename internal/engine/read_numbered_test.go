package engine_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/mems3"
)

// In a numbered scope, a small floor is a build and its attempt, and a large one is the stored form.
func TestFloorOfANumberedScope(t *testing.T) {
	for _, tt := range []struct {
		held  engine.Number
		floor engine.Fence
		want  error
		says  string
	}{
		{engine.Number{Run: 41}, engine.Fence{Number: 42}, engine.ErrStale, "it holds 41 (scope site), and the reader has seen 42"},
		{engine.Number{Run: 41, Attempt: 9}, engine.Fence{Number: 42}, engine.ErrStale, ""},
		{engine.Number{Run: 42}, engine.Fence{Number: 42}, nil, ""},
		{engine.Number{Run: 42}, engine.Fence{Number: 42, Sequence: 1}, engine.ErrStale, "the reader has seen 42.1"},
		{engine.Number{Run: 42, Attempt: 10}, engine.Fence{Number: 42, Sequence: 9}, nil, ""},
		{engine.Number{Run: 43}, engine.Fence{Number: 42, Sequence: 9}, nil, ""},
		{engine.Number{Run: 9e6}, engine.Fence{Number: 9e6}, nil, ""},
		{engine.Number{Run: 9e6}, engine.Fence{Number: 1e12 - 1}, engine.ErrStale, ""},
		{engine.Number{Run: 9e6}, engine.Fence{Number: 9e6, Sequence: 1e4}, engine.ErrInvalid, "at most 4 digits"},
		{engine.Number{Run: 1}, engine.Fence{Number: 1e12, Sequence: 1}, nil, ""},
		{engine.Number{Run: 42}, engine.Fence{Number: 42e12, Sequence: 2}, engine.ErrStale, "the reader has seen 42#2"},
	} {
		tok, err := tt.held.Token("site", "")
		if err != nil {
			t.Fatal(err)
		}
		m := mems3.New()
		r := engine.Record{Issuer: tok.Issuer(), Scope: "site", Number: tok.Number(), Sequence: 1, State: engine.Live}
		m.Overwrite("k", "x", map[string]string{engine.RecordKey: r.String()})
		g := newGuard(m)
		floor := engine.FloorAt(tt.floor.Number, tt.floor.Sequence)
		_, _, ofGet := g.Get(t.Context(), "k", &engine.GetOptions{Floor: floor})
		_, ofDownload := g.Download(t.Context(), "k", target(t), &engine.DownloadOptions{Floor: floor})
		for _, err := range []error{ofGet, ofDownload} {
			if !errors.Is(err, tt.want) || (err != nil && !strings.Contains(err.Error(), tt.says)) {
				t.Errorf("build %s, floor %+v: %v, want %v", tt.held, tt.floor, err, tt.want)
			}
		}
		for _, own := range []engine.Floor{tok.Floor(), {Fence: r.Fence(), Issuer: r.Issuer, Scope: r.Scope}, {Fence: engine.Fence{Number: tt.held.Run, Sequence: 1}}} {
			if _, _, err := g.Get(t.Context(), "k", &engine.GetOptions{Floor: own}); err != nil {
				t.Errorf("build %s is below its own floor: %v", tt.held, err)
			}
		}
	}
}
