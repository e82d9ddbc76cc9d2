package main

// This file refuses the arguments that would be ignored, or would select something that the user did not mean.

import (
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/s3fence/s3fence/internal/base/usage"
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
func (g *globalFlags) checkNoneReplaced() error {
	for _, s := range []setting{g.endpoint, g.tableEndpoint, g.local, g.issuer, g.root, g.scope, g.token, g.number} {
		if s.replaced {
			return usage.Errorf("--%s is given twice, with different values: leave one out", s.flag)
		}
	}
	return nil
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
