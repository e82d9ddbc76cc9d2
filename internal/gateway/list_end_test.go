package gateway_test

import (
	"fmt"
	"net/http"
	"net/http/httputil"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/store/miniolist"
	"github.com/s3fence/s3fence/internal/testhelp/loopback"
	"github.com/s3fence/s3fence/internal/testhelp/servers"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/s3store"
)

// withoutScans returns m behind a proxy that drops the tag of each listing. MinIO then lists as a cluster does while
// the node that keeps the scans is down.
func withoutScans(t *testing.T, m *servers.Server) *servers.Server {
	target, err := url.Parse(m.URL)
	must(t, err)
	proxy := httputil.NewSingleHostReverseProxy(target)
	srv := loopback.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if query := r.URL.Query(); query.Has("prefix") {
			for _, name := range []string{"start-after", "key-marker"} {
				if query.Has(name) {
					query.Set(name, miniolist.Parse(query.Get(name)).Key)
				}
			}
			if token := query.Get("continuation-token"); token != "" {
				query.Set("continuation-token", miniolist.Marker{Key: miniolist.ParseToken(token).Key}.Token())
			}
			r.URL.RawQuery = query.Encode()
			r.Header = http.Header{"X-Amz-Content-Sha256": {"UNSIGNED-PAYLOAD"}}
			keys := aws.Credentials{AccessKeyID: m.AccessKey, SecretAccessKey: m.SecretKey}
			if err := v4.NewSigner().SignHTTP(r.Context(), keys, r, "UNSIGNED-PAYLOAD", "s3", m.Region, time.Now()); err != nil {
				t.Error(err)
			}
		}
		proxy.ServeHTTP(w, r)
	}))
	t.Cleanup(srv.Close)
	return serverstest.At(m, srv.URL)
}

// A page that starts inside data/ has only data0, because MinIO has spent its size on data-old/.
func TestListingWhileMinIOIgnoresScans(t *testing.T) {
	t.Parallel()
	const old, size = 1100, 50
	m := serverstest.SharedMinIO(t)
	w := minioFixture(t, m, openLocal(t), true)
	var keys []string
	for i := range old {
		keys = append(keys, fmt.Sprintf("in/data-old/%04d", i))
	}
	for i := range 60 {
		keys = append(keys, fmt.Sprintf("in/data/%04d", i))
	}
	keys = append(keys, "in/data0", "in/z/x")
	w.plainAll(t, keys)
	start := keys[old]
	want := keys[old+1:]

	down := withoutScans(t, m)
	client := serverstest.S3Client(down)
	w.store = front.Unseal(s3store.New(client, w.bucket, nil))
	w.forward = s3store.NewForwarder(client, w.bucket, nil)
	for sdk, store := range map[string]engine.Store{
		"AWS SDK":  w.store,
		"minio-go": front.Unseal(s3store.NewMinIO(serverstest.MinIOClient(t, down), w.bucket, nil)),
	} {
		for _, versions := range []bool{false, true} {
			var got []string
			for l, err := range store.List(t.Context(), engine.ListOptions{Prefix: "in/", StartAfter: start, Versions: versions}) {
				must(t, err)
				got = append(got, l.Key)
			}
			if !slices.Equal(got, want) {
				t.Errorf("%s, versions %t: %d keys, want %d", sdk, versions, len(got), len(want))
			}
		}
	}

	for where, o := range map[string]*owner{"inside the scope": w.owner(t), "outside the scope": w.owner(t, onlyPrefix("out/"))} {
		for version, page := range map[string]pager{"V1": pageV1, "V2": pageV2} {
			var got []string
			var next *string
			for more := true; more; {
				var keys []string
				keys, more, next = page(t, o, size, next, &start)
				got = append(got, keys...)
			}
			if !slices.Equal(got, want) {
				t.Errorf("%s, %s: %d keys, want %d", where, version, len(got), len(want))
			}
		}
		_, err := o.ListObjectVersions(t.Context(), &s3.ListObjectVersionsInput{Bucket: o.bucket, Prefix: new("in/"), KeyMarker: &start},
			func(o *s3.Options) { o.Retryer = aws.NopRetryer{} })
		if err == nil || !strings.Contains(err.Error(), "ended this listing before its last key") {
			t.Errorf("%s, versions: %v", where, err)
		}
	}
}

// An object is added before each request of a listing, so the confirmation of the last page always finds more.
func TestVersionsWhileTheJobWrites(t *testing.T) {
	t.Parallel()
	m := serverstest.SharedMinIO(t)
	w := minioFixture(t, m, openLocal(t), true)
	w.plainAll(t, []string{"in/day/a", "in/day/b", "in/day/c"})
	target, err := url.Parse(m.URL)
	must(t, err)
	proxy := httputil.NewSingleHostReverseProxy(target)
	var added atomic.Int64
	srv := loopback.NewServer(http.HandlerFunc(func(rw http.ResponseWriter, r *http.Request) {
		if r.URL.Query().Has("versions") {
			key := fmt.Sprintf("in/day/new-%03d", added.Add(1))
			if _, err := serverstest.S3Client(m).PutObject(r.Context(), &s3.PutObjectInput{Bucket: &w.bucket, Key: &key}); err != nil {
				t.Error(err)
			}
		}
		proxy.ServeHTTP(rw, r)
	}))
	t.Cleanup(srv.Close)
	client := serverstest.S3Client(serverstest.At(m, srv.URL))
	w.store = front.Unseal(s3store.New(client, w.bucket, nil))
	w.forward = s3store.NewForwarder(client, w.bucket, nil)
	o := w.owner(t)
	out, err := o.ListObjectVersions(t.Context(), &s3.ListObjectVersionsInput{Bucket: o.bucket, Prefix: new("in/"), KeyMarker: new("in/day/a")},
		func(o *s3.Options) { o.Retryer = aws.NopRetryer{} })
	must(t, err)
	if len(out.Versions) < 3 || *out.Versions[0].Key != "in/day/b" {
		t.Errorf("got %d versions", len(out.Versions))
	}
}
