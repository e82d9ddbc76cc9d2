package cli

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/s3fence/s3fence/cmd/s3fence/internal/report"
	"github.com/s3fence/s3fence/cmd/s3fence/internal/supervise"
	"github.com/s3fence/s3fence/internal/base/usage"
)

// NamedArgs checks the number of arguments and names the expected ones.
func NamedArgs(names ...string) cobra.PositionalArgs {
	return func(c *cobra.Command, args []string) error {
		if len(args) == len(names) {
			return nil
		}
		return usage.Errorf("%s needs %s, but got %s", CommandName(c), strings.Join(names, " and "), report.Count(int64(len(args)), "argument"))
	}
}

// AtMostOneURL checks the arguments of a command whose URL is optional.
func AtMostOneURL(c *cobra.Command, args []string) error {
	if len(args) > 1 {
		return usage.Errorf("%s takes at most one URL, got %d arguments", c.CommandPath(), len(args))
	}
	return nil
}

// OnlySubcommands is [cobra.NoArgs] with a suggestion for a mistyped subcommand.
func OnlySubcommands(c *cobra.Command, args []string) error {
	if len(args) == 0 {
		return nil
	}
	name := supervise.Name(args[0]) // the user may have forgotten run
	return fmt.Errorf("%w%s", cobra.NoArgs(c, []string{name}), DidYouMean(c, args[0]))
}

// DidYouMean returns the end of a message that names the subcommands of c that resemble name, or "".
func DidYouMean(c *cobra.Command, name string) string {
	for distance := 1; distance <= 2 && name != ""; distance++ {
		c.SuggestionsMinimumDistance = distance
		if names := c.SuggestionsFor(name); len(names) > 0 {
			// Two swapped letters count as two edits, but are the likeliest mistake.
			if i := slices.IndexFunc(names, func(n string) bool { return letters(n) == letters(name) }); i >= 0 {
				names = names[i : i+1]
			}
			return `; did you mean "` + strings.Join(names, `" or "`) + `"?`
		}
	}
	return ""
}

// letters returns the bytes of s in sorted order.
func letters(s string) string { return string(slices.Sorted(slices.Values([]byte(s)))) }
