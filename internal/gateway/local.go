package gateway

import (
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/store/s3text"
)

// FromStore serves a Gateway's forwarded reads from a store that does not speak S3, such as
// the embedded store. It supports GetObject and HeadObject with ranges and conditions,
// GetObjectTagging, HeadBucket, GetBucketLocation and GetBucketVersioning. Any other request
// gets NotImplemented.
func FromStore(s engine.Store) http.RoundTripper { return storeTransport{s} }

type storeTransport struct{ s engine.Store }

// RoundTrip implements http.RoundTripper.
func (t storeTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	key := strings.TrimPrefix(r.URL.Path, "/")
	query := r.URL.Query()
	switch {
	case r.Method != http.MethodGet && r.Method != http.MethodHead:
		return failed(r, http.StatusNotImplemented, "NotImplemented", "the embedded store does not support this change"), nil
	case key != "" && query.Has("tagging"):
		return t.tags(r, key)
	case key != "" && !slices.ContainsFunc([]string{"attributes", "acl", "legal-hold", "retention", "uploadId", "annotation"}, query.Has):
		return t.object(r, key)
	case key == "" && r.Method == http.MethodHead:
		return reply(r, http.StatusOK, nil), nil
	case key == "" && query.Has("location"):
		return reply(r, http.StatusOK, struct {
			XMLName xml.Name `xml:"http://s3.amazonaws.com/doc/2006-03-01/ LocationConstraint"`
		}{}), nil
	case key == "" && query.Has("versioning"):
		return reply(r, http.StatusOK, struct {
			XMLName xml.Name `xml:"http://s3.amazonaws.com/doc/2006-03-01/ VersioningConfiguration"`
		}{}), nil
	}
	return failed(r, http.StatusNotImplemented, "NotImplemented", "the embedded store does not support this request"), nil
}

// reply builds a response with an optional XML document.
func reply(r *http.Request, status int, doc any) *http.Response {
	resp := &http.Response{
		StatusCode: status, Proto: "HTTP/1.1", ProtoMajor: 1, ProtoMinor: 1, Header: make(http.Header), Request: r, Body: http.NoBody,
	}
	if doc != nil {
		b, err := xml.Marshal(doc)
		if err == nil {
			text := xml.Header + string(b)
			resp.Header.Set("Content-Type", "application/xml")
			resp.ContentLength = int64(len(text))
			resp.Body = io.NopCloser(strings.NewReader(text))
		}
	}
	return resp
}

// failed builds an error response.
func failed(r *http.Request, status int, code, message string) *http.Response {
	return failedWith(r, status, xmlError{Code: code, Message: message})
}

// failedWith builds the response with the error doc. The Gateway reuses its request id, as it does a store's.
func failedWith(r *http.Request, status int, doc xmlError) *http.Response {
	doc.Resource = r.URL.Path
	doc.RequestID = newRequestID()
	resp := reply(r, status, doc)
	resp.Header.Set("X-Amz-Request-Id", doc.RequestID)
	return resp
}

// fail responds with a store error.
func (t storeTransport) fail(r *http.Request, err error) (*http.Response, error) {
	for _, a := range answers {
		if errors.Is(err, a.err) {
			return failed(r, a.status, a.code, err.Error()), nil
		}
	}
	return nil, err
}

func (t storeTransport) tags(r *http.Request, key string) (*http.Response, error) {
	tags, err := t.s.Tags(r.Context(), key, r.URL.Query().Get("versionId"))
	if err != nil {
		return t.fail(r, err)
	}
	type tag struct{ Key, Value string }
	var doc struct {
		XMLName xml.Name `xml:"http://s3.amazonaws.com/doc/2006-03-01/ Tagging"`
		TagSet  struct{ Tag []tag }
	}
	for k, v := range tags {
		doc.TagSet.Tag = append(doc.TagSet.Tag, tag{k, v})
	}
	return reply(r, http.StatusOK, doc), nil
}

// readAttempts is how often a read starts before its client is told to retry.
const readAttempts = 16

// object serves a GetObject or a HeadObject.
func (t storeTransport) object(r *http.Request, key string) (*http.Response, error) {
	for range readAttempts {
		resp, err := t.tryObject(r, key)
		switch {
		case err == nil:
			return resp, nil
		case !errors.Is(err, guard.ErrPreconditionFailed):
			return t.fail(r, err)
		}
	}
	return failed(r, http.StatusServiceUnavailable, "SlowDown", "the object was replaced during each attempt to read it: try again"), nil
}

// tryObject fails with [guard.ErrPreconditionFailed] if the object is replaced between its lookup and its read.
func (t storeTransport) tryObject(r *http.Request, key string) (*http.Response, error) {
	ctx := r.Context()
	version := r.URL.Query().Get("versionId")
	// Resolving a range requires the size. The store is local, so this lookup costs no request.
	o, err := t.s.Head(ctx, key, engine.HeadOptions{VersionID: version})
	if err != nil {
		return nil, err
	}
	status, header := condition(r.Header, "", o)
	resp := reply(r, status, nil)
	h := resp.Header
	h.Set("ETag", s3text.Quote(o.ETag))
	h.Set("Last-Modified", o.LastModified.UTC().Format(http.TimeFormat))
	h.Set("Accept-Ranges", "bytes")
	for name, value := range map[string]string{
		"Content-Type": o.ContentType, "Content-Encoding": o.ContentEncoding, "Content-Disposition": o.ContentDisposition,
		"Content-Language": o.ContentLanguage, "Cache-Control": o.CacheControl, "Expires": o.Expires,
		"X-Amz-Website-Redirect-Location": o.WebsiteRedirect, "X-Amz-Storage-Class": o.StorageClass, "X-Amz-Version-Id": o.VersionID,
		"X-Amz-Server-Side-Encryption": o.SSE, "X-Amz-Server-Side-Encryption-Aws-Kms-Key-Id": o.SSEKMSKeyID,
	} {
		if asked := r.URL.Query().Get("response-" + strings.ToLower(name)); asked != "" {
			value = asked
		}
		if value != "" {
			h.Set(name, value)
		}
	}
	for k, v := range o.Metadata {
		h.Set(metadataHeader+k, v)
	}
	switch status {
	case http.StatusNotModified:
		return resp, nil
	case http.StatusPreconditionFailed:
		return failedWith(r, status, xmlError{Code: "PreconditionFailed", Message: unmetMessage, Condition: header}), nil
	}
	offset, size, ranged, ok := byteRange(r.Header.Get("Range"), o.Size)
	if !ok {
		bad := failed(r, http.StatusRequestedRangeNotSatisfiable, "InvalidRange", "the range is outside the object")
		bad.Header.Set("Content-Range", fmt.Sprintf("bytes */%d", o.Size))
		return bad, nil
	}
	if ranged {
		resp.StatusCode = http.StatusPartialContent
		h.Set("Content-Range", fmt.Sprintf("bytes %d-%d/%d", offset, offset+size-1, o.Size))
	}
	resp.ContentLength = size
	if r.Method == http.MethodHead || size == 0 {
		return resp, nil
	}
	read := engine.ReadOptions{VersionID: version, ETag: o.ETag}
	if ranged {
		read.Offset = offset
		read.Size = size
	}
	_, resp.Body, err = t.s.Get(ctx, key, read)
	if err != nil {
		return nil, err
	}
	return resp, nil
}

// condition evaluates a read's conditions against the object, and returns the header of the one that fails, if any.
// prefix is prepended to the header names.
func condition(h http.Header, prefix string, o engine.Object) (status int, header string) {
	modified := o.LastModified.Truncate(time.Second)
	after := func(name string) (is, asked bool) {
		t, err := http.ParseTime(h.Get(prefix + name))
		return modified.After(t), err == nil
	}
	if m := h.Get(prefix + "If-Match"); m != "" {
		if !anyETag(m, o.ETag) {
			return http.StatusPreconditionFailed, prefix + "If-Match"
		}
	} else if is, asked := after("If-Unmodified-Since"); asked && is {
		return http.StatusPreconditionFailed, prefix + "If-Unmodified-Since"
	}
	if m := h.Get(prefix + "If-None-Match"); m != "" {
		if anyETag(m, o.ETag) {
			return http.StatusNotModified, prefix + "If-None-Match"
		}
	} else if is, asked := after("If-Modified-Since"); asked && !is {
		return http.StatusNotModified, prefix + "If-Modified-Since"
	}
	return http.StatusOK, ""
}

// byteRange parses a single range. Like S3, it ignores multiple or malformed ranges.
func byteRange(text string, size int64) (offset, length int64, ranged, ok bool) {
	spec, is := strings.CutPrefix(text, "bytes=")
	first, last, dash := strings.Cut(spec, "-")
	if !is || !dash || strings.Contains(spec, ",") {
		return 0, size, false, true
	}
	a, errA := strconv.ParseInt(first, 10, 64)
	b, errB := strconv.ParseInt(last, 10, 64)
	switch {
	case first == "" && errB == nil && b >= 0: // the last b bytes
		b = min(b, size)
		return size - b, b, true, b > 0
	case errA != nil || a < 0 || (last != "" && (errB != nil || b < a)):
		return 0, size, false, true
	case a >= size:
		return 0, 0, true, false
	case last == "":
		b = size - 1
	}
	b = min(b, size-1)
	return a, b - a + 1, true, true
}
