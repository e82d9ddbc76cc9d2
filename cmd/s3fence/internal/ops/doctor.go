package ops

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/s3fence/s3fence/cmd/s3fence/internal/cli"
	"github.com/s3fence/s3fence/cmd/s3fence/internal/console"
	"github.com/s3fence/s3fence/cmd/s3fence/internal/traits"
	"github.com/s3fence/s3fence/internal/site"
	"github.com/s3fence/s3fence/internal/storetest/probe"
	"github.com/s3fence/s3fence/internal/storetest/storeprofile"
)

// DoctorCommand returns the doctor command.
func (op *Operator) DoctorCommand() *cli.Command {
	var how probe.Options
	var save, wide bool
	c := cli.Declare(traits.Command{Scope: traits.Reads}, &cobra.Command{
		Use:   "doctor URL",
		Short: "Test with real requests whether a store is safe to use with s3fence",
		Long: `Doctor runs the store test, which checks that a store handles conditional writes and other
requests as s3fence requires. It creates small objects under ROOT/.s3fence/probe-RANDOM/,
sends many concurrent writes to them, and deletes them. It changes no bucket settings.

One test stalls a request midway, and the store can take up to two minutes to time it out.
--quick skips that test, so it can't verify request expiry, on which every scope depends.
With --save, a quick run keeps an earlier result of that test if the result came from the
same endpoint. On a slow store, each repeating test stops starting new rounds after 15
seconds.

If the bucket has a default Object Lock retention, doctor requests a 20-second retention
for its test objects and waits for it to end. If that request is not allowed, pass
--leave-probe to leave the test objects in the bucket.

Doctor prints a verdict and the result for each property that it tests. For an unexpected
result, it also prints the expected result and why it matters. --wide prints these details
for every property, in a wide table.

Doctor exits with code 15 if the store lacks a property that guarded PUTs need. If the
store lacks a property that only some features need, such as multipart uploads, it passes,
and the result records the limitation. After a network error there is no verdict.

--save stores the result as the store's profile, ROOT/.s3fence/profile.json. That write is
guarded too, and uses a number from the token issuer if there is one. The newest result
applies, and the latest result with the opposite verdict is kept alongside it. On stores
other than AWS, commands write only if the profile says that the store passed.`,
		Example: `  # 1. test a store
  s3fence doctor s3://bucket

  # 2. test it, and save the result for writers to use
  s3fence doctor --save s3://bucket

  # 3. list the properties that failed
  s3fence doctor --json s3://bucket | jq -r 'select(.verdict == "fail").property'`,
		Args: cli.NamedArgs("URL"),
	})
	f := c.Flags()
	f.BoolVar(&how.Quick, "quick", false, "run a shorter test, which takes a few seconds")
	f.BoolVar(&wide, "wide", false, "print a table with the expected result of each property, and why it matters")
	f.BoolVar(&save, "save", false, "save the result in the bucket as the store's profile")
	leaveProbe(c.Command, &how)
	c.RunE = func(c *cobra.Command, args []string) error {
		return runDoctor(c.Context(), op, args[0], how, save, wide)
	}
	return c
}

func leaveProbe(c *cobra.Command, how *probe.Options) {
	c.Flags().BoolVar(&how.Leave, "leave-probe", false,
		"if the bucket has a default retention and a shorter one is not allowed, leave the test objects there until their retention ends")
}

// checkJSON is one line of doctor's JSON.
type checkJSON struct {
	Op       string `json:"op"` // doctor-check
	Property string `json:"property"`
	Why      string `json:"why"`
	Wanted   string `json:"wanted"`
	Got      string `json:"got"`
	Verdict  string `json:"verdict"`
	Limit    string `json:"limit,omitempty"`
	Millis   int64  `json:"ms"`
}

// doctorJSON is the last line of doctor's JSON.
type doctorJSON struct {
	Op  string `json:"op"`
	URL string `json:"url"`
	cli.Failure
	storeprofile.Result
}

func runDoctor(ctx context.Context, op *Operator, target string, how probe.Options, save, wide bool) error {
	if save { // save the profile where the writers of --scope look for it
		_ = op.scopes.FollowChoice(ctx, "") // an issuer that fails here is reported when the number is taken
	}
	var checks []probe.Check
	var shown error
	how.Checked = func(c probe.Check) {
		if op.out.JSON {
			shown = errors.Join(shown, op.out.Answer(checkJSON{
				"doctor-check", c.Property, c.Why, c.Wanted, c.Got, string(c.Verdict), c.Limit, c.Duration.Milliseconds(),
			}, ""))
			return
		}
		c.Got = console.Printable(console.OneLine(c.Got)) // it may quote the store's response
		checks = append(checks, c)
	}
	j := doctorJSON{Op: "doctor", URL: target, Failure: cli.Failure{Outcome: "proven"}, Result: storeprofile.Result{Quick: how.Quick, Probe: probe.Version}}
	s, err := op.storeToTest(ctx, target)
	if err == nil {
		s.MayLackIssuer = op.settings.Given.Issuer.Value == ""
		op.showStoreTest(&how, target, s.Client != nil)
		j.Result, err = s.RunStoreTest(ctx, target, how, save)
		op.out.Terminal.Clear()
	}
	if len(checks) > 0 {
		shown = op.out.Say(nil, j.Report(checks, wide))
	}
	if err = errors.Join(shown, err); err != nil {
		j.Failure = cli.NewFailure(err)
		return op.reporter.SayEnd(j, "", err)
	}
	op.scopes.Site().WarnOfSuspension(ctx, s.Bucket)
	if op.out.JSON {
		return op.out.Say(j, "")
	}
	if !save && !op.out.Quiet && j.Endpoint != site.AWS && j.Endpoint != site.Local { // these need no profile
		op.reporter.PrintHints("the result was not saved; to save it, repeat this command with --save")
	}
	return nil
}

const lineEvery = 15 * time.Second

// showStoreTest makes the store test of target show its progress. If there is no terminal for a progress
// bar, the test of a remote store prints a line periodically.
func (op *Operator) showStoreTest(how *probe.Options, target string, remote bool) {
	lines := remote && op.out.Terminal == nil && !op.out.Quiet && !op.out.JSON
	quick := how.Quick
	var said time.Time
	var bar *console.Progress
	how.Progress = func(done, total int, property string) {
		if said.IsZero() {
			bar = op.out.Terminal.Progress("testing", int64(total), console.Checks)
			said = time.Now()
			if lines && !quick {
				fmt.Fprintf(op.out.Stderr, "s3fence: testing %s takes up to two minutes\n", console.Printable(target))
			}
		}
		bar.Describe("testing " + property)
		bar.At(int64(done))
		if lines && property != "" && time.Since(said) > lineEvery {
			fmt.Fprintf(op.out.Stderr, "s3fence: testing %s: %d of %d done, now %s\n", console.Printable(target), done, total, property)
			said = time.Now()
		}
	}
	how.Interrupted = func(where string) {
		bar.End()
		if !op.out.Quiet {
			fmt.Fprintf(op.out.Stderr, "s3fence: interrupted: removing what was written under %s; a second interrupt leaves it there\n", where)
		}
	}
}

// storeToTest opens the bucket of url for the store test.
func (op *Operator) storeToTest(ctx context.Context, url string) (p storeprofile.Store, err error) {
	if p.Bucket, _, err = cli.ParseURL(url); err == nil {
		p, err = op.scopes.Site().StoreToTest(ctx, p.Bucket)
	}
	return p, err
}
