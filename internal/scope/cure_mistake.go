package scope

import (
	"context"
	"slices"
	"strings"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/site"
	"github.com/s3fence/s3fence/issuer"
)

// permanent reports whether the step creates, ends or repairs a scope, or moves objects to another scope.
func (s Step) permanent() bool {
	return s.Args != nil && slices.Contains([]string{"init", "leave", "token", "adopt"}, s.Args[0])
}

// Check returns the step that lists the scopes in the bucket of url or, if url is empty, at the issuer.
func Check(url string) Step {
	step := Step{"to list the existing scopes", []string{"status"}}
	if bucket := bucketOf(url); bucket != "" {
		step.Args = append(step.Args, "s3://"+bucket)
	}
	return step
}

// SafeFirst inserts [Check] before steps, if they begin with a permanent command.
func SafeFirst(steps []Step, url string) []Step {
	if len(steps) == 0 || !steps[0].permanent() {
		return steps
	}
	return append([]Step{Check(url)}, steps...)
}

// CorrectKey is the first fix for a write outside an exclusive scope.
const CorrectKey = "correct the key, so that it is under the scope's prefix"

// Correction returns the first of the steps for a write outside an exclusive scope, for a message that has just
// listed the scope's prefixes.
func Correction(steps []Step) Step {
	if len(steps) == 0 {
		return Step{Words: "correct the key"}
	}
	return steps[0]
}

// A Writer is a job or an upload that was refused.
type Writer struct {
	Scope    string // its name
	ByURL    bool   // the scope was given as a URL
	Numbered bool   // the writer supplies a number
	// Configured is the site as the user has configured it, and Site is the scope's, as far as that is known.
	Configured, Site site.Site
}

// ifYouMeant introduces a write in another scope, which can destroy that scope's data if the URL is the mistake.
const ifYouMeant = "check the URL; if you meant "

// ifYouMeantThat is ifYouMeant for a scope that has the same name as the writer's.
const ifYouMeantThat = ifYouMeant + "that scope (this fences out its current owner)"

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
	g, err := w.Configured.ReadingGuard(ctx, bucketOf(url))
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
		return &Mistake{url + " belongs to a scope " + f.Scope + " whose counter is in " + beside, atIssuer(g, f, beside)}
	case w.Site.Home == "" || w.Site.Home == homeOf(f):
		return nil
	}
	fact := url + " belongs to another scope that is also named " + f.Scope
	if f.Issuer.Numbered() {
		return &Mistake{fact, Step{"check the URL; " + AsPipeline(touching(f, folder)), []string{"--root", homeOf(f), "--number", "N"}}}
	}
	if table := w.Site.OpenedTable().String(); table != "" {
		fact += ", and not to the one in " + table
	}
	return &Mistake{fact, atIssuer(g, f, "dynamodb://TABLE")}
}

// atIssuer returns the step that repeats a command with the issuer and the root of the scope f.
func atIssuer(g *engine.Guard, f *engine.ExclusiveScope, url string) Step {
	step := Step{ifYouMeantThat, []string{"--issuer", url}}
	if homeOf(f) != g.Home() {
		step.Args = append(step.Args, "--root", homeOf(f))
	}
	return step
}

// NeedsNumber describes a writer that has looked for the counter of a numbered scope, whose fence is under root.
func NeedsNumber(name, root string) *Mistake {
	return &Mistake{"scope " + name + " is numbered, and needs no counter", Step{AsPipeline(name), []string{"--number", "N", "--root", root}}}
}

// AsPipeline introduces a command with --number N. The number of another pipeline could fence out the scope's own.
func AsPipeline(name string) string {
	return "if this is build N of the pipeline that deploys scope " + name
}

// belongsTo says that the scope f owns url, without repeating that URL.
func belongsTo(url string, f *engine.ExclusiveScope) string {
	switch _, ofURL := Bucket(f.Scope); {
	case !slices.Contains(f.Owns, strings.TrimSuffix(url, "/")+"/"):
		return url + " belongs to " + title(f)
	case ofURL:
		return url + " has a scope of its own"
	}
	return url + " belongs to scope " + f.Scope
}

// inScope returns the step that repeats the writer's command in the scope f, which owns the prefix theirs.
func (w Writer) inScope(ctx context.Context, g *engine.Guard, f *engine.ExclusiveScope, theirs string) Step {
	given := f.Scope
	if _, ofURL := Bucket(f.Scope); ofURL || w.ByURL || f.Issuer.Numbered() {
		given = theirs
	}
	step := Step{ifYouMeant + "scope " + given + " (this fences out its current owner)", []string{"--scope", given}}
	if homeOf(f) != g.Home() {
		step.Args = append(step.Args, "--root", homeOf(f))
	}
	if beside := issuerBeside(ctx, g, f); beside != "" {
		step.Args = append(step.Args, "--issuer", beside)
	}
	switch {
	case f.Issuer.Numbered(): // another pipeline's number could fence that pipeline out
		step.Words = AsPipeline(given)
		step.Args = append(step.Args, "--number", "N")
	case w.Numbered:
		step.Args = append(step.Args, "--number", "")
	}
	return step
}

// issuerBeside returns the issuer of a named scope whose counter is known to be next to its fence f, or else "".
func issuerBeside(ctx context.Context, g *engine.Guard, f *engine.ExclusiveScope) string {
	root, inBucket := strings.CutPrefix(homeOf(f), g.Store().URL(""))
	if _, ofURL := Bucket(f.Scope); ofURL || !inBucket {
		return ""
	}
	if id, _, err := issuer.NewS3(front.Seal(g.Store()), root).Peek(ctx, f.Scope); err != nil || id != f.Issuer {
		return ""
	}
	return strings.TrimSuffix(homeOf(f), "/")
}
