package ops

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/s3fence/s3fence/cmd/s3fence/internal/cli"
	"github.com/s3fence/s3fence/cmd/s3fence/internal/traits"
	"github.com/s3fence/s3fence/internal/base/usage"
	"github.com/s3fence/s3fence/internal/policy"
	"github.com/s3fence/s3fence/internal/store/s3text"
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

// PolicyCommand returns the policy command.
func (op *Operator) PolicyCommand() *cli.Command {
	var p policyFlags
	c := cli.Declare(traits.Command{}, &cobra.Command{
		Use:   "policy URL...",
		Short: "Print IAM and bucket policies that keep writers from bypassing s3fence",
		Long: `Policy prints access policies for the keys under the prefix in each URL, and for
s3fence's own objects. It sends no requests and changes nothing.

Select the policies with --role:

    bucket   bucket policy: denies unconditional writes, and lets only --admin-arn
             delete s3fence's own objects or versions, copy, replicate into the
             bucket or change its settings
    table    policy for the DynamoDB table; needs its ARN in --issuer, or --region
             and --account
    writer   allows guarded writes and deletes, and getting tokens for --scope
    reader   allows reads
    monitor  allows status, audit and lease show, and no writes
    admin    allows init, leave, repairs, adopt, prove, audit and deletes

For a URL's scope, pass that URL as --scope, and omit the URL argument. This also covers
the scopes under that prefix. If they get their tokens from DynamoDB, add --issuer or set
S3FENCE_ISSUER; the policies then allow only the items of those scopes. For a named scope,
pass its prefixes as for init, in the same order: as arguments, or with --exclusive. They
may be in several buckets. Writers may delete objects under the prefixes, but never
s3fence's own objects. If the first URL is a whole bucket and other prefixes lie in it,
all its keys are guarded, but writers may delete only under those prefixes.

The objects under .s3fence/ contain user and host names, so the bucket policy hides them
from anonymous readers and from CloudFront. A bucket that serves a website needs at least
these statements, whose Sids begin with Hide. For MinIO, --role reader --for minio prints
the statement in a note.

With --lifecycle, policy instead prints lifecycle rules that expire noncurrent versions of
s3fence's own objects in a versioned bucket. If the counter is in S3, each token leaves
such a version. So does each write in a shared scope, for its key's item, and each lease
heartbeat if the holder may not delete versions. Never expire the current versions. S3
replaces a bucket's lifecycle configuration as a whole, so merge these rules with your
existing ones.

If a prefix, --root or --issuer s3://BUCKET/PREFIX is in another bucket, that bucket gets a
separate policy. A single policy is printed as it is. Several policies are printed as one
JSON object, keyed by name. Notes about what the policies don't enforce go to standard error.
MinIO (--for minio) has no policy condition for If-Match, so its policies can deny only
deletes and changes to settings.`,
		Example: `  # 1. print the policy for a job that owns this prefix, or prefixes under it
  s3fence policy --scope s3://bucket/reports/ --role writer > writer.json

  # 2. apply the bucket policy; this replaces the existing one
  s3fence policy --scope s3://bucket/reports/ --role bucket \
    --admin-arn arn:aws:iam::111122223333:role/admin > policy.json
  aws s3api put-bucket-policy --bucket bucket --policy file://policy.json

  # 3. print only the statements that hide .s3fence/, to add to a website's bucket policy
  s3fence policy -q --scope s3://www/ --role bucket --admin-arn arn:aws:iam::111122223333:role/admin |
    jq '[.Statement[] | select(.Sid | startswith("Hide"))]'

  # 4. expire the noncurrent versions of scope fences, counters and key items
  s3fence policy s3://bucket/reports/ --lifecycle > lifecycle.json
  # the next command ERASES the bucket's existing rules, so first add them to lifecycle.json
  aws s3api put-bucket-lifecycle-configuration --bucket bucket --lifecycle-configuration file://lifecycle.json

  # 5. print the policy for a job that gets its tokens from DynamoDB
  s3fence policy --scope s3://bucket/reports/ --issuer dynamodb://s3fence --role writer > writer.json

  # 6. print all policies for a named scope in two buckets, as Terraform resources
  s3fence policy --scope uploads s3://bucket/in/ s3://other/in/ --region eu-central-1 --account 111122223333 \
    --admin-arn arn:aws:iam::111122223333:role/admin --format terraform > s3fence.tf

  # 7. create a job's policy on a MinIO server that also stores the counters
  s3fence policy s3://bucket/reports/ --role writer --scope nightly --issuer s3://bucket/team --for minio > writer.json
  mc admin policy create minio nightly writer.json`,
		Args: cobra.ArbitraryArgs,
	})
	f := c.Flags()
	f.StringSliceVar(&p.roles, "role", []string{"all"}, "policies to print: bucket, table, writer, reader, monitor, admin, all, or a comma-separated list")
	f.BoolVar(&p.lifecycle, "lifecycle", false, "instead of policies, print lifecycle rules that expire noncurrent versions of s3fence's own objects")
	f.BoolVar(&p.numbered, "numbered", false, "print policies for numbered scopes, which need no token issuer")
	f.StringVar(&p.format, "format", "json", "format of the policies: json or terraform")
	f.StringVar(&p.dialect, "for", string(policy.AWS), "the server to print policies for: aws or minio")
	// This replaces the persistent flag, which names the one scope to take a token for.
	f.StringArrayVar(&p.scopes, "scope", nil,
		"let writers get tokens for this `SCOPE`, a name or URL; SCOPE* matches all scopes that begin with SCOPE; may be repeated [S3FENCE_SCOPE]")
	f.StringArrayVar(&p.exclusive, "exclusive", nil, "`URL` of a prefix that a named exclusive scope owns, as for init; may be repeated")
	f.StringArrayVar(&p.admins, "admin-arn", nil, "`ARN` of a role or user who may delete and change settings; may be repeated")
	f.StringArrayVar(&p.writers, "writer-arn", nil, "`ARN` of a writer in another account to allow in the policies of the bucket and the table; may be repeated")
	f.StringArrayVar(&p.readers, "reader-arn", nil, "`ARN` of a reader in another account to allow in the bucket's policy; may be repeated")
	f.StringArrayVar(&p.keys, "kms-key", nil, "`ARN` of a KMS key that encrypts the objects or the table; may be repeated")
	f.StringVar(&p.account, "account", "", "the 12-digit ID of the table's AWS account, unless --issuer has its ARN (default: any)")
	f.StringVar(&p.partition, "partition", "", "AWS partition, such as aws, aws-cn, aws-us-gov or aws-eusc (default: derived from the region or the ARNs)")
	cli.CompleteWith(f, "role", "bucket", "table", "writer", "reader", "monitor", "admin", "all")
	cli.CompleteWith(f, "format", "json", "terraform")
	cli.CompleteWith(f, "for", "aws", "minio")
	cli.CompleteWith(f, "partition", "aws", "aws-cn", "aws-us-gov", "aws-eusc")
	c.RunE = func(c *cobra.Command, args []string) error {
		if scope := op.scopes.Choice.Scope; len(p.scopes) == 0 && scope != "" {
			p.scopes = []string{scope}
		}
		for _, scope := range p.scopes {
			if s3text.IsURL(scope) {
				p.exclusive = append(p.exclusive, scope)
			}
		}
		urls := slices.Concat(args, p.exclusive)
		if len(urls) == 0 {
			return cli.NamedArgs("URL")(c, args)
		}
		return runPolicy(op, urls, p)
	}
	c.EverydayFlags("admin-arn", "exclusive", "for", "format", "role", "scope")
	return c
}

// fixesOfNotes complete the notes whose fix is a flag.
var fixesOfNotes = map[string]string{
	policy.NoteNoIssuer: ": if their counters are in a table, pass --issuer dynamodb://TABLE",
	policy.NoteNoTokens: ": print it with --role table and the table's ARN in --issuer, and attach it too",
}

func runPolicy(op *Operator, urls []string, p policyFlags) error {
	url := urls[0]
	c, roles, err := policyConfig(op, urls, p)
	if err != nil {
		return err
	}
	if p.lifecycle {
		if p.format == "terraform" {
			return usage.Errorf("--lifecycle prints only JSON: leave out --format terraform")
		}
		return printLifecycle(op, url, c)
	}
	docs, notes, err := policy.Documents(c, roles...)
	if err != nil {
		return usage.Mark(err)
	}
	for i, n := range notes {
		notes[i] += fixesOfNotes[n]
	}
	j := policyJSON{Op: "policy", URL: url, Notes: notes}
	if p.format == "terraform" {
		// Its comments contain the notes.
		j.Terraform = string(policy.Terraform(c, docs, notes))
		return op.out.Answer(j, strings.TrimSuffix(j.Terraform, "\n"))
	}
	j.Documents = make(map[string]policy.Document, len(docs))
	for _, d := range docs {
		j.Documents[d.Name] = d
	}
	if !op.out.Quiet && !op.out.JSON {
		if i := slices.IndexFunc(urls, func(url string) bool { return s3text.MediaType(url) != "" }); i >= 0 {
			notes = append(notes, "these policies take "+urls[i]+" for a prefix, and neither allow nor guard an upload to a file of that name: "+
				"for a file's scope, name the prefix that contains it")
		}
		for _, n := range notes {
			fmt.Fprintf(op.out.Stderr, "s3fence: note: %s\n", n)
			if n == policy.NoteNoTable {
				op.reporter.PrintHints("to include the table's ARN, pass --region REGION --account ACCOUNT")
			}
		}
	}
	return op.out.Answer(j, strings.TrimSuffix(string(policy.JSON(docs)), "\n"))
}

// printLifecycle prints the lifecycle rules. If there are several buckets, the rules are keyed by bucket name.
func printLifecycle(op *Operator, url string, c policy.Config) error {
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
	return op.out.Answer(policyJSON{Op: "policy", URL: url, Lifecycle: all}, string(b))
}

// policyConfig reads the flags and the environment.
func policyConfig(op *Operator, urls []string, p policyFlags) (c policy.Config, roles []policy.Role, err error) {
	if op.settings.Given.Local.FromFlag {
		return c, nil, usage.Errorf("--local has no policies: whoever can write to its directory can bypass s3fence")
	}
	for _, url := range urls {
		if _, _, err := cli.ParseURL(url); err != nil {
			return c, nil, err
		}
	}
	c.Bucket, c.Prefix, _ = cli.ParseURL(urls[0])
	c.Owned = urls[1:]
	if c.RootBucket, c.Root, err = op.scopes.Site().RootOf(""); err != nil {
		return c, nil, err
	}
	if !p.numbered {
		if c.IssuerBucket, c.IssuerPrefix, err = op.settings.IssuerBucket(); err == nil && c.IssuerBucket == "" {
			c.Table, err = op.settings.TableName()
			c.URLsInTable = op.settings.Given.Issuer.Value != ""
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
			return c, nil, usage.Errorf("--role %q is not one of bucket, table, writer, reader, monitor, admin, all", r)
		case role == policy.Table && p.numbered:
			return c, nil, usage.Errorf("--numbered scopes have no table: leave out --role table")
		case role == policy.Table && c.IssuerBucket != "":
			return c, nil, usage.Errorf("--issuer s3://%s has no table: the policies of --role bucket,writer,admin cover its counters", c.IssuerBucket)
		case role == policy.Bucket && c.Dialect == policy.MinIO:
			return c, nil, usage.Errorf("MinIO applies a bucket's policy only to requests without credentials: " +
				"give its users the policies of --role writer,reader,admin, whose notes have the statement for a public bucket")
		default:
			roles = append(roles, role)
		}
	}
	c.Scopes = p.scopes
	c.ACL = op.settings.Headers.ACL
	c.Region = cmp.Or(op.settings.Given.Region.Value, op.settings.Env.Region)
	c.Account = p.account
	c.Partition = p.partition
	c.Admins = p.admins
	c.Writers = p.writers
	c.Readers = p.readers
	c.KMSKeys = p.keys
	return c, roles, nil
}
