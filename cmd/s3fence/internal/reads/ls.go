package reads

import (
	"cmp"
	"context"
	"fmt"
	"path"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/s3fence/s3fence/cmd/s3fence/internal/cli"
	"github.com/s3fence/s3fence/cmd/s3fence/internal/console"
	"github.com/s3fence/s3fence/cmd/s3fence/internal/traits"
	"github.com/s3fence/s3fence/internal/base/scopename"
	"github.com/s3fence/s3fence/internal/engine"
)

// LsCommand returns the ls command.
func (rd *Reader) LsCommand() *cli.Command {
	var recursive, all bool
	c := cli.Declare(traits.Command{NeedsExistingStore: true}, &cobra.Command{
		Use:   "ls URL",
		Short: "List objects with their tokens",
		Long: `Ls lists the objects whose keys begin with the prefix in URL, one level deep, like aws s3
ls. Each common prefix is shown once, as PRE. A prefix is shown even if it contains only
tombstones (an unconverted scope's placeholders for deleted objects), because checking would
take another listing. With -r, ls lists the objects at all levels and shows no prefixes.

The columns are the modification time (UTC), size in bytes, token, scope, state and key. A
token of 48.3 means the third write with token 48. In a numbered scope, the dot separates
the build number from the attempt, so the third write with 41.2 is shown as 41.2#3. The
state appears only for an object that is deleted, unfenced (has no token metadata) or
corrupt. The key is relative to the last slash in URL; with -r, it is the whole key. A
dash means that a value does not apply. Control characters in keys are escaped; --json
prints the exact keys.

Ls exits with code 1 if nothing matches, unless URL names only a bucket. The state of the
objects does not affect the exit code. s3fence's own objects are hidden unless URL is
under .s3fence/. If the store's listings don't include metadata, ls makes one request per
object.`,
		Example: `  # 1. list one level
  s3fence ls s3://bucket/reports/

  # 2. list everything, including deleted objects
  s3fence ls -r --all s3://bucket

  # 3. list the objects that have no token metadata
  s3fence ls -r --json s3://bucket | jq -r 'select(.outcome == "unfenced").url'`,
		Args:              cli.NamedArgs("URL"),
		ValidArgsFunction: cobra.NoFileCompletions,
	})
	f := c.Flags()
	f.BoolVarP(&recursive, "recursive", "r", false, "list all levels")
	f.BoolVar(&all, "all", false, "include tombstones, an unconverted scope's placeholders for deleted objects")
	c.RunE = func(c *cobra.Command, args []string) error { return runLs(c.Context(), rd, args[0], recursive, all) }
	return c
}

func runLs(ctx context.Context, rd *Reader, url string, recursive, all bool) error {
	rd.reporter.NoteLook()
	bucket, prefix, err := cli.ParseURL(url)
	if err != nil {
		return err
	}
	g, err := rd.stores.Site.Guard(ctx, bucket)
	if err != nil {
		return err
	}
	o := &engine.WalkOptions{Tombstones: all, Own: engine.IsOwn(prefix)}
	hide := 0 // how much of each key is not shown
	if !recursive {
		o.Delimiter = "/"
		parent, _ := path.Split(prefix)
		hide = len(parent)
	}
	headings := ""
	if !rd.out.Quiet && console.IsTerminal(rd.out.Stdout) {
		headings = fmt.Sprintf(lsColumns+"\n", "MODIFIED", "SIZE", "TOKEN", "SCOPE", "STATE", "KEY")
	}
	found := prefix == "" // an empty bucket is not an error
	for info, err := range g.Walk(ctx, prefix, o) {
		if err != nil && engine.ReasonOf(err) != engine.ErrCorruptRecord {
			return err
		}
		found = true
		if err == nil {
			if _, err = fillInOwner(ctx, g, &info); err != nil && !cli.IsRefusal(err) {
				return err
			}
		}
		j := newLsJSON(info, err)
		if err := rd.out.Answer(j, headings+lsText(j, info.Key[hide:])); err != nil {
			return err
		}
		headings = ""
	}
	if !found {
		return fmt.Errorf("list %s: %w", url, engine.ErrNotFound)
	}
	return nil
}

// The states that ls shows in text and as outcomes.
const (
	lsPrefix   = "prefix"
	lsUnfenced = "unfenced"
	lsCorrupt  = "corrupt"
)

// newLsJSON is stat's JSON, except that unfenced and corrupt are not failures.
func newLsJSON(info engine.Info, err error) statJSON {
	j := newStatJSON(info.URL, info)
	j.Op = "ls"
	switch {
	case info.Prefix:
		j.Outcome = lsPrefix
	case err != nil:
		j.Outcome = lsCorrupt
		j.Reason = string(engine.ErrCorruptRecord)
		j.Error = console.OneLine(err.Error())
	case info.Record == nil:
		j.Outcome = lsUnfenced
	}
	return j
}

// lsColumns have fixed widths that fit most values, so that lines can be printed before the listing ends.
const lsColumns = "%20s %11s %8s %-16s %8s %s"

// lsText is one line.
func lsText(j statJSON, name string) string {
	line := func(modified, size, token, scope, state string) string {
		return fmt.Sprintf(lsColumns, modified, size, token, scope, state, console.Printable(name))
	}
	modified := "-"
	size := "-"
	token := "-"
	state := "-"
	switch j.Outcome {
	case lsPrefix:
		return line("", "", "", "", "PRE")
	case lsUnfenced, lsCorrupt:
		state = j.Outcome
	default:
		id, _ := engine.ParseIssuerID(j.Issuer) // it comes from a valid record
		token = engine.Record{Issuer: id, Number: j.Token, Sequence: j.Sequence}.Label()
		if j.State != engine.Live.String() {
			state = j.State
		}
	}
	if j.Modified != nil {
		modified = j.Modified.Format(time.RFC3339)
	}
	if j.Bytes != nil {
		size = fmt.Sprint(*j.Bytes)
	}
	return line(modified, size, token, scopeColumn(j), state)
}

// scopeColumn returns the scope's URL, or its name if it has no URL or the URL contains a space.
func scopeColumn(j statJSON) string {
	if url, ok := scopename.URL(j.Scope, j.URL); ok && !strings.Contains(url, " ") {
		return console.Printable(url)
	}
	return cmp.Or(j.Scope, "-")
}
