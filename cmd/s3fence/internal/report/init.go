package report

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/s3fence/s3fence/cmd/s3fence/internal/console"
	"github.com/s3fence/s3fence/internal/base/dynamo"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/scope"
	"github.com/s3fence/s3fence/internal/store/s3text"
	"github.com/s3fence/s3fence/internal/storetest/storeprofile"
)

// Init collects the steps of creating a scope.
type Init struct {
	Op           string   `json:"op"`
	DryRun       bool     `json:"dryrun,omitempty"`
	Issuer       string   `json:"issuer_url"`
	CreatedTable bool     `json:"created_table"`
	TableRegion  string   `json:"table_region,omitempty"`
	Scope        string   `json:"scope,omitempty"`
	IssuerID     string   `json:"issuer,omitempty"`
	CreatedScope bool     `json:"created_scope"`
	Numbered     bool     `json:"numbered,omitempty"`
	Workers      bool     `json:"workers,omitempty"`
	Home         string   `json:"home,omitempty"`
	Owns         []string `json:"owns,omitempty"`
	Converted    bool     `json:"converted,omitempty"`
	Tombstones   int64    `json:"tombstones_removed,omitempty"`
	// Others are the scopes without a fence whose objects a shared scope's workers will replace.
	Others []string `json:"others,omitempty"`
	// Quiet is when the next owner can begin, if it has to wait.
	Quiet time.Time `json:"quiet,omitzero"`
	// URL and the fields below are set if a store was tested.
	URL     string   `json:"url,omitempty"`
	Verdict string   `json:"verdict,omitempty"`
	Limits  []string `json:"limits,omitempty"`
	storeprofile.TimeLimits
	Saved string `json:"saved,omitempty"`
	// Proven is the time of the earlier store test, if the store was not tested again.
	Proven time.Time `json:"proven,omitzero"`
	// Assumed reports that Verdict comes from an assumed profile, and not from a store test.
	Assumed bool `json:"assumed,omitempty"`
	// Notes are about buckets that keep versions, or that are in another Region than the table.
	Notes []string `json:"notes,omitempty"`

	table dynamo.Table
	lines []string
}

// Text returns the lines of all steps.
func (in *Init) Text() string { return strings.Join(in.lines, "\n") }

// Add adds a line.
func (in *Init) Add(format string, args ...any) {
	in.lines = append(in.lines, fmt.Sprintf(format, args...))
}

func createdOrExists(created bool) string {
	if created {
		return "created"
	}
	return "already exists"
}

// AddIssuer adds the issuer at url, which init does not create as a table.
func (in *Init) AddIssuer(url string) {
	in.Issuer = url
	if dir, ok := strings.CutPrefix(url, "local:"); ok {
		in.Add("directory %s: ready", dir)
	} else {
		in.Add("counters in %s", url)
	}
}

// AddTable adds the issuer's table.
func (in *Init) AddTable(t dynamo.Table, created bool) {
	in.table = t
	in.Issuer = t.URL()
	in.CreatedTable = created
	in.TableRegion = t.Region
	in.Add("table %s: %s", t.Given, createdOrExists(created))
	in.Add("it is in Region %s", console.Printable(t.Region))
}

// NoteRegion notes that a bucket is in another Region than the table, and returns the note.
func (in *Init) NoteRegion(bucket, region string) string {
	arn := cmp.Or(in.table.ARN, "TABLE-ARN")
	if in.table.ByARN() {
		arn = in.table.Given
	}
	note := fmt.Sprintf("s3://%s is in Region %s, but the table is in %s; a job in another Region, such as a Lambda function that the bucket triggers, "+
		"needs the table's ARN: S3FENCE_ISSUER=%s", bucket, region, in.TableRegion, s3text.ShellWord(dynamo.Scheme+arn))
	in.Notes = append(in.Notes, note)
	return note
}

// AddStoreTest adds a result that has a verdict.
func (in *Init) AddStoreTest(url string, r storeprofile.Result) {
	in.URL = url
	in.Verdict = r.Verdict
	in.Limits = r.Limits
	in.TimeLimits = r.TimeLimits
	in.Saved = r.Saved
	in.Proven = r.Earlier
	in.Assumed = r.Assumed
	r.URL = console.Printable(url)
	if !r.Reused || r.Assumed || in.Scope == "" { // the user of a scope need not hear of an earlier test
		in.Add("store %s", r.Text())
	}
}

// DespiteStoreTest returns notes on what remains true although the store test of url did not pass.
func (in *Init) DespiteStoreTest(url string, onAWS bool) (notes []string) {
	made := in.IssuerID != ""
	if made { // a new scope is created only after the store test
		notes = append(notes, "scope "+name(in.Scope, in.Owns)+" exists already, and stays")
	}
	if !onAWS {
		return notes
	}
	note := "writers on AWS need no store test, and don't depend on this result"
	if in.Scope != "" && !made {
		note += "; to create the scope without it, leave out the argument " + console.Printable(url)
	}
	return append(notes, note)
}

// AddScope adds the scope, and says what kind it is. above is the number that it was given, if any.
func (in *Init) AddScope(m scope.Made, above engine.Number) {
	in.Scope = m.Name
	in.IssuerID = m.Issuer.String()
	in.CreatedScope = m.Created
	in.Numbered = m.Issuer.Numbered()
	in.Workers = m.Workers
	in.Home = m.Home
	in.Owns = m.Owns
	in.Converted = m.Converted
	in.Tombstones = m.Tombstones
	in.Quiet = m.Quiet
	state := createdOrExists(m.Created)
	if m.Converted {
		state = "converted"
	}
	if in.DryRun && (m.Created || m.Converted) {
		state = "would be " + state
	}
	switch {
	case in.DryRun && m.Created: // it has no id yet
		in.IssuerID = ""
		in.Add("scope %s: %s", name(m.Name, m.Owns), state)
	case in.Numbered:
		in.Add("scope %s: %s, with its fence under %s", name(m.Name, m.Owns), state, console.Printable(m.Home))
		in.Add("it is numbered: it has no counter, and each owner gives its own --number")
		if above != (engine.Number{}) {
			in.lines[len(in.lines)-1] += ", above " + above.String()
		}
	default:
		in.Add("scope %s: %s, issuer id %s", name(m.Name, m.Owns), state, m.Issuer)
	}
	if m.Workers {
		in.addWorkers(m)
		return
	}
	in.Add("it is exclusive: it has one owner at a time, its deletes are real, and it writes only under its own prefixes")
	if len(m.Owns) > 0 {
		in.Add("it owns %s", prefixes(m.Owns))
	}
	if m.Follows {
		in.Add("it follows a scope that was left, whose tokens stay refused; every job that names %s becomes an owner again, even a forgotten one",
			console.Printable(m.Owns[0]))
	}
	if m.Last != nil && above == (engine.Number{}) {
		in.Add("it takes only numbers above %s, the last one of scope %s; for builds with lower numbers, end it with s3fence leave, and give the next init a lower --number",
			m.Last.Issuer.Label(m.Last.Number), name(m.Last.Scope, m.Owns))
	}
	if m.Tombstones > 0 {
		in.Add("removed %s", Count(m.Tombstones, "tombstone"))
	}
	if m.Lost != "" {
		in.Add("scope %s has no fence here, and may have owned a part of these prefixes", name(m.Lost, nil))
	}
	if !m.Quiet.IsZero() {
		in.Add("%s", nextOwnerWaits(m.Quiet))
	}
}

// prefixes lists the prefixes of a scope.
func prefixes(owns []string) string {
	owns = slices.Clone(owns)
	for i, url := range owns {
		if _, prefix, _ := s3text.ParseURL(url); prefix == "" { // it may be the result of an unset variable
			owns[i] += " (the whole bucket)"
		}
	}
	return console.Printable(strings.Join(owns, ", "))
}

// addWorkers describes a shared scope.
func (in *Init) addWorkers(m scope.Made) {
	in.Issuer = cmp.Or(strings.TrimRight(m.Counters, "/"), in.Issuer)
	in.Add("it is shared: workers write and delete concurrently under %s", cmp.Or(prefixes(m.Owns), "its prefixes"))
	_, ofURL := scope.Bucket(m.Name)
	if !ofURL {
		in.Add("the root of its fence is %s", console.Printable(m.Home))
	}
	if m.Unfenced != "" {
		in.Add("they will also replace and delete the objects that are there already, such as %s", console.Printable(m.Unfenced))
	}
	for _, other := range m.Others {
		in.Others = append(in.Others, other.Scope)
		in.Add("%s", otherScope(other))
	}
	switch {
	case m.Tombstones > 0 && in.DryRun:
		in.Add("would wait for the old writers' requests to expire, and remove %s", Count(m.Tombstones, "tombstone"))
	case m.Tombstones > 0:
		in.Add("removed %s", Count(m.Tombstones, "tombstone"))
	}
	if m.Lost != "" {
		in.Add("scope %s has no fence here, and may have owned a part of these prefixes", name(m.Lost, nil))
	}
	if !m.Quiet.IsZero() {
		in.Add("their events fail until %s, when earlier writes can no longer be in flight", m.Quiet.Format(time.RFC3339))
	}
	if in.DryRun || len(m.Owns) == 0 || (m.Counters == "" && !strings.HasPrefix(in.Issuer, dynamo.Scheme)) {
		return
	}
	args := []string{"--scope", m.Owns[0]}
	if !ofURL {
		args = slices.Concat([]string{"--scope", m.Name, "--root", m.Home}, m.Owns)
	}
	args = append(args, "--issuer", in.Issuer)
	for i, arg := range args {
		args[i] = s3text.ShellWord(arg)
	}
	in.Add("to print the policy for their role, run: s3fence policy --role writer %s", console.Printable(strings.Join(args, " ")))
}

func otherScope(t engine.Trace) string {
	return "scope " + name(t.Scope, nil) + " has no fence here, so the workers will replace its objects, such as " + console.Printable(t.URL)
}

// InitQuestion returns what the user must confirm before init carries out plan, and what to say if there is no terminal.
func InitQuestion(plan scope.Made) (question, otherwise string) {
	var facts []string
	if plan.Converted {
		facts = append(facts, fmt.Sprintf("scope %s is in use, and would be converted to own %s, with its fence under %s, which must be the --root of its writers",
			plan.Name, prefixes(plan.Owns), console.Printable(plan.Home)))
	}
	for _, other := range plan.Others {
		facts = append(facts, otherScope(other))
	}
	if plan.Converted && plan.Workers {
		facts = append(facts, "run, serve and sync can't write in a shared scope: for them, pass --exclusive PREFIX instead of --workers")
	}
	const risk = "can't be undone, and is safe only if all old writers there have ended for good"
	return strings.Join(facts, ".\n") + ".\nThis " + risk + ".\n", strings.Join(facts, "; ") + "; this " + risk + "; if they have, repeat it with --yes"
}

// NoteVersions notes that a bucket keeps every replaced version of s3fence's own objects.
func (in *Init) NoteVersions(bucket string, hasCounters bool) {
	what := "each claim of a scope"
	switch {
	case in.Workers:
		what = "each token, and each change of a key item,"
	case hasCounters:
		what = "each token, and each heartbeat of a lease whose holder may not delete versions,"
	}
	note := fmt.Sprintf("s3://%s keeps versions: %s leaves one; s3fence policy --lifecycle prints rules that remove the old ones", bucket, what)
	if in.Workers && hasCounters {
		note += "; at 15 jobs a second, the counter still gains over a million versions a day, for which AWS throttles the bucket, " +
			"so keep the counter of a busy scope in DynamoDB"
	}
	in.Notes = append(in.Notes, note)
}
