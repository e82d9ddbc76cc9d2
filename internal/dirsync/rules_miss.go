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

	"github.com/s3fence/s3fence/internal/base/usage"
	"github.com/s3fence/s3fence/internal/engine"
)

// A doubt is another interpretation of a rule, which other tools have or a user is likely to mean. A name that it
// would treat differently is a near miss.
type doubt struct {
	rule    int                      // the index of the rule
	matches func(name string) bool   // in the other interpretation
	reaches func(folder string) bool // set for an Include: it may match something in that directory
	explain func(name string) string // describes a near miss, with the fix for each meaning

	asWritten []choice  // the doubt ends as soon as one of these matches any name
	evidence  *evidence // if set, the doubt counts only after that was found
	missed    string    // the first near miss
}

// An evidence is a kind of file that makes the other interpretation likely.
type evidence struct {
	is      func(name string) bool
	mayBeIn func(folder string) bool
	found   string // the first such file
}

// lacksEvidence reports whether the doubt does not count yet.
func (d *doubt) lacksEvidence() bool { return d.evidence != nil && d.evidence.found == "" }

// refusal returns the error for the near miss.
func (d *doubt) refusal() error {
	return fmt.Errorf("%w: %s", engine.ErrInvalid, d.explain(d.missed))
}

// A reading is another pattern that a user may have meant.
type reading struct {
	text      string // the pattern as it is written, or one of its alternatives
	meant     string
	above     string // meant applies to the name with this path before it
	fix       string // the spelling for each meaning
	asWritten []choice
}

// doubts returns the doubts about the rules, for a transfer between the local directory dir, which may be "", and url.
// [Rules.in] must have placed the rules.
func (r Rules) doubts(dir, url string) (all []*doubt) {
	roots := spellingsOf(dir)
	leads := leadsOf(append(roots, strings.TrimPrefix(url, "s3://")))
	for i, rule := range r {
		// Excluding everything makes sense only before an Include.
		mayMeanAll := slices.ContainsFunc(r[i:], func(later Rule) bool { return later.include })
		readings := rule.otherPlaces(roots, leads, mayMeanAll)
		for _, other := range rule.otherSyntax() {
			readings = append(readings, other)
			respelled, _ := compileRule(other.meant, false) // an invalid pattern has no other places
			for _, both := range respelled.otherPlaces(roots, leads, mayMeanAll) {
				both.text = other.text
				both.fix = other.fix
				both.asWritten = slices.Concat(both.asWritten, other.asWritten)
				readings = append(readings, both)
			}
		}
		doubts := rule.doubtsOf(readings)
		if rule.git != nil {
			doubts = rule.git.doubts()
		}
		for _, d := range doubts {
			d.rule = i
		}
		all = append(all, doubts...)
	}
	return all
}

// doubtsOf returns a doubt for each reading that is a valid pattern.
func (r Rule) doubtsOf(readings []reading) (all []*doubt) {
	for _, other := range readings {
		meant, err := compileRule(other.meant, r.include)
		if err != nil {
			continue
		}
		d := &doubt{
			matches:   func(name string) bool { return meant.covers(other.above + name) },
			explain:   func(name string) string { return r.missOf(other.text, name) + other.fix },
			asWritten: other.asWritten,
		}
		if r.include {
			d.reaches = func(folder string) bool { return meant.mayMatchBelow(other.above + folder + "/") }
		}
		all = append(all, d)
	}
	return all
}

// missOf says that text, which is the rule's pattern or a part of it, does not apply to name.
func (r Rule) missOf(text, name string) string {
	pattern := "'" + text + "'"
	if r.file != "" {
		pattern += " in " + r.file
	}
	return fmt.Sprintf("the pattern %s does not %s %q", pattern, r.verb(), name)
}

// anyFolders matches a **/ at the start of a path segment.
var anyFolders = regexp.MustCompile(`(^|[/{,])\*\*/`)

// otherPlaces returns the readings in which the pattern applies at another depth, or counts from another directory.
func (r Rule) otherPlaces(roots, leads []string, mayMeanAll bool) (all []reading) {
	if r.include && anyFolders.MatchString(r.given) {
		anyDepth := anyFolders.ReplaceAllString(r.given, "${1}{,*/}")
		all = append(all, atAnyDepth(r.given, anyDepth, anyFolders.ReplaceAllString(r.given, "${1}*/"), "subdirectories"))
	}
	for _, c := range r.choices {
		switch {
		case r.include || onlyStars(c.text):
		case strings.HasPrefix(c.text, "*/"):
			all = append(all, atAnyDepth(c.text, "*"+c.text, "/"+c.text, "subdirectories"))
		case isBare(c.text) && !strings.HasPrefix(c.text, "*"): // a leading * reaches every directory
			all = append(all, atAnyDepth(c.text, "**/"+c.text, "/"+c.text, "the top level"))
		}
		for lead, rest := range cutLeads(c.text, leads) {
			if mayMeanAll || !onlyStars(rest) {
				all = append(all, withoutLead(c, lead, rest))
			}
		}
		for _, root := range roots {
			if other, ok := asAbsolute(c, root); ok {
				all = append(all, other)
			}
		}
	}
	return all
}

// otherSyntax returns the readings of an Exclude in which brackets or braces are part of the name, or commas
// separate patterns.
func (r Rule) otherSyntax() (all []reading) {
	if r.include || r.choices == nil {
		return nil
	}
	tried := []string{r.given}
	for _, special := range []string{"[]", "{}", "[]{}"} {
		if literal := escapeAny(r.given, special); !slices.Contains(tried, literal) {
			tried = append(tried, literal)
			fix := fmt.Sprintf(", because brackets and braces are special: to exclude it, write '%s'; "+
				"to transfer it, add an include pattern for it after this one", literal)
			all = append(all, reading{text: r.given, meant: literal, fix: fix})
		}
	}
	pieces := splitCommas(r.given)
	if r.file != "" || len(pieces) == 1 { // in a file, lines separate the patterns
		return all
	}
	oneName := strings.Join(pieces, "[,]")
	for i, piece := range pieces {
		pieces[i] = usage.Trim(piece)
	}
	if pieces = slices.DeleteFunc(pieces, onlyStars); len(pieces) == 0 { // nobody lists *, but *,v is one name
		return all
	}
	list := "{" + strings.Join(pieces, ",") + "}"
	fix := fmt.Sprintf(", and matches nothing: write '%s' for a list, or '%s' if the commas are part of the name", list, oneName)
	return append(all, reading{text: r.given, meant: list, fix: fix, asWritten: r.choices})
}

// escapedOrSpecial matches an escaped character, a bracket or a brace.
var escapedOrSpecial = regexp.MustCompile(`(?s)\\.|[\[\]{}]`)

// escapeAny escapes the given brackets or braces in a pattern, unless they are escaped already.
func escapeAny(pattern, special string) string {
	return escapedOrSpecial.ReplaceAllStringFunc(pattern, func(s string) string {
		if strings.Contains(special, s) {
			return `\` + s
		}
		return s
	})
}

// listSyntax matches an escaped character, a class, a brace or a comma.
var listSyntax = regexp.MustCompile(`(?s)\\.|\[(\\.|[^\]])*\]|[{},]`)

// splitCommas splits a valid pattern at the unescaped commas outside brackets and braces.
func splitCommas(pattern string) (pieces []string) {
	var start, depth int
	for _, at := range listSyntax.FindAllStringIndex(pattern, -1) {
		switch s := pattern[at[0]:at[1]]; {
		case s == "{":
			depth++
		case s == "}" && depth > 0:
			depth--
		case s == "," && depth == 0:
			pieces = append(pieces, pattern[start:at[0]])
			start = at[1]
		}
	}
	return append(pieces, pattern[start:])
}

// onlyStars reports whether a pattern selects names by nothing but their depth, as */* does.
func onlyStars(pattern string) bool { return strings.Trim(pattern, "*/") == "" }

func atAnyDepth(text, anyDepth, literal, where string) reading {
	return reading{text: text, meant: anyDepth, fix: fmt.Sprintf(": write '%s' for any depth, or '%s' for %s only", anyDepth, literal, where)}
}

const matchesNoFile = ", and matches no file: give the name below the source"

// withoutLead is the reading of a pattern that begins with the bucket, the prefix or the local directory.
func withoutLead(c choice, lead, rest string) reading {
	meant := "/" + rest
	if isBare(rest) && strings.ContainsAny(rest, "*?") { // a leading slash would limit the wildcard to the top level
		meant = rest
	}
	fix := fmt.Sprintf("%s, as in '%s', or write '{%s}/%s' for a subdirectory with that name", matchesNoFile, meant, lead, rest)
	return reading{text: c.text, meant: rest, asWritten: []choice{c}, fix: fix}
}

// asAbsolute is the reading of an absolute path that reaches into the directory root only through a wildcard.
func asAbsolute(c choice, root string) (_ reading, ok bool) {
	plain := plainStart(c.text)
	// A pattern such as /tmp/* covers all of a source in /tmp, which nobody means to exclude.
	if !path.IsAbs(plain) || strings.Count(plain, "/") < 2 || !strings.HasPrefix(root+"/", plain) || c.match(root+"/"+anyName) {
		return reading{}, false
	}
	fix := fmt.Sprintf("%s instead of an absolute path, or write '%s' for a subdirectory with that name", matchesNoFile, c.text[1:])
	return reading{text: c.text, meant: c.text, above: root[1:] + "/", asWritten: []choice{c}, fix: fix}, true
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
