package dirsync

import (
	"slices"

	"github.com/s3fence/s3fence/internal/base/fspath"
)

// FromFile returns a copy of the rules, marked as read from the named file. A file without patterns gives one Rule
// that excludes nothing, so that an Include after it is not the first rule.
//
// If the file is named .gitignore, its exclusions are merged into one Rule. In a transfer, that Rule excludes every
// .git, and what git ignores by that file and by the .gitignore files below its directory. A file that is neither
// in the local directory, above it nor below it counts as being in it, as it does for an [FS]. A line that ignores the
// whole local directory, such as dist or dist/*, has no effect, and git's settings are not read. The transfer holds
// the name of each directory that it visits. Git accepts every line, so keep the Rule that [Exclude] returns even if
// it also returns an error.
//
// A name that git does not ignore is a near miss if a line matches it from the root of the tree, by git's rules or as
// a pattern of Exclude: data/*.json matches data/menu/en.json only as a pattern.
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
