package ops

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/s3fence/s3fence/cmd/s3fence/internal/cli"
	"github.com/s3fence/s3fence/cmd/s3fence/internal/console"
	"github.com/s3fence/s3fence/cmd/s3fence/internal/report"
	"github.com/s3fence/s3fence/cmd/s3fence/internal/traits"
	"github.com/s3fence/s3fence/internal/audit"
	"github.com/s3fence/s3fence/internal/base/pool"
	"github.com/s3fence/s3fence/internal/base/usage"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/store/s3text"
)

// findingJSON is the line of one finding.
type findingJSON struct {
	Op        string     `json:"op"` // audit-finding
	URL       string     `json:"url"`
	Kind      audit.Kind `json:"kind"`
	Severity  string     `json:"severity"`
	VersionID string     `json:"version_id,omitempty"`
	State     string     `json:"state,omitempty"` // live, deleted
	cli.FenceJSON
	Other     *cli.FenceJSON `json:"other,omitempty"`
	UploadID  string         `json:"upload_id,omitempty"`
	Initiated *time.Time     `json:"initiated,omitempty"`
	Aborted   bool           `json:"aborted,omitempty"`
	Detail    string         `json:"detail"`
}

// auditJSON is audit's last line.
type auditJSON struct {
	Op  string `json:"op"`
	URL string `json:"url"`
	cli.Failure
	report.Audit
}

// auditFlags are the flags of audit.
type auditFlags struct {
	startAfter, html     string
	from                 string
	since                since
	abort, newest, all   bool
	olderThan            time.Duration
	concurrency, maxKeys int
}

// A since is the value of --since: a time, or a duration before now.
type since struct {
	at  time.Time
	ago time.Duration
}

func parseSince(text string) (s since, err error) {
	if s.ago, err = usage.ParseDuration(text); err != nil {
		if s.at, err = usage.ParseSince(text); err != nil && s.at.IsZero() {
			err = usage.Errorf("%v, nor a duration such as 26h", err)
		}
	} else if s.ago <= 0 {
		err = usage.Errorf("a duration counts back from now, so it must be positive, such as 26h")
	}
	return s, err
}

// on returns the time on the clock of g's store. prefix is what the role may read there.
func (s since) on(ctx context.Context, g *engine.Guard, prefix string) (time.Time, error) {
	if s.ago == 0 {
		return s.at, nil
	}
	now, err := g.Now(ctx, prefix)
	return now.Add(-s.ago), err
}

// AuditCommand returns the audit command.
func (op *Operator) AuditCommand() *cli.Command {
	var o auditFlags
	c := cli.Declare(traits.Command{Monitors: true, NeedsExistingStore: true}, &cobra.Command{
		Use:   "audit URL",
		Short: "Find writes and deletes that bypassed s3fence",
		Long: `Audit checks the fence record (the token metadata) of every object whose key begins with
the prefix in URL. In a versioned bucket, it also checks older versions. It exits with
code 1 if it finds a violation, and changes nothing unless you pass --abort-uploads.

Audit reports objects whose fence record is missing or corrupt, and keys that were written
under several issuers or scopes. It reports token numbers that decrease from one version
to the next, occur twice, or exceed the issuer's counter. It also reports abandoned
multipart uploads, named scopes that are not converted yet, their tombstones (the
placeholders that their deletes have left), and delete markers that hide versions with a
fence record. Under the prefixes of a scope, delete markers are normal.

Audit makes one request per object, unless the store's listings include metadata, as only
MinIO's do. Memory use does not depend on the number of objects. For many millions of
objects, query the bucket's S3 Metadata tables and pass the resulting CSV file to --from.
The queries are in examples/audit.

Violations and warnings are printed as they are found, one per line. --all also prints
informational notes, such as tombstones. An interrupted audit prints how to continue.

An object without a fence record is a violation, unless it is in an exclusive scope and
older than that scope's first owner, or in a shared scope and older than that scope.
If the bucket was in use before you introduced s3fence, you can also pass --since. An
object that never had a fence record is then a note if it was written before that time,
and a violation otherwise. A duration, such as 26h, counts back from the store's time.

S3 does not tell audit which program started a multipart upload. Every upload under URL
that is older than --older-than therefore counts as abandoned, and --abort-uploads aborts
it.`,
		Example: `  # 1. check whether any write bypassed s3fence
  s3fence audit s3://bucket/reports/

  # 2. also write an HTML report
  s3fence audit --html audit.html s3://bucket/reports/

  # 3. list the objects whose token number decreased
  s3fence audit --json s3://bucket | jq -r 'select(.kind == "number-went-down").url'

  # 4. abort uploads that are still incomplete after a week
  s3fence audit --abort-uploads --older-than 168h s3://bucket/reports/

  # 5. audit the result of a query on the bucket's metadata table
  s3fence audit --from versions.csv s3://bucket

  # 6. monitor a prefix whose writers have used s3fence since 1 December
  s3fence audit --since 2026-12-01 s3://bucket/reports/`,
		Args:              cli.NamedArgs("URL"),
		ValidArgsFunction: cobra.NoFileCompletions,
	})
	f := c.Flags()
	f.StringVar(&o.startAfter, "start-after", "", "skip `KEY` and all keys before it")
	f.StringVar(&o.from, "from", "", "read the object versions from the CSV file `FILE` (- for standard input) instead of listing them")
	f.Var(&cli.ParsedFlag[since]{Value: &o.since, Kind: "string", Parse: parseSince}, "since",
		"report objects that never had a fence record only as notes if they are older than `TIME`, such as 2026-12-01, 2026-12-01T18:00:00Z or 26h")
	f.StringVar(&o.html, "html", "", "write an HTML report with the timeline of each key to `FILE`")
	f.IntVar(&o.maxKeys, "max-keys-in-html", audit.DefaultMaxKeys, "maximum number of keys in the HTML report; keys with violations come first")
	f.BoolVar(&o.abort, "abort-uploads", false, "abort abandoned multipart uploads")
	f.DurationVar(&o.olderThan, "older-than", audit.DefaultOlderThan, "minimum age at which a multipart upload counts as abandoned; 0 includes all uploads")
	f.IntVar(&o.concurrency, "concurrency", 0,
		fmt.Sprintf("number of objects and scopes to read concurrently (default: %d, up to %d, fewer if the store throttles)", pool.Start, pool.Most))
	f.BoolVar(&o.newest, "no-versions", false, "check only the current version of each object")
	f.BoolVar(&o.all, "all", false, "also print informational notes, such as older versions without a fence record")
	c.RunE = func(c *cobra.Command, args []string) error {
		if err := cli.CheckConcurrency(o.concurrency); err != nil && f.Changed("concurrency") {
			return err
		}
		return runAudit(c.Context(), op, args[0], o)
	}
	return c
}

func runAudit(ctx context.Context, op *Operator, url string, o auditFlags) (err error) {
	if err := cmp.Or(cli.NotURL(o.html), cli.NotURL(o.from)); err != nil {
		return err
	}
	switch {
	case o.maxKeys < 1:
		return usage.Errorf("--max-keys-in-html %d: must be at least 1", o.maxKeys)
	case o.olderThan < 0:
		return usage.Errorf("--older-than %s: must be at least 0", o.olderThan)
	case o.olderThan == 0:
		o.olderThan = -1
	}
	bucket, prefix, err := cli.ParseURL(url)
	if err != nil {
		return err
	}
	from, closeFrom, err := auditFrom(op, o.from, bucket)
	if err != nil {
		return err
	}
	defer closeFrom()
	g, err := op.scopes.Guard(ctx, bucket)
	if err != nil {
		return err
	}
	opts := &audit.Options{
		Prefix: prefix, From: from, StartAfter: o.startAfter, NewestOnly: o.newest, Concurrency: o.concurrency,
		OlderThan: o.olderThan, AbortUploads: o.abort, Logger: op.out.Log,
	}
	if err := opts.UseSite(ctx, op.scopes.Site(), g, op.settings.Given.Issuer.Value != ""); err != nil {
		return err
	}
	if opts.Since, err = o.since.on(ctx, g, prefix); err != nil {
		return err
	}
	var page *report.Page
	if o.html != "" {
		if page, err = report.NewPage(o.html, url, o.maxKeys); err != nil {
			return err
		}
		defer func() { err = errors.Join(err, page.Close()) }()
	}

	bar := op.out.Terminal.Progress("auditing", console.Unknown, console.Objects)
	defer bar.End()
	opts.Progress = func(n, _ int64) { bar.At(n) }
	if page != nil {
		opts.History = page.Add
	}
	sum, err := audit.Run(ctx, g.Store(), opts, func(f audit.Finding) error {
		if page != nil {
			page.Found(f)
		}
		if f.Severity == audit.Info && !o.all && !op.out.JSON {
			return nil
		}
		return op.out.Answer(newFindingJSON(f), console.Printable(f.String()))
	})
	bar.End()
	j := auditJSON{Op: "audit", URL: url, Audit: report.NewAudit(sum)}
	j.WorkerScopes = sum.SharedPrefixes
	if page != nil {
		if perr := page.Save(sum); perr != nil {
			err = errors.Join(err, perr)
		} else {
			j.HTML = o.html
		}
	}
	switch {
	case err == nil && sum.Objects+sum.Uploads == 0 && prefix != "" && o.startAfter == "" && from == nil: // a query may find nothing
		err = fmt.Errorf("audit %s: %w: no key begins with this prefix", url, engine.ErrNotFound)
	case err != nil && sum.LastKey != "":
		err = fmt.Errorf("%w: %s done: continue with --start-after %s", err, report.Count(sum.Objects, "object"), s3text.ShellWord(sum.LastKey))
	case err == nil && sum.Violations > 0:
		err = fmt.Errorf("%w: %d found in %s", cli.ErrViolation, sum.Violations, url)
	}
	j.Outcome = "clean"
	if err != nil {
		j.Failure = cli.NewFailure(err)
		if errors.Is(err, cli.ErrViolation) {
			j.Outcome = "violations"
		}
	}
	return errors.Join(op.out.Say(j, j.Text(url, j.Outcome == "failed")), err)
}

// auditFrom opens the --from file.
func auditFrom(op *Operator, name, bucket string) (t *audit.Table, done func(), err error) {
	done = func() {}
	in := op.out.Stdin
	what := "standard input"
	switch name {
	case "":
		return nil, done, nil
	case "-":
	default:
		f, err := os.Open(name)
		if err != nil {
			return nil, done, err
		}
		in = f
		what = name
		done = func() { f.Close() }
	}
	if t, err = audit.NewTable(in, what, bucket); err != nil {
		done()
	}
	return t, done, err
}

func newFindingJSON(f audit.Finding) findingJSON {
	j := findingJSON{
		Op: "audit-finding", URL: f.URL, Kind: f.Kind, Severity: f.Severity.String(), VersionID: f.VersionID,
		FenceJSON: cli.NewFenceJSON(f.Record), UploadID: f.UploadID, Aborted: f.Aborted, Detail: f.Detail,
	}
	if f.Record != nil {
		j.State = f.Record.State.String()
	}
	if f.Other != nil {
		other := cli.NewFenceJSON(f.Other)
		j.Other = &other
	}
	if !f.Initiated.IsZero() {
		t := f.Initiated.UTC()
		j.Initiated = &t
	}
	return j
}
