package gateway_test

import (
	"fmt"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
)

const minPart = 5 << 20

// uploadCases cover multipart uploads.
var uploadCases = []compatCase{
	{name: "test_multipart_upload", do: func(c *compatClient) string {
		u := c.begin("k", func(in *s3.CreateMultipartUploadInput) {
			in.ContentType, in.Metadata = aws.String("text/bla"), map[string]string{"foo": "bar"}
		})
		said := u.complete(u.part(1, strings.Repeat("a", minPart)), u.part(2, "end"))
		h := c.head("k")
		return steps(said, c.get("k"), fmt.Sprint(h.Metadata, *h.ContentType, strings.HasSuffix(*h.ETag, `-2"`)))
	}},
	{name: "test_multipart_upload_empty", differs: "AWS answers as the gateway does", do: func(c *compatClient) string { return c.begin("k").complete() }},
	{name: "test_multipart_upload_small, _overwrite_existing_object", do: func(c *compatClient) string {
		c.put("k", "before")
		u := c.begin("k")
		return steps(u.complete(u.part(1, "small")), c.get("k"))
	}},
	{name: "test_multipart_upload_size_too_small", do: func(c *compatClient) string {
		u := c.begin("k")
		return steps(u.complete(u.part(1, "too small"), u.part(2, "end")), c.get("k"))
	}},
	{name: "test_multipart_upload_missing_part, _incorrect_etag", do: func(c *compatClient) string {
		u := c.begin("k")
		one := u.part(1, "one")
		none, other := one, one
		none.PartNumber, other.ETag = aws.Int32(9999), aws.String(`"ffffffffffffffffffffffffffffffff"`)
		return steps(u.complete(none), u.complete(other), c.get("k"))
	}},
	{name: "test_multipart_upload_resend_part", do: func(c *compatClient) string {
		u := c.begin("k")
		u.part(1, strings.Repeat("a", minPart))
		two := u.part(2, "end")
		return steps(u.complete(u.part(1, strings.Repeat("b", minPart+1)), two), c.get("k"))
	}},
	{name: "test_abort_multipart_upload", do: func(c *compatClient) string {
		u := c.begin("k")
		one := u.part(1, "x")
		return steps(u.abort(), u.complete(one), c.get("k"))
	}},
	{name: "test_abort_multipart_upload_not_found", do: func(c *compatClient) string {
		u := &compatUpload{c, "k", "56788"}
		return u.abort()
	}},
	{name: "test_list_multipart_upload, listed parts", do: func(c *compatClient) string {
		u := c.begin("k")
		u.part(1, strings.Repeat("a", minPart))
		u.part(7, "end")
		out, err := c.ListParts(c.t.Context(), &s3.ListPartsInput{Bucket: c.bucket, Key: c.key("k"), UploadId: &u.id})
		if err != nil {
			return err.Error()
		}
		var all []string
		for _, p := range out.Parts {
			all = append(all, fmt.Sprint(*p.PartNumber, "=", *p.Size))
		}
		ups, err := c.ListMultipartUploads(c.t.Context(), &s3.ListMultipartUploadsInput{Bucket: c.bucket, Prefix: c.key("k")})
		return steps(strings.Join(all, ","), said(err, len(ups.Uploads)))
	}},
	{name: "test_multipart_copy_small, _invalid_range, _special_names", do: func(c *compatClient) string {
		var all []string
		for _, name := range []string{"source", " ", "_", "__", "?versionId"} {
			c.put(name, "0123456789")
			u := c.begin(name + "k")
			for _, r := range []string{"bytes=0-4", "bytes=0-21"} {
				out, err := c.UploadPartCopy(c.t.Context(), &s3.UploadPartCopyInput{
					Bucket: c.bucket, Key: c.key(name + "k"), UploadId: &u.id, PartNumber: aws.Int32(1), CopySourceRange: &r,
					CopySource: aws.String(*c.bucket + "/" + strings.NewReplacer(" ", "%20", "?", "%3F").Replace(*c.key(name))),
				})
				all = append(all, said(err))
				if err == nil {
					all = append(all, u.complete(types.CompletedPart{ETag: out.CopyPartResult.ETag, PartNumber: aws.Int32(1)}), c.get(name+"k"))
					u = c.begin(name + "k")
				}
			}
		}
		return steps(all...)
	}},
	{name: "test_multipart_get_part", do: func(c *compatClient) string {
		u := c.begin("k")
		u.complete(u.part(1, strings.Repeat("a", minPart)), u.part(2, "end"))
		part := func(n int32) string { return c.get("k", func(in *s3.GetObjectInput) { in.PartNumber = &n }) }
		return steps(part(1), part(2), part(3))
	}},
	{name: "test_multipart_put_object_if_none_match, _if_match", do: func(c *compatClient) string {
		try := func(change func(*s3.CompleteMultipartUploadInput)) string {
			u := c.begin("k")
			return u.complete1(u.part(1, "x"), change)
		}
		none := func(in *s3.CompleteMultipartUploadInput) { in.IfNoneMatch = aws.String("*") }
		created, exists := try(none), try(none)
		etag := c.head("k").ETag
		match := func(in *s3.CompleteMultipartUploadInput) { in.IfMatch = etag }
		c.put("k", "changed")
		late := try(match)
		etag = c.head("k").ETag
		return steps(created, exists, late, try(match), c.get("k"))
	}},
	{name: "test_multipart_checksum_sha256", differs: "the checksums of the parts are verified, but the store keeps no checksum for the whole object", do: func(c *compatClient) string {
		u := c.begin("k", func(in *s3.CreateMultipartUploadInput) { in.ChecksumAlgorithm = types.ChecksumAlgorithmSha256 })
		out, err := c.UploadPart(c.t.Context(), &s3.UploadPartInput{
			Bucket: c.bucket, Key: c.key("k"), UploadId: &u.id, PartNumber: aws.Int32(1), Body: strings.NewReader("bar"), ChecksumAlgorithm: types.ChecksumAlgorithmSha256,
		})
		if err != nil {
			return said(err)
		}
		done := u.complete(types.CompletedPart{ETag: out.ETag, PartNumber: aws.Int32(1), ChecksumSHA256: out.ChecksumSHA256})
		h, err := c.HeadObject(c.t.Context(), &s3.HeadObjectInput{Bucket: c.bucket, Key: c.key("k"), ChecksumMode: types.ChecksumModeEnabled})
		if err != nil {
			return said(err)
		}
		return steps(aws.ToString(out.ChecksumSHA256), done, "of the object: "+aws.ToString(h.ChecksumSHA256))
	}},
}
