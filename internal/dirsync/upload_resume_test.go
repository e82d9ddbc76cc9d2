package dirsync

import (
	"fmt"
	"path/filepath"
	"slices"
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/state"
)

// A caller either keeps its sequence when it resumes, or reserves a new one for each start.
func TestSequencesOfResumedUpload(t *testing.T) {
	for _, tt := range []struct {
		first, second int64
		want          []string
	}{
		{0, 0, []string{"changed replaced 2", "new created 1", "same already-applied 1"}},
		{7, 7, []string{"changed replaced 8", "new created 7", "same already-applied 7"}},
		{1, 2, []string{"changed replaced 2", "new created 2", "same already-applied 1"}},
		{3, 9, []string{"changed replaced 9", "new created 9", "same already-applied 3"}},
	} {
		p := newPlace(t)
		tok := issue(t, p.l, "s")
		dir := tree(t, map[string]string{"changed": "1", "same": "1"})
		file, err := state.Open(filepath.Join(t.TempDir(), "state"))
		if err != nil {
			t.Fatal(err)
		}
		defer file.Close()
		upload := func(j *state.Journal, sequence int64) (lines []string) {
			defer j.Close()
			for r, err := range Upload(t.Context(), p.g, tok, Dir(dir), "m", &UploadOptions{Journal: j, Put: engine.PutOptions{Sequence: sequence}}) {
				if err != nil {
					t.Error(err)
				}
				lines = append(lines, fmt.Sprint(r.Name, " ", r.Outcome, " ", r.Write.Record.Sequence))
			}
			slices.Sort(lines)
			return lines
		}
		j, err := file.Begin(state.Run{}, tok)
		if err != nil {
			t.Fatal(err)
		}
		upload(j, tt.first)
		write(t, filepath.Join(dir, "changed"), "22")
		write(t, filepath.Join(dir, "new"), "1")
		if j, err = file.Resume(state.Run{}); err != nil {
			t.Fatal(err)
		}
		if got := upload(j, tt.second); !slices.Equal(got, tt.want) {
			t.Errorf("sequences %d and %d: got %q, want %q", tt.first, tt.second, got, tt.want)
		}
	}
}
