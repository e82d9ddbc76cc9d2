package policy_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/s3fence/s3fence/internal/base/scopename"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/policy"
	"github.com/s3fence/s3fence/internal/testhelp/policytest"
)

// decide returns what the documents for these roles together say to a request of the writer.
func decide(t *testing.T, c policy.Config, action, key string, roles ...policy.Role) policytest.Decision {
	t.Helper()
	docs, _ := documents(t, c, roles...)
	var all []*policytest.Policy
	for _, d := range docs {
		p, err := policytest.Parse(d.JSON())
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, p)
	}
	d, _ := policytest.Decide(policytest.Request{Principal: writer, Action: action, Resource: "arn:aws:s3:::bucket/" + key}, all...)
	return d
}

func urls(prefixes []string) (all []string) {
	for _, p := range prefixes {
		all = append(all, "s3://bucket/"+p)
	}
	return all
}

// A writer may delete what its scope owns. It may never delete a version, another
// guarded key, or s3fence's own objects, wherever those are.
func TestOwnedPrefixes(t *testing.T) {
	for _, dialect := range []policy.Dialect{policy.AWS, policy.MinIO} {
		for _, tt := range []struct {
			prefix, root string
			owned, kept  []string
		}{
			{"reports/", "", []string{"reports/"}, nil},
			{"reports/", "", []string{"reports/", "logs/"}, nil},
			{"reports/", "reports/own", []string{"reports/"}, nil},
			{"reports/2026/", "", []string{"reports/"}, nil},
			{"shared/", "", []string{"reports/"}, nil},
			{"", "", []string{"reports/"}, []string{"shared/a", "reports2"}},
			{"", "reports/own", []string{"reports/"}, []string{"shared/a"}},
			{"", "", []string{""}, nil},
		} {
			t.Run(fmt.Sprint(dialect, tt), func(t *testing.T) {
				c := policy.Config{
					Bucket: "bucket", Prefix: tt.prefix, Owned: urls(tt.owned), RootBucket: "bucket", Root: tt.root, IssuerBucket: "bucket", IssuerPrefix: tt.root,
					Scopes: []string{"nightly"}, Admins: []string{admin}, Dialect: dialect,
				}
				own := strings.TrimLeft(tt.root+"/.s3fence/", "/")
				both := []policy.Role{policy.Bucket, policy.Writer}
				for _, prefix := range append(tt.owned, own+"staging/") {
					for _, action := range []string{"s3:DeleteObject", "s3:GetObject", "s3:PutObjectTagging"} {
						if decide(t, c, action, prefix+"part-0", both...) != policytest.Allowed {
							t.Errorf("%s is not allowed under %q", action, prefix)
						}
					}
					if decide(t, c, "s3:DeleteObjectVersion", prefix+"part-0", both...) != policytest.Denied {
						t.Errorf("versions can be deleted under %q", prefix)
					}
				}
				for _, key := range tt.kept {
					if d := decide(t, c, "s3:DeleteObject", key, both...); d == policytest.Allowed || dialect == policy.AWS && d != policytest.Denied {
						t.Errorf("%s can be deleted", key)
					}
				}
				for _, name := range []string{"scopes/nightly.json", "counters/nightly.json", "items/nightly/key/1/2.json", "profile.json"} {
					for _, role := range both {
						if (role == policy.Writer || dialect == policy.AWS) && decide(t, c, "s3:DeleteObject", own+name, role) != policytest.Denied {
							t.Errorf("the %s policy lets %s be deleted", role, own+name)
						}
					}
				}
			})
		}
	}
	for owned, says := range map[string]string{"reports/daily/": "can't exempt part of a prefix", "\x01": "control characters"} {
		_, _, err := policy.Documents(policy.Config{Bucket: "bucket", Prefix: "reports/", Owned: []string{"s3://bucket/" + owned}}, policy.Writer)
		if err == nil || !strings.Contains(err.Error(), says) {
			t.Errorf("%s: %v", owned, err)
		}
	}
}

// Adoption reads the tags of one version, and a change of encryption keeps a repeatable ETag.
func TestVersionTagsAndEncryption(t *testing.T) {
	c := configs()["plain"]
	for _, role := range []policy.Role{policy.Writer, policy.Reader, policy.Admin} {
		if decide(t, c, "s3:GetObjectVersionTagging", "reports/a", role) != policytest.Allowed {
			t.Errorf("%s can't read the tags of a version", role)
		}
	}
	for _, role := range []policy.Role{policy.Bucket, policy.Writer, policy.Reader} {
		if decide(t, c, "s3:UpdateObjectEncryption", "reports/a", role) != policytest.Denied {
			t.Errorf("the %s policy lets the encryption be changed", role)
		}
	}
}

// Commands and programs look at a folder's name without its slash.
func TestNameOfAFolder(t *testing.T) {
	c := configs()["plain"]
	for _, role := range []policy.Role{policy.Writer, policy.Reader, policy.Admin} {
		if decide(t, c, "s3:GetObject", "reports", role) != policytest.Allowed || decide(t, c, "s3:GetObject", "reports2", role) == policytest.Allowed {
			t.Errorf("%s may read too little or too much", role)
		}
		docs, _ := documents(t, c, role)
		p, err := policytest.Parse(docs[0].JSON())
		if err != nil {
			t.Fatal(err)
		}
		list := policytest.Request{Action: "s3:ListBucket", Resource: "arn:aws:s3:::bucket", Context: map[string][]string{"s3:prefix": {"reports"}}}
		if d, _ := policytest.Decide(list, p); d != policytest.Allowed {
			t.Errorf("%s may not list it", role)
		}
	}
}

// A URL's writer has the fences, lists of owners and counters at and below the URL, and no others.
func TestScopeOfAURL(t *testing.T) {
	c := configs()["url"]
	for url, allowed := range map[string]bool{
		"s3://bucket/reports/": true, "s3://bucket/reports/date=2026-12-26/": true,
		"s3://bucket/": false, "s3://bucket/reports2/": false, "s3://bucket/logs/reports/": false,
	} {
		for _, folder := range []string{"scopes", "claims", "counters"} {
			// A condition on the write is not what is tested here.
			key := engine.ScopeKey("", folder, scopename.Of(url))
			if got := decide(t, c, "s3:AbortMultipartUpload", key, policy.Writer) == policytest.Allowed; got != allowed {
				t.Errorf("%s of %s: %t", folder, url, got)
			}
			if decide(t, c, "s3:DeleteObject", key, policy.Writer) != policytest.Denied {
				t.Errorf("%s can be deleted", key)
			}
		}
	}
	for says, change := range map[string]func(*policy.Config){
		"no wildcards":       func(c *policy.Config) { c.Scopes = []string{"s3://bucket/reports/*"} },
		"not in bucket":      func(c *policy.Config) { c.Scopes = []string{"s3://other/reports/"} },
		"leave out the root": func(c *policy.Config) { c.RootBucket, c.Root = "bucket", "own" },
	} {
		c := configs()["url"]
		change(&c)
		if _, _, err := policy.Documents(c, policy.Writer); err == nil || !strings.Contains(err.Error(), says) {
			t.Errorf("%v, want %s", err, says)
		}
	}
}

// checkItems checks who may use the items of every generation of each URL's scope.
func checkItems(t *testing.T, c policy.Config, urls map[string]bool, roles ...policy.Role) {
	t.Helper()
	for _, role := range roles {
		docs, _ := documents(t, c, role)
		p := parse(t, docs[len(docs)-1].JSON())
		for url, inside := range urls {
			for _, name := range []string{scopename.Of(url), scopename.Nth(url, 2), scopename.Nth(url, 100)} {
				for action, needed := range map[string]bool{"GetItem": true, "UpdateItem": true, "DeleteItem": role == policy.Admin, "PutItem": false, "Query": role == policy.Admin} {
					if got, _ := policytest.Decide(item("dynamodb:"+action, name), p); (got == yes) != (inside && needed) {
						t.Errorf("%s, %s of %s (%s): %s", role, action, url, name, got)
					}
				}
			}
		}
	}
}

func TestItemsOfAURL(t *testing.T) {
	long := strings.Repeat("long", 10)
	for prefix, siblings := range map[string][]string{
		"reports/":                     {"", "reports2/", "report/", "logs/reports/"},
		"date=2026/a b/":               {"date=2026/", "date=2026/a-b/", "date-2026/a b/", "date=2026/a bc/"},
		".hidden/a.json/":              {"-hidden/a.json/", ".hidden/a-json/"},
		"what?/":                       {"whats/"},
		long + "/" + long + "/" + "a/": {long + "/" + long + "/b/", long + "/" + long + "2/a/"},
	} {
		url := "s3://bucket/" + prefix
		c := configs()["url-table"]
		c.Prefix = prefix
		c.Scopes = []string{url}
		urls := map[string]bool{
			url: true, url + "day=1/": true, url + "ü.json/": true, url + strings.Repeat(long+"/", 20): true,
			"s3://bucket2/" + prefix: false, "s3://other/bucket/" + prefix: false,
		}
		for _, sibling := range siblings {
			urls["s3://bucket/"+sibling] = false
		}
		checkItems(t, c, urls, policy.Writer, policy.Admin)
	}
}

// The names of very deep siblings differ only in their hashes.
func TestItemsOfADeepURL(t *testing.T) {
	parent := strings.Repeat("seg/", 22)
	c := configs()["url-table"]
	c.Prefix = parent + "a/"
	url := "s3://bucket/" + c.Prefix
	c.Scopes = []string{url}
	checkItems(t, c, map[string]bool{url: true, "s3://bucket/" + parent + "b/": false, "s3://bucket/" + parent: false}, policy.Writer, policy.Admin)
	if _, notes := documents(t, c, policy.Writer); !strings.Contains(strings.Join(notes, "\n"), "name a shorter prefix") {
		t.Errorf("the notes are %q", notes)
	}
}

func TestItemsBesideOtherScopes(t *testing.T) {
	const url = "s3://bucket/reports/"
	c := configs()["url-table"]
	c.Scopes = append(c.Scopes, "nightly")
	for _, c.URLsInTable = range []bool{true, false} {
		checkItems(t, c, map[string]bool{url: c.URLsInTable, "s3://bucket/reports2/": false}, policy.Writer)
	}

	// One role has the policies of two buckets.
	var both []*policytest.Policy
	for _, bucket := range []string{"bucket", "second"} {
		c := configs()["url-table"]
		c.Bucket = bucket
		c.Scopes = []string{"s3://" + bucket + "/reports/"}
		docs, _ := documents(t, c, policy.Writer)
		both = append(both, parse(t, docs[0].JSON()))
	}
	if got, sid := policytest.Decide(item("dynamodb:UpdateItem", scopename.Of(url)), both...); got != yes {
		t.Errorf("with two policies: %s by %s", got, sid)
	}
}

func TestItemsOfAURLOnMinIO(t *testing.T) {
	c := configs()["url-table"]
	c.Dialect = policy.MinIO
	docs, _ := documents(t, c)
	for _, d := range docs {
		if strings.Contains(string(d.JSON()), "dynamodb") != strings.HasSuffix(d.Name, "table") {
			t.Errorf("%s is %s", d.Name, d.JSON())
		}
	}
	checkItems(t, c, map[string]bool{"s3://bucket/reports/": true, "s3://bucket/reports2/": false}, policy.Writer, policy.Admin)
}

// A global table can lose a replica for good if its policy denies DynamoDB's own role.
func TestTableAdmitsItsServiceRoles(t *testing.T) {
	const (
		replication = "aws-service-role/replication.dynamodb.amazonaws.com/AWSServiceRoleForDynamoDBReplication"
		scaling     = "aws-service-role/dynamodb.application-autoscaling.amazonaws.com/AWSServiceRoleForApplicationAutoScaling_DynamoDBTable"
	)
	docs, _ := documents(t, configs()["plain"], policy.Table)
	table := parse(t, docs[0].JSON())
	for role, want := range map[string]policytest.Decision{
		"111122223333:role/" + replication:                       yes,
		"111122223333:role/" + scaling:                           yes,
		"444455556666:role/" + replication:                       no,
		"111122223333:role/AWSServiceRoleForDynamoDBReplication": no,
	} {
		for _, action := range []string{"PutItem", "DeleteItem", "UpdateTable", "UpdateTimeToLive"} {
			r := item("dynamodb:" + action)
			r.Principal = "arn:aws:iam::" + role
			if got, sid := policytest.Decide(r, parse(t, everything), table); got != want {
				t.Errorf("%s by %s: %s by %q, want %s", action, role, got, sid, want)
			}
		}
	}
}

func TestEveryRoleReadsAnnotations(t *testing.T) {
	docs, _ := documents(t, configs()["plain"], policy.Writer, policy.Reader, policy.Admin)
	for _, d := range docs {
		for _, action := range []string{"GetObjectAnnotation", "GetObjectVersionAnnotation", "ListObjectAnnotations", "ListObjectVersionAnnotations"} {
			for key, want := range map[string]policytest.Decision{"reports/a": yes, "other/a": none} {
				if got, _ := policytest.Decide(on("s3:"+action, key), parse(t, d.JSON())); got != want {
					t.Errorf("%s of %s by the %s: %s, want %s", action, key, d.Name, got, want)
				}
			}
		}
	}
}

// Whatever its root, an exclusive scope looks at the top of the bucket, and leaves a sign there.
func TestLookAndSign(t *testing.T) {
	signs := engine.RootKey("", scopename.SignFolder)
	sign := signs + scopename.Sign("s3://bucket/reports/", "s3://meta/", "nightly")
	for _, dialect := range []policy.Dialect{policy.AWS, policy.MinIO} {
		for _, root := range []string{"", "bucket/", "bucket/team", "meta/", "meta/team"} {
			c := policy.Config{Bucket: "bucket", Prefix: "reports/", Scopes: []string{"nightly"}, Admins: []string{admin}, Dialect: dialect}
			c.RootBucket, c.Root, _ = strings.Cut(root, "/")
			allows := func(role policy.Role, action, resource string, context map[string][]string) bool {
				docs, _ := documents(t, c, role)
				p, err := policytest.Parse(docs[0].JSON())
				if err != nil {
					t.Fatal(err)
				}
				d, _ := policytest.Decide(policytest.Request{Action: action, Resource: "arn:aws:s3:::bucket" + resource, Context: context}, p)
				return d == policytest.Allowed
			}
			for _, role := range []policy.Role{policy.Writer, policy.Admin} {
				for folder, key := range map[string]string{signs: sign, engine.RootKey("", "scopes/"): engine.ScopeFenceKey("", "other")} {
					if !allows(role, "s3:ListBucket", "", map[string][]string{"s3:prefix": {folder}}) || !allows(role, "s3:GetObject", "/"+key, nil) {
						t.Errorf("%s, root %q: the %s may not look at %s", dialect, root, role, folder)
					}
				}
				signs := allows(role, "s3:PutObject", "/"+sign, map[string][]string{"s3:if-none-match": {"*"}})
				if removes := allows(role, "s3:DeleteObject", "/"+sign, nil); signs != (role == policy.Admin) || removes != signs {
					t.Errorf("%s, root %q: the %s may sign: %t, and remove a sign: %t", dialect, root, role, signs, removes)
				}
			}
		}
	}
}

func TestRolesThatWriteReadNotificationsAndACLs(t *testing.T) {
	docs, _ := documents(t, configs()["plain"], policy.Writer, policy.Reader, policy.Admin)
	for _, d := range docs {
		for _, r := range []policytest.Request{bucket("s3:GetBucketNotification"), on("s3:GetObjectAcl", "reports/a"), on("s3:GetObjectVersionAcl", "reports/a")} {
			if got, _ := policytest.Decide(r, parse(t, d.JSON())); (got == yes) != (d.Name != "reader") {
				t.Errorf("%s by the %s: %s", r.Action, d.Name, got)
			}
		}
	}
}

func TestTableAdmitsWritersOfOtherAccounts(t *testing.T) {
	const foreign = "arn:aws:iam::444455556666:role/job"
	for name, scope := range map[string]string{"plain": "nightly", "url-table": scopename.Of("s3://bucket/reports/")} {
		c := configs()[name]
		c.Writers = []string{foreign}
		docs, _ := documents(t, c, policy.Table)
		for _, attempt := range []struct {
			principal string
			request   policytest.Request
			want      policytest.Decision
		}{
			{foreign, item("dynamodb:UpdateItem", scope), yes},
			{foreign, item("dynamodb:GetItem", scope), yes},
			{foreign, item("dynamodb:DescribeTable"), yes},
			{foreign, item("dynamodb:UpdateItem", "other"), none},
			{foreign, item("dynamodb:PutItem", scope), no},
			{stranger, item("dynamodb:UpdateItem", scope), none},
		} {
			attempt.request.Principal = attempt.principal
			if got, _ := policytest.Decide(attempt.request, parse(t, docs[0].JSON())); got != attempt.want {
				t.Errorf("%s, %+v: %s, want %s", name, attempt.request, got, attempt.want)
			}
		}
		c.Scopes = nil
		if _, _, err := policy.Documents(c, policy.Table); !errors.Is(err, policy.ErrNoScope) {
			t.Errorf("%s, without a scope: %v", name, err)
		}
	}
}

func TestNotesOnMissingAccessToTheTable(t *testing.T) {
	const noIssuer, noTablePolicy = "no access to DynamoDB", "gets no token without the table's own policy"
	for _, c := range []struct {
		config string
		role   policy.Role
		note   string
		want   bool
	}{
		{"url", policy.Writer, noIssuer, true},
		{"url", policy.Reader, noIssuer, false},
		{"url-table", policy.Writer, noIssuer, false},
		{"plain", policy.Writer, noIssuer, false},
		{"other-root", policy.Bucket, noTablePolicy, true},
		{"other-root", policy.Table, noTablePolicy, false},
		{"counters-apart", policy.Bucket, noTablePolicy, false},
		{"plain", policy.Bucket, noTablePolicy, false},
	} {
		if _, notes := documents(t, configs()[c.config], c.role); strings.Contains(strings.Join(notes, "\n"), c.note) != c.want {
			t.Errorf("%+v: the notes are %q", c, notes)
		}
	}
}

func TestMonitorOnlyReads(t *testing.T) {
	t.Parallel()
	for name, c := range configs() {
		docs, _ := documents(t, c, policy.Monitor)
		for _, d := range docs {
			var doc struct{ Statement []map[string]any }
			if err := json.Unmarshal(d.JSON(), &doc); err != nil || len(doc.Statement) == 0 {
				t.Fatalf("%s: %v", name, err)
			}
			for _, s := range doc.Statement {
				for _, action := range s["Action"].([]any) {
					if reads := regexp.MustCompile(`:(Get|List|Describe|Scan$|Decrypt$)`).MatchString(action.(string)); s["Effect"] == "Allow" && !reads {
						t.Errorf("%s: the monitor may %s", name, action)
					}
				}
			}
		}
	}
}

// A run records its result with a conditional PUT.
func TestWriterMayRecordItsResult(t *testing.T) {
	t.Parallel()
	for name, scope := range map[string]string{"exclusive": "nightly", "url": scopename.Of("s3://bucket/reports/day=1/")} {
		docs, _ := documents(t, configs()[name], policy.Bucket, policy.Writer)
		r := on("s3:PutObject", engine.ScopeKey("", "claims", scope))
		r.Principal = writer
		r.Context = map[string][]string{"s3:if-match": {`"etag"`}, "s3:ObjectCreationOperation": {"true"}}
		if got, sid := policytest.Decide(r, parse(t, docs[0].JSON()), parse(t, docs[1].JSON())); got != yes {
			t.Errorf("%s: %s by %s", name, got, sid)
		}
	}
}
