package fspath

import (
	"path/filepath"
	"strings"
)

// IsGitignore reports whether path names a .gitignore.
func IsGitignore(path string) bool { return strings.EqualFold(filepath.Base(path), ".gitignore") }
