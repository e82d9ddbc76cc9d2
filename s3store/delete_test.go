package s3store_test

import (
	"cmp"
	"errors"
	"strings"
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/s3store"
)

func TestDeleteWithinOnTheWire(t *testing.T) {
	for _, sdk := range sdks {
		for _, c := range []struct{ etag, payer string }{{"", ""}, {`"e1"`, "requester"}} {
			store := script(removed)
			s := sdk.open(client{url: secureURL, transport: store, opts: &s3store.Options{RequestPayer: c.payer != ""}}, t)
			res, err := s.DeleteWithin(t.Context(), "k", engine.DeleteRequest{ETag: c.etag, Limit: longAgo})
			if err != nil || res != (engine.PutResult{VersionID: "marker", Date: scriptedDate}) || store.methods() != "DELETE" {
				t.Fatalf("%s: %+v, %v after %s", sdk.name, res, err, store.methods())
			}
			r := store.requests[0]
			if _, has := r.Header["If-Match"]; has != (c.etag != "") || r.Header.Get("If-Match") != c.etag ||
				r.Header.Get("x-amz-request-payer") != c.payer || r.URL.Path != "/bucket/k" || r.URL.Query().Get("X-Amz-Expires") != "35" {
				t.Errorf("%s: %+v: sent %s with %v", sdk.name, c, r.URL, r.Header)
			}
		}
	}
}

func TestDeleteWithinAnswers(t *testing.T) {
	lacking := reply{status: 501, code: "NotImplemented"}
	for _, c := range []struct {
		name, etag  string
		reply       reply
		want        error
		namesHeader bool
	}{
		{"nothing to delete", "", noKey, nil, false},
		{"nothing to match", `"e1"`, noKey, engine.ErrNotFound, false},
		{"no deletes", "", lacking, engine.ErrUnsupported, false},
		{"no conditions", `"e1"`, lacking, engine.ErrUnsupported, true},
	} {
		for _, sdk := range sdks {
			s := sdk.open(client{url: secureURL, transport: script(c.reply)}, t)
			res, err := s.DeleteWithin(t.Context(), "k", engine.DeleteRequest{ETag: c.etag, Limit: longAgo})
			if !errors.Is(err, c.want) || err == nil && res.Date != scriptedDate ||
				err != nil && strings.Contains(err.Error(), "the request used") != c.namesHeader {
				t.Errorf("%s: %s: %+v, %v", sdk.name, c.name, res, err)
			}
		}
	}
}

func TestDeleteWithinIsNotSent(t *testing.T) {
	for _, c := range []struct {
		name, bucket, key string
		req               engine.DeleteRequest
		want              error
	}{
		{"no key", "", "", engine.DeleteRequest{Limit: longAgo}, engine.ErrRejected},
		{"no limit", "", "k", engine.DeleteRequest{}, engine.ErrRejected},
		{"any ETag", "", "k", engine.DeleteRequest{ETag: "*", Limit: longAgo}, engine.ErrRejected},
		{"a limit without a beginning", "", "k", engine.DeleteRequest{Limit: engine.Limit{For: longAgo.For}}, engine.ErrRejected},
		{"another signature scheme", "name.mrap", "k", engine.DeleteRequest{Limit: longAgo}, engine.ErrUnsupported},
	} {
		for _, sdk := range sdks {
			store := script(removed)
			s := sdk.open(client{url: secureURL, transport: store, bucket: c.bucket}, t)
			_, err := s.DeleteWithin(t.Context(), c.key, c.req)
			if only(t, sdk.name+": "+c.name, err, c.want); len(store.requests) > 0 {
				t.Errorf("%s: %s: sent %s", sdk.name, c.name, store.methods())
			}
		}
	}
}

// A missing object or version is no error.
func TestDeleteWithoutALimit(t *testing.T) {
	for _, c := range []struct {
		name, key, version string
		client             client
		reply              reply
		sent               string
		want               error
	}{
		{name: "an object", key: "k", reply: removed, sent: "DELETE"},
		{name: "a version", key: "k", version: "v1", reply: removed, sent: "DELETE"},
		{name: "nothing", key: "k", reply: noKey, sent: "DELETE"},
		{name: "denied", key: "k", reply: denial, sent: "DELETE", want: engine.ErrDenied},
		{name: "a version, denied", key: "k", version: "v1", reply: denial, sent: "DELETE", want: engine.ErrDenied},
		{name: "no key", reply: removed, want: engine.ErrRejected},
		{name: "no credentials", key: "k", client: client{noCreds: true}, reply: removed, want: engine.ErrNotSent},
	} {
		for _, sdk := range sdks {
			store := script(c.reply)
			c.client.url, c.client.transport = secureURL, store
			s := sdk.open(c.client, t)
			var err error
			if c.version == "" {
				err = s.Delete(t.Context(), c.key)
			} else {
				err = s.DeleteVersion(t.Context(), c.key, c.version)
			}
			if !errors.Is(err, c.want) || store.methods() != c.sent {
				t.Errorf("%s: %s: %v after %q", sdk.name, c.name, err, store.methods())
			}
			for _, r := range store.requests {
				if r.URL.Path != "/bucket/k" || r.URL.Query().Get("versionId") != c.version {
					t.Errorf("%s: %s: sent %s", sdk.name, c.name, r.URL)
				}
			}
		}
	}
}

// Without its id, the request would delete the current version.
func TestDeleteVersionNeedsItsID(t *testing.T) {
	for _, sdk := range sdks {
		store := script(removed)
		err := sdk.open(client{url: secureURL, transport: store}, t).DeleteVersion(t.Context(), "k", "")
		if only(t, sdk.name, err, engine.ErrRejected); len(store.requests) > 0 {
			t.Errorf("%s: sent %s", sdk.name, store.methods())
		}
	}
}

// minio-go can't add the header for a requester-pays bucket to a plain delete.
func TestMinIOSaysThatItCannotPay(t *testing.T) {
	for _, c := range []struct {
		pays  bool
		reply reply
		says  bool
	}{{true, denial, true}, {false, denial, false}, {true, reply{status: 400, code: "InvalidArgument"}, false}} {
		s := client{url: secureURL, transport: script(c.reply), opts: &s3store.Options{RequestPayer: c.pays}}.minio(t)
		err := cmp.Or(s.Delete(t.Context(), "k"), errors.New("no error"))
		if strings.Contains(err.Error(), "can't agree to pay") != c.says {
			t.Errorf("%+v: %v", c, err)
		}
	}
}
