package sdkerr

import (
	"cmp"
	"errors"
	"regexp"
	"strings"

	"github.com/aws/smithy-go"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/store/s3text"
)

// DenialWords lead to the command that prints the role's policy.
const DenialWords = "to print the policy that the role needs (on MinIO, add --for minio)"

// EitherKindWords replace [DenialWords] if the command has --exclusive, although the scope may be shared.
const EitherKindWords = "to print the policy that the role needs (for a shared scope, leave out the word --exclusive)"

// ExplicitDenyCure is the fix for a request that a policy denies explicitly.
const ExplicitDenyCure = "change that policy: an explicit deny overrides every allow"

// IsExplicitDeny reports whether the server says that a policy denies the request explicitly. No policy that we
// print can allow such a request.
func IsExplicitDeny(err error) bool { return strings.Contains(message(err), "with an explicit deny") }

var (
	keyDenial = regexp.MustCompile(`perform: kms:|KMS key access denied|arn:aws[a-z-]*:kms:`)
	keyARN    = regexp.MustCompile(`arn:aws[a-z-]*:kms:[a-z0-9-]+:[0-9]{12}:key/[\w-]+`)
)

// ForKey returns what to add to the words and to the flags of a policy command, if err denies the use of a KMS
// key. A denial names at most one key, but the bucket and the table may each have their own.
func ForKey(err error) (words string, flags []string) {
	said := message(err)
	if !keyDenial.MatchString(said) {
		return "", nil
	}
	return ", with a --kms-key for each KMS key", []string{"--kms-key", cmp.Or(keyARN.FindString(said), "KEY_ARN")}
}

// message returns the message in a server's response, or "".
func message(err error) string {
	if api, ok := errors.AsType[smithy.APIError](err); ok {
		return api.ErrorMessage()
	}
	return ""
}

// policyCure returns the fix for the denial err, given the words and the command that offer the role's policy.
func policyCure(err error, words, command string) string {
	if IsExplicitDeny(err) {
		return ExplicitDenyCure
	}
	more, flags := ForKey(err)
	return words + more + ", run: " + strings.Join(append([]string{command}, flags...), " ")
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

// TableDenialCure returns the fix for a denial by DynamoDB, if only the table is known.
func TableDenialCure(err error, table string) string {
	return policyCure(err, EitherKindWords, "s3fence policy --issuer "+s3text.ShellWord("dynamodb://"+table)+" --scope NAME --exclusive URL --role writer")
}

// IsDenial reports whether err says that the store knows the credentials, and does not allow the request.
func IsDenial(err error) bool {
	if !errors.Is(err, engine.ErrDenied) || engine.ReasonOf(err) != "" {
		return false
	}
	code := Code(err)
	return code == "AccessDenied" || code == "Forbidden"
}

// DenialCure returns the fix for a denial in the scope of url. inTable says that its counter is in an unknown table.
func DenialCure(err error, url string, inTable bool) string {
	command := "s3fence policy --scope " + s3text.ShellWord(url) + " --role writer"
	if inTable {
		command += " --issuer dynamodb://TABLE"
	}
	return policyCure(err, DenialWords, command)
}

// NamedDenialCure returns the fix for a denial in a named scope, if its issuer is not known.
func NamedDenialCure(err error, scope string) string {
	if IsExplicitDeny(err) {
		return ExplicitDenyCure
	}
	return policyCure(err, "to print the policy that the role needs in scope "+scope, "s3fence policy --role writer") + " with the flags of the scope's init"
}

// PolicyPrefix returns the URL whose policy the owner of a file needs: that of its parent prefix. A policy
// allows writes only below its URL, and covers the scopes there.
func PolicyPrefix(file string) string {
	return file[:strings.LastIndex(strings.TrimSuffix(file, "/"), "/")+1]
}
