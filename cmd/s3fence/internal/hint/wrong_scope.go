package hint

import (
	"context"
	"slices"
	"strings"

	"github.com/s3fence/s3fence/cmd/s3fence/internal/traits"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/owner"
	"github.com/s3fence/s3fence/internal/scope"
	"github.com/s3fence/s3fence/internal/site"
	"github.com/s3fence/s3fence/internal/store/s3text"
)

// A mistake is evidence that a writer has named the wrong scope or issuer. It rules out every fix but its own.
type mistake struct {
	fact string
	fix  engine.Cure
	// workers is the other scope, if that is shared. A command that can write there then has a better fix.
	workers *engine.ExclusiveScope
}

// A refusedWriter is a job or an upload that was refused.
type refusedWriter struct {
	scope    string    // its name
	byURL    bool      // the scope was given as a URL
	numbered bool      // the writer supplies a number
	site     site.Site // the scope's, as far as that is known
}

func writerIn(s *owner.Scope) refusedWriter {
	return refusedWriter{scope: s.Name, byURL: s.URL != "", numbered: s.Numbered(), site: s.Site}
}

// compare compares the writer's scope with the scope that owns the object or the whole prefix at url.
// It returns nil if it finds no such scope, or no difference.
func (w refusedWriter) compare(ctx context.Context, configured site.Site, url string) *mistake {
	bucket, _, _ := s3text.ParseURL(url)
	g, err := configured.ReadingGuard(ctx, bucket)
	if err != nil {
		return nil
	}
	folder := strings.TrimSuffix(url, "/") + "/"
	f := scope.OwnerOf(ctx, configured, folder)
	switch {
	case f == nil || !f.Covers(folder):
		return nil
	case f.Scope != w.scope && f.Workers:
		return &mistake{fact: belongsTo(url, f), fix: engine.Cure{Kind: scope.CureAvoidWorkers, URL: f.Owns[0]}, workers: f}
	case f.Scope != w.scope:
		theirs := scope.Touching(f, folder)
		if theirs == folder {
			theirs = url // the scope of a file is given without a slash
		}
		return &mistake{fact: belongsTo(url, f), fix: w.inScope(g, f, theirs)}
	case f.Issuer.Numbered() && !w.numbered && w.site.Home == "":
		return &mistake{
			fact: "scope " + f.Scope + " is numbered, and needs no counter",
			fix:  engine.Cure{Kind: scope.CureAsPipeline, Scope: f.Scope, Root: f.Home()},
		}
	case w.site.Home == "" || w.site.Home == f.Home():
		return nil
	}
	fact := url + " belongs to another scope that is also named " + f.Scope
	if f.Issuer.Numbered() {
		return &mistake{fact: fact, fix: engine.Cure{Kind: scope.CureAsPipeline, Scope: scope.Touching(f, folder), Root: f.Home()}}
	}
	if table := w.site.OpenedTable().String(); table != "" {
		fact += ", and not to the one in " + table
	}
	if f.Workers {
		return &mistake{fact: fact, fix: engine.Fix("check the URL; if you meant that scope, use its issuer and its root")}
	}
	return &mistake{fact: fact, fix: engine.Fix("check the URL; if you meant that scope (this fences out its current owner), use its issuer and its root")}
}

// otherRoot returns the root of the scope f, or "" if that is g's.
func otherRoot(g *engine.Guard, f *engine.ExclusiveScope) string {
	if home := f.Home(); home != g.Home() {
		return home
	}
	return ""
}

// belongsTo says that the scope f owns url, without repeating that URL.
func belongsTo(url string, f *engine.ExclusiveScope) string {
	whole := slices.Contains(f.Owns, strings.TrimSuffix(url, "/")+"/")
	switch _, ofURL := scope.Bucket(f.Scope); {
	case whole && ofURL:
		return url + " has a scope of its own"
	case whole:
		return url + " belongs to scope " + f.Scope
	case ofURL:
		return url + " belongs to the scope of " + f.Owns[0]
	}
	return url + " belongs to scope " + f.Scope + ", which owns " + strings.Join(f.Owns, " and ")
}

// inScope returns the fix that repeats the writer's command in the scope f, which owns the prefix theirs.
func (w refusedWriter) inScope(g *engine.Guard, f *engine.ExclusiveScope, theirs string) engine.Cure {
	c := engine.Cure{Kind: meantScope, Scope: f.Scope, Root: otherRoot(g, f)}
	if _, ofURL := scope.Bucket(f.Scope); ofURL || w.byURL || f.Issuer.Numbered() {
		c.Scope = theirs
	}
	if f.Issuer.Numbered() { // another pipeline's number could fence that pipeline out
		c.Kind = scope.CureAsPipeline
	}
	return c
}

// An outsideWrite is the last write that a gateway has refused because it is outside the scope. A job may try many
// under one prefix, and a gateway may run for months, so only the last is remembered.
type outsideWrite struct {
	parent  string
	mistake *mistake
}

// maxHintDepth is the number of slashes up to which a URL is compared with other scopes. That reads a fence for each
// parent prefix.
const maxHintDepth = 16

// outside returns the fix for a write to url, which is under none of the prefixes of the scope s. s may be nil. fact
// is empty, or begins a sentence.
func (l *Lookups) outside(s *owner.Scope, owns []string, url string) (c engine.Cure, fact string) {
	c = s.CureOutside(owns, url)
	parent := parentOf(url)
	if s == nil || c.Kind != engine.CureCorrectKey || strings.Count(parent, "/") > maxHintDepth {
		return c, ""
	}
	last := l.lastOutside.Load()
	if last == nil || last.parent != parent {
		ctx, cancel := lookupContext()
		defer cancel()
		last = &outsideWrite{parent, writerIn(s).compare(ctx, l.Site, parent)}
		l.lastOutside.Store(last)
	}
	if last.mistake == nil {
		return c, ""
	}
	return last.mistake.fix, last.mistake.fact + "; "
}

// ForOutside returns the hints for a job's write to url, which is outside the prefixes of its scope s. s may be nil.
func (cmd Command) ForOutside(err error, s *owner.Scope, owns []string, url string) []string {
	c, fact := cmd.outside(s, owns, url)
	if c.Kind == engine.CureCorrectKey {
		return cmd.For(err)
	}
	if cmd.mayJoin(c) {
		return []string{fact + cmd.Hint(addURL(c.Scope)), cmd.Hint(c)}
	}
	return []string{fact + cmd.Hint(c)}
}

// mayJoin reports whether c names another scope by a URL that the command's run could own too.
func (cmd Command) mayJoin(c engine.Cure) bool {
	return c.Kind == meantScope && c.Root == "" && s3text.IsURL(c.Scope) && cmd.mayAddURL(c.Scope)
}

// mayAddURL reports whether the command is a run of URLs, or is inside one, that could also own the prefix at url. url may be empty.
func (cmd Command) mayAddURL(url string) bool {
	s := cmd.Found
	contains := func(other string) bool {
		return other != url && strings.HasSuffix(other, "/") && strings.HasPrefix(other, url)
	}
	if url == "" || s == nil || s.Numbered() || s.Token.Issuer().Numbered() || s.ForWorkers() || slices.ContainsFunc(cmd.URLs, contains) {
		return false
	}
	if cmd.Traits.Hosts == traits.Child {
		return s.URL != ""
	}
	_, ofURL := scope.Bucket(s.Name)
	return ofURL && cmd.InRun && !s.Token.IsZero()
}

// addURL returns the fix for a job's write under url, which none of its run's scopes owns.
func addURL(url string) engine.Cure {
	return engine.Fix("if the job must write there too, add a URL such as " + s3text.ShellWord(url) + " to its run, before the --")
}
