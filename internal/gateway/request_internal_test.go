package gateway

import (
	"fmt"
	"maps"
	"net/http"
	"reflect"
	"strings"
	"testing"
	"time"
)

// codeOf returns the status and the code that answer an error, or "" without one.
func codeOf(err error) string {
	if err == nil {
		return ""
	}
	r := new(Gateway).toS3Error(err)
	return fmt.Sprint(r.status, " ", r.code)
}

func TestAddressOfARequest(t *testing.T) {
	for _, c := range []struct{ ofHost, target, bucket, key, code string }{
		{target: "/"},
		{target: "/data", bucket: "data"},
		{target: "/data/", bucket: "data"},
		{target: "/data//a%2Fb/", bucket: "data", key: "/a/b/"},
		{ofHost: "data", target: "/", bucket: "data"},
		{ofHost: "data", target: "/a/b", bucket: "data", key: "a/b"},
		{target: "//k", key: "k", code: "400 InvalidBucketName"},
		{target: "/data/k?tagging=%zz", code: "400 InvalidURI"}, // without it, this is another operation
		{target: "/data/a%00", bucket: "data", key: "a\x00", code: "400 InvalidArgument"},
		{ofHost: "data", target: "/a%00", bucket: "data", key: "a\x00", code: "400 InvalidArgument"},
	} {
		req := requestOf("GET "+c.target, "")
		if code := codeOf(req.parse(c.ofHost)); code != c.code || req.bucket != c.bucket || req.key != c.key {
			t.Errorf("%q: %q, %q, %s", c, req.bucket, req.key, code)
		}
	}
}

func TestWhichOperationARequestIs(t *testing.T) {
	for line, want := range map[string][2]string{ // without and with a source to copy
		"GET /":                     {"ListBuckets", "ListBuckets"},
		"GET /b?prefix=a":           {"ListObjects", "ListObjects"},
		"GET /b?list-type=2":        {"ListObjectsV2", "ListObjectsV2"},
		"GET /b?list-type=3":        {},
		"GET /b?location=any":       {"GetBucketLocation", "GetBucketLocation"},
		"GET /b?location&policy":    {},
		"HEAD /b/k?versionId=1":     {"HeadObject", "HeadObject"},
		"GET /b/k?response-expires": {"GetObject", "GetObject"},
		"GET /b/k?versionIds":       {},
		"GET /b/k?unknown":          {},
		"PUT /b/k?x-id=PutObject":   {"PutObject", "CopyObject"},
		"PUT /b/k?X-Amz-Acl=a":      {"PutObject", "CopyObject"},
		"PUT /b/k?tagging":          {"PutObjectTagging", "PutObjectTagging"},
		"PUT /b/k?Tagging":          {},
		"PUT /b/k?partNumber=1":     {},
		"PUT /b/k?uploadId=u":       {},
		"PATCH /b/k":                {},
		"POST /b/k":                 {},
		"DELETE /":                  {},
		"DELETE /b":                 {"DeleteBucket", "DeleteBucket"},
		"DELETE /b/k":               {"DeleteObject", "DeleteObject"},
		"DELETE /b/k?uploadId":      {"AbortMultipartUpload", "AbortMultipartUpload"},
		"DELETE /b/k?versionId":     {"DeleteObject (versionId)", "DeleteObject (versionId)"},

		"DELETE /b/k?versionId=1&tagging":  {"DeleteObjectTagging", "DeleteObjectTagging"},
		"PUT /b/k?partNumber=1&uploadId=u": {"UploadPart", "UploadPartCopy"},

		"GET /b/k?x-user=a&X-Job":            {"GetObject", "GetObject"},
		"PUT /b/k?x-tagging&x-copy-source=a": {"PutObject", "CopyObject"},
		"PUT /b/k?x-user=a&tagging":          {"PutObjectTagging", "PutObjectTagging"},
		"GET /b/k?x-user=a&xuser":            {},

		"GET /b/k?annotation":                  {"ListObjectAnnotations", "ListObjectAnnotations"},
		"GET /b/k?annotation&annotationName=a": {"GetObjectAnnotation", "GetObjectAnnotation"},
		"PUT /b/k?annotation&annotationName=a": {},
	} {
		var got [2]string
		for i, req := range []*request{requestOf(line, ""), requestOf(line, "", copySource, "b/source")} {
			if err := req.parse(""); err != nil {
				t.Fatal(err)
			}
			if o := req.find(); o != nil {
				got[i] = o.name
			}
		}
		if got != want {
			t.Errorf("%s: %q, want %q", line, got, want)
		}
	}
}

// A script with an unset variable asks for such a copy.
func TestCopyWithoutASourceEmptiesNothing(t *testing.T) {
	withHandlerFixture(t, func(g *handlerFixture) {
		g.expect("200", "PUT /data/own/k", "kept")
		g.expect("404 NoSuchBucket", "PUT /data/own/k", "", copySource, "")
		g.expect("404 NoSuchBucket", "PUT /data/own/k?partNumber=1&uploadId="+g.beginUpload("own/k"), "", copySource, "")
		if o, err := g.o.Buckets["data"].Guard.Stat(g.t.Context(), "own/k"); err != nil || o.Size != 4 {
			g.t.Errorf("%+v, %v", o, err)
		}
	})
}

// The values may be credentials.
func TestUnknownRequestIsToldItsParameters(t *testing.T) {
	long := strings.Repeat("n", 40)
	for query, want := range map[string]string{
		"": "none", "j&i&h&g&f&e&d&c&b=secret&a": "a, b, c, d, e, f, g, h, i, j", long: long, long + "x": long + "...",
	} {
		req := requestOf("GET /?"+query, "")
		if err := req.parse(""); err != nil || req.parameters() != want {
			t.Errorf("%s: %s, %v", query, req.parameters(), err)
		}
	}
}

// A header that the store never sees is refused. Only the operations on objects' bytes count as writes.
func TestWhichOperationsTheGatewayAnswersItself(t *testing.T) {
	withHandlerFixture(t, func(g *handlerFixture) {
		g.storeAnswers(http.StatusOK, "")
		for line, write := range map[string]bool{
			"PUT /data/own/k": true, "DELETE /data/own/k": true, "DELETE /data/own/k?versionId=null": true, "POST /data?delete": true,
			"POST /data/own/k?uploads": true, "PUT /data/own/k?partNumber=1&uploadId=u": true, "POST /data/own/k?uploadId=u": true,
			"DELETE /data/own/k?uploadId=u": false, "GET /": false, "GET /data": false, "GET /data?list-type=2": false, "GET /data?uploads": false,
		} {
			for _, more := range [][]string{nil, {copySource, "data/own/old"}} {
				w := g.expect("501 NotImplemented", line, "", append(more, "X-Amz-Unknown", "1")...)
				if g.event.Write != write || !strings.Contains(w.Body.String(), "x-amz-unknown on "+g.event.Operation) {
					g.t.Errorf("%s %q: %+v, %s", line, more, g.event, w.Body)
				}
			}
		}
	})
}

func TestOperationsThatAreNeverPassedOn(t *testing.T) {
	withHandlerFixture(t, func(g *handlerFixture) {
		store := g.storeAnswers(http.StatusOK, "")
		g.o.AllowBucketChanges = true
		for line, name := range map[string]string{
			"POST /data": "PostObject", "POST /data/own/old?select&select-type=2": "SelectObjectContent", "GET /data/own/old?torrent": "GetObjectTorrent",
		} {
			if w := g.expect("501 NotImplemented", line, ""); !strings.Contains(w.Body.String(), name) || store.got != nil {
				g.t.Errorf("%s: %s after %v", line, w.Body, store.got)
			}
		}
	})
}

func TestParametersBecomeHeaders(t *testing.T) {
	const twice = "400 InvalidArgument"
	for query, c := range map[string]struct {
		added http.Header
		code  string
	}{
		"prefix=a&X-Amz-Signature=s&X-Amz-SignedHeaders=host": {},
		"x-amz-meta-a=1&x-amz-meta-a=2":                       {added: http.Header{"X-Amz-Meta-A": {"1", "2"}}},
		"x-amz-checksum-crc32=AAAAAA==":                       {},
		"x-amz-checksum-crc32=AAAAAQ==":                       {added: http.Header{"X-Amz-Checksum-Crc32": {"AAAAAQ=="}}},
		"x-amz-meta-a=AAAAAA==":                               {added: http.Header{"X-Amz-Meta-A": {"AAAAAA=="}}},
		"x-amz-acl=private":                                   {},
		"x-amz-acl=public-read":                               {code: twice},
		"x-amz-meta-a=1&X-Amz-Meta-A=2":                       {code: twice},
	} {
		req := requestOf("PUT /b/k?"+query, "", "X-Amz-Acl", "private")
		callers, want := req.Header, http.Header{"X-Amz-Acl": {"private"}}
		maps.Copy(want, c.added)
		if err := req.parse(""); err != nil {
			t.Fatal(err)
		}
		if code := codeOf(req.hoist()); code != c.code || !reflect.DeepEqual(req.Header, want) || len(callers) != 1 {
			t.Errorf("%s: %v, %s; the caller's request has %v", query, req.Header, code, callers)
		}
	}
}

func TestWhichHeadersAreRefused(t *testing.T) {
	for c, refused := range map[[3]string]bool{
		{"PUT", "X-Amz-Unknown", "1"}: true, {"PUT", "X-Amz-Unknown", ""}: false, {"PUT", "X-Amz-Forwarded", "1"}: false,
		{"PUT", "X-Unknown", "1"}: false, {"PUT", "X-Amz-Meta-A", "1"}: false, {"PUT", "X-Amz-Checksum-Sha1", "1"}: false,
		{"PUT", "X-Amz-Storage-Class", "1"}: false, {"PUT", "X-Amz-User-Agent", "1"}: false,
		{"PUT", "X-Amz-Meta-Snowball-Auto-Extract", "true"}: true, {"DELETE", "X-Minio-Force-Delete", "true"}: true,
		{"PUT", "If-Modified-Since", "1"}: true, {"PUT", "If-Unmodified-Since", "1"}: true,
		{"GET", "If-Modified-Since", "1"}: false, {"HEAD", "If-Unmodified-Since", "1"}: false,
		{"PUT", "X-Amz-Object-Annotation-Directive", "EXCLUDE"}: false, {"PUT", "X-Amz-Object-Annotation-Directive", "COPY"}: true,
		{"PUT", "X-Amz-Unknown", "EXCLUDE"}: true,
		// Parameters whose names are not valid for a header keep their case.
		{"PUT", "x-amz-meta-a b", "1"}: true, {"PUT", "X-AMZ-META-A B", "1"}: true,
	} {
		req := requestOf(c[0]+" /b/k", "", c[1], c[2])
		if err := req.checkHeaders("X-Amz-Forwarded"); (codeOf(err) == "501 NotImplemented") != refused {
			t.Errorf("%q: %v", c, err)
		}
	}
}

func TestExpectedOwnerIsConfirmedByTheStore(t *testing.T) {
	const header = "X-Amz-Expected-Bucket-Owner"
	withHandlerFixture(t, func(g *handlerFixture) {
		for status, want := range map[int]string{200: "204", 404: "204", 301: "403 AccessDenied", 403: "403 AccessDenied", 499: "403 AccessDenied", 500: "503 ServiceUnavailable"} {
			store, account := g.storeAnswers(status, ""), fmt.Sprint(status)
			g.expect(want, "DELETE /data/own/k", "", header, account)
			g.expect(want, "DELETE /data/own/k", "", header, account)
			if r := store.got[0]; r.Method != http.MethodHead || r.URL.Path != "/own/k" || r.Header.Get(header) != account || store.open != 0 {
				g.t.Errorf("%d: asked with %+v; %d answers are open", status, r, store.open)
			}
		}
		// Its word holds for a minute.
		store := g.storeAnswers(http.StatusForbidden, "")
		time.Sleep(time.Minute - 1)
		g.expect("204", "DELETE /data/own/k", "", header, "200")
		time.Sleep(time.Nanosecond)
		g.expect("403 AccessDenied", "DELETE /data/own/k", "", header, "200")
		g.expect("204", "DELETE /data/own/k", "")
		store.err = http.ErrHandlerTimeout
		g.expect("503 ServiceUnavailable", "DELETE /data/own/k", "", header, "200")
	})
}
