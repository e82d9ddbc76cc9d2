package site

import (
	"strings"

	"github.com/s3fence/s3fence/internal/base/rules"
	"github.com/s3fence/s3fence/internal/base/usage"
	"github.com/s3fence/s3fence/s3store"
)

// WriteHeaders returns the default headers of writes. text is the value of --write-headers. If it sets no
// encryption, the command's --sse and KMS key apply.
func WriteHeaders(text string, sse, key string) (o s3store.Options, err error) {
	for item := range strings.SplitSeq(text, ",") {
		name, value, _ := strings.Cut(item, "=")
		name = usage.Trim(name)
		value = usage.Trim(value)
		to := map[string]*string{"sse": &o.SSE, "sse-kms-key-id": &o.SSEKMSKeyID, "acl": &o.ACL}[name]
		switch {
		case usage.Trim(item) == "":
		case to == nil || value == "" || *to != "":
			return o, usage.Errorf("--write-headers or S3FENCE_WRITE_HEADERS has %q: "+
				"give sse=VALUE, sse-kms-key-id=KEY and acl=VALUE, each at most once, with commas between them", item)
		default:
			*to = value
		}
	}
	switch {
	case o.ACL != "" && o.ACL != "bucket-owner-full-control": // fences and lists of owners must not become public
		return o, usage.Errorf("--write-headers or S3FENCE_WRITE_HEADERS has acl=%s: the only ACL for every write is bucket-owner-full-control", o.ACL)
	case !validSSE(o.SSE, o.SSEKMSKeyID):
		return o, usage.Errorf("--write-headers or S3FENCE_WRITE_HEADERS needs sse=AES256, or sse=aws:kms or sse=aws:kms:dsse, which may have a key")
	}
	if o.SSE == "" && validSSE(sse, key) { // the write refuses an invalid value
		o.SSE = sse
		o.SSEKMSKeyID = key
	}
	return o, nil
}

func validSSE(sse, key string) bool {
	return rules.IsKMS(sse) || (key == "" && (sse == "" || sse == "AES256"))
}
