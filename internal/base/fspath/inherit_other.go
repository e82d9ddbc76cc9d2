//go:build !unix

package fspath

import (
	"io/fs"
	"os"
)

// ours treats every file as the user's own, because these systems have no sticky directories.
func ours(fs.FileInfo) bool { return true }

func sameOwner(_, _ fs.FileInfo) bool { return true }

// inherit does nothing, because on these systems a file gets its permissions from its directory.
func inherit(*os.File, fs.FileInfo) {}
