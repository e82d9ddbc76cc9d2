package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/issuer"
	"github.com/s3fence/s3fence/s3store/probe"
)

type tokenJSON struct {
	Op     string `json:"op"`
	Token  int64  `json:"token"`
	Scope  string `json:"scope"`
	Issuer string `json:"issuer"`
	Text   string `json:"text"`
}

func newTokenJSON(op string, t guard.Token) tokenJSON {
	return tokenJSON{Op: op, Token: t.Number(), Scope: t.Scope(), Issuer: t.Issuer().String(), Text: t.String()}
}

func (a *app) tokenCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "token",
		Short: "Take a fencing token, show one, or repair a counter",
		Long: `A fencing token is a number of one scope, higher than every number that was issued
for the scope before. Take it before the work begins, so that the writes of older
owners can be refused.`,
		Example: `  # 1. one token for a whole job
  export S3FENCE_TOKEN=$(s3fence token issue --scope nightly/report)`,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error { return c.Help() },
	}
	c.AddCommand(&cobra.Command{
		Use:   "issue",
		Short: "Take a new token of --scope and print its text",
		Long: `Issue takes the next number of --scope. With --root or S3FENCE_ROOT it compares the
number with the scope's fence there, and refuses a counter that went back.`,
		Example: `  # 1. keep it in a file that other commands read with --token @token.txt
  s3fence token issue --scope nightly/report > token.txt`,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error { return a.tokenIssue(c.Context()) },
	}, &cobra.Command{
		Use:   "show TOKEN",
		Short: "Print the number, scope and issuer of a token",
		Long:  `Show checks a token, or the token in @FILE, and prints its number, scope and issuer.`,
		Example: `  # 1. whose is it?
  s3fence token show "$S3FENCE_TOKEN"`,
		Args: nargs("TOKEN"),
		RunE: func(_ *cobra.Command, args []string) error {
			t, err := readToken(args[0])
			if err != nil {
				return err
			}
			return a.answer(newTokenJSON("token-show", t),
				fmt.Sprintf("token   %d\nscope   %s\nissuer  %s", t.Number(), t.Scope(), t.Issuer()))
		},
	}, a.reconcileCommand())
	return c
}

func (a *app) tokenIssue(ctx context.Context) error {
	scope, err := a.needScope()
	if err != nil {
		return err
	}
	iss, err := a.openIssuer(ctx)
	if err != nil {
		return err
	}
	issue := iss.Issue
	bucket, _, err := a.root("")
	if err != nil {
		return err
	}
	if bucket != "" { // there may be a scope fence to compare the number with
		g, err := a.openGuard(ctx, bucket)
		if err != nil {
			return err
		}
		issue = func(ctx context.Context, scope string) (guard.Token, error) { return g.Issue(ctx, iss, scope) }
	}
	t, err := issue(ctx, scope)
	if err != nil {
		return err
	}
	return a.answer(newTokenJSON("token-issue", t), t.String())
}

func (a *app) needScope() (string, error) {
	scope, _ := a.setting("scope")
	if scope == "" {
		return "", usagef("which scope? give --scope or S3FENCE_SCOPE")
	}
	return scope, guard.CheckScope(scope)
}

type initJSON struct {
	Op           string `json:"op"`
	Issuer       string `json:"issuer_url"`
	CreatedTable bool   `json:"created_table"`
	Scope        string `json:"scope,omitempty"`
	IssuerID     string `json:"issuer,omitempty"`
	CreatedScope bool   `json:"created_scope"`
	// URL and the fields below are set if a store was proven.
	URL     string   `json:"url,omitempty"`
	Verdict string   `json:"verdict,omitempty"`
	Limits  []string `json:"limits,omitempty"`
	timeLimitedJSON
	Saved string `json:"saved,omitempty"`
	// Proven is the time of the earlier proof, if the store was not tested again.
	Proven time.Time `json:"proven,omitzero"`
	// Notes are about buckets that keep versions.
	Notes []string `json:"notes,omitempty"`
}

func (a *app) initCommand() *cobra.Command {
	var how probe.Options
	c := &cobra.Command{
		Use:   "init [URL]",
		Short: "Create the issuer's table and a scope's counter if absent; prove a store",
		Long: `Init creates the DynamoDB table if there is none, and the counter of --scope, with a
fresh issuer id, if the scope has none. It never resets or changes what exists. The
embedded store (--local) needs no init; there it creates the same things.

With a URL it also proves the store, and saves the result for all writers. A store that
is not AWS needs this once, before the first write. It takes a minute or two, most of it
for time-limited replacement of small objects; --quick leaves that out and takes a few
seconds. The races are the short ones of doctor --quick.

A store that was proven at this endpoint by this version of the test is not tested again;
doctor --save does that, for instance after an upgrade of the store. An identical result that
was saved with another issuer is kept.`,
		Example: `  # 1. once for each scope
  s3fence init --scope nightly/report

  # 2. the same, and prove a MinIO server before s3fence writes to it
  s3fence init --scope nightly/report s3://bucket

  # 3. in a table with a different name
  s3fence init --issuer dynamodb://fences --scope nightly/report`,
		Args: func(c *cobra.Command, args []string) error {
			if len(args) > 1 {
				return usagef("%s takes at most one URL, got %d arguments", c.CommandPath(), len(args))
			}
			return nil
		},
		RunE: func(c *cobra.Command, args []string) error { return a.init(c.Context(), args, how) },
	}
	c.Flags().BoolVar(&how.Quick, "quick", false, "prove the store in a few seconds, without time-limited replacement")
	leaveProbe(c, &how)
	return c
}

func (a *app) init(ctx context.Context, urls []string, how probe.Options) error {
	how.Quick, how.TimeLimited = true, !how.Quick
	for _, u := range urls { // before anything is created
		if _, _, err := parseURL(u); err != nil {
			return err
		}
	}
	scope, _ := a.setting("scope")
	if scope != "" {
		if err := guard.CheckScope(scope); err != nil {
			return err
		}
	}
	j := initJSON{Op: "init", Scope: scope}
	l, err := a.openLocal()
	if err != nil {
		return err
	}
	bucket, prefix, err := a.issuerBucket()
	if err != nil {
		return err
	}
	if j.Issuer, err = a.issuerURL(); err != nil {
		return err
	}
	var maker scopeMaker = l
	var text string
	var unsafe error
	prove := func() error {
		for _, u := range urls {
			if d, when, ok := a.proven(ctx, u, how.TimeLimited); ok {
				j.URL, j.Verdict, j.Limits, j.timeLimitedJSON, j.Proven = u, d.Verdict, d.Limits, d.timeLimitedJSON, when
				text += "\n" + a.provenText(d, when)
				continue
			}
			d, err := a.prove(ctx, u, how, true, func(probe.Check) error { return nil })
			if err != nil && d.Verdict == "" {
				return err
			}
			kept := ""
			if len(d.Failed) == 0 && guard.ReasonOf(err) == guard.ErrIssuerMismatch { // the profile is another issuer's
				proven, perr := a.isProven(ctx, d)
				if perr != nil {
					return errors.Join(perr, err)
				}
				if proven {
					kept, err = "\nalready proven by another issuer; its profile is kept", nil
				}
			}
			unsafe = err
			j.URL, j.Verdict, j.Limits, j.timeLimitedJSON, j.Saved = d.URL, d.Verdict, d.Limits, d.timeLimitedJSON, d.Saved
			text += "\nstore " + strings.TrimSpace(d.text()) + kept
		}
		urls = nil
		return nil
	}
	switch {
	case l != nil:
		text = "folder " + strings.TrimPrefix(j.Issuer, "local:") + ": ready"
	case bucket != "":
		text = "counters in " + j.Issuer
		// First, since the counter may be in this bucket.
		if err := prove(); err != nil {
			return err
		}
		if maker, err = a.openS3Issuer(ctx, bucket, prefix); err != nil {
			return cmp.Or(unsafe, err) // an unsafe store is the reason
		}
	default:
		client, table, err := a.dynamoDB(ctx)
		if err != nil {
			return err
		}
		d, created, err := issuer.InitDynamoDB(ctx, client, table)
		if err != nil {
			return err
		}
		maker, j.CreatedTable = d, created
		text = fmt.Sprintf("table %s: %s", table, createdOrExists(j.CreatedTable))
	}
	if scope != "" {
		id, created, err := maker.CreateScope(ctx, scope)
		if err != nil {
			return err
		}
		j.IssuerID, j.CreatedScope = id.String(), created
		text += fmt.Sprintf("\nscope %s: %s, issuer id %s", scope, createdOrExists(created), id)
	}
	if err := prove(); err != nil {
		return err
	}
	if j.Notes, err = a.versionNotes(ctx, bucket, j.URL); err != nil {
		return errors.Join(err, unsafe)
	}
	if !a.quiet && !a.json {
		for _, n := range j.Notes {
			fmt.Fprintf(a.stderr, "s3fence: note: %s\n", n)
		}
	}
	return errors.Join(a.say(j, text), unsafe)
}

// versionNotes returns a note for the issuer's bucket and for the proven bucket if they
// keep versions. Such buckets retain every replaced version of s3fence's own objects.
func (a *app) versionNotes(ctx context.Context, counters, url string) (notes []string, err error) {
	var proven string
	if url != "" {
		if proven, _, err = parseURL(url); err != nil {
			return nil, err
		}
	}
	for _, bucket := range slices.Compact([]string{counters, proven}) {
		if bucket == "" {
			continue
		}
		s, err := a.openStore(ctx, bucket)
		if err != nil {
			return nil, err
		}
		if set, err := s.store.Settings(ctx); err != nil || set.Versioning != guard.VersioningOn {
			continue // unreadable settings are not an error
		}
		what := "each claim of a scope"
		if bucket == counters {
			what = "each token, and each heartbeat of a lease whose holder may not delete versions,"
		}
		notes = append(notes, fmt.Sprintf("s3://%s keeps versions: %s leaves one; s3fence policy --lifecycle prints rules that remove the old ones", bucket, what))
	}
	return notes, nil
}

func createdOrExists(created bool) string {
	if created {
		return "created"
	}
	return "already exists"
}
