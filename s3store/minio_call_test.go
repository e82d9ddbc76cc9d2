package s3store_test

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"testing"

	"github.com/minio/minio-go/v7"
	miniocreds "github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/s3store"
)

// The requests that minio-go retries on its own, for the tests to answer.
var repeated = []struct {
	name, answer string
	call         func(context.Context, engine.Store) error
}{
	{"create", "<R><UploadId>id</UploadId></R>", func(ctx context.Context, s engine.Store) error {
		_, err := s.CreateUpload(ctx, "k", engine.UploadRequest{})
		return err
	}},
	{"copy", `<R><ETag>"p"</ETag></R>`, func(ctx context.Context, s engine.Store) error {
		_, err := s.CopyPart(ctx, upload, 1, engine.CopySource{Key: "src", ETag: `"e"`})
		return err
	}},
	{"complete", `<R><Bucket>bucket</Bucket><ETag>"e"</ETag></R>`, complete},
	{"abort", "", func(ctx context.Context, s engine.Store) error { return s.AbortUpload(ctx, upload) }},
}

func TestMinIOSendsOnce(t *testing.T) {
	for _, a := range []struct {
		status int
		code   string
		want   error
	}{
		{503, "SlowDown", nil},
		{500, "InternalError", nil},
		{400, "ExpiredToken", nil}, // minio-go would have sent it again
		{0, "", nil},               // no answer
		{404, "NoSuchUpload", engine.ErrNoUpload},
		{404, "NoSuchKey", engine.ErrNotFound},
		{404, "NoSuchBucket", engine.ErrNoBucket},
		{412, "PreconditionFailed", engine.ErrPreconditionFailed},
		{409, "ConditionalRequestConflict", engine.ErrConflict},
		{403, "AccessDenied", engine.ErrDenied},
		{501, "NotImplemented", engine.ErrUnsupported},
		{400, "InvalidPart", engine.ErrRejected},
	} {
		for _, c := range repeated {
			for _, h2 := range []bool{false, true} {
				t.Run(fmt.Sprintf("%s/%d-%s/h2=%t", c.name, a.status, a.code, h2), func(t *testing.T) {
					t.Parallel()
					r := &recorder{}
					r.Server = httptest.NewUnstartedServer(r.record(func(w http.ResponseWriter, req *http.Request) {
						if h2 != (req.ProtoMajor == 2) {
							t.Errorf("request by %s", req.Proto)
						}
						if a.status == 0 {
							panic(http.ErrAbortHandler)
						}
						w.WriteHeader(a.status)
						fmt.Fprintf(w, "<Error><Code>%s</Code></Error>", a.code)
					}))
					if r.EnableHTTP2 = h2; h2 {
						r.StartTLS()
					} else {
						r.Start()
					}
					defer r.Close()
					s := client{url: r.URL, transport: r.Client().Transport, retries: 5}.minio(t)
					err := c.call(t.Context(), s)
					only(t, c.name, err, a.want)
					if !h2 && a.want == nil {
						contains(t, err, "MaxRetries")
					}
					r.once(t, c.name == "copy" && a.status == http.StatusPreconditionFailed)
				})
			}
		}
	}
}

// A request that was never sent may be retried, and then the answer counts.
func TestMinIOSendsWhatWasNotSent(t *testing.T) {
	for _, c := range repeated {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			r := serve(t, func(w http.ResponseWriter, req *http.Request) {
				if c.answer == "" {
					w.WriteHeader(http.StatusNoContent)
				}
				_, _ = io.WriteString(w, c.answer)
			})
			refusing := "http://127.0.0.1:1"
			only(t, c.name, c.call(t.Context(), client{url: refusing, retries: 2}.minio(t)), engine.ErrNotSent)
			if err := c.call(t.Context(), client{url: r.URL, retries: 5}.minio(t)); err != nil {
				t.Error(err)
			}
			r.one(t)
		})
	}
}

// Without a region, minio-go asks for it before the first request.
func TestMinIOWithoutRegion(t *testing.T) {
	for _, c := range repeated {
		t.Run(c.name, func(t *testing.T) {
			r := serve(t, func(w http.ResponseWriter, req *http.Request) {
				switch {
				case req.URL.Query().Has("location"):
					_, _ = io.WriteString(w, "<LocationConstraint>eu-west-1</LocationConstraint>")
				case c.answer == "":
					w.WriteHeader(http.StatusNoContent)
				default:
					_, _ = io.WriteString(w, c.answer)
				}
			})
			u, err := url.Parse(r.URL)
			if err != nil {
				t.Fatal(err)
			}
			m, err := minio.New(u.Host, &minio.Options{Creds: miniocreds.NewStaticV4("AKIATEST", secret, ""), MaxRetries: 5})
			if err != nil {
				t.Fatal(err)
			}
			if err := c.call(t.Context(), s3store.NewMinIOAdapter(m, "bucket", nil)); err != nil {
				t.Error(err)
			}
			if n := len(r.requests()); n != 2 {
				t.Errorf("%d requests, want one for the region and one", n)
			}
		})
	}
}

// minio-go can't add a header to these requests.
func TestMinIOCannotPay(t *testing.T) {
	r := serve(t, func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusForbidden) })
	s := client{url: r.URL, opts: &s3store.Options{RequestPayer: true}}.minio(t)
	_, tags := s.Tags(t.Context(), "k", "")
	for what, err := range map[string]error{"tags": tags, "abort": s.AbortUpload(t.Context(), upload), "uploads": drain(s.Uploads(t.Context(), ""))} {
		only(t, what, err, engine.ErrDenied)
		contains(t, err, "requester-pays", "aws-sdk-go-v2")
	}
}
