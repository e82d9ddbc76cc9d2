package uploads

import (
	"context"
	"fmt"
	"iter"
	"time"

	"github.com/spf13/cobra"

	"github.com/s3fence/s3fence/cmd/s3fence/internal/cli"
	"github.com/s3fence/s3fence/cmd/s3fence/internal/console"
	"github.com/s3fence/s3fence/cmd/s3fence/internal/traits"
	"github.com/s3fence/s3fence/guard/publish"
	"github.com/s3fence/s3fence/internal/base/usage"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
)

// garbageJSON is the line of one file that no set refers to.
type garbageJSON struct {
	Op  string `json:"op"` // publish-gc
	URL string `json:"url"`
	cli.Failure
	DryRun   bool       `json:"dryrun,omitempty"`
	Token    int64      `json:"token"`
	Bytes    int64      `json:"bytes"`
	Modified *time.Time `json:"last_modified,omitempty"`
	Requests int        `json:"requests,omitempty"`
}

// The outcomes of garbage.
const (
	garbageRemoved = "removed"
	garbageKept    = "kept"
)

type gcFlags struct {
	cli.ManyFlags
	keep   time.Duration
	dryRun bool
}

func (u *Uploader) publishGCCommand() *cli.Command {
	p := gcFlags{ManyFlags: cli.ManyFlags{Recursive: true}}
	var waits cli.WaitFlags
	c := cli.Declare(traits.Command{Scope: traits.Reads, NeedsExistingStore: true}, &cobra.Command{
		Use:   "gc DATASET",
		Short: "Remove files that no set refers to any more",
		Long: `Gc removes the files in DATASET that are not in the current set and were uploaded with a
lower token number than that set. Such files belong to replaced sets, or to publishes that
failed or were stale. Gc keeps files with the same number or a higher one, because their
publish may still be running, or may have committed even though the response was lost.

Gc needs no new token and can run at any time, even during a publish. In an exclusive
scope, it deletes with the current owner's token and records when its requests expire,
like any other writer. If that scope's root is not the top level of the bucket, pass
--root or --scope.

To protect readers that are still using an older set, gc removes a file only when both the
file and the current set are older than --keep. --keep must therefore be shorter than the
interval between publishes, or nothing is ever removed. If you publish daily, run gc just
before publishing.

In a shared scope, gc sends plain deletes, because no file's key is used twice. In a
versioned bucket, the data remains until a lifecycle rule expires the noncurrent versions.`,
		Example: `  # 1. preview what would be removed
  s3fence publish gc --dryrun s3://bucket/reports

  # 2. in a nightly job, clean up first; gc fails with "not found" until the first publish
  s3fence publish gc -q s3://bucket/reports || true
  s3fence publish --scope s3://bucket/reports/ out s3://bucket/reports`,
		Args:              cli.NamedArgs("DATASET"),
		ValidArgsFunction: cobra.NoFileCompletions,
	})
	f := c.Flags()
	f.DurationVar(&p.keep, "keep", publish.DefaultKeep, "how long to keep files for readers that are still using an older set; 0 keeps none")
	f.IntVar(&p.Parallel, "concurrency", cli.DefaultConcurrency, "")
	cli.AdaptiveConcurrency(f, "number of files to remove concurrently")
	c.DryRunFlag(&p.dryRun)
	f.Lookup("dryrun").Usage = "show what would be removed, and remove nothing"
	waits.Add(c)
	c.RunE = func(c *cobra.Command, args []string) error {
		if err := p.Check(f); err != nil {
			return err
		}
		if p.keep < 0 {
			return usage.Errorf("--keep %s is negative", p.keep)
		}
		p.Parallel = p.GivenConcurrency(f)
		return publishGC(c.Context(), u, args[0], p)
	}
	return c
}

func publishGC(ctx context.Context, u *Uploader, url string, p gcFlags) error {
	at, err := cli.ParseDataset(url)
	if err != nil {
		return err
	}
	g, err := u.openWriter(ctx, at.Bucket)
	if err != nil {
		return err
	}
	t := cli.NewTally(u.reporter, "publish-gc", url, u.out.Terminal.Progress("removing", console.Unknown, console.Objects))
	t.Outcomes = []string{garbageRemoved, garbageKept}
	t.Always = 2
	t.DryRun = p.dryRun
	t.Sizes = true
	var until time.Time
	cli.ForEach(ctx, t, p.Parallel, p.FailFast, garbage(ctx, t, g, at.Key, p.keep, &until), func(ctx context.Context, f publish.Garbage) cli.Result {
		j := garbageJSON{Op: "publish-gc", URL: f.URL, DryRun: p.dryRun, Token: f.Number, Bytes: f.Size}
		j.Outcome = garbageRemoved
		if !f.LastModified.IsZero() {
			m := f.LastModified.UTC()
			j.Modified = &m
		}
		var err error
		if !p.dryRun {
			j.Requests, err = publish.New(front.Guard(g)).Discard(ctx, f)
		}
		if err != nil {
			j.Failure = cli.NewFailure(err)
			return cli.Result{JSON: j, Outcome: j.Outcome, Err: err}
		}
		return cli.Result{JSON: j, Text: cli.OutcomeText(garbageRemoved, p.dryRun) + " " + console.Printable(f.URL), Outcome: garbageRemoved, Bytes: f.Size}
	})
	if !until.IsZero() && !u.out.JSON && !u.out.Quiet {
		fmt.Fprintf(u.out.Stderr, "s3fence: note: some files are kept for readers of an older set, until %s (--keep %s)\n",
			until.Truncate(time.Second).Add(time.Second).UTC().Format(time.RFC3339), p.keep)
		fmt.Fprintln(u.out.Stderr, "s3fence: note: a publish before then restarts that period, so --keep must be shorter than the interval between publishes")
	}
	return t.Finish()
}

// garbage yields the files that may be removed, and counts those that are kept.
// It sets until to when all of those may be removed, unless another publish comes first.
func garbage(ctx context.Context, t *cli.Tally, g *engine.Guard, dataset string, keep time.Duration, until *time.Time) iter.Seq2[publish.Garbage, error] {
	o := &publish.GarbageOptions{Keep: keep}
	if keep == 0 {
		o.Keep = -1
	}
	return func(yield func(publish.Garbage, error) bool) {
		for f, err := range publish.New(front.Guard(g)).Garbage(ctx, dataset, o) {
			if err == nil && f.Kept > 0 {
				if end := time.Now().Add(f.Kept); end.After(*until) {
					*until = end
				}
				t.Add(0, cli.Result{Outcome: garbageKept})
				continue
			}
			if !yield(f, err) {
				return
			}
		}
	}
}
