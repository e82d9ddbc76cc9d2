package main

import (
	"errors"
	"os"
	"strings"

	"github.com/s3fence/s3fence/cmd/s3fence/internal/traits"
	"github.com/s3fence/s3fence/internal/base/scopename"
	"github.com/s3fence/s3fence/internal/base/usage"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/store/s3text"
)

// useExportedToken makes a write use the token in S3FENCE_TOKEN if that is of the command's scope. A new token would
// be higher than those of all jobs that have started since, so old data would win. For the same reason it refuses a
// command that takes a lease, which comes with a new token, and a write whose token was never issued.
func (a *app) useExportedToken() error {
	t := a.cmd.traits
	name := a.ownScope().value
	ordered := a.given.token.fromFlag || a.given.number.fromFlag || !a.joined.token.IsZero()
	downloads := t.Destination != nil && !s3text.IsURL(t.Destination(a.cmd.Flags().Args()))
	if t.Scope != traits.TakesToken || t.IssuesToken || name == "" || ordered || downloads {
		return nil
	}
	leases, _ := a.cmd.Flags().GetBool("lease") // only serve has the flag
	leases = leases || t.Hosts == traits.Child
	writes := t.Destination != nil || (t.Hosts != 0 && !leases)
	switch tok, err := a.exportedToken(); {
	case errors.Is(err, engine.ErrMissingToken) && writes:
		return usage.Errorf("S3FENCE_TOKEN is set but has no token, as after a failed token issue: set it to a token, or unset it to take a new one")
	case tok.Scope() != name && !a.isEarlierGeneration(tok.Scope()):
	case leases:
		return usage.Errorf("S3FENCE_TOKEN has a token of scope %s, but a lease comes with a newer one, so earlier work could overwrite newer data: "+
			"pass that token with --token, or unset S3FENCE_TOKEN and do all the work under the lease", scopename.Title(name, a.urls...))
	default:
		a.usesExported = true
	}
	return nil
}

// isEarlierGeneration reports whether the URL of the command's scope had a scope with this name before it was left.
func (a *app) isEarlierGeneration(name string) bool {
	return len(a.resolved) > 0 && scopename.Generation(name, a.resolved[0].URL) > 0
}

// exportedToken returns the token in S3FENCE_TOKEN, which is zero if the variable is not set. It reads only a regular
// file, because a pipe may block or may hold the command's input.
func (set *settings) exportedToken() (engine.Token, error) {
	text := set.given.token.variable
	if _, isSet := os.LookupEnv("S3FENCE_TOKEN"); text == "" && !isSet {
		return engine.Token{}, nil
	}
	if name, isFile := strings.CutPrefix(text, "@"); isFile {
		if info, err := os.Stat(name); err != nil || !info.Mode().IsRegular() {
			return engine.Token{}, err
		}
	}
	return readToken(text)
}
