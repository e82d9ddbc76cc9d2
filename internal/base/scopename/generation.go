package scopename

import (
	"path"
	"regexp"
	"strconv"
	"strings"
)

// The fence of a scope that was left stays, so a URL that gets a scope again needs another name. Its
// scopes are numbered as generations, and the first has the name from [Of].

// Later is the prefix of the names of all later generations. They are outside [Reserved], because a check for
// overlaps looks there only for names that it can compute, and reads the fences of all other scopes. It is as
// long as Reserved, so the same path segments fit in a name.
const Later = "s3fence/gen/"

// AnyGeneration is the pattern of a policy that matches both Reserved and Later.
const AnyGeneration = "s3fence/???/"

// laterHash leaves room for a dash and three digits where a first generation has the rest of its hash.
const laterHash = 8

var laterName = regexp.MustCompile(`^` + Later + `[^/]+/(?:.*/)?[a-z2-7]{8}-[1-9][0-9]*$`)

// Stem returns what the names of the later generations of url have before their number.
func Stem(url string) string {
	return Later + strings.TrimPrefix(Head(url), Reserved) + hash(url, laterHash) + "-"
}

// Nth returns the name of a generation of url, counted from 1.
func Nth(url string, n int) string {
	if n <= 1 {
		return Of(url)
	}
	return Stem(url) + strconv.Itoa(n)
}

// Generation returns which generation of url has this name, or 0 if none has.
func Generation(name, url string) int {
	if name == Of(url) {
		return 1
	}
	n, _ := strconv.Atoi(name[strings.LastIndex(name, "-")+1:])
	if n < 2 || name != Nth(url, n) {
		return 0
	}
	return n
}

// Lineage returns a text that all generations of one URL share, and the generation of name. It needs no
// URL. For a name that is not derived from one, it returns 0.
func Lineage(name string) (lineage string, generation int) {
	rest, ok := afterReserved(name)
	parent, _ := path.Split(rest)
	hashAt := len(parent)
	if !ok || len(rest) < hashAt+laterHash {
		return "", 0
	}
	generation = 1
	if strings.HasPrefix(name, Later) {
		generation, _ = strconv.Atoi(rest[hashAt+laterHash+1:])
	}
	return rest[:hashAt+laterHash], generation
}

// Beside reports whether name alone shows that it belongs to a URL scope that does not overlap url.
func Beside(name, url string) bool {
	rest, ok := afterReserved(name)
	if !ok || strings.HasPrefix(Reserved+rest, Head(url)) {
		return false
	}
	for above := range Folders(url) {
		if Generation(name, above) > 0 {
			return false
		}
	}
	return true
}

// Inside reports whether name alone shows that it belongs to the scope of url, or of a prefix below url. The
// names of very deep prefixes don't show that.
func Inside(name, url string) bool {
	rest, ok := afterReserved(name)
	mirrored := strings.Count(Head(url), "/") == strings.Count(url, "/")
	return ok && mirrored && strings.HasPrefix(Reserved+rest, Head(url))
}

// afterReserved returns a URL scope's name without the leading [Reserved] or [Later].
func afterReserved(name string) (rest string, ok bool) {
	if strings.HasPrefix(name, Later) {
		return name[len(Later):], laterName.MatchString(name)
	}
	return strings.CutPrefix(name, Reserved)
}
