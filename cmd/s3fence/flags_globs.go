package main

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"unicode/utf8"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/s3fence/s3fence/internal/typed"
	"github.com/s3fence/s3fence/transfer"
)

// globFlags adds --include, --exclude and --exclude-from, whose order on the command line matters.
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
	f.Var(&parsed[transfer.Rules]{value: rules, kind: "file", parse: func(name string) (transfer.Rules, error) {
		more, err := readExcludes(typed.Trim(name))
		return append(*rules, more...), err
	}}, "exclude-from", "with -r: --exclude each line of `FILE`, except empty ones and those that begin with #")
}

// maxExcludes limits the bytes of a file of patterns.
const maxExcludes = 1 << 20

// readExcludes reads the file of --exclude-from.
func readExcludes(name string) (rules transfer.Rules, err error) {
	f, err := openFile(name, "read the patterns")
	if err != nil {
		return nil, err
	}
	defer f.Close()
	b, err := io.ReadAll(io.LimitReader(typed.Text(f), maxExcludes+1))
	switch {
	case err != nil:
		return nil, fmt.Errorf("read the patterns: %w", err)
	case len(b) > maxExcludes:
		return nil, fmt.Errorf("%s is larger than 1 MiB: is it a list of patterns?", name)
	}
	lines := strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(string(b))
	for i, line := range strings.Split(lines, "\n") {
		pattern := typed.Trim(line)
		if strings.HasSuffix(pattern, `\`) && strings.Contains(line, pattern+" ") {
			pattern += " " // it is quoted
		}
		if pattern == "" || pattern[0] == '#' {
			continue
		}
		rule, err := transfer.Exclude(pattern)
		if !utf8.ValidString(pattern) || strings.ContainsRune(pattern, 0) {
			err = errors.New("it is not UTF-8: save the file as UTF-8")
		}
		if err != nil {
			return nil, fmt.Errorf("%s, line %d: %w", name, i+1, err)
		}
		rules = append(rules, rule)
	}
	return rules, nil
}

// warnUnmatched names the patterns of a finished command that matched nothing.
func (con *console) warnUnmatched(c *cobra.Command, _ []string) {
	f := c.Flags().Lookup("exclude")
	if f == nil {
		return
	}
	if rules, ok := f.Value.(*parsed[transfer.Rules]); ok {
		if idle := rules.value.Unmatched(); len(idle) > 0 {
			con.log.Warn("patterns matched nothing; they match the whole name below the folder, and DIR/ matches a folder", "patterns", idle.String())
		}
	}
}
