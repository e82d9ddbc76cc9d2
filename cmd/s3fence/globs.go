package main

import (
	"github.com/spf13/pflag"

	"github.com/s3fence/s3fence/transfer"
)

// globFlags adds --include and --exclude, whose order on the command line matters.
func globFlags(f *pflag.FlagSet, rules *transfer.Rules) {
	for _, r := range []struct {
		name, usage string
		rule        func(pattern string) (transfer.Rule, error)
	}{
		{"include", "with -r: include names that match `GLOB`; the last pattern that matches decides", transfer.Include},
		{"exclude", "with -r: skip names that match `GLOB`; DIR/ skips a folder", transfer.Exclude},
	} {
		f.Var(&parsed[transfer.Rules]{value: rules, kind: "glob", parse: func(s string) (transfer.Rules, error) {
			rule, err := r.rule(s)
			return append(*rules, rule), err
		}}, r.name, r.usage)
	}
}
