package main

import (
	"context"
	"os"
	"strings"

	"github.com/s3fence/s3fence/cmd/s3fence/internal/traits"
	"github.com/s3fence/s3fence/internal/base/loud"
	"github.com/s3fence/s3fence/internal/store/s3text"
)

// warnOfIgnoredToken warns if a command that writes uses a token of its own, although S3FENCE_TOKEN has one of the same
// scope. A new token is higher than those of all jobs that have started since the exported one was issued.
func (a *app) warnOfIgnoredToken(ctx context.Context) {
	t := a.cmd.traits
	writes := t.Hosts != 0 || (t.Destination != nil && s3text.IsURL(t.Destination(a.cmd.Flags().Args())))
	_, usesVariable := a.givenToken()
	usesVariable = usesVariable && t.Hosts != traits.Child // run takes a token only from the flag
	ordered := usesVariable || a.given.token.fromFlag || a.given.number.fromFlag || !a.joined.token.IsZero()
	name := a.ownScope().value
	if !writes || ordered || name == "" || name != a.exportedScope() {
		return
	}
	fix := `to write with that token, replace --scope with --token "$S3FENCE_TOKEN"`
	if t.Hosts != 0 { // with --token, it would hold no lease
		fix = "move that work into the guarded job, and unset S3FENCE_TOKEN"
	}
	loud.Logger(a.log).WarnContext(ctx, "S3FENCE_TOKEN is ignored, so work that began before this command can overwrite a newer job's data; "+fix, "scope", name)
}

// exportedScope returns the scope of the token in S3FENCE_TOKEN, or "". It reads only a regular file, because a pipe
// may block or may hold the command's input.
func (set *settings) exportedScope() string {
	text := set.given.token.variable
	if name, isFile := strings.CutPrefix(text, "@"); isFile {
		if info, err := os.Stat(name); err != nil || !info.Mode().IsRegular() {
			return ""
		}
	}
	tok, err := readToken(text)
	if err != nil {
		return ""
	}
	return tok.Scope()
}
