// Package report formats scopes, and what was done to them, as text and as JSON. The JSON is a
// contract: see docs/reference/json.md.
package report

import (
	"cmp"
	"fmt"
	"time"

	"github.com/dustin/go-humanize/english"

	"github.com/s3fence/s3fence/cmd/s3fence/internal/console"
	"github.com/s3fence/s3fence/internal/base/scopename"
	"github.com/s3fence/s3fence/internal/engine"
)

// Count writes a number and what it counts.
func Count(n int64, what string) string {
	return fmt.Sprintf("%d %s", n, english.PluralWord(int(n), what, ""))
}

// Number is the field "number" of a token or a record, which only numbered scopes have.
func Number(id engine.IssuerID, number int64) string {
	if !id.Numbered() {
		return ""
	}
	return id.Label(number)
}

// name returns the URL that a scope is named after, if that can be determined, and otherwise its name.
func name(scope string, owns []string) string {
	if url, ok := scopename.URL(scope, cmp.Or(owns...)); ok {
		return console.Printable(url)
	}
	return scope
}

// When returns t for JSON, nil for the zero time.
func When(t time.Time) *time.Time {
	if t.IsZero() {
		return nil
	}
	t = t.UTC()
	return &t
}

// Owner says who claimed a scope with a number.
type Owner struct {
	User  string     `json:"user,omitempty"`
	Host  string     `json:"host,omitempty"`
	Start *time.Time `json:"start,omitempty"`
	Label string     `json:"label,omitempty"`
}

// NewOwner returns nil for nil.
func NewOwner(o *engine.Owner) *Owner {
	if o == nil {
		return nil
	}
	return &Owner{User: o.User, Host: o.Host, Start: When(o.Start), Label: o.Label}
}

// Exclusive describes the fence of a scope.
type Exclusive struct {
	Owns []string `json:"owns,omitempty"`
	// Writers are the owner's processes that hold a permit.
	Writers []string `json:"writers,omitempty"`
	// WaitsFor is set until Quiet, when a previous owner's requests can no longer be applied.
	WaitsFor string     `json:"waits_for,omitempty"`
	Quiet    *time.Time `json:"quiet,omitempty"`
}

// NewExclusive describes a fence as it was read.
func NewExclusive(f *engine.ExclusiveScope) Exclusive {
	j := Exclusive{Owns: f.Owns}
	for _, p := range f.Permits {
		j.Writers = append(j.Writers, fmt.Sprintf("%s until %s", cmp.Or(p.Name, p.Holder), p.Until.UTC().Format(time.RFC3339)))
	}
	if !f.SharedUntil.IsZero() {
		j.Writers = append(j.Writers, "many processes until "+f.SharedUntil.UTC().Format(time.RFC3339))
	}
	if !f.Date.After(f.Quiet) {
		j.WaitsFor = f.WaitsFor
		j.Quiet = When(f.Quiet)
	}
	return j
}

// Rows calls row for each line of text.
func (e Exclusive) Rows(row func(name, value string)) {
	for _, url := range e.Owns {
		row("owns", url)
	}
	for _, w := range e.Writers {
		row("permit", w)
	}
	if e.Quiet != nil {
		row("waits for", e.WaitsFor+" until "+e.Quiet.Format(time.RFC3339))
	}
}

func nextOwnerWaits(until time.Time) string {
	return "its next owner waits until " + until.Format(time.RFC3339) + ", when no earlier request can be applied any more"
}
