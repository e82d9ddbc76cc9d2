package dirsync

import (
	"cmp"
	"fmt"
	"iter"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/s3fence/s3fence/internal/engine"
)

// A doubt is another interpretation of a pattern, which other tools have or a user is likely to mean. A name that it
// would treat differently is a near miss.
type doubt struct {
	rule  int    // the index of the pattern's rule
	text  string // the pattern, or one of its alternatives
	other Rule
	above string // other applies to the name with this path before it
	fix   string // the spelling for each meaning

	// asWritten is set if the doubt ends as soon as this matches any name.
	asWritten *choice
	missed    string // the first near miss
}

// refusal returns the error for the near miss.
func (d *doubt) refusal(rules Rules) error {
	rule := rules[d.rule]
	pattern := "'" + d.text + "'"
	if rule.file != "" {
		pattern += " in " + rule.file
	}
	verb := "exclude"
	if rule.include {
		verb = "include"
	}
	return fmt.Errorf("%w: the pattern %s does not %s %q%s", engine.ErrInvalid, pattern, verb, d.missed, d.fix)
}

// anyFolders matches a **/ at the start of a path segment.
var anyFolders = regexp.MustCompile(`(^|[/{,])\*\*/`)

// doubts returns the doubts about the rules, for a transfer between the local directory dir, which may be "", and url.
func (r Rules) doubts(dir, url string) (all []*doubt) {
	roots := spellingsOf(dir)
	leads := leadsOf(append(roots, strings.TrimPrefix(url, "s3://")))
	for i, rule := range r {
		add := func(d doubt, meant string) {
			var err error
			if d.other, err = compileRule(meant, rule.include); err == nil {
				d.rule = i
				all = append(all, &d)
			}
		}
		if rule.include && anyFolders.MatchString(rule.given) {
			meant := anyFolders.ReplaceAllString(rule.given, "${1}{,*/}")
			add(depthDoubt(rule.given, meant, anyFolders.ReplaceAllString(rule.given, "${1}*/"), "subdirectories"), meant)
		}
		// Excluding everything makes sense only before an Include.
		mayMeanAll := slices.ContainsFunc(r[i:], func(later Rule) bool { return later.include })
		for _, c := range rule.choices {
			switch {
			case rule.include || onlyStars(c.text):
			case strings.HasPrefix(c.text, "*/"):
				add(depthDoubt(c.text, "*"+c.text, "/"+c.text, "subdirectories"), "*"+c.text)
			case isBare(c.text) && !strings.HasPrefix(c.text, "*"): // a leading * reaches every directory
				add(depthDoubt(c.text, "**/"+c.text, "/"+c.text, "the top level"), "**/"+c.text)
			}
			for lead, rest := range cutLeads(c.text, leads) {
				if mayMeanAll || !onlyStars(rest) {
					add(leadDoubt(c, lead, rest), rest)
				}
			}
			for _, root := range roots {
				if d, ok := absoluteDoubt(c, root); ok {
					add(d, c.text)
				}
			}
		}
	}
	return all
}

// onlyStars reports whether a pattern selects names by nothing but their depth, as */* does.
func onlyStars(pattern string) bool { return strings.Trim(pattern, "*/") == "" }

func depthDoubt(text, anyDepth, literal, where string) doubt {
	return doubt{text: text, fix: fmt.Sprintf(": write '%s' for any depth, or '%s' for %s only", anyDepth, literal, where)}
}

const matchesNoFile = ", and matches no file: give the name below the source"

// leadDoubt is the doubt about a pattern that begins with the bucket, the prefix or the local directory.
func leadDoubt(c choice, lead, rest string) doubt {
	meant := "/" + rest
	if isBare(rest) && strings.ContainsAny(rest, "*?") { // a leading slash would limit the wildcard to the top level
		meant = rest
	}
	fix := fmt.Sprintf("%s, as in '%s', or write '{%s}/%s' for a subdirectory with that name", matchesNoFile, meant, lead, rest)
	return doubt{text: c.text, asWritten: &c, fix: fix}
}

// absoluteDoubt is the doubt about an absolute path that reaches into the directory root only through a wildcard.
func absoluteDoubt(c choice, root string) (_ doubt, ok bool) {
	plain := plainStart(c.text)
	// A pattern such as /tmp/* covers all of a source in /tmp, which nobody means to exclude.
	if !path.IsAbs(plain) || strings.Count(plain, "/") < 2 || !strings.HasPrefix(root+"/", plain) || c.match(root+"/"+anyName) {
		return doubt{}, false
	}
	fix := fmt.Sprintf("%s instead of an absolute path, or write '%s' for a subdirectory with that name", matchesNoFile, c.text[1:])
	return doubt{text: c.text, above: root[1:] + "/", asWritten: &c, fix: fix}, true
}

// spellingsOf returns the paths of a local directory, with slashes: as it was given, absolute, and without links.
func spellingsOf(dir string) (paths []string) {
	if dir == "" {
		return nil
	}
	for _, p := range append(absolute([]string{dir}), filepath.Clean(dir)) {
		paths = append(paths, filepath.ToSlash(p))
	}
	return paths
}

// leadsOf returns every way in which the paths end: a/b/c, b/c and c for a/b/c. A dot stands for the tree too.
func leadsOf(paths []string) []string {
	leads := []string{"."}
	for _, p := range paths {
		for p = strings.Trim(p, "/"); p != ""; _, p, _ = strings.Cut(p, "/") {
			leads = append(leads, p)
		}
	}
	slices.Sort(leads)
	return slices.Compact(leads)
}

// cutLeads yields each of the leads that the pattern begins with, and the rest of the pattern.
func cutLeads(pattern string, leads []string) iter.Seq2[string, string] {
	return func(yield func(lead, rest string) bool) {
		for _, lead := range leads {
			for _, start := range []string{"", "/", "./"} {
				if rest, ok := strings.CutPrefix(pattern, start+lead+"/"); ok && !yield(lead, cmp.Or(rest, "*")) {
					return
				}
			}
		}
	}
}
