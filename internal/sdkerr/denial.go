package sdkerr

import (
	"errors"
	"strings"

	"github.com/aws/smithy-go"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/s3text"
)

// DenialWords lead to the command that prints the role's policy.
const DenialWords = "give the role the policy that this prints (on MinIO, add --for minio)"

// EitherKindWords replace [DenialWords] if the command has --exclusive, although the scope may be shared.
const EitherKindWords = "give the role the policy that this prints (for a shared scope, leave out the word --exclusive)"

// IsTableDenial reports whether err says that DynamoDB knows the credentials, and does not allow the request.
func IsTableDenial(err error) bool {
	op, ok := errors.AsType[*smithy.OperationError](err)
	ofCredentials := ok && errors.As(op.Err, new(*smithy.OperationError))
	return ok && !ofCredentials && op.Service() == "DynamoDB" && Code(op) == "AccessDeniedException"
}

// TableDenialCure returns the fix for a denial by DynamoDB, if only the table is known.
func TableDenialCure(table string) string {
	return EitherKindWords + ": s3fence policy --issuer " + s3text.ShellWord("dynamodb://"+table) + " --scope NAME --exclusive URL --role writer"
}

// IsDenial reports whether err says that the store knows the credentials, and does not allow the request.
func IsDenial(err error) bool {
	if !errors.Is(err, guard.ErrDenied) || guard.ReasonOf(err) != "" {
		return false
	}
	code := Code(err)
	return code == "AccessDenied" || code == "Forbidden"
}

// DenialCure returns the fix for a denial in the scope of url.
func DenialCure(url string) string {
	return DenialWords + ": s3fence policy --scope " + s3text.ShellWord(url) + " --role writer"
}

// NamedDenialCure returns the fix for a denial in a named scope, if its issuer is not known.
func NamedDenialCure(scope string) string {
	return "the role needs the policy of scope " + scope + ": run s3fence policy --role writer with the flags of its init"
}

// PolicyPrefix returns the URL whose policy the owner of a file needs: that of its parent prefix. A policy
// allows writes only below its URL, and covers the scopes there.
func PolicyPrefix(file string) string {
	return file[:strings.LastIndex(strings.TrimSuffix(file, "/"), "/")+1]
}
