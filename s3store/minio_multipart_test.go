package s3store_test

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/s3store"
)

func TestMinIOCompleteAnswers(t *testing.T) {
	whole := `<CompleteMultipartUploadResult><Bucket>bucket</Bucket><Key>k</Key><ETag>"e"</ETag></CompleteMultipartUploadResult>`
	for name, body := range map[string]string{
		"empty":           "",
		"blank":           "  \n ",
		"error":           "<Error><Code>InternalError</Code><Message>try again</Message></Error>",
		"late error":      "<?xml version=\"1.0\"?>\n    <Error><Code>SlowDown</Code></Error>",
		"cut short":       whole[:len(whole)-20],
		"cut after ETag":  whole[:strings.Index(whole, "</Comp")],
		"no ETag":         "<CompleteMultipartUploadResult><Bucket>bucket</Bucket></CompleteMultipartUploadResult>",
		"something else":  "<html><body>fine</body></html>",
		"not XML":         "OK",
		"another success": "<CopyObjectResult><ETag>e</ETag></CopyObjectResult>",
	} {
		for _, retries := range []int{1, 5} {
			t.Run(fmt.Sprintf("%s/retries=%d", name, retries), func(t *testing.T) {
				r := serve(t, func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, body) })
				only(t, "complete", complete(t.Context(), client{url: r.URL, retries: retries}.minio(t)), nil)
				r.one(t)
			})
		}
	}
	t.Run("connection cut", func(t *testing.T) {
		r := serve(t, func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Length", fmt.Sprint(len(whole)))
			_, _ = io.WriteString(w, whole[:len(whole)-1])
		})
		only(t, "complete", complete(t.Context(), client{url: r.URL, retries: 5}.minio(t)), nil)
		r.one(t)
	})
	t.Run("whole", func(t *testing.T) {
		r := serve(t, func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Date", "Wed, 02 Dec 2026 10:30:00 GMT")
			w.Header().Set("x-amz-version-id", "v2")
			_, _ = io.WriteString(w, "<?xml version=\"1.0\"?>\n   "+whole)
		})
		res, err := client{url: r.URL}.minio(t).CompleteUpload(t.Context(), upload, engine.CompleteRequest{
			Condition: engine.IfAbsent(), Parts: []engine.Part{{Number: 1, ETag: `"p"`}},
		})
		if err != nil || res != (engine.PutResult{ETag: `"e"`, VersionID: "v2", Date: time.Date(2026, 12, 2, 10, 30, 0, 0, time.UTC)}) {
			t.Errorf("%+v %v", res, err)
		}
	})
}

func TestMinIOMultipartOnTheWire(t *testing.T) {
	for _, sum := range []string{"", "CRC32C"} {
		t.Run("checksum="+sum, func(t *testing.T) {
			r := serve(t, func(w http.ResponseWriter, req *http.Request) {
				switch req.Method {
				case http.MethodDelete:
					w.WriteHeader(http.StatusNoContent)
				case http.MethodPut:
					w.Header().Set("ETag", `"p1"`)
					_, _ = io.WriteString(w, "<CopyPartResult><ETag>p2</ETag><ChecksumCRC32C>AAAAAA==</ChecksumCRC32C></CopyPartResult>")
				default:
					_, _ = io.WriteString(w, "<R><Bucket>bucket</Bucket><UploadId>u/1</UploadId><ETag>\"e2\"</ETag></R>")
				}
			})
			s := client{url: r.URL, opts: &s3store.Options{RequestPayer: true}}.minio(t)
			up, err := s.CreateUpload(t.Context(), "a b", engine.UploadRequest{
				Headers: engine.Headers{
					ContentType: "text/plain", Expires: "Tue, 01 Dec 2026 10:00:00 GMT", WebsiteRedirect: "/there",
					StorageClass: "STANDARD_IA", Metadata: map[string]string{"content-type": "not the header"},
				},
				SSE: "aws:kms", SSEKMSKeyID: "key-1", Tags: map[string]string{"k": "v w"}, Checksum: sum,
			})
			if err != nil {
				t.Fatal(err)
			}
			one, err := s.UploadPart(t.Context(), up, 1, engine.Bytes([]byte("123456789")))
			if err != nil {
				t.Fatal(err)
			}
			two, err := s.CopyPart(t.Context(), up, 2, engine.CopySource{Key: "s+/é?", VersionID: "v 1", ETag: `"e1"`, Offset: 10, Size: 5})
			if err != nil {
				t.Fatal(err)
			}
			if _, err = s.CopyPart(t.Context(), up, 3, engine.CopySource{Key: "s", ETag: `"e1"`}); err != nil {
				t.Fatal(err)
			}
			wantOne := engine.Part{Number: 1, ETag: `"p1"`, Size: 9}
			wantTwo := engine.Part{Number: 2, ETag: `"p2"`, Size: 5}
			whole := engine.Checksum{}
			if sum != "" {
				wantOne.Checksum = engine.Checksum{Algorithm: sum, Value: "4waSgw=="}
				wantTwo.Checksum = engine.Checksum{Algorithm: sum, Value: "AAAAAA=="}
				whole = engine.Checksum{Algorithm: sum, Value: "BBBBBB=="}
			}
			if up != (engine.Upload{Key: "a b", ID: "u/1", Checksum: sum}) || one != wantOne || two != wantTwo {
				t.Errorf("upload %+v, parts %+v %+v", up, one, two)
			}
			res, err := s.CompleteUpload(t.Context(), up, engine.CompleteRequest{
				Condition: engine.IfMatch(`"e1"`), Parts: []engine.Part{one, two}, Checksum: whole,
			})
			if err != nil || res.ETag != `"e2"` {
				t.Fatalf("%+v %v", res, err)
			}
			if err := s.AbortUpload(t.Context(), up); err != nil {
				t.Fatal(err)
			}

			full := map[string]string{"": "", "CRC32C": "FULL_OBJECT"}[sum]
			for i, w := range []struct {
				method, query string
				h             map[string]string
			}{
				{"POST", "uploads=", map[string]string{
					"Content-Type": "text/plain", "Expires": "Tue, 01 Dec 2026 10:00:00 GMT", "X-Amz-Website-Redirect-Location": "/there",
					"X-Amz-Storage-Class": "STANDARD_IA", "X-Amz-Meta-Content-Type": "not the header", "X-Amz-Tagging": "k=v%20w",
					"X-Amz-Server-Side-Encryption": "aws:kms", "X-Amz-Server-Side-Encryption-Aws-Kms-Key-Id": "key-1",
					"X-Amz-Checksum-Algorithm": sum, "X-Amz-Checksum-Type": full, "X-Amz-Checksum-Crc32c": "",
				}},
				{"PUT", "partNumber=1&uploadId=u%2F1", map[string]string{
					"X-Amz-Checksum-Crc32c": one.Checksum.Value,
					// Over plain http, the signature covers the body.
					"X-Amz-Content-Sha256": "15e2b0d3c33891ebb0f1ef609ec419420c20e320ce94c65fbc8c3312448eb225",
				}},
				{"PUT", "partNumber=2&uploadId=u%2F1", map[string]string{
					"X-Amz-Copy-Source": "bucket/s%2B/%C3%A9%3F?versionId=v+1", "X-Amz-Copy-Source-If-Match": `"e1"`,
					"X-Amz-Copy-Source-Range": "bytes=10-14",
				}},
				{"PUT", "partNumber=3&uploadId=u%2F1", map[string]string{
					"X-Amz-Copy-Source": "bucket/s", "X-Amz-Copy-Source-If-Match": `"e1"`, "X-Amz-Copy-Source-Range": "",
				}},
				{"POST", "uploadId=u%2F1", map[string]string{
					"If-Match": `"e1"`, "If-None-Match": "", "X-Amz-Checksum-Crc32c": whole.Value, "X-Amz-Checksum-Type": full,
				}},
				{"DELETE", "uploadId=u%2F1", nil},
			} {
				req := r.requests()[i]
				if req.Method != w.method || req.URL.EscapedPath() != "/bucket/a%20b" || req.URL.Query().Encode() != w.query {
					t.Errorf("request %d: %s %s", i, req.Method, req.URL)
				}
				if w.h != nil { // minio-go sends no header of ours with a DELETE
					w.h["X-Amz-Request-Payer"] = "requester"
				}
				for k, v := range w.h {
					if got := req.Header.Get(k); got != v {
						t.Errorf("request %d: %s: %q, want %q", i, k, got, v)
					}
				}
			}
			if body := r.bodies[1]; body != "123456789" {
				t.Errorf("part %q", body)
			}
			body := r.bodies[4]
			if !strings.Contains(body, "<PartNumber>1</PartNumber><ETag>p1</ETag>") || strings.Contains(body, "4waSgw==") != (sum != "") {
				t.Errorf("completion %s", body)
			}
		})
	}
}
