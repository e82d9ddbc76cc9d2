package report

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/s3fence/s3fence/cmd/s3fence/internal/console"
	"github.com/s3fence/s3fence/internal/base/scopename"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/issuer"
	"github.com/s3fence/s3fence/internal/owner"
	"github.com/s3fence/s3fence/internal/scope"
)

// Scope is status's line for one scope.
type Scope struct {
	Op    string `json:"op"` // status-scope
	Scope string `json:"scope"`
	// Kind is exclusive, shared or unconverted, and absent if neither counter nor fence can be read.
	Kind     string   `json:"kind,omitempty"`
	Numbered bool     `json:"numbered,omitempty"`
	Left     bool     `json:"left,omitempty"`
	Counter  *counter `json:"counter,omitempty"`
	// IssuerURL is where the counter is.
	IssuerURL string `json:"issuer_url,omitempty"`
	Fence     string `json:"fence,omitempty"`
	Claim     *claim `json:"claim,omitempty"`
	// Floor is the lowest number that may write in a shared scope.
	Floor int64 `json:"floor,omitempty"`
	Exclusive
	Runs
	Lease    *lease    `json:"lease,omitempty"`
	Owners   []claim   `json:"owners,omitempty"`
	Problems []Problem `json:"problems,omitempty"`
	Foreign  bool      `json:"foreign,omitempty"`

	// Wait is nil unless a new owner must wait.
	Wait *owner.Wait `json:"-"`
	// Outlook is nil unless the owner has crashed, or a crash would make the next owner wait.
	Outlook *owner.Outlook `json:"-"`

	status scope.ScopeStatus
}

// claim is a number that has claimed a scope, with its owner if that is known.
type claim struct {
	Token  int64  `json:"token"`
	Number string `json:"number,omitempty"`
	Issuer string `json:"issuer"`
	Owner  *Owner `json:"owner,omitempty"`
	// The other fields are set for an owner that was a run.
	Result engine.RunOutcome `json:"result,omitempty"`
	Exit   int               `json:"exit,omitempty"`
	End    *time.Time        `json:"end,omitempty"`
}

// lease is a scope's last lease.
type lease struct {
	Held    bool      `json:"held"`
	Expired bool      `json:"expired,omitempty"`
	Owner   string    `json:"owner"`
	Token   int64     `json:"token"`
	Since   time.Time `json:"since"`
	Beat    time.Time `json:"last_heartbeat"`
	TTL     int64     `json:"ttl_ms"`
}

// A Problem is what stops writers, or could not be read.
type Problem struct {
	Reason string `json:"reason"`
	Error  string `json:"error"`
	// URL is a value for --scope that selects the problem's scope. A problem of no particular scope has the selected URL, if any.
	URL string `json:"url,omitempty"`
}

// NewScope describes a scope. explain describes each of its problems.
func NewScope(st scope.ScopeStatus, explain func(error) Problem) Scope {
	f := st.Fence
	j := Scope{status: st, Foreign: st.Foreign, Op: "status-scope", Scope: st.Scope, Numbered: f.Issuer.Numbered(), Left: engine.IsLeft(f.Claim)}
	j.Runs = newRuns(st)
	workers := st.ForWorkers()
	if len(st.Problems) == 0 && j.hasOwners() { // a problem does need action
		j.Wait = owner.WaitOf(f, st.Lease)
		j.Outlook = owner.OutlookOf(f, st.Lease)
	}
	if st.Counter != nil {
		j.Counter = newCounter(*st.Counter)
	}
	if f.Issuer != (engine.IssuerID{}) {
		j.Fence = f.URL
	}
	if f.Exclusive != nil {
		j.Exclusive = NewExclusive(f.Exclusive)
	}
	switch {
	case workers:
		j.Kind = "shared"
	case f.Exclusive != nil, j.Counter != nil && j.Counter.Home != "":
		j.Kind = "exclusive"
	case st.Unconverted():
		j.Kind = "unconverted"
	}
	if f.Waiting != nil && f.Exclusive == nil {
		j.WaitsFor = "its writers"
		j.Quiet = When(f.Waiting.Until)
	}
	switch c := f.Claim; {
	case c == nil, j.Left:
	case workers:
		j.Floor = c.Number
	case c.Label() != "0": // the fence of a new numbered scope holds 0
		j.Claim = &claim{Token: c.Number, Number: Number(c.Issuer, c.Number), Issuer: c.Issuer.String()}
	}
	if r := st.Lease; !r.Version.IsZero() {
		j.Lease = &lease{!r.Released, scope.Expired(r), r.Owner, r.Token.Number(), r.Since.UTC(), r.Beat.UTC(), r.TTL.Milliseconds()}
	}
	for _, o := range st.Owners {
		r := runOf(st, o)
		j.Owners = append(j.Owners, claim{o.Number, Number(o.Issuer, o.Number), o.Issuer.String(), NewOwner(&o), r.Outcome, r.Exit, When(r.End)})
	}
	for _, err := range st.Problems {
		j.Problems = append(j.Problems, explain(err))
	}
	return j
}

// hasOwners reports false for a scope that can have no next owner.
func (s Scope) hasOwners() bool { return !s.status.ForWorkers() && (!s.status.Unconverted() || s.Left) }

// lastOwners is how many owners the text shows for each of several scopes.
const lastOwners = 3

// Text returns the scope's lines. Unless inFull is set, it leaves out older owners, and the key of a
// URL's fence if nothing is wrong.
func (s Scope) Text(inFull bool) string {
	st := s.status
	var b strings.Builder
	row := func(name, value string) { fmt.Fprintf(&b, "\n  %-9s  %s", name, console.Printable(value)) }
	b.WriteString(name(st.Scope, s.Owns) + ": " + s.kindText())
	if c := s.Counter; c != nil {
		row("counter", fmt.Sprintf("%d (issuer %s) in %s", c.Token, c.Issuer, s.IssuerURL))
	}
	switch {
	case s.Floor > 0:
		row("floor", fmt.Sprint(s.Floor))
	case s.Claim != nil:
		row("claim", st.Fence.Claim.Label())
	case st.Fence.URL != "" && !s.Left && len(s.Problems) == 0 && !s.Foreign:
		row("claim", "none")
	}
	_, ofURL := scopename.Bucket(st.Scope)
	if s.Fence != "" && (inFull || !ofURL || len(s.Problems) > 0) {
		row("fence", s.Fence)
	}
	if s.Wait != nil {
		s.Quiet = nil // the sentence takes the place of that row
	}
	s.Rows(row)
	switch r := st.Lease; {
	case !r.Free():
		row("lease", Holder(r)+"; "+Heartbeat(r))
	case s.Lease != nil:
		row("lease", "free")
	}
	for i, o := range st.Owners {
		switch {
		case i >= lastOwners && !inFull:
		case engine.IsLeft(&engine.Record{Number: o.Number}):
			row("left by", o.String())
		default:
			row("owner", o.Issuer.Label(o.Number)+": "+OwnerRow(o)+ending(runOf(st, o)))
		}
	}
	s.rows(row)
	if s.Wait != nil {
		row("wait", s.Wait.String())
	}
	if s.Outlook != nil {
		row("next", s.Outlook.String())
	}
	for _, p := range s.Problems {
		row("problem", p.Error)
	}
	return b.String()
}

// OwnerRow describes o in a row that is already called "owner". A numbered scope records no user and no host.
func OwnerRow(o engine.Owner) string {
	return strings.TrimPrefix(o.String(), engine.Owner{}.String()+" ")
}

// Holder says in what state a lease is, and who has or had it.
func Holder(r issuer.LeaseRecord) string {
	switch {
	case r.Released:
		return "free; it was held by " + r.String()
	case scope.Expired(r):
		return "expired; it was held by " + r.String()
	}
	return "held by " + r.String()
}

// Lease is [Holder] as a sentence about the lease's scope.
func Lease(r issuer.LeaseRecord) string {
	subject := "scope "
	if scope.Expired(r) {
		subject = "the lease of scope "
	}
	return subject + r.Token.Scope() + " is " + console.Printable(Holder(r))
}

// Heartbeat describes a lease's last heartbeat. If that seems overdue, it adds its age, which compares two clocks.
func Heartbeat(r issuer.LeaseRecord) string {
	text := "last heartbeat " + r.Beat.UTC().Format(time.RFC3339)
	if scope.Overdue(r) {
		text += fmt.Sprintf(" (%v ago)", time.Since(r.Beat).Round(time.Second))
	}
	return fmt.Sprintf("%s, ttl %v", text, r.TTL)
}

func (s Scope) kindText() string {
	text := cmp.Or(s.Kind, "of unknown kind")
	if s.Numbered {
		text += ", numbered"
	}
	if s.Left {
		text += ", left"
	}
	if s.Foreign {
		text += ", elsewhere and not readable by this role"
	}
	return text
}
