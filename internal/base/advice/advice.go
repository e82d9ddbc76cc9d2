// Package advice words the fixes that have a kind, for Go programs, the command, a gateway's clients and Python. A
// fix has a kind only if code branches on it, if it builds a command, or if several places share it. Any other fix is a
// sentence at the place that finds the problem.
package advice

import (
	"maps"
	"regexp"
	"slices"
)

// A Kind is the code of a fix.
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
}

// Of returns the wording of a kind, which is zero if the table lacks it.
func Of(kind Kind) Wording { return table[kind] }

// Kinds returns the kinds in the table, sorted.
func Kinds() []Kind { return slices.Sorted(maps.Keys(table)) }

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
