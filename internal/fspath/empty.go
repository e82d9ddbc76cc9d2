package fspath

import (
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
)

// EmptyFolder reports whether name in dir is a directory tree without any files. A failed download leaves
// such a tree, and so does a mirror that has deleted its files.
func EmptyFolder(dir *os.Root, name string) bool { return len(emptyFolders(dir, name)) > 0 }

// RemoveEmptyFolder makes room for a file, if name in dir is an [EmptyFolder].
func RemoveEmptyFolder(dir *os.Root, name string) error {
	for _, folder := range slices.Backward(emptyFolders(dir, name)) {
		if err := dir.Remove(folder); err != nil && !os.IsNotExist(err) {
			return err
		}
	}
	return nil
}

// emptyFolders returns name and the directories below it, parents first. It returns nil if it finds anything
// else, or can't tell. It follows no link.
func emptyFolders(dir *os.Root, name string) []string {
	if fi, err := dir.Lstat(name); err != nil || fi.Mode().Type() != fs.ModeDir {
		return nil
	}
	f, err := dir.Open(name)
	if err != nil {
		return nil
	}
	defer f.Close()
	folders := []string{name}
	for {
		names, err := f.Readdirnames(1)
		if err == io.EOF {
			return folders
		}
		if err != nil {
			return nil
		}
		below := emptyFolders(dir, filepath.Join(name, names[0]))
		if below == nil {
			return nil
		}
		folders = append(folders, below...)
	}
}
