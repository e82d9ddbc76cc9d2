package main

import (
	"errors"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/s3fence/s3fence/cmd/s3fence/internal/cli"
	"github.com/s3fence/s3fence/cmd/s3fence/internal/supervise"
	"github.com/s3fence/s3fence/cmd/s3fence/internal/traits"
	"github.com/s3fence/s3fence/internal/store/sdkerr"
)

// notAJob refuses an argument that is not meant as an S3 URL. The error omits what may be secret, because the
// user may have passed a job, as for run.
func notAJob(args []string) error {
	for _, arg := range args {
		if cli.IsLocation(arg) {
			continue
		}
		if !unexpanded.MatchString(arg) {
			arg = supervise.Name(arg)
		}
		_, _, err := cli.ParseURL(arg)
		return err
	}
	return nil
}

// unexpanded matches a variable that a shell or Kubernetes has not replaced with its value.
var unexpanded = regexp.MustCompile(`^\$[({]?\w+[)}]?$`)

// withoutJob returns a flag error that reveals nothing of a job whose arguments were parsed as flags, because
// no -- precedes them.
func withoutJob(c *cobra.Command, err error) error {
	words := slices.DeleteFunc(slices.Clone(c.Flags().Args()), func(word string) bool { return word == "-" })
	if c.Flags().Changed("from-command") && len(words) > 1 { // the job may even have a flag of the same name as ours
		return errors.New("--from-command needs -- before the command")
	}
	if bad, ok := errors.AsType[*pflag.InvalidValueError](err); ok && bad.GetFlag().Name == "from-command" {
		return errors.New("--from-command takes no value: put the command after --")
	}
	if bad, ok := errors.AsType[*pflag.InvalidSyntaxError](err); ok {
		return sdkerr.Worded("bad flag syntax: "+supervise.Name(bad.GetSpecifiedFlag()), err)
	}
	switch unknown, ok := errors.AsType[*pflag.NotExistError](err); {
	case !ok:
		return err
	case unknown.GetSpecifiedShortnames() != "":
		return sdkerr.Worded("unknown shorthand flag: -"+unknown.GetSpecifiedName(), err)
	default:
		return sdkerr.Worded("unknown flag: "+supervise.Name("--"+unknown.GetSpecifiedName()), err)
	}
}

// asksForJSON reports whether a command line that could not be parsed has --json among s3fence's own arguments.
func asksForJSON(c *cli.Command, args []string) bool {
	if end := slices.Index(args, "--"); end >= 0 {
		return slices.Contains(args[:end], "--json")
	}
	url := slices.IndexFunc(args, cli.URLScheme.MatchString) // an earlier word may be the value of an unknown flag
	for i := 0; i < len(args); i++ {
		switch arg := args[i]; {
		case arg == "--json":
			return true
		case c.Traits.Hosts != traits.Child:
		case strings.HasPrefix(arg, "-"):
			if f := c.Flags().Lookup(strings.TrimPrefix(arg, "--")); f != nil && f.NoOptDefVal == "" {
				i++ // its value
			}
		case arg != c.Name() && i > url && !cli.URLScheme.MatchString(arg): // the child's command line begins
			return false
		}
	}
	return false
}
