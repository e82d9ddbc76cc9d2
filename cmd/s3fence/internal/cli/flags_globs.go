package cli

import (
	"log/slog"

	"github.com/spf13/pflag"

	"github.com/s3fence/s3fence/cmd/s3fence/internal/localio"
	"github.com/s3fence/s3fence/internal/base/usage"
	"github.com/s3fence/s3fence/internal/dirsync"
)

// GlobFlags adds --include, --exclude and --exclude-from, whose order on the command line matters.
func GlobFlags(f *pflag.FlagSet, rules *dirsync.Rules) {
	for _, r := range []struct {
		name, usage string
		rule        func(pattern string) (dirsync.Rule, error)
	}{
		{"include", "with -r: include paths that match `GLOB`; the last matching pattern wins", dirsync.Include},
		{"exclude", "with -r: skip the files and directories that match `GLOB`", dirsync.Exclude},
	} {
		f.Var(&ParsedFlag[dirsync.Rules]{Value: rules, Kind: "glob", Parse: func(s string) (dirsync.Rules, error) {
			rule, err := r.rule(s)
			return append(*rules, rule), err
		}}, r.name, r.usage)
	}
	f.Var(&ParsedFlag[dirsync.Rules]{Value: rules, Kind: "file", Parse: func(name string) (dirsync.Rules, error) {
		more, err := readExcludes(usage.Trim(name))
		return append(*rules, more...), err
	}}, "exclude-from", "with -r: read --exclude patterns from `FILE`, one per line, ignoring # comments; a file named .gitignore excludes .git and what git ignores")
}

// readExcludes reads the file of --exclude-from.
func readExcludes(name string) (dirsync.Rules, error) {
	f, err := openFile(name, "read the patterns")
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return localio.ReadExcludes(f, name)
}

// WarnOfGlobs makes the command's patterns report if they have no effect. log is nil if the command failed to start.
func WarnOfGlobs(f *pflag.FlagSet, log *slog.Logger) {
	flag := f.Lookup("exclude")
	if flag == nil || log == nil {
		return
	}
	rules, ok := flag.Value.(*ParsedFlag[dirsync.Rules])
	if !ok {
		return
	}
	*rules.Value = rules.Value.WithWarnings(log)
}
