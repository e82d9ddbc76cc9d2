package scope

import (
	"context"
	"errors"
	"regexp"
	"slices"
	"strings"

	"github.com/s3fence/s3fence/internal/base/scopename"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/site"
)

// When a job or an upload is refused, its command is more likely to be wrong than the bucket. So the first fix
// corrects the command, and the procedures that end, convert or recreate a scope are left to the manual.

// Cures returns the fixes that are attached to err. alone says that the caller can't take turns in another scope,
// because it supplies a number or creates a shared scope. The function that has refused it may not know that.
func Cures(err error, alone bool) []engine.Cure {
	cures := slices.Clone(engine.AttachedCures(err))
	for i, c := range cures {
		changesURL := c.Kind == CureJoinScope || c.Kind == CureInnerURL
		if alone && changesURL && c.URL != "" { // with the other URL, one site would be deployed over the other
			cures[i] = disjoint(c.URL)
		}
	}
	return cures
}

// disjoint returns the fix for a job that must stay out of the prefix theirs.
func disjoint(theirs string) engine.Cure {
	return engine.Fix("use a prefix that does not overlap " + theirs + ", because a sync that deletes under the outer prefix would remove the files of the inner one")
}

// creating returns a fix that creates a scope for the URL.
func (s *Scope) creating(kind engine.CureKind) engine.Cure {
	c := engine.Cure{Kind: kind, URL: s.URL}
	if s.asked.numbered {
		c.Issuer = engine.NumberedIssuer()
	}
	return c
}

// ending returns a fix that leaves f, which owns the prefix theirs, for a user whose root is home.
func ending(kind engine.CureKind, f *engine.ExclusiveScope, theirs, home string) engine.Cure {
	c := engine.Cure{Kind: kind, Scope: ShownName(f), URL: theirs}
	if f.Home() != home {
		c.Root = f.Home()
	}
	return c
}

// ShownName returns the name of f, or its URL if it is named after that.
func ShownName(f *engine.ExclusiveScope) string {
	if _, ofURL := Bucket(f.Scope); ofURL {
		return f.Owns[0]
	}
	return f.Scope
}

// Touching returns the first prefix of f that overlaps url.
func Touching(f *engine.ExclusiveScope, url string) string {
	return f.Owns[slices.IndexFunc(f.Owns, func(theirs string) bool { return scopename.Overlap(theirs, url) })]
}

// within reports whether f owns nothing outside url.
func within(f *engine.ExclusiveScope, url string) bool {
	return !slices.ContainsFunc(f.Owns, func(theirs string) bool { return !strings.HasPrefix(theirs, url) })
}

// partitionPrefix matches the prefix of a table's partition, below that of the table.
var partitionPrefix = regexp.MustCompile(`=|(^|/)\d{4}[-/]?\d\d`)

// overlapCures returns the fixes for a scope for url that the scope f overlaps. home is the user's root.
// made means that the scope for url already has a fence, so that one of the two scopes must end.
func overlapCures(f *engine.ExclusiveScope, url, home string, made bool) []engine.Cure {
	theirs := Touching(f, url)
	if engine.IsLeft(f.Claim()) {
		return []engine.Cure{engine.Fix("try again when the requests of that scope have expired")}
	}
	first := engine.Cure{Kind: CureJoinScope, Scope: theirs}
	second := seeOverlap
	if theirs != url {
		first.URL = theirs
	}
	_, ofURL := Bucket(f.Scope)
	if f.Home() != home {
		first.Root = f.Home()
	}
	switch below, inside := strings.CutPrefix(url, theirs); {
	case f.Workers:
		first = engine.Cure{Kind: CureAvoidWorkers, URL: theirs}
	case !inside && f.Issuer.Numbered():
		first = engine.Fix("if one build writes both prefixes, merge them into one scope; see docs/troubleshooting.md#it-overlaps")
		second = disjoint(theirs)
	case !inside:
		first = engine.Cure{Kind: CureInnerURL, URL: theirs}
	case below != "" && f.Issuer.Numbered():
		first.Kind = CureAsPipeline
		second = engine.Fix("another pipeline needs a prefix that does not overlap " + theirs +
			", where a sync that deletes would remove its files; see docs/troubleshooting.md#it-overlaps")
	case ofURL && !made && partitionPrefix.MatchString(below):
		second = first
		first = ending(CureSplitScope, f, theirs, home)
	case !ofURL && f.Home() != home:
		first.Scope = f.Scope
		second = engine.Fix("if these are separate environments, such as staging and production, see docs/troubleshooting.md#already-owns")
	}
	if made {
		second = ending(CureEndScope, f, theirs, home)
	}
	return []engine.Cure{first, second}
}

// WithOverlapCure attaches a fix to err, if a Guard has refused a scope because another one overlaps it. made says
// whether the refused scope has a fence.
func WithOverlapCure(err error, made bool) error {
	if o, ok := errors.AsType[engine.OverlapError](err); ok {
		return engine.WithCures(err, overlapCures(o.Other, o.URL, o.Home, made)...)
	}
	return err
}

// pastOverlap attaches a fix to err, a refusal caused by s.overlap.
func (s *Scope) pastOverlap(err error) error {
	if ownable(s.URL) != nil { // the URL is mistyped, so it need not belong in the other scope
		return engine.WithCures(err, Unownable)
	}
	made := s.Fence != nil && !engine.IsLeft(s.Fence.Claim())
	if made && active(s.overlap) { // the URL's own scope has had no owner
		return engine.WithCures(err, engine.Cure{Kind: CureEndScope, Scope: s.URL, URL: s.URL}, seeOverlap)
	}
	return engine.WithCures(err, overlapCures(s.overlap, s.URL, s.Home, made)...)
}

// withLeftCure attaches a fix to err, which says that the URL's scope was left.
func (s *Scope) withLeftCure(err error) error {
	if s.overlap != nil && !engine.IsLeft(s.overlap.Claim()) {
		return s.pastOverlap(err)
	}
	return engine.WithCures(err, GuardAgain)
}

// GuardAgain is the fix for a prefix whose scope was left.
var GuardAgain = engine.Fix("to guard this prefix again, see docs/troubleshooting.md#its-scope-was-left-and-takes-no-more-writes")

// OtherKind attaches a fix to err, if err refuses a job that supplies a number to a scope with a counter, or
// none to a numbered scope. f is the scope's fence, and numbered says whether the job supplies a number. url
// is empty if the job gave its scope by name.
func OtherKind(err error, url string, f *engine.ExclusiveScope, numbered bool) error {
	if url == "" || f == nil || f.Issuer.Numbered() == numbered || engine.ReasonOf(err) == "" {
		return err
	}
	first := engine.Cure{Kind: CureAsBuild, Issuer: f.Issuer, Fence: engine.Fence{Number: f.Number}}
	if numbered {
		first = engine.Cure{Kind: CureDropNumber, Scope: url}
	}
	return engine.WithCures(err, first,
		engine.Fix("to switch the scope between a counter and build numbers, see docs/troubleshooting.md#takes-its-numbers-from-a-counter"))
}

// PastLostSign attaches a fix to err, if err says that the scope with the fence f lacks a sign.
func PastLostSign(err error, f *engine.ExclusiveScope) error {
	r, ok := errors.AsType[*engine.Refusal](err)
	if !ok || !errors.Is(r, engine.ErrNoSign) {
		return err
	}
	return engine.WithCures(err, engine.Cure{Kind: CureRestoreSign, URL: r.URL, Root: f.Home()})
}

// warn logs a warning, and then its fix.
func warn(ctx context.Context, at site.Site, text string, fix engine.Cure) {
	hint := engine.Cure.String
	if at.Hint != nil {
		hint = at.Hint
	}
	at.Options.Logger.WarnContext(ctx, text)
	at.Options.Logger.WarnContext(ctx, hint(fix))
}

// WarnOfUnusedIssuer warns a user who has passed an issuer that the scope which is named after url keeps its
// counter in the bucket. at is the scope's site.
func WarnOfUnusedIssuer(ctx context.Context, at site.Site, url string) {
	if at.Chosen == "" || at.KnownPointer() != nil || strings.TrimSuffix(at.Chosen, "/")+"/" == scopename.Top(url) {
		return
	}
	warn(ctx, at, "the given issuer is ignored: the scope of "+url+" keeps its counter in the bucket", seeIssuer)
}
