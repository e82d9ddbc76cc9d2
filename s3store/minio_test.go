package s3store_test

import (
	"io"
	"maps"
	"net/http"
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
)

func TestMinIOUnreadableExpires(t *testing.T) {
	r := serve(t, func(http.ResponseWriter, *http.Request) {})
	s := client{url: r.URL}.minio(t)
	h := engine.Headers{Expires: "0"}
	_, err := s.Put(t.Context(), "k", engine.PutRequest{Condition: engine.IfAbsent(), Headers: h})
	only(t, "put", err, engine.ErrRejected)
	_, err = s.CreateUpload(t.Context(), "k", engine.UploadRequest{Headers: h})
	only(t, "create", err, engine.ErrRejected)
	if n := len(r.requests()); n != 0 {
		t.Errorf("%d requests were sent", n)
	}
}

func TestMinIOTags(t *testing.T) {
	body := "<Tagging><TagSet><Tag><Key>a</Key><Value>b c</Value></Tag><Tag><Key>empty</Key><Value></Value></Tag></TagSet></Tagging>"
	r := serve(t, func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, body) })
	s := client{url: r.URL}.minio(t)
	got, err := s.Tags(t.Context(), "k", "v 1")
	if err != nil || !maps.Equal(got, map[string]string{"a": "b c", "empty": ""}) {
		t.Errorf("%v %v", got, err)
	}
	if q := r.one(t).URL.Query(); !q.Has("tagging") || q.Get("versionId") != "v 1" {
		t.Errorf("query %v", q)
	}
	body = "<Tagging><TagSet></TagSet></Tagging>"
	if got, err = s.Tags(t.Context(), "k", ""); err != nil || len(got) != 0 {
		t.Errorf("%v %v", got, err)
	}
	body = "<Tagging><TagSet><Tag><Key>caf\u00e9</Key><Value>x</Value></Tag></TagSet></Tagging>"
	_, err = s.Tags(t.Context(), "k", "")
	only(t, "tags", err, nil)
	contains(t, err, "read the tags of s3://bucket/k", "aws-sdk-go-v2")
}
