package main

import "github.com/s3fence/s3fence/cmd/s3fence/internal/console"

// A jobHost has the commands that guard the writes of other programs.
type jobHost struct {
	*settings
	*streams
	*oneCall
	*stores
	*scopes
	*reporter

	flagsOf map[*command]*hostFlags // of run and serve
	phases  phases
	queues  []*console.Queue // stdout and stderr, whose reader must not block the command
}

// newJobHost returns a jobHost.
func newJobHost(set *settings, out *streams, proc *oneCall, st *stores, sc *scopes, rep *reporter) *jobHost {
	return &jobHost{settings: set, streams: out, oneCall: proc, stores: st, scopes: sc, reporter: rep, flagsOf: make(map[*command]*hostFlags)}
}

// drive makes the start-up and the exit of c call the methods of [commandHost].
func (a *jobHost) drive(c *command, f *hostFlags) {
	c.host = a
	c.attached = &f.attached
	c.file = &f.file
	a.flagsOf[c] = f
}

// limits returns the flags of the command that runs.
func (a *jobHost) limits() *hostFlags { return a.flagsOf[a.cmd] }
