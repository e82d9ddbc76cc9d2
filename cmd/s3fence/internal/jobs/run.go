package jobs

import (
	"cmp"
	"context"
	"errors"
	"os"
	"os/exec"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/s3fence/s3fence/cmd/s3fence/internal/cli"
	"github.com/s3fence/s3fence/cmd/s3fence/internal/report"
	"github.com/s3fence/s3fence/cmd/s3fence/internal/resolve"
	"github.com/s3fence/s3fence/cmd/s3fence/internal/supervise"
	"github.com/s3fence/s3fence/cmd/s3fence/internal/traits"
	"github.com/s3fence/s3fence/internal/base/usage"
	"github.com/s3fence/s3fence/internal/issuer"
	"github.com/s3fence/s3fence/internal/store/s3text"
	"github.com/s3fence/s3fence/internal/store/sdkerr"
)

// runJSON is what run prints at the end.
type runJSON struct {
	Op string `json:"op"` // run
	cli.Failure
	Scope  string `json:"scope"`
	Token  int64  `json:"token,omitempty"`
	Number string `json:"number,omitempty"`
	// Scopes has all scopes of the run, beginning with the one above.
	Scopes []runScopeJSON `json:"scopes"`
	Exit   *int           `json:"exit,omitempty"` // CMD's
	// Guarded is nil with --guard-s3=false.
	Guarded *guardedJSON `json:"guarded,omitempty"`
	findingsJSON
}

type runScopeJSON struct {
	Scope string   `json:"scope"`
	Token int64    `json:"token"`
	Owns  []string `json:"owns"`
}

type runFlags struct {
	ttl, grace            time.Duration
	takeOver, singleChild bool
	guard                 guardFlags
	hostFlags
}

// RunCommand returns the run command.
func (h *Host) RunCommand() *cli.Command {
	var r runFlags
	c := cli.Declare(traits.Command{Hosts: traits.Child, Scope: traits.TakesToken, Runs: true}, &cobra.Command{
		DisableFlagsInUseLine: true, // flags after CMD would be its own

		Use:   "run URL... [FLAGS] -- CMD ARG...",
		Short: "Run a command as the only owner of a prefix or a scope",
		Long: `Run starts CMD as the only owner of the prefix at URL. It acquires a lease (an expiring
lock) and a fencing token, and starts a gateway: a local S3 endpoint that adds the token
to CMD's writes and refuses stale ones. CMD finds the gateway through AWS_ENDPOINT_URL_S3
or S3FENCE_ENDPOINT. A client that uses another endpoint bypasses s3fence.

With several URLs, run owns each of them as a scope of its own, and starts CMD only when it
has them all.

To get the tokens from DynamoDB, first run "s3fence init --scope URL --issuer
dynamodb://TABLE". With --token or --number, run does not acquire a lease. --owner labels
this run in status and in refusals.

Run normally exits with CMD's exit code. It exits with 17 if CMD did not start because
another owner holds the lease, with 10 if a newer owner replaced CMD, and with 1 if an
outage ended CMD. If CMD succeeds, run exits with 21 if it finds an object that bypassed
s3fence, and with 22 if a write was refused. See docs/run.md and docs/reference/run.md.`,
		Example: `  # 1. run a program in any language, one instance at a time
  s3fence run s3://bucket/nightly/ -- python nightly.py

  # 2. take over if last night's job is still running, and stop after six hours
  s3fence run s3://bucket/nightly/ --take-over --max-runtime 6h -- python nightly.py

  # 3. try it locally, without a server or an account
  s3fence run --local ./demo s3://demo/nightly/ -- s3fence put --from-command s3://demo/nightly/status -- echo done`,
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) == 0 {
				return usage.Errorf("which command? s3fence run s3://BUCKET/PREFIX/ -- CMD ARG...")
			}
			return nil
		},
	})
	h.drive(c, &r.hostFlags)
	f := c.Flags()
	f.SetInterspersed(false) // what follows CMD is CMD's
	f.DurationVar(&r.ttl, "ttl", issuer.DefaultLeaseTTL, "how long the lease remains valid after its last heartbeat")
	f.DurationVar(&r.wait, "wait", 0, "how long to wait for another owner's lease to become free, or for an outage to end; if negative, try only once")
	f.DurationVar(&r.grace, "grace", 10*time.Second, "time between SIGTERM and SIGKILL, and time allowed for background processes after CMD exits")
	f.DurationVar(&r.timeout, "timeout", 0, "give up if CMD has not started within this time (default: no limit)")
	f.DurationVar(&r.maxRuntime, "max-runtime", 0, "stop CMD when it has run this long, and exit with code 124 (default: no limit)")
	f.BoolVar(&r.takeOver, "take-over", false, "take the lease immediately, which stops the current holder's command")
	f.BoolVar(&r.singleChild, "single-child", false, "forward signals only to CMD and not to its children, for a program that manages its own workers")
	f.BoolVar(c.NoWait, "no-wait", false, "exit with code 17 instead of waiting for a previous owner's requests to expire")
	r.guard.add(f)
	c.RunE = func(c *cobra.Command, _ []string) error {
		if err := r.guard.check(); err != nil {
			return err
		}
		supervise.KeepIgnored()
		return runJob(c.Context(), h, c.Flags().Args(), r) // without a URL
	}
	c.EverydayFlags("check-bypass", "grace", "max-runtime", "single-child", "take-over", "ttl", "wait")
	return c
}

// errZeroTTL refuses a --ttl that the library would replace with its default.
var errZeroTTL = usage.Errorf("--ttl 0 is not between %v and %v", issuer.MinLeaseTTL, issuer.MaxLeaseTTL)

func runJob(ctx context.Context, h *Host, args []string, f runFlags) error {
	switch {
	case f.grace < 0:
		return usage.Errorf("--grace %v is negative", f.grace)
	case f.timeout < 0:
		return usage.Errorf("--timeout %v is negative", f.timeout)
	case f.maxRuntime < 0:
		return usage.Errorf("--max-runtime %v is negative", f.maxRuntime)
	case f.takeOver && h.scopes.Choice.Source == resolve.TokenFlag:
		return usage.Errorf("--take-over and --token are mutually exclusive: a run that joins an owner takes no lease")
	case f.ttl == 0:
		return errZeroTTL
	}
	// Before taking the lease, so that a wrong name doesn't use up a number.
	path, missing := supervise.LookPath(args[0])
	own, err := newRunOwner(h)
	if missing != nil && s3text.IsURL(args[0]) {
		missing = sdkerr.Worded("the URL follows the --, so it is taken for the command; "+
			"put it first: s3fence run "+s3text.ShellWord(args[0])+" -- CMD ARG...", missing)
	}
	switch scopeless := errors.Is(err, usage.Err) && h.scopes.Choice.Scope == "" && missing != nil; {
	case scopeless && s3text.IsURL(args[0]):
		return usage.Mark(missing)
	case scopeless && slices.Contains(args[1:], "--"):
		name := supervise.Name(args[0])
		return usage.Errorf("%s is not a URL: if it is a scope's name, pass it with --scope; otherwise begin it with s3://, as in s3://%s",
			name, strings.TrimLeft(name, "/"))
	case err != nil:
		return err
	}
	defer own.dir.Remove()
	if missing != nil {
		return notRun(missing)
	}
	if err := checkJobSettings(h, f.guard); err != nil {
		return err
	}
	cmd := exec.Command(path, args[1:]...)
	cmd.Args[0] = args[0]
	cmd.Stdin = os.Stdin
	cmd.Stdout = os.Stdout
	cmd.Stderr = os.Stderr

	if err := becomeOwner(ctx, h, own, f); err != nil {
		h.phases.end(false)
		err = NotStarted(cmd, err)
		releaseOwner(ctx, h, own, err)
		return err
	}
	j := runJSON{Op: "run", Scope: own.scope, Token: own.token.Number(), Number: report.Number(own.token.Issuer(), own.token.Number())}
	for _, m := range own.Members {
		j.Scopes = append(j.Scopes, runScopeJSON{m.Scope.Name, m.Owner.Token.Number(), m.Owns})
	}
	code, err := runCommand(ctx, h, own, cmd, f, &j)
	releaseOwner(ctx, h, own, cmp.Or(err, exited(args[0], code)))
	j.Outcome = "done"
	if err != nil && j.Exit == nil {
		j.Failure = cli.NewFailure(err)
	} else if err == nil {
		j.Exit = &code
		err = exited(args[0], code)
		if err != nil { // this error is never reported, so print its hint here
			h.reporter.HintEndedRun(err)
		}
	}
	if h.out.JSON {
		err = errors.Join(h.out.Answer(j, ""), err)
	}
	return err
}
