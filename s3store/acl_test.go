package s3store_test

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/s3store"
)

func TestAdoptionThatWouldDropAnACL(t *testing.T) {
	grant := func(kind, grantee, permission string) string {
		return `<Grant><Grantee xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance" xsi:type="` + kind + `">` + grantee +
			"</Grantee><Permission>" + permission + "</Permission></Grant>"
	}
	acl := func(more string) string {
		return "<AccessControlPolicy><Owner><ID>me</ID></Owner><AccessControlList>" + grant("CanonicalUser", "<ID>me</ID>", "FULL_CONTROL") + more +
			"</AccessControlList></AccessControlPolicy>"
	}
	public := acl(grant("Group", "<URI>http://acs.amazonaws.com/groups/global/AllUsers</URI>", "READ"))
	shared := acl(grant("CanonicalUser", "<ID>you</ID>", "FULL_CONTROL"))
	const denied = "<Error><Code>AccessDenied</Code></Error>"
	for name, c := range map[string]struct {
		status                   int
		body, server, defaultACL string
		refusal                  string
		fails                    string
	}{
		"private":               {status: 200, body: acl("")},
		"public":                {status: 200, body: public, refusal: "grants READ to http://acs.amazonaws.com/groups/global/AllUsers"},
		"another account":       {status: 200, body: shared, refusal: "grants FULL_CONTROL to you"},
		"as for every write":    {status: 200, body: shared, defaultACL: "bucket-owner-full-control"},
		"more than every write": {status: 200, body: public, defaultACL: "bucket-owner-full-control", refusal: "grants READ"},
		"denied":                {status: 403, body: denied, fails: "s3:GetObjectAcl"},
		"rejected":              {status: 400, body: "<Error><Code>InvalidRequest</Code></Error>", fails: "read the ACL"},
		"ACLs are disabled":     {status: 400, body: "<Error><Code>AccessControlListNotSupported</Code></Error>"},
		"denied by MinIO":       {status: 403, body: denied, server: "MinIO"},
		"version not found":     {status: 404, body: "<Error><Code>NoSuchKey</Code></Error>", server: "MinIO"},
		"not implemented":       {status: 501, body: "<Error><Code>NotImplemented</Code></Error>"},
		"moto has none":         {status: 500, body: "<html><p></html>", server: "Werkzeug/3.1.3 Python/3.11.7"},
		"outage":                {status: 502, body: "<html><p></html>", fails: "read the ACL"},
		"the content instead":   {status: 200, body: "a,b\n1,2\n"},
		"other XML instead":     {status: 200, body: "<html><p></html>"},
	} {
		for _, sdk := range []string{"aws", "minio-go"} {
			t.Run(name+"/"+sdk, func(t *testing.T) {
				server := serve(t, func(w http.ResponseWriter, r *http.Request) {
					w.Header().Set("Server", c.server)
					switch q := r.URL.Query(); {
					case q.Has("acl"):
						w.WriteHeader(c.status)
						_, _ = io.WriteString(w, c.body)
					case q.Has("tagging"):
						_, _ = io.WriteString(w, "<Tagging><TagSet/></Tagging>")
					case r.URL.Path == "/bucket/old":
						w.Header().Set("ETag", `"e"`)
						w.Header().Set("Last-Modified", time.Now().UTC().Format(http.TimeFormat))
						w.Header().Set("Content-Length", "7000000")
					case strings.Contains(r.URL.Path, ".s3fence"):
						xmlError(w, r, 404, "NoSuchKey", "")
					default:
						xmlError(w, r, 403, "AccessDenied", "no settings")
					}
				})
				at := client{url: server.URL, opts: &s3store.Options{ACL: c.defaultACL}}
				open := at.aws
				if sdk == "minio-go" {
					open = at.minio
				}
				var log strings.Builder
				g, tok := owningGuard(t, open(t), engine.Options{MaxAttempts: 1, Logger: slog.New(slog.NewTextHandler(&log, nil))})
				_, err := g.Adopt(t.Context(), tok, "old", &engine.AdoptOptions{DryRun: c.refusal+c.fails == ""})
				switch {
				case c.fails != "":
					contains(t, err, c.fails)
				case c.refusal == "" && err != nil, c.refusal != "" && !errors.Is(err, engine.ErrInvalid):
					t.Fatalf("the error is %v", err)
				case c.refusal != "":
					contains(t, err, c.refusal)
					// The ACL private would lock the bucket's owner out of another account's object.
					fixes := fmt.Sprint(engine.AttachedCures(err))
					if !regexp.MustCompile(`^\[if the bucket's owner owns .* private if another account .* disable`).MatchString(fixes) {
						t.Errorf("the fixes are %s", fixes)
					}
				}
				if strings.Contains(log.String(), "ACL") {
					t.Errorf("the log is %q", &log)
				}
				for _, r := range server.requests() {
					if r.Method != http.MethodGet && r.Method != http.MethodHead {
						t.Errorf("%s %s was sent", r.Method, r.URL)
					}
				}
			})
		}
	}
}

// minio-go can't read the ACL of a version under a delete marker. That does not matter on MinIO, which has no ACLs.
func TestACLOfAVersionWithMinioGo(t *testing.T) {
	for name, want := range map[string]error{"MinIO": engine.ErrNotFound, "AmazonS3": engine.ErrRejected} {
		server := serve(t, func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Server", name)
			xmlError(w, r, 404, "NoSuchKey", "")
		})
		if _, err := (client{url: server.URL}).minio(t).Grants(t.Context(), "deleted", "v1"); !errors.Is(err, want) {
			t.Errorf("%s: got %v, want %v", name, err, want)
		}
	}
}
