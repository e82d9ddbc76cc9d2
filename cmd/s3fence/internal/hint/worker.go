package hint

import (
	"context"
	"errors"
	"slices"

	"github.com/s3fence/s3fence/internal/base/advice"
	"github.com/s3fence/s3fence/internal/base/scopename"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/scope"
	"github.com/s3fence/s3fence/internal/store/s3text"
	"github.com/s3fence/s3fence/internal/store/sdkerr"
	"github.com/s3fence/s3fence/s3store"
)

// ForWorker returns the hints for an error of the Python package's Worker. Its user can change the function's
// environment and run other commands, but has no flags, tokens or leases.
func (cmd Command) ForWorker(err error) (hints []string) {
	cmd.facts.Clear() // the process handles many invocations
	cures := cmd.curesOf(err)
	if c := s3store.CauseOf(err); c != nil && len(cures) == 0 {
		cures = c.Cures
	}
	if sdkerr.IsDenial(err) || sdkerr.IsTableDenial(err) {
		hints = cmd.afterDenial(err, engine.CurePolicy, cmd.workerPolicy())
	}
	hints = withAdvice(hints, cmd.checkEndpoint(err))
	var creations, repairs []string
	for _, c := range cures {
		hints = withAdvice(hints, cmd.firstAdvice(c))
		switch line := cmd.workerHint(c); {
		case creates(c.Kind):
			creations = withAdvice(creations, line)
		case permanent(c.Kind):
			repairs = withAdvice(repairs, line)
		default:
			hints = withAdvice(hints, line)
		}
	}
	if repairs != nil || errors.Is(err, engine.ErrNoCounter) {
		hints = slices.Insert(hints, 0, cmd.Hint(engine.Cure{Kind: listScopes, URL: cmd.target()}))
	}
	if errors.Is(err, context.DeadlineExceeded) {
		hints = append(hints, Words(raiseTimeout))
	}
	return slices.Concat(hints, creations, repairs)
}

// workerPolicy returns the arguments of policy for the Worker's role.
func (cmd Command) workerPolicy() []string {
	if _, ofURL := scopename.Bucket(cmd.ScopeName); !ofURL {
		return []string{"--role", "writer", "--scope", cmd.ScopeName, cmd.target()}
	}
	args := cmd.urlPolicy(s3text.Folder(cmd.target()), "writer")
	if !slices.Contains(args, "--issuer") && !cmd.IssuerGiven { // the role can't read the pointer either
		args = append(args, "--issuer", "dynamodb://s3fence")
	}
	return args
}

// workerHint returns the text of a fix, or "" if a Worker cannot apply it.
func (cmd Command) workerHint(c engine.Cure) string {
	switch c.Kind {
	case engine.CureMakeScope:
		return cmd.render(wordsOf(c), cmd.makeShared(c))
	case engine.CureProve:
		return cmd.render(wordsOf(c), cmd.retestCommand(c))
	case ProveHere, engine.CureOtherStore, engine.CureAudit, engine.CureMakeTable, engine.CureRebuildFence, scope.CureRebuildURL,
		engine.CureReconcile, engine.CureReconcileGone, engine.CureReconcileNew, engine.CureReconcileID, engine.CureReconcileDeleted:
		return cmd.Hint(c)
	}
	switch w := advice.Of(c.Kind); {
	case w.Python != "":
		return engine.Fill(w.Python, c)
	case w.Variable != "":
		return withFlags(wordsOf(c), "set "+w.Variable)
	case isAdvice(c.Kind):
		return c.String()
	}
	return ""
}
