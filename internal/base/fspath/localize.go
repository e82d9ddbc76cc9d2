package fspath

import (
	"io/fs"
	"path/filepath"
	"regexp"
	"runtime"
)

// notOnWindows matches names that filepath.Localize accepts, but that no file on Windows can have. Windows
// removes dots and spaces from the end of a name, so "a." would overwrite "a".
var notOnWindows = regexp.MustCompile(`[. ](/|$)|[<>"|?*\x00-\x1f]`)

// Localize converts a slash-separated name to a relative path. It returns an error if no file can have
// exactly that name.
func Localize(name string) (string, error) {
	if runtime.GOOS == "windows" && name != "." && notOnWindows.MatchString(name) {
		return "", fs.ErrInvalid
	}
	return filepath.Localize(name)
}
