// Package policy generates the policies that stop writers from bypassing s3fence: for
// the bucket, for the issuer's counters, and for the roles that write, read and
// administer.
//
//	docs, notes, err := policy.Documents(policy.Config{
//		Bucket: "bucket", Prefix: "reports/", Table: "s3fence", Scopes: []string{"nightly"},
//		Admins: []string{"arn:aws:iam::111122223333:role/admin"},
//	}, policy.Bucket, policy.Writer)
//
// The functions are pure: nothing is read from the environment and nothing is sent.
// docs/reference/policy.md says what the policies deny, and what no policy can stop.
package policy

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/s3fence/s3fence/internal/base/scopename"
	"github.com/s3fence/s3fence/internal/engine"
)

// A Role identifies who or what a document is for.
type Role string

// The roles.
const (
	// Bucket is the bucket's own policy. If prefixes, the root or the counters are in another
	// bucket, each bucket gets a policy.
	Bucket Role = "bucket"
	// Table is the DynamoDB table's own policy.
	Table Role = "table"
	// Writer may write through s3fence, and take tokens for its scopes.
	Writer Role = "writer"
	// Reader may read.
	Reader Role = "reader"
	// Monitor may read, and inspect scopes, counters and leases.
	Monitor Role = "monitor"
	// Admin may run init, adopt objects, test the store, audit and delete. Other
	// policies must grant anything else that the denials leave open to an administrator,
	// such as the bucket's settings.
	Admin Role = "admin"
)

// Roles returns all roles, in the order of their documents.
func Roles() []Role { return []Role{Bucket, Table, Writer, Reader, Monitor, Admin} }

// onlyReads reports whether the role writes nothing.
func (r Role) onlyReads() bool { return r == Reader || r == Monitor }

// A Dialect is the policy language of one kind of server.
type Dialect string

// The dialects.
const (
	AWS Dialect = "aws"
	// MinIO has no policy conditions for If-Match and If-None-Match, and applies a
	// bucket's policy only to requests without credentials. The notes say what it can
	// enforce.
	MinIO Dialect = "minio"
)

// A Config says what to guard, and from whom.
type Config struct {
	// Bucket and Prefix name a prefix that the scopes own: its keys are guarded, and writers may delete
	// them. Bucket is required; an empty Prefix means the whole bucket.
	Bucket, Prefix string
	// Owned are the URLs of more such prefixes, in any bucket. If some are in Bucket and Prefix is empty,
	// all keys of that bucket are guarded, but writers may delete only under those prefixes. None may
	// lie inside any other Prefix.
	Owned []string
	// RootBucket and Root are where s3fence's own objects are: <Root>/.s3fence/, and for each
	// other bucket also <Root>/<that bucket>/.s3fence/. RootBucket defaults to Bucket,
	// and Root to the top level.
	RootBucket, Root string
	// IssuerBucket and IssuerPrefix are where an S3 issuer keeps its counters:
	// <IssuerPrefix>/.s3fence/counters/, with the key items of shared scopes in items/ beside it. If IssuerBucket
	// is empty, the tokens come from Table, or from elsewhere.
	IssuerBucket, IssuerPrefix string
	// Partition is an AWS partition, such as aws, aws-cn, aws-us-gov or aws-eusc. Default: derived from Region, otherwise
	// from the first ARN given, otherwise aws.
	Partition string
	// Region and Account locate the table. Default: any, in which case there is no table policy.
	Region, Account string
	// Table is the name or the ARN of the issuer's DynamoDB table. An ARN replaces Region, and must agree with
	// Partition and Account if they are set. Empty leaves DynamoDB out: tokens come from elsewhere.
	Table string
	// Scopes are the scopes whose tokens a writer may take. A trailing asterisk matches all
	// scopes with that prefix. The URL of a prefix in Bucket stands for the scopes of that
	// prefix and of everything under it, and adds the prefix to Owned. Required for a
	// writer.
	Scopes []string
	// URLsInTable says that the URL scopes among Scopes keep their counters in Table, and not in their bucket.
	URLsInTable bool
	// Admins are the ARNs of roles and users to whom the denials of deletes and
	// settings don't apply; * and ? are wildcards in a name. Required for a bucket
	// and a table: without an administrator, only the account's root user could
	// undo the denials.
	Admins []string
	// Writers and Readers are ARNs that the bucket's policy grants access to, for roles
	// and users in other accounts. The table's policy lets Writers take tokens. Those in
	// the bucket's own account need only their role's policy.
	Writers, Readers []string
	// KMSKeys are the ARNs of the keys that the objects or the table are encrypted with.
	// None: no customer key.
	KMSKeys []string
	// ACL is the canned ACL that writes may carry. Default: none.
	ACL string
	// Dialect is the policy language. Default: AWS.
	Dialect Dialect

	areas  []area   // the buckets with guarded keys, Bucket first
	noRoot bool     // no root was set: the bucket of the counters has its profile at its top level
	ofURLs []string // the URL scopes, which are not in Scopes
	items  []string // the patterns for the partition keys of the URL scopes in Table
	deep   []string // the URLs whose patterns in items leave out the scopes below them
}

// A Document is one policy, and what it is to be attached to.
type Document struct {
	// Name is the role's name, with the suffix -2, -3 and so on for the further buckets with
	// prefixes, -root for the root's bucket, -issuer for
	// the counters' bucket, -table for the part of a role that MinIO can't hold, and
	// -denials for the part that does not fit into one managed policy.
	Name string
	// On is the bucket's name or the table's ARN for a resource policy, and empty for a
	// role's policy.
	On string
	// statements of the policy.
	statements []statement
}

// Documents returns the documents for roles, and human-readable notes on what they leave
// out. The error lists every problem with c. A document that is larger than AWS accepts
// is an error as well.
func Documents(c Config, roles ...Role) (docs []Document, notes []string, err error) {
	mayUseTable := c.Table != "" // settle drops a table that no scope is known to use
	if err := c.settle(roles); err != nil {
		return nil, nil, err
	}
	for _, r := range Roles() {
		if !slices.Contains(roles, r) {
			continue
		}
		d, n := c.role(r)
		docs = append(docs, d...)
		notes = append(notes, n...)
	}
	if c.Dialect == MinIO {
		notes = append(notes,
			"MinIO has no policy conditions for If-Match and If-None-Match: "+
				"nothing stops a writer that bypasses s3fence from writing unconditionally; only deletes of versions and changes of settings are denied",
			"attach each to a user or a group, not to the bucket: MinIO applies a bucket's policy only to requests without credentials")
		for _, b := range c.buckets() {
			notes = append(notes, c.hideOnMinIO(b.name))
		}
	} else if slices.Contains(roles, Writer) && c.covers(c.RootBucket, engine.RootKey(c.Root, "")) {
		notes = append(notes, fmt.Sprintf(
			"%s holds s3fence's own objects as well: a writer can raise the fences of other scopes; guard a prefix to prevent that", c.url(c.RootBucket)))
	}
	if slices.Contains(roles, Writer) && c.covers(c.IssuerBucket, c.counters()) {
		notes = append(notes, fmt.Sprintf(
			"%s holds the counters as well: a writer can roll back the counters of other scopes; "+
				"guard a prefix, or keep the counters in another bucket, to prevent that", c.url(c.IssuerBucket)))
	}
	usesCounters := len(c.Writers) > 0 || slices.ContainsFunc(roles, func(r Role) bool { return r == Writer || r == Monitor || r == Admin || r == Table })
	if usesCounters && mayUseTable && len(c.ofURLs) > 0 && !c.URLsInTable {
		notes = append(notes, NoteNoIssuer)
	}
	if len(c.Writers) > 0 && c.Table != "" && !slices.ContainsFunc(docs, func(d Document) bool { return d.Name == string(Table) }) {
		notes = append(notes, NoteNoTokens)
	}
	notes = append(notes, "under the prefixes of a scope, no policy can tell a guarded delete from another: "+
		"allow s3:DeleteObject there to its writers only")
	for _, url := range c.deep {
		notes = append(notes, fmt.Sprintf("%s is so deep that no pattern matches only the scopes below it, so the table is allowed only for its own scope: "+
			"for scopes below it, such as those of files, name a shorter prefix", url))
	}
	var errs []error
	for _, d := range docs {
		errs = append(errs, d.checkSize())
	}
	return docs, notes, errors.Join(errs...)
}

// role returns the documents of one role.
func (c *Config) role(r Role) (docs []Document, notes []string) {
	name := string(r)
	add := func(name, on string, s []statement) {
		if len(s) > 0 {
			docs = append(docs, Document{name, on, s})
		}
	}
	switch {
	case r == Bucket && c.Dialect == MinIO: // the dialect's note says why
	case r == Bucket:
		for _, b := range c.buckets() {
			add(strings.TrimSuffix(name+"-"+b.what, "-"), b.name, append(c.bucketPolicy(b.name), c.hideFromVisitors(b.name)...))
			if b.name != c.Bucket && c.hasData(b.name) {
				notes = append(notes, name+"-"+b.what+" is the policy of the bucket "+b.name)
			}
		}
		notes = append(notes, "a bucket has one policy: put-bucket-policy replaces what is there; add its statements to these first")
	case r == Table && (c.Table == "" || len(c.Admins) == 0):
	case r == Table && !c.knowsTable():
		notes = append(notes, NoteNoTable)
	case r == Table:
		add(name, c.tableARN(), c.tablePolicy())
	case c.Dialect == MinIO:
		docs = append(docs, Document{Name: name, statements: c.s3Statements(r)}.fitSession())
		if table := c.tableStatements(r); len(table) > 0 {
			add(name+"-table", "", slices.Concat(table, c.keys(r)))
		}
		if c.Table != "" && r == Writer {
			notes = append(notes, "the -table policies are for the roles in AWS that use DynamoDB: MinIO does not accept dynamodb actions")
		}
	default:
		return Document{Name: name, statements: slices.Concat(c.s3Statements(r), c.tableStatements(r))}.fit()
	}
	return docs, notes
}

// url returns the URL of the first guarded prefix in bucket.
func (c *Config) url(bucket string) string { return "s3://" + bucket + "/" + c.area(bucket).data()[0] }

func (c *Config) knowsTable() bool { return c.Region != "*" && c.Account != "*" }

// covers reports whether a writer may write the keys in bucket that start with begin.
func (c *Config) covers(bucket, begin string) bool {
	return under(begin, c.area(bucket).data())
}

// under reports whether key begins with one of prefixes.
func under(key string, prefixes []string) bool {
	return slices.ContainsFunc(prefixes, func(p string) bool { return strings.HasPrefix(key, p) })
}

// outermost returns prefixes without those that an earlier one covers.
func outermost(prefixes []string) (all []string) {
	for _, p := range prefixes {
		if !under(p, all) {
			all = append(all, p)
		}
	}
	return all
}

// each returns the ARNs of all keys in bucket that begin with one of prefixes.
func (c *Config) each(bucket string, prefixes []string) (arns []string) {
	for _, p := range prefixes {
		arns = append(arns, c.objects(bucket, p))
	}
	return arns
}

// names returns the prefixes that end in a slash, without that slash. Commands and programs
// check for an object with such a name before they treat the name as a prefix.
func names(prefixes []string) (all []string) {
	for _, p := range prefixes {
		if name, ok := strings.CutSuffix(p, "/"); ok && name != "" && !engine.IsOwn(p) {
			all = append(all, name)
		}
	}
	return all
}

// folders is like each, but adds the ARNs of the keys that names returns.
func (c *Config) folders(bucket string, prefixes []string) []string {
	arns := c.each(bucket, prefixes)
	for _, name := range names(prefixes) {
		arns = append(arns, c.object(bucket, name))
	}
	return arns
}

// counters is the key prefix of all counters.
func (c *Config) counters() string { return engine.RootKey(c.IssuerPrefix, "counters/") }

// bucketItems is the key prefix of the key items beside those counters.
func (c *Config) bucketItems() string { return engine.RootKey(c.IssuerPrefix, "items/") }

// objects is the ARN of all keys that begin with prefix.
func (c *Config) objects(bucket, prefix string) string {
	return c.object(bucket, prefix) + "*"
}

func (c *Config) object(bucket, key string) string {
	return c.bucketARN(bucket) + "/" + wildcards.Replace(key)
}

func (c *Config) bucketARN(bucket string) string { return "arn:" + c.s3Partition() + ":s3:::" + bucket }

// MinIO's ARNs use the aws partition.
func (c *Config) s3Partition() string {
	if c.Dialect == MinIO {
		return "aws"
	}
	return c.Partition
}

func (c *Config) tableARN() string {
	return fmt.Sprintf("arn:%s:dynamodb:%s:%s:table/%s", c.Partition, c.Region, c.Account, c.Table)
}

// guardedPrefixes returns the prefixes of all guarded keys in bucket: the configured ones and
// the locations of s3fence's own objects.
func (c *Config) guardedPrefixes(bucket string) []string {
	return outermost(slices.Concat(c.area(bucket).data(), c.own(bucket)))
}

// own returns the prefixes of s3fence's own objects in bucket.
func (c *Config) own(bucket string) []string {
	var all []string
	add := func(in, begin string) {
		if in == bucket {
			all = append(all, begin)
		}
	}
	add(c.RootBucket, engine.RootKey(c.Root, ""))
	for _, b := range c.proven() {
		in, root := c.profileRoot(b)
		add(in, engine.RootKey(root, ""))
		add(b, engine.RootKey(c.probeRoot(b), ""))
	}
	if c.IssuerBucket != "" {
		add(c.IssuerBucket, c.counters())
		add(c.IssuerBucket, c.bucketItems())
	}
	for _, a := range c.areas { // whatever its root, a scope checks for overlaps and writes its signs at the bucket's top level
		add(a.bucket, engine.RootKey("", "scopes/"))
		add(a.bucket, engine.RootKey("", scopename.SignFolder))
	}
	return outermost(all)
}

// proven returns the buckets that are written to. Each has a profile unless it is on AWS.
func (c *Config) proven() (buckets []string) {
	for _, a := range c.areas {
		buckets = append(buckets, a.bucket)
	}
	if c.IssuerBucket != "" && !c.hasData(c.IssuerBucket) {
		buckets = append(buckets, c.IssuerBucket)
	}
	return buckets
}

// profileRoot is the root of the profile of bucket, and the bucket that it is in.
func (c *Config) profileRoot(bucket string) (in, root string) {
	if c.noRoot && !c.hasData(bucket) { // the root of a scope's fence has the profiles of all its buckets
		return bucket, ""
	}
	return c.RootBucket, engine.ProfileRoot(bucket, c.RootBucket, c.Root)
}

// probeRoot is the root of what doctor writes into bucket itself.
func (c *Config) probeRoot(bucket string) string {
	if c.RootBucket == bucket {
		return c.Root
	}
	return ""
}

// guarded returns the ARNs of all guarded objects in bucket.
func (c *Config) guarded(bucket string) []string { return c.each(bucket, c.guardedPrefixes(bucket)) }

// staging is the prefix in bucket where a writer stages data before copying it into
// place. The writer removes these objects itself.
func (c *Config) staging(bucket string) string {
	return engine.RootKey(c.probeRoot(bucket), "staging/")
}

// ownNames are the name prefixes of s3fence's own objects other than staging/: claims/, counters/, items/,
// prefixes/, probe-, profile.json and scopes/. They are as short as possible, since MinIO
// limits a session policy to 2,048 characters.
var ownNames = []string{"c", "i", "p", "sc"}

// undeletable returns the ARNs of s3fence's own objects in bucket that no writer may delete. A
// policy can't exclude part of a prefix, so it names the neighbours of the staged objects.
func (c *Config) undeletable(bucket string) (arns []string) {
	for _, own := range c.own(bucket) {
		if !c.hasData(bucket) || !strings.HasPrefix(c.staging(bucket), own) {
			arns = append(arns, c.objects(bucket, own))
			continue
		}
		for _, name := range ownNames {
			arns = append(arns, c.objects(bucket, own+name))
		}
	}
	return arns
}

func (c *Config) allGuarded() []string {
	var arns []string
	for _, b := range c.buckets() {
		arns = append(arns, c.guarded(b.name)...)
	}
	return arns
}

// A usedBucket is a bucket that a config names.
type usedBucket struct {
	name string
	what string // its purpose: "" for Bucket, a number for another bucket with guarded objects, root or issuer
}

// sid returns what the Sids of a role's statements for the bucket begin with.
func (b usedBucket) sid() string {
	switch b.what {
	case "":
		return ""
	case "root":
		return "Root"
	case "issuer":
		return "Issuer"
	}
	return "Bucket" + b.what
}

func (c *Config) buckets() []usedBucket {
	all := []usedBucket{{c.Bucket, ""}}
	for i, a := range c.areas[1:] {
		all = append(all, usedBucket{a.bucket, strconv.Itoa(i + 2)})
	}
	for _, b := range []usedBucket{{c.RootBucket, "root"}, {c.IssuerBucket, "issuer"}} {
		if b.name != "" && !slices.ContainsFunc(all, func(a usedBucket) bool { return a.name == b.name }) {
			all = append(all, b)
		}
	}
	return all
}

// onlyCounters reports whether bucket holds only counters, so that only roles that take
// tokens need it.
func (c *Config) onlyCounters(bucket string) bool {
	return !c.hasData(bucket) && bucket != c.RootBucket
}

func (c *Config) bucketARNs() []string {
	var arns []string
	for _, b := range c.buckets() {
		arns = append(arns, c.bucketARN(b.name))
	}
	return arns
}

// scopesOrClaims matches "scopes" and "claims", which hold a scope's fence and its list of
// owners, and none of s3fence's other prefixes. Two ARNs per scope would not fit into the
// policy of a writer with many scopes.
const scopesOrClaims = "?????s"

// ofScopes returns the ARNs of the scopes' objects under <root>/.s3fence/<folder>/. The folder
// argument may contain wildcards.
func (c *Config) ofScopes(scopes []string, bucket, root, folder string) []string {
	var arns []string
	for _, s := range scopes {
		begin, any := strings.CutSuffix(s, "*")
		name := strings.TrimPrefix(engine.ScopeKey("", folder, begin), engine.OwnPrefix) // a scope has no wildcards
		if any {
			name = strings.TrimSuffix(name, ".json") + "*"
		}
		arns = append(arns, c.object(bucket, engine.RootKey(root, ""))+name)
	}
	return arns
}

// itemsOf returns the ARNs of the scopes' key items under <root>/.s3fence/items/.
func (c *Config) itemsOf(scopes []string, bucket, root string) []string {
	var patterns []string
	for _, s := range scopes {
		if !strings.HasSuffix(s, "*") {
			s += "/key/*"
		}
		patterns = append(patterns, s)
	}
	return c.ofScopes(patterns, bucket, root, "items")
}
