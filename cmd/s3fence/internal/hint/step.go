package hint

import (
	"slices"
	"strings"

	"github.com/s3fence/s3fence/internal/scope"
)

// stepLines returns the text of each step. A job's first hint is never a permanent command.
func (cmd Command) stepLines(steps []scope.Step) (lines []string) {
	steps = slices.Clone(steps)
	for i, s := range steps {
		switch {
		case !s.Repeats():
		case cmd.mayChangeScope():
			steps[i] = cmd.byHand(s)
		default:
			steps[i] = scope.Step{Words: s.String()}
		}
	}
	if cmd.isJob() {
		steps = scope.SafeFirst(steps, cmd.nearURL())
	}
	for _, s := range steps {
		lines = append(lines, cmd.Step(s))
	}
	return lines
}

// mayChangeScope reports whether a hint may repeat the command in another scope. It must not repair or end that
// scope, or give a fresh token to a job that already has one.
func (cmd Command) mayChangeScope() bool {
	return cmd.isJob() && !cmd.InRun && (!cmd.Token.Given || cmd.Scope.Flag)
}

// Step returns the text of one recovery step. The step's command gets this command's common flags,
// except those that the step has itself.
func (cmd Command) Step(s scope.Step) string {
	switch {
	case s.Args == nil:
		return s.Words
	case s.Repeats():
		return cmd.render(s.Words, cmd.repeated(s.Args))
	}
	path := max(1, slices.IndexFunc(s.Args, func(arg string) bool { return strings.HasPrefix(arg, "-") || scope.IsURL(arg) }))
	return cmd.Offer(s.Words, strings.Join(s.Args[:path], " "), s.Args[path:]...)
}

// repeated returns the command with the flags of a step that [scope.Step.Repeats] it.
func (cmd Command) repeated(flags []string) []string {
	drop := []string{"take-over"} // the user has not chosen to displace the owner of another scope
	var add []string
	for pair := range slices.Chunk(flags, 2) {
		drop = append(drop, strings.TrimPrefix(pair[0], "--"))
		if pair[1] != "" || cmd.inPython() {
			add = append(add, pair...)
		}
	}
	if slices.Contains(add, "--number") { // a numbered scope has no lease
		drop = append(drop, "wait", "lease")
	}
	return cmd.rerun(drop, add...)
}
