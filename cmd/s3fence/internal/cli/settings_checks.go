package cli

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/spf13/pflag"

	"github.com/s3fence/s3fence/cmd/s3fence/internal/console"
	"github.com/s3fence/s3fence/internal/base/redact"
	"github.com/s3fence/s3fence/internal/base/usage"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/site"
	"github.com/s3fence/s3fence/internal/store/s3text"
)

// mayBeEmpty lists the flags for which an empty value selects nothing else: it is no header, or the start of a
// listing. An empty --token or --number is a missing token, and has that error.
var mayBeEmpty = []string{
	"cache-control", "content-disposition", "content-encoding", "content-language", "content-type", "website-redirect", "start-after",
	"token", "number",
}

// checkNoneEmpty refuses a text flag with an empty value, which is what an unset variable leaves. All other flags
// refuse what they can't parse.
func checkNoneEmpty(flags *pflag.FlagSet) (err error) {
	flags.Visit(func(f *pflag.Flag) {
		empty := f.Value.Type() == "string" && f.Value.String() == ""
		if list, ok := f.Value.(pflag.SliceValue); ok {
			empty = len(list.GetSlice()) == 0 || slices.Contains(list.GetSlice(), "")
		}
		if empty && !slices.Contains(mayBeEmpty, f.Name) {
			err = usage.Errorf("--%s is empty: pass a value, or leave out the flag", f.Name)
		}
	})
	return err
}

// checkNoneReplaced refuses two values for a flag that selects the store, the scope or the token.
func (g *GlobalFlags) checkNoneReplaced() error {
	for _, s := range []Setting{g.Endpoint, g.TableEndpoint, g.Local, g.Issuer, g.Root, g.Scope, g.Token, g.Number} {
		if s.replaced {
			return usage.Errorf("--%s is given twice, with different values: leave one out", s.Flag)
		}
	}
	return nil
}

// anyURLFlags take an endpoint, a key, a pattern or a text to store, so their values may have a user or a query.
var anyURLFlags = []string{
	"endpoint-url", "dynamodb-endpoint-url", "start-after", "include", "exclude",
	"owner", "metadata", "tags", "website-redirect", "content-disposition",
}

// CheckNoSecret refuses an argument or a setting that has a URL with credentials or a query.
func CheckNoSecret(flag, text string) error {
	if shown := redact.Argument(text); shown != text && !slices.Contains(anyURLFlags, flag) {
		return usage.Errorf("%s: %w", shown, s3text.ErrCredentials)
	}
	return nil
}

// account matches an AWS account ID.
var account = regexp.MustCompile(`^[0-9]{12}$`)

// Check refuses settings that no command can use.
func (set *Settings) Check(c *Command) (err error) {
	g := &set.Given
	for _, s := range g.texts {
		if v, ok := strings.CutPrefix(s.Value, "--"); ok && s.FromFlag && c.Flags().Lookup(v) != nil {
			return usage.Errorf("--%s has no value before --%s: is its variable set?", s.Flag, v)
		}
		if err := CheckNoSecret(s.Flag, s.Value); err != nil {
			return fmt.Errorf("the %s %w", s.Flag, err)
		}
	}
	if err := cmp.Or(checkNoneEmpty(c.Flags()), g.checkNoneReplaced()); err != nil {
		return err
	}
	set.Headers, err = site.WriteHeaders(g.WriteHeaders.Value, *c.sse, *c.sseKey)
	switch {
	case err != nil:
		return err
	case g.Payer.Value != "" && g.Payer.Value != "requester":
		return usage.Errorf("--request-payer %q is not requester; it may come from S3FENCE_REQUEST_PAYER", g.Payer.Value)
	case g.BucketOwner.FromFlag && !account.MatchString(g.BucketOwner.Value):
		return usage.Errorf("--expected-bucket-owner %q is not a 12-digit account ID", g.BucketOwner.Value)
	case len(g.Owner.Value) > engine.MaxOwnerLabel:
		return usage.Errorf("the label of --owner or S3FENCE_OWNER has %d bytes: shorten it to %d", len(g.Owner.Value), engine.MaxOwnerLabel)
	case NotURL(g.Local.Value) != nil:
		return usage.Errorf("--local needs a directory, but got the URL %s; use --endpoint-url to connect to a server", g.Local.Value)
	}
	// Any prefix is valid, so a stray character would silently select another fence or counter.
	for _, s := range []Setting{g.Root, g.Issuer} {
		switch {
		case strings.ContainsFunc(s.Value, console.Unprintable) || !utf8.ValidString(s.Value):
			return usage.Errorf("the %s %+q has an invisible character: type it again", s.Flag, s.Value)
		case !s.FromFlag && strings.Contains(s.Value, " #"):
			return usage.Errorf("the %s %q ends in a comment: move that to a line of its own, or pass --%[1]s", s.Flag, s.Value)
		}
	}
	return nil
}
