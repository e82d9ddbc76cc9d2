package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/s3fence/s3fence/cmd/s3fence/internal/console"
	"github.com/s3fence/s3fence/cmd/s3fence/internal/hint"
	"github.com/s3fence/s3fence/cmd/s3fence/internal/traits"
	"github.com/s3fence/s3fence/internal/proof"
	"github.com/s3fence/s3fence/internal/site"
	"github.com/s3fence/s3fence/s3store/probe"
)

func newDoctorCommand(a *app) *command {
	var how probe.Options
	var save, wide bool
	c := a.declare(traits.Command{Scope: traits.Reads}, &cobra.Command{
		Use:   "doctor URL",
		Short: "Test with real requests whether a store is safe for guarded writes",
		Long: `Doctor writes small objects under ROOT/.s3fence/probe-RANDOM/ in the bucket, lets many
writers race for them, and deletes them again. It changes no setting of the bucket. One
test stops a request in the middle, and the store takes up to two minutes to notice. --quick
leaves that test out, and so can't prove time-limited replacement or exclusive scopes. With
--save it keeps an earlier run's result for that test, if that run used the same endpoint.
On a slow store, each test that repeats starts no new round after 15 seconds.

If the bucket keeps new objects under retention, the test objects request a 20-second
retention, and doctor waits until it ends. If that is not allowed, --leave-probe leaves
them in the bucket.

Doctor prints a verdict and the result of each property. If a result is wrong, it also
prints the expected result and why it matters; --wide does so for every property, in a wide
table.

Doctor exits with 15 if the store fails a property that guarded PUTs need. A property
that only some features need, such as multipart uploads, is a limit: the store passes,
and the profile records the limit. After a network error there is no verdict.

--save keeps the result in ROOT/.s3fence/profile.json, a guarded object written with a
number from the issuer, if there is one. The newest result counts; the
latest one with the opposite verdict is kept beside it. On stores other than AWS, commands
write only if the profile says that the store passed.`,
		Example: `  # 1. what does this store do?
  s3fence doctor s3://bucket

  # 2. the same in a few seconds, saved for guarded writes to rely on
  s3fence doctor --quick --save s3://bucket

  # 3. what failed?
  s3fence doctor --json s3://bucket | jq -r 'select(.verdict == "fail").property'`,
		Args: nargs("URL"),
	})
	f := c.Flags()
	f.BoolVar(&how.Quick, "quick", false, "shorter tests: a few seconds")
	f.BoolVar(&wide, "wide", false, "print a table with the expected result of each property, and why it matters")
	f.BoolVar(&save, "save", false, "keep the result as the store's profile")
	leaveProbe(c.Command, &how)
	c.RunE = func(c *cobra.Command, args []string) error {
		return runDoctor(c.Context(), a, args[0], how, save, wide)
	}
	return c
}

func leaveProbe(c *cobra.Command, how *probe.Options) {
	c.Flags().BoolVar(&how.Leave, "leave-probe", false, "if the bucket keeps new objects under retention, and a short retention is not allowed: leave the probe's objects there until it ends")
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
	failure
	proof.Result
}

func runDoctor(ctx context.Context, a *app, target string, how probe.Options, save, wide bool) error {
	if save { // where the writers of an exclusive --scope look for the profile
		_ = a.findScope(ctx, "") // an issuer that fails here is reported when the number is taken
	}
	var checks []probe.Check
	var shown error
	how.Checked = func(c probe.Check) {
		if a.json {
			shown = errors.Join(shown, a.answer(checkJSON{
				"doctor-check", c.Property, c.Why, c.Wanted, c.Got, string(c.Verdict), c.Limit, c.Duration.Milliseconds(),
			}, ""))
			return
		}
		c.Got = console.Printable(console.OneLine(c.Got)) // it may hold the store's own words
		checks = append(checks, c)
	}
	j := doctorJSON{Op: "doctor", URL: target, failure: failure{Outcome: "proven"}, Result: proof.Result{Quick: how.Quick, Probe: probe.Version}}
	s, err := a.proofStore(ctx, target)
	if err == nil {
		s.MayLackIssuer = a.given.issuer.value == ""
		a.showProof(&how, target, s.Client != nil)
		j.Result, err = s.Prove(ctx, target, how, save)
		a.terminal.Clear()
	}
	if len(checks) > 0 {
		shown = a.say(nil, j.Report(checks, wide))
	}
	if err = errors.Join(shown, err); err != nil {
		j.failure = newFailure(err)
		return a.sayEnd(j, "", err)
	}
	a.site.WarnOfSuspension(ctx, s.Bucket)
	if a.json {
		return a.say(j, "")
	}
	if !save && !a.quiet && j.Endpoint != site.AWS && j.Endpoint != site.Local { // these need no profile
		a.suggest(hint.Save)
	}
	return nil
}

const lineEvery = 15 * time.Second

// showProof makes a proof of target show its progress. Without a terminal's progress bar, the
// proof of a remote store says now and then where it is.
func (con *streams) showProof(how *probe.Options, target string, remote bool) {
	lines := remote && con.terminal == nil && !con.quiet && !con.json
	quick := how.Quick
	var said time.Time
	var bar *console.Progress
	how.Progress = func(done, total int, property string) {
		if said.IsZero() {
			bar = con.terminal.Progress("proving", int64(total), console.Checks)
			said = time.Now()
			if lines && !quick {
				fmt.Fprintf(con.stderr, "s3fence: proving %s takes up to two minutes\n", console.Printable(target))
			}
		}
		bar.Describe("proving " + property)
		bar.At(int64(done))
		if lines && property != "" && time.Since(said) > lineEvery {
			fmt.Fprintf(con.stderr, "s3fence: proving %s: %d of %d done, now %s\n", console.Printable(target), done, total, property)
			said = time.Now()
		}
	}
	how.Interrupted = func(where string) {
		bar.End()
		if !con.quiet {
			fmt.Fprintf(con.stderr, "s3fence: interrupted: removing what was written under %s; a second interrupt leaves it there\n", where)
		}
	}
}
