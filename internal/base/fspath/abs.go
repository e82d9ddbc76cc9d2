package fspath

import (
	"path/filepath"
	"runtime"
	"strings"
)

// Abs is [filepath.Abs] for the file that the system would open. It keeps the links in the path, except those that
// a ".." leaves, including links in the name of the working directory.
func Abs(path string) (string, error) {
	path = Resolve(path)
	if runtime.GOOS == "windows" || !strings.HasPrefix(filepath.Clean(path)+"/", "../") {
		return filepath.Abs(path)
	}
	wd, err := filepath.Abs(".")
	return filepath.Join(Real(wd), path), err
}
