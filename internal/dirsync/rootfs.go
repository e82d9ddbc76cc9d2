package dirsync

import (
	"io/fs"
	"os"
	"path/filepath"
)

// rootFS is like [os.Root.FS], but also opens names that are not UTF-8.
type rootFS struct{ root *os.Root }

// Open implements fs.FS.
func (r rootFS) Open(name string) (fs.File, error) {
	f, err := r.root.Open(filepath.FromSlash(name))
	if err != nil {
		return nil, err // not a nil *os.File
	}
	return f, nil
}

// Stat implements fs.StatFS.
func (r rootFS) Stat(name string) (fs.FileInfo, error) { return r.root.Stat(filepath.FromSlash(name)) }

// Lstat implements fs.ReadLinkFS.
func (r rootFS) Lstat(name string) (fs.FileInfo, error) {
	return r.root.Lstat(filepath.FromSlash(name))
}

// ReadLink implements fs.ReadLinkFS.
func (r rootFS) ReadLink(name string) (string, error) {
	return r.root.Readlink(filepath.FromSlash(name))
}
