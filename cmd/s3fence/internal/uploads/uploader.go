// Package uploads has the commands that write or delete objects: put, sync, cp, mv, rm, adopt and publish.
package uploads

import "github.com/s3fence/s3fence/cmd/s3fence/internal/cli"

// An Uploader creates the commands, and has what they use.
type Uploader struct {
	settings *cli.Settings
	out      *cli.Output
	proc     *cli.Process
	stores   *cli.Stores
	scopes   *cli.Scopes
	reporter *cli.Reporter

	early earlyReads
}

// New returns an Uploader.
func New(set *cli.Settings, out *cli.Output, proc *cli.Process, st *cli.Stores, sc *cli.Scopes, rep *cli.Reporter) *Uploader {
	return &Uploader{settings: set, out: out, proc: proc, stores: st, scopes: sc, reporter: rep}
}
