package s3store_test

import (
	"errors"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/s3store"
)

// once checks that there was one request. If it was a copy whose condition failed, a HEAD must have followed.
func (r *recorder) once(t *testing.T, rejectedCopy bool) {
	t.Helper()
	if !rejectedCopy {
		r.one(t)
	} else if reqs := r.requests(); len(reqs) != 2 || reqs[1].Method != http.MethodHead {
		t.Fatalf("%d requests, want the copy and a HEAD", len(reqs))
	}
}

// The store rejects every condition on a copy's source, as SeaweedFS does for some multipart objects.
func TestCopyWhoseCorrectETagIsRejected(t *testing.T) {
	source := func(header, value string) map[string]string {
		h := map[string]string{"ETag": `"e-2"`, "Last-Modified": "Fri, 24 May 2013 09:00:00 GMT"}
		h[header] = value
		return h
	}
	same := reply{header: source("Server", "s")}
	changed := reply{header: source("ETag", `"other"`)}
	throttled := reply{status: 503}
	for name, c := range map[string]struct {
		heads    []reply
		want     error
		requests string
	}{
		"unchanged":                    {[]reply{same, same}, nil, "if-match HEAD copy HEAD"},
		"changed before":               {[]reply{changed}, engine.ErrPreconditionFailed, "if-match HEAD"},
		"deleted before":               {[]reply{{status: 404}}, engine.ErrPreconditionFailed, "if-match HEAD"},
		"changed between the copies":   {[]reply{same, changed}, engine.ErrPreconditionFailed, "if-match HEAD copy HEAD"},
		"deleted between the copies":   {[]reply{same, {status: 404}}, engine.ErrNotFound, "if-match HEAD copy HEAD"},
		"changed back later":           {[]reply{same, {header: source("Last-Modified", "Fri, 24 May 2013 09:00:01 GMT")}}, engine.ErrPreconditionFailed, "if-match HEAD copy HEAD"},
		"changed back in a version":    {[]reply{same, {header: source("x-amz-version-id", "v3")}}, engine.ErrPreconditionFailed, "if-match HEAD copy HEAD"},
		"changed back through s3fence": {[]reply{same, {header: source("x-amz-meta-fence-token", "r")}}, engine.ErrPreconditionFailed, "if-match HEAD copy HEAD"},
		"the first HEAD is throttled":  {[]reply{throttled}, engine.ErrThrottled, "if-match HEAD"},
		"the second HEAD is throttled": {[]reply{same, throttled}, engine.ErrThrottled, "if-match HEAD copy HEAD"},
	} {
		for _, sdk := range sdks {
			t.Run(name+"/"+sdk.name, func(t *testing.T) {
				t.Parallel() // minio-go pauses after a failure
				heads := make(chan reply, len(c.heads))
				for _, head := range c.heads {
					heads <- head
				}
				close(heads)
				server := serve(t, func(w http.ResponseWriter, r *http.Request) {
					switch {
					case r.Method == http.MethodHead:
						head := <-heads
						for k, v := range head.header {
							w.Header().Set(k, v)
						}
						w.WriteHeader(max(head.status, http.StatusOK))
					case r.Header.Get("X-Amz-Copy-Source-If-Match") != "":
						xmlError(w, r, http.StatusPreconditionFailed, "PreconditionFailed", "")
					default:
						io.WriteString(w, `<CopyPartResult><ETag>"p"</ETag></CopyPartResult>`)
					}
				})
				part, err := sdk.open(client{url: server.URL}, t).CopyPart(t.Context(), upload, 1, engine.CopySource{Key: "from", ETag: `"e-2"`})
				var requests []string
				for _, r := range server.requests() {
					switch {
					case r.Method == http.MethodHead:
						requests = append(requests, r.Method)
					case r.Header.Get("X-Amz-Copy-Source-If-Match") != "":
						requests = append(requests, "if-match")
					default:
						requests = append(requests, "copy")
					}
				}
				if !errors.Is(err, c.want) || (part.ETag != "") != (err == nil) || strings.Join(requests, " ") != c.requests {
					t.Errorf("%+v, %v after %q", part, err, requests)
				}
			})
		}
	}
}

func TestAWSIsBelievedAboutACopysSource(t *testing.T) {
	requests := 0
	c := answering(nil, func(*http.Request) (int, string) {
		requests++
		return http.StatusPreconditionFailed, "<Error><Code>PreconditionFailed</Code></Error>"
	})
	_, err := s3store.NewAWSAdapter(c, "bucket", nil).CopyPart(t.Context(), upload, 1, engine.CopySource{Key: "from", ETag: `"e"`})
	if !errors.Is(err, engine.ErrPreconditionFailed) || requests != 1 {
		t.Errorf("%v after %d requests", err, requests)
	}
}

// Another writer adds a version of the source just before a part is copied without a condition. A HEAD afterwards
// does not show that, if the version has been deleted again.
func TestCopyOfAnotherVersion(t *testing.T) {
	for name, c := range map[string]struct {
		newest, copied string
		// etag is that of the copied version, and status the response to its HEAD.
		etag   string
		status int
		want   error
	}{
		"the same version":               {newest: "v1", copied: "v1"},
		"the store names no version":     {newest: "v1"},
		"the null version":               {copied: "null"},
		"a deleted version":              {newest: "v1", copied: "v2", status: 404, want: engine.ErrPreconditionFailed},
		"a deleted version over null":    {copied: "v2", status: 404, want: engine.ErrPreconditionFailed},
		"a version that may not be read": {newest: "v1", copied: "v2", status: 403, want: engine.ErrPreconditionFailed},
		"a version with other content":   {newest: "v3", copied: "v2", etag: `"other"`, want: engine.ErrPreconditionFailed},
		"identical content":              {newest: "v3", copied: "v2", etag: `"e"`},
		"its HEAD is throttled":          {newest: "v1", copied: "v2", status: 503, want: engine.ErrThrottled},
	} {
		for rejection, code := range map[int]string{http.StatusPreconditionFailed: "PreconditionFailed", http.StatusNotImplemented: "NotImplemented"} {
			for _, sdk := range sdks {
				t.Run(name+"/"+code+"/"+sdk.name, func(t *testing.T) {
					t.Parallel() // minio-go pauses after a failure
					server := serve(t, func(w http.ResponseWriter, r *http.Request) {
						h := w.Header()
						h.Set("Last-Modified", "Fri, 24 May 2013 09:00:00 GMT")
						switch {
						case r.URL.Query().Get("versionId") == "v2":
							h.Set("ETag", c.etag)
							w.WriteHeader(max(c.status, http.StatusOK))
						case r.Method == http.MethodHead:
							h.Set("ETag", `"e"`)
							h.Set("X-Amz-Version-Id", c.newest)
						case r.Header.Get("X-Amz-Copy-Source-If-Match") != "":
							xmlError(w, r, rejection, code, "Header 'x-amz-copy-source-if-match'")
						default:
							h.Set("X-Amz-Copy-Source-Version-Id", c.copied)
							io.WriteString(w, `<CopyPartResult><ETag>"p"</ETag></CopyPartResult>`)
						}
					})
					part, err := sdk.open(client{url: server.URL}, t).CopyPart(t.Context(), upload, 1, engine.CopySource{Key: "from", ETag: `"e"`})
					if !errors.Is(err, c.want) || (part.ETag != "") != (err == nil) {
						t.Errorf("%+v, %v", part, err)
					}
				})
			}
		}
	}
}
