package policy

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/s3fence/s3fence/internal/store/s3text"
)

// IAM Identity Center begins the name of each of its roles with ssoName, and the path with ssoPath.
const (
	ssoName = "AWSReservedSSO_"
	ssoPath = "aws-reserved/sso.amazonaws.com/"
)

// checkPrincipal refuses an ARN that does not have this form, or that is known to match nobody. With
// such an administrator, the bucket's policy would lock out everybody but the account's root user.
func checkPrincipal(arn string, form *regexp.Regexp) error {
	if _, session, ok := strings.Cut(arn, ":assumed-role/"); ok {
		role, _, _ := strings.Cut(session, "/")
		return fmt.Errorf("%q is a session: name its role, %s", arn, askIAM(role))
	}
	if !form.MatchString(arn) {
		return fmt.Errorf("%q is not the ARN of a role or user, such as arn:aws:iam::123456789012:role/admin", arn)
	}
	before, rest, sso := strings.Cut(arn, ssoName)
	if sso && !strings.Contains(before, ":role/"+ssoPath) && !strings.Contains(before, "*") {
		return fmt.Errorf("%q matches nobody, since a single sign-on role has a path that begins with %s: name the role %s", arn, ssoPath, askIAM(ssoName+rest))
	}
	return nil
}

// askIAM says how to get the ARN of a role. Its path can't be derived from its name or from a session.
func askIAM(role string) string {
	if role == "" || strings.ContainsAny(role, "*?") {
		role = "NAME"
	}
	return "with the ARN that this prints: aws iam get-role --role-name " + s3text.ShellWord(role) + " --query Role.Arn --output text"
}
