package reads

import (
	"context"
	"fmt"
	"time"

	humanize "github.com/dustin/go-humanize"
	"github.com/spf13/cobra"

	"github.com/s3fence/s3fence/cmd/s3fence/internal/cli"
	"github.com/s3fence/s3fence/cmd/s3fence/internal/console"
	"github.com/s3fence/s3fence/cmd/s3fence/internal/report"
	"github.com/s3fence/s3fence/cmd/s3fence/internal/traits"
	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/guard/publish"
	"github.com/s3fence/s3fence/internal/base/usage"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
)

// setFileJSON is the line of one file of a set.
type setFileJSON struct {
	Op     string `json:"op"` // publish-resolve
	URL    string `json:"url"`
	Name   string `json:"name"`
	Bytes  int64  `json:"bytes"`
	CRC32C string `json:"crc32c"`
	Type   string `json:"content_type,omitempty"`
}

// setJSON is the line of a set.
type setJSON struct {
	Op  string `json:"op"` // publish-resolve-summary, publish-get
	URL string `json:"url"`
	cli.Failure
	File string `json:"file,omitempty"`
	cli.FenceJSON
	Files    *int   `json:"files,omitempty"`
	Bytes    *int64 `json:"bytes,omitempty"`
	Requests int    `json:"requests,omitempty"`
	Millis   int64  `json:"ms,omitempty"`
}

func newSetJSON(op, outcome string, m publish.Manifest, err error) setJSON {
	j := setJSON{Op: op, URL: m.URL, FenceJSON: cli.NewFenceJSON(m.Record), Requests: m.Requests}
	if err != nil {
		j.Failure = cli.NewFailure(err)
		return j
	}
	n := len(m.Files)
	size := cli.SetSize(m.Files)
	j.Outcome = outcome
	j.Files = &n
	j.Bytes = &size
	return j
}

// PublishResolveCommand returns the publish resolve command.
func (rd *Reader) PublishResolveCommand() *cli.Command {
	var floor string
	c := cli.Declare(traits.Command{NeedsExistingStore: true}, &cobra.Command{
		Use:   "resolve DATASET",
		Short: "List the files of the current set",
		Long: `Resolve prints the size and name of each file in the current set, sorted by name. With
--json, it prints one JSON object for each file, including the file's URL, and one for the
set. A dataset that was never published or was deleted is reported as not found. With
--min-token, a set with a lower token is refused; see "s3fence help get".`,
		Example: `  # 1. list the files
  s3fence publish resolve s3://bucket/reports

  # 2. print the URLs, for a tool that reads the objects directly
  s3fence publish resolve --json s3://bucket/reports | jq -r 'select(.name).url'`,
		Args:              cli.NamedArgs("DATASET"),
		ValidArgsFunction: cobra.NoFileCompletions,
	})
	floorFlag(c.Command, &floor)
	c.RunE = func(c *cobra.Command, args []string) error {
		floor, err := readFloor(c, floor)
		if err != nil {
			return err
		}
		return publishResolve(c.Context(), rd, args[0], floor)
	}
	return c
}

// resolveSet resolves the set that url names.
func resolveSet(ctx context.Context, rd *Reader, url string, floor engine.Floor) (*engine.Guard, publish.Manifest, error) {
	at, err := cli.ParseDataset(url)
	if err != nil {
		return nil, publish.Manifest{}, err
	}
	g, err := rd.stores.Site.Guard(ctx, at.Bucket)
	if err != nil {
		return nil, publish.Manifest{}, err
	}
	m, err := publish.New(front.Guard(g)).Resolve(ctx, at.Key, &guard.GetOptions{Floor: floor})
	return g, m, err
}

func publishResolve(ctx context.Context, rd *Reader, url string, floor engine.Floor) error {
	g, m, err := resolveSet(ctx, rd, url, floor)
	if err != nil {
		return err
	}
	for _, f := range m.Files {
		j := setFileJSON{"publish-resolve", g.Store().URL(f.Key(m.Dataset)), f.Name, f.Size, f.Checksum.Value, f.ContentType}
		if err := rd.out.Answer(j, fmt.Sprintf("%11d %s", f.Size, console.Printable(f.Name))); err != nil {
			return err
		}
	}
	if !rd.out.JSON {
		return nil
	}
	return rd.out.Answer(newSetJSON("publish-resolve-summary", "resolved", m, nil), "")
}

// PublishGetCommand returns the publish get command.
func (rd *Reader) PublishGetCommand() *cli.Command {
	var floor string
	var o publish.DownloadOptions
	c := cli.Declare(traits.Command{NeedsExistingStore: true}, &cobra.Command{
		Use:   "get DATASET DIR",
		Short: "Download the current set",
		Long: `Get downloads the files of the current set into the directory DIR, and verifies each file
against the checksum that it was published with. Nothing is written outside DIR.

If DIR does not exist, it appears with all of the files or not at all. If DIR exists,
nothing in it changes until all files have been downloaded. They are then moved into place
one at a time, so run get again if the machine crashes during that step. Get refuses a DIR
that has a file or a symbolic link that is not in the set, such as a file of an earlier set.`,
		Example: `  # 1. download each day's set to a separate directory
  s3fence publish get s3://bucket/reports reports-$(date +%F)

  # 2. download the set only if it was published with token 2 or later
  s3fence publish get --min-token 2 s3://bucket/reports copy`,
		Args: cli.NamedArgs("DATASET", "DIR"),
	})
	f := c.Flags()
	floorFlag(c.Command, &floor)
	f.IntVar(&o.Concurrency, "concurrency", cli.DefaultConcurrency, "")
	cli.AdaptiveConcurrency(f, "number of files to download concurrently")
	cli.PartSizeFlag(f, &o.PartSize, cli.MinDownloadPart, "part size for downloading large files", "16MiB")
	c.RunE = func(c *cobra.Command, args []string) error {
		m := cli.ManyFlags{Recursive: true, Parallel: o.Concurrency}
		if err := m.Check(f); err != nil {
			return err
		}
		o.Concurrency = m.GivenConcurrency(f)
		floor, err := readFloor(c, floor)
		if err != nil {
			return err
		}
		if err := cli.NotURL(args[1]); err != nil {
			return err
		}
		return publishGet(c.Context(), rd, args[0], args[1], floor, o)
	}
	return c
}

func publishGet(ctx context.Context, rd *Reader, url, dir string, floor engine.Floor, o publish.DownloadOptions) error {
	if dir == "" {
		return usage.Errorf("DIR is empty")
	}
	begun := time.Now()
	g, m, err := resolveSet(ctx, rd, url, floor)
	if err != nil {
		return err
	}
	bar := rd.out.Terminal.Progress("fetching", cli.SetSize(m.Files), console.Bytes)
	defer bar.End()
	o.Progress = bar.Add
	err = publish.New(front.Guard(g)).Download(ctx, m, dir, &o)
	if err != nil && ctx.Err() != nil {
		err = fmt.Errorf("interrupted: %w", err)
	}
	bar.End()
	j := newSetJSON("publish-get", fetched, m, err)
	text := ""
	if err == nil {
		j.File = dir
		j.Millis = time.Since(begun).Milliseconds()
		text = fmt.Sprintf("fetched %s to %s: %s, %s, %s in %.1f s", console.Printable(url), console.Printable(dir), fenceText(m.Record),
			report.Count(int64(len(m.Files)), "file"), humanize.IBytes(uint64(*j.Bytes)), time.Since(begun).Seconds())
	}
	return rd.reporter.SayEnd(j, text, err)
}
