package fspath

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
)

// CheckNoLink returns an error if the directory name in dir, or one of its parents there, is a symbolic link. A
// file written through that link would replace a file of another name. Whatever is missing or no directory is
// left for the write to report.
func CheckNoLink(dir *os.Root, name string) error {
	first, rest, more := strings.Cut(name, string(filepath.Separator))
	switch fi, err := dir.Lstat(first); {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case err != nil:
		return fmt.Errorf("look for links in %s: %w", dir.Name(), err)
	case fi.Mode()&fs.ModeSymlink != 0:
		return fmt.Errorf("%s is a symbolic link, and a download does not write through links: move it out of the way",
			filepath.Join(dir.Name(), first))
	case !more || !fi.IsDir():
		return nil
	}
	// Each call of a Root resolves the whole name, so descend one directory at a time.
	sub, err := dir.OpenRoot(first)
	if err != nil {
		return fmt.Errorf("look for links in %s: %w", dir.Name(), err)
	}
	defer func() { _ = sub.Close() }()
	return CheckNoLink(sub, rest)
}
