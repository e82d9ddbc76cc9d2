package dirsync

import (
	"errors"
	"fmt"
	"regexp"
	resyntax "regexp/syntax"
	"slices"
	"strings"
	"sync"

	"github.com/gobwas/glob"
	"github.com/gobwas/glob/syntax"
)

// A choice is a compiled pattern, or one alternative of a pattern that is entirely in braces.
//
// Package glob only parses it. That package's matcher misses some matches of patterns with several groups of braces.
type choice struct {
	text    string
	literal string // every name that matches contains it
	regexp  func() *regexp.Regexp
}

func (c choice) match(name string) bool {
	return strings.Contains(name, c.literal) && c.regexp().MatchString(name)
}

// isBare reports whether a pattern has no slash, except at its end.
func isBare(pattern string) bool { return !strings.Contains(strings.TrimSuffix(pattern, "/"), "/") }

// compile returns the choices of a pattern. If folders is set, they also match everything in a directory that they match.
func compile(pattern string, include, folders bool) (choices []choice, err error) {
	if _, err := glob.Compile(pattern); err != nil {
		return nil, err
	}
	texts, braced := splitBraces(pattern)
	for _, text := range texts {
		body, anchored := strings.CutPrefix(text, "/")
		// Only an exclusion, which protects files, may match more than it does in aws-cli.
		t := translation{wide: !include, topOnly: anchored && isBare(body)}
		if braced {
			body = "{" + body + "}"
		}
		expr, literal := t.translate(body)
		if strings.HasSuffix(body, "/") { // as in rsync; no file name ends in a slash
			expr += ".*"
		}
		if anchored { // a key may have a second slash after the prefix
			expr = "/?" + expr
		}
		if folders {
			expr += "(?:/.*)?"
		}
		expr = "(?s)^" + expr + "$"
		if _, err := resyntax.Parse(expr, resyntax.Perl); err != nil {
			return nil, errTooComplex
		}
		// Most lines of a long list never get past their literal.
		choices = append(choices, choice{text, literal, sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(expr) })})
	}
	return choices, nil
}

var errTooComplex = errors.New("it is too complex: split it into several")

// splitBraces returns the alternatives of a valid pattern that is entirely in braces, or else the pattern itself.
func splitBraces(pattern string) (texts []string, braced bool) {
	lexer := syntax.NewLexer(pattern)
	if lexer.Next().Type != syntax.TermsOpen {
		return []string{pattern}, false
	}
	start := lexer.Offset()
	for depth := 1; depth > 0; {
		kind := lexer.Next().Type
		switch kind {
		case syntax.TermsOpen:
			depth++
		case syntax.TermsClose:
			depth--
		}
		if depth == 0 || (depth == 1 && kind == syntax.TermSeparator) {
			texts = append(texts, pattern[start:lexer.Offset()-1])
			start = lexer.Offset()
		}
	}
	if start < len(pattern) {
		return []string{pattern}, false
	}
	return texts, true
}

// A translation turns a valid pattern into a regular expression.
type translation struct {
	// wide lets a **/ at the start of a path segment also match no directory, and an alternative that ends the
	// pattern with a slash also match everything below it.
	wide bool
	// topOnly keeps * and ? from matching a slash.
	topOnly bool
}

// translate returns the expression, and the longest text outside braces.
func (t translation) translate(pattern string) (_, literal string) {
	character := "."
	if t.topOnly {
		character = "[^/]"
	}
	tokens := tokensOf(pattern)
	final := finalTokens(tokens)
	var expr strings.Builder
	var groups []bool // whether each open group begins a segment
	startsSegment := true
	for i := 0; i < len(tokens); i++ {
		wasAtStart := startsSegment
		startsSegment = false
		switch token := tokens[i]; token.Type {
		case syntax.TermsOpen:
			groups = append(groups, wasAtStart)
			startsSegment = wasAtStart
			expr.WriteString("(?:")
		case syntax.TermSeparator:
			startsSegment = groups[len(groups)-1]
			expr.WriteString("|")
		case syntax.TermsClose:
			groups = groups[:len(groups)-1]
			expr.WriteString(")")
		case syntax.RangeOpen:
			n := slices.IndexFunc(tokens[i:], func(t syntax.Token) bool { return t.Type == syntax.RangeClose })
			expr.WriteString(class(tokens[i+1 : i+n]))
			i += n
		case syntax.Single:
			expr.WriteString(character)
		case syntax.Any:
			expr.WriteString(character + "*")
		case syntax.Super:
			next := &tokens[i+1]
			if !t.wide || !wasAtStart || !strings.HasPrefix(next.Data, "/") {
				expr.WriteString(".*")
				continue
			}
			next.Data = next.Data[1:]
			expr.WriteString("(?:.*/)?")
		case syntax.Text:
			expr.WriteString(regexp.QuoteMeta(token.Data))
			isFolder := strings.HasSuffix(token.Data, "/")
			startsSegment = isFolder || token.Data == "" // a **/ has taken its slash
			if t.wide && isFolder && final[i] {
				expr.WriteString(".*")
			}
			if len(groups) == 0 && len(token.Data) > len(literal) {
				literal = token.Data
			}
		}
	}
	return expr.String(), literal
}

// tokensOf returns the tokens of a valid pattern. The last is EOF.
func tokensOf(pattern string) (tokens []syntax.Token) {
	lexer := syntax.NewLexer(pattern)
	for {
		token := lexer.Next()
		tokens = append(tokens, token)
		if token.Type == syntax.EOF {
			return tokens
		}
	}
}

// finalTokens reports for each token whether it ends the pattern, in its alternative.
func finalTokens(tokens []syntax.Token) []bool {
	final := make([]bool, len(tokens))
	var groups []bool // whether each open group ends the pattern
	atEnd := true
	for i, token := range slices.Backward(tokens) {
		final[i] = atEnd
		switch token.Type {
		case syntax.EOF:
		case syntax.TermsClose:
			groups = append(groups, atEnd)
		case syntax.TermSeparator:
			atEnd = groups[len(groups)-1]
		case syntax.TermsOpen:
			groups = groups[:len(groups)-1]
			atEnd = false
		default:
			atEnd = false
		}
	}
	return final
}

// class translates the tokens between brackets.
func class(tokens []syntax.Token) string {
	var expr strings.Builder
	for _, token := range tokens {
		switch token.Type {
		case syntax.Not:
			expr.WriteString("^")
		case syntax.RangeBetween:
			expr.WriteString("-")
		default:
			for _, c := range token.Data {
				fmt.Fprintf(&expr, `\x{%x}`, c)
			}
		}
	}
	return "[" + expr.String() + "]"
}
