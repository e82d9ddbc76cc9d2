package main

import (
	"fmt"
	"strings"
	"time"

	"github.com/s3fence/s3fence/cmd/s3fence/internal/console"
	"github.com/s3fence/s3fence/cmd/s3fence/internal/hint"
	"github.com/s3fence/s3fence/internal/engine"
)

// invocation describes the command to package hint. file is the source of one write of many.
func (a *app) invocation(file string) hint.Command {
	bucket, _, _ := a.site().RootOf("") // a malformed root has its own error
	token, scope := a.choice.Spelling()
	h := hint.Command{
		Cobra: a.cmd.Command, Traits: a.cmd.traits, TraitsOf: a.traitsOf, Args: a.args, File: file, URLs: a.urls,
		Token: forHint(token), Scope: forHint(scope), Root: forHint(a.given.root.forResolve()), RootBucket: bucket,
		ScopeName: a.choice.Scope, OwnsFile: a.cmd.host.file, IssuerGiven: a.given.issuer.value != "",
		Claimed: a.claimed, InRun: a.choice.Sequence != "", OnlyS3: a.env.onlyS3,
		OtherStore: a.given.endpoint.value+a.env.storeEndpoint+a.env.s3Endpoint != "",
		Found:      a.scope, Resolved: a.resolved, Lookups: &a.lookups, Clients: a.clients,
	}
	if a.choice.HasToken() {
		h.GivenToken, _ = engine.ParseToken(token.Value)
	}
	return h
}

// operands returns the command's arguments, without its flags and without the arguments of its job.
func (a *app) operands() []string {
	return hint.Command{Cobra: a.cmd.Command, Traits: a.cmd.traits, Args: a.args}.Operands()
}

// hint prints what can be done about an error, and returns the hints.
func (a *app) hint(err error) []string {
	defer a.hintEndedRun(err)
	var l hint.List
	l.AddError(a.invocation(""), err)
	return a.printHints(&l, false)
}

// suggest prints a hint although nothing failed.
func (a *app) suggest(kind engine.CureKind) {
	var l hint.List
	l.Add(a.invocation(""), []engine.Cure{{Kind: kind}})
	a.printHints(&l, false)
}

func (a *app) printHints(l *hint.List, sent bool) (hints []string) {
	for _, line := range l.Lines(a.invocation(""), sent) {
		line = a.withURLs(console.Printable(console.OneLine(line)))
		fmt.Fprintf(a.stderr, "s3fence: %s\n", line)
		hints = append(hints, strings.TrimPrefix(line, hint.Prefix))
	}
	return hints
}

func (s *streams) printHint(line string) {
	fmt.Fprintf(s.stderr, "s3fence: %s%s\n", hint.Prefix, console.Printable(console.OneLine(line)))
}

// peekTimeout limits the time spent reading a counter or a fence for a hint.
const peekTimeout = 5 * time.Second
