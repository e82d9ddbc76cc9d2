package scope

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/s3fence/s3fence/internal/base/scopename"
	"github.com/s3fence/s3fence/internal/base/sentinel"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/site"
	"github.com/s3fence/s3fence/internal/store/s3text"
)

// When a job or an upload is refused, its command is more likely to be wrong than the bucket. So the first fix
// corrects the command, and the procedures that end, convert or recreate a scope are left to the manual.

// The steps that refer to the manual.
var (
	SeeConversion = Step{Words: "to use an exclusive scope instead, see docs/troubleshooting.md#is-not-exclusive"}

	seeOverlap      = Step{Words: "to merge, split or backfill scopes, see docs/troubleshooting.md#it-overlaps"}
	seeLeft         = Step{Words: "to guard this prefix again, see docs/troubleshooting.md#its-scope-was-left-and-takes-no-more-writes"}
	seeOtherKind    = Step{Words: "to switch the scope between a counter and build numbers, see docs/troubleshooting.md#takes-its-numbers-from-a-counter"}
	seeEarlierScope = Step{Words: "to move the objects to a new scope, or to repair their scope, see docs/troubleshooting.md#was-written-in-scope"}
	seeEnvironments = Step{Words: "if these are separate environments, such as staging and production, see docs/troubleshooting.md#already-owns"}
	seeIssuer       = Step{Words: "to keep the counter at that issuer, see docs/troubleshooting.md#the-given-issuer-is-ignored"}
)

// A Step is one step of the fix for a refusal.
type Step struct {
	// Words are a whole sentence if the step is only advice. Otherwise they introduce the command with its purpose
	// or its condition, as in "to list the scopes" or "if the scope is new".
	Words string
	// Args are the arguments of an s3fence command, or only flags (see [Step.Repeats]). They are nil if the
	// step is only advice.
	Args []string
}

// Repeats reports whether Args are only flags, with which to repeat the command that was refused. Each flag has
// a value, and an empty value removes the flag.
func (s Step) Repeats() bool { return s.Args != nil && strings.HasPrefix(s.Args[0], "--") }

// Preview ends the words of a step whose command would delete something, and therefore has --dryrun.
const Preview = " (this command deletes, so --dryrun makes it a preview)"

// String returns the words, and the command as a shell reads it.
func (s Step) String() string { return s.text(func(flag string) string { return flag }, "") }

// InGo is [Step.String] for a Go program, which has options instead of flags.
func (s Step) InGo() string {
	return s.text(func(flag string) string { return "Options." + strings.ToUpper(flag[2:3]) + flag[3:] }, "the issuer for ")
}

// text words the step with an audience's name for each setting. issuer precedes the URL of an issuer.
func (s Step) text(setting func(flag string) string, issuer string) string {
	var parts []string
	switch {
	case s.Args == nil:
		return s.Words
	case s.Args[0] == "leave":
		return s.Words + Preview + toRun(slices.Concat(s.Args[:1], []string{"--dryrun"}, s.Args[1:]))
	case !s.Repeats():
		return s.Words + toRun(s.Args)
	}
	for pair := range slices.Chunk(s.Args, 2) {
		switch {
		case pair[0] == "--scope":
			parts = append(parts, "use that scope")
		case pair[1] == "":
			parts = append(parts, "leave out "+setting(pair[0]))
		case pair[0] == "--issuer":
			parts = append(parts, "set "+setting(pair[0])+" to "+issuer+pair[1])
		default:
			parts = append(parts, "set "+setting(pair[0])+" to "+pair[1])
		}
	}
	return s.Words + ", " + strings.Join(parts, " and ")
}

// toRun ends a sentence with a command.
func toRun(args []string) string {
	text := ", run: s3fence"
	for _, arg := range args {
		text += " " + s3text.ShellWord(arg)
	}
	return text
}

// An obstacle is a refusal that has a fix. The steps are computed later, because they depend on whether the
// job supplies a number, which the refusing function may not know.
type obstacle struct {
	error
	steps func(numbered bool) []Step
}

func (o obstacle) Unwrap() error { return o.error }

// CureSteps returns the steps that fix err, if it has any. numbered says whether the job supplies a number.
func CureSteps(err error, numbered bool) []Step {
	if o, ok := errors.AsType[obstacle](err); ok {
		return o.steps(numbered)
	}
	return nil
}

// WithSteps attaches the steps of a fix to err.
func WithSteps(err error, steps ...Step) error {
	return obstacle{err, func(bool) []Step { return steps }}
}

// initArgs returns the command that creates a scope for the URL, at the top level of its bucket.
func (s *Scope) initArgs(numbered bool) []string { return initWith(numbered, "--scope", s.URL) }

// namedInit returns the command that creates a named scope for the URL.
func (s *Scope) namedInit(numbered bool) []string {
	return initWith(numbered, "--scope", "NAME", "--exclusive", s.URL)
}

func initWith(numbered bool, flags ...string) []string {
	if numbered {
		return append([]string{"init", "--numbered"}, flags...)
	}
	return append([]string{"init"}, flags...)
}

// leaveArgs returns the command that ends f, which owns the prefix theirs, for a user whose root is home.
func leaveArgs(f *engine.ExclusiveScope, theirs, home string) []string {
	args := []string{"leave"}
	if _, ofURL := Bucket(f.Scope); !ofURL {
		args = append(args, "--scope", f.Scope)
	}
	if homeOf(f) != home {
		args = append(args, "--root", homeOf(f))
	}
	return append(args, theirs)
}

// title names a scope in a sentence.
func title(f *engine.ExclusiveScope) string {
	if _, ofURL := Bucket(f.Scope); ofURL {
		return "the scope of " + f.Owns[0]
	}
	return "scope " + f.Scope + ", which owns " + strings.Join(f.Owns, " and ")
}

// touching returns the first prefix of f that overlaps url.
func touching(f *engine.ExclusiveScope, url string) string {
	return f.Owns[slices.IndexFunc(f.Owns, func(theirs string) bool { return scopename.Overlap(theirs, url) })]
}

// within reports whether f owns nothing outside url.
func within(f *engine.ExclusiveScope, url string) bool {
	return !slices.ContainsFunc(f.Owns, func(theirs string) bool { return !strings.HasPrefix(theirs, url) })
}

// stepsPastOverlap returns the fixes for a scope for url that the scope f overlaps. home is the user's root.
// made means that the scope for url already has a fence, so that one of the two scopes must end.
func stepsPastOverlap(f *engine.ExclusiveScope, url, home string, made, numbered bool) []Step {
	theirs := touching(f, url)
	if engine.IsLeft(f.Claim()) {
		return []Step{{"to wait until the requests of that scope have expired", leaveArgs(f, theirs, home)}}
	}
	const takeTurns = "to take turns with the jobs of scope "
	first := Step{takeTurns + theirs, []string{"--scope", theirs}}
	second := seeOverlap
	switch _, ofURL := Bucket(f.Scope); {
	case theirs != url && (numbered || f.Issuer.Numbered()): // with the outer URL, one site would be deployed over the other
		first = Step{Words: "use a prefix that does not overlap " + theirs + ", because sync --delete on the outer prefix would remove the files of the inner one"}
	case theirs != url && url == scopename.Top(url):
		first = Step{Words: "add a prefix to the URL, which names a whole bucket (is a variable not set?)"}
	case !strings.HasPrefix(url, theirs):
		first = Step{Words: "if the job writes only under " + theirs + ", use that URL as its scope"}
	case homeOf(f) != home && ofURL:
		first.Args = append(first.Args, "--root", homeOf(f))
	case homeOf(f) != home:
		first = Step{takeTurns + f.Scope, []string{"--scope", f.Scope, "--root", homeOf(f)}}
		second = seeEnvironments
	}
	if made {
		second = Step{"to permanently end " + title(f) + " (its jobs are then refused)", leaveArgs(f, theirs, home)}
	}
	return []Step{first, second}
}

// WithOverlapCure attaches a fix to err, if err refuses the scope own because another scope overlaps it. Only the
// name and prefixes of own are used, and made says whether it has a fence.
func WithOverlapCure(ctx context.Context, at site.Site, err error, own *engine.ExclusiveScope, made, numbered bool) error {
	if engine.ReasonOf(err) != engine.ErrScopeMismatch {
		return err
	}
	for _, url := range own.Owns {
		g, _ := at.Guard(ctx, bucketOf(url))
		if g == nil {
			continue
		}
		for f, unread := range g.Overlapping(ctx, url) {
			if unread != nil || f.Scope == own.Scope || !inTheWay(f) {
				continue
			}
			return WithSteps(err, stepsPastOverlap(f, url, g.Home(), made, numbered)...)
		}
	}
	return err
}

// inTheWay reports whether f keeps other scopes from owning its prefixes.
func inTheWay(f *engine.ExclusiveScope) bool {
	return !engine.IsLeft(f.Claim()) || !f.Date.After(f.Quiet)
}

// pastOverlap attaches a fix to err, a refusal caused by s.overlap.
func (s *Scope) pastOverlap(err error) error {
	return obstacle{err, func(numbered bool) []Step {
		if steps := pastUnownable(ownable(s.URL)); steps != nil {
			return steps
		}
		made := s.Fence != nil && !engine.IsLeft(s.Fence.Claim())
		if made && active(s.overlap) {
			return []Step{{"to permanently end the scope of " + s.URL + ", which has had no owner", []string{"leave", s.URL}}, seeOverlap}
		}
		return stepsPastOverlap(s.overlap, s.URL, s.Home, made, numbered)
	}}
}

// withLeftCure attaches a fix to err, which says that the URL's scope was left.
func (s *Scope) withLeftCure(err error) error {
	if s.overlap != nil && !engine.IsLeft(s.overlap.Claim()) {
		return s.pastOverlap(err)
	}
	return WithSteps(err, seeLeft)
}

// OtherKind attaches a fix to err, if err refuses a job that supplies a number to a scope with a counter, or
// none to a numbered scope. f is the scope's fence, and numbered says whether the job supplies a number. url
// is empty if the job gave its scope by name.
func OtherKind(err error, url string, f *engine.ExclusiveScope, numbered bool) error {
	if url == "" || f == nil || f.Issuer.Numbered() == numbered || engine.ReasonOf(err) == "" {
		return err
	}
	if numbered {
		return WithSteps(err, Step{"to take a token from the counter of scope " + url, []string{"--scope", url, "--number", ""}}, seeOtherKind)
	}
	return WithSteps(err, Step{"to write as build N (the last build was " + f.Issuer.Label(f.Number) + ")", []string{"--number", "N"}}, seeOtherKind)
}

// EndLost is the step that ends the scope of url, although its fence is lost or damaged.
func EndLost(url string) Step {
	return Step{"to permanently end every scope under " + url + ", if their jobs have stopped", []string{"leave", "-r", url}}
}

// PastLostSign attaches a fix to err, if err says that the scope with the fence f lacks a sign.
func PastLostSign(err error, f *engine.ExclusiveScope) error {
	r, ok := errors.AsType[*engine.Refusal](err)
	if !ok || !errors.Is(r, sentinel.ErrNoSign) {
		return err
	}
	return WithSteps(err, Step{
		"to restore the sign, and check that no other scope has taken the prefix",
		[]string{"init", "--scope", r.URL, "--root", homeOf(f)},
	})
}
