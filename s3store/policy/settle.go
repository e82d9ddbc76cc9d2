package policy

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/s3fence/s3fence/guard"
)

// Errors of [Documents] for a Config that lacks what a role needs.
var (
	// ErrNoScope means that Config.Scopes is empty.
	ErrNoScope = errors.New("a writer needs at least one scope")
	// ErrNoAdmin means that Config.Admins is empty.
	ErrNoAdmin = errors.New("the policy needs an administrator, or only the account's root user could undo it")
)

// NoteNoTable is the note of [Documents] for a Config without Region or Account.
const NoteNoTable = "the table's own policy is left out: its ARN needs a region and an account"

// Lengths are checked separately: a counted repetition is slow to compile, and every
// start of a program pays for that.
var (
	bucketName = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._-]+$`)
	tableName  = regexp.MustCompile(`^[A-Za-z0-9._-]{3,}$`)
	account    = regexp.MustCompile(`^[0-9]{12}$`)
	region     = regexp.MustCompile(`^[a-z]{2,}(-[a-z0-9]+)+$`)
	partition  = regexp.MustCompile(`^aws(-[a-z]+)*$`)
	oneRole    = regexp.MustCompile(`^arn:aws[a-z-]*:iam::[0-9]{12}:(root|(user|role)/[\w+=,.@/-]+)$`)
	// Wildcards stand for a part of a name, as in that of a single sign-on's
	// role; one that stands for all names is no administrator.
	likeOne = regexp.MustCompile(`^arn:aws[a-z-]*:iam::[0-9]{12}:(root|(user|role)/[\w+=,.@/*?-]*[\w+=,.@-][\w+=,.@/*?-]*)$`)
	kmsKey  = regexp.MustCompile(`^arn:aws[a-z-]*:kms:[a-z0-9-]+:[0-9]{12}:key/[\w-]+$`)
)

// settle fills in what c leaves out and checks it all.
func (c *Config) settle(roles []Role) error {
	var errs []error
	bad := func(format string, args ...any) { errs = append(errs, fmt.Errorf(format, args...)) }

	if c.Dialect == "" {
		c.Dialect = AWS
	}
	if c.RootBucket == "" {
		c.RootBucket, c.noRoot = c.Bucket, true
	}
	for i, b := range []string{c.Bucket, c.RootBucket, c.IssuerBucket} {
		switch {
		case i == 1 && b == c.Bucket, i == 2 && b == "":
		case len(b) > 63, !bucketName.MatchString(b):
			bad("bucket %q is not a bucket's name", b)
		case strings.HasSuffix(b, "--x-s3"):
			bad("bucket %q is a directory bucket: access to it is by sessions, and no policy can demand conditional writes", b)
		}
	}
	for _, key := range []string{c.Prefix, c.Root, c.IssuerPrefix} {
		if i := strings.IndexFunc(key, func(r rune) bool { return r < ' ' || r > 0xff || r == 0x7f }); i >= 0 {
			bad("prefix %q: a policy takes no control characters and none beyond U+00FF: name the part before %q", key, key[i:])
		}
		if c.Dialect == MinIO && strings.ContainsAny(key, "*?$") {
			bad("prefix %q: MinIO's policies have no way to write *, ? and $ as themselves: name the part before", key)
		}
	}
	if c.Table != "" && (len(c.Table) > 255 || !tableName.MatchString(c.Table)) {
		bad("table %q is not a DynamoDB table's name", c.Table)
	}
	if c.Account != "" && !account.MatchString(c.Account) {
		bad("account %q is not the 12 digits of an AWS account", c.Account)
	}
	if c.Region != "" && !region.MatchString(c.Region) {
		bad("region %q is not a region's name, such as eu-central-1", c.Region)
	}
	for _, who := range []struct {
		what string
		arns []string
		form *regexp.Regexp
	}{{"administrator", c.Admins, likeOne}, {"writer", c.Writers, oneRole}, {"reader", c.Readers, oneRole}} {
		for _, arn := range who.arns {
			switch {
			case strings.Contains(arn, ":assumed-role/"):
				bad("%s %q is a session: name its role, arn:aws:iam::ACCOUNT:role/NAME", who.what, arn)
			case !who.form.MatchString(arn):
				bad("%s %q is not the ARN of a role or user, such as arn:aws:iam::123456789012:role/admin", who.what, arn)
			}
		}
	}
	for _, arn := range c.KMSKeys {
		if !kmsKey.MatchString(arn) {
			bad("KMS key %q is not a key's ARN, such as arn:aws:kms:eu-central-1:123456789012:key/0a1b2c3d; an alias is none", arn)
		}
	}
	c.settlePartition(&errs)
	for _, s := range c.Scopes {
		begin, any := strings.CutSuffix(s, "*")
		if err := guard.CheckScope(begin + map[bool]string{true: "x"}[any]); err != nil {
			errs = append(errs, err)
		} else if rest, with := strings.CutPrefix(guard.ProfileScope, begin); with && (any || rest == "") {
			bad("scope %q: %s is the administrator's, who proves the store", s, guard.ProfileScope)
		}
	}
	if slices.Contains(roles, Writer) && len(c.Scopes) == 0 && (c.Table != "" || c.IssuerBucket != "") {
		errs = append(errs, ErrNoScope)
	}
	if own := slices.Contains(roles, Bucket) || slices.Contains(roles, Table); own && len(c.Admins) == 0 && c.Dialect == AWS {
		errs = append(errs, ErrNoAdmin)
	}
	if c.Region == "" {
		c.Region = "*"
	}
	if c.Account == "" {
		c.Account = "*"
	}
	return errors.Join(errs...)
}

func (c *Config) settlePartition(errs *[]error) {
	of := func(arn string) string { return strings.Split(arn+":", ":")[1] }
	arns := slices.Concat(c.Admins, c.Writers, c.Readers, c.KMSKeys)
	switch {
	case c.Partition != "":
	case strings.HasPrefix(c.Region, "cn-"):
		c.Partition = "aws-cn"
	case strings.HasPrefix(c.Region, "us-gov-"):
		c.Partition = "aws-us-gov"
	default:
		c.Partition = "aws"
		// What is no ARN has an error of its own, and says nothing of the partition.
		if i := slices.IndexFunc(arns, func(arn string) bool { return partition.MatchString(of(arn)) }); i >= 0 {
			c.Partition = of(arns[i])
		}
	}
	if !partition.MatchString(c.Partition) {
		*errs = append(*errs, fmt.Errorf("partition %q is none of aws, aws-cn, aws-us-gov", c.Partition))
	}
	for _, arn := range arns {
		if p := of(arn); p != c.Partition && partition.MatchString(p) {
			*errs = append(*errs, fmt.Errorf("%q is not of the partition %s", arn, c.Partition))
		}
	}
}

// wildcards are written so that a policy takes them for themselves.
var wildcards = strings.NewReplacer("$", "${$}", "*", "${*}", "?", "${?}")
