package uploads

import (
	"context"
	"fmt"
	"iter"
	"strings"

	"github.com/spf13/cobra"

	"github.com/s3fence/s3fence/cmd/s3fence/internal/cli"
	"github.com/s3fence/s3fence/cmd/s3fence/internal/traits"
	"github.com/s3fence/s3fence/internal/base/usage"
	"github.com/s3fence/s3fence/internal/dirsync"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/owner"
	"github.com/s3fence/s3fence/internal/store/miniolist"
	"github.com/s3fence/s3fence/internal/store/s3text"
)

// RmCommand returns the rm command.
func (u *Uploader) RmCommand() *cli.Command {
	var o engine.DeleteOptions
	var m cli.ManyFlags
	var wait cli.WaitFlags
	c := cli.Declare(traits.Command{Deletes: true, Destination: traits.Argument(0), Scope: traits.TakesToken, AsWorker: true}, &cobra.Command{
		Use:   "rm URL",
		Short: "Delete objects, using a fencing token",
		Long: `Rm deletes the object at URL, unless a newer owner has taken over. This is a real S3
delete, whether or not s3fence wrote the object. In a versioned bucket, older versions
remain.

In a shared scope, rm is refused if the key was written with a higher token. It records its
token beside the scope's counter, so that no delayed worker can bring the object back. If an
interrupted write blocks the key, rm waits until that write has expired, unless you pass
--no-wait.

With -r, rm deletes the object at URL and all objects under URL/. For example, s3://b/dir
covers dir and dir/x, but not dir2. A URL that ends in a slash covers only the objects
under it, and a bucket URL covers the whole bucket. s3fence's own objects under .s3fence/
are never deleted. All deletes use one token and one --sequence, and run in no particular
order. If one is refused or fails, rm continues with the others. --dryrun shows what would
be deleted.

URL is not a pattern. If it contains * or ? and names no object, -r and --absent refuse it.`,
		Example: `  # 1. delete one object
  s3fence rm --scope s3://bucket/reports/ s3://bucket/reports/today.csv

  # 2. delete with a token that was issued earlier, even if the object does not exist yet
  s3fence rm --absent --token "$TOKEN" s3://bucket/reports/today.csv

  # 3. delete everything under reports/2024/, after a dry run
  s3fence rm -r --dryrun --scope s3://bucket/reports/ s3://bucket/reports/2024/
  s3fence rm -r --scope s3://bucket/reports/ s3://bucket/reports/2024/`,
		Args:              cli.NamedArgs("URL"),
		ValidArgsFunction: cobra.NoFileCompletions,
	})
	f := c.Flags()
	m.Add(f)
	cli.AdaptiveConcurrency(f, "with -r: number of objects to delete concurrently")
	wait.Add(c)
	f.BoolVar(&o.Absent, "absent", false, "succeed even if there is no object; in a shared scope, older tokens then can't create it")
	f.StringVar(&o.IfETag, "if-match", "", "delete only if the object still has this `ETAG`")
	c.WriteIDFlag(&o.WriteID)
	sequenceFlag(f, &o.Sequence)
	c.DryRunFlag(&o.DryRun)
	c.CheckFirst = func([]string) error {
		if err := m.Check(f); err != nil {
			return err
		}
		if o.Absent && m.Recursive {
			return usage.Errorf("--absent and -r are mutually exclusive; s3fence claim refuses an older owner at every key")
		}
		if f.Changed("if-match") && (o.IfETag == "" || o.Absent || m.Recursive) {
			return usage.Errorf("--if-match needs the ETag of one object, without -r or --absent")
		}
		if o.Absent {
			return u.scopes.NeedStoreOfToken()
		}
		return u.settings.NeedLocalStore()
	}
	c.RunE = func(c *cobra.Command, args []string) error {
		if err := u.fromRun(c, &o.Sequence); err != nil {
			return err
		}
		m.Parallel = m.GivenConcurrency(f)
		var removal miniolist.Removal
		return runVerb(c.Context(), u, verb{
			op: "rm", doing: "deleting", dryRun: o.DryRun,
			check: func(ctx context.Context, g *engine.Guard, at cli.Location) error {
				if !m.Recursive && !o.Absent { // a missing object is an error anyway
					return nil
				}
				if err := checkNoPattern(ctx, g, at); err != nil || m.Recursive || at.IsFolder() {
					return err
				}
				return u.checkHidesNothing(ctx, g, at) // a delete marker hides a prefix too
			},
			write: func(ctx context.Context, g *engine.Guard, tok engine.Token, key string) (engine.Result, error) {
				o := o
				o.Absent = o.Absent || (m.Recursive && engine.OfWorkers(tok)) // a listed key gets the token even if it is gone by now
				return g.Delete(ctx, tok, key, &o)
			},
			keys: func(ctx context.Context, g *engine.Guard, key string) iter.Seq2[string, error] {
				removal = miniolist.Removal{Guard: g, Prefix: s3text.Folder(key)}
				return removal.Keys(dirsync.Keys(ctx, g, key, engine.WalkOptions{Concurrency: m.Parallel}))
			},
			after: func(ctx context.Context, at cli.Location) error {
				return checkNothingRemains(ctx, u, &removal, at, o.DryRun)
			},
			outcomes: []string{string(engine.Removed), alreadyDeleted}, gone: alreadyDeleted,
		}, args[0], m)
	}
	c.EverydayFlags("dryrun", "recursive")
	return c
}

// checkNoPattern refuses a URL with a wildcard, unless the store has a key with that very name.
func checkNoPattern(ctx context.Context, g *engine.Guard, at cli.Location) error {
	if !strings.ContainsAny(at.Key, "*?") {
		return nil
	}
	for _, err := range dirsync.Keys(ctx, g, at.Key, engine.WalkOptions{Listed: true, Tombstones: true}) {
		return err
	}
	return usage.Errorf("%s names no object, and rm does not expand wildcards: pass the URL of an object, or that of a prefix with -r", at.URL)
}

// checkNothingRemains fails if a recursive delete has missed hidden objects, or could not list its prefix.
func checkNothingRemains(ctx context.Context, u *Uploader, r *miniolist.Removal, at cli.Location, dryRun bool) error {
	if !u.stores.StoreMayHide(ctx, at.Bucket) {
		return nil
	}
	prefix := at.Folder().URL
	if !dryRun && !u.scopes.Current.ForWorkers() { // other workers may write there meanwhile
		switch url, err := r.Revealed(ctx); {
		case err != nil:
			return fmt.Errorf("check that nothing remains under %s: %w", prefix, err)
		case url != "":
			return fmt.Errorf("objects remain under %s, such as %s: they are new, or a deleted object hid them, as it does on MinIO; "+
				"to see them, repeat this command with --dryrun", prefix, url)
		}
	}
	if at.IsFolder() && r.StillHidden(ctx) { // without the slash, the key is what the user has asked to delete
		return fmt.Errorf("nothing is listed under %s, but the same key without the slash may hide objects there, as it does on MinIO; %s",
			prefix, owner.HiddenPrefixHelp)
	}
	return nil
}

// alreadyDeleted is the outcome of an object that was deleted after it was listed.
const alreadyDeleted = "already-deleted"
