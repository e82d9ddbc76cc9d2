// Package fspath reads local paths as the operating system does. Package filepath removes "link/.." as text,
// but the system follows the link first and arrives in another directory.
package fspath

import (
	"path/filepath"
	"runtime"
	"strings"
)

// Resolve returns a path for the same file that is safe to pass to filepath.Join, Dir and Clean. It follows
// the links before the last "..". A path without "..", or one that can't be resolved, is returned unchanged.
func Resolve(path string) string {
	end := strings.LastIndex("/"+path+"/", "/../") + len("..")
	if end < len("..") || runtime.GOOS == "windows" { // Windows removes ".." as text, too
		return path
	}
	dir, err := filepath.EvalSymlinks(path[:end])
	if err != nil {
		return path
	}
	return strings.TrimSuffix(dir, "/") + "/" + strings.TrimPrefix(path[end:], "/")
}

// Real returns the absolute path of a file without any link in it. The file need not exist.
func Real(path string) string {
	path = Resolve(path)
	if !filepath.IsAbs(path) { // the working directory's name may have links, too
		if wd, err := filepath.Abs("."); err == nil {
			path = filepath.Join(Real(wd), path)
		}
	}
	if real, err := filepath.EvalSymlinks(path); err == nil {
		return real
	}
	path = filepath.Clean(path)
	if dir := filepath.Dir(path); dir != path && filepath.IsAbs(dir) {
		return filepath.Join(Real(dir), filepath.Base(path))
	}
	return path
}
