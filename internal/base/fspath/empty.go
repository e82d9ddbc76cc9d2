package fspath

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"syscall"
)

// Gone reports whether err says that a directory was removed, or was replaced by a file.
func Gone(err error) bool { return errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR) }

// EmptyFolder reports whether name in dir is a directory tree without any files. A failed download leaves
// such a tree, and so does a mirror that has deleted its files.
func EmptyFolder(dir *os.Root, name string) bool {
	_, empty := emptyFolders(dir, name)
	return empty
}

// RemoveEmptyFolder makes room for a file, if name in dir is an [EmptyFolder].
func RemoveEmptyFolder(dir *os.Root, name string) error {
	folders, _ := emptyFolders(dir, name)
	for _, folder := range slices.Backward(folders) {
		err := dir.Remove(folder)
		if err == nil {
			continue
		}
		if fi, _ := dir.Lstat(folder); fi != nil && fi.IsDir() { // otherwise another download was first
			return err
		}
	}
	return nil
}

// emptyFolders returns name and the directories below it, parents first. empty is false if it finds anything
// else, or can't tell. It follows no link, and omits the directories that another download has just removed.
func emptyFolders(dir *os.Root, name string) (folders []string, empty bool) {
	if fi, err := dir.Lstat(name); err != nil || fi.Mode().Type() != fs.ModeDir {
		return nil, Gone(err)
	}
	f, err := dir.Open(name)
	if err != nil {
		return nil, Gone(err)
	}
	defer f.Close()
	folders = []string{name}
	for {
		names, err := f.Readdirnames(1)
		if err == io.EOF {
			return folders, true
		}
		if err != nil {
			return nil, Gone(err)
		}
		below, empty := emptyFolders(dir, filepath.Join(name, names[0]))
		if !empty {
			return nil, false
		}
		folders = append(folders, below...)
	}
}
