package main

import (
	"fmt"
	"strings"
	"text/tabwriter"
	"time"
	"unicode/utf8"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/s3store/probe"
)

// checkJSON is one line of doctor's JSON.
type checkJSON struct {
	Op       string `json:"op"` // doctor-check
	Property string `json:"property"`
	Why      string `json:"why"`
	Wanted   string `json:"wanted"`
	Got      string `json:"got"`
	Verdict  string `json:"verdict"`
	Limit    string `json:"limit,omitempty"`
	Millis   int64  `json:"ms"`
}

// doctorJSON is the last line of doctor's JSON.
type doctorJSON struct {
	Op  string `json:"op"`
	URL string `json:"url"`
	failure
	Verdict           string                    `json:"verdict,omitempty"` // pass, fail
	Failed            []string                  `json:"failed,omitempty"`
	Limits            []string                  `json:"limits,omitempty"`
	UniqueETags       bool                      `json:"unique_etags"`
	Completes         bool                      `json:"completes_after_change,omitempty"`
	ConditionalDelete bool                      `json:"conditional_delete,omitempty"`
	ETagKinds         map[string]guard.ETagKind `json:"etag_kinds,omitempty"`
	timeLimitedJSON
	Endpoint string `json:"endpoint,omitempty"`
	Quick    bool   `json:"quick,omitempty"`
	Probe    int    `json:"probe"`
	Saved    string `json:"saved,omitempty"`
	// Previous is the newest profile with the opposite verdict, kept beside what was saved.
	Previous *previousJSON `json:"previous,omitempty"`
	Millis   int64         `json:"ms"`
}

// previousJSON is the verdict that a saved verdict replaces.
type previousJSON struct {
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
			fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%s\n", verdictWord(c.Verdict), c.Property, c.Why, c.Wanted, printable(oneLine(c.Got)))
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
		row(verdictWord(c.Verdict), c.Property, printable(oneLine(c.Got))) // it may hold the store's own words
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
			line, used = strings.Repeat(" ", indent), false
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
func (j doctorJSON) summary(checks []probe.Check) string {
	verdict := j.Verdict
	switch {
	case verdict == "":
		verdict = "no verdict"
	case len(j.Failed) > 0:
		verdict += ": " + strings.Join(j.Failed, ", ")
	}
	if len(j.Limits) > 0 && j.Verdict != "" {
		verdict += "; limits: " + strings.Join(j.Limits, ", ")
	}
	s := wrap("", fmt.Sprintf("%s: %s (%.1f s)", j.URL, verdict, float64(j.Millis)/1000), 2)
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
	if j.Verdict == string(probe.Pass) {
		s += "\n" + wrap("", j.replacing(), 2) + strings.TrimRight(wrap("", j.exclusive(), 2), "\n")
	}
	return s
}

// savedText returns the last lines of text.
func (j doctorJSON) savedText() string {
	if j.Saved == "" {
		return ""
	}
	s := "\n\nsaved as " + j.Saved
	if p := j.Previous; p != nil {
		s += fmt.Sprintf("; this verdict applies from now on, and the previous one is kept there: %s, proven %s", p.Verdict, p.Proven.Format(time.RFC3339))
	}
	return s
}

// text returns the result as init prints it.
func (j doctorJSON) text() string {
	s := j.URL + ": " + j.Verdict
	if len(j.Limits) > 0 {
		s += "; limits: " + strings.Join(j.Limits, ", ")
	}
	s += fmt.Sprintf(" (%.1f s)", float64(j.Millis)/1000)
	if j.Verdict == string(probe.Pass) {
		s += "\n" + j.replacing()
	}
	return s + strings.Replace(j.savedText(), "\n\n", "\n", 1)
}
