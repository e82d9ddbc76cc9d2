package dirsync

import (
	"context"
	"log/slog"
	"path"
	"slices"
	"strings"
	"sync/atomic"
)

// WithWarnings returns rules that log a warning, once each, about a pattern that has no effect: one that
// matches nothing, an exclusion that a later rule overrides, and an Include such as *.zarr that matches
// a directory but selects only files.
//
// A transfer with such rules checks the names before it sends or deletes anything, which takes an extra
// walk of the local directory. If a pattern matches nothing there, a download, or a mirror that
// deletes, also lists objects until the pattern matches one.
func (r Rules) WithWarnings(log *slog.Logger) Rules {
	r = slices.Clone(r)
	for i, rule := range r {
		r[i].log = log
		if rule.include && rule.choices != nil {
			r[i].asFolder, _ = compile(rule.given, true, true) // it has compiled before
		}
	}
	return r
}

// seen is what has happened to a rule so far.
type seen struct {
	matched atomic.Bool // the rule has matched a name
	heeded  atomic.Bool // a name that it matched was treated as the rule says
	warned  atomic.Bool // a directory that it matches but does not include was reported
}

func (s *seen) note(heeded bool) {
	s.matched.Store(true)
	if heeded {
		s.heeded.Store(true)
	}
}

// warnOfFolder reports a name that none of the rules matches, if the pattern of an Include matches one of its
// directories.
func (r Rules) warnOfFolder(name string) {
	const warning = "a name is not included, since the pattern matches only files: " +
		"for directories, add a pattern that ends in a slash, outside braces, or exclude the name if this is meant"
	folder := parentOf(name)
	for _, rule := range r {
		if rule.log != nil && folder != "" && (Rule{choices: rule.asFolder}).covers(folder) && !rule.seen.warned.Swap(true) {
			rule.log.Warn(warning, "name", name, "pattern", rule.String())
		}
	}
}

// idle returns the rules that have had no effect so far. Excluding everything only sets the default.
func (r Rules) idle() Rules {
	return slices.DeleteFunc(slices.Clone(r), func(rule Rule) bool {
		return rule.choices == nil || rule.seen.heeded.Load() || (rule.seen.matched.Load() && (rule.include || rule.text == "*"))
	})
}

// warnOfIdle reports the rules that have had no effect in a survey.
func (r Rules) warnOfIdle(ctx context.Context) {
	log := r[0].log
	if none := r.Unmatched(); len(none) > 0 {
		log.WarnContext(ctx, "patterns matched nothing; they match the whole name below the source", "patterns", none.String())
	}
	const takenBack = "patterns exclude nothing, since a later pattern takes back all that they match"
	if undone := slices.DeleteFunc(r.idle(), func(rule Rule) bool { return !rule.seen.matched.Load() }); len(undone) > 0 {
		log.WarnContext(ctx, takenBack, "patterns", undone.String())
	}
	for _, rule := range r {
		if rule.git != nil && rule.seen.matched.Load() && !rule.seen.heeded.Load() {
			log.WarnContext(ctx, takenBack, "file", rule.file)
		}
	}
}

// sharedStart returns a prefix of all names that the rules may match. There must be a rule.
func (r Rules) sharedStart() string {
	start := r[0].plain()
	for _, rule := range r {
		if !strings.HasPrefix(rule.plain(), start) {
			start = sharedFolder(start, rule.plain())
		}
	}
	if noName.MatchString(start) { // stores refuse such a prefix
		return ""
	}
	return start
}

// sharedFolder returns the deepest directory that a and b begin with, with its slash, or "".
func sharedFolder(a, b string) string {
	n := 0
	for n < min(len(a), len(b)) && a[n] == b[n] {
		n++
	}
	parent, _ := path.Split(a[:n])
	return parent
}
