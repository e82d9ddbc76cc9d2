package ops

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/s3fence/s3fence/cmd/s3fence/internal/cli"
	"github.com/s3fence/s3fence/cmd/s3fence/internal/console"
	"github.com/s3fence/s3fence/cmd/s3fence/internal/report"
	"github.com/s3fence/s3fence/cmd/s3fence/internal/traits"
	"github.com/s3fence/s3fence/internal/base/dynamo"
	"github.com/s3fence/s3fence/internal/base/usage"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/scope"
	"github.com/s3fence/s3fence/internal/store/s3text"
	"github.com/s3fence/s3fence/internal/store/sdkerr"
	"github.com/s3fence/s3fence/s3store"
)

// statusJSON is the last line of status.
type statusJSON struct {
	Op string `json:"op"` // status
	cli.Failure
	Root      string `json:"root,omitempty"`
	IssuerURL string `json:"issuer_url"`
	Scopes    int64  `json:"scopes"`
	// Complete reports whether both the fences and the counters were listed, as far as asked for.
	Complete bool `json:"complete"`
	// Problems are those that belong to no one scope.
	Problems []report.Problem `json:"problems,omitempty"`
	Note     string           `json:"note,omitempty"`

	url    string // what was selected, for the problems of no particular scope
	digest report.Digest
	table  dynamo.Table
	places []string // the issuers that have the scopes' counters
	found  int64    // all problems
	waits  int64    // lease holders that are waiting for a previous owner
	// stopped counts the owners whose heartbeats have stopped, and unleased those with a permit but no lease.
	stopped, unleased int64
	hasWorkers        bool
	unconverted       int64 // scopes without a problem
	// failed counts the scopes whose last run failed or was replaced, and unfinished those whose last run has no end.
	failed, unfinished int64

	causes report.Causes
	unread int64 // scopes that the text omits, because their errors repeat an earlier one
}

// StatusCommand returns the status command.
func (op *Operator) StatusCommand() *cli.Command {
	var maxAge time.Duration
	c := cli.Declare(traits.Command{Scope: traits.Inspects, Monitors: true, NeedsExistingStore: true}, &cobra.Command{
		Use:   "status [URL]",
		Short: "List scopes, their owners, their last runs and any problems",
		Long: `Status prints each scope's kind, counter, claim, lease and recent owners, and any wait in
progress. It shows how the last run of an exclusive scope ended, and after a crash it says
when the next owner can start. It also reports problems that block writers. It exits with
code 1 if it finds a problem or can't read something.

A failed run changes the exit code only with --max-age, which makes status an alert. It
then exits with code 1 if no run under URL has succeeded within that time. It also does so
if any scope's newest run failed or was replaced. A run that has not ended fails the alert
if it began before that time, or if its heartbeat has stopped. While a run is in progress,
the one before it counts. Unknown results and scopes that were left don't count. Times are
the store's, but a heartbeat is compared with this machine's clock. With -q and without
--json, status prints only problems.

Problems include a damaged fence (the object that records the highest claimed
token), a counter that is missing, restored or behind the fence, a scope that must be
converted (see docs/convert.md), and a store that has not passed the store test.
Status also compares the tokens of up to 1,000 objects under URL
with the scopes, to detect a scope that has lost both its fence and its counter. To check
every object, use "s3fence audit". Like a writer, status checks whether the store has
changed since it was tested. The tiny objects for that check are all that it writes,
and it skips the check if your role may not write them.

Status lists the token issuer's counters and the fences under --root, which defaults to
the top level of the bucket in URL. Without URL or --root, the only fences that it reads
are those of the scopes with a counter at the issuer, and it fails if it finds no
scope. If it can read only the counters or only the fences, it shows those and says so.
With --scope, it needs no list permission, prints all known owners instead of the last
three, and always prints the fence's key. Listing a DynamoDB table reads all of its items,
so for the URL of a job, status asks the table only for the scopes that the bucket names.

Status omits each scope that has neither its fence nor a prefix in the bucket of URL. If
URL is a prefix other than the root, it also omits those that own nothing above or under
it. It always shows an unconverted scope that wrote one of the objects it compares. If a
scope has no fence under this root and your role may not read it, status assumes that it
belongs to another team. Idle scopes and scopes that were ended with leave come last. If
there are more than 20 of either kind, status prints only their count unless you pass
--json.`,
		Example: `  # 1. show all scopes
  s3fence status s3://bucket

  # 2. show one scope, with its last 100 owners
  s3fence status --scope s3://bucket/reports/

  # 3. list the current lease holders
  s3fence status --json s3://bucket | jq -r 'select(.lease.held) | "\(.scope) \(.lease.owner)"'

  # 4. alert unless the nightly job has succeeded since yesterday
  s3fence status --max-age 26h s3://bucket/reports/`,
		Args:              cli.AtMostOneURL,
		ValidArgsFunction: cobra.NoFileCompletions,
	})
	c.Flags().DurationVar(&maxAge, "max-age", 0, "exit with code 1 unless a run has succeeded within this time, such as 26h, and no scope's newest run has failed")
	c.RunE = func(c *cobra.Command, args []string) error {
		switch {
		case !c.Flags().Changed("max-age"):
			return runStatus(c.Context(), op, args, nil)
		case maxAge <= 0:
			return usage.Errorf("--max-age %v is not positive: pass the longest time between two successful runs, such as 26h", maxAge)
		case len(args) > 0 && op.scopes.Choice.Replaceable(): // an exported scope must not narrow the alert
			return op.statusOfURL(c.Context(), args[0], &scope.Alert{MaxAge: maxAge})
		}
		return runStatus(c.Context(), op, args, &scope.Alert{MaxAge: maxAge})
	}
	return c
}

// runStatus prints the status. alert is nil without --max-age.
func runStatus(ctx context.Context, op *Operator, args []string, alert *scope.Alert) error {
	name := op.scopes.Choice.Scope
	if _, err := op.scopes.Choice.NeedScopeOrURL(); err != nil && name != "" {
		return err
	}
	s, err := op.openAdmin(ctx, name, traits.Inspects)
	if err != nil {
		return err
	}
	o, root, err := statusOptions(s, args)
	o.ForAlert = alert != nil
	if err == nil && root == "" && name == "" && alert != nil {
		return usage.Errorf("--max-age needs the URL of the job's prefix, or --scope")
	}
	if err == nil && root == "" {
		// Without a root, only the issuer can be read. Most users have no table, and need none.
		err = s.noIssuer
		if err != nil && name == "" && s.at.IssuerIsImplicit {
			err = engine.WithCures(err, whichBucket, engine.Cure{Kind: engine.CureEndpoint})
		}
	}
	if err != nil {
		return err
	}
	j := statusJSON{Op: "status", Root: root, IssuerURL: s.IssuerName, Complete: true, digest: report.Digest{URL: o.URL}}
	j.url = cmp.Or(s.url, o.Scope, o.URL)
	j.causes = report.Causes{}
	j.table = dynamo.Of(s.Issuer)
	if root == "" {
		j.Note = "the fences of numbered and unconverted scopes, and of scopes with a counter in their bucket, were not read: pass a URL or --root"
	}
	if counters, _, _ := s.at.CounterBucket(); s.Issuer != nil && counters != cli.BucketsOf([]string{o.URL})[0] {
		_, err := s.at.ProvenIssuer(ctx) // a counter's bucket must have passed the store test too
		j.problem(op, err)
	}
	if root != "" {
		s.at.WarnOfExpiry(ctx, root)
		if counters := s.at.Counters; counters != "" && strings.TrimRight(counters, "/")+"/" != root {
			s.at.WarnOfExpiry(ctx, counters)
		}
		s.at.WarnOfSuspension(ctx, cli.BucketsOf([]string{o.URL})[0])
	}
	if alert != nil && o.Scope == "" {
		alert.URL = o.URL
	}
	var complete int64 // scopes that need no table
	var unplaced int64 // unconverted scopes that seem to belong to other buckets
	var alarms []alarm // they come last, so that no other output buries them
	for st, err := range s.Status(ctx, o) {
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case errors.Is(err, usage.Err), errors.Is(err, engine.ErrNotFound) && s.noIssuer == nil && j.found == 0:
			return err
		case err != nil:
			j.problem(op, err)
			continue
		}
		if root != "" && st.OnlyAtIssuer() {
			unplaced++
			j.Note = report.Count(unplaced, "unconverted scope") + " not shown, for lack of a fence or a sampled object here: " +
				"run status without a URL or a root to see all scopes of the issuer"
			continue
		}
		if _, ofURL := scope.Bucket(st.Scope); ofURL || st.Fence.Issuer.Numbered() || st.Counter != nil {
			complete++
		}
		if o.Scope != "" && len(args) > 0 && op.isUnrelated(ctx, s, args[0], st.Fence.Exclusive) {
			return op.statusOfURL(ctx, args[0], alert)
		}
		if alert != nil {
			alarms = append(alarms, alarm{st.URL(), alert.Check(st)})
		}
		j.Scopes++
		j.found += int64(len(st.Problems))
		line := report.NewScope(st, func(err error) report.Problem { return newProblem(st.URL(), err) })
		if st.Counter != nil {
			line.IssuerURL = st.IssuerName
			j.addPlace(line.IssuerURL)
		}
		j.countOwner(line)
		repeats := j.causes.Repeats(st.Problems...)
		if repeats && !op.out.JSON {
			j.unread++
			continue
		}
		if op.printsOnlyProblems() && len(st.Problems) == 0 {
			continue
		}
		if !op.out.JSON && o.Scope == "" && j.digest.Hold(line) {
			continue
		}
		if err := op.out.Answer(line, line.Text(o.Scope != "")); err != nil {
			return err
		}
		if repeats {
			continue
		}
		for _, err := range st.Problems {
			op.reporter.Hint(scope.PastLostSign(err, st.Fence.Exclusive))
		}
	}
	// A user whose scopes need no table has no table, and names no issuer.
	switch needless := op.settings.Given.Issuer.Value == "" && complete == j.Scopes; {
	case s.noIssuer == nil:
	case needless && (errors.Is(s.noIssuer, engine.ErrNotDynamoDB) || op.reporter.Invocation("").KeysOfOtherStore(s.noIssuer)):
		j.IssuerURL = strings.TrimSuffix(root, "/") // there is no DynamoDB here
	case needless && complete > 0:
		j.IssuerURL = strings.TrimSuffix(root, "/")
		j.Note = "the default table of counters was not read, and these scopes don't need it"
	default:
		j.Complete = false
		j.problem(op, fmt.Errorf("counters and leases were not read: %w", s.noIssuer))
	}
	if root == "" && j.Scopes == 0 && j.found == 0 {
		j.Complete = false
		j.problem(op, engine.WithCures(errNoScopes, whichBucket))
	}
	if alert != nil {
		alarms = append(alarms, alarm{j.url, alert.End(selection(s, o))})
	}
	for _, a := range alarms {
		j.problemAt(op, a.url, a.err)
	}
	return j.end(op)
}

// An alarm is the result of the alert for the runs at url.
type alarm struct {
	url string
	err error
}

// printsOnlyProblems reports whether status leaves out the scopes without a problem, and a summary without one.
func (op *Operator) printsOnlyProblems() bool { return op.out.Quiet && !op.out.JSON }

// errNoScopes keeps a status that has looked in no bucket from passing for a healthy one.
var errNoScopes = errors.New("the issuer has no scope, and status finds the others only if you pass the URL of their bucket")

// selection says which runs the alert covers.
func selection(s adminSite, o scope.StatusOptions) string {
	if o.Scope != "" {
		return "of scope " + cmp.Or(s.url, o.Scope)
	}
	return "under " + o.URL
}

// statusOptions also returns the URL of the root, "" if there is none.
func statusOptions(s adminSite, args []string) (o scope.StatusOptions, root string, err error) {
	o.Scope = s.name
	var at cli.Location
	if s.url != "" {
		args = []string{s.url}
	}
	if len(args) > 0 {
		if at, err = cli.ParseLocation(args[0]); err != nil {
			return o, "", err
		}
	}
	bucket, prefix, err := s.at.RootOf(at.Bucket)
	if err != nil || bucket == "" {
		return o, "", err
	}
	if at.Bucket == "" {
		at.Bucket = bucket
	}
	o.URL = at.WithKey(s3text.Folder(at.Key)).URL
	return o, cli.Location{Bucket: bucket}.WithKey(s3text.Folder(prefix)).URL, nil
}

func newProblem(url string, err error) report.Problem {
	f := cli.NewFailure(err)
	switch {
	case errors.Is(err, scope.ErrRunFailed):
		f.Reason = "run-failed"
	case errors.Is(err, scope.ErrNoSuccess):
		f.Reason = "no-success"
	}
	return report.Problem{Reason: f.Reason, Error: f.Error, URL: url}
}

// problem reports err, unless it is nil, as a problem that belongs to no particular scope.
func (j *statusJSON) problem(op *Operator, err error) { j.problemAt(op, j.url, err) }

// problemAt is [statusJSON.problem] for a problem of the scope or the prefix at url.
func (j *statusJSON) problemAt(op *Operator, url string, err error) {
	if err == nil {
		return
	}
	j.Problems = append(j.Problems, newProblem(url, err))
	j.found++
	if errors.Is(err, scope.ErrUnlisted) {
		j.Complete = false
		otherCause := s3store.CauseOf(err) != nil && !sdkerr.IsDenial(err)
		if !otherCause && !errors.Is(err, engine.ErrNoBucket) {
			err = engine.WithCures(err, engine.Fix("listing scopes needs s3:ListBucket on .s3fence/ and dynamodb:Scan on the table; "+
				"to check one scope without those permissions, pass --scope"))
		}
	}
	if !j.causes.Repeats(err) {
		op.reporter.Report(err)
	}
}

// countOwner counts the scope's owner, if it has not succeeded, is waiting or may have crashed.
func (j *statusJSON) countOwner(s report.Scope) {
	j.hasWorkers = j.hasWorkers || s.Kind == "shared"
	if s.Kind == "unconverted" && !s.Left {
		j.unconverted++
	}
	switch {
	case s.Failed():
		j.failed++
	case s.Unfinished():
		j.unfinished++
	}
	switch {
	case s.Wait != nil && s.Wait.Holder != "":
		j.waits++
	case s.Outlook == nil || s.Outlook.Beating:
	case s.Outlook.Stopped:
		j.stopped++
	default:
		j.unleased++
	}
}

// owners sums up the state of the owners, for a site without problems.
func (j *statusJSON) owners() string {
	var says []string
	if j.failed > 0 {
		says = append(says, "the last run of "+report.Count(j.failed, "scope")+" did not succeed")
	}
	switch {
	case j.stopped > 0:
		says = append(says, "the heartbeat of "+report.Count(j.stopped, "owner")+" has stopped")
	case j.unleased > 0:
		says = append(says, report.Count(j.unleased, "owner")+" may be writing, or may have crashed")
	case j.waits > 0 && j.failed == 0 && j.unfinished <= j.waits:
		says = append(says, report.Count(j.waits, "run")+" waiting, and nothing needs doing")
	case j.unfinished > 0:
		says = append(says, "the last run of "+report.Count(j.unfinished, "scope")+" has not ended")
	}
	if j.unconverted > 0 {
		says = append(says, report.Count(j.unconverted, "unconverted scope")+" not checked, for lack of a fence or an object here: see docs/convert.md")
	}
	if j.hasWorkers && len(says) == 0 {
		return "nothing is wrong with any scope, but the workers' keys were not checked for interrupted writes"
	}
	return cmp.Or(strings.Join(says, "; "), "nothing is wrong")
}

// addPlace adds an issuer to the last line of the text.
func (j *statusJSON) addPlace(url string) {
	if url == j.table.URL() {
		url = j.table.String()
	}
	if !slices.Contains(j.places, url) {
		j.places = append(j.places, url)
	}
}

func (j *statusJSON) end(op *Operator) (err error) {
	if len(j.places) == 0 && (j.Scopes == 0 || j.Root == "") { // say where we looked
		j.addPlace(j.IssuerURL)
	}
	var where []string
	if len(j.places) > 0 {
		where = append(where, "counters in "+strings.Join(j.places, " and "))
	}
	verdict := j.owners()
	if j.Root != "" {
		where = append(where, "fences under "+j.Root)
	}
	j.Outcome = "ok"
	if j.found > 0 {
		verdict = report.Count(j.found, "problem")
		err = cli.Reported(errors.New(verdict))
		j.Failure = cli.Failure{Outcome: "problems", Error: verdict}
	}
	text := fmt.Sprintf("%s (%s): %s", report.Count(j.Scopes, "scope"), console.Printable(strings.Join(where, ", ")), verdict)
	if j.unread > 0 {
		text += "; " + report.Count(j.unread, "scope") + " with the same error not shown"
	}
	if !j.Complete {
		text += "; there may be more scopes"
	}
	if j.Note != "" {
		text += "\n" + j.Note
	}
	if op.printsOnlyProblems() && err == nil {
		return nil
	}
	return errors.Join(op.out.Answer(j, j.digest.Text()+text), err)
}

// whichBucket is the fix for a status that has no URL.
var whichBucket = engine.Fix("if your scopes are URLs, which need no table, run: s3fence status s3://BUCKET")
