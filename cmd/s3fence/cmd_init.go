package main

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/s3fence/s3fence/cmd/s3fence/internal/report"
	"github.com/s3fence/s3fence/cmd/s3fence/internal/traits"
	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/owner"
	"github.com/s3fence/s3fence/internal/proof"
	"github.com/s3fence/s3fence/internal/scope"
	"github.com/s3fence/s3fence/internal/site"
	"github.com/s3fence/s3fence/internal/usage"
	"github.com/s3fence/s3fence/issuer"
	"github.com/s3fence/s3fence/s3store/probe"
)

// initFlags are the flags of init.
type initFlags struct {
	how      probe.Options
	owns     []string
	yes      bool
	numbered bool
}

func newInitCommand(a *app) *command {
	var f initFlags
	c := a.declare(traits.Command{Scope: traits.Makes}, &cobra.Command{
		Use:   "init [URL]",
		Short: "Create a scope ahead of its first use or with a name; prove a store",
		Long: `A job that gives a URL as its scope needs no init: its first use makes the scope.

A URL as --scope makes the exclusive scope that its first use would make, even where a first
use is refused because of another scope's objects. Its counter is beside its fence. After
leave, it makes a new scope for the URL, with or without --numbered: old tokens stay refused,
and every job that names the URL becomes an owner again.

For a scope with a name, init creates the DynamoDB table if there is none, and the counter of
--scope, with a fresh issuer id, if the scope has none. It never resets a counter. The
embedded store (--local) needs no init; there it creates the same things.

Such a scope is shared, unless --exclusive names the prefixes that it owns. An exclusive
scope has one owner at a time; its deletes are real, and existing objects need no
adoption. Its fence is under --root, by default at the top of the first prefix's bucket,
and later commands need no --root. Its buckets are proven where that is needed. Repeating
the command adds prefixes, or finishes an interrupted attempt.

--exclusive also converts a shared scope, and removes its tombstones under the prefixes.
Stop all its writers first, and give the --root that they use. The conversion asks for
confirmation, unless --yes is given. The first owner then waits for five minutes, or 15
on MinIO; if there are tombstones, that is init itself.

With --numbered the scope has no counter, and no table is created: each owner gives its own
--number, such as a build's. Its fence is under --root, by default at the top of the
bucket. It starts at the last number of the scopes that were left in its prefixes, unless both
they and it have names. A shared scope is found only by its live objects, so give the number
that leave printed. Giving init a --number refuses all builds up to that one instead; a
lower one asks for confirmation, unless --yes is given. With --number 0 it refuses no build.

A --number also rebuilds a fence that was lost or damaged, if it is above the highest number
in use, which init prints. The next owner of an exclusive scope then waits for up to 13 minutes.

With a URL as its argument it also proves the store, and saves the result for all writers.
A store that is not AWS needs this once, before the first write. It takes up to two minutes,
most of it for time-limited replacement of small objects; --quick leaves that out and takes
a few seconds. The races are the short ones of doctor --quick.

A store that was proven at this endpoint by this version of the test is not tested again;
doctor --save does that, for instance after an upgrade of the store. An identical result that
was saved with another issuer is kept.`,
		Example: `  # 1. for a job whose role may not prove the store, or after leave
  s3fence init --scope s3://bucket/nightly/

  # 2. the same for a pipeline, whose builds bring their own numbers
  s3fence init --scope s3://www/ --numbered

  # 3. a scope with a name, for a job that rewrites two folders
  s3fence init --scope nightly/sales --exclusive s3://bucket/sales/ --exclusive s3://bucket/totals/

  # 4. a shared scope, and prove a MinIO server before s3fence writes to it
  s3fence init --scope nightly/logs s3://bucket

  # 5. in a table with a different name
  s3fence init --issuer dynamodb://fences --scope nightly/logs`,
		Args: atMostOneURL,
		RunE: func(c *cobra.Command, args []string) error { return runInit(c.Context(), a, args, f) },
	})
	c.Flags().BoolVar(&f.how.Quick, "quick", false, "prove the store in a few seconds, without time-limited replacement")
	c.Flags().StringArrayVar(&f.owns, "exclusive", nil, "make the scope exclusive, and let it own the prefix at `URL`; may be repeated")
	c.Flags().BoolVar(&f.yes, "yes", false, "do not ask before converting a shared scope, or starting below an earlier scope's number")
	c.Flags().BoolVar(&f.numbered, "numbered", false, "make a scope without a counter, whose owners give --number")
	leaveProbe(c.Command, &f.how)
	return c
}

func runInit(ctx context.Context, a *app, urls []string, f initFlags) (err error) {
	for _, u := range slices.Concat(urls, f.owns) { // before anything is created
		if _, _, err := parseURL(u); err != nil {
			return err
		}
	}
	for _, u := range urls {
		if _, prefix, _ := parseURL(u); prefix != "" && len(f.owns) > 0 && !slices.Contains(f.owns, u) {
			a.log.WarnContext(ctx, "this URL is only proven; for the scope to own it, give it its own --exclusive", "url", u)
		}
	}
	s := scope.Setup{Owns: f.owns, Stores: urls, Numbered: f.numbered, Number: a.issuing.number, FromZero: a.issuing.fromZero, Holder: owner.LeaseHolder(""), MayHaveIssuer: a.mayHaveIssuer}
	if s.Name = a.ownScope().value; s.Name != "" || len(f.owns) > 0 || a.bringsNumber("") || s.FromZero {
		if _, err := a.scopeOrURL(); err != nil {
			return err
		}
	}
	if f.how.Quick && (len(f.owns) > 0 || scope.IsURL(s.Name)) {
		return usage.Errorf("--quick and --exclusive are mutually exclusive: an exclusive scope needs the proof of time limits")
	}
	if s.IssuerName, err = a.issuerURL(); err != nil {
		return err
	}
	j := report.Init{Op: "init", Scope: s.Name, Numbered: f.numbered}
	var unsafe error // a verdict, which is reported with the rest
	s.MakeIssuer = func(ctx context.Context, at site.Site) error { return a.makeIssuer(ctx, at, &j) }
	s.Made = func(m scope.Made) { j.AddScope(m, s.Number) }
	s.Prove = func(ctx context.Context, at site.Site, store proof.Store, url string, exclusive bool) (bool, error) {
		how := f.how
		a.showProof(&how, url, store.Client != nil)
		r, err := store.Ensure(ctx, url, how, exclusive)
		a.terminal.Clear()
		if err != nil && ctx.Err() == nil {
			for _, note := range j.DespiteProof(url, store.Endpoint == site.AWS) {
				a.site.Notef("%s", note)
			}
		}
		if r.Verdict == "" {
			return false, err
		}
		if !exclusive && at.Home == "" {
			r = store.ForSharedScope(ctx, r)
		}
		j.AddProof(url, r)
		if r.Reused {
			args := []string{"--save", url}
			if at.Root == "" && at.Home != "" {
				args = append([]string{"--root", at.Home}, args...)
			}
			j.Add("%s", a.invocation("").Offer("to test it again", "doctor", args...))
		}
		unsafe = err
		return true, err
	}
	s.Confirm = func(ctx context.Context, name string) error {
		if f.yes {
			return nil
		}
		return a.confirm(ctx, "scope "+name+" is shared and in use. Converting it can't be undone, and is safe only if all its writers are stopped.\n",
			"scope "+name+" is shared and in use; stop all its writers, then convert it with --yes")
	}
	s.ConfirmLower = func(ctx context.Context, last *guard.Trace) error {
		if f.yes {
			return nil
		}
		number := last.Issuer.Label(last.Number)
		risk := "an earlier scope there has used number " + number + ", so an older build that is still queued could win"
		return a.confirm(ctx, risk+".\nTo refuse those builds, answer no, and repeat this with --number "+number+".\n",
			risk+"; refuse those builds with --number "+number+", or if none is queued, allow lower numbers with --yes")
	}
	if err = scope.Init(ctx, a.configured, s); err != nil && unsafe == nil {
		if j.Saved != "" {
			a.site.Notef("the proof of %s was saved, and need not be repeated", j.URL)
		}
		return err
	}
	a.noteVersions(ctx, &j)
	return errors.Join(a.say(j, j.Text()), err)
}

// bucketsOf returns the bucket of each URL, "" for one that is invalid.
func bucketsOf(urls []string) (buckets []string) {
	for _, url := range urls {
		at, _ := parseLocation(url)
		buckets = append(buckets, at.bucket)
	}
	return buckets
}

// makeIssuer creates the issuer's table or folder, if it needs one.
func (a *app) makeIssuer(ctx context.Context, at site.Site, j *report.Init) error {
	url, err := a.issuerName(at)
	created := false
	if err == nil && strings.HasPrefix(url, "dynamodb://") {
		client, table, err := a.dynamoDB(ctx)
		if err == nil {
			_, created, err = issuer.InitDynamoDB(ctx, client, table)
		}
		if err != nil {
			return err
		}
	} else if err == nil {
		_, err = a.openLocal()
	}
	j.AddIssuer(url, created)
	return err
}

// mayHaveIssuer reports false if the store is not AWS and no setting names an issuer. The default
// table is then in an account that the user may not have.
func (a *app) mayHaveIssuer(ctx context.Context) bool {
	if a.given.issuer.value != "" || a.local != nil {
		return true
	}
	store, err := a.clients.S3(ctx)
	if err != nil {
		return false
	}
	tables, _, err := a.dynamoDB(ctx)
	return err == nil && (store.Options().BaseEndpoint == nil || tables.Options().BaseEndpoint != nil)
}

// noteVersions prints a note for the issuer's bucket and for the proven bucket if they keep versions.
func (a *app) noteVersions(ctx context.Context, j *report.Init) {
	buckets := bucketsOf([]string{j.Issuer, j.URL})
	for _, bucket := range slices.Compact(slices.Clone(buckets)) {
		if bucket == "" {
			continue
		}
		if b, err := a.openStore(ctx, bucket); err == nil {
			if set, _ := b.Store.Settings(ctx); set.Versioning == guard.VersioningOn { // unreadable settings are not an error
				j.NoteVersions(bucket, bucket == buckets[0])
				a.site.Notef("note: %s", j.Notes[len(j.Notes)-1])
			}
		}
	}
}
