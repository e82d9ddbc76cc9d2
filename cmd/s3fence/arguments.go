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

	"github.com/s3fence/s3fence/cmd/s3fence/internal/cli"
	"github.com/s3fence/s3fence/cmd/s3fence/internal/hint"
	"github.com/s3fence/s3fence/cmd/s3fence/internal/traits"
	"github.com/s3fence/s3fence/internal/base/usage"
	"github.com/s3fence/s3fence/internal/store/s3text"
)

// checkNoSecrets applies [cli.CheckNoSecret] to the command line before it is parsed, so that any later message may quote
// an argument.
func (a *app) checkNoSecrets() (err error) {
	for flag, text := range (hint.Command{Cobra: a.proc.Cmd.Command, Traits: a.proc.Cmd.Traits, Args: a.proc.Args}).OwnArguments() {
		err = cmp.Or(err, cli.CheckNoSecret(flag, text))
	}
	return err
}

// checkJobPosition refuses, without showing its secrets, a URL in the place of run's job, or a job in the place of
// serve's URLs.
func (a *app) checkJobPosition() error {
	switch flags := a.proc.Cmd.Flags(); {
	case a.proc.Cmd.Traits.Hosts == traits.Child && cli.IsLocation(flags.Arg(0)):
		return cli.CheckNoSecret("", flags.Arg(0))
	case a.proc.Cmd.Traits.Hosts == traits.Clients && !*a.proc.Cmd.Attached: // Python passes no job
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
		if _, ok := f.Value.(*cli.Setting); ok {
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
			a.out.Log.WarnContext(c.Context(), "the URL ends in a carriage return, which is part of its key; "+
				"if that is not meant, save the script with Unix line ends", "url", shown)
		} else if strings.HasPrefix(arg, "s3://") && arg != usage.Trim(arg) {
			a.out.Log.WarnContext(c.Context(), "the URL ends in white space, which is part of its key", "url", shown)
		}
	}
}

// refuseCarriageReturn refuses a destination that ends in a carriage return, as the lines of a script from Windows do. An
// existing object with such a key can still be read and deleted.
func (a *app) refuseCarriageReturn() error {
	t := a.proc.Cmd.Traits
	args := a.proc.Operands()
	recursive, _ := a.proc.Cmd.Flags().GetBool("recursive") // a missing flag is false
	absent, _ := a.proc.Cmd.Flags().GetBool("absent")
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

// parseRunURLs reads run URL... [FLAGS] -- CMD. The first URL becomes --scope, unless that is a URL already. Parsing has
// stopped at a URL.
func (a *app) parseRunURLs() error {
	flags := a.proc.Cmd.Flags()
	atURL := func() bool { return flags.ArgsLenAtDash() != 0 && cli.URLScheme.MatchString(flags.Arg(0)) }
	if a.proc.Cmd.Traits.Hosts != traits.Child || !atURL() {
		return nil
	}
	given := &a.settings.Given.Scope
	first := given.Value
	if !given.FromFlag || !s3text.IsURL(first) {
		first = flags.Arg(0)
		named := given.FromFlag
		at := len(a.proc.Args) - flags.NArg()
		a.proc.Args = slices.Insert(slices.Clone(a.proc.Args), at, "--scope")
		if err := a.parseAfterURL(first, a.proc.Args[at:]); err != nil {
			return err
		}
		if named {
			return urlIsScope(first)
		}
	}
	for atURL() {
		a.scopes.Further = append(a.scopes.Further, usage.Trim(flags.Arg(0)))
		if err := a.parseAfterURL(flags.Arg(0), flags.Args()[1:]); err != nil {
			return err
		}
	}
	if given.Value != usage.Trim(first) {
		return urlIsScope(first)
	}
	return a.proc.Cmd.ValidateArgs(flags.Args())
}

// parseAfterURL continues to parse the command line of run, and checks the URL at which it had stopped.
func (a *app) parseAfterURL(url string, args []string) error {
	flags := a.proc.Cmd.Flags()
	if err := flags.Parse(args); err != nil {
		return flagError(a.proc.Cmd.Command, err)
	}
	if help, _ := flags.GetBool("help"); help { // cobra owns this flag
		return pflag.ErrHelp
	}
	_, _, err := cli.ParseURL(url)
	return err
}

func urlIsScope(url string) error {
	return usage.Errorf("the URL %s is the scope: leave out --scope", url)
}
