package main

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/s3fence/s3fence/cmd/s3fence/internal/hint"
	"github.com/s3fence/s3fence/cmd/s3fence/internal/traits"
	"github.com/s3fence/s3fence/internal/base/usage"
)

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
	case a.cmd.traits.Hosts == traits.Clients && !*a.cmd.attached: // Python passes no job
		return notAJob(flags.Args())
	}
	return nil
}

// trimEnvironment trims our variables and the SDK's. A file of variables from Windows leaves a
// carriage return after each value, which would name another root, and so another fence.
func trimEnvironment() error {
	for _, kv := range os.Environ() { // the SDK and the command of run read these
		name, value, _ := strings.Cut(kv, "=")
		if trimmed := usage.Trim(value); trimmed != value && (strings.HasPrefix(name, "AWS_") || strings.HasPrefix(name, "S3FENCE_")) {
			if err := os.Setenv(name, trimmed); err != nil {
				return fmt.Errorf("trim %s: %w", name, err)
			}
		}
	}
	return nil
}

// exactFlags take a key, or a part of one. They are never trimmed.
var exactFlags = []string{"start-after"}

// trimFlags trims the flags that take any text. All others refuse what they can't parse.
func trimFlags(flags *pflag.FlagSet) (err error) {
	flags.Visit(func(f *pflag.Flag) {
		if _, ok := f.Value.(*setting); ok {
			return // it has trimmed itself
		}
		if list, ok := f.Value.(pflag.SliceValue); ok {
			values := list.GetSlice()
			for i, v := range values {
				values[i] = usage.Trim(v)
			}
			err = errors.Join(err, list.Replace(values))
		} else if f.Value.Type() == "string" && !slices.Contains(exactFlags, f.Name) {
			err = errors.Join(err, f.Value.Set(usage.Trim(f.Value.String())))
		}
	})
	return err
}

// warnOfCarriageReturns warns of URLs that end in white space, as in a script from Windows. Keys are never trimmed.
// Only the first own arguments are shown, because the others are a job's.
func (a *app) warnOfCarriageReturns(c *cobra.Command, own int) {
	for i, arg := range c.Flags().Args() {
		shown := arg
		if i >= own {
			shown = "CMD"
		}
		if strings.HasPrefix(arg, "s3://") && strings.HasSuffix(arg, "\r") {
			a.log.WarnContext(c.Context(), "the URL ends in a carriage return, which is part of its key; "+
				"if that is not meant, save the script with Unix line ends", "url", shown)
		} else if strings.HasPrefix(arg, "s3://") && arg != usage.Trim(arg) {
			a.log.WarnContext(c.Context(), "the URL ends in white space, which is part of its key", "url", shown)
		}
	}
}

// refuseCarriageReturn refuses a destination that ends in a carriage return, as the lines of a script from Windows do. An
// existing object with such a key can still be read and deleted.
func (a *app) refuseCarriageReturn() error {
	t := a.cmd.traits
	args := a.operands()
	recursive, _ := a.cmd.Flags().GetBool("recursive") // a missing flag is false
	absent, _ := a.cmd.Flags().GetBool("absent")
	var dst string
	switch {
	case t.Writes, t.Deletes && (recursive || absent):
		dst = t.Destination(args)
	case len(args) == 2 && t.Hosts == 0: // a download
		dst = args[1]
	}
	if strings.HasSuffix(dst, "\r") {
		return usage.Errorf("the destination %q ends in a carriage return: save the script with Unix line ends", dst)
	}
	return nil
}

// parseRunURL reads run URL [FLAGS] -- CMD as run --scope URL [FLAGS] -- CMD. Parsing has stopped at the URL.
func (a *app) parseRunURL() error {
	flags := a.cmd.Flags()
	rest := flags.Args()
	if a.cmd.traits.Hosts != traits.Child || flags.ArgsLenAtDash() == 0 || !scheme.MatchString(flags.Arg(0)) {
		return nil
	}
	url := rest[0]
	at := len(a.args) - len(rest)
	named := a.given.scope.fromFlag
	a.args = slices.Insert(slices.Clone(a.args), at, "--scope")
	if err := flags.Parse(a.args[at:]); err != nil {
		return flagError(a.cmd.Command, err)
	}
	if help, _ := flags.GetBool("help"); help { // cobra owns this flag
		return pflag.ErrHelp
	}
	if _, _, err := parseURL(url); err != nil {
		return err
	}
	if named || a.given.scope.value != url {
		return usage.Errorf("the URL %s is the scope: leave out --scope or, to write there in a shared scope, put --guard-bucket before the URL", url)
	}
	return a.cmd.ValidateArgs(flags.Args())
}
