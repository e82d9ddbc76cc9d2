package main

import (
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/pflag"
	"mvdan.cc/sh/v3/syntax"

	"github.com/s3fence/s3fence/guard"
)

// here is where an error was met: in the command as it was called, with its flags.
type here struct {
	a    *app
	file string
}

// hint is the line of a cure, and the one of what is to be done then; "" for none.
func (h here) hint(c guard.Cure) (line, then string) {
	r := remedies[c.Kind]
	words := r.words
	if words == "" {
		words = c.String()
	}
	if r.then != nil {
		if args := r.then(h, c); args != nil {
			then = command(thenWords, args)
		}
	}
	var args []string
	if r.command != nil {
		args = r.command(h, c)
	}
	switch {
	case args != nil && c.Kind == guard.CureAdopt && slices.Contains(args, "-r"):
		words = adoptAll
	case args != nil && (c.Kind == guard.CureRunAgain || c.Kind == cureResumePublish) && slices.Contains(h.args(), "-"):
		words = sameBytes + words
	}
	switch {
	case args != nil:
		return command(words, args), then
	case r.command == nil || r.flags != "":
		return withFlags(words, r.flags), then
	}
	return "", then
}

const (
	thenWords = "then run this again as the next write of the token"
	adoptAll  = "bring it and all else that lies there under the guard, bytes and headers unchanged"
	sameBytes = "with the same bytes on standard input, "
)

func withFlags(words, flags string) string {
	if flags == "" {
		return words
	}
	return words + ": " + flags
}

// command puts a command that can be pasted behind words.
func command(words string, args []string) string {
	b := strings.Builder{}
	b.WriteString(words + ": s3fence")
	for _, arg := range args {
		q, err := syntax.Quote(redacted(arg), syntax.LangBash)
		if err != nil { // a NUL, which no argument can have
			q = strconv.Quote(arg)
		}
		b.WriteString(" " + q)
	}
	return b.String()
}

// password is that of a URL, wherever it stands in an argument.
var password = regexp.MustCompile(`(://[^/?#\s:@]*:)[^/?#\s]*@`)

// redacted leaves passwords out of URLs: hints go to logs.
func redacted(arg string) string { return password.ReplaceAllString(arg, "${1}xxxxx@") }

func (h here) args() []string { return h.a.args }

// path is the command's name, without the program's.
func (h here) path() []string {
	if h.a.cmd == nil {
		return nil
	}
	return strings.Fields(h.a.cmd.CommandPath())[1:]
}

func (h here) name() string { return strings.Join(h.path(), " ") }

// flag is a flag of the command, nil where it has none of that name.
func (h here) flag(name string) *pflag.Flag {
	if h.a.cmd == nil {
		return nil
	}
	return h.a.cmd.Flags().Lookup(name)
}

func (h here) changed(name string) bool {
	f := h.flag(name)
	return f != nil && f.Changed
}

// many reports whether the command goes over many objects.
func (h here) many() bool { return h.name() == "sync" || h.changed("recursive") }

// An argument is a flag with its value, or a word.
type argument struct {
	texts []string
	flag  string // its name; "" of a word
	rest  bool   // nothing behind it is the command's own
}

// arguments divides what the command was called with.
func (h here) arguments() (all []argument) {
	path := h.path()
	for args := h.args(); len(args) > 0; {
		n, name := 1, ""
		switch long, isLong := strings.CutPrefix(args[0], "--"); {
		case args[0] == "--":
			return append(all, argument{texts: args, rest: true})
		case isLong:
			text, _, hasValue := strings.Cut(long, "=")
			if name = text; h.flag(text) != nil {
				f := h.flag(text)
				if name = f.Name; !hasValue && f.NoOptDefVal == "" {
					n = min(2, len(args))
				}
			}
		case len(args[0]) > 1 && args[0][0] == '-':
			name = args[0] // short ones have no values
		case len(path) > 0:
			path = path[1:]
		case h.name() == "run":
			return append(all, argument{texts: args, rest: true})
		}
		all = append(all, argument{texts: args[:n], flag: name})
		args = args[n:]
	}
	return all
}

// again is the command as it was called, without the flags of drop, and with add.
func (h here) again(drop []string, add ...string) []string {
	if h.a.cmd == nil {
		return nil
	}
	var out []string
	path := len(h.path())
	for _, arg := range h.arguments() {
		if arg.flag != "" && slices.Contains(drop, arg.flag) {
			continue
		}
		out = append(out, arg.texts...)
		if path > 0 && arg.flag == "" {
			if path--; path == 0 {
				out = append(out, add...)
			}
		}
	}
	return out
}

// with is again, nil where the command has no flag as the first of add.
func (h here) with(drop []string, add ...string) []string {
	if h.flag(strings.TrimPrefix(add[0], "--")) == nil {
		return nil
	}
	return h.again(drop, add...)
}

// given are those of the flags that the command was called with, as they were given.
func (h here) given(names ...string) (out []string) {
	for _, arg := range h.arguments() {
		if slices.Contains(names, arg.flag) {
			out = append(out, arg.texts...)
		}
	}
	return out
}

// shared are the flags given that say how each object is written, and --json, as far as
// another command has them.
func (h here) shared(name string) []string {
	c, _, err := h.a.cmd.Root().Find([]string{name})
	if err != nil {
		return nil
	}
	names := []string{"json"}
	c.LocalNonPersistentFlags().VisitAll(func(f *pflag.Flag) {
		switch f.Name {
		case "sequence", "write-id", "recursive", "concurrency", "fail-fast", "resume", "include", "exclude", "follow-symlinks", "no-follow-symlinks":
		default:
			names = append(names, f.Name)
		}
	})
	return h.given(names...)
}

// common are the flags of every command that say where the stores and the counters are.
// The environment is there for the next command, too.
func (h here) common() []string {
	var names []string
	h.a.flags.VisitAll(func(f *pflag.Flag) {
		switch f.Name {
		case "token", "scope", "json", "quiet", "verbose", "log-format", "fence-max-age":
		default:
			names = append(names, f.Name)
		}
	})
	return h.given(names...)
}

// other is another command, with the flags of this one that say where.
func (h here) other(name string, args ...string) []string {
	return slices.Concat(strings.Fields(name), h.common(), args)
}

// A writer says what the command writes under.
type writer int

const (
	noToken writer = iota
	byToken
	byScope
	byRun // s3fence run counts the writes of its token
)

// writer is what the command writes under.
func (h here) writer() writer {
	tok, tokFlag := h.a.setting("token")
	scope, scopeFlag := h.a.setting("scope")
	switch {
	case tok != "" && !tokFlag && !scopeFlag && h.a.getenv("S3FENCE_SEQUENCE") != "" && !h.changed("sequence"):
		return byRun
	case tok != "" && !scopeFlag:
		return byToken
	case scope != "":
		return byScope
	}
	return noToken
}

// sequence is the number of the write under its token.
func (h here) sequence() int64 {
	if f := h.flag("sequence"); f != nil {
		if n, err := strconv.ParseInt(f.Value.String(), 10, 64); err == nil {
			return n
		}
	}
	return 1
}

func (h here) underFreshToken(c guard.Cure) []string {
	switch h.writer() {
	case byRun:
		return nil // a new run takes it
	case byScope:
		return h.again(nil)
	}
	return h.again(aboutToken, "--scope", c.Scope)
}

func (h here) nextSequence(c guard.Cure) []string {
	switch h.writer() {
	case byRun, byScope:
		return h.again([]string{"write-id"})
	}
	next := max(c.Fence.Sequence, h.sequence()) + 1
	if next > guard.MaxSequence {
		return nil
	}
	return h.with([]string{"sequence", "write-id"}, "--sequence", strconv.FormatInt(next, 10))
}

func (h here) sameWriteID(c guard.Cure) []string {
	if h.many() || strings.HasSuffix(strings.Join(h.given("write-id"), " "), c.WriteID.String()) { // with other bytes, then
		return nil
	}
	return h.with([]string{"write-id"}, "--write-id", c.WriteID.String())
}

// runAgain is the very write again. One of many becomes a command of its own.
func (h here) runAgain(c guard.Cure) []string {
	if h.flag("write-id") == nil && !h.many() {
		return h.again(nil)
	}
	tok, err := c.Token()
	if err != nil {
		return nil
	}
	as := []string{"--token", tok.String()}
	if h.flag("sequence") != nil {
		as = append(as, "--sequence", strconv.FormatInt(c.Fence.Sequence, 10))
	}
	as = append(as, "--write-id", c.WriteID.String())
	if !h.many() {
		return h.again(aboutToken, as...)
	}
	name := h.path()[0]
	switch {
	case h.file != "":
		name = "put"
	case name == "sync":
		name = "rm"
	}
	as = append(as, h.shared(name)...)
	if h.file != "" {
		as = append(as, h.file)
	}
	return h.other(name, append(as, c.URL)...)
}

// adopt is to adopt the object, or all that a command goes over. A command that sends
// files brings nothing back, and takes nothing over, where it has no file for it.
func (h here) adopt(c guard.Cure, flags ...string) []string {
	target := []string{c.URL}
	sends := h.name() != "rm" && h.name() != "adopt"
	if t := h.target(); h.many() && t != "" && (!sends || len(flags) == 0) {
		if sends && !strings.HasSuffix(t, "/") {
			t += "/"
		}
		target = []string{"-r", t}
	}
	switch h.writer() {
	case noToken:
		return nil
	case byToken:
		flags = append(flags, h.given("token", "sequence")...)
	case byScope:
		flags = append(flags, h.given("scope")...)
	}
	flags = append(flags, h.given("sse", "sse-kms-key-id", "accept-repeatable-etag")...)
	return h.other("adopt", append(flags, target...)...)
}

// afterAdoption is needed where the adoption took the write's place under the token.
func (h here) afterAdoption(guard.Cure) []string {
	if h.writer() != byToken {
		return nil
	}
	return h.with([]string{"sequence", "write-id"}, "--sequence", strconv.FormatInt(h.sequence()+1, 10))
}

// target is the URL that the command was called with.
func (h here) target() string {
	if h.a.cmd == nil {
		return ""
	}
	for _, arg := range h.a.cmd.Flags().Args() {
		if isURL(arg) {
			return arg
		}
	}
	return ""
}

// bucket is the one that the command writes to, as far as that is known.
func (h here) bucket() string {
	if bucket, _, err := parseURL(h.target()); err == nil {
		return bucket
	}
	if bucket, _, err := h.a.root(""); err == nil {
		return bucket
	}
	return ""
}

// reconcile scans all of the bucket: what the scope writes to is not known better.
func (h here) reconcile(c guard.Cure) []string {
	scan := c.URL
	if scan == "" || c.Kind == guard.CureReconcileDeleted {
		b := h.bucket()
		if b == "" || h.changed("scan") {
			return nil
		}
		scan = "s3://" + b
	}
	return h.other("token reconcile", "--scope", c.Scope, "--scan", scan)
}
