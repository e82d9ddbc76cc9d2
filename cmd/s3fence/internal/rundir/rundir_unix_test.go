//go:build unix

package rundir

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func kept(t *testing.T) (d *Dir, sequence string) {
	t.Helper()
	t.Setenv("TMPDIR", t.TempDir())
	d, err := Create()
	must(t, err)
	t.Cleanup(d.Remove)
	sequence, err = d.NewSequence()
	must(t, errors.Join(err, d.Keep()))
	return d, sequence
}

// The count goes on where it was, whatever is cleaned, and however often.
func TestSequenceOutlastsCleaning(t *testing.T) {
	d, name := kept(t)
	before, err := os.Stat(name)
	must(t, err)
	for i, cleaned := range []string{name, d.Notes, d.top, filepath.Dir(d.top), name} {
		d.mu.Lock() // not while it restores
		must(t, os.RemoveAll(cleaned))
		d.mu.Unlock()
		if n, err := Sequence(name)(t.Context()); n != int64(i+1) || err != nil {
			t.Fatalf("without %s: %d, %v", cleaned, n, err)
		}
	}
	if after, err := os.Stat(name); err != nil || after.Mode() != before.Mode() {
		t.Errorf("%v, %v", after, err)
	}
	d.Remove()
	if _, err := os.Stat(d.top); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("it is left: %v", err)
	}
}

// Nothing is restored into what has taken the folder's name.
func TestFolderWasReplaced(t *testing.T) {
	d, _ := kept(t)
	elsewhere := t.TempDir()
	d.mu.Lock()
	defer d.mu.Unlock()
	must(t, errors.Join(os.RemoveAll(d.top), os.Symlink(elsewhere, d.top)))
	err := d.restore()
	if found, _ := os.ReadDir(elsewhere); err == nil || len(found) > 0 {
		t.Errorf("%v, %v", found, err)
	}
}

// Another user can't find the names that give access.
func TestOthersCanNotList(t *testing.T) {
	d, _ := kept(t)
	for _, name := range []string{d.top, d.Credentials} {
		if info, err := os.Stat(name); err != nil || info.Mode()&0o066 != 0 {
			t.Errorf("%s: %v, %v", name, info, err)
		}
	}
}

// A run that is alive keeps its credentials, also after its directory was restored.
func TestSweepSparesALivingRun(t *testing.T) {
	d, _ := kept(t)
	d.mu.Lock() // so that nothing else restores them
	defer d.mu.Unlock()
	for range 2 {
		sweep(filepath.Dir(d.top))
		_, err := os.Stat(d.Credentials)
		must(t, errors.Join(err, os.RemoveAll(d.top), d.restore()))
	}
}
