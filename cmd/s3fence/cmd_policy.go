package main

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/s3fence/s3fence/cmd/s3fence/internal/hint"
	"github.com/s3fence/s3fence/cmd/s3fence/internal/traits"
	"github.com/s3fence/s3fence/internal/s3text"
	"github.com/s3fence/s3fence/internal/usage"
	"github.com/s3fence/s3fence/s3store/policy"
)

// policyJSON is the JSON that policy prints.
type policyJSON struct {
	Op  string `json:"op"`
	URL string `json:"url"`
	// Documents are the policies by name; Terraform is their configuration. One of
	// the two is set.
	Documents map[string]policy.Document `json:"documents,omitempty"`
	Terraform string                     `json:"terraform,omitempty"`
	// Lifecycle holds the lifecycle configurations by bucket, with --lifecycle.
	Lifecycle map[string]policy.Lifecycle `json:"lifecycle,omitempty"`
	Notes     []string                    `json:"notes,omitempty"`
}

// policyFlags are the flags of policy.
type policyFlags struct {
	roles, scopes, admins, writers, readers, keys, exclusive []string
	format, dialect, account, partition                      string
	lifecycle, numbered                                      bool
}

func newPolicyCommand(a *app) *command {
	var p policyFlags
	c := a.declare(traits.Command{}, &cobra.Command{
		Use:   "policy URL",
		Short: "Print policies that prevent writes that bypass the guard",
		Long: `Policy prints policies for the guarded keys: all that begin with URL's key, and
s3fence's own objects. It sends nothing and changes nothing.

    bucket   for the bucket. Nobody may write without a condition. Only --admin-arn
             may delete, copy, replicate into it or change its settings
    table    for the DynamoDB table; needs --region and --account
    writer   may write under the guard and take tokens of --scope from --issuer
    reader   may read
    admin    may init, adopt, prove, audit and delete

For a job that owns a folder, give its URL as --scope, which also covers the scopes below it.
For an exclusive scope with a name, give each of its prefixes with --exclusive, as for init.
Writers may then delete there, but never s3fence's own objects. URL may be left out.

The bucket's policy also hides .s3fence/, which names users and hosts, from anonymous readers
and from CloudFront. A bucket that serves a site needs at least these statements, whose names
begin with Hide. For MinIO, --role reader --for minio prints the statement in a note.

With --lifecycle it prints lifecycle rules instead, for buckets that keep versions. They
remove the old versions of s3fence's own objects: with an issuer in S3, each token leaves
one, and so does each heartbeat of a lease whose holder may not delete versions. A
bucket's rules are replaced as a whole, so add these to the existing ones.

If --root or the counters of --issuer s3://BUCKET/PREFIX are in another bucket,
that bucket has a policy of its own. The policy of one role is printed alone.
Several policies are printed as one object, by name.
Notes about what is not enforced go to standard error. MinIO (--for minio) has no
policy conditions on If-Match: there, policies can deny only deletes and settings.`,
		Example: `  # 1. the policy of a job that owns this folder, or folders below it
  s3fence policy --scope s3://bucket/reports/ --role writer > writer.json

  # 2. apply the bucket's policy; this replaces the existing one
  s3fence policy --scope s3://bucket/reports/ --role bucket \
    --admin-arn arn:aws:iam::111122223333:role/admin > policy.json
  aws s3api put-bucket-policy --bucket bucket --policy file://policy.json

  # 3. only the statements that keep a site from serving .s3fence/, to add to its policy
  s3fence policy -q --scope s3://www/ --role bucket --admin-arn arn:aws:iam::111122223333:role/admin |
    jq '[.Statement[] | select(.Sid | startswith("Hide"))]'

  # 4. remove the old versions of scope fences and counters
  s3fence policy s3://bucket/reports/ --lifecycle > lifecycle.json
  aws s3api put-bucket-lifecycle-configuration --bucket bucket --lifecycle-configuration file://lifecycle.json

  # 5. the policy of a job in an exclusive scope with a name
  s3fence policy --exclusive s3://bucket/reports/ --role writer --scope nightly > writer.json

  # 6. all policies of a shared scope, for Terraform
  s3fence policy s3://bucket/reports/ --scope nightly --region eu-central-1 --account 111122223333 \
    --admin-arn arn:aws:iam::111122223333:role/admin --format terraform > s3fence.tf

  # 7. a job's policy on MinIO, which also holds the counters
  s3fence policy s3://bucket/reports/ --role writer --scope nightly --issuer s3://bucket/team --for minio > writer.json
  mc admin policy create minio nightly writer.json`,
		Args: atMostOneURL,
	})
	f := c.Flags()
	f.StringSliceVar(&p.roles, "role", []string{"all"}, "bucket, table, writer, reader, admin or all, or a comma-separated list")
	f.BoolVar(&p.lifecycle, "lifecycle", false, "print lifecycle rules for old versions of s3fence's own objects, and no policies")
	f.BoolVar(&p.numbered, "numbered", false, "for numbered scopes, which need no issuer")
	f.StringVar(&p.format, "format", "json", "json or terraform")
	f.StringVar(&p.dialect, "for", string(policy.AWS), "the server to print policies for: aws or minio")
	// This replaces the persistent flag, which names the one scope to take a token for.
	f.StringArrayVar(&p.scopes, "scope", nil, "a writer may take tokens of this `SCOPE` or URL, or of all scopes with a prefix (SCOPE*); may be repeated [S3FENCE_SCOPE]")
	f.StringArrayVar(&p.exclusive, "exclusive", nil, "an exclusive scope owns the folder at `URL`, so writers may delete there; may be repeated")
	f.StringArrayVar(&p.admins, "admin-arn", nil, "`ARN` of a role or user who may delete and change settings; may be repeated")
	f.StringArrayVar(&p.writers, "writer-arn", nil, "`ARN` of a writer in another account to allow in the bucket's policy; may be repeated")
	f.StringArrayVar(&p.readers, "reader-arn", nil, "`ARN` of a reader in another account to allow in the bucket's policy; may be repeated")
	f.StringArrayVar(&p.keys, "kms-key", nil, "`ARN` of a KMS key that the objects are encrypted with; may be repeated")
	f.StringVar(&p.account, "account", "", "the 12-digit ID of the table's AWS account (default: any)")
	f.StringVar(&p.partition, "partition", "", "aws, aws-cn or aws-us-gov (default: derived from the region or the ARNs)")
	fixed(f, "role", "bucket", "table", "writer", "reader", "admin", "all")
	fixed(f, "format", "json", "terraform")
	fixed(f, "for", "aws", "minio")
	fixed(f, "partition", "aws", "aws-cn", "aws-us-gov")
	c.RunE = func(c *cobra.Command, args []string) error {
		if scope := a.ownScope().value; len(p.scopes) == 0 && scope != "" {
			p.scopes = []string{scope}
		}
		for _, scope := range p.scopes {
			if s3text.IsURL(scope) {
				p.exclusive = append(p.exclusive, scope)
			}
		}
		if args = append(args, p.exclusive...); len(args) == 0 {
			return nargs("URL")(c, args)
		}
		return runPolicy(a, args[0], p)
	}
	return c
}

func runPolicy(a *app, url string, p policyFlags) error {
	c, roles, err := policyConfig(a, url, p)
	if err != nil {
		return err
	}
	if p.lifecycle {
		return printLifecycle(a, url, c)
	}
	docs, notes, err := policy.Documents(c, roles...)
	if err != nil {
		return usage.Mark(err)
	}
	j := policyJSON{Op: "policy", URL: url, Notes: notes}
	if p.format == "terraform" {
		// Its comments contain the notes.
		j.Terraform = string(policy.Terraform(c, docs, notes))
		return a.answer(j, strings.TrimSuffix(j.Terraform, "\n"))
	}
	j.Documents = make(map[string]policy.Document, len(docs))
	for _, d := range docs {
		j.Documents[d.Name] = d
	}
	if !a.quiet && !a.json {
		if len(p.exclusive) == 0 {
			notes = append(notes, "these policies allow no deletes, which an exclusive scope needs: name its prefixes with --exclusive")
		}
		if i := slices.IndexFunc(p.exclusive, func(url string) bool { return s3text.MediaType(url) != "" }); i >= 0 {
			notes = append(notes, "these policies take "+p.exclusive[i]+" for a folder, and neither allow nor guard an upload to a file of that name: for a file's scope, name the folder that holds it")
		}
		for _, n := range notes {
			fmt.Fprintf(a.stderr, "s3fence: note: %s\n", n)
			if n == policy.NoteNoTable {
				a.suggest(hint.TableARN)
			}
		}
	}
	return a.answer(j, strings.TrimSuffix(string(policy.JSON(docs)), "\n"))
}

// printLifecycle prints the rules of one bucket alone, and those of several by name.
func printLifecycle(a *app, url string, c policy.Config) error {
	all := policy.Lifecycles(c)
	var v any = all
	if len(all) == 1 {
		for _, one := range all {
			v = one
		}
	}
	b, err := json.MarshalIndent(v, "", "  ")
	if err != nil {
		return err
	}
	return a.answer(policyJSON{Op: "policy", URL: url, Lifecycle: all}, string(b))
}

// policyConfig reads the flags and the environment.
func policyConfig(a *app, url string, p policyFlags) (c policy.Config, roles []policy.Role, err error) {
	if a.given.local.fromFlag {
		return c, nil, usage.Errorf("--local has no policies: whoever can write to its folder can bypass the guard")
	}
	if c.Bucket, c.Prefix, err = parseURL(url); err != nil {
		return c, nil, err
	}
	for _, owned := range p.exclusive {
		bucket, prefix, err := parseURL(owned)
		if err != nil {
			return c, nil, fmt.Errorf("--exclusive: %w", err)
		}
		if bucket != c.Bucket {
			return c, nil, usage.Errorf("%s is not in the bucket %s: print the policies of each bucket on its own", owned, c.Bucket)
		}
		if prefix = s3text.Folder(prefix); prefix == s3text.Folder(c.Prefix) {
			c.Prefix = prefix
		}
		c.Exclusive = append(c.Exclusive, prefix)
	}
	if c.RootBucket, c.Root, err = a.site.RootOf(""); err != nil {
		return c, nil, err
	}
	if !p.numbered {
		if c.IssuerBucket, c.IssuerPrefix, err = a.issuerBucket(); err == nil && c.IssuerBucket == "" {
			c.Table, err = a.tableName()
		}
	}
	if err != nil {
		return c, nil, err
	}
	c.Dialect = policy.Dialect(p.dialect)
	switch {
	case c.Dialect != policy.AWS && c.Dialect != policy.MinIO:
		return c, nil, usage.Errorf("--for %q is neither aws nor minio", p.dialect)
	case p.format != "json" && p.format != "terraform":
		return c, nil, usage.Errorf("--format %q is neither json nor terraform", p.format)
	case p.format == "terraform" && c.Dialect == policy.MinIO:
		return c, nil, usage.Errorf("--format terraform writes resources of the AWS provider, which can't manage MinIO's policies: use --format json")
	}
	for _, r := range p.roles {
		switch role := policy.Role(r); {
		case r == "all":
			roles = append(roles, policy.Roles()...)
		case !slices.Contains(policy.Roles(), role):
			return c, nil, usage.Errorf("--role %q is not one of bucket, table, writer, reader, admin, all", r)
		case role == policy.Table && p.numbered:
			return c, nil, usage.Errorf("--numbered scopes have no table: leave out --role table")
		case role == policy.Table && c.IssuerBucket != "":
			return c, nil, usage.Errorf("--issuer s3://%s has no table: the policies of --role bucket,writer,admin cover its counters", c.IssuerBucket)
		case role == policy.Bucket && c.Dialect == policy.MinIO:
			return c, nil, usage.Errorf("MinIO applies a bucket's policy only to requests without credentials: give its users the policies of --role writer,reader,admin, whose notes have the statement for a public bucket")
		default:
			roles = append(roles, role)
		}
	}
	c.Scopes = p.scopes
	c.ACL = a.headers.ACL
	c.Region = cmp.Or(a.given.region.value, a.env.region)
	c.Account = p.account
	c.Partition = p.partition
	c.Admins = p.admins
	c.Writers = p.writers
	c.Readers = p.readers
	c.KMSKeys = p.keys
	return c, roles, nil
}
