// Package audit checks the objects of a bucket, and finds what s3fence cannot prevent: writes and deletes that
// bypassed it, token numbers that decreased, counters that were rolled back, and abandoned uploads.
//
// It reads listings, metadata and the scopes' fences, never the content of your objects, and changes nothing. Its
// memory use is bounded, however many objects and versions there are.
package audit

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"log/slog"
	"time"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/audit"
	"github.com/s3fence/s3fence/internal/base/dynamo"
	"github.com/s3fence/s3fence/internal/base/scopename"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/site"
	"github.com/s3fence/s3fence/issuer"
)

// Options select what to audit. The zero value of each field means its default.
type Options struct {
	// Prefix limits the audit to keys that begin with it. Default: all keys.
	Prefix string
	// StartAfter skips this key and all earlier ones.
	StartAfter string
	// From supplies the list of versions. Default: the store lists them.
	From *Table
	// Since is when all writers began to use s3fence. An object that was never fenced is info if it was last modified
	// before that time. Default: it is a violation, or a warning if it is older than its shared scope, or than its
	// exclusive scope's first owner.
	Since time.Time
	// Root and RootStore say where named scopes keep their fences, as in [guard.Options]. Set RootStore if
	// a scope has its fence in another of its buckets.
	Root      string
	RootStore guard.Store
	// Issuer has the counters of named scopes, and is the table of the URL scopes that have one. Default: numbers are
	// not checked against their counters.
	Issuer issuer.ExclusiveIssuer
	// Logger gets warnings, and failed requests at debug level. Default: none.
	Logger *slog.Logger
}

// A Finding is one result of an audit.
type Finding struct {
	// Kind is one of the kinds in docs/reference/audit.md, such as "unfenced".
	Kind string
	// Severity is "info", "warning" if the finding needs review, or "violation" if a guarantee does not hold.
	Severity string
	Key, URL string
	// VersionID is set if versions were listed.
	VersionID string
	// Detail describes the finding.
	Detail string
}

// A Summary is the overall result of an audit.
type Summary struct {
	// LastKey is the last key that was finished. After an error, pass it as StartAfter to resume.
	LastKey string
	// Objects counts the keys.
	Objects int64
	// Violations and Warnings count the findings of those severities.
	Violations, Warnings int64
}

// Run checks the keys under opts.Prefix in order, and calls visit with each finding. opts may be nil.
//
// Run stops after too many consecutive store errors, when the context ends, or when visit returns an error. An object
// that is deleted during the audit is skipped, and one that is written is seen in its old or its new state. If none of
// the objects of opts.From is found, the error is [guard.ErrNotFound].
func Run(ctx context.Context, store guard.Store, opts *Options, visit func(Finding) error) (Summary, error) {
	o := *cmp.Or(opts, &Options{})
	o.Logger = cmp.Or(o.Logger, slog.New(slog.DiscardHandler))
	g := engine.New(front.Unseal(store), &engine.Options{Root: o.Root, RootStore: front.Unseal(o.RootStore), Logger: o.Logger})
	all := &audit.Options{Prefix: o.Prefix, StartAfter: o.StartAfter, From: (*audit.Table)(o.From), Since: o.Since, Logger: o.Logger}
	if err := all.UseSite(ctx, o.site(store), g, false); err != nil {
		return Summary{}, err
	}
	if o.Issuer == nil {
		all.Counter = nil
	}
	sum, err := audit.Run(ctx, g.Store(), all, func(f audit.Finding) error {
		return visit(Finding{
			Kind: string(f.Kind), Severity: f.Severity.String(), Key: f.Key, URL: f.URL, VersionID: f.VersionID,
			Detail: scopename.Show(f.Detail, f.URL),
		})
	})
	return Summary{LastKey: sum.LastKey, Objects: sum.Objects, Violations: sum.Violations, Warnings: sum.Warnings}, err
}

// site returns the site in which the audit of store finds fences and counters.
func (o Options) site(store guard.Store) site.Site {
	return site.New(site.Site{
		Options:          engine.Options{Logger: o.Logger},
		Embedded:         dynamo.Of(o.Issuer).Given == "",
		IssuerIsImplicit: o.Issuer == nil,
		Table:            func(context.Context) (issuer.ExclusiveIssuer, error) { return o.Issuer, nil },
		Bucket: func(_ context.Context, name string) (site.Bucket, error) {
			for _, s := range []engine.Store{front.Unseal(store), front.Unseal(o.RootStore)} {
				if s != nil && s.URL("") == "s3://"+name+"/" {
					return site.Bucket{Store: s, Endpoint: site.Local}, nil // an audit writes nothing, so it needs no store test
				}
			}
			return site.Bucket{}, fmt.Errorf("%w: a scope keeps its state in bucket %s: set Options.RootStore", guard.ErrInvalid, name)
		},
	})
}

// A Table lists versions that a query engine has selected from S3's own tables of a bucket: CSV with a header row, as
// Athena and DuckDB write it, in UTF-8 or UTF-16.
//
// The columns are named as in those tables: key, and optionally version_id, is_delete_marker, size,
// last_modified_date, e_tag and bucket. fence_token holds the user metadata with that name. Case and
// punctuation don't matter; other columns are ignored. The delimiter may also be a semicolon, a tab or a bar. The rows
// are in the byte order of the keys, and the versions of a key newest first.
//
// Without the column fence_token the audit asks the store for each version's metadata.
type Table audit.Table

// NewTable reads the column names from r. Errors about the table's content give name and the line number, and match
// [guard.ErrInvalid]. A row from another bucket is also an error.
func NewTable(r io.Reader, name, bucket string) (*Table, error) {
	t, err := audit.NewTable(r, name, bucket)
	return (*Table)(t), err
}
