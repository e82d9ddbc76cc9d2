package policy

import (
	"slices"
	"strings"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/storetest/storecheck"
)

// A statement of a policy. An empty list is left out.
type statement struct {
	sid, effect string
	principals  []string // "*" is everybody
	actions     []string
	resources   []string
	allBut      []string // NotResource, in place of resources
	condition   object
}

const allow, deny = "Allow", "Deny"

// The actions that a role needs, or that bypass s3fence.
var (
	readObjects = []string{"s3:GetObject", "s3:GetObjectTagging", "s3:GetObjectVersion"}
	// MinIO asks for s3:GetObjectTagging instead.
	readVersionTags = []string{"s3:GetObjectVersionTagging"}
	// The gateway passes these reads on, and an adoption or a move lists annotations first. MinIO has none.
	readAnnotations = []string{"s3:GetObjectAnnotation", "s3:GetObjectVersionAnnotation", "s3:ListObjectAnnotations", "s3:ListObjectVersionAnnotations"}
	// An adoption reads the ACL first. MinIO has none.
	readACLs = []string{"s3:GetObjectAcl", "s3:GetObjectVersionAcl"}
	// HEAD of a missing key returns 403 to callers that may not list.
	listBucket = []string{"s3:ListBucket", "s3:ListBucketVersions"}
	// What the Guard reads before it writes.
	readSettings = []string{"s3:GetBucketLocation", "s3:GetBucketObjectLockConfiguration", "s3:GetBucketVersioning", "s3:GetEncryptionConfiguration"}
	// The gateway and workers read the notification rules before a write that causes another event than the program expects.
	readNotifications = []string{"s3:GetBucketNotification"}

	writeObjects = []string{"s3:AbortMultipartUpload", "s3:ListMultipartUploadParts", "s3:PutObject", "s3:PutObjectTagging"}
	listUploads  = []string{"s3:ListBucketMultipartUploads"}

	deleteObject  = []string{"s3:DeleteObject"}
	deleteObjects = []string{"s3:DeleteObject", "s3:DeleteObjectVersion"}
	// What a writer may do under the prefixes of its scopes, besides writeObjects.
	changeOwned = []string{"s3:DeleteObject", "s3:DeleteObjectTagging"}
	// This action switches an object to SSE-KMS, but keeps its ETag, which can recur.
	changeEncryption = []string{"s3:UpdateObjectEncryption"}
	// Replication into the bucket writes and deletes with no condition.
	replicate = []string{"s3:ReplicateDelete", "s3:ReplicateObject"}
	// The settings that doctor and the first use of a URL read for their warnings.
	readAllSettings = []string{"s3:GetBucketPolicy", "s3:GetLifecycleConfiguration", "s3:GetReplicationConfiguration"}
	changeSettings  = []string{
		"s3:DeleteBucket", "s3:DeleteBucketPolicy", "s3:PutBucketPolicy", "s3:PutBucketVersioning",
		"s3:PutEncryptionConfiguration", "s3:PutLifecycleConfiguration", "s3:PutReplicationConfiguration",
	}
	// Deleting a bucket with all its contents, which only MinIO supports.
	changeMinIO = []string{"s3:ForceDeleteBucket"}

	useScope = []string{"dynamodb:GetItem", "dynamodb:Query", "dynamodb:UpdateItem"}
	// The writers of a URL scope query nothing, and UpdateItem also creates its counter.
	useURLScope = []string{"dynamodb:GetItem", "dynamodb:UpdateItem"}
	// None of these is needed to increment a counter, and each can roll one back.
	changeItems = []string{
		"dynamodb:BatchWriteItem", "dynamodb:BulkPutItems", "dynamodb:DeleteItem", "dynamodb:PartiQLDelete",
		"dynamodb:PartiQLInsert", "dynamodb:PartiQLUpdate", "dynamodb:PutItem",
	}
	changeTable = []string{
		"dynamodb:DeleteResourcePolicy", "dynamodb:DeleteTable", "dynamodb:PutResourcePolicy",
		"dynamodb:UpdateTable", "dynamodb:UpdateTimeToLive",
	}
	// Needed to expire the tokens of old events.
	expireEvents = []string{"dynamodb:DescribeTimeToLive", "dynamodb:UpdateTimeToLive"}
	// A table's own policy can't name these: they create a table.
	makeTable = []string{
		"dynamodb:CreateTable", "dynamodb:ImportTable", "dynamodb:RestoreTableFromAwsBackup",
		"dynamodb:RestoreTableFromBackup", "dynamodb:RestoreTableToPointInTime",
	}
)

// tableServices are the roles in which AWS itself changes a table. Nobody else can assume them. A
// global table that denies the first can lose a replica permanently.
var tableServices = []string{
	"replication.dynamodb.amazonaws.com/AWSServiceRoleForDynamoDBReplication",
	"dynamodb.application-autoscaling.amazonaws.com/AWSServiceRoleForApplicationAutoScaling_DynamoDBTable",
}

// everybodyBut matches everyone except these principals, including callers without an ARN.
func everybodyBut(arns []string) field {
	return field{"ArnNotLike", object{{"aws:PrincipalArn", arns}}}
}

// creates matches the operations that create an object: PutObject, CopyObject and
// CompleteMultipartUpload, but not the earlier steps of an upload. With IfExists, a
// request without the key also matches.
func creates() field { return field{"BoolIfExists", object{{"s3:ObjectCreationOperation", "true"}}} }

// conditional denies every write that does not name what it replaces.
func conditional(resources []string) []statement {
	put := []string{"s3:PutObject"}
	return []statement{
		{
			sid: "DenyUnconditionalWrites", effect: deny, actions: put, resources: resources,
			condition: object{
				{"Null", object{{"s3:if-match", "true"}, {"s3:if-none-match", "true"}}},
				creates(),
			},
		},
		// The Guard sends one ETag, or If-None-Match: *. Any other condition that a store
		// accepts could match an object that the writer never saw.
		{
			sid: "DenyIfMatchAny", effect: deny, actions: put, resources: resources,
			condition: object{{"StringEquals", object{{"s3:if-match", "*"}}}},
		},
		{
			sid: "DenyIfNoneMatchOne", effect: deny, actions: put, resources: resources,
			condition: object{
				{"Null", object{{"s3:if-none-match", "false"}}},
				{"StringNotEquals", object{{"s3:if-none-match", "*"}}},
			},
		},
	}
}

// denyBypasses denies the other ways to bypass s3fence in S3. Deleting a version would make an older fence
// record current, and a change to the settings or the profile could enable any of the other ways.
func (c *Config) denyBypasses(objects, buckets []string) []statement {
	settings := changeSettings
	versions := slices.Concat([]string{"s3:DeleteObjectVersion"}, replicate)
	var all []statement
	if c.Dialect == MinIO {
		settings = slices.Concat(settings, changeMinIO)
	} else {
		// A copy carries its source's fence record.
		all = append(all, statement{
			sid: "DenyCopies", effect: deny, actions: []string{"s3:PutObject"}, resources: objects,
			condition: object{{"Null", object{{"s3:x-amz-copy-source", "false"}}}, creates()},
		})
		versions = append(versions, changeEncryption...)
	}
	all = append(all,
		statement{sid: "DenyVersions", effect: deny, actions: versions, resources: objects},
		statement{sid: "DenySettings", effect: deny, actions: settings, resources: buckets})
	var profiles []string
	for _, b := range c.proven() {
		if in, root := c.profileRoot(b); slices.Contains(buckets, c.bucketARN(in)) {
			profiles = append(profiles, c.object(in, engine.RootKey(root, "profile.json")))
		}
	}
	if len(profiles) > 0 {
		all = append(all, statement{sid: "DenyProfile", effect: deny, actions: []string{"s3:PutObject"}, resources: profiles})
	}
	return all
}

// bucketPolicy is the policy of bucket.
func (c *Config) bucketPolicy(bucket string) []statement {
	objects := c.guarded(bucket)
	arn := []string{c.bucketARN(bucket)}
	all := conditional(objects)
	// A delete would remove a scope's fence, a counter or a key item.
	deletes := []statement{{sid: "DenyDeletes", effect: deny, actions: deleteObject, resources: c.undeletable(bucket)}}
	if a := c.area(bucket); a.whole && a.owned[0] != "" {
		deletable := c.folders(bucket, append([]string{c.staging(bucket)}, a.owned...))
		deletes = append(deletes, statement{sid: "DenyOtherDeletes", effect: deny, actions: deleteObject, allBut: deletable})
	}
	for _, s := range append(c.denyBypasses(objects, arn), deletes...) {
		s.condition = append(slices.Clone(s.condition), everybodyBut(c.Admins))
		all = append(all, s)
	}
	for i := range all {
		all[i].principals = []string{"*"}
	}
	return slices.Concat(all, grantTo("Writers", c.Writers, c.use(bucket, Writer)), grantTo("Readers", c.Readers, c.use(bucket, Reader)))
}

// grantTo turns a role's statements into those of a resource policy for arns, if there are any. Their Sids begin with sid.
func grantTo(sid string, arns []string, ofRole []statement) (all []statement) {
	if len(arns) == 0 {
		return nil
	}
	for _, s := range ofRole {
		s.sid = sid + s.sid
		s.principals = arns
		all = append(all, s)
	}
	return all
}

// use lets a role read the guarded objects in bucket, and lets a writer write them.
func (c *Config) use(bucket string, r Role) []statement {
	switch {
	case !c.onlyCounters(bucket):
	case r == Reader:
		return nil
	case r == Writer:
		return append(c.count(), c.acl(bucket, r)...)
	}
	objects := readObjects
	settings := readSettings
	write := r == Writer
	hasData := c.hasData(bucket)
	if c.Dialect == AWS {
		objects = slices.Concat(objects, readVersionTags)
		if hasData {
			objects = slices.Concat(objects, readAnnotations)
		}
		if hasData && !r.onlyReads() {
			objects = slices.Concat(objects, readACLs)
		}
	}
	if write {
		settings = slices.Concat(settings, listUploads)
	}
	if r == Monitor {
		settings = slices.Concat(settings, listUploads, readAllSettings)
	}
	if !r.onlyReads() && hasData {
		settings = slices.Concat(settings, readNotifications)
	}
	if write && len(c.ofURLs) > 0 && bucket == c.Bucket {
		settings = slices.Concat(settings, readAllSettings)
	} else if write && c.Dialect == MinIO && hasData { // MinIO requires it to read an object's ACL
		settings = slices.Concat(settings, []string{"s3:GetBucketPolicy"})
	}
	all := []statement{{sid: "Read", effect: allow, actions: objects, resources: c.folders(bucket, c.guardedPrefixes(bucket))}}
	if write {
		all = append(all, c.write(bucket)...)
	}
	arn := []string{c.bucketARN(bucket)}
	if c.Dialect == MinIO { // one statement less, so that a writer's policy fits a session policy
		return append(all, statement{sid: "List", effect: allow, actions: slices.Concat(listBucket, settings), resources: arn})
	}
	return append(append(all, c.acl(bucket, r)...),
		statement{sid: "List", effect: allow, actions: listBucket, resources: arn, condition: c.listed(bucket)},
		statement{sid: "Settings", effect: allow, actions: settings, resources: arn})
}

// write lets a writer change the guarded objects in bucket, and the state of its scopes there.
func (c *Config) write(bucket string) (all []statement) {
	a := c.area(bucket)
	where := c.each(bucket, a.data())
	if bucket == c.RootBucket && !c.covers(bucket, engine.RootKey(c.Root, "")) {
		where = append(where, c.ofScopes(slices.Concat(c.Scopes, c.ofURLs), bucket, c.Root, scopesOrClaims)...)
		where = append(where, c.ofScopes(c.ofURLs, bucket, "", "counters")...)
		if len(c.items) == 0 { // otherwise the URL scopes have their key items in the table
			where = append(where, c.itemsOf(c.ofURLs, bucket, "")...)
		}
	}
	if bucket == c.IssuerBucket && !c.covers(bucket, c.counters()) {
		where = append(where, c.countersAndItems()...)
	}
	switch {
	case c.hasData(bucket):
		staged := c.objects(bucket, c.staging(bucket))
		if !c.covers(bucket, c.staging(bucket)) {
			where = append(where, staged)
		}
		all = []statement{{sid: "Owned", effect: allow, actions: changeOwned, resources: c.folders(bucket, a.owned)}}
		if c.Dialect == MinIO { // one statement less, so that the policy fits a session policy
			all[0].resources = append(all[0].resources, staged)
		} else {
			all = append(all, statement{sid: "Staged", effect: allow, actions: deleteObject, resources: []string{staged}})
		}
	case bucket == c.IssuerBucket:
		where = append(where, c.checked(bucket))
	}
	if len(where) > 0 {
		all = append(all, statement{sid: "Write", effect: allow, actions: writeObjects, resources: where})
	}
	return all
}

// countersAndItems returns the ARNs of what the named scopes have in the issuer's bucket.
func (c *Config) countersAndItems() []string {
	return slices.Concat(c.ofScopes(c.Scopes, c.IssuerBucket, c.IssuerPrefix, "counters"), c.itemsOf(c.Scopes, c.IssuerBucket, c.IssuerPrefix))
}

// acl lets a role's writes carry the ACL. MinIO needs no permission for that.
func (c *Config) acl(bucket string, r Role) []statement {
	if c.ACL == "" || r.onlyReads() || c.Dialect == MinIO {
		return nil
	}
	return []statement{{
		sid: "ACL", effect: allow, actions: []string{"s3:PutObjectAcl"}, resources: c.guarded(bucket),
		condition: object{{"StringEquals", object{{"s3:x-amz-acl", c.ACL}}}},
	}}
}

// count lets a writer take numbers from counters in a separate bucket, and use the key items there.
func (c *Config) count() []statement {
	b := c.IssuerBucket
	written := append(c.countersAndItems(), c.checked(b))
	all := []statement{{sid: "Counters", effect: allow, actions: []string{"s3:GetObject", "s3:PutObject"}, resources: written}}
	if in, root := c.profileRoot(b); in == b {
		all = append(all, statement{
			sid: "Profile", effect: allow, actions: []string{"s3:GetObject"}, resources: []string{c.object(in, engine.RootKey(root, "profile.json"))},
		})
	}
	return append(all, statement{sid: "List", effect: allow, actions: []string{"s3:ListBucket"}, resources: []string{c.bucketARN(b)}, condition: c.listed(b)})
}

// checked is the ARN of the objects with which a writer checks whether bucket has changed
// since the store test.
func (c *Config) checked(bucket string) string {
	return c.objects(bucket, engine.RootKey(c.probeRoot(bucket), storecheck.Folder))
}

// listed limits listing to the guarded prefixes. It uses IfExists because the permission
// check for a HEAD of a missing key has no prefix. MinIO has no IfExists.
func (c *Config) listed(bucket string) object {
	if c.area(bucket).whole || c.Dialect == MinIO {
		return nil
	}
	var prefixes []string
	for _, b := range c.guardedPrefixes(bucket) {
		prefixes = append(prefixes, wildcards.Replace(b)+"*")
	}
	for _, name := range names(c.guardedPrefixes(bucket)) {
		prefixes = append(prefixes, wildcards.Replace(name))
	}
	return object{{"StringLikeIfExists", object{{"s3:prefix", prefixes}}}}
}

// s3Statements returns the part of a role's policy that covers objects. It repeats the
// bucket policy's denials, so they apply even if that policy is missing or another policy
// allows more.
func (c *Config) s3Statements(r Role) []statement {
	var all []statement
	for _, b := range c.buckets() {
		for _, s := range c.use(b.name, r) {
			s.sid = b.sid() + s.sid
			all = append(all, s)
		}
	}
	if c.Dialect != MinIO {
		all = append(all, c.keys(r)...)
	}
	objects := c.allGuarded()
	arns := c.bucketARNs()
	if r == Admin {
		all = append(all,
			statement{sid: "AdminObjects", effect: allow, actions: slices.Concat(deleteObjects, writeObjects), resources: objects},
			statement{sid: "AdminBuckets", effect: allow, actions: slices.Concat(readAllSettings, listUploads), resources: arns})
	}
	if c.Dialect == AWS && !r.onlyReads() {
		all = append(all, conditional(objects)...)
	}
	switch r {
	case Writer:
		var kept []string
		for _, b := range c.buckets() {
			kept = append(kept, c.undeletable(b.name)...)
		}
		all = append(all, c.denyBypasses(objects, arns)...)
		all = append(all, statement{sid: "DenyDeletes", effect: deny, actions: deleteObject, resources: kept})
	case Reader, Monitor:
		writes := slices.Concat(deleteObjects, replicate, []string{"s3:PutObject"})
		if c.Dialect == AWS {
			writes = append(writes, changeEncryption...)
		}
		all = append(all, statement{sid: "DenyWrites", effect: deny, actions: writes, resources: objects})
	}
	return all
}

// keys lets a role use the KMS keys of the objects and of the table. Decrypt is also needed for multipart uploads.
func (c *Config) keys(r Role) []statement {
	if len(c.KMSKeys) == 0 {
		return nil
	}
	actions := []string{"kms:Decrypt"}
	if !r.onlyReads() {
		actions = append(actions, "kms:GenerateDataKey")
	}
	return []statement{{sid: "Keys", effect: allow, actions: actions, resources: c.KMSKeys}}
}

// tableStatements returns the part of a role's policy that covers tokens.
func (c *Config) tableStatements(r Role) []statement {
	switch {
	case c.Table == "" || r == Reader:
		return nil
	case r == Monitor:
		return c.monitorOfTable()
	case r == Admin:
		return c.adminOfTable()
	}
	table := []string{c.tableARN()}
	all := c.takeTokens()
	// URLs in several buckets need several policies, which must not deny each other's items.
	if len(c.Scopes) > 0 {
		keys := slices.Concat(c.Scopes, c.items)
		all = append(all, statement{
			sid: "DenyOtherScopes", effect: deny, actions: []string{"dynamodb:UpdateItem"}, resources: table,
			condition: object{{"ForAnyValue:StringNot" + comparison(keys), object{{"dynamodb:LeadingKeys", keys}}}},
		})
	}
	return append(all, statement{sid: "DenyTable", effect: deny, actions: slices.Concat(changeItems, changeTable, makeTable), resources: table})
}

// takeTokens lets a writer take the tokens of its scopes from the table.
func (c *Config) takeTokens() []statement {
	all := slices.Concat(c.allowItems("Tokens", useScope, c.Scopes), c.allowItems("URLTokens", useURLScope, c.items))
	return append(all, statement{sid: "Table", effect: allow, actions: []string{"dynamodb:DescribeTable"}, resources: []string{c.tableARN()}})
}

// adminOfTable returns the administrator's part of [Config.tableStatements]. If all scopes are URLs, it covers only
// their items, the store test's counter, and the keys that status lists.
func (c *Config) adminOfTable() []statement {
	actions := []string{"dynamodb:CreateTable", "dynamodb:DescribeTable"}
	var limited []statement
	if len(c.Scopes) == 0 && len(c.items) > 0 {
		limited = c.allowItems("AdminProfile", slices.Concat(useScope, []string{"dynamodb:PutItem"}), []string{engine.ProfileScope})
		limited = append(limited, c.scanKeys("AdminKeys"))
	} else {
		actions = slices.Concat(actions, useScope, []string{"dynamodb:DeleteItem", "dynamodb:PutItem", "dynamodb:Scan"})
	}
	whole := statement{sid: "AdminTable", effect: allow, resources: []string{c.tableARN()}, actions: slices.Concat(actions, expireEvents)}
	// DeleteItem removes the state of a deleted file, and with Query the key items of a shared scope that was left.
	return slices.Concat([]statement{whole}, c.allowItems("AdminURLs", slices.Concat([]string{"dynamodb:DeleteItem"}, useScope), c.items), limited)
}

// monitorOfTable returns the monitor's part of [Config.tableStatements]. It covers all scopes of the table, because status
// reads every scope of a bucket.
func (c *Config) monitorOfTable() []statement {
	read := statement{sid: "MonitorTable", effect: allow, actions: []string{"dynamodb:DescribeTable", "dynamodb:GetItem"}, resources: []string{c.tableARN()}}
	return []statement{read, c.scanKeys("MonitorKeys")}
}

// scanKeys allows the Scan that lists the scopes of the table, and returns no other attributes.
func (c *Config) scanKeys(sid string) statement {
	return statement{
		sid: sid, effect: allow, actions: []string{"dynamodb:Scan"}, resources: []string{c.tableARN()},
		condition: object{
			{"ForAllValues:StringEquals", object{{"dynamodb:Attributes", []string{"scope", "item"}}}},
			{"StringEqualsIfExists", object{{"dynamodb:Select", "SPECIFIC_ATTRIBUTES"}}},
		},
	}
}

// allowItems allows actions on the items whose partition keys match one of keys, if there are any.
func (c *Config) allowItems(sid string, actions, keys []string) []statement {
	if len(keys) == 0 {
		return nil
	}
	return []statement{{
		sid: sid, effect: allow, actions: actions, resources: []string{c.tableARN()},
		// ForAllValues is true for an empty set.
		condition: object{
			{"ForAllValues:String" + comparison(keys), object{{"dynamodb:LeadingKeys", keys}}},
			{"Null", object{{"dynamodb:LeadingKeys", "false"}}},
		},
	}}
}

// comparison returns the end of the name of the condition operator that matches patterns.
func comparison(patterns []string) string {
	if slices.ContainsFunc(patterns, func(s string) bool { return strings.ContainsAny(s, "*?") }) {
		return "Like"
	}
	return "Equals"
}

// tablePolicy is the table's resource policy. Its denials also apply to the table's own
// account, whatever a role's policy says.
func (c *Config) tablePolicy() []statement {
	exempt := slices.Clone(c.Admins)
	for _, role := range tableServices {
		exempt = append(exempt, "arn:"+c.Partition+":iam::"+c.Account+":role/aws-service-role/"+role)
	}
	all := []statement{{
		sid: "DenyTable", effect: deny, principals: []string{"*"}, resources: []string{c.tableARN()},
		actions:   slices.Concat(changeItems, changeTable),
		condition: object{everybodyBut(exempt)},
	}}
	return append(all, grantTo("Writers", c.Writers, c.takeTokens())...)
}
