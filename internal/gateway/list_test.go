package gateway_test

import (
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/store/s3text"
	"github.com/s3fence/s3fence/internal/testhelp/faultproxy"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/internal/testhelp/unconverted"
)

var tombstoneSized = strings.Repeat("x", 200)

// methods returns and forgets the methods of the requests so far, apart from those for the fence.
func methods(p *faultproxy.Proxy) string {
	var all []string
	for _, r := range p.Requests() {
		if !engine.IsOwn(r.Key) {
			all = append(all, r.Method)
		}
	}
	p.ClearRequests()
	return strings.Join(all, " ")
}

// TestRequestsInExclusiveScope: it has no tombstones to look for, although the keys beside it may.
func TestRequestsInExclusiveScope(t *testing.T) {
	w := minioFixture(t, serverstest.SharedMinIO(t), openLocal(t), true)
	w.bury(t, "beside/gone")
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
	must(t, o.copy("out/a", "out/first"))
	if made := methods(p); made != "GET GET GET PUT" {
		t.Errorf("the first copy took %s, want one more request, for the notification rules", made)
	}
	must(t, o.copy("out/a", "out/copy"))
	if made := methods(p); made != "GET GET PUT" {
		t.Errorf("a small copy took %s, want the bytes, the tags and the write", made)
	}
}

// TestBareListingOfExclusiveScope: nor does a listing without metadata need a HEAD there.
func TestBareListingOfExclusiveScope(t *testing.T) {
	w := localFixture(t).exclusive(t, "")
	w.plain(t, "k", tombstoneSized)
	c := &counting{Store: &bareListing{Store: w.store}}
	w.store = &meddling{Store: c}
	o := w.owner(t)
	c.heads.Store(0)
	if out, err := o.ListObjectsV2(t.Context(), &s3.ListObjectsV2Input{Bucket: o.bucket}); err != nil || len(out.Contents) != 1 || c.heads.Load() > 0 {
		t.Errorf("%+v, %v, with %d HEADs", out, err, c.heads.Load())
	}
}

// TestControlCharacterInKey: XML can't carry one, so a client that wants the key asks for URL encoding.
func TestControlCharacterInKey(t *testing.T) {
	w := minioFixture(t, serverstest.SharedMinIO(t), openLocal(t), true)
	o := w.exclusive(t, "out/").owner(t)
	w.plain(t, "a\x01 +b", tombstoneSized)
	w.plain(t, "z &ü", "z")
	w.bury(t, "gone\x02")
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
	o := minioFixture(t, serverstest.SharedMinIO(t), nil, true).exclusive(t, "").owner(t)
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

// TestLists: listings leave out tombstones and s3fence's own objects, and no page loses or
// repeats a key, whatever its size.
func TestLists(t *testing.T) {
	onEachStore(t, func(t *testing.T, w *gatewayFixture) {
		o := w.exclusive(t, "out/").owner(t)
		var want, rolled []string
		for i := range 12 {
			for _, key := range []string{fmt.Sprintf("a%02d", i), fmt.Sprintf("d%d/x", i%4), fmt.Sprintf("d%d/y%d", i%4, i), fmt.Sprintf("z ü+%02d", i)} {
				if strings.HasPrefix(key, "a") && i%3 == 0 || strings.HasPrefix(key, "z") && i%2 == 0 {
					w.bury(t, key)
					continue
				}
				unconverted.Put(t, w.store, key, fmt.Sprint(key, i), unconverted.Record(engine.IssuerID{9}, "old", 1))
				want = append(want, key)
				if dir, _, ok := strings.Cut(key, "/"); ok {
					key = dir + "/"
				}
				rolled = append(rolled, key)
			}
		}
		sorted := func(s []string) []string { slices.Sort(s); return slices.Compact(s) }
		want, rolled = sorted(want), sorted(rolled)
		for _, n := range []int32{1, 2, 3, 7, 1000} {
			for delimiter, want := range map[string][]string{"": want, "/": rolled} {
				var got []string
				p := s3.NewListObjectsV2Paginator(o, &s3.ListObjectsV2Input{Bucket: o.bucket, MaxKeys: &n, Delimiter: &delimiter})
				for p.HasMorePages() {
					page, err := p.NextPage(t.Context())
					if err != nil {
						t.Fatal(err)
					}
					if int(*page.KeyCount) > int(n) || p.HasMorePages() && *page.KeyCount != n {
						t.Errorf("a page of %d keys, of %d", *page.KeyCount, n)
					}
					got = append(got, entries(page.Contents, page.CommonPrefixes)...)
				}
				if slices.Sort(got); !slices.Equal(got, want) {
					t.Errorf("pages of %d, delimiter %q: %q, want %q", n, delimiter, got, want)
				}
				got = nil
				in := &s3.ListObjectsInput{Bucket: o.bucket, MaxKeys: &n, Delimiter: &delimiter}
				for {
					page, err := o.ListObjects(t.Context(), in)
					if err != nil {
						t.Fatal(err)
					}
					got = append(got, entries(page.Contents, page.CommonPrefixes)...)
					if !*page.IsTruncated {
						break
					}
					in.Marker = page.NextMarker
				}
				if slices.Sort(got); !slices.Equal(got, want) {
					t.Errorf("version 1, pages of %d, delimiter %q: %q, want %q", n, delimiter, got, want)
				}
			}
		}
	})
}

// TestFolderOfTombstones: Spark takes any folder under _temporary for a task's output.
func TestFolderOfTombstones(t *testing.T) {
	test := func(t *testing.T, w *gatewayFixture) {
		o := w.exclusive(t, "out/").owner(t)
		for _, key := range []string{"t/b/2", "t/d/", "t/f"} {
			w.plain(t, key, "")
		}
		w.bury(t, "t/a/0/task/p", "t/a/1", "t/b/1", "t/c/1", "t/e/1", "t/g/1")
		for _, size := range []int32{1, 2, 1000} {
			var got []string
			pages := s3.NewListObjectsV2Paginator(o.Client, &s3.ListObjectsV2Input{Bucket: o.bucket, Prefix: new("t/"), Delimiter: new("/"), MaxKeys: &size})
			for pages.HasMorePages() {
				page, err := pages.NextPage(t.Context())
				must(t, err)
				if *page.KeyCount == 0 {
					t.Error("an empty page")
				}
				for _, p := range page.CommonPrefixes {
					got = append(got, *p.Prefix)
				}
				for _, c := range page.Contents {
					got = append(got, *c.Key)
				}
			}
			if want := []string{"t/b/", "t/d/", "t/f"}; !slices.Equal(got, want) {
				t.Errorf("in pages of %d: %q, want %q", size, got, want)
			}
		}
	}
	onEachStore(t, test)
	t.Run("without metadata", func(t *testing.T) {
		w := localFixture(t)
		w.store = &bareListing{Store: w.store}
		test(t, w)
	})
}

// TestWrittenWhileListed: the listing has the tombstone, and the key has an object again.
func TestWrittenWhileListed(t *testing.T) {
	w := localFixture(t)
	s := &bareListing{Store: w.store}
	w.store = s
	o := w.exclusive(t, "out/").owner(t)
	w.bury(t, "k")
	etag := make(chan string, 1)
	s.listed = func() {
		unconverted.Put(t, w.store, "k", "again", unconverted.Record(engine.IssuerID{9}, "old", 2))
		obj, err := w.store.Head(t.Context(), "k", engine.HeadOptions{})
		must(t, err)
		etag <- s3text.Quote(obj.ETag)
	}
	out, err := o.ListObjectsV2(t.Context(), &s3.ListObjectsV2Input{Bucket: o.bucket})
	must(t, err)
	if len(out.Contents) != 1 || *out.Contents[0].Size != 5 || *out.Contents[0].ETag != <-etag {
		t.Errorf("%+v", out.Contents)
	}
}

// MinIO answers such a listing without a look at the bucket, but AWS does not.
func TestListingOfNoKeysInAMissingBucket(t *testing.T) {
	o := localFixture(t).owner(t, answering(t, func(w http.ResponseWriter, _ *http.Request) {
		http.Error(w, "<Error><Code>NoSuchBucket</Code></Error>", http.StatusNotFound)
	}))
	refused(t, ok(o.ListObjectsV2(t.Context(), &s3.ListObjectsV2Input{Bucket: new("missing"), MaxKeys: new(int32(0))})), "NoSuchBucket", "")
}

// rclone backend restore-status shows the objects that have this attribute.
func TestListingHasTheRestoreStatus(t *testing.T) {
	o := localFixture(t).exclusive(t, "").owner(t, answering(t, func(w http.ResponseWriter, r *http.Request) {
		status := ""
		if r.Header.Get("X-Amz-Optional-Object-Attributes") == "RestoreStatus" {
			status = "<RestoreStatus><IsRestoreInProgress>true</IsRestoreInProgress></RestoreStatus>"
		}
		fmt.Fprintf(w, "<ListBucketResult><Contents><Key>cold</Key><ETag>e</ETag><Size>1</Size>%s</Contents></ListBucketResult>", status)
	}))
	out, err := o.ListObjectsV2(t.Context(), &s3.ListObjectsV2Input{
		Bucket: o.bucket, OptionalObjectAttributes: []types.OptionalObjectAttributes{types.OptionalObjectAttributesRestoreStatus},
	})
	must(t, err)
	if status := out.Contents[0].RestoreStatus; status == nil || !*status.IsRestoreInProgress {
		t.Errorf("the status is %v", status)
	}
}
