// Package jobs has the commands that guard the writes of other programs: run, serve and python-worker.
package jobs

import (
	"github.com/s3fence/s3fence/cmd/s3fence/internal/cli"
	"github.com/s3fence/s3fence/cmd/s3fence/internal/console"
)

// A Host creates the commands, and has the state of the one that runs.
type Host struct {
	settings *cli.Settings
	out      *cli.Output
	proc     *cli.Process
	stores   *cli.Stores
	scopes   *cli.Scopes
	reporter *cli.Reporter

	flagsOf map[*cli.Command]*hostFlags // of run and serve
	phases  phases
	queues  []*console.Queue // stdout and stderr, whose reader must not block the command
}

// New returns a Host.
func New(set *cli.Settings, out *cli.Output, proc *cli.Process, st *cli.Stores, sc *cli.Scopes, rep *cli.Reporter) *Host {
	return &Host{settings: set, out: out, proc: proc, stores: st, scopes: sc, reporter: rep, flagsOf: make(map[*cli.Command]*hostFlags)}
}

// drive makes the start-up and the exit of c call the methods of [cli.Host].
func (h *Host) drive(c *cli.Command, f *hostFlags) {
	c.Host = h
	c.Attached = &f.attached
	c.File = &f.file
	h.flagsOf[c] = f
}

// limits returns the flags of the command that runs.
func (h *Host) limits() *hostFlags { return h.flagsOf[h.proc.Cmd] }
