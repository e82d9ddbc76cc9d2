package dirsync

import (
	"bytes"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"
	"strings"

	"github.com/s3fence/s3fence/internal/base/fspath"
	"github.com/s3fence/s3fence/internal/base/usage"
)

// maxPatternBytes limits the size of a file of patterns.
const maxPatternBytes = 1 << 20

// ReadPatterns returns the text of the named file of patterns, which may have at most 1 MiB. In a file without
// line feeds, carriage returns end the lines.
func ReadPatterns(r io.Reader, name string) (string, error) {
	b, err := io.ReadAll(io.LimitReader(usage.Text(r), maxPatternBytes+1))
	switch {
	case err != nil:
		return "", fmt.Errorf("read the patterns: %w", err)
	case len(b) > maxPatternBytes:
		return "", fmt.Errorf("%s is larger than 1 MiB: is it a list of patterns?", name)
	case !bytes.Contains(b, []byte("\n")):
		return strings.ReplaceAll(string(b), "\r", "\n"), nil
	}
	return string(b), nil
}

// FromFile returns a copy of the rules, marked as read from the named file. A file without patterns gives one Rule
// that excludes nothing, so that an Include after it is not the first rule.
//
// If the file is named .gitignore, its exclusions are merged into one Rule. In a transfer, that Rule excludes every
// .git, and what git ignores by that file, by the .gitignore files below its directory and by .git/info/exclude. A file
// that is neither in the local directory, above it nor below it counts as being in it, as it does for an [FS]. A line
// that ignores the whole local directory, such as dist or dist/*, has no effect, and git's settings are not read. The
// transfer holds the name of each directory that it visits. Git accepts every line, so keep the Rule that [Exclude]
// returns even if it also returns an error.
//
// A name that a line such as dist/* ignores is a near miss if an exception takes back a file of the tree other than a
// .gitignore, .gitkeep or .keep.
//
// A mirror never deletes a local file from which it reads rules.
func (r Rules) FromFile(name string) Rules {
	r = slices.Clone(r)
	if len(r) == 0 {
		r = Rules{{}}
	}
	for i := range r {
		r[i].file = name
	}
	if !fspath.IsGitignore(name) {
		return r
	}
	var joined, lines Rules
	for _, rule := range r {
		if !rule.include && rule.git == nil {
			lines = append(lines, rule)
			continue
		}
		joined = append(joined, joinForGit(lines)...)
		joined = append(joined, rule)
		lines = nil
	}
	return append(joined, joinForGit(lines)...)
}

// ownFiles returns a function that reports whether the rules are read from a local file. They must have been checked.
func (r Rules) ownFiles() func(Entry) bool {
	var given []fs.FileInfo
	var trees []*gitTree
	for i, rule := range r {
		if rule.git != nil {
			trees = append(trees, rule.git.trees...)
		}
		if rule.file == "" || (i > 0 && rule.file == r[i-1].file) {
			continue
		}
		if info, err := os.Stat(rule.file); err == nil {
			given = append(given, info)
		}
	}
	return func(e Entry) bool {
		return isOneOf(e.info, given) || slices.ContainsFunc(trees, func(t *gitTree) bool { return t.reads(e) })
	}
}

func isOneOf(file fs.FileInfo, files []fs.FileInfo) bool {
	return slices.ContainsFunc(files, func(other fs.FileInfo) bool { return os.SameFile(file, other) })
}
