package policy_test

import (
	"strings"
	"testing"

	"github.com/s3fence/s3fence/internal/policy"
)

// A role of single sign-on has a path, which the ARN of its sessions lacks. Without the path the ARN
// matches nobody, so it is refused for every kind of principal, with the command that prints the right one.
func TestSingleSignOnNeedsItsPath(t *testing.T) {
	const iam, name = "arn:aws:iam::111122223333:role/", "AWSReservedSSO_Admin_0123456789abcdef"
	for arn, ask := range map[string]string{
		iam + name:                   name,
		iam + "aws-reserved/" + name: name,
		"arn:aws:sts::111122223333:assumed-role/" + name + "/ann@example.com": name,
		"arn:aws:sts::111122223333:assumed-role/deploy/session":               "deploy",
		iam + "aws-reserved/sso.amazonaws.com/" + name:                        "",
		iam + "aws-reserved/sso.amazonaws.com/eu-west-2/" + name:              "",
		iam + "team/deploy": "",
	} {
		for _, c := range []policy.Config{
			{Bucket: "bucket", Admins: []string{arn}},
			{Bucket: "bucket", Admins: []string{admin}, Writers: []string{arn}},
			{Bucket: "bucket", Admins: []string{admin}, Readers: []string{arn}},
		} {
			_, _, err := policy.Documents(c, policy.Bucket)
			if ask == "" && err != nil {
				t.Errorf("%s: %v", arn, err)
			}
			if ask != "" && (err == nil || !strings.Contains(err.Error(), "aws iam get-role --role-name "+ask+" ")) {
				t.Errorf("%s: %v", arn, err)
			}
		}
	}
}

// An administrator may be a pattern. Only a wildcard before the role's name can stand for its path.
func TestSingleSignOnPatterns(t *testing.T) {
	for pattern, matches := range map[string]bool{
		"AWSReservedSSO_Admin_*":                                 false,
		"*AWSReservedSSO_Admin_*":                                true,
		"aws-reserved/sso.amazonaws.com/*AWSReservedSSO_Admin_*": true,
	} {
		c := policy.Config{Bucket: "bucket", Admins: []string{"arn:aws:iam::111122223333:role/" + pattern}}
		if _, _, err := policy.Documents(c, policy.Bucket); (err == nil) != matches {
			t.Errorf("%s: %v", pattern, err)
		}
	}
}
