package rundir

import (
	"os"
	"path/filepath"
	"strings"

	"github.com/gofrs/flock"
)

const (
	topPrefix         = "s3fence-run-"
	credentialsPrefix = "credentials-"
	// lockName is a file that a run locks before it has credentials. The system unlocks it when the run is killed.
	lockName = "alive"
)

// hold locks the directory, in place of a lock whose file is gone. It may wait for a sweep.
func (d *Dir) hold() error {
	if d.lock != nil {
		_ = d.lock.Close() // it guards nothing
	}
	d.lock = flock.New(filepath.Join(d.top, lockName), flock.SetPermissions(0o600))
	return d.lock.Lock()
}

// sweep removes the credentials of this user's runs that were killed. Their other files stay, since a job can
// outlive its run, and its s3fence commands need them. Whatever fails is left to the next run.
func sweep(tmp string) {
	for _, top := range withPrefix(tmp, topPrefix) {
		if !isOurFolder(top) {
			continue
		}
		lock := flock.New(filepath.Join(top, lockName), flock.SetFlag(os.O_RDWR)) // without the file, nothing shows that the run is dead
		if dead, _ := lock.TryLock(); dead {
			for _, credentials := range withPrefix(top, credentialsPrefix) {
				_ = os.RemoveAll(credentials)
			}
		}
		_ = lock.Close()
	}
}

// withPrefix returns the paths of the entries of dir whose names have the prefix.
func withPrefix(dir, prefix string) (paths []string) {
	entries, _ := os.ReadDir(dir) // it returns those that it could read
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), prefix) {
			paths = append(paths, filepath.Join(dir, e.Name()))
		}
	}
	return paths
}
