//go:build !unix

package fspath

import (
	"io/fs"
	"os"
)

// ours takes every file for the user's own where no folder is sticky.
func ours(fs.FileInfo) bool { return true }

func sameOwner(_, _ fs.FileInfo) bool { return true }

// inherit does nothing where a file gets its permissions from its folder.
func inherit(*os.File, fs.FileInfo) {}
