// Package ops has the commands that operate scopes and test stores: init, status, token, claim, lease, leave, audit,
// policy, doctor, prove and demo.
package ops

import "github.com/s3fence/s3fence/cmd/s3fence/internal/cli"

// An Operator creates the commands, and has what they use.
type Operator struct {
	settings *cli.Settings
	out      *cli.Output
	stores   *cli.Stores
	scopes   *cli.Scopes
	reporter *cli.Reporter
}

// New returns an Operator.
func New(set *cli.Settings, out *cli.Output, st *cli.Stores, sc *cli.Scopes, rep *cli.Reporter) *Operator {
	return &Operator{set, out, st, sc, rep}
}
