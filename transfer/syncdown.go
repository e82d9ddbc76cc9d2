package transfer

import (
	"context"
	"iter"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/dirsync"
	"github.com/s3fence/s3fence/internal/front"
)

// DownloadOptions say which objects to download, and how. The zero value of each field means its default.
type DownloadOptions struct {
	// Rules select names below the prefix. Default: everything.
	Rules Rules
	// Concurrency is how many objects to download concurrently, at most 4,096. Default: it adapts to the store.
	Concurrency int
	// FailFast starts no more objects after the first that is refused or fails. Default: the others continue.
	FailFast bool
	// DryRun changes no file. The outcomes are those of a real run.
	DryRun bool
}

// SyncDownOptions configure a SyncDown.
type SyncDownOptions struct {
	DownloadOptions
	SyncOptions
}

// SyncDown makes the directory dir a mirror of the objects under prefix: it downloads those that are missing or
// different in dir. With Delete it then deletes the files that have no object, after all downloads succeeded. A slash
// is appended to a non-empty prefix that lacks one. opts may be nil.
//
// A file counts as unchanged if it has the object's content. If neither the ETag nor a stored checksum identifies the
// content, the size and the modification time (to the second) must match instead. That time is set to the time at which
// the object was written, also for an unchanged file unless Checksum or SizeOnly is set.
//
// Nothing outside dir is touched, and only regular files are deleted. A file replaces a link of the same name, and a key
// that leads through a link is an error. Files that the rules exclude are kept, and so are files that appeared or
// changed during the run.
//
// If the rules include nothing under prefix, the error is [guard.ErrNotFound], unless AllowEmptySource is set. The
// errors of objects are those of [guard.Guard.Get] and of writing the file.
func SyncDown(ctx context.Context, g *guard.Guard, prefix, dir string, opts *SyncDownOptions) iter.Seq2[Result, error] {
	if opts == nil {
		opts = new(SyncDownOptions)
	}
	return results(dirsync.SyncDown(ctx, front.Engine(g), prefix, dir, &dirsync.SyncDownOptions{
		DownloadOptions: dirsync.DownloadOptions{Rules: opts.Rules.dirsync(), Concurrency: opts.Concurrency, FailFast: opts.FailFast, DryRun: opts.DryRun},
		SyncOptions:     opts.dirsync(),
	}))
}
