package gateway_test

import (
	"fmt"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/localstack/faultproxy"
	"github.com/s3fence/s3fence/localstack/servers/serverstest"
)

var tombstoneSized = strings.Repeat("x", 200)

// methods returns and forgets the methods of the requests so far, apart from those for the fence.
func methods(p *faultproxy.Proxy) string {
	var all []string
	for _, r := range p.Requests() {
		if !guard.IsOwn(r.Key) {
			all = append(all, r.Method)
		}
	}
	p.ClearRequests()
	return strings.Join(all, " ")
}

// TestRequestsInExclusiveScope: it has no tombstones to look for, although the keys beside it may.
func TestRequestsInExclusiveScope(t *testing.T) {
	w := minioWorld(t, serverstest.SharedMinIO(t), openLocal(t), true)
	w.guard.Root = "shared"
	must(t, w.owner(t).writes("beside/gone", "-beside/gone"))
	w.guard.Root = ""
	p := w.proxied(t)
	o := w.exclusive(t, "out/").owner(t)
	want := []string{"out/a", "out/b +ü", "out/c/", "out/d"}
	for _, key := range []string{"out/a", "out/b +ü", "out/c/1", "out/c/2", "out/d"} {
		must(t, ok(o.put(key, tombstoneSized)))
	}
	for _, size := range []int32{1, 3, 4} {
		p.ClearRequests()
		var got []string
		for pages := s3.NewListObjectsV2Paginator(o, &s3.ListObjectsV2Input{Bucket: o.bucket, Prefix: new("out/"), Delimiter: new("/"), MaxKeys: &size}); pages.HasMorePages(); {
			page, err := pages.NextPage(t.Context())
			must(t, err)
			got = append(got, entries(page.Contents, page.CommonPrefixes)...)
			if r := p.Requests(); methods(p) != "GET" || !slices.ContainsFunc(r, func(r faultproxy.Request) bool { return strings.Contains(r.Query, fmt.Sprint("max-keys=", size+1)) }) {
				t.Errorf("a page of %d took %+v", size, r)
			}
		}
		if slices.Sort(got); !slices.Equal(got, want) {
			t.Errorf("in pages of %d: %q", size, got)
		}
	}
	versions, err := o.ListObjectVersions(t.Context(), &s3.ListObjectVersionsInput{Bucket: o.bucket})
	if made := methods(p); err != nil || len(versions.Versions) != 5 || made != "GET HEAD" {
		t.Errorf("versions: %+v, %v, with %s", versions, err, made)
	}
	if all, err := o.ListObjectsV2(t.Context(), &s3.ListObjectsV2Input{Bucket: o.bucket}); err != nil || len(all.Contents) != 5 {
		t.Errorf("the whole bucket: %+v, %v", all, err)
	}
	p.ClearRequests()
	must(t, o.copy("out/a", "out/copy"))
	if made := methods(p); made != "GET GET PUT" {
		t.Errorf("a small copy took %s, want the bytes, the tags and the write", made)
	}
}

// TestBareListingOfExclusiveScope: nor does a listing without metadata need a HEAD there.
func TestBareListingOfExclusiveScope(t *testing.T) {
	w := localWorld(t).exclusive(t, "")
	w.plain(t, "k", tombstoneSized)
	c := &counting{Store: &bareListing{Store: w.store}}
	w.store = &meddling{Store: c, LimitedDeleter: w.store.(guard.LimitedDeleter)}
	o := w.owner(t)
	c.heads.Store(0)
	if out, err := o.ListObjectsV2(t.Context(), &s3.ListObjectsV2Input{Bucket: o.bucket}); err != nil || len(out.Contents) != 1 || c.heads.Load() > 0 {
		t.Errorf("%+v, %v, with %d HEADs", out, err, c.heads.Load())
	}
}

// TestControlCharacterInKey: XML can't carry one, so a client that wants the key asks for URL encoding.
func TestControlCharacterInKey(t *testing.T) {
	o := minioWorld(t, serverstest.SharedMinIO(t), openLocal(t), true).owner(t)
	must(t, ok(o.put("a\x01 +b", tombstoneSized)))
	must(t, o.writes("gone\x02", "-gone\x02", "z &ü"))
	for encoding, want := range map[types.EncodingType][]string{"url": {"a\x01 +b", "z &ü"}, "": {"a\uFFFD +b", "z &ü"}} {
		versions, err := o.ListObjectVersions(t.Context(), &s3.ListObjectVersionsInput{Bucket: o.bucket, EncodingType: encoding})
		must(t, err)
		objects, err := o.ListObjectsV2(t.Context(), &s3.ListObjectsV2Input{Bucket: o.bucket, EncodingType: encoding})
		must(t, err)
		got := entries(objects.Contents, nil)
		for _, v := range versions.Versions {
			got = append(got, *v.Key)
		}
		for i := 0; i < len(got) && encoding != ""; i++ {
			got[i], _ = url.QueryUnescape(got[i])
		}
		if !slices.Equal(got, slices.Repeat(want, 2)) || versions.EncodingType != encoding {
			t.Errorf("encoding %q: %q, in the encoding %q", encoding, got, versions.EncodingType)
		}
	}
}

// TestLastPage: it says that it is the last, and a delimiter does not show s3fence's own folder,
// unless the store refuses to list what else is there.
func TestLastPage(t *testing.T) {
	o := minioWorld(t, serverstest.SharedMinIO(t), nil, true).exclusive(t, "").owner(t)
	must(t, o.writes("a", "b/1", "b/c/1", "c/1", "c/2"))
	for delimiter, want := range map[string]string{"/": "[a][b/][c/]", ".": "[.][a][b/1][b/c/1][c/1][c/2]", "f": "[a][b/1][b/c/1][c/1][c/2]"} {
		got := ""
		for pages := s3.NewListObjectsV2Paginator(o, &s3.ListObjectsV2Input{Bucket: o.bucket, Delimiter: &delimiter, MaxKeys: new(int32(1))}); pages.HasMorePages(); {
			page, err := pages.NextPage(t.Context())
			must(t, err)
			got += fmt.Sprint(entries(page.Contents, page.CommonPrefixes))
		}
		if got != want {
			t.Errorf("delimiter %s: pages %s, want %s", delimiter, got, want)
		}
	}
}
