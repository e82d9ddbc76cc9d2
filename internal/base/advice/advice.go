// Package advice has the one table that words every suggested fix, for Go programs, the command, a gateway's clients
// and Python. The code that finds a problem only records the fix's [Kind] and its facts, in an engine.Cure.
package advice

import (
	"maps"
	"regexp"
	"slices"
	"strings"
)

// A Kind is the code of a fix. A kind such as "adopt/all" is another wording of the fix before its slash.
type Kind string

// A Wording is one fix, for each audience. Braces mark a fact, as in {scope}. A part in brackets is left out unless
// its fact is known.
type Wording struct {
	// Text is the fix for a Go program, and names no command or flag. It is empty if only the command can find the
	// problem.
	Text string
	// Lead begins a hint of the command or of its gateway with a purpose or a condition. By default it is Text, after
	// "to" if a command or Flags follow.
	Lead string
	// Flags ends that hint if no exact command is known. It names settings, or is a command with placeholders.
	Flags string
	// Variable is the environment variable that takes the place of Flags for a Python Worker.
	Variable string
	// Python is the whole hint for a Python Worker.
	Python string
}

// Of returns the wording of a kind, which is zero if the table lacks it.
func Of(kind Kind) Wording { return table[kind] }

// Kinds returns the kinds in the table, sorted.
func Kinds() []Kind { return slices.Sorted(maps.Keys(table)) }

// Main returns the kind of which k is a wording.
func (k Kind) Main() Kind {
	main, _, _ := strings.Cut(string(k), "/")
	return Kind(main)
}

var (
	optional = regexp.MustCompile(`\[[^]]*]`)
	fact     = regexp.MustCompile(`{\w+}`)
)

// Fill puts the facts into a text of the table. Their keys include the braces.
func Fill(text string, facts map[string]string) string {
	text = optional.ReplaceAllStringFunc(text, func(part string) string {
		if facts[fact.FindString(part)] == "" {
			return ""
		}
		return part[1 : len(part)-1]
	})
	return fact.ReplaceAllStringFunc(text, func(name string) string { return facts[name] })
}
