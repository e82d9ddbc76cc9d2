package policy_test

import (
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/s3fence/s3fence/internal/policy"
	"github.com/s3fence/s3fence/internal/testhelp/policytest"
	"github.com/s3fence/s3fence/internal/testhelp/servers"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
)

const (
	admin    = "arn:aws:iam::111122223333:role/admin"
	writer   = "arn:aws:iam::111122223333:role/job"
	stranger = "arn:aws:iam::444455556666:user/eve"
)

// configs returns the configs of the golden documents, by name.
func configs() map[string]policy.Config {
	plain := policy.Config{
		Bucket: "bucket", Prefix: "reports/", Region: "eu-central-1", Account: "111122223333",
		Table: "s3fence", Scopes: []string{"nightly", "nightly/report"}, Admins: []string{admin},
	}
	whole := plain
	whole.Prefix, whole.Region, whole.Account, whole.Scopes = "", "", "", []string{"nightly/*"}
	whole.KMSKeys = []string{"arn:aws:kms:eu-central-1:111122223333:key/1234abcd-12ab-34cd-56ef-1234567890ab"}
	other := plain
	other.RootBucket, other.Root = "roots", "s3fence"
	other.Prefix = "odd $*? \\\"%{x}${y}/"
	other.Writers = []string{"arn:aws:iam::444455556666:role/job"}
	other.Readers = []string{"arn:aws:iam::444455556666:role/reader", "arn:aws:iam::444455556666:user/ann"}
	other.Admins = append(other.Admins, "arn:aws:iam::111122223333:role/aws-reserved/sso.amazonaws.com/*/AWSReservedSSO_Admin_*")
	minio := plain
	minio.Dialect = policy.MinIO
	counters := plain
	counters.Table, counters.IssuerBucket, counters.IssuerPrefix = "", "bucket", "team"
	apart := other
	apart.Table, apart.IssuerBucket, apart.Prefix = "", "counters", "reports/"
	minioCounters := minio
	minioCounters.Table, minioCounters.IssuerBucket = "", "counters"
	exclusive := whole
	exclusive.Owned = []string{"s3://bucket/reports/", "s3://bucket/logs/"}
	url := plain
	url.Scopes, url.ACL = []string{"s3://bucket/reports"}, "bucket-owner-full-control"
	inTable := plain
	inTable.Scopes = []string{"s3://bucket/reports/"}
	inTable.URLsInTable = true
	several := counters
	several.Owned, several.Scopes, several.IssuerPrefix = []string{"s3://other/in"}, []string{"uploads"}, ""
	return map[string]policy.Config{
		"two-buckets": several,
		"url-table":   inTable,
		"url":         url,
		"exclusive":   exclusive,
		"plain":       plain, "whole-bucket": whole, "other-root": other, "minio": minio,
		"counters": counters, "counters-apart": apart, "counters-minio": minioCounters,
	}
}

func documents(t testing.TB, c policy.Config, roles ...policy.Role) ([]policy.Document, []string) {
	t.Helper()
	if len(roles) == 0 {
		roles = policy.Roles()
	}
	docs, notes, err := policy.Documents(c, roles...)
	if err != nil {
		t.Fatal(err)
	}
	return docs, notes
}

const (
	yes  = policytest.Allowed
	no   = policytest.Denied
	none = policytest.Implicit
)

var everything = []byte(`{"Version": "2012-10-17", "Statement": [{"Sid": "All", "Effect": "Allow", "Action": ["*"], "Resource": ["*"]}]}`)

func parse(t testing.TB, text []byte) *policytest.Policy {
	t.Helper()
	p, err := policytest.Parse(text)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

func minioBucket(t *testing.T, s *servers.Server) (*s3.Client, string) {
	t.Helper()
	root, name := serverstest.S3Client(s), serverstest.Name(t)
	if _, err := root.CreateBucket(t.Context(), &s3.CreateBucketInput{Bucket: &name}); err != nil {
		t.Fatal(err)
	}
	if _, err := root.PutBucketVersioning(t.Context(), &s3.PutBucketVersioningInput{
		Bucket: &name, VersioningConfiguration: &types.VersioningConfiguration{Status: types.BucketVersioningStatusEnabled},
	}); err != nil {
		t.Fatal(err)
	}
	return root, name
}
