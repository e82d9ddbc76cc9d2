package hint

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/scope"
	"github.com/s3fence/s3fence/internal/store/s3text"
)

// mayChangeScope reports whether a hint may repeat the command in another scope. It must not repair or end that
// scope, or give a fresh token to a job that already has one.
func (cmd Command) mayChangeScope() bool {
	return cmd.isJob() && !cmd.InRun && (!cmd.Token.Given || cmd.Scope.Flag)
}

// inScope repeats the command in the scope that c selects.
func (cmd Command) inScope(c engine.Cure) []string {
	if !cmd.mayChangeScope() {
		return nil
	}
	drop := []string{"take-over"} // the user has not chosen to displace the owner of another scope
	if cmd.writer() == noToken {
		drop = append(drop, aboutToken...)
	}
	var add []string
	for pair := range slices.Chunk(cmd.scopeFlags(c), 2) {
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

// scopeFlags returns the flags that select the scope of c, each with its value. An empty value removes the flag.
func (cmd Command) scopeFlags(c engine.Cure) (flags []string) {
	for _, pair := range [][]string{{"--scope", c.Scope}, {"--root", c.Root}} {
		if pair[1] != "" {
			flags = append(flags, pair...)
		}
	}
	switch {
	case needsBuild(c.Kind), c.Kind == newPipeline:
		return append(flags, "--number", "N")
	case c.Kind == lastBuild:
		return append(flags, "--number", nextAttempt(c))
	case c.Kind == scope.CureDropNumber, c.Kind == meantScope && cmd.changed("number"):
		return append(flags, "--number", "")
	}
	return flags
}

// needsBuild reports whether a fix asks the user for the number of a build in an existing scope.
func needsBuild(kind engine.CureKind) bool {
	return kind == scope.CureAsBuild || kind == scope.CureAsPipeline
}

// byHand finds the build number for an upload or a delete that has none, if c asks for one. It is the last
// build's next attempt, because the next build's number would get that build refused.
func (cmd Command) byHand(c engine.Cure) engine.Cure {
	if !needsBuild(c.Kind) || cmd.changed("number") || cmd.writtenFolder() == "" {
		return c
	}
	f := cmd.scopeAt(s3text.Folder(cmp.Or(cmd.WrittenFile(), cmd.writtenFolder())))
	if f == nil || !f.Issuer.Numbered() {
		return c
	}
	last := c
	last.Kind = lastBuild
	last.URL = scope.ShownName(f)
	last.Issuer = f.Issuer
	last.Fence = engine.Fence{Number: f.Number}
	if nextAttempt(last) == "" {
		return c
	}
	return last
}

// nextAttempt returns the attempt after the build in c, or "" if the scope has had no build.
func nextAttempt(c engine.Cure) string {
	last, err := guard.ParseNumber(c.Issuer.Label(c.Fence.Number), time.Time{})
	if err != nil {
		return ""
	}
	return engine.Number{Run: last.Run, Attempt: max(last.Attempt, 1) + 1}.String()
}

// oneRun returns the run in which the commands of one build can share the next attempt of the number in c.
func (cmd Command) oneRun(c engine.Cure) []string {
	if cmd.writtenFolder() == "" || cmd.InRun {
		return nil
	}
	args := []string{"--scope", c.Scope, "--number", nextAttempt(c)}
	if !scope.IsURL(c.Scope) && !cmd.Root.Given { // run has no URL in whose bucket to look for the fence
		args = append(args, "--root", "s3://"+cmd.bucket())
	}
	return append(cmd.other("run", args...), job.texts...)
}
