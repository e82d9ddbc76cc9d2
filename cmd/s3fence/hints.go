package main

import (
	"fmt"
	"strings"

	"github.com/s3fence/s3fence/cmd/s3fence/internal/console"
	"github.com/s3fence/s3fence/cmd/s3fence/internal/hint"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/store/sdkerr"
)

// A reporter prints the command's errors with their hints, and tells the surrounding runs of them.
type reporter struct {
	*settings
	*streams
	*oneCall
	*stores
	*scopes
}

// newReporter returns a reporter whose hints use what sc finds.
func newReporter(sc *scopes) *reporter {
	return &reporter{sc.settings, sc.streams, sc.oneCall, sc.stores, sc}
}

// invocation describes the command to package hint. file is the source of one write of many.
func (a *reporter) invocation(file string) hint.Command {
	bucket, _, _ := a.site().RootOf("") // a malformed root has its own error
	token, scope := a.choice.Spelling()
	h := hint.Command{
		Cobra: a.cmd.Command, Traits: a.cmd.traits, TraitsOf: a.traitsOf, Args: a.args, File: file, URLs: a.urls,
		Token: forHint(token), Scope: forHint(scope), Root: forHint(a.given.root.forResolve()), RootBucket: bucket,
		ScopeName: a.choice.Scope, OwnsFile: *a.cmd.file, IssuerGiven: a.given.issuer.value != "",
		Claimed: a.claimed, InRun: a.choice.Sequence != "", OnlyS3: a.env.onlyS3,
		OtherStore: a.given.endpoint.value+a.env.storeEndpoint+a.env.s3Endpoint != "",
		Found:      a.scope, Resolved: a.resolved, Lookups: &a.lookups, Clients: a.clients,
	}
	if a.choice.HasToken() {
		h.GivenToken, _ = engine.ParseToken(token.Value)
	}
	return h
}

// hint prints what can be done about an error, and returns the hints.
func (a *reporter) hint(err error) []string {
	defer a.hintEndedRun(err)
	var l hint.List
	l.AddError(a.invocation(""), err)
	return a.printHints(&l, false)
}

// suggest prints a hint although nothing failed.
func (a *reporter) suggest(kind engine.CureKind) {
	var l hint.List
	l.Add(a.invocation(""), []engine.Cure{{Kind: kind}})
	a.printHints(&l, false)
}

func (a *reporter) printHints(l *hint.List, sent bool) (hints []string) {
	for _, line := range l.Lines(a.invocation(""), sent) {
		line = a.withURLs(console.Printable(console.OneLine(line)))
		fmt.Fprintf(a.stderr, "s3fence: %s\n", line)
		hints = append(hints, strings.TrimPrefix(line, hint.Prefix))
	}
	return hints
}

// sayEnd prints a command's result for one object, and returns err. In text mode it prints
// no error: main reports it at the very end.
func (a *reporter) sayEnd(v any, text string, err error) error {
	if err != nil && !a.json {
		return err
	}
	switch serr := a.say(v, text); {
	case serr == nil:
		return err
	case err == nil:
		return fmt.Errorf("%s\nthis was done, but could not be printed: %w", text, serr)
	default:
		a.report(serr)
		return err
	}
}

// report prints an error and its hints to standard error, and returns the hints.
func (a *reporter) report(err error) (hints []string) {
	if err == nil {
		return nil
	}
	a.reportLine(err)
	return a.hint(err)
}

func (a *reporter) reportLine(err error) {
	if onlyClosed(err) {
		return
	}
	prefix := "s3fence: "
	if refused(err) {
		prefix += "refused: "
	}
	err = a.invocation("").Explain(err)
	fmt.Fprintf(a.stderr, "%s%s\n", prefix, console.Printable(console.OneLine(console.ErrorText(sdkerr.Brief(err)))))
}
