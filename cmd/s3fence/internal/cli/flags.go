package cli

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

// A ParsedFlag flag is parsed when it is set, so that a bad value is a usage error.
type ParsedFlag[T any] struct {
	Value *T
	Parse func(string) (T, error)
	Kind  string
	Text  string
}

// Set implements pflag.Value.
func (p *ParsedFlag[T]) Set(s string) error {
	v, err := p.Parse(s)
	if err == nil {
		*p.Value = v
		p.Text = s
	}
	return err
}

// String implements pflag.Value.
func (p *ParsedFlag[T]) String() string { return p.Text }

// Type implements pflag.Value.
func (p *ParsedFlag[T]) Type() string { return p.Kind }

// eachFlag visits the flags of c and its subcommands, each with a command that has it.
func eachFlag(c *cobra.Command, visit func(*cobra.Command, *pflag.Flag)) {
	for _, set := range []*pflag.FlagSet{c.Flags(), c.PersistentFlags()} {
		set.VisitAll(func(f *pflag.Flag) { visit(c, f) })
	}
	for _, sub := range c.Commands() {
		eachFlag(sub, visit)
	}
}

// TypedDurations lets every duration flag of root and its subcommands take 7d and 5min.
func TypedDurations(root *cobra.Command) {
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

// WriteIDFlag adds --write-id.
func (c *Command) WriteIDFlag(id *engine.WriteID) {
	c.WriteID = id
	c.Flags().Var(&ParsedFlag[engine.WriteID]{Value: id, Kind: "hex", Parse: func(s string) (engine.WriteID, error) {
		id, err := engine.ParseWriteID(s)
		if err == nil && id.IsZero() {
			err = fmt.Errorf("all digits are zero, which is not an id")
		}
		return id, err
	}}, "write-id", "idempotency key for this write (32 `hex` digits); a retry with the same id is not applied twice")
}

// DryRunFlag adds --dryrun.
func (c *Command) DryRunFlag(dry *bool) {
	c.dryRun = dry
	c.Flags().BoolVar(dry, "dryrun", false, "show what would be done, without writing anything or using up a token number")
}

// fixedValues is the annotation of a flag that has only these values.
const fixedValues = "s3fence_values"

// CompleteWith sets the values of a flag for the shell's completion.
func CompleteWith(f *pflag.FlagSet, flag string, values ...string) {
	if err := f.SetAnnotation(flag, fixedValues, values); err != nil {
		panic(err) // the caller has just added the flag
	}
}

// CompleteValues gives cobra the fixed values of the flags of root and its subcommands. Call it only for a
// completion: cobra keeps those flags for ever, and with them all that the command refers to.
func CompleteValues(root *cobra.Command) {
	eachFlag(root, func(c *cobra.Command, f *pflag.Flag) {
		if values, ok := f.Annotations[fixedValues]; ok {
			// It fails only for a flag that is already registered.
			_ = c.RegisterFlagCompletionFunc(f.Name, cobra.FixedCompletions(values, cobra.ShellCompDirectiveNoFileComp))
		}
	})
}

// ManyFlags are the flags of a command that handles many objects with -r.
type ManyFlags struct {
	Recursive bool
	Parallel  int
	FailFast  bool
}

const (
	// DefaultConcurrency is the default of --concurrency.
	DefaultConcurrency = 16
	// maxConcurrency keeps a typo from using up all sockets.
	maxConcurrency = 1024
)

// CheckConcurrency refuses a --concurrency that is out of range.
func CheckConcurrency(n int) error {
	if n < 1 || n > maxConcurrency {
		return usage.Errorf("--concurrency %d is not between 1 and %d", n, maxConcurrency)
	}
	return nil
}

// Add adds -r, --concurrency and --fail-fast.
func (m *ManyFlags) Add(f *pflag.FlagSet) {
	f.BoolVarP(&m.Recursive, "recursive", "r", false, "process the object at URL and all objects under URL/")
	f.IntVar(&m.Parallel, "concurrency", DefaultConcurrency, "with -r: number of objects to process concurrently")
	f.BoolVar(&m.FailFast, "fail-fast", false, "with -r: stop starting on new objects as soon as one is refused or fails")
}

// Check validates the flags. only lists the flags that require -r, by default
// those of add.
func (m *ManyFlags) Check(f *pflag.FlagSet, only ...string) error {
	if err := CheckConcurrency(m.Parallel); err != nil {
		return err
	}
	if len(only) == 0 {
		only = []string{"concurrency", "fail-fast"}
	}
	for _, name := range only {
		if !m.Recursive && f.Changed(name) {
			return usage.Errorf("--%s requires -r", name)
		}
	}
	return nil
}

// MinDownloadPart is the smallest --part-size of a download: each part is a request.
const MinDownloadPart = 1 << 20

// PartSizeFlag adds --part-size: bytes, with or without a unit.
func PartSizeFlag(f *pflag.FlagSet, n *int64, least uint64, help, byDefault string) {
	limits := fmt.Sprintf("%s to 5GiB", strings.ReplaceAll(humanize.IBytes(least), ".0 ", ""))
	f.Var(&ParsedFlag[int64]{Value: n, Kind: "size", Parse: func(s string) (int64, error) {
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

// AdaptiveConcurrency gives --concurrency its usage in a command that leaves the default to package
// transfer.
func AdaptiveConcurrency(f *pflag.FlagSet, usage string) {
	flag := f.Lookup("concurrency")
	flag.Usage = fmt.Sprintf("%s (default: %d, up to %d if they are small, fewer if the store throttles)", usage, pool.Start, pool.Most)
	flag.DefValue = "0" // which the help does not show
}

// GivenConcurrency returns the value of --concurrency, or 0 if it was not given.
func (m ManyFlags) GivenConcurrency(f *pflag.FlagSet) int {
	if f.Changed("concurrency") {
		return m.Parallel
	}
	return 0
}

// WaitFlags limit the waits of a command.
type WaitFlags struct {
	NoWait  bool
	timeout time.Duration
}

// Add adds --no-wait and --timeout.
func (w *WaitFlags) Add(c *Command) {
	c.NoWait = &w.NoWait
	c.timeout = &w.timeout
	c.Flags().BoolVar(&w.NoWait, "no-wait", false, "instead of waiting for older requests to expire, refuse the write and print when it will be possible")
	c.Flags().DurationVar(&w.timeout, "timeout", 0, "stop after this long, including any waits, as if interrupted by Ctrl-C (default: no limit)")
}
