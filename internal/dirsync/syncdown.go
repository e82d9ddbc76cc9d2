package dirsync

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"iter"
	"os"
	"time"

	"github.com/s3fence/s3fence/internal/base/fspath"
	"github.com/s3fence/s3fence/internal/base/pool"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/store/tombstone"
)

// SyncDownOptions configure a SyncDown. The zero value of each field means its default.
type SyncDownOptions struct {
	// DownloadOptions are those of [Download].
	DownloadOptions
	SyncOptions
	// Leave lists the paths of local files and directories that are never part of the mirror, such as a
	// command's own files. Default: none.
	Leave []string
}

// SyncDown makes the directory dir a mirror of the objects under prefix: it downloads those that are
// missing or different in dir, as [Download] does. With Delete it then deletes the files that have no
// object, after all downloads succeeded. A slash is appended to a non-empty prefix that lacks one, so
// the object whose key is the prefix itself is not part of the mirror.
//
// A file counts as unchanged if it has the object's content. If neither the ETag nor a stored checksum
// identifies the content, the size and the modification time (to the second) must match instead. That time
// is set to the time at which the object was written, also for an unchanged file unless Checksum or SizeOnly
// is set. With Mirror, unchanged files are not read.
//
// Nothing outside dir is touched, and only regular files are deleted. A file replaces a link of the
// same name. A key that leads through a link is an error, even if the link leads to a directory in dir.
// Unfinished downloads of other processes are [Kept]. Also kept are files that the rules exclude,
// files that appeared or changed during the run, and directories that become empty. If the file
// system ignores case or Unicode normalization, a file is kept if any object's name resolves to it.
//
// SyncDown yields a result for each object and each deletion, with the same errors as Download. An
// error with the zero Result ends the sequence. That error is a listing error, [engine.ErrNotFound] if
// the rules include nothing under prefix, unless AllowEmptySource is set, or one of [ErrEmptySource],
// [ErrTooManyDeletions] and [ErrNotDeleted]. With DryRun, the outcomes are those of a real run.
//
// SyncDown lists as [SyncUp] does, and takes further requests for the downloads. If the store's
// listing has no metadata (as in most stores), it takes one more for each tombstone. Each compared file
// whose MD5 is not the ETag takes one, too, and so does each file to delete. If that file's object
// exists although the listing should have shown it, the file has an error, and nothing is deleted.
//
// Memory holds the names of all entries of each directory that is being read, and with Delete eight
// bytes for each file and a few hundred for each file to delete. On a case-insensitive file system, it
// also holds the names of all objects.
func SyncDown(ctx context.Context, g *engine.Guard, prefix, dir string, opts *SyncDownOptions) iter.Seq2[Result, error] {
	var o SyncDownOptions
	if opts != nil {
		o = *opts
	}
	return func(yield func(Result, error) bool) {
		s := &syncDown{downloader: newDownloader(g, prefix, dir, &o.DownloadOptions), SyncOptions: o.SyncOptions, real: fspath.Real(dir), leave: absolute(o.Leave)}
		s.mirror = true
		s.fetched = s.note
		err := s.check(ctx)
		if err == nil {
			err = s.openIfExists()
		}
		if err == nil {
			err = s.run(ctx, yield)
		}
		cerr := s.close()
		if err == nil {
			err = cerr
		}
		if err != nil && err != errStopped {
			yield(Result{}, err)
		}
	}
}

// A syncDown is a mirror of one prefix in a directory.
type syncDown struct {
	*downloader
	SyncOptions
	real       string // the directory's path, without links
	leave      []string
	excluded   []alias  // of the keys that are left out; only the merge appends to it
	covered    []string // the keys, in order, of listed tombstones that have the name of a directory
	temporary  []Entry  // of other downloads; the merge removes those that have an object
	sawObjects bool     // the listing has shown more than a folder marker
	taken      int      // number of objects included
	nth        int
}

// check validates the options.
func (s *syncDown) check(ctx context.Context) error {
	if err := s.checkRules(ctx); err != nil || s.AllowEmptySource {
		return err
	}
	nothing := "there is nothing"
	for info, err := range s.g.Walk(ctx, s.names.prefix, &engine.WalkOptions{Listed: true}) {
		if err != nil && engine.ReasonOf(err) != engine.ErrCorruptRecord {
			return err
		}
		name, folder := s.names.below(info.Key)
		if folder {
			continue
		}
		if !s.o.Rules.Take(name) {
			nothing = "the patterns include nothing"
			continue
		}
		if mayBeTombstone(info) {
			info, err = s.g.Stat(ctx, info.Key)
			switch {
			case errors.Is(err, engine.ErrNotFound) || (err == nil && tombstone.Is(info.Record)):
				continue
			case err != nil && engine.ReasonOf(err) != engine.ErrCorruptRecord:
				return err
			}
		}
		return nil
	}
	if s.Delete {
		return s.empty(nothing)
	}
	return fmt.Errorf("%w: %s under it", engine.ErrNotFound, nothing)
}

func (s *syncDown) empty(nothing string) error {
	return fmt.Errorf("%w: %s under %q, and everything in %s would be deleted", ErrEmptySource, nothing, s.names.prefix, s.dst)
}

func (s *syncDown) run(ctx context.Context, yield func(Result, error) bool) error {
	probed := s.dir != nil && !s.o.DryRun && s.probe() == nil // an up-to-date mirror may be read-only
	if !probed && s.looksFolded(ctx) {
		s.names.folded = map[string]string{}
	}
	wasThere, err := s.snapshot(ctx)
	if err != nil {
		return err
	}
	listed := time.Now()
	failed := false
	var extras []extra
	var aliases []alias
	hasRules := s.o.Rules.ownFiles()
	for d, err := range pool.RunSized(ctx, s.o.Concurrency, s.tasks(ctx), pair.size, s.more, s.one) {
		s.nth++
		if err != nil {
			return err
		}
		failed = failed || d.err != nil
		if d.gone {
			if e := d.local; e.info != nil && s.Delete && !hasRules(e) {
				extras = append(extras, extra{Entry: e, nth: d.Nth, wasThere: wasThere(e)})
			}
			continue
		}
		if d.alias != nil && d.err == nil {
			aliases = append(aliases, *d.alias)
		}
		s.taken++
		if !yield(d.Result, d.err) {
			return errStopped
		}
	}
	if !s.reportTemporary(yield) {
		return errStopped
	}
	if extras, err = s.withoutAliased(extras, append(aliases, s.excluded...)); err != nil {
		return err
	}
	if err := s.findHidden(ctx, extras, listed); err != nil {
		return err
	}
	return s.deleteExtras(ctx, extras, failed, yield)
}

func (s *syncDown) one(ctx context.Context, nth int, p pair) paired {
	do := p.do
	if do == deleting {
		return paired{done: done{Result: Result{Nth: nth}}, local: p.local, gone: true}
	}
	if do == sending && p.folder && p.info.Size == 0 && s.isFolder(p.object.local) {
		do = skipping
	}
	if do == comparing {
		same, err := s.compare(ctx, p)
		do = sending
		if same {
			do = skipping
		}
		if err != nil {
			p.err = err
		}
	}
	if do == skipping {
		return paired{local: p.local, done: done{Result: Result{
			Name: p.name, File: p.local.Path, Key: p.key, URL: p.info.URL, Outcome: Unchanged, Bytes: p.local.Size, Nth: nth,
		}}}
	}
	d := s.download(ctx, nth, p.object)
	switch {
	case d.err == nil:
	case p.key != "" && mayBeTombstone(p.info) && s.isGone(ctx, p.key):
		// The object counts as deleted even if its file's path was blocked.
		return paired{local: p.local, gone: true}
	case s.o.FailFast:
		s.over.Store(true)
	}
	if p.key == "" { // a file that can't be examined
		d.File = p.local.Path
	}
	return paired{done: d, local: p.local, alias: p.alias, gone: d.err == nil && d.Outcome == NotFound}
}

// isGone reports whether there is certainly no object, or only a tombstone.
func (s *syncDown) isGone(ctx context.Context, key string) bool {
	info, err := s.g.Stat(ctx, key)
	return errors.Is(err, engine.ErrNotFound) || (err == nil && tombstone.Is(info.Record))
}

// compare reports whether an object of the file's size has identical content, or, with SizeOnly,
// whether it is not a tombstone.
func (s *syncDown) compare(ctx context.Context, p pair) (same bool, err error) {
	if s.SizeOnly {
		info, err := s.g.Stat(ctx, p.key)
		return err == nil && !tombstone.Is(info.Record), nil // the download reports any error
	}
	f, err := s.dir.Open(p.object.local)
	if err != nil {
		return false, nil // the download replaces it
	}
	defer f.Close()
	fi, err := f.Stat()
	if err != nil || !fi.Mode().IsRegular() || fi.Size() != p.info.Size {
		return false, nil
	}
	fingerprint := downloadFingerprint(withInode(f, fi))
	info, same, known, err := sameBytes(ctx, s.g, p.info, engine.ReaderAt(f, fi.Size()))
	if err != nil {
		return false, nil // the download reports it
	}
	sameTime := sameSecond(fi.ModTime(), info.LastModified)
	if !same {
		return !known && !s.Checksum && !p.changed && sameTime, nil
	}
	if !sameTime && mayBeTombstone(info) && s.isGone(ctx, p.key) { // another tool has downloaded the tombstone
		return false, nil
	}
	// A fingerprint from after setTime could include a concurrent write, so the next run reads such a file once more.
	s.remember(p.key, fi.Size(), fingerprint, info.ETag)
	return sameTime || s.Checksum || s.setTime(p.object, fi, info.LastModified), nil
}

// setTime gives a file the time of its object, as a download would. It returns false if that fails, or if the file is
// no longer the one that was compared.
func (s *syncDown) setTime(o object, was fs.FileInfo, mtime time.Time) bool {
	now, err := s.dir.Lstat(o.local)
	if err != nil || now.Size() != was.Size() || !now.ModTime().Equal(was.ModTime()) || !os.SameFile(now, was) {
		return false
	}
	return s.o.DryRun || s.dir.Chtimes(o.local, time.Time{}, mtime) == nil
}

// note remembers a file that was downloaded.
func (s *syncDown) note(o object, info engine.Info) {
	if s.Mirror == nil {
		return
	}
	if fi, err := s.dir.Lstat(o.local); err == nil {
		s.remember(o.key, fi.Size(), downloadFingerprint(withInodeAt(s.dir.FS(), o.name, fi)), info.ETag)
	}
}
