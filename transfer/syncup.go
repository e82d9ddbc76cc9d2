package transfer

import (
	"context"
	"iter"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/dirsync"
	"github.com/s3fence/s3fence/internal/front"
)

// A Source is a tree of files to upload. [Dir] returns one.
type Source dirsync.Source

// Dir returns the Source for the tree in a local directory. An empty path is invalid; the working directory is ".".
func Dir(path string) Source { return Source(dirsync.Dir(path)) }

// A Walk selects the files of a [Source]. The zero value of each field means its default.
type Walk struct {
	// Rules select names. A directory that they exclude completely is not read. Default: everything.
	Rules Rules
	// NoFollow skips symbolic links. Default: they are followed wherever they lead.
	NoFollow bool
}

// UploadOptions say which files to upload, and how. The zero value of each field means its default.
type UploadOptions struct {
	Walk
	// Put says how to write each file. If its ContentType is empty, the file extension decides. WriteID must be
	// zero, since there are many writes. Deletions get its Sequence. With its DryRun, nothing is
	// written, and the outcomes are those of a real run.
	Put guard.PutOptions
	// Concurrency is how many files to upload concurrently, at most 4,096. Default: it adapts to the store.
	Concurrency int
	// FailFast starts no more files after the first that is refused or fails. Default: the others continue.
	FailFast bool
}

// SyncUpOptions configure a SyncUp.
type SyncUpOptions struct {
	UploadOptions
	SyncOptions
}

// SyncUp makes the keys under prefix a mirror of src, using tok for every write. It uploads the files that are missing
// or different in the store. With Delete it then deletes the objects that have no file, after all uploads succeeded.
// opts may be nil.
//
// SyncUp reads every file that has the same size as its object, and compares it with the ETag or the store's checksum.
// If neither identifies the content, the file is uploaded. If Put sets CacheControl or a header whose name begins
// with Content, a file is also uploaded if its object has another value there.
//
// tok must belong to an exclusive scope, because an unchanged object keeps its old number. Otherwise SyncUp writes
// nothing, and yields [guard.ErrInvalid]. It claims the scope before it lists; call [guard.Guard.Release] afterwards.
// Deletions include unfenced objects. Objects outside the scope's prefixes are [Kept].
//
// Folder markers are never deleted. Neither is the object of anything that exists in the source but is not uploaded,
// such as an unreadable file, a link that is not followed, or a file that the rules exclude.
//
// The errors of files are those of reading them and of [guard.Guard.Put]. A file also fails if it changes or
// grows during its upload. A file that has [Vanished] stops neither the other uploads nor the deletions, and keeps its
// object, but the sequence then ends with an error. Exclude temporary files to avoid that.
func SyncUp(ctx context.Context, g *guard.Guard, tok guard.Token, src Source, prefix string, opts *SyncUpOptions) iter.Seq2[Result, error] {
	if opts == nil {
		opts = new(SyncUpOptions)
	}
	return results(dirsync.SyncUp(ctx, front.Engine(g), tok, dirsync.Source(src), prefix, &dirsync.SyncUpOptions{
		UploadOptions: dirsync.UploadOptions{
			Walk: dirsync.Walk{Rules: opts.Rules.dirsync(), NoFollow: opts.NoFollow},
			Put:  front.PutOptions(&opts.Put), Concurrency: opts.Concurrency, FailFast: opts.FailFast,
		},
		SyncOptions: opts.dirsync(),
	}))
}
