package dirsync

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"github.com/s3fence/s3fence/internal/base/fspath"
)

// appear creates the file name in dir with the bytes that fill writes. The file appears only when it is
// complete. It replaces a file, a link or an empty directory, and nothing else. It gets the time that
// fill returns, unless it is zero, and the owner and mode of a file that it replaces.
func appear(dir *os.Root, name string, fill func(*os.File) (time.Time, error)) (err error) {
	old, err := replaceable(dir, name)
	if err != nil {
		return err
	}
	perm := fspath.PermOver(old)
	if fspath.Foreign(dir.Stat, name, old) {
		old = nil
	}
	part := filepath.Join(filepath.Dir(name), fspath.TempName())
	tmp, err := dir.OpenFile(part, os.O_CREATE|os.O_EXCL|os.O_RDWR, perm)
	if err != nil {
		return inDir("write next to", dir, name, err)
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, dir.Remove(part))
		}
	}()
	mtime, err := fill(tmp)
	if err == nil {
		fspath.Inherit(tmp, old)
		err = tmp.Sync()
	}
	if err = errors.Join(err, tmp.Close()); err == nil && !mtime.IsZero() {
		err = dir.Chtimes(part, mtime, mtime)
	}
	if err == nil {
		err = fspath.RemoveEmptyFolder(dir, name)
	}
	if err != nil {
		return err
	}
	return fspath.Rename(dir, part, name)
}

// replaceable returns an error if a file can't take the name, and otherwise the entry that currently
// has the name, or nil.
func replaceable(dir *os.Root, name string) (fs.FileInfo, error) {
	fi, err := dir.Lstat(name)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil, nil
	case err != nil:
		return nil, inDir("write", dir, name, err)
	case !fi.Mode().IsRegular() && fi.Mode()&fs.ModeSymlink == 0 && !fspath.EmptyFolder(dir, name):
		if now, err := dir.Lstat(name); err != nil || now.Mode().IsRegular() { // another download has replaced the directory
			return replaceable(dir, name)
		}
		return nil, fmt.Errorf("%s is not a regular file: move it out of the way", filepath.Join(dir.Name(), name))
	}
	return fi, nil
}

var partText = regexp.MustCompile(`^[A-Z2-7]{26}(` + composed + `|` + decomposed + `)?$`)

// isPart reports whether a base name came from [fspath.TempName], possibly with the suffix that normalizes adds.
func isPart(name string) bool {
	text, ok := strings.CutPrefix(name, fspath.TempPrefix)
	return ok && partText.MatchString(text)
}

// isPartIn is isPart for a file or directory in fsys, which may list every name in lower case.
func isPartIn(fsys fs.FS, name string) bool {
	dir, base := path.Split(name)
	text, ok := strings.CutPrefix(base, fspath.TempPrefix)
	if !ok || isPart(base) {
		return ok
	}
	original := fspath.TempPrefix + strings.ToUpper(text)
	if !isPart(original) {
		return false
	}
	part, partErr := fs.Stat(fsys, dir+original)
	file, err := fs.Stat(fsys, name)
	return partErr == nil && err == nil && os.SameFile(part, file)
}

// inDir adds the full path to an error, which has only the name in dir.
func inDir(action string, dir *os.Root, name string, err error) error {
	for p := new(fs.PathError); errors.As(err, &p); {
		err = p.Err
	}
	return fmt.Errorf("%s %s: %w", action, filepath.Join(dir.Name(), name), err)
}
