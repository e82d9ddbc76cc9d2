package dirsync

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"iter"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"time"

	"github.com/s3fence/s3fence/internal/base/fspath"
	"github.com/s3fence/s3fence/internal/base/pool"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/store/s3text"
)

// DownloadOptions configure a Download. The zero value of each field means its default.
type DownloadOptions struct {
	// Rules select names below the prefix. Default: everything.
	Rules Rules
	// Get says how to read each object.
	Get engine.DownloadOptions
	// Concurrency is how many objects to download concurrently. Default: see [DefaultConcurrency].
	Concurrency int
	// FailFast starts no more objects after the first that is refused or fails.
	// Default: the others continue.
	FailFast bool
	// DryRun only reports what would be downloaded.
	DryRun bool
}

// Download downloads all objects under key/ into the directory dir, which is created when the first
// file arrives. It also downloads the object at key itself, unless key is empty or ends in a slash.
// Each file appears only when it is complete, and its checksum is verified if the store keeps one.
// Download yields the result of each object, in order of completion.
//
// Nothing is written outside dir, or under a second name: it is an error if a key can't be the name of a
// file below dir, if its path there leads through a symbolic link, or if another object has the same file
// name. A folder marker (a key that ends in a slash) becomes a directory, unless the rules exclude it.
//
// An error with a Result concerns that object and does not stop the others. It comes from
// [engine.Guard.Download] or from writing the file. An object that was deleted after it was listed has
// the outcome [NotFound], which is not an error. An error with the zero Result ends the sequence. It
// comes from the listing, from creating dir or from the context, or is [engine.ErrNotFound] if there is
// nothing under key.
//
// When the caller exits the loop, Download starts no more objects and waits for those in progress;
// cancel ctx to stop them. Memory use is bounded by Concurrency, except on a case-insensitive file
// system, where Download holds the names of all objects.
func Download(ctx context.Context, g *engine.Guard, key, dir string, opts *DownloadOptions) iter.Seq2[Result, error] {
	return func(yield func(Result, error) bool) {
		d := newDownloader(g, key, dir, opts)
		if err := d.checkRules(ctx); err != nil {
			yield(Result{}, err)
			return
		}
		stopped := false
		size := func(o object) int64 { return o.bytes }
		for r, err := range pool.RunSized(ctx, d.o.Concurrency, d.objects(ctx, key), size, d.more, d.download) {
			if err == nil {
				err = r.err
			}
			if stopped = !yield(r.Result, err); stopped {
				break
			}
		}
		if err := d.close(); err != nil && !stopped {
			yield(Result{}, err)
		}
	}
}

// A downloader downloads objects into one directory.
type downloader struct {
	g     *engine.Guard
	dst   string
	o     DownloadOptions
	dir   *os.Root // dst, once it was opened
	names names
	over  atomic.Bool

	mirror  bool                      // files get the modification times of their objects
	fetched func(object, engine.Info) // called after each download, if set
}

func newDownloader(g *engine.Guard, key, dir string, opts *DownloadOptions) *downloader {
	d := &downloader{g: g, dst: fspath.Resolve(dir), names: names{prefix: s3text.Folder(key)}}
	if opts != nil {
		d.o = *opts
	}
	return d
}

func (d *downloader) more() bool { return !d.over.Load() }

// objects yields the objects to download.
func (d *downloader) objects(ctx context.Context, key string) iter.Seq2[object, error] {
	return func(yield func(object, error) bool) {
		none := true
		// The walk need only leave out the tombstones. The GET reads everything else that a HEAD would show.
		walk := engine.WalkOptions{Concurrency: d.o.Concurrency, NeedsHead: engine.MayBeTombstone}
		for l, err := range sizedKeys(ctx, d.g, key, walk) {
			switch {
			case err != nil || d.dir != nil:
			case !d.o.DryRun:
				err = d.open()
			case none:
				err = d.openIfExists()
			}
			none = false
			if err != nil {
				yield(object{}, err)
				return
			}
			if !d.takes(l.key) {
				continue
			}
			o := d.names.object(l.key)
			o.bytes = l.size
			if !yield(o, nil) {
				return
			}
		}
		if none {
			yield(object{}, fmt.Errorf("%w: there is nothing under it", engine.ErrNotFound))
		}
	}
}

// takes reports whether the rules include a key. They see a folder marker with its slash, like a name in its
// directory.
func (d *downloader) takes(key string) bool {
	name, folder := d.names.below(key)
	if folder {
		name += "/"
	}
	return d.o.Rules.Take(name)
}

// open creates the directory if necessary, and probes it.
func (d *downloader) open() error {
	err := os.MkdirAll(d.dst, 0o777)
	if err == nil {
		d.dir, err = os.OpenRoot(d.dst)
	}
	if err == nil {
		err = d.probe()
	}
	if err != nil {
		return fmt.Errorf("write to %s: %w", d.dst, err)
	}
	return nil
}

// openIfExists opens the directory if it exists. Otherwise the first download creates it.
func (d *downloader) openIfExists() error {
	fi, err := os.Stat(d.dst)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case err == nil && !fi.IsDir():
		return fmt.Errorf("%w: %s is not a directory", engine.ErrInvalid, d.dst)
	case err == nil:
		d.dir, err = os.OpenRoot(d.dst)
	}
	if err != nil && !strings.Contains(err.Error(), d.dst) {
		err = fmt.Errorf("write to %s: %w", d.dst, err)
	}
	return err
}

// probe finds out whether the directory ignores case and Unicode normalization. It creates a file for that.
func (d *downloader) probe() error {
	folds, err := foldsCase(d.dir)
	if folds {
		d.names.folded = map[string]string{}
		d.names.normalizes = normalizes(d.dir)
	}
	return err
}

func (d *downloader) close() error {
	if d.dir == nil {
		return nil
	}
	return d.dir.Close()
}

// foldsCase reports whether dir ignores the case of names.
func foldsCase(dir *os.Root) (bool, error) {
	name := fspath.TempName() // in upper case
	return sameName(dir, name, strings.ToLower(name))
}

// normalizes reports whether dir ignores the Unicode normalization of names. If it can't store a name with
// an accent, that makes no difference.
func normalizes(dir *os.Root) bool {
	name := fspath.TempName()
	same, _ := sameName(dir, name+composed, name+decomposed)
	return same
}

// composed and decomposed are the two ways to encode é.
const composed, decomposed = "\u00e9", "e\u0301"

// sameName briefly creates the file name, and reports whether the other name resolves to it.
func sameName(dir *os.Root, name, other string) (bool, error) {
	tmp, err := dir.OpenFile(name, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o666)
	if err != nil {
		return false, err
	}
	_, err = dir.Lstat(other)
	return err == nil, errors.Join(tmp.Close(), dir.Remove(name))
}

// download downloads one object.
func (d *downloader) download(ctx context.Context, nth int, o object) done {
	r := done{Result: Result{Name: o.name, File: filepath.Join(d.dst, o.local), Key: o.key, Outcome: Fetched, Nth: nth}}
	r.Info, r.err = d.fetch(ctx, o)
	r.URL = r.Info.URL
	r.Bytes = r.Info.Size
	switch _, refused := engine.Explain(r.err); {
	case errors.Is(r.err, engine.ErrNotFound) && !refused:
		r.Outcome = NotFound
		r.Bytes = 0
		r.err = nil
	case r.err != nil:
		r.Outcome = ""
		r.Bytes = 0
		if d.o.FailFast && !d.mirror {
			d.over.Store(true)
		}
	}
	return r
}

func (d *downloader) fetch(ctx context.Context, o object) (engine.Info, error) {
	if o.err != nil {
		return engine.Info{}, o.err
	}
	if !o.folder && !d.o.DryRun {
		if err := d.makeDir(filepath.Dir(o.local)); err != nil {
			return engine.Info{}, err
		}
		info, err := downloadFile(ctx, d.g, o.key, d.dir, o.local, d.mirror, &d.o.Get)
		if err == nil && d.fetched != nil {
			d.fetched(o, info)
		}
		return info, err
	}
	if !o.folder && d.dir != nil { // a dry run
		if err := fspath.CheckNoLink(d.dir, filepath.Dir(o.local)); err != nil {
			return engine.Info{}, err
		}
		if _, err := replaceable(d.dir, o.local); err != nil {
			return engine.Info{}, err
		}
	}
	// The body is not needed.
	info, body, err := d.g.Get(ctx, o.key, &engine.GetOptions{Floor: d.o.Get.Floor})
	if err != nil {
		return info, err
	}
	defer body.Close()
	switch {
	case o.folder && info.Size != 0:
		return info, fmt.Errorf("its key ends in a slash, like a folder marker, but it has %d bytes: get it separately, with an explicit file name", info.Size)
	case d.o.DryRun:
		return info, nil
	}
	return info, d.makeDir(o.local)
}

func (d *downloader) makeDir(name string) error {
	if err := fspath.CheckNoLink(d.dir, name); err != nil {
		return err
	}
	if err := d.dir.MkdirAll(name, 0o777); err != nil {
		return inDir("create the directory", d.dir, name, err)
	}
	return nil
}

// DownloadFile downloads key to the file name in dir. The file appears only when it is complete, and an
// existing file stays until then. The new file gets the old one's owner, group and mode, as far as this
// process is permitted to set them. If the old file is in a sticky directory and belongs to another
// user who does not own that directory, it can only make the default mode more restrictive.
//
// It is an error if name exists and is not a regular file, a link or an empty directory. Other errors
// are those of [engine.Guard.Download], and of writing the file.
func DownloadFile(ctx context.Context, g *engine.Guard, key string, dir *os.Root, name string, opts *engine.DownloadOptions) (engine.Info, error) {
	return downloadFile(ctx, g, key, dir, name, false, opts)
}

// downloadFile is DownloadFile. If timed, it also sets the file's time to the object's time,
// if the store returns one.
func downloadFile(
	ctx context.Context, g *engine.Guard, key string, dir *os.Root, name string, timed bool, opts *engine.DownloadOptions,
) (info engine.Info, err error) {
	err = appear(dir, name, func(tmp *os.File) (mtime time.Time, err error) {
		if info, err = g.Download(ctx, key, tmp, opts); err != nil {
			return mtime, err
		}
		if timed {
			mtime = info.LastModified
		}
		return mtime, nil
	})
	return info, err
}
