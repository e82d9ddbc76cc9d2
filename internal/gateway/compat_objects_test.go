package gateway_test

import (
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
)

// objectCases are about objects that are written in one request, and about listings.
var objectCases = []compatCase{
	{name: "test_object_write_read_update_read_delete", do: func(c *compatClient) string {
		said := steps(c.put("k", "first"), c.get("k"), c.put("k", "second"), c.get("k"), c.delete("k"), c.get("k"))
		return said
	}},
	{name: "test_object_read_not_exist", do: func(c *compatClient) string { return steps(c.get("none"), c.head("none").Metadata["error"]) }},
	{name: "test_object_write_to_nonexist_bucket", do: func(c *compatClient) string {
		return c.put("k", "x", func(in *s3.PutObjectInput) { in.Bucket = aws.String("no-such-bucket") })
	}},
	{name: "test_object_head_zero_bytes", do: func(c *compatClient) string {
		return steps(c.put("k", ""), fmt.Sprint(*c.head("k").ContentLength), c.get("k"))
	}},
	{name: "test_object_write_check_etag", do: func(c *compatClient) string { return steps(c.put("k", "bar"), *c.head("k").ETag) }},
	{name: "test_object_write_cache_control, _expires", do: func(c *compatClient) string {
		said := c.put("k", "x", func(in *s3.PutObjectInput) {
			in.CacheControl, in.Expires = aws.String("public, max-age=14400"), aws.Time(time.Unix(2e9, 0))
			in.ContentDisposition, in.ContentLanguage, in.ContentEncoding = aws.String("attachment"), aws.String("de"), aws.String("gzip")
		})
		h := c.head("k")
		return steps(said, *h.CacheControl, *h.ExpiresString, *h.ContentDisposition, *h.ContentLanguage, *h.ContentEncoding)
	}},
	{name: "test_object_metadata_replaced_on_put", do: func(c *compatClient) string {
		with := func(m map[string]string) func(*s3.PutObjectInput) {
			return func(in *s3.PutObjectInput) { in.Metadata = m }
		}
		return steps(c.put("k", "x", with(map[string]string{"a": "1", "b": ""})), fmt.Sprint(c.head("k").Metadata),
			c.put("k", "y", with(map[string]string{"c": "two  blanks"})), fmt.Sprint(c.head("k").Metadata))
	}},
	{name: "test_bucket_create_special_key_names", do: func(c *compatClient) string {
		var all []string
		for _, name := range []string{" ", "\"", "$", "%", "&", "'", "<", ">", "_", "_ ", "_ _", "__", "a+b", "ü", "日本", "~", "?x=1"} {
			all = append(all, c.put(name, name), c.get(name))
		}
		return steps(append(all, c.list(func(*s3.ListObjectsV2Input) {}))...)
	}},
	{name: "a key with two slashes (mint)", do: func(c *compatClient) string { return c.put("a//b", "x") }},
	{name: "test_object_create_bad_md5_invalid_short, _bad", do: func(c *compatClient) string {
		md5 := func(s string) func(*s3.PutObjectInput) { return func(in *s3.PutObjectInput) { in.ContentMD5 = &s } }
		return steps(c.put("k", "bar", md5("YWJyYWNhZGFicmE=")), c.put("k", "bar", md5("rL0Y20xC+Fzt72VPzMSk2A==")), c.put("k", "bar", md5("N7UdGUp1E+RbVvZSTy1R8g==")), c.get("k"))
	}},
	{name: "test_object_checksum_sha256", differs: "the checksum is verified; the store gets a CRC-32C in its place", do: func(c *compatClient) string {
		sum := func(s string) func(*s3.PutObjectInput) { return func(in *s3.PutObjectInput) { in.ChecksumSHA256 = &s } }
		said := steps(c.put("k", "bar", sum("/N4rLtula/QIYB+3If6bXDONEO5CnqBPrlURto+/j7k=")), c.put("k", "bar", sum("AN4rLtula/QIYB+3If6bXDONEO5CnqBPrlURto+/j7k=")))
		out, err := c.HeadObject(c.t.Context(), &s3.HeadObjectInput{Bucket: c.bucket, Key: c.key("k"), ChecksumMode: types.ChecksumModeEnabled})
		if err != nil {
			return err.Error()
		}
		return steps(said, aws.ToString(out.ChecksumSHA256))
	}},

	{name: "test_get_object_ifmatch_*, ifnonematch_*", do: func(c *compatClient) string {
		c.put("k", "bar")
		etag, other := c.head("k").ETag, aws.String(`"ABCORZ"`)
		var all []string
		for _, f := range []func(*s3.GetObjectInput){
			func(in *s3.GetObjectInput) { in.IfMatch = etag }, func(in *s3.GetObjectInput) { in.IfMatch = other },
			func(in *s3.GetObjectInput) { in.IfNoneMatch = etag }, func(in *s3.GetObjectInput) { in.IfNoneMatch = other },
		} {
			all = append(all, c.get("k", f))
		}
		return steps(all...)
	}},
	{name: "test_get_object_ifmodifiedsince_*, ifunmodifiedsince_*", do: func(c *compatClient) string {
		c.put("k", "bar")
		old, soon := time.Unix(1e9, 0), time.Now().Add(-time.Second)
		return steps(c.get("k", func(in *s3.GetObjectInput) { in.IfModifiedSince = &old }), c.get("k", func(in *s3.GetObjectInput) { in.IfUnmodifiedSince = &old }),
			c.get("k", func(in *s3.GetObjectInput) { in.IfUnmodifiedSince = aws.Time(soon.Add(time.Hour)) }))
	}},
	{name: "test_put_object_ifmatch_good, _failed", do: func(c *compatClient) string {
		c.put("k", "bar")
		etag := c.head("k").ETag
		match := func(in *s3.PutObjectInput) { in.IfMatch = etag }
		return steps(c.put("k", "zar", match), c.get("k"), c.put("k", "late", match), c.get("k"))
	}},
	{name: "test_put_object_ifmatch_nonexisted_failed", do: func(c *compatClient) string {
		return steps(c.put("none", "bar", func(in *s3.PutObjectInput) { in.IfMatch = aws.String(`"ABCORZ"`) }), c.get("none"))
	}},
	{name: "test_put_object_ifmatch_overwrite_existed_good", do: func(c *compatClient) string {
		c.put("k", "bar")
		return steps(c.put("k", "zar", func(in *s3.PutObjectInput) { in.IfMatch = aws.String("*") }), c.get("k"))
	}},
	{name: "test_put_object_ifnonmatch_nonexisted_good, _overwrite_existed_failed", do: func(c *compatClient) string {
		none := func(in *s3.PutObjectInput) { in.IfNoneMatch = aws.String("*") }
		return steps(c.put("k", "bar", none), c.put("k", "zar", none), c.get("k"))
	}},

	{name: "test_ranged_request_*", do: func(c *compatClient) string {
		c.put("k", "testcontent")
		c.put("empty", "")
		var all []string
		for _, r := range []string{"bytes=4-7", "bytes=4-", "bytes=-7", "bytes=40-50", "bytes=5-1", "bytes=0-0,2-3"} {
			all = append(all, c.get("k", func(in *s3.GetObjectInput) { in.Range = &r }))
		}
		return steps(append(all, c.get("empty", func(in *s3.GetObjectInput) { in.Range = aws.String("bytes=40-50") }))...)
	}},

	{name: "test_object_copy_zero_size, _16m", do: func(c *compatClient) string {
		c.put("empty", "")
		c.put("large", strings.Repeat("x", 16<<20))
		return steps(c.copy("empty", "empty2"), c.get("empty2"), c.copy("large", "large2"), c.get("large2"))
	}},
	{name: "test_object_copy_retaining_metadata, _replacing_metadata, _verify_contenttype", do: func(c *compatClient) string {
		c.put("k", "bar", func(in *s3.PutObjectInput) {
			in.ContentType, in.Metadata = aws.String("text/bla"), map[string]string{"key1": "value1"}
		})
		kept := c.copy("k", "kept")
		replaced := c.copy("k", "replaced", func(in *s3.CopyObjectInput) {
			in.MetadataDirective, in.Metadata, in.ContentType = "REPLACE", map[string]string{"key2": "value2"}, aws.String("audio/ogg")
		})
		a, b := c.head("kept"), c.head("replaced")
		return steps(kept, fmt.Sprint(a.Metadata, *a.ContentType), replaced, fmt.Sprint(b.Metadata, *b.ContentType))
	}},
	{name: "test_object_copy_to_itself", do: func(c *compatClient) string { c.put("k", "bar"); return steps(c.copy("k", "k"), c.get("k")) }},
	{name: "test_object_copy_to_itself_with_metadata", do: func(c *compatClient) string {
		c.put("k", "bar")
		said := c.copy("k", "k", func(in *s3.CopyObjectInput) {
			in.MetadataDirective, in.Metadata = "REPLACE", map[string]string{"foo": "bar"}
		})
		return steps(said, c.get("k"), fmt.Sprint(c.head("k").Metadata))
	}},
	{name: "test_object_copy_key_not_found", do: func(c *compatClient) string { return c.copy("none", "k") }},
	{name: "test_object_copy_bucket_not_found", do: func(c *compatClient) string {
		return c.copy("k", "k2", func(in *s3.CopyObjectInput) { in.CopySource = aws.String("no-such-bucket/k") })
	}},
	{name: "test_object_copy_canned_acl", do: func(c *compatClient) string {
		c.put("k", "bar")
		return c.copy("k", "k2", func(in *s3.CopyObjectInput) { in.ACL = types.ObjectCannedACLPublicRead })
	}},

	{name: "test_multi_object_delete", do: func(c *compatClient) string {
		c.put("a", "a")
		c.put("b", "b")
		return steps(c.deleteAll("a", "b", "none"), c.deleteAll("a", "b", "none"), c.list(func(*s3.ListObjectsV2Input) {}))
	}},
	{name: "test_multi_object_delete_key_limit", do: func(c *compatClient) string {
		names := make([]string, 1001)
		for i := range names {
			names[i] = fmt.Sprint(i)
		}
		return c.deleteAll(names...)
	}},

	{name: "test_put_obj_with_tags, test_get_obj_head_tagging", do: func(c *compatClient) string {
		return steps(c.put("k", "x", func(in *s3.PutObjectInput) { in.Tagging = aws.String("bar=&foo=b%20c") }), c.tags("k"))
	}},
	{name: "test_encryption_sse_c_method_head", differs: "a guarded write can't keep a customer's key", do: func(c *compatClient) string {
		return c.put("k", "x", func(in *s3.PutObjectInput) {
			in.SSECustomerAlgorithm, in.SSECustomerKey = aws.String("AES256"), aws.String("pO3upElrwuEXSoFwCfnZPdSsmt/xWeFa0N9KgDijwVs=")
			in.SSECustomerKeyMD5 = aws.String("DWygnHRtgiJ77HCm+1rvHw==")
		})
	}},
	{name: "presigned PUT and GET (mint)", do: func(c *compatClient) string {
		p := s3.NewPresignClient(c.Client)
		put, err := p.PresignPutObject(c.t.Context(), &s3.PutObjectInput{Bucket: c.bucket, Key: c.key("k")})
		if err != nil {
			return err.Error()
		}
		get, err := p.PresignGetObject(c.t.Context(), &s3.GetObjectInput{Bucket: c.bucket, Key: c.key("k"), ResponseContentType: aws.String("a/b")})
		if err != nil {
			return err.Error()
		}
		return steps(c.send(http.MethodPut, put.URL, "signed in the URL"), c.send(http.MethodGet, get.URL, ""), c.send(http.MethodGet, strings.Replace(get.URL, "a%2Fb", "a%2Fc", 1), ""))
	}},
	{name: "test_object_raw_get, test_object_anon_put", do: func(c *compatClient) string {
		c.put("k", "x")
		return steps(c.send(http.MethodGet, c.url()+"/"+c.prefix+"k", ""), c.send(http.MethodPut, c.url()+"/"+c.prefix+"k", "y"), c.get("k"))
	}},

	{name: "test_bucket_list_delimiter_*, _prefix_*", do: func(c *compatClient) string {
		for _, name := range []string{"asdf", "boo/bar", "boo/baz/xyzzy", "cquux/thud", "cquux/bla", "b%ar", "b ar"} {
			c.put(name, "x")
		}
		var all []string
		for _, f := range []func(*s3.ListObjectsV2Input){
			func(*s3.ListObjectsV2Input) {}, func(in *s3.ListObjectsV2Input) { in.Delimiter = aws.String("/") },
			func(in *s3.ListObjectsV2Input) { in.Delimiter = aws.String("a") }, func(in *s3.ListObjectsV2Input) { in.Delimiter = aws.String("%") },
			func(in *s3.ListObjectsV2Input) { in.Prefix, in.Delimiter = c.key("boo/"), aws.String("/") },
			func(in *s3.ListObjectsV2Input) { in.Prefix = c.key("none") },
			func(in *s3.ListObjectsV2Input) { in.StartAfter = c.key("boo") }, func(in *s3.ListObjectsV2Input) { in.StartAfter = aws.String("zzz") },
			func(in *s3.ListObjectsV2Input) { in.MaxKeys = aws.Int32(1) }, func(in *s3.ListObjectsV2Input) { in.MaxKeys = aws.Int32(0) },
			func(in *s3.ListObjectsV2Input) { in.MaxKeys = aws.Int32(-1) },
			func(in *s3.ListObjectsV2Input) { in.ContinuationToken = aws.String("what is this") },
		} {
			all = append(all, c.list(f))
		}
		return steps(all...)
	}},
	{name: "test_bucket_list_many, _delimiter_prefix, in pages", do: func(c *compatClient) string {
		for i := range 7 {
			c.put(fmt.Sprintf("d%d/x", i/2), "x")
			c.put(fmt.Sprintf("k%d", i), "x")
		}
		var all []string
		var marker *string
		for range 20 {
			out, err := c.ListObjects(c.t.Context(), &s3.ListObjectsInput{Bucket: c.bucket, Prefix: &c.prefix, Delimiter: aws.String("/"), MaxKeys: aws.Int32(2), Marker: marker})
			if err != nil {
				return err.Error()
			}
			for _, p := range out.CommonPrefixes {
				all = append(all, *p.Prefix)
			}
			for _, o := range out.Contents {
				all = append(all, *o.Key)
			}
			all = append(all, "|")
			if marker = out.NextMarker; !*out.IsTruncated {
				break
			}
		}
		return strings.Join(all, " ")
	}},
}
