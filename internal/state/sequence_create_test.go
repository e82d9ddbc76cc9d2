package state_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/s3fence/s3fence/internal/state"
)

// A supervisor creates the file and gives it to the job's user, who could not open the supervisor's lock file.
func TestCreateLeavesOnlyItsFile(t *testing.T) {
	dir := t.TempDir()
	if err := state.CreateSequence(filepath.Join(dir, "sequence")); err != nil {
		t.Fatal(err)
	}
	if files, err := os.ReadDir(dir); err != nil || len(files) != 1 {
		t.Errorf("the directory has %v: %v", files, err)
	}
}
