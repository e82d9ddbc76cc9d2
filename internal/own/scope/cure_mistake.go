package scope

import (
	"context"
	"slices"
	"strings"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/own/site"
	"github.com/s3fence/s3fence/issuer"
)

// When a job or an upload is refused, its command is more likely to be wrong than the bucket. So the first fix
// corrects the command, or only reads.

// permanent reports whether the step creates, ends or repairs a scope, or moves objects to another scope.
func (s Step) permanent() bool {
	return s.Args != nil && slices.Contains([]string{"init", "leave", "token", "adopt"}, s.Args[0])
}

// Check returns the step that lists the scopes in the bucket of url or, if url is empty, at the issuer.
func Check(url string) Step {
	step := Step{"before you change a scope, check for a mistyped name, URL or issuer; this lists the scopes that exist", []string{"status"}}
	if bucket := bucketOf(url); bucket != "" {
		step.Args = append(step.Args, "s3://"+bucket)
	}
	return step
}

// SafeFirst inserts [Check] before the first command of steps, if that command is permanent.
func SafeFirst(steps []Step, url string) []Step {
	i := slices.IndexFunc(steps, func(s Step) bool { return s.Args != nil })
	if i < 0 || !steps[i].permanent() {
		return steps
	}
	return slices.Insert(slices.Clone(steps), i, Check(url))
}

// Correction returns the words of the first step, or "" if that step is permanent.
func Correction(steps []Step) string {
	if len(steps) == 0 || steps[0].permanent() {
		return ""
	}
	return steps[0].Words
}

// A Writer is a job or an upload that was refused.
type Writer struct {
	Scope    string // its name
	ByURL    bool   // the scope was given as a URL
	Numbered bool   // the writer supplies a number
	// Configured is the site as the user has configured it, and Site is the scope's, as far as that is known.
	Configured, Site site.Site
}

// A Mistake is evidence that a writer has named the wrong scope or issuer. It rules out every fix but its own.
type Mistake struct {
	Fact string
	Fix  Step
}

// Mistake compares the writer's scope with the exclusive scope that owns the object or the whole prefix at url.
// It returns nil if it finds no such scope, or no difference.
func (w Writer) Mistake(ctx context.Context, url string) *Mistake {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), peekTimeout)
	defer cancel()
	g, err := w.Configured.Guard(ctx, bucketOf(url))
	if err != nil {
		return nil
	}
	folder := strings.TrimSuffix(url, "/") + "/"
	f := OwnerOf(ctx, w.Configured, folder)
	switch {
	case f == nil || !f.Covers(folder):
		return nil
	case f.Scope != w.Scope:
		theirs := touching(f, folder)
		if theirs == folder {
			theirs = url // the scope of a file is given without a slash
		}
		return &Mistake{belongsTo(url, f), w.inScope(ctx, g, f, theirs)}
	case f.Issuer.Numbered() && !w.Numbered && w.Site.Home == "":
		return NeedsNumber(f.Scope, homeOf(f))
	}
	beside := issuerBeside(ctx, g, f)
	switch {
	case beside != "" && beside != strings.TrimSuffix(w.Site.Counters, "/"):
		return &Mistake{url + " belongs to a scope " + f.Scope + " whose counter is in " + beside, Step{"use that issuer", []string{"--issuer", beside}}}
	case w.Site.Home == "" || w.Site.Home == homeOf(f):
		return nil
	}
	fact := url + " belongs to another scope that is also named " + f.Scope
	if f.Issuer.Numbered() {
		return &Mistake{fact, Step{"correct the URL, or use the root of that scope, " + homeOf(f), []string{"--root", homeOf(f)}}}
	}
	if table := w.Site.OpenedTable().String(); table != "" {
		fact += ", and not to the one in " + table
	}
	return &Mistake{fact, Step{"correct the URL, or use the issuer that the init of that scope used", []string{"--issuer", "dynamodb://TABLE"}}}
}

// belongsTo says that the scope f owns url, without repeating that URL.
func belongsTo(url string, f *guard.ExclusiveScope) string {
	switch _, ofURL := Bucket(f.Scope); {
	case !slices.Contains(f.Owns, strings.TrimSuffix(url, "/")+"/"):
		return url + " belongs to " + title(f)
	case ofURL:
		return url + " has a scope of its own"
	}
	return url + " belongs to scope " + f.Scope
}

// inScope returns the step that repeats the writer's command in the scope f, which owns the prefix theirs.
func (w Writer) inScope(ctx context.Context, g *guard.Guard, f *guard.ExclusiveScope, theirs string) Step {
	given := f.Scope
	if _, ofURL := Bucket(f.Scope); ofURL || w.ByURL || f.Issuer.Numbered() {
		given = theirs
	}
	step := Step{"correct the URL or, if it is right, name " + given + " as the scope and become its next owner", []string{"--scope", given}}
	if homeOf(f) != g.Home() {
		step.Args = append(step.Args, "--root", homeOf(f))
	}
	if beside := issuerBeside(ctx, g, f); beside != "" {
		step.Args = append(step.Args, "--issuer", beside)
	}
	switch {
	case f.Issuer.Numbered(): // another pipeline's number could fence that pipeline out
		step.Words += "; do that only in the pipeline that deploys it, with the build's number as N"
		step.Args = append(step.Args, "--number", "N")
	case w.Numbered:
		step.Words += ", without a number"
		step.Args = append(step.Args, "--number", "")
	}
	return step
}

// issuerBeside returns the issuer of a named scope whose counter is known to be next to its fence f, or else "".
func issuerBeside(ctx context.Context, g *guard.Guard, f *guard.ExclusiveScope) string {
	root, inBucket := strings.CutPrefix(homeOf(f), g.Store().URL(""))
	if _, ofURL := Bucket(f.Scope); ofURL || !inBucket {
		return ""
	}
	if id, _, err := issuer.NewS3(g.Store(), root).Peek(ctx, f.Scope); err != nil || id != f.Issuer {
		return ""
	}
	return strings.TrimSuffix(homeOf(f), "/")
}
