package s3store_test

import (
	"crypto/md5"
	"encoding/base64"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/localstack/servers/serverstest"
	"github.com/s3fence/s3fence/s3store"
)

// Changes of tags and ACLs are made within their limit, and refused after it.
func TestForwardWithin(t *testing.T) {
	c := serverstest.S3Client(serverstest.SharedMinIO(t))
	bucket := newBucket(t, c, false)
	s, f := s3store.New(c, bucket, nil), s3store.NewForwarder(c, bucket, nil)
	res, err := s.Put(t.Context(), "a b+é", guard.PutRequest{Condition: guard.IfAbsent(), Tags: map[string]string{"n": "0"}})
	if err != nil {
		t.Fatal(err)
	}
	now, late := guard.Limit{From: res.Date.Add(-5 * time.Second), For: time.Hour}, guard.Limit{From: res.Date.Add(-time.Hour), For: time.Minute}
	const tags = `<Tagging><TagSet><Tag><Key>n</Key><Value>1</Value></Tag></TagSet></Tagging>`
	for _, step := range []struct {
		method, query, body string
		limit               guard.Limit
		want                error
		tag                 string
	}{
		{"PUT", "tagging", tags, late, guard.ErrExpired, "0"},
		{"DELETE", "tagging", "", late, guard.ErrExpired, "0"},
		{"PUT", "acl", "", late, guard.ErrExpired, "0"},
		{"PUT", "tagging", tags, guard.Limit{}, guard.ErrRejected, "0"},
		{"PUT", "tagging", tags, now, nil, "1"},
		{"PUT", "acl", "", now, nil, "1"},
		{"DELETE", "tagging", "", now, nil, ""},
	} {
		r := httptest.NewRequestWithContext(t.Context(), step.method, "/a%20b+é?"+step.query, strings.NewReader(step.body))
		sum := md5.Sum([]byte(step.body))
		r.Header.Set("Content-Md5", base64.StdEncoding.EncodeToString(sum[:]))
		if step.query == "acl" {
			r.Header.Set("X-Amz-Acl", "private")
		}
		resp, err := f.Within(r, step.limit)
		if !errors.Is(err, step.want) {
			t.Fatalf("%+v: %v", step, err)
		}
		if step.want == guard.ErrExpired {
			if body, _ := io.ReadAll(resp.Body); resp.StatusCode != http.StatusForbidden || !strings.Contains(string(body), "expired") {
				t.Errorf("%+v: %d %s", step, resp.StatusCode, body)
			}
		}
		if got, err := s.Tags(t.Context(), "a b+é", ""); err != nil || got["n"] != step.tag {
			t.Errorf("%+v: tags %v, %v", step, got, err)
		}
	}
}

// A delete carries its condition under the signature, and a write its ACL.
func TestDeleteAndACLOnTheWire(t *testing.T) {
	for _, sdk := range sdks {
		server := serve(t, func(w http.ResponseWriter, r *http.Request) {
			switch w.Header().Set("ETag", `"e"`); r.Method {
			case http.MethodDelete:
				xmlError(w, r, http.StatusPreconditionFailed, "PreconditionFailed", "")
			case http.MethodPost:
				io.WriteString(w, "<InitiateMultipartUploadResult><UploadId>u</UploadId></InitiateMultipartUploadResult>")
			}
		})
		s, h := sdk.open(client{url: server.URL}, t), guard.Headers{ACL: "bucket-owner-full-control"}
		_, err := s.(guard.LimitedDeleter).DeleteWithin(t.Context(), "k", guard.DeleteRequest{ETag: `"e"`, Limit: guard.Limit{From: time.Now().Truncate(time.Second), For: time.Minute}})
		only(t, sdk.name, err, guard.ErrPreconditionFailed)
		if r := server.one(t); r.Header.Get("If-Match") != `"e"` || !strings.Contains(r.URL.Query().Get("X-Amz-SignedHeaders"), "if-match") {
			t.Errorf("%s: %v %v", sdk.name, r.URL, r.Header)
		}
		_, err = s.Put(t.Context(), "k", guard.PutRequest{Condition: guard.IfAbsent(), Headers: h})
		_, err2 := s.CreateUpload(t.Context(), "k", guard.UploadRequest{Headers: h})
		if err != nil || err2 != nil {
			t.Fatal(err, err2)
		}
		for _, r := range server.requests()[1:] {
			if r.Header.Get("X-Amz-Acl") != h.ACL {
				t.Errorf("%s: %s has no ACL", sdk.name, r.Method)
			}
		}
	}
}
