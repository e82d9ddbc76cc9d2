package main

import (
	"context"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/s3fence/s3fence/cmd/s3fence/internal/traits"
	"github.com/s3fence/s3fence/internal/engine"
)

// A command is a cobra command, with what the rest of the program needs to know about it.
type command struct {
	*cobra.Command
	traits traits.Command
	// scopeArgument returns the argument that stands for a missing --scope, or "". It may be nil.
	scopeArgument func(args []string) string
	// checkFirst refuses a call before anything opens the store, which would create a store for a mistyped
	// --local. It may be nil.
	checkFirst func(args []string) error
	// beforeLookup starts the requests that can run concurrently with the lookup of the scope. It may be nil.
	beforeLookup func(context.Context)
	host         commandHost // nil except for run and serve

	// These point to the values of the command's own flags, or to zeros if it lacks the flag.
	dryRun, noWait *bool
	attached, file *bool
	timeout        *time.Duration // run and serve handle theirs
	sse, sseKey    *string
	writeID        *engine.WriteID

	subcommands []*command
}

// A commandHost is a command that guards the writes of other programs. The start-up and the exit call these methods.
type commandHost interface {
	// QueueOutput replaces the output's streams with ones that never block.
	QueueOutput()
	// Begin starts the command's clocks, before any request is sent.
	Begin()
	// StartError adds what the host knows to an error that keeps it from starting.
	StartError(error) error
	// FenceRead notes that the store has returned the scope's fence.
	FenceRead()
	// FlushOutput waits for the readers of the output, and returns the exit code that replaces code.
	FlushOutput(ctx context.Context, code int) int
}

// declare returns c in the form in which it can be registered.
func declare(t traits.Command, c *cobra.Command) *command {
	return &command{
		Command: c, traits: t, dryRun: new(bool), noWait: new(bool), attached: new(bool), file: new(bool),
		timeout: new(time.Duration), sse: new(string), sseKey: new(string), writeID: new(engine.WriteID),
	}
}

// declared returns the command of target, which is c or below it. Cobra's own commands, such as help, have no traits.
func (c *command) declared(target *cobra.Command) *command {
	if target.HasParent() {
		for _, sub := range c.declared(target.Parent()).subcommands {
			if sub.Command == target {
				return sub
			}
		}
	} else if target == c.Command {
		return c
	}
	return declare(traits.Command{}, target)
}

// add registers subcommands. The help lists them under title, unless that is empty.
func (c *command) add(title string, subcommands ...*command) {
	if title != "" {
		c.AddGroup(&cobra.Group{ID: title, Title: title + ":"})
	}
	for _, sub := range subcommands {
		sub.GroupID = title
		c.AddCommand(sub.Command)
	}
	c.subcommands = append(c.subcommands, subcommands...)
}

// commandName is for messages and JSON. Nothing else may depend on a command's name.
func commandName(c *cobra.Command) string { return strings.TrimPrefix(c.CommandPath(), "s3fence ") }

// everydayAnnotation marks the flags that a long help page lists first.
const everydayAnnotation = "everyday"

// everydayFlags makes the help list these flags first, and the command's other flags under their own heading.
func (c *command) everydayFlags(names ...string) {
	for _, name := range names {
		if err := c.Flags().SetAnnotation(name, everydayAnnotation, nil); err != nil {
			panic(err) // the caller has just added the flag
		}
	}
}

// startEarly calls beforeLookup, if the command has one.
func (c *command) startEarly(ctx context.Context) {
	if c.beforeLookup != nil {
		c.beforeLookup(ctx)
	}
}
