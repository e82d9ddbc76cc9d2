package resolve

import (
	"context"
	"strings"

	"github.com/s3fence/s3fence/cmd/s3fence/internal/localio"
	"github.com/s3fence/s3fence/cmd/s3fence/internal/traits"
	"github.com/s3fence/s3fence/internal/base/scopename"
	"github.com/s3fence/s3fence/internal/base/usage"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/owner"
	"github.com/s3fence/s3fence/internal/scope"
	"github.com/s3fence/s3fence/internal/store/s3text"
)

// A Source says where a command's token comes from.
type Source int

// The sources of a token.
const (
	NewToken    Source = iota // the scope's counter or --number, if the command needs a token
	TokenFlag                 // --token
	Environment               // S3FENCE_TOKEN, or a surrounding run
)

// A Choice is a command's scope, and the source of its token.
type Choice struct {
	// Scope is the selected scope, or "". It is a URL only for the commands that look it up themselves. If the command
	// has a token, the token's scope takes precedence.
	Scope string
	// Untrimmed is the prefix that Scope stands for if the white space that was trimmed from its end belongs to the
	// key. It is "" if nothing was trimmed there.
	Untrimmed string
	// Found is the scope of the URL that was resolved, or nil.
	Found  *owner.Scope
	Source Source
	// Joined is the token of the surrounding run of Scope, or zero.
	Joined engine.Token
	// Sequence is the file that counts the writes under the environment's token, or "".
	Sequence string
	// Number is the number that the command is to claim, or zero.
	Number engine.Number
	// FromZero is set by init --number 0. No owner can have that number.
	FromZero bool

	in     Input
	pinned bool    // the command line names Scope, and the environment has no token of it
	token  Setting // the token that was given, or that of the joined run
	read   func() (engine.Token, error)
}

// HasToken reports whether the command was given a token, and so takes no new one.
func (c Choice) HasToken() bool { return c.Source != NewToken }

// Token returns the token that the command was given, or zero if it has none.
func (c Choice) Token() (engine.Token, error) {
	if !c.HasToken() {
		return engine.Token{}, nil
	}
	return c.read()
}

// AwaitToken is [Choice.Token], but stops waiting for a pipe when ctx ends.
func (c Choice) AwaitToken(ctx context.Context) (engine.Token, error) {
	return localio.Await(ctx, c.Token)
}

// NeedToken returns an error unless the command has a valid token, or a scope to take one in.
func (c Choice) NeedToken() error {
	switch {
	case c.Source == TokenFlag && c.pinned:
		return usage.Errorf("--token and --scope are mutually exclusive: a token already has a scope")
	case c.HasToken():
		_, err := c.Token()
		return err
	case c.Scope != "":
		return engine.CheckScope(c.Scope)
	case c.BringsNumber(""):
		return usage.Errorf("--number needs --scope or S3FENCE_SCOPE")
	}
	return &engine.Refusal{Reason: engine.ErrMissingToken, URL: "this write", Cures: []engine.Cure{{Kind: engine.CureTakeToken}}}
}

// NeedScope returns the name of the scope, or an error if none or an invalid one is selected.
func (c Choice) NeedScope() (string, error) {
	if c.Scope == "" {
		return "", usage.Errorf("which scope? pass --scope or set S3FENCE_SCOPE")
	}
	return c.Scope, engine.CheckScope(c.Scope)
}

// NeedScopeOrURL is [Choice.NeedScope] for the commands that look up a URL themselves.
func (c Choice) NeedScopeOrURL() (string, error) {
	if scope.IsURL(c.Scope) {
		return c.Scope, nil
	}
	return c.NeedScope()
}

// CheckTokenFlag refuses a --token of another scope, for a command that works in [Choice.Scope] even if it has a token.
func (c Choice) CheckTokenFlag(ctx context.Context) error {
	if c.Source != TokenFlag || c.Scope == "" {
		return nil
	}
	tok, err := c.AwaitToken(ctx)
	if err == nil && tok.Scope() != c.Scope && scopename.Generation(tok.Scope(), s3text.Folder(c.Scope)) == 0 {
		err = usage.Errorf("--token is of scope %s, but this command's scope is %s: leave out --token, and pass the scope that you mean", tok.Scope(), c.Title())
	}
	return err
}

// Title returns the scope as messages show it.
func (c Choice) Title() string { return scopename.Title(c.Scope, c.in.URLs...) }

// RulesOut reports whether the command line demands another scope than this one.
func (c Choice) RulesOut(scope string) bool { return c.pinned && c.Scope != scope }

// Replaceable reports whether only variables have made the choice, so that an argument may select another scope.
func (c Choice) Replaceable() bool { return !c.in.Scope.FromFlag && c.Source != TokenFlag }

// BringsNumber reports whether the command has a number for scope, so that no counter is asked.
func (c Choice) BringsNumber(scope string) bool {
	return c.Number != engine.Number{} && scope == c.Scope
}

// Query returns the query that finds the scope of url for this command.
func (c Choice) Query(url string) owner.Query {
	file := c.in.File && url == c.in.Scope.Value
	if file {
		url = strings.TrimSuffix(url, "/")
	}
	return owner.Query{Name: url, File: file, Writes: c.in.Traits.Scope == traits.TakesToken, HasToken: c.in.Token.Value != "", Lists: c.in.Lists}
}

// Runs returns the runs around the command, also in a container that was given only the token and the sequence file
// of its run.
func (c Choice) Runs() owner.Runs {
	if len(c.in.Runs) == 0 && c.in.Sequence != "" {
		return owner.Runs{c.in.Token.Variable: {c.in.Sequence}}
	}
	return c.in.Runs
}

// InRunOf reports whether a run of the scope has started this command.
func (c Choice) InRunOf(scope string) bool {
	return !c.in.Runs.Of(scope).Token.IsZero() || c.Joined.Scope() == scope
}

// Inherited returns the environment's token of any scope that the command serves, or zero. It is the token of a run of
// that scope, with the run's sequence file, or else the exported token.
func (c Choice) Inherited(scope string) (run owner.Run, inRun bool, err error) {
	if run := c.in.Runs.Of(scope); !run.Token.IsZero() {
		return run, true, nil
	}
	if c.BringsNumber(scope) {
		return owner.Run{}, false, nil
	}
	tok, err := c.in.exportedToken()
	if err != nil && c.Source == Environment && c.Joined.IsZero() {
		tok, err = c.Token() // it may have come from a pipe
	}
	if tok.Scope() == scope {
		run.Token = tok
	}
	return run, false, c.in.unusable(err)
}

// MeansPrefix reports whether the user may have meant a prefix of the scope with this name to have objects under it.
// The scope of one file is stored in the same way, so only the slash that the user wrote distinguishes them. known is
// false for a URL scope that was not given to this command.
func (c Choice) MeansPrefix(name string) (prefix, known bool) {
	if _, ofURL := scopename.Bucket(name); !ofURL {
		return !c.in.File, true
	}
	if c.Found == nil || name != c.Scope {
		return false, false
	}
	url, slash := strings.CutSuffix(c.in.Scope.Value, "/")
	return !c.in.File && slash && url == usage.Trim(url), true // after white space, the slash only prevents trimming
}

// MayBeFile reports whether only the fence of a named scope says that url is a prefix. The fence does not record
// whether init was given a file.
func (c Choice) MayBeFile(name, url string) bool {
	_, ofURL := scopename.Bucket(name)
	return !ofURL && url != c.in.Scope.Value
}

// Spelling returns how the token and the scope were given. It is only for the hints that rebuild the command line.
func (c Choice) Spelling() (token, scope Setting) {
	return c.token, Setting{Value: c.Scope, FromFlag: c.pinned, Variable: c.in.Scope.Variable}
}
