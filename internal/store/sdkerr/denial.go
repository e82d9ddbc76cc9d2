package sdkerr

import (
	"cmp"
	"errors"
	"path"
	"regexp"
	"strings"

	"github.com/aws/smithy-go"

	"github.com/s3fence/s3fence/internal/engine"
)

// IsExplicitDeny reports whether the server says that a policy denies the request explicitly. No policy that we
// print can allow such a request.
func IsExplicitDeny(err error) bool { return strings.Contains(message(err), "with an explicit deny") }

// ExplicitDenyFix is the fix for a request that a policy denies explicitly.
const ExplicitDenyFix = "change that policy: an explicit deny overrides every allow"

var (
	keyDenial = regexp.MustCompile(`perform: kms:|KMS key access denied|arn:aws[a-z-]*:kms:`)
	keyARN    = regexp.MustCompile(`arn:aws[a-z-]*:kms:[a-z0-9-]+:[0-9]{12}:key/[\w-]+`)
)

// DenialCure returns the fix for a denial. It names at most one KMS key, but the bucket and the table may each have
// their own.
func DenialCure(err error) engine.Cure {
	switch said := message(err); {
	case IsExplicitDeny(err):
		return engine.Fix(ExplicitDenyFix)
	case keyDenial.MatchString(said):
		return engine.Cure{Kind: engine.CurePolicy, KMSKey: cmp.Or(keyARN.FindString(said), "KEY_ARN")}
	}
	return engine.Cure{Kind: engine.CurePolicy}
}

// message returns the message in a server's response, or "".
func message(err error) string {
	if api, ok := errors.AsType[smithy.APIError](err); ok {
		return api.ErrorMessage()
	}
	return ""
}

// IsTableDenial reports whether err says that DynamoDB knows the credentials, and does not allow the request.
func IsTableDenial(err error) bool {
	op, ok := errors.AsType[*smithy.OperationError](err)
	ofCredentials := ok && errors.As(op.Err, new(*smithy.OperationError))
	return ok && !ofCredentials && op.Service() == "DynamoDB" && Code(op) == "AccessDeniedException"
}

// A TableDenial is a denial by DynamoDB, with the name or the ARN of the request's table.
type TableDenial struct {
	Err   error
	Table string
}

func (d TableDenial) Error() string { return d.Err.Error() }
func (d TableDenial) Unwrap() error { return d.Err }

// IsDenial reports whether err says that the store knows the credentials, and does not allow the request.
func IsDenial(err error) bool {
	if !errors.Is(err, engine.ErrDenied) || engine.ReasonOf(err) != "" {
		return false
	}
	code := Code(err)
	return code == "AccessDenied" || code == "Forbidden"
}

// PolicyPrefix returns the URL whose policy the owner of a file needs: that of its parent prefix. A policy
// allows writes only below its URL, and covers the scopes there.
func PolicyPrefix(file string) string {
	parent, _ := path.Split(strings.TrimSuffix(file, "/"))
	return parent
}
