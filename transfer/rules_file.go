package transfer

import (
	"slices"

	"github.com/s3fence/s3fence/internal/fspath"
)

// FromFile returns the rules as lines of the named file, which may have been written for a tool that applies
// a pattern such as .env in every folder. With [Rules.WithWarnings], the warning about a name in a deeper
// folder is therefore logged whatever the logger's level.
//
// The exclusions of a file named .gitignore become one Rule, which also excludes what git would ignore if the
// file lay at the top of the tree. A line that begins with ! takes back only lines of that file. Git accepts
// every line, so pass on the Rule of [Exclude] even if it came with an error. Names that git treats
// differently are logged whatever the logger's level, and lines that match nothing are not reported.
//
// If the file lies above or inside a mirror's local folder, [SyncOptions.Delete] also spares what git ignores
// from there, unless a later rule includes it. A line that covers the whole folder spares nothing.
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
