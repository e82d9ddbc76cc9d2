package main

import (
	"cmp"
	"slices"

	"github.com/s3fence/s3fence/cmd/s3fence/internal/hint"
	"github.com/s3fence/s3fence/cmd/s3fence/internal/traits"
	"github.com/s3fence/s3fence/internal/base/redact"
	"github.com/s3fence/s3fence/internal/base/usage"
	"github.com/s3fence/s3fence/internal/store/s3text"
)

// anyURLFlags take an endpoint, a key, a pattern or a text to store, so their values may have a user or a query.
var anyURLFlags = []string{
	"endpoint-url", "dynamodb-endpoint-url", "start-after", "include", "exclude",
	"owner", "metadata", "tags", "website-redirect", "content-disposition",
}

// checkNoSecret refuses an argument or a setting that has a URL with credentials or a query.
func checkNoSecret(flag, text string) error {
	if shown := redact.Argument(text); shown != text && !slices.Contains(anyURLFlags, flag) {
		return usage.Errorf("%s: %w", shown, s3text.ErrCredentials)
	}
	return nil
}

// checkNoSecrets applies [checkNoSecret] to the command line before it is parsed, so that any later message may quote
// an argument.
func (a *app) checkNoSecrets() (err error) {
	for flag, text := range (hint.Command{Cobra: a.cmd.Command, Traits: a.cmd.traits, Args: a.args}).OwnArguments() {
		err = cmp.Or(err, checkNoSecret(flag, text))
	}
	return err
}

// checkJobPosition refuses, without showing its secrets, a URL in the place of run's job, or a job in the place of
// serve's URLs.
func (a *app) checkJobPosition() error {
	switch flags := a.cmd.Flags(); {
	case a.cmd.traits.Hosts == traits.Child && isLocation(flags.Arg(0)):
		return checkNoSecret("", flags.Arg(0))
	case a.cmd.traits.Hosts == traits.Clients && !a.cmd.host.attached: // Python passes no job
		return notAJob(flags.Args())
	}
	return nil
}
