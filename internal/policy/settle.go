package policy

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/s3fence/s3fence/internal/base/dynamo"
	"github.com/s3fence/s3fence/internal/base/rules"
	"github.com/s3fence/s3fence/internal/base/scopename"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/store/s3text"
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

// Notes of [Documents] on missing access to the table. The caller adds the fix.
const (
	// NoteNoIssuer is for URL scopes without Config.URLsInTable.
	NoteNoIssuer = "these policies give URL scopes no access to DynamoDB"
	// NoteNoTokens is for Config.Writers without the table's document.
	NoteNoTokens = "a writer in another account gets no token without the table's own policy"
)

// Lengths are checked separately: a counted repetition is slow to compile, and every
// start of a program pays for that.
var (
	bucketName = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._-]+$`)
	tableName  = regexp.MustCompile(`^[A-Za-z0-9._-]{3,}$`)
	account    = regexp.MustCompile(`^[0-9]{12}$`)
	region     = regexp.MustCompile(`^[a-z]{2,}(-[a-z0-9]+)+$`)
	partition  = regexp.MustCompile(`^aws(-[a-z]+)*$`)
	oneRole    = regexp.MustCompile(`^arn:aws[a-z-]*:iam::[0-9]{12}:(root|(user|role)/[\w+=,.@/-]+)$`)
	// Wildcards may match part of a name, as in a single sign-on role. A pattern that
	// matches every name is not a valid administrator.
	likeOne = regexp.MustCompile(`^arn:aws[a-z-]*:iam::[0-9]{12}:(root|(user|role)/[\w+=,.@/*?-]*[\w+=,.@-][\w+=,.@/*?-]*)$`)
	kmsKey  = regexp.MustCompile(`^arn:aws[a-z-]*:kms:[a-z0-9-]+:[0-9]{12}:key/[\w-]+$`)
)

// settle fills in c's defaults and validates it.
func (c *Config) settle(roles []Role) error {
	var errs []error
	bad := func(format string, args ...any) { errs = append(errs, fmt.Errorf(format, args...)) }

	if c.Dialect == "" {
		c.Dialect = AWS
	}
	c.settleRoot()
	errs = append(errs, c.settleURLs(), c.settleAreas())
	for _, used := range c.buckets() {
		switch b := used.name; {
		case len(b) > 63, !bucketName.MatchString(b):
			bad("bucket %q is not a valid bucket name", b)
		case rules.IsDirectoryBucket(b):
			bad("bucket %q is a directory bucket: it uses session-based access, and no policy can require conditional writes", b)
		}
	}
	keys := []string{c.Root, c.IssuerPrefix}
	for _, a := range c.areas {
		keys = append(keys, a.owned...)
	}
	for _, key := range keys {
		if i := strings.IndexFunc(key, func(r rune) bool { return r < ' ' || r > 0xff || r == 0x7f }); i >= 0 {
			bad("prefix %q: a policy can't contain control characters or characters beyond U+00FF: name the part before %q", key, key[i:])
		}
		if c.Dialect == MinIO && strings.ContainsAny(key, "*?$") {
			bad("prefix %q: MinIO's policies can't escape *, ? and $: name the part before them", key)
		}
	}
	errs = append(errs, c.settleTable())
	if c.Account != "" && !account.MatchString(c.Account) {
		bad("account %q is not a 12-digit AWS account ID", c.Account)
	}
	if c.Region != "" && !region.MatchString(c.Region) {
		bad("region %q is not a region name, such as eu-central-1", c.Region)
	}
	for _, who := range []struct {
		what string
		arns []string
		form *regexp.Regexp
	}{{"administrator", c.Admins, likeOne}, {"writer", c.Writers, oneRole}, {"reader", c.Readers, oneRole}} {
		for _, arn := range who.arns {
			if err := checkPrincipal(arn, who.form); err != nil {
				bad("%s %w", who.what, err)
			}
		}
	}
	for _, arn := range c.KMSKeys {
		if !kmsKey.MatchString(arn) {
			bad("KMS key %q is not a key ARN, such as arn:aws:kms:eu-central-1:123456789012:key/0a1b2c3d; aliases are not accepted", arn)
		}
	}
	c.settlePartition(&errs)
	for _, s := range c.Scopes {
		begin, any := strings.CutSuffix(s, "*")
		if err := engine.CheckScope(begin + map[bool]string{true: "x"}[any]); err != nil {
			errs = append(errs, err)
		} else if rest, with := strings.CutPrefix(engine.ProfileScope, begin); with && (any || rest == "") {
			bad("scope %q: %s is reserved for the administrator, who tests the store", s, engine.ProfileScope)
		}
	}
	takesTokens := slices.Contains(roles, Writer) || (slices.Contains(roles, Table) && len(c.Writers) > 0)
	if takesTokens && len(c.Scopes)+len(c.items) == 0 && (c.Table != "" || c.IssuerBucket != "") {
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

// settleRoot fills in the default of c.RootBucket.
func (c *Config) settleRoot() {
	c.noRoot = c.RootBucket == "" && c.Root == ""
	c.RootBucket = cmp.Or(c.RootBucket, c.Bucket)
}

// settleURLs moves the URL scopes from c.Scopes to c.ofURLs. Unless they are in the table, their counters
// are beside their fences, so without other scopes there is no issuer.
func (c *Config) settleURLs() error {
	var named []string
	for _, s := range c.Scopes {
		var url string
		if s3text.IsURL(s) {
			bucket, prefix, err := s3text.ParseURL(s)
			if err != nil {
				return err
			}
			if strings.Contains(prefix, "*") {
				return fmt.Errorf("scope %q: a URL has no wildcards, and covers the scopes below it anyway", s)
			}
			url = "s3://" + bucket + "/" + s3text.Folder(prefix)
			c.Owned = append(slices.Clip(c.Owned), url)
			s = scopename.Head(url) + "*"
		}
		switch bucket, ofURL := scopename.Bucket(s); {
		case !ofURL:
			named = append(named, s)
		case bucket != c.Bucket:
			return fmt.Errorf("a scope is in the bucket %s, and not in %s: print the policies of each bucket on its own", bucket, c.Bucket)
		case c.RootBucket != c.Bucket || c.Root != "":
			return errors.New("a scope that is named after a URL has its fence at the top of its bucket: leave out the root, or give the scope's name")
		default:
			pattern := strings.Replace(s, scopename.Reserved, scopename.AnyGeneration, 1)
			c.ofURLs = append(c.ofURLs, pattern)
			c.addItems(pattern, url)
		}
	}
	c.Scopes = named
	if len(named) == 0 && len(c.ofURLs) > 0 {
		c.IssuerBucket = ""
		if len(c.items) == 0 {
			c.Table = ""
		}
	}
	return nil
}

// addItems adds the URL scopes that match pattern to c.items, if they are in the table. url is empty if they were
// given by name.
func (c *Config) addItems(pattern, url string) {
	switch {
	case !c.URLsInTable || c.Table == "":
	case url == "" || scopename.Inside(scopename.Of(url), url):
		c.items = append(c.items, pattern)
	default: // the names lack the last path segments, so the pattern also matches the URL's siblings
		c.items = append(c.items, scopename.Of(url), scopename.Stem(url)+"*")
		c.deep = append(c.deep, url)
	}
}

// settleTable replaces an ARN in c.Table with its parts.
func (c *Config) settleTable() error {
	t, err := dynamo.Parse(c.Table)
	switch {
	case err != nil:
		return err
	case t.Name != "" && (len(t.Name) > 255 || !tableName.MatchString(t.Name)):
		return fmt.Errorf("table %q is not a valid DynamoDB table name", t.Name)
	case !t.ByARN():
		return nil
	case c.Account != "" && c.Account != t.Account:
		return fmt.Errorf("table %s is not in account %q: leave out the account", t.Given, c.Account)
	case c.Partition != "" && c.Partition != t.Partition:
		return fmt.Errorf("table %s is not in partition %q: leave out the partition", t.Given, c.Partition)
	}
	c.Table = t.Name
	c.Partition = t.Partition
	c.Region = t.Region
	c.Account = t.Account
	return nil
}

func (c *Config) settlePartition(errs *[]error) {
	of := func(arn string) string { return strings.Split(arn+":", ":")[1] }
	arns := slices.Concat(c.Admins, c.Writers, c.Readers, c.KMSKeys)
	c.Partition = cmp.Or(c.Partition, dynamo.PartitionOf(c.Region))
	if c.Partition == "" {
		c.Partition = "aws"
		// An invalid ARN gets its own error and does not determine the partition.
		if i := slices.IndexFunc(arns, func(arn string) bool { return partition.MatchString(of(arn)) }); i >= 0 {
			c.Partition = of(arns[i])
		}
	}
	if !partition.MatchString(c.Partition) {
		*errs = append(*errs, fmt.Errorf("partition %q is not one of aws, aws-cn, aws-us-gov, aws-eusc, or another AWS partition", c.Partition))
	}
	for _, arn := range arns {
		if p := of(arn); p != c.Partition && partition.MatchString(p) {
			*errs = append(*errs, fmt.Errorf("%q is not in partition %s", arn, c.Partition))
		}
	}
}

// wildcards escapes wildcard characters so that a policy reads them literally.
var wildcards = strings.NewReplacer("$", "${$}", "*", "${*}", "?", "${?}")
