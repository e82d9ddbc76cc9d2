package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
	"unicode/utf8"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/guard/state"
	"github.com/s3fence/s3fence/localstack"
)

// app is one run of the command line.
type app struct {
	interrupt      context.CancelFunc // ends the command as Ctrl-C does
	stdin          io.Reader
	stdout, stderr io.Writer
	getenv         func(string) string

	flags   *pflag.FlagSet // the persistent ones
	json    bool
	quiet   bool
	verbose bool
	logFmt  string
	log     *slog.Logger
	args    []string       // as given
	cmd     *cobra.Command // the command that args select, or nil
	ran     bool           // a command started: later errors are not necessarily usage errors
	aws     *aws.Config
	local   *localstack.Local
	said    bool // something was written to standard output

	runToken guard.Token // the token of the surrounding run, if the command's scope is that run's

	taken     guard.Token // the token that this command took
	takenFrom peeker      // its counter
	counterAt int64       // the counter's value when it was last read
	wentBack  bool        // the counter is below a number that it issued
	issuing   issuing

	terminal io.Writer                // standard error, if it is a terminal
	shown    atomic.Pointer[progress] // the progress shown on that terminal
	waits    countdown                // tracks waiting writes

	closers   []func() error
	holders   holders
	suggested sync.Once // an exclusive scope

	fenceMaxAge time.Duration            // --fence-max-age
	skipProfile bool                     // --no-profile
	noVerify    bool                     // --no-verify-ssl
	noSign      bool                     // --no-sign-request
	profiles    map[string]guard.Profile // cached by bucket
	remembered  *state.File              // --state
}

func (a *app) main(ctx context.Context, args []string) int {
	ctx, a.interrupt = context.WithCancel(ctx)
	defer a.interrupt()
	root := a.command()
	a.args = args
	if c, _, err := root.Find(args); err == nil {
		a.cmd = c
	}
	root.SetArgs(args)
	root.SetIn(a.stdin)
	root.SetErr(a.stderr)
	c, err := root.ExecuteContextC(ctx)
	if err != nil && !a.ran {
		err = usageError{err}
		// Parsing stops at a bad flag, perhaps before --json.
		a.json = a.json || slices.Contains(args, "--json")
	}
	if !errors.As(err, new(reportedError)) {
		a.report(err)
	}
	a.release(ctx)
	for _, c := range a.closers {
		if cerr := c(); cerr != nil {
			a.report(cerr)
			err = errors.Join(err, cerr)
		}
	}
	if err != nil && a.json && !a.said {
		op := strings.ReplaceAll(strings.TrimPrefix(c.CommandPath(), "s3fence "), " ", "-")
		f := failureJSON{Op: op, failure: newFailure(err)}
		if serr := a.answer(f, ""); serr != nil {
			a.report(serr)
		}
	}
	return exitCode(err)
}

func (a *app) command() *cobra.Command {
	root := &cobra.Command{
		Use:   "s3fence",
		Short: "Write to object storage under fencing tokens, so that late writers do no harm",
		Long: `s3fence writes to S3 (or MinIO, R2, any store that speaks S3) under fencing
tokens: numbers that only rise. Each object holds the number it was last written
with, and a write with a number that is not higher is refused. A writer that was
paused and wakes after a newer owner has written can't overwrite the newer data.

` + exitCodesHelp,
		Example: `  # 1. upload under a fresh token; needs no server and no account
  s3fence put --local ./demo --scope nightly/report report.csv s3://demo/report.csv

  # 2. the same on S3, with a token taken before the work begins
  s3fence init --scope nightly/report
  export S3FENCE_TOKEN=$(s3fence token issue --scope nightly/report)
  s3fence put report.csv s3://bucket/report.csv`,
		Version:           buildVersion().Version,
		SilenceUsage:      true,
		SilenceErrors:     true,
		Args:              cobra.NoArgs,
		PersistentPreRunE: func(c *cobra.Command, _ []string) error { return a.start(c) },
		PersistentPostRun: a.warnUnmatched,
		RunE:              func(c *cobra.Command, _ []string) error { return c.Help() },
	}
	root.SetVersionTemplate("s3fence {{.Version}}\n")
	root.SetFlagErrorFunc(func(_ *cobra.Command, err error) error { return usageError{err} })
	a.flags = root.PersistentFlags()
	for _, s := range settings {
		a.flags.String(s.flag, "", s.usage)
	}
	a.flags.BoolVar(&a.skipProfile, "no-profile", false, "write to a store that is not AWS without a proof that it is safe [S3FENCE_NO_PROFILE]")
	a.flags.BoolVar(&a.noVerify, "no-verify-ssl", false, "trust any certificate: anyone on the network path can read and change all traffic")
	a.flags.BoolVar(&a.noSign, "no-sign-request", false, "use no credentials, for reading public objects")
	a.flags.DurationVar(&a.fenceMaxAge, "fence-max-age", guard.DefaultFenceMaxAge, "how long a writer may rely on its last reading of the scope fence; 0 reads it at every write")
	a.flags.BoolVar(&a.json, "json", false, "print one JSON object per line")
	a.flags.BoolVarP(&a.quiet, "quiet", "q", false, "print only errors")
	a.flags.BoolVarP(&a.verbose, "verbose", "v", false, "log each request to standard error")
	a.flags.StringVar(&a.logFmt, "log-format", "", "text or json [S3FENCE_LOG]")
	fixed(root, "addressing", "auto", "path", "virtual")
	fixed(root, "log-format", "text", "json")
	fixed(root, "request-payer", "requester")
	root.AddCommand(a.initCommand(), a.tokenCommand(), a.putCommand(), a.getCommand(), a.catCommand(), a.statCommand(), a.lsCommand(), a.rmCommand(), a.cpCommand(), a.mvCommand(), a.presignCommand(), a.syncCommand(), a.adoptCommand(), a.publishCommand(), a.claimCommand(), a.leaseCommand(), a.runCommand(), a.serveCommand(), a.auditCommand(), a.proveCommand(), a.doctorCommand(), a.policyCommand(), a.demoCommand(), a.manCommand(), a.versionCommand())
	root.SetOut(a.stdout) // cobra's completion captures the writer at creation
	completionExamples(root)
	knownTopics(root)
	typedDurations(root)
	return root
}

// knownTopics makes help for a command that does not exist a usage error.
func knownTopics(root *cobra.Command) {
	root.InitDefaultHelpCmd()
	help, _, _ := root.Find([]string{"help"})
	help.Args = func(_ *cobra.Command, args []string) error {
		// What follows a command without subcommands may be its arguments.
		if c, rest, err := root.Find(args); err != nil || len(rest) > 0 && c.HasSubCommands() {
			return usagef("there is no command %q; s3fence help lists them", strings.Join(args, " "))
		}
		return nil
	}
}

// completionExamples adds examples to the help of cobra's completion command.
func completionExamples(root *cobra.Command) {
	root.InitDefaultCompletionCmd()
	for _, c := range root.Commands() {
		if c.Name() != "completion" {
			continue
		}
		c.RunE = func(c *cobra.Command, _ []string) error { return c.Help() } // so that cobra refuses an unknown shell
		c.Example = `  # 1. for this shell only
  source <(s3fence completion bash)

  # 2. for every new zsh shell
  s3fence completion zsh > "${fpath[1]}/_s3fence"`
		for _, shell := range c.Commands() {
			switch shell.Name() {
			case "fish":
				shell.Example = "  # 1. for this shell only\n  s3fence completion fish | source"
			case "powershell":
				shell.Example = "  # 1. for this shell only\n  s3fence completion powershell | Out-String | Invoke-Expression"
			default:
				shell.Example = "  # 1. for this shell only\n  source <(s3fence completion " + shell.Name() + ")"
			}
		}
	}
}

// start reads the flags that all commands share.
func (a *app) start(c *cobra.Command) error {
	if err := errors.Join(a.trimEnvironment(), trimFlags(c.Flags())); err != nil {
		return err
	}
	if a.logFmt == "" {
		a.logFmt = a.getenv("S3FENCE_LOG")
	}
	a.watch()
	opts := &slog.HandlerOptions{Level: slog.LevelWarn}
	switch {
	case a.verbose && a.quiet:
		return usagef("-v and -q are mutually exclusive")
	case a.verbose:
		opts.Level = slog.LevelDebug
	case a.quiet:
		opts.Level = slog.LevelError
	}
	switch a.logFmt {
	case "", "text":
		a.log = slog.New(slog.NewTextHandler(a.stderr, opts))
	case "json":
		a.log = slog.New(slog.NewJSONHandler(a.stderr, opts))
	default:
		return usagef("log format %q is neither text nor json", a.logFmt)
	}
	if err := a.checkSettings(); err != nil {
		return err
	}
	a.warnOfCarriageReturns(c)
	a.joinRun()
	a.ran = true
	if readsOnly(c) {
		return a.needLocalStore()
	}
	return nil
}

// say prints what a command did, as JSON (v) or as text. -q suppresses the text.
func (a *app) say(v any, text string) error {
	if a.quiet && !a.json {
		return nil
	}
	return a.answer(v, text)
}

// answer prints what the user asked for, so -q does not suppress it.
func (a *app) answer(v any, text string) error {
	if a.json {
		b, err := json.Marshal(v)
		if err != nil {
			return err
		}
		text = string(b)
	}
	_, err := a.print([]byte(text + "\n"))
	return err
}

// errOutputClosed means that the reader closed standard output. It is not reported, since
// whoever closed the pipe knows.
var errOutputClosed = errors.New("standard output is closed")

// exitPipe is the exit code that shells report for a program killed by SIGPIPE.
const exitPipe = 128 + 13

// print writes to standard output.
func (a *app) print(b []byte) (int, error) {
	a.said = true // so that a later failure adds nothing to a partial answer
	n, err := a.stdout.Write(b)
	if err == nil {
		return n, nil
	}
	for p := new(fs.PathError); errors.As(err, &p); {
		err = p.Err // the file's name adds nothing
	}
	if errors.Is(err, syscall.EPIPE) {
		return n, &exitError{fmt.Errorf("%w: %w", errOutputClosed, err), exitPipe}
	}
	return n, fmt.Errorf("write to standard output: %w", err)
}

// onlyClosed reports whether err consists of errOutputClosed alone.
func onlyClosed(err error) bool {
	switch e := any(err).(type) {
	case interface{ Unwrap() error }:
		return onlyClosed(e.Unwrap())
	case interface{ Unwrap() []error }:
		return !slices.ContainsFunc(e.Unwrap(), func(err error) bool { return !onlyClosed(err) })
	}
	return err == errOutputClosed || err == syscall.EPIPE
}

// sayEnd prints a command's result for one object, and returns err. In text mode it prints
// no error: main reports it at the very end.
func (a *app) sayEnd(v any, text string, err error) error {
	if err != nil && !a.json {
		return err
	}
	switch serr := a.say(v, text); {
	case serr == nil:
		return err
	case err == nil:
		return fmt.Errorf("%s\nthis was done, but could not be printed: %w", text, serr)
	default:
		a.report(serr)
		return err
	}
}

// report prints an error and its hints to standard error.
func (a *app) report(err error) {
	if err != nil {
		a.reportLine(err)
		a.hint(err)
	}
}

func (a *app) reportLine(err error) {
	if onlyClosed(err) {
		return
	}
	prefix := "s3fence: "
	if refused(err) {
		prefix += "refused: "
	}
	fmt.Fprintf(a.stderr, "%s%s\n", prefix, printable(oneLine(err.Error())))
}

// oneLine joins the lines of a message, so that a log has one line per message.
func oneLine(s string) string { return strings.Join(strings.FieldsFunc(s, isNewline), "; ") }

func isNewline(r rune) bool { return r == '\n' || r == '\r' }

// printable escapes control sequences and invisible characters: keys may
// contain anything.
func printable(s string) string {
	if !strings.ContainsFunc(s, unprintable) && utf8.ValidString(s) {
		return s
	}
	var b strings.Builder
	for len(s) > 0 {
		r, n := utf8.DecodeRuneInString(s)
		switch {
		case r == utf8.RuneError && n == 1:
			fmt.Fprintf(&b, `\x%02x`, s[0])
		case unprintable(r):
			b.WriteString(strings.Trim(strconv.QuoteRune(r), "'"))
		default:
			b.WriteRune(r)
		}
		s = s[n:]
	}
	return b.String()
}

func unprintable(r rune) bool { return !strconv.IsPrint(r) }

// usageError means that the command line is wrong.
type usageError struct{ error }

func (e usageError) Unwrap() error { return e.error }

func usagef(format string, args ...any) error { return usageError{fmt.Errorf(format, args...)} }

// nargs checks the number of arguments and names the expected ones.
func nargs(names ...string) cobra.PositionalArgs {
	return func(c *cobra.Command, args []string) error {
		if len(args) == len(names) {
			return nil
		}
		return usagef("%s needs %s, but got %s", strings.TrimPrefix(c.CommandPath(), "s3fence "), strings.Join(names, " and "), count(int64(len(args)), "argument"))
	}
}

// openFile is os.Open with an error that says what the file was for.
func openFile(name, what string) (*os.File, error) {
	f, err := os.Open(name)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", what, err)
	}
	return f, nil
}
