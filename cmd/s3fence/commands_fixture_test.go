package main

import (
	"io"
	"strings"

	"github.com/spf13/cobra"
)

// newRoot returns the command tree that a run uses.
func newRoot() *cobra.Command {
	a := newApp(nil, io.Discard, io.Discard, nil)
	return newRootCommand(a)
}

// allCommands returns c and its subcommands, without hidden ones, cobra's help and the help topics.
func allCommands(c *cobra.Command) []*cobra.Command {
	all := []*cobra.Command{c}
	for _, sub := range c.Commands() {
		if sub.Name() != "help" && !sub.Hidden && !sub.IsAdditionalHelpTopicCommand() {
			all = append(all, allCommands(sub)...)
		}
	}
	return all
}

// roffText returns the plain text of a page. It collapses whitespace and removes macros,
// escapes and fonts.
func roffText(page string) string {
	var lines []string
	for line := range strings.Lines(page) {
		if line = strings.TrimPrefix(line, ".SS "); !strings.HasPrefix(line, ".") {
			lines = append(lines, line)
		}
	}
	plain := strings.NewReplacer(`\fB`, "", `\fI`, "", `\fR`, "", `\fP`, "", `\fC`, "", `\-`, "-", `\&`, "", `\(aq`, "'", `\[aq]`, "'", `\(rs`, `\`, `\e`, `\`, `\\`, `\`).Replace(strings.Join(lines, " "))
	return strings.Join(strings.Fields(plain), " ")
}

// A writeFunc is an io.Writer.
type writeFunc func([]byte) (int, error)

func (f writeFunc) Write(p []byte) (int, error) { return f(p) }
