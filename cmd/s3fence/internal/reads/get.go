package reads

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/s3fence/s3fence/cmd/s3fence/internal/cli"
	"github.com/s3fence/s3fence/cmd/s3fence/internal/console"
	"github.com/s3fence/s3fence/cmd/s3fence/internal/localio"
	"github.com/s3fence/s3fence/cmd/s3fence/internal/report"
	"github.com/s3fence/s3fence/cmd/s3fence/internal/resolve"
	"github.com/s3fence/s3fence/cmd/s3fence/internal/traits"
	"github.com/s3fence/s3fence/internal/base/fspath"
	"github.com/s3fence/s3fence/internal/base/usage"
	"github.com/s3fence/s3fence/internal/dirsync"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/store/s3text"
)

// GetJSON is the line of one download.
type GetJSON struct {
	Op  string `json:"op"`
	URL string `json:"url"`
	cli.Failure
	File string `json:"file,omitempty"`
	cli.FenceJSON
	DryRun   bool   `json:"dryrun,omitempty"`
	Unfenced bool   `json:"unfenced,omitempty"`
	ETag     string `json:"etag,omitempty"`
	Version  string `json:"version_id,omitempty"`
	Bytes    *int64 `json:"bytes,omitempty"`
	Requests int    `json:"requests,omitempty"`
}

const fetched = string(dirsync.Fetched)

// getFlags are the flags of get.
type getFlags struct {
	engine.DownloadOptions
	cli.ManyFlags
	rules  dirsync.Rules
	dryRun bool
}

// GetCommand returns the get command.
func (rd *Reader) GetCommand() *cli.Command {
	var p getFlags
	var floor string
	c := cli.Declare(traits.Command{Downloads: true, NeedsExistingStore: true}, &cobra.Command{
		Use:   "get URL DST",
		Short: "Download an object, or all objects under a prefix",
		Long: `Get downloads the object at URL to the file DST, into the directory DST, or to standard
output if DST is -. The file appears only after it is complete and its checksum, if the
store has one, is verified. Large objects are downloaded in concurrent parts.

A tombstone (the placeholder that a delete has left in an unconverted scope) is reported as
not found. An object without a fence record (s3fence's token metadata) is downloaded with a
warning.

Use --min-token to avoid reading older data than you have already seen. That can happen if
an object was reverted without s3fence, or if a cache or replica lags behind. An older
object is refused with exit code 10. An object without a fence record is also refused. If
you pass a whole token instead of a number, the object's scope and issuer must match too.
For an object of a numbered scope, a value of up to 12 digits is read like --number, as N
or N.A. A longer value is the stored form, which --json shows as "token".

With -r, get downloads the object at URL and all objects under URL/ into the directory
DST, which it creates if necessary. For example, s3://b/dir covers dir and dir/x (saved as
x), but not dir2. A key that ends in a slash becomes a directory. Other files in DST are
kept. --include and --exclude match the part of the key after URL/, and work as in put -r.
If there is nothing under URL/, get fails with "not found".

Get never writes outside DST. A download fails if its key contains .. or //, if its path
conflicts with another object's file, or if that path leads through a symbolic link in DST.
If one object is refused or fails, get continues with the others.`,
		Example: `  # 1. download to a file, or into a directory under the object's name
  s3fence get s3://bucket/reports/today.csv today.csv
  mkdir -p downloads && s3fence get s3://bucket/reports/today.csv downloads/

  # 2. download the object only if it was written with token 2 or later
  s3fence get --min-token 2 s3://bucket/reports/today.csv today.csv

  # 3. download everything under reports/ except temporary files
  s3fence get -r --exclude '*.tmp' s3://bucket/reports downloads`,
		Args: cli.NamedArgs("URL", "DST"),
	})
	f := c.Flags()
	floorFlag(c.Command, &floor)
	p.Add(f)
	cli.AdaptiveConcurrency(f, fmt.Sprintf("how many parts to download concurrently (%d by default) or, with -r, how many objects", engine.DefaultConcurrency))
	cli.GlobFlags(f, &p.rules)
	cli.PartSizeFlag(f, &p.PartSize, cli.MinDownloadPart, "part size for downloading large objects", "16MiB")
	c.DryRunFlag(&p.dryRun)
	f.Lookup("dryrun").Usage = "with -r: show what would be downloaded, and write nothing"
	c.RunE = func(c *cobra.Command, args []string) (err error) {
		if err := p.Check(f, "include", "exclude", "exclude-from", "dryrun", "fail-fast"); err != nil {
			return err
		}
		if args[1] == "" {
			return usage.Errorf("DST is empty")
		}
		if err := cli.NotURL(args[1]); err != nil {
			return err
		}
		if p.Floor, err = readFloor(c, floor); err != nil {
			return err
		}
		p.Parallel = p.GivenConcurrency(f)
		if p.Recursive {
			return getMany(c.Context(), rd, args[0], args[1], p)
		}
		p.Concurrency = p.Parallel
		return runGet(c.Context(), rd, args[0], args[1], p.DownloadOptions)
	}
	return c
}

func floorFlag(c *cobra.Command, floor *string) {
	c.Flags().StringVar(floor, "min-token", "",
		"refuse an object that was written with a token older than `N`, which is a number, NUMBER.SEQUENCE, a build's N.A, a token or @FILE")
}

// readFloor reads the text of --min-token.
func readFloor(c *cobra.Command, floor string) (engine.Floor, error) {
	if !c.Flags().Changed("min-token") {
		return engine.Floor{}, nil
	}
	if strings.Contains(floor, ":") || strings.HasPrefix(floor, "@") {
		t, err := resolve.ReadToken(floor)
		return t.Floor(), err
	}
	number, sequence, found := strings.Cut(floor, ".")
	if !found {
		sequence = "1"
	}
	n, err := strconv.ParseInt(number, 10, 64)
	s, serr := strconv.ParseInt(sequence, 10, 64)
	if err != nil || serr != nil || n < 1 || s < 1 {
		return engine.Floor{}, usage.Errorf("--min-token %q is neither a number such as 48, nor number.sequence such as 48.2, nor a token", floor)
	}
	if !found {
		s = 0
	}
	return engine.FloorAt(n, s), nil
}

// CatCommand returns the cat command.
func (rd *Reader) CatCommand() *cli.Command {
	var floor, part string
	c := cli.Declare(traits.Command{NeedsExistingStore: true}, &cobra.Command{
		Use:   "cat URL",
		Short: "Write an object to standard output",
		Long: `Cat streams the object at URL to standard output. If the connection breaks, the download
resumes where it stopped. A nonzero exit code means that the output is incomplete or did
not match its checksum. For --min-token, see "s3fence help get".

With --range, cat writes only a byte range, which can't be verified with a checksum.`,
		Example: `  # 1. print the first lines
  s3fence cat s3://bucket/reports/today.csv | head

  # 2. print the first two bytes, then the last two
  s3fence cat --range 0-1 s3://bucket/reports/today.csv
  s3fence cat --range -2 s3://bucket/reports/today.csv`,
		Args:              cli.NamedArgs("URL"),
		ValidArgsFunction: cobra.NoFileCompletions,
	})
	floorFlag(c.Command, &floor)
	c.Flags().StringVar(&part, "range", "", "read only this byte range: `FIRST-LAST`, FIRST- or -N, as in an HTTP Range header")
	c.RunE = func(c *cobra.Command, args []string) error {
		floor, err := readFloor(c, floor)
		if err != nil {
			return err
		}
		var r localio.Range
		if c.Flags().Changed("range") {
			if r, err = localio.ParseRange(part); err != nil {
				return err
			}
		}
		return runCat(c.Context(), rd, args[0], r, floor)
	}
	return c
}

type writerFunc func([]byte) (int, error)

// Write implements io.Writer.
func (f writerFunc) Write(p []byte) (int, error) { return f(p) }

// runCat prints only the bytes: a line of JSON after them would corrupt them.
func runCat(ctx context.Context, rd *Reader, url string, part localio.Range, floor engine.Floor) error {
	g, at, err := rd.openObject(ctx, url)
	if err != nil {
		return err
	}
	return localio.Copy(ctx, writerFunc(rd.out.Print), g, at.Key, part, floor, func(info engine.Info) { warnUnfenced(ctx, rd.out.Log, info) })
}

func runGet(ctx context.Context, rd *Reader, url, dst string, o engine.DownloadOptions) error {
	if dst == "-" {
		return runCat(ctx, rd, url, localio.Range{}, o.Floor)
	}
	info, file, err := getFile(ctx, rd, url, dst, o)
	j, text := newGetJSON(url, file, false, info, err)
	return rd.reporter.SayEnd(j, text, err)
}

// newGetJSON returns the JSON of a download and, if it succeeded, its text.
func newGetJSON(url, file string, dry bool, info engine.Info, err error) (GetJSON, string) {
	j := GetJSON{Op: "get", URL: url, DryRun: dry, FenceJSON: cli.NewFenceJSON(info.Record), Requests: info.Requests}
	if err != nil {
		j.Failure = cli.NewFailure(err)
		return j, ""
	}
	j.Outcome = fetched
	j.File = file
	j.Unfenced = info.Record == nil
	j.Bytes = &info.Size
	j.ETag = s3text.Unquote(info.ETag)
	j.Version = info.VersionID
	return j, fmt.Sprintf("%s %s to %s: %s, %s", cli.OutcomeText(fetched, dry), console.Printable(url), console.Printable(file),
		fenceText(info.Record), report.Count(info.Size, "byte"))
}

func fenceText(r *engine.Record) string {
	if r == nil {
		return "not fenced"
	}
	return fmt.Sprintf("token %s (scope %s)", r.Label(), r.Scope)
}

func getFile(ctx context.Context, rd *Reader, url, dst string, o engine.DownloadOptions) (info engine.Info, name string, err error) {
	g, at, err := rd.openObject(ctx, url)
	if err != nil {
		return info, "", cli.OrRecursive(err)
	}
	if name, err = localio.Destination(fspath.Resolve(dst), at.Key); err != nil {
		return info, "", err
	}
	dir, err := os.OpenRoot(filepath.Dir(name))
	if err != nil {
		return info, "", fmt.Errorf("write next to %s: %w", name, err)
	}
	defer func() { err = errors.Join(err, dir.Close()) }()
	size := int64(console.Unknown)
	if rd.out.Terminal != nil { // the progress shows the size
		if info, err := g.Stat(ctx, at.Key); err == nil {
			size = info.Size
		}
	}
	bar := rd.out.Terminal.Progress("fetching", size, console.Bytes)
	defer bar.End()
	o.Progress = bar.Count()
	if info, err = dirsync.DownloadFile(ctx, g, at.Key, dir, filepath.Base(name), &o); err == nil {
		warnUnfenced(ctx, rd.out.Log, info)
	}
	return info, name, err
}
