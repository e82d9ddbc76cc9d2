package hint

import (
	"context"
	"errors"
	"slices"

	"github.com/s3fence/s3fence/internal/base/sentinel"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/scope"
	"github.com/s3fence/s3fence/internal/store/sdkerr"
	"github.com/s3fence/s3fence/s3store"
)

// ForWorker returns the hints for an error of the Python package's Worker. Its user can change the function's
// environment and run other commands, but has no flags, tokens or leases.
func (cmd Command) ForWorker(err error) (hints []string) {
	cures := cmd.curesOf(err)
	var ofStore []string
	if c := s3store.CauseOf(err); c != nil && len(cures) == 0 {
		cures = c.Cures
		ofStore = c.Advice
	}
	if sdkerr.IsDenial(err) || sdkerr.IsTableDenial(err) {
		policy := scope.Step{Words: sdkerr.DenialWords, Args: []string{"policy", "--role", "writer", "--scope", cmd.ScopeName, cmd.target()}}
		for _, s := range scope.AfterDenial(err, policy) {
			hints = append(hints, cmd.Step(s))
		}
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
	if repairs != nil || errors.Is(err, sentinel.ErrNoCounter) {
		hints = slices.Insert(hints, 0, cmd.Step(scope.Check(cmd.target())))
	}
	if errors.Is(err, context.DeadlineExceeded) {
		hints = append(hints, "if this recurs, raise the function's timeout")
	}
	return slices.Concat(hints, ofStore, creations, repairs)
}

// workerVariables are the environment variables that apply a fix.
var workerVariables = map[engine.CureKind]string{
	engine.CureOwnCounter:   "S3FENCE_ISSUER",
	engine.CureOtherTable:   "S3FENCE_ISSUER=dynamodb://TABLE",
	engine.CureEndpoint:     "AWS_ENDPOINT_URL_DYNAMODB",
	engine.CureBucketRegion: "AWS_REGION",
	engine.CureVirtualHost:  "S3FENCE_ADDRESSING=virtual",
	engine.CureTrust:        "AWS_CA_BUNDLE",
	engine.CureCredentials:  "AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or AWS_PROFILE",
	engine.CureWriteHeaders: "S3FENCE_WRITE_HEADERS, for example to sse=aws:kms",
}

// workerHint returns the text of a fix, or "" if a Worker cannot apply it.
func (cmd Command) workerHint(c engine.Cure) string {
	switch c.Kind {
	case engine.CureOtherIssuer:
		return withFlags(wordsOf(c), "set S3FENCE_ISSUER to dynamodb://TABLE, with the table's name or ARN")
	case NameIssuer:
		return "check that DynamoDB is reachable; outside AWS, set AWS_ENDPOINT_URL_DYNAMODB"
	case Region:
		return "set AWS_REGION"
	case engine.CureRunAgain:
		return "let the event be retried, which is safe even if the write was applied"
	case engine.CureMakeScope:
		return cmd.render(wordsOf(c), cmd.makeShared(c))
	case engine.CureProve:
		return cmd.render(wordsOf(c), cmd.retestCommand(c))
	case ProveHere, engine.CureOtherStore, engine.CureAudit, engine.CureMakeTable,
		engine.CureReconcile, engine.CureReconcileGone, engine.CureReconcileNew, engine.CureReconcileID, engine.CureReconcileDeleted:
		line, _ := cmd.hint(c)
		return line
	}
	if variable := workerVariables[c.Kind]; variable != "" {
		return withFlags(wordsOf(c), "set "+variable)
	}
	if t := templates[c.Kind]; t.command == nil && t.flags == advice && !t.omitted {
		return c.String()
	}
	return ""
}
