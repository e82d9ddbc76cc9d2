package scope

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/base/scopename"
	"github.com/s3fence/s3fence/internal/base/sentinel"
	"github.com/s3fence/s3fence/internal/own/site"
	"github.com/s3fence/s3fence/internal/store/s3text"
)

// A scope can't be resized, or switch between a counter and supplied numbers. Every refusal that results from
// this has the same fix: leave the old scope, and create a new one.

// A Step is one step of the fix for a refusal.
type Step struct {
	Words string
	// Args are the arguments of an s3fence command, or only flags (see [Step.Repeats]). They are nil if the
	// step is only advice.
	Args []string
}

// Repeats reports whether Args are only flags, with which to repeat the command that was refused. Each flag has
// a value, and an empty value removes the flag.
func (s Step) Repeats() bool { return s.Args != nil && strings.HasPrefix(s.Args[0], "--") }

// ChangesScope reports whether the step repeats the command in another scope. Its words say which scope, so they
// suffice for a program that has no flags.
func (s Step) ChangesScope() bool { return s.Args != nil && s.Args[0] == "--scope" }

// String returns the words, and the command as a shell reads it.
func (s Step) String() string {
	if s.Args == nil || s.ChangesScope() {
		return s.Words
	}
	text := s.Words + ":"
	if !s.Repeats() {
		text += " s3fence"
	}
	for _, arg := range s.Args {
		text += " " + s3text.ShellWord(arg)
	}
	return text
}

// addSteps appends those steps that are new.
func addSteps(steps []Step, more ...Step) []Step {
	for _, step := range more {
		if !slices.ContainsFunc(steps, func(s Step) bool { return s.String() == step.String() }) {
			steps = append(steps, step)
		}
	}
	return steps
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

// needsName reports whether a new scope for the URL must be a named one: because its root is not the bucket's top
// level, or to keep the issuer of the scope that it replaces.
func (s *Scope) needsName(numbered bool) bool {
	return s.Home != scopename.Top(s.URL) || (!numbered && s.atIssuer != nil && s.atIssuer())
}

// initArgs returns the command that creates a scope for the URL.
func (s *Scope) initArgs(numbered bool) []string {
	args := []string{"init"}
	if numbered {
		args = append(args, "--numbered")
	}
	if s.needsName(numbered) {
		return append(args, "--scope", "NAME", "--exclusive", s.URL)
	}
	return append(args, "--scope", s.URL)
}

// successor returns the step that creates a scope for a URL that had one before.
func (s *Scope) successor(words string, numbered bool) Step {
	if s.needsName(numbered) {
		words += "; choose a NAME that no scope has had"
	}
	if numbered {
		words += "; it refuses the numbers of earlier scopes there, so for a pipeline that restarts its numbering, add --number 0"
	}
	return Step{words, s.initArgs(numbered)}
}

// anew returns the step that creates the new scope after the old one was left.
func (s *Scope) anew(numbered bool) Step {
	return s.successor("then make the new scope, which rewrites no object", numbered)
}

// leaveArgs returns the command that ends f, which owns the prefix theirs, for a user whose root is home.
func leaveArgs(f *guard.ExclusiveScope, theirs, home string) []string {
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
func title(f *guard.ExclusiveScope) string {
	if _, ofURL := Bucket(f.Scope); ofURL {
		return "the scope of " + f.Owns[0]
	}
	return "scope " + f.Scope + ", which owns " + strings.Join(f.Owns, " and ")
}

// touching returns the first prefix of f that overlaps url.
func touching(f *guard.ExclusiveScope, url string) string {
	return f.Owns[slices.IndexFunc(f.Owns, func(theirs string) bool { return scopename.Overlap(theirs, url) })]
}

// within reports whether f owns nothing outside url.
func within(f *guard.ExclusiveScope, url string) bool {
	return !slices.ContainsFunc(f.Owns, func(theirs string) bool { return !strings.HasPrefix(theirs, url) })
}

// stepsPastOverlap returns the steps that keep the scope f from blocking a new scope for url. home is the user's
// root. made means that the new scope already has a fence, so the steps must not end it.
func stepsPastOverlap(f *guard.ExclusiveScope, url, home string, made, numbered bool) (steps []Step) {
	theirs := touching(f, url)
	end := Step{Args: leaveArgs(f, theirs, home)}
	below := theirs != url && within(f, url) && !made
	if below {
		end.Args = []string{"leave", "-r", url}
		// A one-off job must not end the scopes that event handlers still use.
		keep := "for a backfill, keep the scopes under " + url + ": replay the events, or write each file or prefix separately in its own scope"
		if !numbered { // it would deploy one site over the other
			keep = "if the job writes in only one scope, name that scope's URL; " + keep
		}
		steps = append(steps, Step{Words: keep})
	}
	switch {
	case guard.IsLeft(f.Claim()):
		end.Words = "wait until the requests of its owners have expired"
		return []Step{end}
	case theirs == url:
	case numbered || f.Issuer.Numbered():
		// Naming the outer URL would deploy one site over the other.
		steps = append(steps, Step{Words: "a prefix and one inside it can't be deployed by two pipelines, " +
			"because the outer one's sync --delete removes the inner one's files; " +
			"give each a prefix beside the other's, or let one pipeline deploy both, with the outer URL as its scope"})
	case strings.HasPrefix(url, theirs) && homeOf(f) == home:
		steps = append(steps, Step{
			"to take turns with the jobs of " + theirs + ", name that URL as the scope, to own the whole prefix, and go on writing the same keys",
			[]string{"--scope", theirs},
		})
	}
	switch {
	case below && url == scopename.Top(url):
		end.Words = "only if the whole bucket is meant, end every scope in it; their jobs are refused until they name " + url + " as their scope"
	case below:
		end.Words = "only to own all of " + url + " from now on, permanently end every scope in it; their jobs are refused until they name " + url + " as their scope"
	default:
		end.Words = "only to own " + url + " instead, end " + title(f) + "; its jobs are refused from then on, and the rest of what it owns is no longer guarded"
	}
	return append(steps, end)
}

// WithOverlapCure attaches a fix to err, if err refuses the scope own because another scope overlaps it. Only the
// name and prefixes of own are used, and made says whether it has a fence.
func WithOverlapCure(ctx context.Context, at site.Site, err error, own *guard.ExclusiveScope, made, numbered bool) error {
	if guard.ReasonOf(err) != guard.ErrScopeMismatch {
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
			// Suggest leaving a URL scope, which may have been created by accident, or one of two scopes that
			// block each other, for which there is no other fix.
			if _, ofURL := Bucket(f.Scope); ofURL || made {
				steps := stepsPastOverlap(f, url, g.Home(), made, numbered)
				if steps[0].permanent() && !made && !guard.IsLeft(f.Claim()) {
					steps = slices.Insert(steps, 0, Step{Words: "correct the URL or, if it is right, keep " + title(f) + ", which already guards the jobs that name its URL"})
				}
				return WithSteps(err, append(steps, Step{Words: "then repeat this command"})...)
			}
		}
	}
	return err
}

// inTheWay reports whether f keeps other scopes from owning its prefixes.
func inTheWay(f *guard.ExclusiveScope) bool {
	return !guard.IsLeft(f.Claim()) || !f.Date.After(f.Quiet)
}

// pastOverlap attaches a fix to err, a refusal caused by s.overlap. The fix begins with the steps in first.
func (s *Scope) pastOverlap(err error, first ...Step) error {
	return obstacle{err, func(numbered bool) []Step {
		steps := pastUnownable(ownable(s.URL))
		if steps != nil {
			return steps
		}
		steps = slices.Clone(first)
		for _, f := range append(slices.Clip(s.allOverlaps), s.overlap) {
			steps = addSteps(steps, stepsPastOverlap(f, s.URL, s.Home, false, numbered)...)
		}
		return append(steps, s.anew(numbered))
	}}
}

// withLeftCure attaches a fix to err, which says that the URL's scope was left.
func (s *Scope) withLeftCure(err error) error {
	if s.overlap != nil && !guard.IsLeft(s.overlap.Claim()) {
		return s.pastOverlap(err)
	}
	return obstacle{err, func(numbered bool) []Step {
		return []Step{s.successor("only to guard it again, make a new scope; every job that names this URL can then write again", numbered)}
	}}
}

// OtherKind attaches a fix to err, if err refuses a job that supplies a number to a scope with a counter, or
// none to a numbered scope. f is the scope's fence, and numbered says whether the job supplies a number. url
// is empty if the job gave its scope by name.
func OtherKind(err error, url string, f *guard.ExclusiveScope, numbered bool) error {
	if url == "" || f == nil || f.Issuer.Numbered() == numbered || guard.ReasonOf(err) == "" {
		return err
	}
	s := Scope{URL: url, Home: homeOf(f)}
	end := leaveArgs(f, url, s.Home)
	if numbered {
		return WithSteps(err,
			Step{"to take turns with the jobs of " + url + ", name that URL as the scope, and give no number", []string{"--scope", url, "--number", ""}},
			Step{"or, only to use numbers here permanently, end " + title(f) + "; jobs without a number are refused from then on", end},
			s.anew(true))
	}
	return WithSteps(err,
		Step{"give this job its build's number as N; the scope is at " + f.Issuer.Label(f.Number), []string{"--number", "N"}},
		Step{"or, only to do without numbers permanently, end " + title(f) + "; jobs with a number are refused from then on", end},
		s.anew(false))
}

// EndLost is the step that ends the scope of url, although its fence is lost or damaged.
func EndLost(url string) Step {
	return Step{"if the jobs of " + url + " have ended, end its scope, and every other one under that prefix", []string{"leave", "-r", url}}
}

// PastLostSign attaches a fix to err, if err says that the scope with the fence f lacks a sign.
func PastLostSign(err error, f *guard.ExclusiveScope) error {
	r, ok := errors.AsType[*guard.Refusal](err)
	if !ok || !errors.Is(r, sentinel.ErrNoSign) {
		return err
	}
	return WithSteps(err, Step{
		"put the sign back, which also shows whether another scope has come meanwhile",
		[]string{"init", "--scope", r.URL, "--root", homeOf(f)},
	})
}
