package nested

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"slices"

	"github.com/s3fence/s3fence/cmd/s3fence/internal/rundir"
	"github.com/s3fence/s3fence/internal/base/scopename"
)

func watched(url string) string { return fmt.Sprintf("wrote-%.16x", sha256.Sum256([]byte(url))) }

// Watch makes the run's commands note their writes at url, which is an object, or a prefix with its slash.
func (r Run) Watch(url string) error {
	name := r.file(watched(url))
	return errors.Join(os.WriteFile(name, notYet, 0o600), rundir.Share(name))
}

// Watches reports whether r, or a run around it, has called [Run.Watch] for url.
func (r Run) Watches(url string) bool {
	return slices.ContainsFunc(r.withOuter(), func(run Run) bool { return exists(run.file(watched(url))) })
}

// WroteAt reports whether a command in the run has made a guarded write at a watched URL.
func (r Run) WroteAt(url string) bool { return r != "" && r.noted(watched(url)) }

// noteWriteAt notes a write for the object and for each prefix that contains it.
func (r Run) noteWriteAt(object string) {
	for _, url := range append(slices.Collect(scopename.Folders(object)), object) {
		_ = os.Truncate(r.file(watched(url)), 0) // it fails unless the URL is watched
	}
}
