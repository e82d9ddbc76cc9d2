package main

import (
	"context"
	"crypto/md5"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/s3fence/s3fence/internal/site"
	"github.com/s3fence/s3fence/internal/store/miniolist"
	"github.com/s3fence/s3fence/internal/testhelp/bubble"
	"github.com/s3fence/s3fence/internal/testhelp/proven"
	"github.com/s3fence/s3fence/internal/testhelp/servers"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/internal/testhelp/tier"
)

const (
	walkedPrefix = "site/"
	walkedURL    = "s3://events/" + walkedPrefix
)

// A walkedBucket is the test's MinIO, except that it makes up the empty objects under walkedPrefix, which would take
// minutes to write. It lists them without metadata, and with the continuation tokens of MinIO.
type walkedBucket struct {
	*meter
	keys []string // sorted
	gets atomic.Int64
}

var emptyETag = fmt.Sprintf(`"%x"`, md5.Sum(nil))

func (b *walkedBucket) Do(r *http.Request) (*http.Response, error) {
	query := r.URL.Query()
	isListing := strings.HasPrefix(query.Get("prefix"), walkedPrefix) && query.Has("list-type") && !query.Has("delimiter")
	_, isObject := slices.BinarySearch(b.keys, strings.TrimPrefix(r.URL.Path, "/events/"))
	if !isListing && !isObject {
		return b.meter.Do(r)
	}
	time.Sleep(meteredLatency)
	w := httptest.NewRecorder()
	if isListing {
		b.list(w, r)
		return w.Result(), nil
	}
	if r.Method == http.MethodGet {
		b.gets.Add(1)
	}
	w.Header().Set("ETag", emptyETag)
	w.Header().Set("Content-Length", "0")
	w.Header().Set("Last-Modified", "Fri, 01 Jan 2010 00:00:00 GMT")
	return w.Result(), nil
}

func (b *walkedBucket) list(w io.Writer, r *http.Request) {
	query := r.URL.Query()
	after := query.Get("start-after")
	if token := query.Get("continuation-token"); token != "" {
		after = miniolist.ParseToken(token).Key
	}
	size, err := strconv.Atoi(query.Get("max-keys"))
	if err != nil {
		size = 1000
	}
	first, _ := slices.BinarySearch(b.keys, max(after+"\x00", query.Get("prefix")))
	end, _ := slices.BinarySearch(b.keys, query.Get("prefix")+"\xff")
	rest := b.keys[min(first, end):end]
	page := rest[:min(len(rest), size)]
	fmt.Fprintf(w, "<ListBucketResult><Name>events</Name><IsTruncated>%t</IsTruncated>", len(page) < len(rest))
	if len(page) < len(rest) {
		next := miniolist.Marker{Key: page[len(page)-1], Tag: "[minio_cache:v2,id:1,p:0,s:0]"}
		fmt.Fprintf(w, "<NextContinuationToken>%s</NextContinuationToken>", next.Token())
	}
	for _, key := range page {
		fmt.Fprintf(w, "<Contents><Key>%s</Key><LastModified>2010-01-01T00:00:00.000Z</LastModified><ETag>%s</ETag><Size>0</Size></Contents>", key, emptyETag)
	}
	fmt.Fprint(w, "</ListBucketResult>")
}

// trips runs a command, whose output must contain says, and returns its round trips in a row. Without an endpoint, it
// runs as on AWS.
func (b *walkedBucket) trips(endpoint *string, says string, args ...string) int {
	b.Helper()
	var out, errs strings.Builder
	a := newApp(strings.NewReader(""), &out, &errs, nil)
	a.adapt = func(s *site.Site) {
		s.Bucket = func(_ context.Context, name string) (site.Bucket, error) {
			return site.Remote(s3.New(b.client(endpoint).Options(), func(o *s3.Options) { o.HTTPClient = b }), name, nil)
		}
	}
	_, took := b.measure("", func() {
		if code := a.main(b.Context(), append(args, "--issuer=s3://events")); code != 0 || !strings.Contains(out.String(), says) {
			b.Errorf("%q: exit code %d\n%.500s%.500s", args, code, &out, &errs)
		}
	})
	return int(took / meteredLatency)
}

// withWalkedBucket runs test on the fake clock, with n objects in directories of 100.
func withWalkedBucket(t *testing.T, n int, test func(b *walkedBucket)) {
	minio := serverstest.MinIO(t, &servers.MinIOOptions{NoKMS: true, NoScanner: true})
	if _, err := serverstest.S3Client(minio).CreateBucket(t.Context(), &s3.CreateBucketInput{Bucket: new("events")}); err != nil {
		t.Fatal(err)
	}
	proven.At(t, minio, "events", minio.URL)
	putAsOwner(t, serverstest.S3Client(minio), walkedPrefix) // the scope exists
	for name, value := range map[string]string{
		"AWS_ACCESS_KEY_ID": minio.AccessKey, "AWS_SECRET_ACCESS_KEY": minio.SecretKey, "AWS_REGION": minio.Region, "AWS_PROFILE": "",
		"AWS_CONFIG_FILE": "nofile", "AWS_SHARED_CREDENTIALS_FILE": "nofile", "AWS_EC2_METADATA_DISABLED": "true", "AWS_ENDPOINT_URL": minio.URL,
	} {
		t.Setenv(name, value)
	}
	outside := bubble.Outside(t)
	now := time.Now()
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(time.Until(now.Add(2 * time.Second))) // MinIO checks the date of a signature
		b := &walkedBucket{meter: &meter{T: t, minio: minio}}
		b.via = bubble.Client{Outside: outside, Arrives: b.arrives}
		for i := range n {
			b.keys = append(b.keys, fmt.Sprintf("%sassets/%03d/%02d", walkedPrefix, i/100, i%100))
		}
		test(b)
		time.Sleep(time.Minute) // a bubble must end empty
	})
}

func TestRoundTripsOfReadingManyKeys(t *testing.T) {
	withWalkedBucket(t, 300, func(b *walkedBucket) {
		dir := b.TempDir()
		b.atMost("round trips of ls -r", b.trips(nil, b.keys[299], "ls", "-r", walkedURL), 4)
		b.atMost("round trips of get -r", b.trips(nil, "fetched 300", "get", "-r", walkedURL, dir), 4)
		b.gets.Store(0)
		b.atMost("round trips of the next sync", b.trips(nil, "unchanged 300", "sync", walkedURL, dir), 2)
		b.atMost("GETs of the next sync", int(b.gets.Load()), 0)
	})
}

func TestRoundTripsOfUnchangedSync(t *testing.T) {
	tier.Second(t)
	withWalkedBucket(t, 28_000, func(b *walkedBucket) {
		dir := b.TempDir()
		for _, key := range b.keys {
			file := filepath.Join(dir, strings.TrimPrefix(key, walkedPrefix))
			if strings.HasSuffix(key, "/00") {
				os.MkdirAll(filepath.Dir(file), 0o700)
			}
			if err := os.WriteFile(file, nil, 0o600); err != nil {
				b.Fatal(err)
			}
		}
		up := []string{"sync", "--delete", "--scope", walkedURL, dir, walkedURL}
		b.atMost("round trips as on AWS", b.trips(nil, "unchanged 28000", up...), 8)
		b.atMost("round trips on MinIO", b.trips(&b.minio.URL, "unchanged 28000", up...), 37)
		b.atMost("round trips of a download as on AWS", b.trips(nil, "unchanged 28000", "sync", "--delete", walkedURL, dir), 3)
	})
}
