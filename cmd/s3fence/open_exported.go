package main

import (
	"context"
	"os"
	"strings"

	"github.com/s3fence/s3fence/cmd/s3fence/internal/traits"
	"github.com/s3fence/s3fence/internal/base/loud"
	"github.com/s3fence/s3fence/internal/store/s3text"
)

// warnOfIgnoredToken warns if a command that writes will take a new token, although S3FENCE_TOKEN has one of the same
// scope. The new token is higher than those of all jobs that have started since the exported one was issued.
func (a *app) warnOfIgnoredToken(ctx context.Context) {
	t := a.cmd.traits
	writes := t.Hosts != 0 || (t.Destination != nil && s3text.IsURL(t.Destination(a.cmd.Flags().Args())))
	if !writes || a.given.token.fromFlag || !a.joined.token.IsZero() {
		return
	}
	fix := `replace --scope with --token "$S3FENCE_TOKEN"`
	if t.Hosts == traits.Child { // it takes a token only from the flag, and needs its URL for the gateway
		fix = `add --token "$S3FENCE_TOKEN"`
	} else if _, given := a.givenToken(); given {
		return
	}
	if name := a.exportedScope(); name != "" && name == a.ownScope().value {
		loud.Logger(a.log).WarnContext(ctx, "S3FENCE_TOKEN is ignored: this command takes a new token, so it can overwrite a newer job's data; "+
			"to use the exported token, "+fix, "scope", name)
	}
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
