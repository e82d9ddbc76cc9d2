package transfer

import "github.com/s3fence/s3fence/internal/dirsync"

// A Rule includes or excludes names. The zero Rule excludes nothing.
type Rule dirsync.Rule

// Rules select files by their slash-separated paths below the directory or the prefix. The last rule that matches a
// name decides. A name that no rule matches is included, unless the first rule is an [Include].
//
// A transfer refuses a near miss with [guard.ErrInvalid], before it writes or deletes anything. That is a file or an
// object which the transfer would treat differently if a pattern had its other likely meaning. For example, to exclude
// .env when there is an api/.env, write **/.env for any depth, or /.env for the top level only. It also refuses
// a * after a rule of the opposite kind, which the * would override.
type Rules []Rule

func (r Rules) dirsync() (rules dirsync.Rules) {
	for _, rule := range r {
		rules = append(rules, dirsync.Rule(rule))
	}
	return rules
}

// Include returns a Rule that includes the names that match pattern. In a pattern, * matches any text including
// slashes, ? one character, [a-z] one character of a class, {a,b} either alternative, and \ escapes the next
// character. In an Exclude, **/ matches zero or more directories, and in an Include one or more.
//
// A pattern that matches a directory covers everything in it, and one that ends in a slash matches only directories.
// An Include whose last part has a wildcard, such as *.csv, matches only files. A leading slash stands for the top
// level. An empty or malformed pattern is an error.
func Include(pattern string) (Rule, error) {
	r, err := dirsync.Include(pattern)
	return Rule(r), err
}

// Exclude returns a Rule that excludes the names that match pattern. See [Include] for the syntax.
func Exclude(pattern string) (Rule, error) {
	r, err := dirsync.Exclude(pattern)
	return Rule(r), err
}
