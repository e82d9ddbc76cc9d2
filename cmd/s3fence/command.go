package main

import (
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
	// object returns the one object that the call writes, if the arguments name a valid one. It may be nil.
	object func(args []string) (at location, ok bool)

	// These point to the values of the command's own flags, or to zeros if it lacks the flag.
	dryRun, noWait *bool
	timeout        *time.Duration // that of run and serve is in host
	sse, sseKey    *string
	writeID        *engine.WriteID
	host           *hostFlags
}

// declare returns c in the form in which it can be registered.
func (a *app) declare(t traits.Command, c *cobra.Command) *command {
	a.commands[c] = &command{
		Command: c, traits: t, dryRun: new(bool), noWait: new(bool), sse: new(string), sseKey: new(string),
		writeID: new(engine.WriteID), timeout: new(time.Duration), host: new(hostFlags),
	}
	return a.commands[c]
}

// choose makes c the command that runs. Cobra's own commands, such as help, have no traits.
func (a *app) choose(c *cobra.Command) {
	if a.cmd = a.commands[c]; a.cmd == nil {
		a.cmd = a.declare(traits.Command{}, c)
	}
}

// traitsOf returns the traits that c has declared. Cobra's own commands have none.
func (a *app) traitsOf(c *cobra.Command) traits.Command {
	if declared := a.commands[c]; declared != nil {
		return declared.traits
	}
	return traits.Command{}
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
}

// commandName is for messages and JSON. Nothing else may depend on a command's name.
func commandName(c *cobra.Command) string { return strings.TrimPrefix(c.CommandPath(), "s3fence ") }
