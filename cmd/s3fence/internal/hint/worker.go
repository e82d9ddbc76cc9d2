package hint

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/s3fence/s3fence/internal/base/advice"
	"github.com/s3fence/s3fence/internal/base/scopename"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/scope"
	"github.com/s3fence/s3fence/internal/store/s3text"
	"github.com/s3fence/s3fence/internal/store/sdkerr"
)

// ForWorker returns the hints for an error of the Python package's Worker. Its user can change the function's
// environment and run other commands, but has no flags, tokens or leases.
func (cmd Command) ForWorker(err error) (hints []string) {
	cmd.facts.Clear() // the process handles many invocations
	cures := cmd.cures(err)
	if sdkerr.IsDenial(err) {
		cures = denialCures(err)
	}
	for _, c := range cures {
		if line := cmd.workerHint(c); line != "" {
			hints = append(hints, line)
		}
	}
	if hints == nil && errors.Is(err, context.DeadlineExceeded) {
		return []string{"if this recurs, raise the function's timeout, or that of the job"}
	}
	return hints
}

// workerPolicy returns the arguments of policy for the Worker's role.
func (cmd Command) workerPolicy() []string {
	if _, ofURL := scopename.Bucket(cmd.ScopeName); !ofURL {
		top := scopename.Top(s3text.Folder(cmd.target()))
		prefixes := []string{top + "PREFIX/"} // the bucket's URL would let the role delete anywhere
		if f := cmd.stateOf(cmd.Site, cmd.ScopeName, top).Exclusive; f != nil {
			prefixes = prefixFlags(f, top)
		}
		return append([]string{"--role", "writer", "--scope", cmd.ScopeName}, prefixes...)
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
	case engine.CurePolicy:
		return cmd.render(withKey(c, wordsOf(c), cmd.other("policy", cmd.workerPolicy()...)))
	case engine.CureMakeScope:
		return cmd.render(wordsOf(c), cmd.makeShared(c))
	case engine.CureProve:
		return cmd.render(wordsOf(c), cmd.retestCommand(c))
	case engine.CureRunAgain:
		return "retry the job, which is safe even if the write was applied"
	case proveHere, engine.CureOtherStore, engine.CureAudit, engine.CureMakeTable, engine.CureRebuildFence, scope.CureRebuildOther,
		engine.CureReconcile, engine.CureReconcileGone:
		return cmd.Hint(c)
	}
	switch variable := advice.Of(c.Kind).Variable; {
	case variable != "":
		return withFlags(wordsOf(c), "set "+variable)
	case isAdvice(c.Kind):
		return cmp.Or(c.Python, wordsOf(c))
	}
	return ""
}
