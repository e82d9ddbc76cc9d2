package faultproxy

import (
	"errors"
	"fmt"
	"net/url"
	"strconv"
	"strings"
	"unicode"
)

// Forever is the value of [Rule].Times that applies the rule indefinitely.
const Forever = -1

// A Rule says which requests get a fault. Empty fields match everything. Its text is a line
// with the method (or *), conditions and the fault:
//
//	PUT key=a/b nth=2 drop-answer
//	POST query=uploadId times=all status=503
//	POST op=UpdateItem drop-answer
//	* prefix="with space/" delay=50ms
//
// A value in double quotes is parsed as a Go string.
type Rule struct {
	Method string
	Key    string // exact, without the bucket and percent-decoded
	Prefix string // a key prefix
	// Query is a parameter that is present (uploadId), has a value (partNumber=2), or is absent
	// (!uploadId).
	Query string
	Op    string // a DynamoDB operation, such as UpdateItem
	Nth   int    // the first matching request to get the fault, counted from 1; default 1
	Times int    // how many in a row get the fault; default 1, or Forever
	Fault Fault
}

// Rules are evaluated in order. Their text has one line per rule.
type Rules []Rule

// ParseRules reads rules, one per line. Empty lines and those that begin with # are skipped.
func ParseRules(text string) (Rules, error) {
	var rules Rules
	n := 0
	for line := range strings.Lines(text) {
		n++
		line = strings.TrimSpace(line)
		if line == "" || line[0] == '#' {
			continue
		}
		rule, err := ParseRule(line)
		if err != nil {
			return nil, fmt.Errorf("line %d: %w", n, err)
		}
		rules = append(rules, rule)
	}
	return rules, nil
}

// String returns the rules' text, which ParseRules reads back.
func (rules Rules) String() string {
	var b strings.Builder
	for _, r := range rules {
		b.WriteString(r.String() + "\n")
	}
	return b.String()
}

// ParseRule parses the output of [Rule.String]. It also accepts explicit default numbers.
func ParseRule(text string) (Rule, error) {
	fail := func(err error) (Rule, error) { return Rule{}, fmt.Errorf("rule %q: %w", text, err) }
	words, err := split(text)
	if err != nil {
		return fail(err)
	}
	if len(words) < 2 {
		return fail(errors.New("it needs a method (or *) and a fault"))
	}
	var r Rule
	if words[0] != "*" {
		r.Method = words[0]
	}
	last := len(words) - 1
	if r.Fault, err = ParseFault(words[last]); err != nil {
		return fail(err)
	}
	given := map[string]bool{}
	for _, word := range words[1:last] {
		name, value, ok := strings.Cut(word, "=")
		if !ok || value == "" || given[name] {
			return fail(fmt.Errorf("%q: a condition is name=value, each name once, and the fault comes last", word))
		}
		given[name] = true
		switch name {
		case "key":
			r.Key = value
		case "prefix":
			r.Prefix = value
		case "query":
			r.Query = value
		case "op":
			r.Op = value
		case "nth":
			if r.Nth, err = strconv.Atoi(value); err == nil && r.Nth < 1 {
				err = errors.New("nth counts from 1")
			}
		case "times":
			if value == "all" {
				r.Times = Forever
			} else if r.Times, err = strconv.Atoi(value); err == nil && r.Times < 1 {
				err = errors.New("times must be 1 or more, or all")
			}
		default:
			err = fmt.Errorf("unknown condition %q", name)
		}
		if err != nil {
			return fail(err)
		}
	}
	if err := r.Check(); err != nil {
		return fail(err)
	}
	return r.normal(), nil
}

// String returns the rule's text, omitting defaults.
func (r Rule) String() string {
	r = r.normal()
	words := []string{r.Method}
	if r.Method == "" {
		words[0] = "*"
	}
	for _, c := range []struct{ name, value string }{{"key", r.Key}, {"prefix", r.Prefix}, {"query", r.Query}, {"op", r.Op}} {
		if c.value != "" {
			words = append(words, c.name+"="+quote(c.value))
		}
	}
	if r.Nth != 0 {
		words = append(words, "nth="+strconv.Itoa(r.Nth))
	}
	switch r.Times {
	case 0:
	case Forever:
		words = append(words, "times=all")
	default:
		words = append(words, "times="+strconv.Itoa(r.Times))
	}
	return strings.Join(append(words, r.Fault.String()), " ")
}

// normal returns r with zero for each default.
func (r Rule) normal() Rule {
	if r.Nth == 1 {
		r.Nth = 0
	}
	if r.Times == 1 {
		r.Times = 0
	}
	return r
}

// Check returns an error for an invalid rule.
func (r Rule) Check() error {
	if r.Method == "*" || strings.ContainsFunc(r.Method, func(c rune) bool { return c < 'A' || c > 'Z' }) {
		return errors.New("the method must be in capital letters")
	}
	if r.Key != "" && r.Prefix != "" {
		return errors.New("key and prefix can't be combined")
	}
	if r.Nth < 0 || r.Times < Forever {
		return errors.New("a negative count")
	}
	return r.Fault.check()
}

// split splits text at spaces outside double quotes, and removes the quotes.
func split(text string) ([]string, error) {
	var words []string
	for {
		text = strings.TrimLeft(text, " \t")
		if text == "" {
			return words, nil
		}
		var word string
		end := strings.IndexAny(text, " \t\"")
		switch {
		case end < 0:
			word = text
			text = ""
		case text[end] == '"' && end > 0 && text[end-1] == '=':
			quoted, err := strconv.QuotedPrefix(text[end:])
			if err != nil {
				return nil, errors.New("unterminated quote")
			}
			value, err := strconv.Unquote(quoted)
			if err != nil {
				return nil, err
			}
			word = text[:end] + value
			text = text[end+len(quoted):]
			if text != "" && text[0] != ' ' && text[0] != '\t' {
				return nil, errors.New("no space after a quote")
			}
		case text[end] == '"':
			return nil, errors.New("a quote in the middle of a word")
		default:
			word = text[:end]
			text = text[end:]
		}
		words = append(words, word)
	}
}

// quote quotes a value that split would not return unchanged.
func quote(s string) string {
	odd := func(c rune) bool {
		return c == '"' || c == unicode.ReplacementChar || !unicode.IsPrint(c) || unicode.IsSpace(c)
	}
	if strings.ContainsFunc(s, odd) {
		return strconv.Quote(s)
	}
	return s
}

// matches checks everything except the counts.
func (r Rule) matches(q *Request) bool {
	return (r.Method == "" || r.Method == q.Method) &&
		(r.Key == "" || r.Key == q.Key) &&
		strings.HasPrefix(q.Key, r.Prefix) &&
		(r.Op == "" || r.Op == q.Op) &&
		queryMatches(r.Query, q.Query)
}

func queryMatches(want, rawQuery string) bool {
	if want == "" {
		return true
	}
	want, absent := strings.CutPrefix(want, "!")
	wantName, wantValue, hasValue := strings.Cut(want, "=")
	for name, value := range parameters(rawQuery) {
		if name == wantName && (!hasValue || value == wantValue) {
			return !absent
		}
	}
	return absent
}

// parameters yields the decoded parameters of a raw query, in order. Text that can't be decoded
// is used as is.
func parameters(rawQuery string) func(yield func(name, value string) bool) {
	decode := func(s string) string {
		if d, err := url.QueryUnescape(s); err == nil {
			return d
		}
		return s
	}
	return func(yield func(name, value string) bool) {
		for p := range strings.SplitSeq(rawQuery, "&") {
			if p == "" {
				continue
			}
			name, value, _ := strings.Cut(p, "=")
			if !yield(decode(name), decode(value)) {
				return
			}
		}
	}
}
