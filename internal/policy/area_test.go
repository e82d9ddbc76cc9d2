package policy_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/s3fence/s3fence/internal/base/scopename"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/policy"
	"github.com/s3fence/s3fence/internal/testhelp/policytest"
)

// allows reports whether a role's policies, together with the bucket's, allow an action on the object at path, which is
// BUCKET/KEY. A PUT has a condition, unless the action is "unconditional".
func allows(t *testing.T, c policy.Config, role policy.Role, action, path string) bool {
	t.Helper()
	r := policytest.Request{Principal: writer, Action: "s3:" + action, Resource: "arn:aws:s3:::" + path}
	name, key, _ := strings.Cut(path, "/")
	switch action {
	case "unconditional":
		r.Action = "s3:PutObject"
	case "PutObject":
		r.Context = map[string][]string{ifMatch: {etag}}
	case "ListBucket":
		r.Resource = "arn:aws:s3:::" + name
		r.Context = map[string][]string{prefix: {key}}
	}
	if role == policy.Admin {
		r.Principal = admin
	}
	var all []*policytest.Policy
	docs, _ := documents(t, c, policy.Bucket, role)
	for _, d := range docs {
		if d.On == "" || d.On == name {
			all = append(all, parse(t, d.JSON()))
		}
	}
	d, _ := policytest.Decide(r, all...)
	return d == yes
}

func TestNamedScopeInTwoBuckets(t *testing.T) {
	c := configs()["two-buckets"]
	for _, tt := range []struct {
		action, path  string
		writer, admin bool
	}{
		{"PutObject", "other/in/k", true, true},
		{"DeleteObject", "other/in/k", true, true},
		{"DeleteObject", "bucket/reports/k", true, true},
		{"GetObjectTagging", "other/in/k", true, true},
		{"ListBucket", "other/in/", true, true},
		{"PutObject", "other/.s3fence/staging/1", true, true},
		{"DeleteObject", "other/.s3fence/staging/1", true, true},
		{"GetObject", "bucket/.s3fence/scopes/another.json", true, true},
		{"GetObject", "other/.s3fence/scopes/another.json", true, true},
		{"GetObject", "bucket/other/.s3fence/profile.json", true, true},
		{"PutObject", "bucket/other/.s3fence/profile.json", false, true},
		{"PutObject", "other/.s3fence/scopes/uploads.json", false, true}, // the conversion's signpost
		{"PutObject", "other/.s3fence/prefixes/sign.json", false, true},
		{"DeleteObject", "other/.s3fence/scopes/uploads.json", false, true},
		{"DeleteObjectVersion", "other/in/k", false, true},
		{"unconditional", "other/in/k", false, false},
		{"PutObject", "other/reports/k", false, false},
		{"DeleteObject", "bucket/in/k", false, false},
	} {
		for role, want := range map[policy.Role]bool{policy.Writer: tt.writer, policy.Admin: tt.admin} {
			if allows(t, c, role, tt.action, tt.path) != want {
				t.Errorf("%s of %s by the %s: want %t", tt.action, tt.path, role, want)
			}
		}
	}
	docs, notes := documents(t, c, policy.Bucket)
	if len(docs) != 2 || docs[1].Name != "bucket-2" || docs[1].On != "other" || !slices.Contains(notes, "bucket-2 is the policy of the bucket other") {
		t.Errorf("%d documents, with the notes %q", len(docs), notes)
	}
}

func TestItemsInABucket(t *testing.T) {
	whole := configs()["counters"]
	whole.Prefix = ""
	for name, tt := range map[string]struct {
		c                  policy.Config
		bucket, root, mine string
	}{
		"beside the data":  {configs()["counters"], "bucket", "team", "nightly"},
		"in a third place": {configs()["counters-apart"], "counters", "", "nightly/report"},
		"on MinIO":         {configs()["counters-minio"], "counters", "", "nightly"},
		"of a URL":         {configs()["url"], "bucket", "", scopename.Of("s3://bucket/reports/")},
		"in a whole scope": {whole, "bucket", "team", "nightly"},
	} {
		item := func(scope string) string {
			return tt.bucket + "/" + engine.ScopeKey(tt.root, "items", scope+"/key/8c1d0f2ab64e97d3/ab12")
		}
		for action, want := range map[string]bool{
			"GetObject": true, "PutObject": true, "ListBucket": true,
			"DeleteObject": false, "DeleteObjectVersion": false, "unconditional": tt.c.Dialect == policy.MinIO,
		} {
			if allows(t, tt.c, policy.Writer, action, item(tt.mine)) != want {
				t.Errorf("%s: %s by the writer: want %t", name, action, want)
			}
		}
		if tt.c.Prefix != "" && allows(t, tt.c, policy.Writer, "PutObject", item("nightly2")) {
			t.Errorf("%s: the writer can change another scope's item", name)
		}
		for _, action := range []string{"ListBucket", "GetObject", "PutObject", "DeleteObject"} { // to convert and to leave
			if !allows(t, tt.c, policy.Admin, action, item(tt.mine)) {
				t.Errorf("%s: the administrator lacks %s", name, action)
			}
		}
		if !allows(t, tt.c, policy.Monitor, "GetObject", item(tt.mine)) {
			t.Errorf("%s: the monitor can't read it", name)
		}

		covered := false
		for _, r := range policy.Lifecycles(tt.c)[tt.bucket].Rules {
			if strings.HasPrefix(item(tt.mine), tt.bucket+"/"+r.Filter.Prefix) {
				covered = r.NoncurrentVersionExpiration.NoncurrentDays > 0
				if r.Expiration != nil {
					t.Errorf("%s: the rule %s expires a current item", name, r.ID)
				}
			}
		}
		if !covered {
			t.Errorf("%s: no rule removes the old versions of an item", name)
		}
	}
}

func TestLifecycleOfASecondBucket(t *testing.T) {
	rules := policy.Lifecycles(configs()["two-buckets"])["other"].Rules
	if len(rules) != 1 || rules[0].Filter.Prefix != ".s3fence/staging/" {
		t.Errorf("%+v", rules)
	}
}
