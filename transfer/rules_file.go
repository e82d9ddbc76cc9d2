package transfer

import (
	"slices"

	"github.com/s3fence/s3fence/internal/base/fspath"
)

// FromFile returns a copy of the rules, marked as read from the named file. That file may have been
// written for a tool that applies a pattern such as .env in every directory. With [Rules.WithWarnings],
// the warning about a name in a deeper directory is therefore logged regardless of the logger's level.
//
// If the file is named .gitignore, its exclusions are merged into one Rule, which also excludes what
// git would ignore if the file were at the root of the tree. A line that begins with ! negates only
// lines of that file. Git accepts every line, so keep the Rule that [Exclude] returns even if it also
// returns an error. Names that git treats differently are logged regardless of the logger's level, and
// lines that match nothing are not reported.
//
// If the .gitignore is in a parent or a subdirectory of a mirror's local directory,
// [SyncOptions.Delete] also keeps the names that git ignores relative to that location, unless a later
// rule includes them. A line that covers the whole mirrored directory has no such effect.
func (r Rules) FromFile(name string) Rules {
	r = slices.Clone(r)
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
