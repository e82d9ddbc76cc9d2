package publish

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/base/fspath"
	"github.com/s3fence/s3fence/internal/engine"
)

// DownloadOptions configure a Download. The zero value of each field means its default.
type DownloadOptions struct {
	// PartSize is how many bytes one request reads. Default: 16 MiB.
	PartSize int64
	// Concurrency is how many files are read concurrently. Default: 16, up to 256 if they are small, and fewer if
	// the store throttles.
	Concurrency int
	// Progress, if set, is called with the number of bytes as they arrive, for all files together. It may be called concurrently.
	Progress func(n int64)
}

// Download downloads the files of a set into the directory dir. Nothing is ever written outside it,
// whatever names the manifest has.
//
// All files are first downloaded next to their destination, and verified with the manifest's checksums.
// Then, if dir does not exist, it appears with all files or not at all. If it exists, the files are
// moved into place one by one. A mix of old and new files remains only if the process ends or the file
// system fails during this step, and the next download of that set repairs it. A file gets the owner, group
// and mode of the one that it replaces, as far as this process is permitted to set them.
//
// If dir has a file or a symbolic link that is not in the set, the result would be a mix. Download then
// changes nothing, and its error matches [fs.ErrExist].
//
// Errors are those of [guard.Guard.Get] and of the file system. ErrNotFound means that the
// set's files were removed after it was resolved.
func (p *Publisher) Download(ctx context.Context, m Manifest, dir string, opts *DownloadOptions) (err error) {
	d := setDownload{g: p.g, m: m}
	if opts != nil {
		d.o = *opts
	}
	if err := d.localize(); err != nil {
		return err
	}
	into, err := d.open(dir)
	if err != nil {
		return fmt.Errorf("write to %s: %w", dir, err)
	}
	defer func() { err = errors.Join(err, d.root.Close()) }()
	defer func() {
		if rerr := d.root.RemoveAll(d.stage); rerr != nil {
			err = errors.Join(err, rerr)
		}
	}()
	if into == "" {
		if err := d.checkNoOtherFiles(); err != nil {
			return fmt.Errorf("write to %s: %w", dir, err)
		}
	}
	if err := d.fetch(ctx, into); err != nil {
		return err
	}
	if err := d.place(into); err != nil {
		return fmt.Errorf("write to %s: %w", dir, err)
	}
	return nil
}

type setDownload struct {
	g     *engine.Guard
	m     Manifest
	o     DownloadOptions
	names []string // local file names
	root  *os.Root
	stage string // the directory in root that they are downloaded to
}

// localize computes the local file names.
func (d *setDownload) localize() error {
	for _, f := range d.m.Files {
		name, err := fspath.Localize(f.Name)
		if err != nil || name == "." {
			return fmt.Errorf("%q of %s can't be the name of a file here", f.Name, d.m.URL)
		}
		d.names = append(d.names, name)
	}
	return nil
}

// open creates the staging directory in dir, or next to dir if dir does not exist. into is the name
// that the directory is later renamed to, or "" if the files move into dir one by one.
func (d *setDownload) open(dir string) (into string, err error) {
	dir = filepath.Clean(fspath.Resolve(dir))
	fi, err := os.Stat(dir)
	switch {
	case err == nil && !fi.IsDir():
		return "", errors.New("it is not a directory")
	case errors.Is(err, fs.ErrNotExist):
		into = filepath.Base(dir)
		dir = filepath.Dir(dir)
		err = os.MkdirAll(dir, 0o777)
	}
	if err != nil {
		return "", err
	}
	if d.root, err = os.OpenRoot(dir); err != nil {
		return "", err
	}
	d.stage = fspath.TempName()
	if err := d.root.Mkdir(d.stage, 0o777); err != nil {
		return "", errors.Join(err, d.root.Close())
	}
	return into, nil
}

// checkNoOtherFiles refuses a destination with files that readers would take for part of the set. That includes a
// link to a directory, through which two files of the set could end up in one place.
func (d *setDownload) checkNoOtherFiles() error {
	inSet := make(map[string]bool, len(d.m.Files))
	for _, f := range d.m.Files {
		inSet[f.Name] = true
	}
	return fs.WalkDir(d.root.FS(), ".", func(name string, e fs.DirEntry, err error) error {
		switch {
		case err != nil && name == "lost+found": // at the root of a volume, and only for root to read
			return nil
		case err != nil:
			return err
		case e.IsDir() && isTemporary(e): // a download's staging directory
			return fs.SkipDir
		case e.IsDir(), inSet[name], isTemporary(e):
			return nil
		}
		return fmt.Errorf("%q is not in the set (%w): download to a new directory, or remove the files that are not in the set", name, fs.ErrExist)
	})
}

func isTemporary(e fs.DirEntry) bool { return strings.HasPrefix(e.Name(), fspath.TempPrefix) }

func (d *setDownload) fetch(ctx context.Context, into string) error {
	sizes := make([]int64, len(d.m.Files))
	for i, f := range d.m.Files {
		sizes[i] = f.Size
	}
	return each(ctx, d.o.Concurrency, sizes, func(ctx context.Context, i int) error {
		if err := d.file(ctx, d.m.Files[i], d.names[i], into == ""); err != nil {
			return fmt.Errorf("get %q: %w", d.m.Files[i].Name, err)
		}
		return nil
	})
}

// file downloads one file to the staging directory. replaces says whether the root is the destination,
// and so may have a file of that name.
func (d *setDownload) file(ctx context.Context, f SetFile, name string, replaces bool) (err error) {
	var old fs.FileInfo
	if replaces {
		old, _ = d.root.Lstat(name) // place reports what is in the way
	}
	perm := fspath.PermOver(old)
	if fspath.Foreign(d.root.Stat, name, old) {
		old = nil
	}
	name = filepath.Join(d.stage, name)
	if err := d.root.MkdirAll(filepath.Dir(name), 0o777); err != nil {
		return err
	}
	to, err := d.root.OpenFile(name, os.O_CREATE|os.O_EXCL|os.O_RDWR, perm)
	if errors.Is(err, fs.ErrExist) {
		err = fmt.Errorf("another file of the set has that name here: %w", err)
	}
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, to.Close()) }()
	info, err := d.g.Download(ctx, f.Key(d.m.Dataset), to, &engine.DownloadOptions{PartSize: d.o.PartSize, Progress: d.o.Progress})
	if errors.Is(err, guard.ErrNotFound) {
		err = fmt.Errorf("%w; if a newer set was published meanwhile, resolve it", err)
	}
	if err != nil {
		return err
	}
	sum, err := f.Checksum.Of(ctx, guard.ReaderAt(to, info.Size))
	if err != nil {
		return err
	}
	if info.Size != f.Size || sum != f.Checksum {
		return fmt.Errorf("%s is not what was published: its size or checksum differs", info.URL)
	}
	fspath.Inherit(to, old)
	return to.Sync()
}

// place moves the files into place. If it fails, it leaves no empty directory of its own, which would
// be in the way of a later set's file.
func (d *setDownload) place(into string) (err error) {
	if into != "" {
		return fspath.Rename(d.root, d.stage, into)
	}
	var made []string // parents first
	defer func() {
		if err != nil {
			for _, folder := range slices.Backward(made) {
				_ = d.root.Remove(folder) // fails if a file has been moved into it
			}
		}
	}()
	checked := map[string]bool{} // directories
	for _, name := range d.names {
		made = append(made, d.missingFolders(filepath.Dir(name))...)
		if err := d.root.MkdirAll(filepath.Dir(name), 0o777); err != nil {
			return err
		}
		fi, err := d.root.Lstat(name)
		if err == nil && !fi.Mode().IsRegular() && fi.Mode()&fs.ModeSymlink == 0 {
			return fmt.Errorf("%s is not a regular file: move it out of the way", name)
		}
		if dir := filepath.Dir(name); !checked[dir] {
			checked[dir] = true
			if err := d.tryMove(name); err != nil {
				return fmt.Errorf("no file was replaced, because none can be moved into %s: %w", dir, err)
			}
		}
	}
	for _, name := range d.names {
		if err := fspath.Rename(d.root, filepath.Join(d.stage, name), name); err != nil {
			return err
		}
	}
	return nil
}

// tryMove moves a downloaded file next to its destination and back. That fails if the directory is not
// writable, or is on another file system.
func (d *setDownload) tryMove(name string) error {
	staged := filepath.Join(d.stage, name)
	next := filepath.Join(filepath.Dir(name), fspath.TempName())
	if err := fspath.Rename(d.root, staged, next); err != nil {
		return err
	}
	return fspath.Rename(d.root, next, staged)
}

// missingFolders returns the directories along the given path that don't exist, parents first.
func (d *setDownload) missingFolders(folder string) []string {
	if _, err := d.root.Lstat(folder); folder == "." || !errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return append(d.missingFolders(filepath.Dir(folder)), folder)
}
