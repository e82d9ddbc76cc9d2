package main

import (
	"fmt"
	"strings"
	"time"

	"github.com/s3fence/s3fence/admin"
	"github.com/s3fence/s3fence/guard"
)

// scopeStatusJSON is status's line for one scope.
type scopeStatusJSON struct {
	Op    string `json:"op"` // status-scope
	Scope string `json:"scope"`
	// Kind is shared or exclusive, and absent if neither counter nor fence can be read.
	Kind     string       `json:"kind,omitempty"`
	Numbered bool         `json:"numbered,omitempty"`
	Left     bool         `json:"left,omitempty"`
	Counter  *counterJSON `json:"counter,omitempty"`
	Fence    string       `json:"fence,omitempty"`
	Claim    *claimedJSON `json:"claim,omitempty"`
	exclusiveFenceJSON
	Lease    *heldJSON     `json:"lease,omitempty"`
	Owners   []claimedJSON `json:"owners,omitempty"`
	Problems []problemJSON `json:"problems,omitempty"`
}

// claimedJSON is a number that has claimed a scope, with its owner if that is known.
type claimedJSON struct {
	Token  int64      `json:"token"`
	Number string     `json:"number,omitempty"`
	Issuer string     `json:"issuer"`
	Owner  *ownerJSON `json:"owner,omitempty"`
}

// heldJSON is a scope's last lease.
type heldJSON struct {
	Held  bool      `json:"held"`
	Owner string    `json:"owner"`
	Token int64     `json:"token"`
	Since time.Time `json:"since"`
	Beat  time.Time `json:"last_heartbeat"`
	TTL   int64     `json:"ttl_ms"`
}

type problemJSON struct {
	Reason string `json:"reason"`
	Error  string `json:"error"`
}

func newProblemJSON(err error) problemJSON {
	f := newFailure(err)
	return problemJSON{f.Reason, f.Error}
}

func newScopeStatusJSON(st admin.ScopeStatus) scopeStatusJSON {
	f := st.Fence
	j := scopeStatusJSON{Op: "status-scope", Scope: st.Scope, Numbered: f.Issuer.Numbered(), Left: guard.IsLeft(f.Claim)}
	if st.Counter != nil {
		j.Counter = newCounterJSON(*st.Counter)
	}
	if f.Issuer != (guard.IssuerID{}) {
		j.Fence = f.URL
	}
	switch {
	case f.Exclusive != nil:
		j.Kind, j.exclusiveFenceJSON = "exclusive", newExclusiveFenceJSON(f.Exclusive)
	case j.Counter != nil && j.Counter.Home != "":
		j.Kind = "exclusive"
	case j.Counter != nil || j.Fence != "":
		j.Kind = "shared"
	}
	if f.Waiting != nil && f.Exclusive == nil {
		j.WaitsFor, j.Quiet = "its writers", when(f.Waiting.Until)
	}
	if c := f.Claim; c != nil && !j.Left && c.Label() != "0" { // as the fence of a new numbered scope holds
		j.Claim = &claimedJSON{Token: c.Number, Number: numberJSON(c.Issuer, c.Number), Issuer: c.Issuer.String()}
	}
	if r := st.Lease; !r.Version.IsZero() {
		j.Lease = &heldJSON{!r.Released, r.Owner, r.Token.Number(), r.Since.UTC(), r.Beat.UTC(), r.TTL.Milliseconds()}
	}
	for _, o := range st.Owners {
		j.Owners = append(j.Owners, claimedJSON{o.Number, numberJSON(o.Issuer, o.Number), o.Issuer.String(), newOwnerJSON(&o)})
	}
	for _, err := range st.Problems {
		j.Problems = append(j.Problems, newProblemJSON(err))
	}
	return j
}

// lastOwners is how many owners the text shows for each of several scopes.
const lastOwners = 3

func scopeStatusText(st admin.ScopeStatus, allOwners bool) string {
	j := newScopeStatusJSON(st)
	var b strings.Builder
	row := func(name, value string) { fmt.Fprintf(&b, "\n  %-9s  %s", name, printable(value)) }
	b.WriteString(st.Scope + ": " + j.kindText())
	if c := j.Counter; c != nil {
		row("counter", fmt.Sprintf("%d (issuer %s)", c.Token, c.Issuer))
	}
	switch {
	case j.Claim != nil:
		row("claim", st.Fence.Claim.Label())
	case st.Fence.URL != "" && !j.Left && len(j.Problems) == 0:
		row("claim", "none")
	}
	if j.Fence != "" {
		row("fence", j.Fence)
	}
	j.rows(row)
	switch r := st.Lease; {
	case !r.Free():
		row("lease", fmt.Sprintf("held by %s; last heartbeat %s, ttl %v", r, r.Beat.UTC().Format(time.RFC3339), r.TTL))
	case j.Lease != nil:
		row("lease", "free")
	}
	for i, o := range st.Owners {
		switch {
		case i >= lastOwners && !allOwners:
		case guard.IsLeft(&guard.Record{Number: o.Number}):
			row("left by", o.String())
		default:
			row("owner", o.Issuer.Label(o.Number)+": "+o.String())
		}
	}
	for _, p := range j.Problems {
		row("problem", p.Error)
	}
	return b.String()
}

func (j scopeStatusJSON) kindText() string {
	text := j.Kind
	if text == "" {
		text = "of unknown kind"
	}
	if j.Numbered {
		text += ", numbered"
	}
	if j.Left {
		text += ", left"
	}
	return text
}
