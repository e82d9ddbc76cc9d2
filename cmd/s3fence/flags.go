package main

import (
	"fmt"
	"strings"
	"time"

	humanize "github.com/dustin/go-humanize"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/s3fence/s3fence/internal/base/pool"
	"github.com/s3fence/s3fence/internal/base/usage"
	"github.com/s3fence/s3fence/internal/engine"
)

// A parsed flag is parsed when it is set, so that a bad value is a usage error.
type parsed[T any] struct {
	value *T
	parse func(string) (T, error)
	kind  string
	text  string
}

// Set implements pflag.Value.
func (p *parsed[T]) Set(s string) error {
	v, err := p.parse(s)
	if err == nil {
		*p.value = v
		p.text = s
	}
	return err
}

// String implements pflag.Value.
func (p *parsed[T]) String() string { return p.text }

// Type implements pflag.Value.
func (p *parsed[T]) Type() string { return p.kind }

// eachFlag visits the flags of c and its subcommands, each with a command that has it.
func eachFlag(c *cobra.Command, visit func(*cobra.Command, *pflag.Flag)) {
	for _, set := range []*pflag.FlagSet{c.Flags(), c.PersistentFlags()} {
		set.VisitAll(func(f *pflag.Flag) { visit(c, f) })
	}
	for _, sub := range c.Commands() {
		eachFlag(sub, visit)
	}
}

// typedDurations lets every duration flag of root and its subcommands take 7d and 5min.
func typedDurations(root *cobra.Command) {
	eachFlag(root, func(_ *cobra.Command, f *pflag.Flag) {
		if f.Value.Type() != "duration" {
			return
		}
		f.Value = duration{f.Value}
		if f.DefValue == "0s" {
			f.DefValue = "0" // the help leaves this out
		}
	})
}

// A duration is pflag's duration with more units.
type duration struct{ pflag.Value }

// Set implements pflag.Value.
func (d duration) Set(s string) error {
	v, err := usage.ParseDuration(s)
	if err != nil {
		return err
	}
	return d.Value.Set(v.String())
}

func (c *command) writeIDFlag(id *engine.WriteID) {
	c.writeID = id
	c.Flags().Var(&parsed[engine.WriteID]{value: id, kind: "hex", parse: func(s string) (engine.WriteID, error) {
		id, err := engine.ParseWriteID(s)
		if err == nil && id.IsZero() {
			err = fmt.Errorf("all digits are zero, which is not an id")
		}
		return id, err
	}}, "write-id", "idempotency key for this write (32 `hex` digits); a retry with the same id is not applied twice")
}

func (c *command) dryRunFlag(dry *bool) {
	c.dryRun = dry
	c.Flags().BoolVar(dry, "dryrun", false, "show what would be done, without writing anything or using up a token number")
}

// fixedValues is the annotation of a flag that has only these values.
const fixedValues = "s3fence_values"

// fixed sets the values of a flag for the shell's completion.
func fixed(f *pflag.FlagSet, flag string, values ...string) {
	if err := f.SetAnnotation(flag, fixedValues, values); err != nil {
		panic(err) // the caller has just added the flag
	}
}

// completeValues gives cobra the fixed values of the flags of root and its subcommands. Call it only for a
// completion: cobra keeps those flags for ever, and with them all that the command refers to.
func completeValues(root *cobra.Command) {
	eachFlag(root, func(c *cobra.Command, f *pflag.Flag) {
		if values, ok := f.Annotations[fixedValues]; ok {
			// It fails only for a flag that is already registered.
			_ = c.RegisterFlagCompletionFunc(f.Name, cobra.FixedCompletions(values, cobra.ShellCompDirectiveNoFileComp))
		}
	})
}

// manyFlags are the flags of a command that handles many objects with -r.
type manyFlags struct {
	recursive   bool
	concurrency int
	failFast    bool
}

const (
	defaultConcurrency = 16
	// maxConcurrency keeps a typo from using up all sockets.
	maxConcurrency = 1024
)

func checkConcurrency(n int) error {
	if n < 1 || n > maxConcurrency {
		return usage.Errorf("--concurrency %d is not between 1 and %d", n, maxConcurrency)
	}
	return nil
}

func (m *manyFlags) add(f *pflag.FlagSet) {
	f.BoolVarP(&m.recursive, "recursive", "r", false, "process the object at URL and all objects under URL/")
	f.IntVar(&m.concurrency, "concurrency", defaultConcurrency, "with -r: number of objects to process concurrently")
	f.BoolVar(&m.failFast, "fail-fast", false, "with -r: stop starting on new objects as soon as one is refused or fails")
}

// check validates the flags. only lists the flags that require -r, by default
// those of add.
func (m *manyFlags) check(f *pflag.FlagSet, only ...string) error {
	if err := checkConcurrency(m.concurrency); err != nil {
		return err
	}
	if len(only) == 0 {
		only = []string{"concurrency", "fail-fast"}
	}
	for _, name := range only {
		if !m.recursive && f.Changed(name) {
			return usage.Errorf("--%s requires -r", name)
		}
	}
	return nil
}

// minDownloadPart is the smallest --part-size of a download: each part is a request.
const minDownloadPart = 1 << 20

// partSizeFlag adds --part-size: bytes, with or without a unit.
func partSizeFlag(f *pflag.FlagSet, n *int64, least uint64, help, byDefault string) {
	limits := fmt.Sprintf("%s to 5GiB", strings.ReplaceAll(humanize.IBytes(least), ".0 ", ""))
	f.Var(&parsed[int64]{value: n, kind: "size", parse: func(s string) (int64, error) {
		n, err := humanize.ParseBytes(usage.Trim(s))
		if err != nil {
			return 0, fmt.Errorf("%q is not a size such as 64MiB", s)
		}
		if n < least || n > engine.MaxSinglePart {
			return 0, fmt.Errorf("it is not in the range %s", limits)
		}
		return int64(n), nil
	}}, "part-size", fmt.Sprintf("%s, %s (default %s)", help, limits, byDefault))
}

// adaptiveConcurrency gives --concurrency its usage in a command that leaves the default to package
// transfer.
func adaptiveConcurrency(f *pflag.FlagSet, usage string) {
	flag := f.Lookup("concurrency")
	flag.Usage = fmt.Sprintf("%s (default: %d, up to %d if they are small, fewer if the store throttles)", usage, pool.Start, pool.Most)
	flag.DefValue = "0" // which the help does not show
}

// givenConcurrency returns the value of --concurrency, or 0 if it was not given.
func (m manyFlags) givenConcurrency(f *pflag.FlagSet) int {
	if f.Changed("concurrency") {
		return m.concurrency
	}
	return 0
}

// waitFlags limit the waits of a command.
type waitFlags struct {
	noWait  bool
	timeout time.Duration
}

// add adds --no-wait and --timeout.
func (w *waitFlags) add(c *command) {
	c.noWait = &w.noWait
	c.timeout = &w.timeout
	c.Flags().BoolVar(&w.noWait, "no-wait", false, "instead of waiting for older requests to expire, refuse the write and print when it will be possible")
	c.Flags().DurationVar(&w.timeout, "timeout", 0, "stop after this long, including any waits, as if interrupted by Ctrl-C (default: no limit)")
}
