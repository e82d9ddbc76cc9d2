package storeprofile

import (
	"fmt"
	"slices"
	"strings"
	"text/tabwriter"
	"time"
	"unicode/utf8"

	"github.com/s3fence/s3fence/internal/base/storefault"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/storetest/probe"
)

// A Result is what is known about a store after the store test, in the form that doctor prints.
type Result struct {
	URL               string                     `json:"-"`
	Verdict           string                     `json:"verdict,omitempty"` // pass, fail
	Failed            []string                   `json:"failed,omitempty"`
	Limits            []string                   `json:"limits,omitempty"`
	UniqueETags       bool                       `json:"unique_etags"`
	Completes         bool                       `json:"completes_after_change,omitempty"`
	ConditionalDelete bool                       `json:"conditional_delete,omitempty"`
	ETagKinds         map[string]engine.ETagKind `json:"etag_kinds,omitempty"`
	TimeLimits
	Endpoint string `json:"endpoint,omitempty"`
	Quick    bool   `json:"quick,omitempty"`
	Probe    int    `json:"probe"`
	Saved    string `json:"saved,omitempty"`
	// Previous is the newest profile with the opposite verdict, kept beside what was saved.
	Previous *Previous `json:"previous,omitempty"`
	Millis   int64     `json:"ms"`
	// Reused reports whether the test was skipped because a saved profile was sufficient. Earlier is that
	// profile's date. If it has none, Assumed is set: the store was never tested.
	Reused  bool      `json:"-"`
	Earlier time.Time `json:"-"`
	Assumed bool      `json:"-"`

	overAssumed bool // the saved profile has replaced an assumed one
	keptOthers  bool // another issuer's profile was left in place
	checks      []probe.Check
}

// seen lists failed properties, with what the store test observed for the first three.
func (r *Result) seen(properties []string) string {
	var saw []string
	for _, c := range r.checks {
		switch {
		case !slices.Contains(properties, c.Property), len(saw) == 3:
		case len(properties) == 1:
			saw = append(saw, c.Got)
		default:
			saw = append(saw, "in "+c.Property+", "+c.Got)
		}
	}
	if len(saw) == 0 {
		return strings.Join(properties, ", ")
	}
	return strings.Join(properties, ", ") + " (" + strings.Join(saw, "; ") + ")"
}

// faults returns the known faults that explain the properties that failed. Unlike a saved profile, the checks show
// whether the store's ETags are weak.
func (r *Result) faults() []string {
	for _, c := range r.checks {
		if c.Property == "etag-as-given" && strings.Contains(c.Got, "W/") {
			return []string{storefault.ChangesETags}
		}
	}
	return storefault.ForFailed(r.Failed)
}

// take copies the findings of p.
func (r *Result) take(p engine.Profile) {
	r.Failed = p.Failed
	r.Limits = p.Limits
	r.UniqueETags = p.UniqueETags
	r.ETagKinds = p.ETagKinds
	r.Completes = p.CompletesAfterChange
	r.ConditionalDelete = p.ConditionalDelete
	r.TimeLimits = timeLimitsOf(p)
}

// TimeLimits is what the store test found about time-limited requests. Both fields are absent if some of the
// tests did not run. TimeLimitedProven is set if they were kept from an earlier run.
type TimeLimits struct {
	TimeLimited       bool      `json:"time_limited,omitempty"`
	TimeLimitedFailed []string  `json:"time_limited_failed,omitempty"`
	TimeLimitedProven time.Time `json:"time_limited_proven,omitzero"`
	// The same for the creates and deletes, which every scope needs.
	LimitedWrites       bool     `json:"limited_writes,omitempty"`
	LimitedWritesFailed []string `json:"limited_writes_failed,omitempty"`
}

func timeLimitsOf(p engine.Profile) TimeLimits {
	return TimeLimits{p.TimeLimited, p.TimeLimitedFailed, p.TimeLimitedProven, p.LimitedWrites, p.LimitedWritesFailed}
}

// Previous is the verdict that a saved verdict replaces.
type Previous struct {
	Verdict string    `json:"verdict"`
	Failed  []string  `json:"failed,omitempty"`
	Quick   bool      `json:"quick,omitempty"`
	Proven  time.Time `json:"proven"`
}

// columns is the width of human-readable output.
const columns = 100

// table formats the checks as text.
func table(checks []probe.Check, wide bool) string {
	var b strings.Builder
	if wide {
		w := tabwriter.NewWriter(&b, 0, 0, 2, ' ', 0)
		fmt.Fprintln(w, "VERDICT\tPROPERTY\tWHY IT MATTERS\tWANTED\tGOT")
		for _, c := range checks {
			fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%s\n", verdictWord(c.Verdict), c.Property, c.Why, c.Wanted, c.Got)
		}
		_ = w.Flush() // a strings.Builder never fails
		return strings.TrimRight(b.String(), "\n")
	}
	width := len("PROPERTY")
	for _, c := range checks {
		width = max(width, len(c.Property))
	}
	row := func(verdict, property, got string) {
		head := fmt.Sprintf("%-7s  %-*s  ", verdict, width, property)
		b.WriteString(wrap(head, got, len(head)))
	}
	row("VERDICT", "PROPERTY", "GOT")
	for _, c := range checks {
		row(verdictWord(c.Verdict), c.Property, c.Got)
		switch c.Verdict {
		case probe.Fail, probe.Limit, probe.Warn:
			b.WriteString(wrap("         wanted: ", c.Wanted, 17))
			b.WriteString(wrap("         why:    ", c.Why, 17))
		}
	}
	return strings.TrimRight(b.String(), "\n")
}

// verdictWord makes failures stand out.
func verdictWord(v probe.Verdict) string {
	if v == probe.Fail {
		return "FAIL"
	}
	return string(v)
}

// wrap appends text to head and wraps it at columns, without breaking words. Lines after
// the first are indented by indent.
func wrap(head, text string, indent int) string {
	var b strings.Builder
	line := head
	used := false // there is a word on line
	for _, word := range strings.Fields(text) {
		if used && utf8.RuneCountInString(line)+1+utf8.RuneCountInString(word) > columns {
			b.WriteString(line + "\n")
			line = strings.Repeat(" ", indent)
			used = false
		}
		if used {
			line += " "
		}
		line += word
		used = true
	}
	return b.String() + strings.TrimRight(line, " ") + "\n"
}

// summary returns the first lines of text: the overall verdict, and the number of
// properties with each verdict.
func (r *Result) summary(checks []probe.Check) string {
	verdict := r.Verdict
	switch {
	case verdict == "":
		verdict = "no verdict"
	case len(r.Failed) > 0:
		verdict += ": " + strings.Join(r.Failed, ", ")
	}
	if len(r.Limits) > 0 && r.Verdict != "" {
		verdict += "; limits: " + strings.Join(r.Limits, ", ")
	}
	s := wrap("", fmt.Sprintf("%s: %s (%.1f s)", r.URL, verdict, float64(r.Millis)/1000), 2)
	counts := map[probe.Verdict]int{}
	for _, c := range checks {
		counts[c.Verdict]++
	}
	s += fmt.Sprintf("%d properties:", len(checks))
	sep := " "
	for _, v := range []probe.Verdict{probe.Fail, probe.Limit, probe.Warn, probe.Pass, probe.Info, probe.Skipped} {
		if counts[v] > 0 {
			s += fmt.Sprintf("%s%d %s", sep, counts[v], v)
			sep = ", "
		}
	}
	if r.Verdict == string(probe.Pass) {
		s += "\n" + strings.TrimRight(wrap("", r.scopes(), 2), "\n")
	}
	return s
}

// savedText returns the last lines of text.
func (r *Result) savedText() string {
	if r.Saved == "" {
		return ""
	}
	s := "\n\nsaved as " + r.Saved
	if r.overAssumed {
		s += "; it replaces an assumed profile, and keeps none of its assumptions"
	}
	if p := r.Previous; p != nil {
		s += fmt.Sprintf("; this verdict applies from now on, and the previous one is kept there: %s, proven %s", p.Verdict, p.Proven.Format(time.RFC3339))
	}
	return s
}

// Report returns the result as doctor prints it: the verdict, then each check.
func (r *Result) Report(checks []probe.Check, wide bool) string {
	return r.summary(checks) + "\n\n" + table(checks, wide) + r.savedText()
}

// Text returns the result as init prints it, in one line.
func (r *Result) Text() string {
	switch {
	case r.Assumed:
		return r.URL + ": not tested; its profile only assumes that it is safe, which is meant for tests"
	case r.Reused:
		return r.URL + ": already proven, " + r.Earlier.Format(time.RFC3339)
	}
	s := r.URL + ": " + r.Verdict
	if len(r.Limits) > 0 {
		s += "; limits: " + strings.Join(r.Limits, ", ")
	}
	s += fmt.Sprintf(" (%.1f s)", float64(r.Millis)/1000)
	if len(r.LimitedWritesFailed) > 0 {
		s += "; it fails " + strings.Join(r.LimitedWritesFailed, ", ") + ", so it can have no scope"
	}
	if r.overAssumed {
		s += "; it replaces an assumed profile"
	}
	if r.keptOthers {
		s += "; already proven by another issuer, whose profile is kept"
	}
	return s
}

// scopes says whether a bucket that passes can hold scopes.
func (r *Result) scopes() string {
	earlier := ""
	if t := r.TimeLimitedProven; !t.IsZero() {
		earlier = " (tested " + t.Format(time.RFC3339) + ")"
	}
	switch {
	case r.LimitedWrites:
		return "scopes are possible, because the store rejects expired creates and deletes" + earlier
	case len(r.LimitedWritesFailed) > 0:
		text := "scopes are not possible, because the store fails " + strings.Join(r.LimitedWritesFailed, ", ") + earlier
		for _, fault := range storefault.ForFailed(r.LimitedWritesFailed) {
			text += ": " + fault
		}
		return text
	}
	return "scopes need a run without --quick, with permission to delete"
}
