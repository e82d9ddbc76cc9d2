package s3store_test

import (
	"bytes"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	"github.com/minio/minio-go/v7"
	miniocreds "github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/noise"
	"github.com/s3fence/s3fence/internal/testhelp/servers"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/s3store"
)

// The client's setting disables the comparison and nothing else.
func TestGetWhenRequired(t *testing.T) {
	for validation, mode := range map[aws.ResponseChecksumValidation]string{
		aws.ResponseChecksumValidationUnset:         "ENABLED",
		aws.ResponseChecksumValidationWhenSupported: "ENABLED",
		aws.ResponseChecksumValidationWhenRequired:  "",
	} {
		r := serve(t, objectAnswer("123456780", map[string]string{"x-amz-checksum-crc32c": "4waSgw=="}))
		_, body, err := client{url: r.URL, validation: validation}.aws(t).Get(t.Context(), "k", engine.ReadOptions{})
		if err != nil {
			t.Fatal(err)
		}
		_, err = io.ReadAll(body)
		_ = body.Close()
		if got := r.one(t).Header.Get("x-amz-checksum-mode"); got != mode || (err != nil) != (mode != "") {
			t.Errorf("%d: mode %q, %v", validation, got, err)
		}
	}
}

// A flipper sits in front of a server and speaks TLS, so that no signature covers the
// bodies: the checksums alone protect them. It flips a bit in the middle of the bodies
// that damage selects.
type flipper struct {
	*httptest.Server
	damage atomic.Pointer[func(*http.Request) bool]
}

func (f *flipper) flip(damage func(*http.Request) bool) { f.damage.Store(&damage) }

func newFlipper(t *testing.T, to *servers.Server) *flipper {
	t.Helper()
	u, err := url.Parse(to.URL)
	if err != nil {
		t.Fatal(err)
	}
	f := &flipper{}
	f.flip(func(*http.Request) bool { return false })
	damaged := func(body io.ReadCloser) (io.ReadCloser, error) {
		b, err := io.ReadAll(body)
		if len(b) > 0 {
			b[len(b)/2] ^= 1
		}
		return io.NopCloser(bytes.NewReader(b)), errors.Join(err, body.Close())
	}
	f.Server = httptest.NewTLSServer(&httputil.ReverseProxy{
		Rewrite: func(p *httputil.ProxyRequest) {
			p.SetURL(u)
			p.Out.Host = p.In.Host // which is signed
			if p.In.Method == http.MethodPut && (*f.damage.Load())(p.In) {
				p.Out.Body, err = damaged(p.Out.Body)
				if err != nil {
					t.Error(err)
				}
			}
		},
		ModifyResponse: func(res *http.Response) (err error) {
			if res.Request.Method == http.MethodGet && (*f.damage.Load())(res.Request) {
				res.Body, err = damaged(res.Body)
			}
			return err
		},
	})
	t.Cleanup(f.Close)
	return f
}

// open returns a bucket of s behind the flipper, through both SDKs.
func (f *flipper) open(t *testing.T, s *servers.Server, bucket string) map[string]engine.Store {
	t.Helper()
	u, err := url.Parse(f.URL)
	if err != nil {
		t.Fatal(err)
	}
	m, err := minio.New(u.Host, &minio.Options{
		Creds: miniocreds.NewStaticV4(s.AccessKey, s.SecretKey, ""), Secure: true, Region: s.Region,
		Transport: s3store.LimitTransport(f.Client().Transport), MaxRetries: 1,
	})
	if err != nil {
		t.Fatal(err)
	}
	return map[string]engine.Store{
		"aws": s3store.NewAWSAdapter(s3.New(serverstest.S3Client(s).Options(), func(o *s3.Options) {
			o.BaseEndpoint, o.HTTPClient = &f.URL, f.Client()
		}), bucket, nil),
		"minio-go": s3store.NewMinIOAdapter(m, bucket, nil),
	}
}

func randomBytes(n int) []byte { return noise.Bytes(7, n) }

// crc32cOf is independent of the code under test.
func crc32cOf(b []byte) string {
	return base64.StdEncoding.EncodeToString(binary.BigEndian.AppendUint32(nil, crc32.Checksum(b, crc32.MakeTable(crc32.Castagnoli))))
}

// bodies returns a single-part body and a multipart body.
func bodies() map[string][]byte {
	return map[string][]byte{"small": randomBytes(20 << 10), "parts": randomBytes(17<<20 + 5)}
}

// The store keeps the full-object checksum however the object was uploaded, and reads are
// verified against it.
func TestChecksumKept(t *testing.T) {
	s := serverstest.SharedMinIO(t)
	admin := serverstest.S3Client(s)
	f := newFlipper(t, s)
	bucket := newBucket(t, admin, false)
	tok := testToken(t)
	for sdk, store := range f.open(t, s, bucket) {
		for name, body := range bodies() {
			t.Run(sdk+"/"+name, func(t *testing.T) {
				f.flip(func(*http.Request) bool { return false })
				g, key := scopedGuard(t, store, engine.Options{MaxAttempts: 2}), sdk+name
				if _, err := g.Put(t.Context(), tok, key, engine.Bytes(body), nil); err != nil {
					t.Fatal(err)
				}
				head, err := admin.HeadObject(t.Context(), &s3.HeadObjectInput{Bucket: &bucket, Key: &key, ChecksumMode: types.ChecksumModeEnabled})
				if err != nil || head.ChecksumType != types.ChecksumTypeFullObject || aws.ToString(head.ChecksumCRC32C) != crc32cOf(body) {
					t.Errorf("the store has %s %s, %v, want %s", head.ChecksumType, aws.ToString(head.ChecksumCRC32C), err, crc32cOf(body))
				}
				if multipart := strings.Contains(aws.ToString(head.ETag), "-"); multipart != (name == "parts") {
					t.Errorf("ETag %s", aws.ToString(head.ETag))
				}
				download := func() error {
					to, err := os.Create(filepath.Join(t.TempDir(), "f"))
					if err != nil {
						t.Fatal(err)
					}
					defer to.Close()
					_, err = g.Download(t.Context(), key, to, &engine.DownloadOptions{PartSize: 5 << 20})
					if b, rerr := os.ReadFile(to.Name()); err == nil && (rerr != nil || !bytes.Equal(b, body)) {
						t.Errorf("%d bytes, %v", len(b), rerr)
					}
					return err
				}
				if err := download(); err != nil {
					t.Error(err)
				}
				var n atomic.Int64
				f.flip(func(r *http.Request) bool { return r.Method == http.MethodGet && n.Add(1) > 1 })
				if name == "small" { // comes in one answer
					n.Store(1)
				}
				if err := download(); err == nil || n.Load() < 2 {
					t.Errorf("damaged on the way, after %d answers: %v", n.Load(), err)
				}
			})
		}
	}
}

// Data that is corrupted in transit never becomes an object.
func TestDamagedOnTheWay(t *testing.T) {
	s := serverstest.SharedMinIO(t)
	admin := serverstest.S3Client(s)
	f := newFlipper(t, s)
	bucket := newBucket(t, admin, false)
	tok := testToken(t)
	for sdk, store := range f.open(t, s, bucket) {
		for name, body := range bodies() {
			t.Run(sdk+"/"+name, func(t *testing.T) {
				g, key := scopedGuard(t, store, engine.Options{}), sdk+name
				f.flip(func(r *http.Request) bool {
					return r.Method == http.MethodPut && (name == "small" || r.URL.Query().Get("partNumber") == "2")
				})
				_, err := g.Put(t.Context(), tok, key, engine.Bytes(body), nil)
				if !errors.Is(err, engine.ErrRejected) || errors.Is(err, engine.ErrOutcomeUnknown) {
					t.Errorf("%v", err)
				}
				t.Log(err)
				if _, err := store.Head(t.Context(), key, engine.HeadOptions{}); !errors.Is(err, engine.ErrNotFound) {
					t.Errorf("it is there: %v", err)
				}
				for up, err := range store.Uploads(t.Context(), key) {
					t.Errorf("left behind: %+v, %v", up, err)
				}
				f.flip(func(*http.Request) bool { return false })
				if _, err := g.Put(t.Context(), tok, key, engine.Bytes(body), nil); err != nil {
					t.Errorf("whole: %v", err)
				}
			})
		}
	}
}
