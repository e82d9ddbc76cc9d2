package ops

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/s3fence/s3fence/cmd/s3fence/internal/cli"
	"github.com/s3fence/s3fence/cmd/s3fence/internal/console"
	"github.com/s3fence/s3fence/cmd/s3fence/internal/traits"
	"github.com/s3fence/s3fence/internal/store/s3text"
)

// DemoCommand returns the demo command.
func (op *Operator) DemoCommand() *cli.Command {
	return cli.Declare(traits.Command{}, &cobra.Command{
		Use:   "demo [DST]",
		Short: "Show what happens to a paused writer, with and without s3fence",
		Long: `Demo shows the problem that s3fence solves: a job pauses in the middle of a write, a newer
job writes the same object, and then the first job resumes. For comparison, demo also
makes the same writes with plain PUTs, where the last write wins. By default it uses the
embedded store in a temporary directory, so it needs no server or account.

If you pass DST (s3://BUCKET/PREFIX), demo runs on AWS or on the server at --endpoint-url.
It needs only permission to read and write objects under DST. It creates three small objects
under a new prefix there and deletes them at the end, even after Ctrl-C. In a versioned
bucket, their versions remain. The scope's counter and key items are in a temporary
directory.`,
		Example: `  # 1. run locally, without a server or an account
  s3fence demo

  # 2. run on AWS
  s3fence demo s3://bucket/demo

  # 3. run on an S3-compatible server
  s3fence demo --endpoint-url http://127.0.0.1:9000 s3://bucket/demo`,
		Args: cobra.MaximumNArgs(1),
		RunE: func(c *cobra.Command, args []string) error { return runDemo(c.Context(), op, args) },
	})
}

// stepJSON is one step of the demo.
type stepJSON struct {
	Op      string `json:"op"`
	Step    int    `json:"step"`
	What    string `json:"what"`
	Guarded string `json:"guarded"`
	Plain   string `json:"plain"`
}

func runDemo(ctx context.Context, op *Operator, args []string) error {
	step := 0
	o := demoOptions{Log: op.out.Log, Show: func(what, guarded, plain string) error {
		step++
		return op.out.Say(stepJSON{"demo", step, what, guarded, plain},
			fmt.Sprintf("%d. %s\n     with s3fence:  %s\n     plain PUTs:    %s", step, what, guarded, plain))
	}}
	o.Left = func(url string) {
		if !op.out.Quiet {
			fmt.Fprintf(op.out.Stderr, "s3fence: note: no permission to delete what the demo wrote: small objects remain under %s\n", console.Printable(url))
		}
	}
	for _, url := range args {
		at, err := cli.ParseLocation(url)
		if err != nil {
			return err
		}
		_, b, err := op.stores.Site.ForScratch(ctx, at.Bucket, at.Key)
		if err != nil {
			return err
		}
		o.Store = b.Store
		o.Prefix = s3text.Folder(at.Key)
	}
	return playDemo(ctx, o)
}
