// Command mutation makes small changes to the core, one at a time, and runs the tests that could
// detect them. docs/internals/architecture.md lists the core's files. A mutant that survives needs a test,
// or a reason in the folder reasons.
//
// All mutants are compiled into the tests at once, and an environment variable turns one on, so
// each takes only as long as its tests. The tree is not touched: the mutated files are an
// overlay for the go command.
//
// A full run takes about 15 minutes once it has cached which test kills each mutant, and -survivors
// resumes an interrupted one. Only a full run gives the slow tests to a mutant that survives the quick
// ones; -only, -match and -survivors skip them. If the report lists a survivor with untried tests,
// select it with -match and raise -budget.
package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"path"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"syscall"
	"time"
)

func main() {
	ctx, cancel := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx, "../..", os.Args[1:], os.Stdout)
	cancel()
	if err != nil && !errors.Is(err, flag.ErrHelp) {
		fmt.Fprintln(os.Stderr, "mutation:", err)
		os.Exit(1)
	}
}

type options struct {
	only, match     regexp.Regexp
	list, survivors bool
	slowTests       bool // survivors meet the slow tests too
	budget          time.Duration
	cores           int
}

func parse(args []string) (*options, error) {
	var o options
	f := flag.NewFlagSet("mutants", flag.ContinueOnError)
	f.TextVar(&o.only, "only", regexp.MustCompile(""), "mutate only the files whose path matches this `pattern`")
	f.TextVar(&o.match, "match", regexp.MustCompile(""), "try only the mutants whose name matches this `pattern`")
	f.BoolVar(&o.list, "list", false, "list the mutants and run nothing")
	f.BoolVar(&o.survivors, "survivors", false, "skip the mutants that were killed, and try earlier survivors only with test files that have changed")
	f.DurationVar(&o.budget, "budget", 0, "the CPU time of the quick tests that one mutant gets (default 500ms, or 5s if all mutants are tried)")
	if err := f.Parse(args); err != nil {
		return nil, err
	}
	if f.NArg() > 0 {
		return nil, fmt.Errorf("unexpected argument %q", f.Arg(0))
	}
	whole := o.only.String()+o.match.String() == ""
	o.cores = 1
	if whole {
		o.cores = runtime.GOMAXPROCS(0)
	}
	// Such a run expects no survivors, and must find each killer on a machine that remembers none.
	if whole && !o.survivors {
		o.slowTests = true
		o.budget = cmp.Or(o.budget, 5*time.Second)
	}
	o.budget = cmp.Or(o.budget, 500*time.Millisecond)
	return &o, nil
}

// run mutates the core of the module in root.
func run(ctx context.Context, root string, args []string, out io.Writer) error {
	o, err := parse(args)
	if err != nil {
		return err
	}
	if root, err = filepath.Abs(root); err != nil {
		return err
	}
	core, err := readCore(root)
	if err != nil {
		return err
	}
	chosen := slices.DeleteFunc(slices.Clone(core), func(f coreFile) bool { return !o.only.MatchString(f.path) })
	if len(chosen) == 0 {
		return fmt.Errorf("no file of the core matches %q; %s lists them", &o.only, corePage)
	}
	reasons, err := readReasons(filepath.Join(root, "dev", "mutation", "reasons"), o.only.MatchString)
	if err != nil {
		return err
	}
	cache, err := os.UserCacheDir()
	if err != nil {
		return err
	}
	cache = filepath.Join(cmp.Or(os.Getenv("S3FENCE_CACHE"), filepath.Join(cache, "s3fence")), "mutants")

	reports := make(map[string][]*report) // by file
	for _, dir := range folders(chosen) {
		// The whole package is planted, so that another choice of files needs no compiling.
		p, err := plant(root, dir, filesIn(core, dir))
		if err != nil {
			return err
		}
		var open []*report
		for _, m := range p.mutants {
			r := &report{mutant: m, listed: reasons[m.String()]}
			delete(reasons, m.String())
			if !o.only.MatchString(m.file) || !o.match.MatchString(m.name) {
				continue
			}
			reports[m.file] = append(reports[m.file], r)
			if o.list {
				fmt.Fprintf(out, "%s:%d\t%s\n", m.file, m.line, m.name)
			} else if r.listed == "" {
				open = append(open, r)
			}
		}
		if len(open) > 0 {
			if err := study(ctx, o, p, cache, open); err != nil {
				return fmt.Errorf("%s: %w", dir, err)
			}
		}
	}
	if o.list {
		return nil
	}
	return summarize(out, chosen, reports, reasons)
}

// folders returns the packages that hold the files.
func folders(files []coreFile) []string {
	var dirs []string
	for _, f := range files {
		if dir := path.Dir(f.path); !slices.Contains(dirs, dir) {
			dirs = append(dirs, dir)
		}
	}
	return dirs
}

// filesIn returns the base names of the files in one package.
func filesIn(files []coreFile, dir string) []string {
	var names []string
	for _, f := range files {
		if path.Dir(f.path) == dir {
			names = append(names, path.Base(f.path))
		}
	}
	return names
}
