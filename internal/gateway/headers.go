package gateway

import (
	"context"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"
)

// signing are the parameters of a presigned URL that belong to its signature.
var signing = []string{
	"X-Amz-Algorithm", "X-Amz-Credential", "X-Amz-Date", "X-Amz-Expires", "X-Amz-Signedheaders", "X-Amz-Signature",
	"X-Amz-Security-Token", "X-Amz-Content-Sha256",
}

// hoist turns the query's x-amz-* parameters into headers, which is what they are to S3. The
// signature must have been verified.
func (req *request) hoist() error {
	hoisted := make(http.Header)
	for name, values := range req.query {
		switch name = http.CanonicalHeaderKey(name); {
		case !isAmz(name), slices.Contains(signing, name):
		case name == "X-Amz-Checksum-Crc32" && values[0] == "AAAAAA==":
			// The SDK for JavaScript puts the checksum of an empty body into every URL.
		case hoisted[name] != nil, req.Header[name] != nil && !slices.Equal(req.Header[name], values):
			return s3Error(http.StatusBadRequest, "InvalidArgument", "%.80s is given twice, with different values", strings.ToLower(name))
		default:
			hoisted[name] = values
		}
	}
	if len(hoisted) > 0 {
		req.Request = req.Clone(req.Context())
		maps.Copy(req.Header, hoisted)
	}
	return nil
}

// understood are the x-amz-* headers, without that prefix, of the requests that the gateway
// handles itself. Where it ignores one on some operation, so does S3.
var understood = strings.Fields(`
	Date Security-Token Content-Sha256 Decoded-Content-Length Trailer Mp-Object-Size
	Acl Storage-Class Tagging Website-Redirect-Location
	Server-Side-Encryption Server-Side-Encryption-Aws-Kms-Key-Id Server-Side-Encryption-Context
	Copy-Source Copy-Source-Range Metadata-Directive Tagging-Directive
	Copy-Source-If-Match Copy-Source-If-None-Match Copy-Source-If-Modified-Since Copy-Source-If-Unmodified-Since
	Expected-Bucket-Owner Source-Expected-Bucket-Owner Optional-Object-Attributes`)

// harmless are the x-amz-* headers that the gateway may ignore.
var harmless = []string{
	"User-Agent", "Api-Version", "Te", "Sdk-Checksum-Algorithm", // they describe the client
	"Request-Payer",                      // if the gateway's own requests need it and lack it, the store rejects them
	"Mfa", "Bypass-Governance-Retention", // they allow the deletion of a version, which is refused
}

// checkHeaders refuses a header that would be dropped, so that no program assumes it took effect.
func (req *request) checkHeaders(forwarded ...string) error {
	for name, values := range req.Header {
		rest := strings.TrimPrefix(name, "X-Amz-")
		switch {
		case strings.Join(values, "") == "", slices.Contains(forwarded, name):
			continue
		case name == "X-Amz-Meta-Snowball-Auto-Extract", name == "X-Minio-Force-Delete": // MinIO would change other keys
		case req.changes() && (name == "If-Modified-Since" || name == "If-Unmodified-Since"):
		case !isAmz(name): // a parameter with an invalid name keeps its case
			continue
		case strings.HasPrefix(rest, "Meta-"), strings.HasPrefix(rest, "Checksum-"), slices.Contains(understood, rest), slices.Contains(harmless, rest):
			continue
		case rest == "Object-Annotation-Directive" && values[0] == "EXCLUDE":
			continue
		}
		return unsupported(req, strings.ToLower(name))
	}
	return nil
}

func unsupported(req *request, option string) error {
	return declined(http.StatusNotImplemented, "NotImplemented",
		"s3fence can't honour %.80s on %s: leave it out. Encryption and retention can be defaults of the bucket", option, req.op.name)
}

// ownerMaxAge is how long the store's confirmation of a bucket's account is cached.
const ownerMaxAge = time.Minute

// checkOwner asks the store whether a bucket belongs to the account that a header names. The
// Guard's own requests can't carry the program's header.
func (g *Gateway) checkOwner(req *request, header string, b backend, bucket, key string) error {
	account := req.Header.Get(header)
	if account == "" {
		return nil
	}
	now := time.Now().Round(0) // the wall clock, which keeps running during a suspend
	if at, _ := g.accounts.get(bucket + " " + account); now.Sub(at).Abs() < ownerMaxAge {
		return nil
	}
	status, err := b.askOwner(req.Context(), account, http.MethodHead, key, "")
	if status == http.StatusForbidden && req.listsObjects() { // a role that may list only some prefixes lacks HeadBucket
		p := page{prefix: req.query.Get("prefix"), delimiter: req.query.Get("delimiter")}
		status, err = b.askOwner(req.Context(), account, http.MethodGet, "", req.emptyPageQuery(p))
	}
	switch {
	case err != nil:
		return err
	case status == http.StatusOK, status == http.StatusNotFound:
		g.accounts.put(bucket+" "+account, now)
		return nil
	case isTransient(status):
		err = s3Error(http.StatusServiceUnavailable, "ServiceUnavailable", "the store gave status %d when it was asked for the bucket's account", status)
	default:
		err = s3Error(http.StatusForbidden, "AccessDenied",
			"the store does not confirm that the bucket %s belongs to the account %.40s (status %d)", bucket, account, status)
	}
	if status != http.StatusForbidden && req.changes() { // the store might have accepted the change itself
		return ownFailure{err}
	}
	return err
}

// isTransient reports whether a request that got this status may succeed if it is repeated.
func isTransient(status int) bool {
	return status >= http.StatusInternalServerError || status == http.StatusTooManyRequests || status == http.StatusRequestTimeout
}

// askOwner sends a read that expects the bucket to belong to account, and returns its status.
func (b Bucket) askOwner(ctx context.Context, account, method, key, query string) (status int, err error) {
	r, err := http.NewRequestWithContext(ctx, method, "/", nil)
	if err != nil {
		return 0, err
	}
	r.URL.Path += key
	r.URL.RawQuery = query
	r.Header.Set("X-Amz-Expected-Bucket-Owner", account)
	resp, err := b.send(r)
	if err != nil {
		return 0, err
	}
	_ = resp.Body.Close()
	return resp.StatusCode, nil
}
