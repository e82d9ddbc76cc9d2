package uploads

import (
	"context"
	"errors"
	"fmt"
	"strings"

	humanize "github.com/dustin/go-humanize"
	"github.com/spf13/cobra"

	"github.com/s3fence/s3fence/cmd/s3fence/internal/cli"
	"github.com/s3fence/s3fence/cmd/s3fence/internal/console"
	"github.com/s3fence/s3fence/cmd/s3fence/internal/hint"
	"github.com/s3fence/s3fence/cmd/s3fence/internal/localio"
	"github.com/s3fence/s3fence/cmd/s3fence/internal/report"
	"github.com/s3fence/s3fence/cmd/s3fence/internal/traits"
	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/guard/publish"
	"github.com/s3fence/s3fence/internal/base/fspath"
	"github.com/s3fence/s3fence/internal/dirsync"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/store/s3text"
)

// publishFlags are the flags of publish.
type publishFlags struct {
	publish.Options
	dirsync.Walk
	cli.WaitFlags
}

// PublishCommand returns the publish command.
func (u *Uploader) PublishCommand() *cli.Command {
	var p publishFlags
	c := cli.Declare(traits.Command{Writes: true, Destination: traits.Argument(1), Shape: traits.Dataset, Scope: traits.TakesToken, AsWorker: true}, &cobra.Command{
		Use:   "publish DIR DATASET",
		Short: "Publish a directory as a set of files in one atomic commit",
		Long: `Publish atomically replaces the set of files in DATASET (s3://BUCKET/PREFIX) with the
files in DIR. Readers see either the previous set or the complete new one, never a mix. An
owner with an older token is refused, no matter at which step it was paused.

With only --scope, publish takes its token when the upload begins, so the set that is
published last wins, however old its files are. To prevent that, generate the files and
call publish inside "s3fence run".

Publish first uploads the files to DATASET/data/NUMBER-WRITEID/NAME, where nothing refers
to them yet. It then commits them by replacing DATASET/manifest.json in one guarded write.
Publish commits nothing if an upload fails, if a file changes before it is stored, or if
DIR is moved or replaced meanwhile. If you retry with the same token and --write-id, it
skips the files that were already uploaded. With --append, the new set also keeps the
previous set's files, except those replaced by a file of the same name. A file's name is
its path relative to DIR.

A set can have at most 100,000 files, and its manifest must be smaller than 32 MiB.
Publish includes hidden files and follows symbolic links. --include and --exclude work as
in put -r. If DIR has the same name as a subcommand, write it as a path, such as ./get.`,
		Example: `  # 1. replace yesterday's set with tonight's
  s3fence publish --scope s3://bucket/reports/ out s3://bucket/reports

  # 2. list the set, and download it to a new directory
  s3fence publish resolve s3://bucket/reports
  s3fence publish get s3://bucket/reports reports-$(date +%s)

  # 3. add one day to a table; --include keeps the day in the files' names
  s3fence publish --append --include day=2026-12-02 --scope s3://bucket/table/ out s3://bucket/table

  # 4. remove the files of earlier sets, if the current set is at least 12 hours old
  s3fence publish gc s3://bucket/reports`,
		Args: cli.NamedArgs("DIR", "DATASET"),
		// By default cobra completes no files for a command with subcommands.
		ValidArgsFunction: cobra.FixedCompletions(nil, cobra.ShellCompDirectiveDefault),
	})
	f := c.Flags()
	f.BoolVar(&p.Append, "append", false, "keep the files of the current set, and add to them")
	cli.GlobFlags(f, &p.Rules)
	for _, name := range []string{"include", "exclude", "exclude-from"} {
		f.Lookup(name).Usage = strings.TrimPrefix(f.Lookup(name).Usage, "with -r: ")
	}
	f.BoolVar(&p.NoFollow, "no-follow-symlinks", false, "skip symbolic links")
	f.IntVar(&p.Concurrency, "concurrency", cli.DefaultConcurrency, "")
	cli.AdaptiveConcurrency(f, "number of files to upload concurrently")
	cli.PartSizeFlag(f, &p.PartSize, engine.MinPart, "part size for multipart uploads", "8MiB; 16MiB for files of 256MiB or more")
	c.SSEFlags(&p.SSE, &p.SSEKMSKeyID)
	c.WriteIDFlag(&p.WriteID)
	sequenceFlag(f, &p.Sequence)
	c.DryRunFlag(&p.DryRun)
	p.Add(c)
	c.RunE = func(c *cobra.Command, args []string) error {
		m := cli.ManyFlags{Recursive: true, Parallel: p.Concurrency}
		if err := m.Check(f); err != nil {
			return err
		}
		p.Concurrency = m.GivenConcurrency(f)
		if err := u.fromRun(c, &p.Sequence); err != nil {
			return err
		}
		return runPublish(c.Context(), u, args[0], args[1], p)
	}
	c.Add("", u.publishGCCommand())
	c.EverydayFlags("append", "dryrun", "exclude", "include")
	return c
}

// publishJSON is the line of the commit.
type publishJSON struct {
	cli.WriteJSON
	Dataset string `json:"dataset"`
	Files   *int   `json:"files,omitempty"` // in the set
}

func runPublish(ctx context.Context, u *Uploader, dir, url string, p publishFlags) error {
	at, err := cli.ParseDataset(url)
	if err != nil {
		return err
	}
	if p.Walk, err = u.walk(ctx, dir, p.Walk, "", "s3fence put uploads one file"); err != nil {
		return err
	}
	if p.Rules, err = p.CheckRules(ctx, dirsync.Dir(dir), at.URL, nil); err != nil {
		return err
	}
	source, err := localio.ReadSet(ctx, dir, p.Walk)
	if err != nil {
		return err
	}
	defer source.Close()
	var bar *console.Progress
	files := make([]publish.File, len(source.Files))
	paths := make(map[string]string, len(files))
	for i, f := range source.Files {
		files[i] = publish.File{Name: f.Name, ContentType: s3text.MediaType(f.Name), Open: func() (engine.Body, func() error, error) {
			return source.Open(i, bar.Count())
		}}
		paths[f.Name] = f.Path
	}
	g, err := u.openWriter(ctx, at.Bucket)
	if err != nil {
		return err
	}
	who, err := u.owner(ctx, g, at.WithKey(at.Key+"/"), p.DryRun, func(scope string) error { return publish.Check(scope, at.Key, files, &p.Options) })
	if err != nil && !errors.As(err, new(callError)) {
		return err
	}
	bar = u.out.Terminal.Progress("sending", source.Size, console.Bytes)
	bar.Expect(int64(len(files)), source.Size)
	t := cli.NewTally(u.reporter, "publish", url, bar)
	t.Outcomes = []string{string(engine.Created), string(engine.AlreadyApplied)}
	t.Always = 2
	t.DryRun = p.DryRun
	t.Sizes = true
	if err != nil {
		return sayPublished(u, t, publish.Published{}, err, url, p)
	}
	if who.fresh {
		t.Token = who.tok
	}
	p.Sent = func(f publish.SetFile, res guard.Result, err error) {
		if res.URL == "" {
			res.URL = at.WithKey(f.Key(at.Key)).URL
		}
		j := putFileJSON{WriteJSON: cli.WriteJSON{Op: "publish-file", URL: res.URL, DryRun: p.DryRun}, File: paths[f.Name]}
		j.Fill(res, err)
		if err != nil {
			t.Add(0, cli.Result{JSON: j, Outcome: j.Outcome}) // its error is reported later
			return
		}
		t.Add(0, cli.Result{JSON: j, Outcome: j.Outcome, Text: cli.DescribeWrite(res, p.DryRun), Bytes: res.Bytes})
	}
	set, err := publish.New(front.Guard(g)).Publish(ctx, who.tok, at.Key, files, &p.Options)
	switch {
	case err != nil && ctx.Err() != nil && engine.ReasonOf(err) != engine.ErrOutcomeUnknown && errors.Is(err, ctx.Err()):
		err = fmt.Errorf("interrupted, nothing was committed to %s: %w", url, ctx.Err())
	default:
		err = u.scopes.SettleInterrupted(ctx, at.Bucket, publish.ManifestKey(at.Key), &set.Result, err)
	}
	return sayPublished(u, t, set, err, url, p)
}

// sayPublished prints the result of a publish.
func sayPublished(u *Uploader, t *cli.Tally, set publish.Published, err error, url string, p publishFlags) error {
	j := publishJSON{WriteJSON: cli.WriteJSON{Op: "publish", URL: set.URL, DryRun: p.DryRun}, Dataset: url}
	if j.URL == "" {
		j.URL = url
	}
	j.Fill(set.Result, err)
	text := "published " + console.Printable(url) + fmt.Sprintf(": token %s (scope %s)", set.Record.Label(), set.Record.Scope)
	switch {
	case p.DryRun:
		text = "would be " + text
	case set.Outcome == engine.AlreadyApplied:
		text = "already " + text
	}
	if set.Files != nil {
		n := len(set.Files)
		j.Files = &n
		text += fmt.Sprintf(", %s, %s in the set", report.Count(int64(n), "file"), humanize.IBytes(uint64(cli.SetSize(set.Files))))
	}
	if set.Previous != nil {
		text += ", previously token " + set.Previous.Label()
	}
	if err != nil {
		t.Fail(0, err)
	}
	if err == nil || u.out.JSON {
		if err := u.out.Say(j, text); err != nil {
			t.Fail(0, err)
		}
	}
	resumable := err != nil && !cli.IsRefusal(err) && !errors.Is(err, engine.ErrOutcomeUnknown) && !errors.Is(err, fspath.ErrReplaced)
	if resumable && t.Wrote() && !p.DryRun {
		r := set.Record
		t.Cures = func(error) []engine.Cure {
			return []engine.Cure{{Kind: hint.ResumePublish, Issuer: r.Issuer, Scope: r.Scope, Fence: r.Fence(), WriteID: r.WriteID}}
		}
	}
	return t.Finish()
}
