package gateway

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"strings"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/gateway/internal/calls"
	"github.com/s3fence/s3fence/internal/store/tombstone"
)

// A precondition is a program's own If-Match and If-None-Match on a write. It applies in addition
// to the Guard's.
type precondition struct{ match, none string }

func (req *request) precondition() precondition {
	get := func(name string) string {
		return strings.ReplaceAll(strings.TrimSpace(strings.Join(req.Header.Values(name), ",")), quotedAny, "*")
	}
	return precondition{get("If-Match"), get("If-None-Match")}
}

// direct reports whether the Guard supports the precondition as it is.
func (p precondition) direct() bool {
	return (p.none == "" && !strings.ContainsAny(p.match, "*,")) || p == precondition{none: "*"}
}

// resolve returns a precondition that the Guard supports. If it does not support p, resolve
// evaluates p against the current object and, if p holds, returns the condition that the object
// is unchanged.
func (p precondition) resolve(ctx context.Context, gd *engine.Guard, key string) (precondition, error) {
	if p.direct() {
		return p, nil
	}
	info, err := gd.Stat(ctx, key)
	if err == nil && tombstone.IsText(info.Metadata[engine.RecordKey]) {
		err = guard.ErrNotFound
	}
	switch {
	case calls.Gone(err) && p.match == "":
		return precondition{none: "*"}, nil
	case err != nil:
		return p, err
	case p.match != "" && !anyETag(p.match, info.ETag):
		return p, unmet("If-Match")
	case anyETag(p.none, info.ETag):
		return p, unmet("If-None-Match")
	}
	return precondition{match: info.ETag}, nil
}

// unmetMessage is S3's message for a failed condition. s3fs recognises by it that an open file was replaced.
const unmetMessage = "At least one of the pre-conditions you specified did not hold"

// unmet returns the error for a program's condition that the gateway has evaluated itself. header is spelled as
// S3 spells it in the element Condition.
func unmet(header string) error {
	return &refusal{status: http.StatusPreconditionFailed, code: "PreconditionFailed", message: unmetMessage, condition: header}
}

// unmetCondition returns the header of the program's own condition if a request has failed only because of that, and
// otherwise "".
func unmetCondition(err error) string {
	switch own, isOwn := errors.AsType[*refusal](err); {
	case calls.InDoubt(err), errors.Is(err, errStopped), lateness(err) != "":
		return ""
	case isOwn:
		return own.condition
	case errors.Is(err, guard.ErrExists):
		return "If-None-Match"
	case errors.Is(err, engine.ErrOtherETag):
		return "If-Match"
	}
	return ""
}

// unlessLate returns the error of a write to key. If the program's own condition has failed, but the program is no longer
// the owner, it returns that refusal instead. The program would otherwise conclude that its work has been done, and go on.
func (g *Gateway) unlessLate(req *request, key string, failure error) error {
	if unmetCondition(failure) == "" {
		return failure
	}
	ctx, end, err := g.begin(req.Context())
	if err != nil {
		return err
	}
	defer end()
	if s, covered := g.covering(req.bucket, key); covered {
		err = req.backend.Guard.ConfirmOwner(ctx, s.Session.Token(), key)
	}
	return cmp.Or(g.withStopError(ctx, err), failure)
}
