package gateway_test

import (
	"cmp"
	"encoding/base64"
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"golang.org/x/sync/errgroup"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/faultproxy"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
)

// A pager returns the page of in/ that follows the marker next, or the key last if it uses no markers.
type pager func(t *testing.T, o *owner, size int32, next, last *string) (keys []string, more bool, marker *string)

func pageV1(t *testing.T, o *owner, size int32, next, last *string) ([]string, bool, *string) {
	out, err := o.ListObjects(t.Context(), &s3.ListObjectsInput{Bucket: o.bucket, Prefix: new("in/"), MaxKeys: &size, Marker: cmp.Or(next, last)})
	must(t, err)
	return entries(out.Contents, nil), *out.IsTruncated, out.NextMarker
}

func pageV2(t *testing.T, o *owner, size int32, next, last *string) ([]string, bool, *string) {
	out, err := o.ListObjectsV2(t.Context(), &s3.ListObjectsV2Input{Bucket: o.bucket, Prefix: new("in/"), MaxKeys: &size, ContinuationToken: next, StartAfter: last})
	must(t, err)
	return entries(out.Contents, nil), *out.IsTruncated, out.NextContinuationToken
}

func pageOfVersions(t *testing.T, o *owner, size int32, next, last *string) (keys []string, _ bool, _ *string) {
	out, err := o.ListObjectVersions(t.Context(), &s3.ListObjectVersionsInput{Bucket: o.bucket, Prefix: new("in/"), MaxKeys: &size, KeyMarker: cmp.Or(next, last)})
	must(t, err)
	for _, v := range out.Versions {
		keys = append(keys, *v.Key)
	}
	return keys, *out.IsTruncated, out.NextKeyMarker
}

// forgotten makes a marker or a token name a scan that MinIO does not know, as after a restart.
func forgotten(marker string) string {
	const tokenPrefix = "s3fence1."
	if encoded, ok := strings.CutPrefix(marker, tokenPrefix); ok {
		plain, _ := base64.RawURLEncoding.DecodeString(encoded)
		return tokenPrefix + base64.RawURLEncoding.EncodeToString([]byte(forgotten(string(plain))))
	}
	return regexp.MustCompile(`id:[0-9a-f]{8}`).ReplaceAllString(marker, "id:00000000")
}

// scansStarted counts the requests that make MinIO read all remaining keys.
func scansStarted(p *faultproxy.Proxy) (n int) {
	for _, r := range p.Requests() {
		query, _ := url.ParseQuery(r.Query)
		if strings.Contains(query.Get("start-after")+query.Get("key-marker"), "return:") {
			n++
		}
	}
	return n
}

func (w *gatewayFixture) plainAll(t *testing.T, keys []string) {
	var puts errgroup.Group
	puts.SetLimit(8)
	for _, key := range keys {
		puts.Go(func() error {
			return ok(w.store.Put(t.Context(), key, engine.PutRequest{Condition: engine.IfAbsent(), Body: engine.Bytes([]byte("x"))}))
		})
	}
	must(t, puts.Wait())
}

// MinIO reads data-old/ again for a page that starts inside data/, and counts it against the page's size.
func TestListingBesideAnEarlierSibling(t *testing.T) {
	t.Parallel()
	const size = 200
	w := minioFixture(t, serverstest.SharedMinIO(t), openLocal(t), true)
	var want []string
	for i := range 100 {
		want = append(want, fmt.Sprintf("in/data-old/%04d", i))
	}
	for i := range 1300 {
		want = append(want, fmt.Sprintf("in/data/%04d", i))
	}
	w.plainAll(t, want)
	p := w.proxied(t)
	owners := make(map[string]*owner)
	owners["exclusive scope"] = w.exclusive(t, "in/").owner(t)
	owners["outside the scope"] = w.owner(t, onlyPrefix("out/"))
	for where, o := range owners {
		for version, page := range map[string]pager{"V1": pageV1, "V2": pageV2, "versions": pageOfVersions} {
			for _, by := range []string{"marker", "key", "forgotten marker"} {
				p.ClearRequests()
				var got []string
				var next, last *string
				for more := true; more; {
					var keys []string
					keys, more, next = page(t, o, size, next, last)
					got = append(got, keys...)
					switch {
					case by == "key" && more:
						next = nil
						last = &got[len(got)-1]
					case by == "forgotten marker" && more:
						next = new(forgotten(*next))
					}
				}
				if !slices.Equal(got, want) {
					t.Errorf("%s, %s, by %s: %d keys, want %d", where, version, by, len(got), len(want))
				}
				if n := scansStarted(p); by == "marker" && n > 3 {
					t.Errorf("%s, %s: %d pages started %d scans", where, version, len(want)/size, n)
				}
			}
		}
		_, body := o.ask(t, http.MethodGet, "?list-type=2&metadata=true&prefix=in/&start-after=in/data/0000", "")
		if n := strings.Count(body, "<UserMetadata>"); n != 1000 {
			t.Errorf("%s: %d keys have their metadata", where, n)
		}
	}
}

// MinIO also reads each object again whose key begins the page's start, which matters in a small page.
func TestListingAfterALongerName(t *testing.T) {
	t.Parallel()
	w := minioFixture(t, serverstest.SharedMinIO(t), openLocal(t), true)
	var want []string
	for i := range 10 {
		want = append(want, "in/a"+strings.Repeat(".b", i))
	}
	w.plainAll(t, want)
	o := w.exclusive(t, "in/").owner(t)
	var got []string
	var next *string
	for more := true; more; {
		var keys []string
		keys, more, next = pageV2(t, o, 1, next, nil)
		got = append(got, keys...)
	}
	if !slices.Equal(got, want) {
		t.Errorf("it lists %q", got)
	}
}
