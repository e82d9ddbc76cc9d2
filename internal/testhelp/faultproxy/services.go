package faultproxy

import (
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"
)

// This file holds rules of services that the servers behind the proxy don't have.

// A serviceRule returns the refusal of a request, or nil. The mutex is held.
type serviceRule func(q *Request, query url.Values) *refusal

// A refusal is an error response in a service's own words.
type refusal struct {
	status        int
	code, message string
}

func (p *Proxy) enforce(rules ...serviceRule) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.services = append(p.services, rules...)
}

// refuses returns the first refusal of q by a service's rule. The mutex is held.
func (p *Proxy) refuses(q *Request) *refusal {
	for _, rule := range p.services {
		if r := rule(q, queryOf(q)); r != nil {
			return r
		}
	}
	return nil
}

func queryOf(q *Request) url.Values {
	v, _ := url.ParseQuery(q.Query)
	return v
}

// sendsBytes reports whether q is a PutObject or an UploadPart.
func sendsBytes(q *Request, query url.Values) bool {
	return q.Method == http.MethodPut && q.Key != "" && q.Header.Get("X-Amz-Copy-Source") == "" && !query.Has("tagging") && !query.Has("acl")
}

// ObjectLockAsAWS makes the proxy reject objects and parts that have neither Content-MD5 nor a
// checksum, as AWS does in a bucket with a default retention, and MinIO does not.
func (p *Proxy) ObjectLockAsAWS() {
	p.enforce(func(q *Request, query url.Values) *refusal {
		if !sendsBytes(q, query) {
			return nil
		}
		for name := range q.Header {
			if name == "Content-Md5" || name == "X-Amz-Trailer" || strings.HasPrefix(name, "X-Amz-Checksum-") {
				return nil
			}
		}
		return &refusal{http.StatusBadRequest, "InvalidRequest", "Content-MD5 OR x-amz-checksum- HTTP header is required for requests with Object Lock parameters"}
	})
}

// ThrottleKMS makes the proxy respond to the next n uploads of objects or parts as AWS does when the
// key's request quota is used up.
func (p *Proxy) ThrottleKMS(n int) {
	p.enforce(func(q *Request, query url.Values) *refusal {
		if n == 0 || !sendsBytes(q, query) {
			return nil
		}
		n--
		return &refusal{http.StatusBadRequest, "KMS.ThrottlingException", "the rate of KMS calls is exceeded"}
	})
}

// AsR2 makes the proxy apply the rules that Cloudflare documents for R2: its code for an
// expired signature, CRC64NVME as the only full-object checksum, no condition on the source of
// a copied part, one size for all parts but the last, and one write to a key per interval,
// which on R2 is a second. The sizes of parts come from the log.
func (p *Proxy) AsR2(interval time.Duration) {
	p.enforce(r2Expiry, r2Headers, p.r2Parts, r2Rate(interval))
}

func r2Expiry(_ *Request, query url.Values) *refusal {
	from, err := time.Parse("20060102T150405Z", query.Get("X-Amz-Date"))
	if seconds, _ := strconv.Atoi(query.Get("X-Amz-Expires")); err != nil || time.Since(from) <= time.Duration(seconds)*time.Second {
		return nil
	}
	return &refusal{http.StatusBadRequest, "ExpiredRequest", injectedMessage}
}

func r2Headers(q *Request, query url.Values) *refusal {
	var lacks []string
	switch {
	case q.Method == http.MethodPut && query.Has("uploadId"):
		lacks = []string{"x-amz-copy-source-if-match"}
	case q.Method == http.MethodPut:
		lacks = []string{"x-amz-checksum-crc32", "x-amz-checksum-crc32c"}
	case q.Header.Get("X-Amz-Checksum-Type") == "FULL_OBJECT" && query.Has("uploads") && q.Header.Get("X-Amz-Checksum-Algorithm") != "CRC64NVME":
		lacks = []string{"x-amz-checksum-algorithm"}
	}
	for _, name := range lacks {
		if v := q.Header.Get(name); v != "" {
			return &refusal{http.StatusNotImplemented, "NotImplemented", fmt.Sprintf("Header '%s' with value '%s' not implemented", name, v)}
		}
	}
	return nil
}

func (p *Proxy) r2Parts(q *Request, query url.Values) *refusal {
	if q.Method != http.MethodPost || !query.Has("uploadId") {
		return nil
	}
	sizes := map[int]int64{}
	last := 0
	for _, r := range p.log {
		if v := queryOf(r); r.Upstream == http.StatusOK && v.Get("uploadId") == query.Get("uploadId") && v.Has("partNumber") {
			n, _ := strconv.Atoi(v.Get("partNumber"))
			sizes[n] = partSize(r.Header)
			last = max(last, n)
		}
	}
	common := int64(-1)
	for n, size := range sizes {
		if n == last {
			continue
		}
		if common >= 0 && size != common {
			return &refusal{http.StatusBadRequest, "InvalidPart", "the parts before the last differ in size"}
		}
		common = size
	}
	return nil
}

// partSize returns the size of a part that is sent, or copied as a range.
func partSize(h http.Header) (size int64) {
	var from, to int64
	if _, err := fmt.Sscanf(h.Get("X-Amz-Copy-Source-Range"), "bytes=%d-%d", &from, &to); err == nil {
		return to - from + 1
	}
	_, _ = fmt.Sscan(h.Get("X-Amz-Decoded-Content-Length")+" "+h.Get("Content-Length"), &size)
	return size
}

func r2Rate(interval time.Duration) serviceRule {
	written := map[string]time.Time{}
	return func(q *Request, query url.Values) *refusal {
		writes := q.Method == http.MethodPut || q.Method == http.MethodDelete
		if query.Has("uploadId") {
			writes = q.Method == http.MethodPost
		}
		switch {
		case !writes || q.Key == "":
		case time.Since(written[q.Path]) < interval:
			return &refusal{http.StatusTooManyRequests, "TooManyRequests", injectedMessage}
		default:
			written[q.Path] = time.Now()
		}
		return nil
	}
}
