// Package transfer mirrors a local directory to a prefix ([SyncUp]), or a prefix to a directory ([SyncDown]), through
// a [guard.Guard]. It transfers the files that have changed, several at a time, and can delete those that the source no
// longer has.
//
// Both functions return an iterator with a [Result] for each file and each deletion. Each loop over the iterator starts a
// new transfer, which stops when the loop exits. An error that comes with a Result concerns that file, and the others
// continue. An error with the zero Result ends the sequence.
package transfer

import (
	"iter"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/dirsync"
)

// SyncOptions say what counts as unchanged, and what to delete. The zero value of each field means its default.
type SyncOptions struct {
	// Checksum compares the content of every file that has the same size as its object. If the store keeps no
	// checksum, SyncDown downloads the object. Default: see [SyncUp] and [SyncDown].
	Checksum bool
	// SizeOnly compares only the sizes. Default: the content is compared too.
	SizeOnly bool
	// Delete removes from the destination whatever the source does not have, once everything has been
	// transferred without error. Deletions
	// are permanent. Files that the rules exclude are kept. Default: nothing is deleted.
	Delete bool
	// MaxDelete is how many deletions are allowed. If there would be more, nothing is deleted. Default: any number.
	// A negative value allows none.
	MaxDelete int
	// AllowEmptySource lets Delete delete everything if the source is empty. Default:
	// [ErrEmptySource], since the disk may not be mounted.
	AllowEmptySource bool
}

func (o SyncOptions) dirsync() dirsync.SyncOptions {
	return dirsync.SyncOptions{Checksum: o.Checksum, SizeOnly: o.SizeOnly, Delete: o.Delete, MaxDelete: o.MaxDelete, AllowEmptySource: o.AllowEmptySource}
}

// Errors that end a mirror before any deletion.
var (
	// ErrEmptySource means that Delete is set, but the source has no file that the rules include.
	ErrEmptySource = dirsync.ErrEmptySource
	// ErrTooManyDeletions means that there would be more than MaxDelete deletions.
	ErrTooManyDeletions = dirsync.ErrTooManyDeletions
	// ErrNotDeleted means that not everything was transferred. It comes after the errors for those files.
	ErrNotDeleted = dirsync.ErrNotDeleted
)

// A Result is the result for one file or one object.
type Result struct {
	// Name is the file's path below the directory, with slashes.
	Name string
	// Key is the object's key.
	Key string
	// Outcome is defined in this package or in package guard. It may be set together with an
	// error: then the object was written although something failed.
	Outcome guard.Outcome
	// Bytes is the size of the file.
	Bytes int64
	// Why is the reason for [Kept].
	Why error
}

// Outcomes besides those of writes, which are in package guard. A deletion has the outcome [guard.Removed].
const (
	// Unchanged means that the destination already has the file, so nothing was sent.
	Unchanged guard.Outcome = dirsync.Unchanged
	// Fetched means that the object was downloaded to the local file.
	Fetched guard.Outcome = dirsync.Fetched
	// NotFound means that the object was deleted after it was listed.
	NotFound guard.Outcome = dirsync.NotFound
	// Vanished means that the file or directory was removed or renamed before it could be read. [SyncUp] then
	// does the rest of its work, and ends with an error.
	Vanished guard.Outcome = dirsync.Vanished
	// Kept means that a file or object is missing from the source, but was not deleted. [Result.Why]
	// gives the reason. With [guard.ErrScopeMismatch], the mirror then fails. It is
	// [guard.ErrPreconditionFailed] for a change after the listing, and another error for a folder marker, an object
	// behind a skipped link, or another download's temporary file.
	Kept guard.Outcome = dirsync.Kept
)

func results(all iter.Seq2[dirsync.Result, error]) iter.Seq2[Result, error] {
	return func(yield func(Result, error) bool) {
		all(func(r dirsync.Result, err error) bool {
			return yield(Result{Name: r.Name, Key: r.Key, Outcome: r.Outcome, Bytes: r.Bytes, Why: r.Why}, err)
		})
	}
}
