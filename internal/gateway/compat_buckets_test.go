package gateway_test

import (
	"net/http"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
)

const changesBucket = "it changes more than an object's bytes, which no token covers: `--allow-bucket-changes`"

// bucketCases cover buckets and object properties other than the bytes.
var bucketCases = []compatCase{
	{name: "test_bucket_head, _notexist", do: func(c *compatClient) string {
		head := func(name *string) string {
			_, err := c.HeadBucket(c.t.Context(), &s3.HeadBucketInput{Bucket: name})
			return said(err)
		}
		return steps(head(c.bucket), head(aws.String("no-such-bucket")))
	}},
	{name: "test_bucket_get_location", do: func(c *compatClient) string {
		out, err := c.GetBucketLocation(c.t.Context(), &s3.GetBucketLocationInput{Bucket: c.bucket})
		if err != nil {
			return said(err)
		}
		return said(nil, string(out.LocationConstraint))
	}},
	{name: "test_bucket_create_exists", do: func(c *compatClient) string {
		_, err := c.CreateBucket(c.t.Context(), &s3.CreateBucketInput{Bucket: c.bucket})
		return said(err)
	}},
	{name: "test_bucket_delete_nonempty", differs: changesBucket, do: func(c *compatClient) string {
		c.put("k", "x")
		_, err := c.DeleteBucket(c.t.Context(), &s3.DeleteBucketInput{Bucket: c.bucket})
		return said(err)
	}},
	{name: "test_set_bucket_tagging", differs: changesBucket, do: func(c *compatClient) string {
		_, err := c.PutBucketTagging(c.t.Context(), &s3.PutBucketTaggingInput{Bucket: c.bucket, Tagging: &types.Tagging{TagSet: []types.Tag{{Key: aws.String("a"), Value: aws.String("b")}}}})
		return said(err)
	}},
	{name: "test_get_tags_acl_public, test_put_obj_tagging", do: func(c *compatClient) string {
		c.put("k", "x")
		_, err := c.PutObjectTagging(c.t.Context(), &s3.PutObjectTaggingInput{Bucket: c.bucket, Key: c.key("k"), Tagging: &types.Tagging{TagSet: []types.Tag{{Key: aws.String("a"), Value: aws.String("b")}}}})
		return steps(said(err), c.tags("k"))
	}},
	{name: "test_lifecycle_set", differs: changesBucket, do: func(c *compatClient) string {
		_, err := c.PutBucketLifecycleConfiguration(c.t.Context(), &s3.PutBucketLifecycleConfigurationInput{Bucket: c.bucket, LifecycleConfiguration: &types.BucketLifecycleConfiguration{
			Rules: []types.LifecycleRule{{ID: aws.String("r"), Status: types.ExpirationStatusEnabled, Filter: &types.LifecycleRuleFilter{Prefix: c.key("old/")}, Expiration: &types.LifecycleExpiration{Days: aws.Int32(30)}}},
		}})
		return said(err)
	}},
	{name: "test_versioning_obj_create_read_remove", differs: "deleting a version can bring an older owner's back", do: func(c *compatClient) string {
		c.put("k", "x")
		_, err := c.DeleteObject(c.t.Context(), &s3.DeleteObjectInput{Bucket: c.bucket, Key: c.key("k"), VersionId: aws.String("8f2ac1d4-5b1e-4c57-9d0a-3e6b7c8d9e0f")})
		return steps(said(err), c.get("k"))
	}},
	{name: "test_object_lock_uploading_obj", differs: "a guarded write can't keep Object Lock", do: func(c *compatClient) string {
		return c.put("k", "x", func(in *s3.PutObjectInput) {
			in.ObjectLockMode, in.ObjectLockRetainUntilDate = types.ObjectLockModeGovernance, aws.Time(time.Now().Add(time.Hour))
		})
	}},
	{name: "test_object_acl_default, test_bucket_acl_default", do: func(c *compatClient) string {
		c.put("k", "x")
		o, err := c.GetObjectAcl(c.t.Context(), &s3.GetObjectAclInput{Bucket: c.bucket, Key: c.key("k")})
		if err != nil {
			return said(err)
		}
		b, err := c.GetBucketAcl(c.t.Context(), &s3.GetBucketAclInput{Bucket: c.bucket})
		if err != nil {
			return said(err)
		}
		return said(nil, len(o.Grants), string(o.Grants[0].Permission), len(b.Grants), string(b.Grants[0].Permission))
	}},
	{name: "test_post_object_anonymous_request", differs: "a browser form upload", do: func(c *compatClient) string {
		body := "--b\r\nContent-Disposition: form-data; name=\"key\"\r\n\r\n" + c.prefix + "k\r\n--b\r\nContent-Disposition: form-data; name=\"file\"\r\n\r\nbar\r\n--b--\r\n"
		r, err := http.NewRequestWithContext(c.t.Context(), http.MethodPost, c.url(), strings.NewReader(body))
		if err != nil {
			return err.Error()
		}
		r.Header.Set("Content-Type", "multipart/form-data; boundary=b")
		return c.answer(r)
	}},
	{name: "SelectObjectContent (mint)", differs: "not passed on", do: func(c *compatClient) string {
		c.put("k", "a,b\n1,2\n")
		_, err := c.SelectObjectContent(c.t.Context(), &s3.SelectObjectContentInput{
			Bucket: c.bucket, Key: c.key("k"), Expression: aws.String("select * from s3object"), ExpressionType: types.ExpressionTypeSql,
			InputSerialization: &types.InputSerialization{CSV: &types.CSVInput{}}, OutputSerialization: &types.OutputSerialization{CSV: &types.CSVOutput{}},
		})
		return said(err)
	}},
}
