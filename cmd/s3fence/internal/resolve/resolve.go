// Package resolve decides which scope a command works in, and where its token comes from.
//
// A scope can come from --scope, an argument or S3FENCE_SCOPE, and a token from --token, S3FENCE_TOKEN, a
// surrounding run, --number or a counter. [Choice.Resolve] weighs them once, by the rules in
// docs/reference/flags.md. The commands use only the resulting [Choice].
package resolve

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/s3fence/s3fence/cmd/s3fence/internal/traits"
	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/base/scopename"
	"github.com/s3fence/s3fence/internal/base/usage"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/owner"
	"github.com/s3fence/s3fence/internal/scope"
	"github.com/s3fence/s3fence/internal/store/s3text"
)

// A Setting is a flag that takes text, and its variable.
type Setting struct {
	Value    string // the flag's, or else the variable's
	FromFlag bool
	Variable string // the variable's value, even if the flag overrides it
	Typed    string // Value, before it was trimmed
}

// Input is everything that can select a scope or a token.
type Input struct {
	Traits traits.Command
	Args   []string // the arguments that are not flags
	// ScopeArgument returns the argument that stands for a missing --scope, or "". It may be nil.
	ScopeArgument func(args []string) string
	Leases        bool // the command takes the scope's lease, which comes with a new token
	File          bool // --scope is the URL of one file, followed by a slash
	Lists         bool // as in [owner.Query]

	Scope, Token, Number Setting
	TokenIsSet           bool       // S3FENCE_TOKEN is set, even if it is empty
	Runs                 owner.Runs // the surrounding runs
	Sequence             string     // the sequence file of the innermost run

	URLs []string // messages show these instead of the names of their scopes
}

// Find looks up the scope of a URL.
type Find func(context.Context, owner.Query) (*owner.Scope, error)

// Given returns the choice that the flags and the variables make by themselves, for the checks that must precede any
// request. A flag takes precedence over a variable. Among the variables, a token takes precedence over a scope.
func Given(in Input) Choice {
	if in.argumentReplacesVariable() {
		in.Scope.Value = ""
	}
	c := Choice{Scope: in.Scope.Value, Untrimmed: untrimmed(in.Scope), Sequence: in.Sequence, in: in, pinned: in.Scope.FromFlag}
	c.setToken(in.Token)
	return c
}

// untrimmed returns [Choice.Untrimmed]. Only a key can end in white space.
func untrimmed(s Setting) string {
	_, space, _ := strings.Cut(s.Typed, s.Value)
	if space == "" || !scope.IsURL(s.Value) || !strings.Contains(strings.TrimPrefix(s.Value, "s3://"), "/") {
		return ""
	}
	return s.Value + space + "/"
}

// Resolve completes the choice of [Given]. It calls find at most once, for a scope that was given as a URL. After an
// error, the result has what was decided so far.
func (c Choice) Resolve(ctx context.Context, find Find) (Choice, error) {
	switch url, err := c.impliedScope(); {
	case err != nil:
		return c, err
	case url != "":
		c.Scope = url
		c.pinned = true
	}
	if (scope.IsURL(c.Scope) || c.in.File) && c.in.needsName() {
		if err := c.lookUp(ctx, find); err != nil {
			return c, err
		}
	}
	if err := c.chooseToken(ctx); err != nil {
		return c, err
	}
	err := c.readNumber()
	return c, err
}

// Select returns the choice of the scope of url, in place of what the variables have selected.
func (c Choice) Select(ctx context.Context, find Find, url string) (Choice, error) {
	next := Choice{Scope: url, Sequence: c.in.Sequence, Number: c.Number, in: c.in, pinned: true, token: c.token, read: c.read}
	next.setToken(c.in.Token)
	err := next.lookUp(ctx, find)
	if err == nil {
		err = next.chooseToken(ctx)
	}
	return next, err
}

// WithoutScope returns the choice for a command whose argument is unrelated to the selected scope. It refuses if
// --scope has selected that scope.
func (c Choice) WithoutScope(url string) (Choice, error) {
	if c.in.Scope.FromFlag {
		return c, usage.Errorf("%s is not in scope %s: leave out the URL or --scope", url, c.in.Scope.Value)
	}
	c.Scope = ""
	c.Untrimmed = ""
	c.in.Scope.Value = ""
	return c, nil
}

// argumentReplacesVariable reports whether the command's one argument selects another scope than the URL in S3FENCE_SCOPE.
func (in Input) argumentReplacesVariable() bool {
	t := in.Traits
	selects := t.Scope == traits.Inspects || (t.Scope == traits.TakesToken && t.Destination == nil && t.Hosts != traits.Child)
	if !selects || len(in.Args) != 1 || in.Scope.FromFlag || !scope.IsURL(in.Scope.Value) {
		return false
	}
	typed := s3text.Folder(in.Args[0])
	exported := s3text.Folder(in.Scope.Value)
	// claim and serve also take the URL of the scope's bucket.
	return !strings.HasPrefix(typed, exported) && (t.Scope == traits.Inspects || !strings.HasPrefix(exported, typed))
}

// downloads reports whether the command's destination is not in a store.
func (in Input) downloads() bool {
	return in.Traits.Destination != nil && !s3text.IsURL(in.Traits.Destination(in.Args))
}

// needsName reports whether a URL must be resolved to its scope's name. The commands that create, show, repair and
// end scopes look it up themselves, and the others need no scope.
func (in Input) needsName() bool {
	t := in.Traits
	uses := t.Scope == traits.TakesToken || t.Scope == traits.UsesLease || t.Scope == traits.Reads
	return uses && (t.Shape != traits.Mirror || !in.downloads())
}

// impliedScope returns the argument that stands for --scope, if any.
func (c Choice) impliedScope() (url string, err error) {
	switch in := c.in; {
	case in.Traits.Scope == traits.UsesLease && len(in.Args) == 1:
		if url = in.Args[0]; in.Scope.FromFlag {
			return "", usage.Errorf("the URL %s is the scope: leave out --scope", url)
		}
	case c.Scope != "" || c.HasToken() || in.ScopeArgument == nil:
		return "", nil
	default:
		if url = in.ScopeArgument(in.Args); url == "" {
			return "", nil
		}
	}
	if _, _, err := s3text.ParseURL(url); err != nil {
		return "", usage.Mark(err)
	}
	return url, nil
}

// lookUp replaces the URL in c.Scope with the name of its scope.
func (c *Choice) lookUp(ctx context.Context, find Find) error {
	s, err := find(ctx, c.Query(c.Scope))
	if err != nil {
		return err
	}
	c.Scope = s.Name
	c.Found = s
	c.in.URLs = append(slices.Clip(c.in.URLs), s.URL)
	return nil
}

// setToken makes tok the token that the command was given, and decides whether the command uses it.
func (c *Choice) setToken(tok Setting) {
	if c.read == nil || tok.Value != c.token.Value { // the file may be a pipe, which can be read only once
		c.read = sync.OnceValues(func() (engine.Token, error) { return ReadToken(tok.Value) })
	}
	c.token = tok
	switch {
	case tok.FromFlag:
		c.Source = TokenFlag
	case tok.Value != "" && !c.pinned:
		c.Source = Environment
	default:
		c.Source = NewToken
	}
}

// chooseToken decides where the token comes from, once the scope has its name.
func (c *Choice) chooseToken(ctx context.Context) error {
	c.followDestination()
	c.setToken(c.joinRun())
	switch t := c.in.Traits; {
	case t.Scope == 0, t.Scope == traits.Reads:
		return nil
	case t.Scope != traits.TakesToken, t.IssuesToken:
		return c.CheckTokenFlag(ctx)
	}
	return c.useExportedToken()
}

// followDestination selects the scope of the surrounding run that owns the command's destination, if the command would
// otherwise use the token of a run that does not.
func (c *Choice) followDestination() {
	in := c.in
	inner, err := engine.ParseToken(in.Token.Value)
	if err != nil || c.Source != Environment || in.Traits.Destination == nil {
		return
	}
	if tok := in.Runs.Owning(inner, in.Traits.Destination(in.Args)); tok != inner {
		c.Scope = tok.Scope()
		c.pinned = true
	}
}

// joinRun makes the command join the surrounding run of its scope, if there is one. A new token would put a run that
// was fenced out ahead of the new owner. joinRun returns the token that the command then has.
func (c *Choice) joinRun() Setting {
	given := c.in.Token
	if given.FromFlag {
		return given
	}
	if tok, err := engine.ParseToken(given.Value); err == nil && !c.pinned && tok.Scope() != c.Scope {
		return given // the environment's token takes precedence, and is of another scope
	}
	run := c.Runs().Of(c.Scope)
	if run.Token.IsZero() {
		return given
	}
	if given.Value == "" || c.pinned { // S3FENCE_TOKEN and S3FENCE_SEQUENCE are the innermost run's, which may be another
		given = Setting{Value: run.Token.String(), Variable: run.Token.String()}
		c.Sequence = run.Sequence
	}
	c.Joined = run.Token
	c.pinned = false
	return given
}

// useExportedToken makes a write use the token in S3FENCE_TOKEN if that is of the command's scope. A new token would
// be higher than those of all jobs that have started since, so old data would win. For the same reason it refuses a
// command that takes a lease, which comes with a new token, a write whose token was never issued, and a token that
// can't be read.
func (c *Choice) useExportedToken() error {
	in := c.in
	ordered := in.Token.FromFlag || in.Number.FromFlag || !c.Joined.IsZero()
	if c.Scope == "" || ordered || in.downloads() {
		return nil
	}
	writes := in.Traits.Destination != nil || (in.Traits.Hosts != 0 && !in.Leases)
	switch tok, err := in.exportedToken(); {
	case errors.Is(err, engine.ErrMissingToken) && writes:
		return usage.Errorf("S3FENCE_TOKEN is set but has no token, as after a failed token issue: set it to a token, or unset it to take a new one")
	case err != nil && (in.Leases || !c.HasToken()): // otherwise [Choice.Token] reads it, even from a pipe
		return in.unusable(err)
	case tok.Scope() != c.Scope && !c.isEarlierGeneration(tok.Scope()):
	case in.Leases:
		return usage.Errorf("S3FENCE_TOKEN has a token of scope %s, but a lease comes with a newer one, so earlier work could overwrite newer data: "+
			"pass that token with --token, or unset S3FENCE_TOKEN and do all the work under the lease", c.Title())
	default:
		c.pinned = false
		c.Source = Environment
	}
	return nil
}

// isEarlierGeneration reports whether the URL of the command's scope had a scope with this name before it was left.
func (c Choice) isEarlierGeneration(name string) bool {
	return c.Found != nil && scopename.Generation(name, c.Found.URL) > 0
}

// readNumber reads --number. A command that has a token, as inside a run, claims nothing: the
// number must then be that token's.
func (c *Choice) readNumber() error {
	number := c.in.Number
	c.FromZero = number.Value == "0" && c.in.Traits.Scope == traits.Makes
	if !number.FromFlag || c.FromZero {
		return nil
	}
	n, err := guard.ParseNumber(number.Value, time.Now())
	if err != nil {
		return err
	}
	if !c.HasToken() {
		c.Number = n
		return nil
	}
	tok, err := c.Token()
	if err == nil && (!tok.Issuer().Numbered() || tok.Label() != n.String()) {
		err = usage.Errorf("--number is %s, but this command has token %s of scope %s already: leave one of them out", n, tok.Label(), tok.Scope())
	}
	return err
}
