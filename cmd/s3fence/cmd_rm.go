package main

import (
	"context"
	"iter"

	"github.com/spf13/cobra"

	"github.com/s3fence/s3fence/cmd/s3fence/internal/traits"
	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/usage"
	"github.com/s3fence/s3fence/transfer"
)

func newRmCommand(a *app) *command {
	var o guard.DeleteOptions
	var m manyFlags
	var wait waitFlags
	c := a.declare(traits.Command{Deletes: true, Destination: traits.Argument(0), Scope: traits.TakesToken}, &cobra.Command{
		Use:   "rm URL",
		Short: "Delete under a fencing token",
		Long: `Rm deletes the object, unless a newer owner has come. In an exclusive scope, such as that
of a URL, it really deletes, fenced or not. In a bucket that keeps versions, older versions stay.

In a shared scope, rm replaces the object with a tombstone if the token is higher than the
one that the object holds. Readers that use s3fence then find no object, and an older owner's
writes are still refused: a plain delete would remove the number with the object.
An object that is not fenced is refused there; adopt it first.

With -r it deletes the object at URL and all objects under URL/: for s3://b/dir these
are dir and dir/x, but not dir2. A URL that ends in a slash means only the objects
under it; a bucket URL means all of them. s3fence's own objects under
.s3fence/ are never deleted. All objects use one token and one --sequence. An object
that is refused or fails does not stop the others. The order is undefined. --dryrun
shows what would be deleted.`,
		Example: `  # 1. one object
  s3fence rm --scope s3://bucket/reports/ s3://bucket/reports/today.csv

  # 2. with the token that was taken before the work, even if there is no object yet
  s3fence rm --absent --token "$TOKEN" s3://bucket/reports/today.csv

  # 3. everything under reports/2024/, after a dry run
  s3fence rm -r --dryrun --scope s3://bucket/reports/ s3://bucket/reports/2024/
  s3fence rm -r --scope s3://bucket/reports/ s3://bucket/reports/2024/`,
		Args:              nargs("URL"),
		ValidArgsFunction: cobra.NoFileCompletions,
	})
	f := c.Flags()
	m.add(f)
	wait.add(c)
	f.BoolVar(&o.Absent, "absent", false, "succeed even if there is no object; in a shared scope, leave a tombstone")
	f.StringVar(&o.IfETag, "if-match", "", "delete only if the object still has this `ETAG`")
	c.sseFlags(&o.SSE, &o.SSEKMSKeyID)
	c.writeIDFlag(&o.WriteID)
	sequenceFlag(f, &o.Sequence)
	c.dryRunFlag(&o.DryRun)
	c.checkFirst = func([]string) error {
		if err := m.check(f); err != nil {
			return err
		}
		if o.Absent && m.recursive {
			return usage.Errorf("--absent and -r are mutually exclusive; s3fence claim refuses an older owner at every key")
		}
		if f.Changed("if-match") && (o.IfETag == "" || o.Absent || m.recursive) {
			return usage.Errorf("--if-match needs the ETag of one object, without -r or --absent")
		}
		if o.Absent {
			return a.needStoreOfToken()
		}
		return a.needLocalStore()
	}
	c.RunE = func(c *cobra.Command, args []string) error {
		if err := wait.start(a); err != nil {
			return err
		}
		if err := a.fromRun(c, &o.Sequence); err != nil {
			return err
		}
		return runVerb(c.Context(), a, verb{
			op: "rm", doing: "deleting", dryRun: o.DryRun, opts: guard.PutOptions{SSE: o.SSE, SSEKMSKeyID: o.SSEKMSKeyID},
			write: func(ctx context.Context, g *guard.Guard, tok guard.Token, key string) (guard.Result, error) {
				return g.Delete(ctx, tok, key, &o)
			},
			keys: func(ctx context.Context, g *guard.Guard, key string) iter.Seq2[string, error] {
				return transfer.Keys(ctx, g, key, guard.WalkOptions{Concurrency: m.concurrency}, false)
			},
			outcomes: []string{string(guard.Removed), alreadyDeleted}, gone: alreadyDeleted,
		}, args[0], m)
	}
	return c
}

// alreadyDeleted is the outcome of an object that was deleted after it was listed.
const alreadyDeleted = "already-deleted"
