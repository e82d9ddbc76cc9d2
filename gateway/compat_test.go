package gateway_test

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/smithy-go"

	"github.com/s3fence/s3fence/internal/testhelp/tier"
	"github.com/s3fence/s3fence/localstack/servers/serverstest"
)

// A compatCase is a case from the public S3 suites: Ceph's s3-tests, whose names are used
// here, and MinIO's mint. The cases are reimplemented here and run both directly against a
// store and through a gateway.
type compatCase struct {
	name string
	do   func(c *tried) string
	// differs says why the gateway answers differently; "" if it does not.
	differs string
}

// A tried is an endpoint under test. Each case has its own prefix.
type tried struct {
	*s3.Client
	t      *testing.T
	bucket *string
	prefix string
}

func (c *tried) key(name string) *string { return aws.String(c.prefix + name) }

// said summarises the outcome of a request. Equal outcomes give equal text.
func said(err error, more ...any) string {
	var status *awshttp.ResponseError
	var api smithy.APIError
	switch {
	case err == nil:
		return strings.TrimSpace("ok " + strings.TrimSpace(fmt.Sprintln(more...)))
	case errors.As(err, &status) && errors.As(err, &api):
		return fmt.Sprintf("%d %s", status.HTTPStatusCode(), api.ErrorCode())
	}
	return err.Error()
}

func (c *tried) put(name, body string, change ...func(*s3.PutObjectInput)) string {
	in := &s3.PutObjectInput{Bucket: c.bucket, Key: c.key(name), Body: strings.NewReader(body)}
	for _, f := range change {
		f(in)
	}
	_, err := c.PutObject(c.t.Context(), in)
	return said(err)
}

// get returns the body of an object, or the error.
func (c *tried) get(name string, change ...func(*s3.GetObjectInput)) string {
	in := &s3.GetObjectInput{Bucket: c.bucket, Key: c.key(name)}
	for _, f := range change {
		f(in)
	}
	out, err := c.GetObject(c.t.Context(), in)
	if err != nil {
		return said(err)
	}
	defer out.Body.Close()
	b, err := io.ReadAll(out.Body)
	if len(b) > 40 {
		return said(err, len(b), "bytes")
	}
	return said(err, fmt.Sprintf("%q", b))
}

func (c *tried) head(name string) *s3.HeadObjectOutput {
	out, err := c.HeadObject(c.t.Context(), &s3.HeadObjectInput{Bucket: c.bucket, Key: c.key(name)})
	if err != nil {
		return &s3.HeadObjectOutput{Metadata: map[string]string{"error": said(err)}}
	}
	return out
}

// list returns the keys and common prefixes of a listing, without the case's prefix.
func (c *tried) list(change func(*s3.ListObjectsV2Input)) string {
	in := &s3.ListObjectsV2Input{Bucket: c.bucket, Prefix: &c.prefix}
	change(in)
	out, err := c.ListObjectsV2(c.t.Context(), in)
	if err != nil {
		return said(err)
	}
	var all []string
	for _, o := range out.Contents {
		all = append(all, fmt.Sprintf("%s=%d", strings.TrimPrefix(*o.Key, c.prefix), *o.Size))
	}
	for _, p := range out.CommonPrefixes {
		all = append(all, strings.TrimPrefix(*p.Prefix, c.prefix))
	}
	return said(nil, strings.Join(all, ","), *out.KeyCount, *out.IsTruncated)
}

// steps joins the outcomes of several requests.
func steps(said ...string) string { return strings.Join(said, "; ") }

// TestCompatibility runs the cases on MinIO and through a gateway in front of it. The results
// match, except for the cases that the documentation lists.
func TestCompatibility(t *testing.T) {
	tier.Second(t)
	m := serverstest.SharedMinIO(t)
	w := minioWorld(t, m, openLocal(t), true)
	o := w.owner(t)
	direct := serverstest.Name(t)
	c := serverstest.S3Client(m)
	if _, err := c.CreateBucket(t.Context(), &s3.CreateBucketInput{Bucket: &direct}); err != nil {
		t.Fatal(err)
	}
	var same []string
	table := "\n| case | MinIO | through the gateway | why |\n|---|---|---|---|\n"
	cell := strings.NewReplacer("|", "\\|", "\n", " ")
	for _, tt := range slices.Concat(objectCases, uploadCases, bucketCases) {
		prefix := tt.name + "/"
		store := tt.do(&tried{c, t, &direct, prefix})
		gateway := tt.do(&tried{o.Client, t, o.bucket, prefix})
		switch {
		case (store == gateway) != (tt.differs == ""):
			t.Errorf("%s: MinIO: %s; the gateway: %s; and that because %q", tt.name, store, gateway, tt.differs)
		case store == gateway:
			same = append(same, "`"+tt.name+"`")
		default:
			table += fmt.Sprintf("| `%s` | %s | %s | %s |\n", tt.name, cell.Replace(store), cell.Replace(gateway), tt.differs)
		}
	}
	slices.Sort(same)
	documented(t, "testdata/compatibility.md", "cases", fmt.Sprintf("%s\nThese %d cases give the same result: %s.\n\n", table, len(same), strings.Join(same, ", ")))
}

// documented makes sure that a file has this text between <!-- name --> and <!-- end -->.
func documented(t *testing.T, file, name, text string) {
	t.Helper()
	begin, end := "<!-- "+name+" -->\n", "<!-- end -->"
	b, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	head, rest, ok := strings.Cut(string(b), begin)
	old, tail, ok2 := strings.Cut(rest, end)
	switch {
	case !ok || !ok2:
		t.Fatalf("%s has no place for the table", file)
	case *update:
		if err := os.WriteFile(file, []byte(head+begin+text+end+tail), 0o644); err != nil {
			t.Fatal(err)
		}
	case old != text:
		t.Errorf("%s has another table; run go test ./gateway -run %s -update; it is now:\n%s", file, t.Name(), text)
	}
}

// send sends a request without the SDK. Any signature is in its URL.
func (c *tried) send(method, url, body string) string {
	r, err := http.NewRequestWithContext(c.t.Context(), method, url, strings.NewReader(body))
	if err != nil {
		c.t.Fatal(err)
	}
	return c.answer(r)
}

// answer is the status and the code, or the body.
func (c *tried) answer(r *http.Request) string {
	resp, err := http.DefaultClient.Do(r)
	if err != nil {
		return err.Error()
	}
	defer resp.Body.Close()
	b, err := io.ReadAll(resp.Body)
	if err != nil {
		return err.Error()
	}
	text := string(b)
	if _, code, ok := strings.Cut(text, "<Code>"); ok {
		text, _, _ = strings.Cut(code, "<")
	}
	return strings.TrimSpace(fmt.Sprintf("%d %s", resp.StatusCode, text))
}

func (c *tried) url() string { return *c.Options().BaseEndpoint + "/" + *c.bucket }
