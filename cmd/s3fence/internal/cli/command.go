package cli

import (
	"context"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/s3fence/s3fence/cmd/s3fence/internal/traits"
	"github.com/s3fence/s3fence/internal/engine"
)

// A Command is a cobra command, with what the rest of the program needs to know about it.
type Command struct {
	*cobra.Command
	Traits traits.Command
	// ScopeArgument returns the argument that stands for a missing --scope, or "". It may be nil.
	ScopeArgument func(args []string) string
	// CheckFirst refuses a call before anything opens the store, which would create a store for a mistyped
	// --local. It may be nil.
	CheckFirst func(args []string) error
	// BeforeLookup starts the requests that can run concurrently with the lookup of the scope. It may be nil.
	BeforeLookup func(context.Context)
	Host         Host // nil except for run and serve

	// These point to the values of the command's own flags, or to zeros if it lacks the flag.
	dryRun, NoWait *bool
	Attached, File *bool
	timeout        *time.Duration // run and serve handle theirs
	sse, sseKey    *string
	WriteID        *engine.WriteID

	subcommands []*Command
}

// A Host is a command that guards the writes of other programs. The start-up and the exit call these methods.
type Host interface {
	// QueueOutput replaces the output's streams with ones that never block.
	QueueOutput()
	// Begin starts the command's clocks, before any request is sent.
	Begin()
	// ChecksBypass reports whether the command ends with a check for writes that bypassed s3fence.
	ChecksBypass() bool
	// StartError adds what the host knows to an error that keeps it from starting.
	StartError(error) error
	// FenceRead notes that the store has returned the scope's fence.
	FenceRead()
	// FlushOutput waits for the readers of the output, and returns the exit code that replaces code.
	FlushOutput(ctx context.Context, code int) int
}

// Declare returns c in the form in which it can be registered.
func Declare(t traits.Command, c *cobra.Command) *Command {
	return &Command{
		Command: c, Traits: t, dryRun: new(bool), NoWait: new(bool), Attached: new(bool), File: new(bool),
		timeout: new(time.Duration), sse: new(string), sseKey: new(string), WriteID: new(engine.WriteID),
	}
}

// declared returns the command of target, which is c or below it. Cobra's own commands, such as help, have no traits.
func (c *Command) declared(target *cobra.Command) *Command {
	if target.HasParent() {
		for _, sub := range c.declared(target.Parent()).subcommands {
			if sub.Command == target {
				return sub
			}
		}
	} else if target == c.Command {
		return c
	}
	return Declare(traits.Command{}, target)
}

// Add registers subcommands. The help lists them under title, unless that is empty.
func (c *Command) Add(title string, subcommands ...*Command) {
	if title != "" {
		c.AddGroup(&cobra.Group{ID: title, Title: title + ":"})
	}
	for _, sub := range subcommands {
		sub.GroupID = title
		c.AddCommand(sub.Command)
	}
	c.subcommands = append(c.subcommands, subcommands...)
}

// CommandName is for messages and JSON. Nothing else may depend on a command's name.
func CommandName(c *cobra.Command) string { return strings.TrimPrefix(c.CommandPath(), "s3fence ") }

// EverydayAnnotation marks the flags that a long help page lists first.
const EverydayAnnotation = "everyday"

// EverydayFlags makes the help list these flags first, and the command's other flags under their own heading.
func (c *Command) EverydayFlags(names ...string) {
	for _, name := range names {
		if err := c.Flags().SetAnnotation(name, EverydayAnnotation, nil); err != nil {
			panic(err) // the caller has just added the flag
		}
	}
}

// StartEarly calls BeforeLookup, if the command has one.
func (c *Command) StartEarly(ctx context.Context) {
	if c.BeforeLookup != nil {
		c.BeforeLookup(ctx)
	}
}
