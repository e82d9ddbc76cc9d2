package localstack

import (
	"fmt"
	"regexp"
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
)

// TestEncryption: the requested encryption stays with the object, for another process that has
// the folder open and after it was closed. The ETags have the form that S3 gives them.
func TestEncryption(t *testing.T) {
	const (
		body  = "the same bytes"
		plain = "d7f0830fb138ab72ba0b876ea008e206"
		parts = "71e46f9718d7631e8af1b4f57b02aaa1-1"
	)
	var (
		random = regexp.MustCompile(`^[0-9a-f]{40}$`)
		hashed = regexp.MustCompile(`^[0-9a-f]{32}$`)
		joined = regexp.MustCompile(`^[0-9a-f]{32}-1$`)
	)
	for _, c := range []struct {
		md5         bool
		sse, kmsKey string
		one, all    *regexp.Regexp // ETags of a PUT or a part, and of an upload
	}{
		{false, "", "", random, random},
		{false, "AES256", "", random, random},
		{false, "aws:kms", "", hashed, joined},
		{false, "aws:kms:dsse", "alias/reports", hashed, joined},
		{true, "", "", hashed, joined},
		{true, "AES256", "", hashed, joined},
		{true, "aws:kms", "alias/reports", hashed, joined},
	} {
		t.Run(fmt.Sprintf("%q, MD5 %t", c.sse, c.md5), func(t *testing.T) {
			dir, opts := t.TempDir(), &Options{MD5ETags: c.md5}
			one, two := open(t, dir, opts), open(t, dir, opts)
			check := func(etag string, form *regexp.Regexp, md5 string) {
				t.Helper()
				if isMD5 := c.md5 && c.sse != "aws:kms"; !form.MatchString(etag) || (etag == md5) != isMD5 {
					t.Errorf("ETag %s, and the MD5 is %s", etag, md5)
				}
			}
			req := request(engine.IfAbsent(), body)
			req.SSE, req.SSEKMSKeyID = c.sse, c.kmsKey
			put, err := front.Unseal(one.Store("bucket")).Put(t.Context(), "put", req)
			if err != nil {
				t.Fatal(err)
			}
			if put.SSE != c.sse || put.SSESimulated != (c.sse != "") {
				t.Errorf("the answer says %q, simulated: %t", put.SSE, put.SSESimulated)
			}
			check(put.ETag, c.one, plain)
			up, err := front.Unseal(one.Store("bucket")).CreateUpload(t.Context(), "parts", engine.UploadRequest{SSE: c.sse, SSEKMSKeyID: c.kmsKey})
			if err != nil {
				t.Fatal(err)
			}
			part, err := front.Unseal(two.Store("bucket")).UploadPart(t.Context(), up, 1, engine.Bytes([]byte(body)))
			if err != nil {
				t.Fatal(err)
			}
			check(part.ETag, c.one, plain)
			done, err := front.Unseal(two.Store("bucket")).CompleteUpload(t.Context(), up, engine.CompleteRequest{Condition: engine.IfAbsent(), Parts: []engine.Part{part}})
			if err != nil {
				t.Fatal(err)
			}
			check(done.ETag, c.all, parts)

			later, err := Open(dir, opts)
			if err != nil {
				t.Fatal(err)
			}
			defer later.Close()
			for who, l := range map[string]*Local{"another process": two, "later": later} {
				for _, key := range []string{"put", "parts"} {
					o, err := front.Unseal(l.Store("bucket")).Head(t.Context(), key, engine.HeadOptions{})
					if err != nil || o.SSE != c.sse || o.SSEKMSKeyID != c.kmsKey || o.SSESimulated != (c.sse != "") {
						t.Errorf("%s, %s: %q with key %q, simulated: %t; %v", who, key, o.SSE, o.SSEKMSKeyID, o.SSESimulated, err)
					}
				}
			}
		})
	}
}
