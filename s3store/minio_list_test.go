package s3store_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/s3store"
)

func TestMinIOListOrder(t *testing.T) {
	var many, want []string
	for i := range 1000 {
		many = append(many, fmt.Sprintf("f%04d", i))
	}
	prefix := func(p string) string {
		return "<CommonPrefixes><Prefix>" + url.QueryEscape(p) + "</Prefix></CommonPrefixes>"
	}
	pages := map[string]string{
		"":  objectPage("1", contents("", "b", "d")+prefix("a/")+prefix("c/")+prefix("e/")),
		"1": objectPage("2", prefix("e0/")+prefix("e1/")),
		"2": objectPage("3", contents("", many...)),
		"3": objectPage("4", contents("", "g", "i")+prefix("h/")),
		"4": objectPage("", contents("", "k")+prefix("j/")),
	}
	want = slices.Concat([]string{"[a/]", "b", "[c/]", "d", "[e/]", "[e0/]", "[e1/]"}, many, []string{"g", "[h/]", "i", "[j/]", "k"})
	r := serve(t, func(w http.ResponseWriter, req *http.Request) {
		q := req.URL.Query()
		if q.Get("delimiter") != "/" || q.Get("prefix") != "" || req.Header.Get("x-amz-request-payer") != "requester" {
			t.Errorf("query %v, headers %v", q, req.Header)
		}
		_, _ = io.WriteString(w, pages[q.Get("continuation-token")])
	})
	s := client{url: r.URL, opts: &s3store.Options{RequestPayer: true}}.minio(t)
	got, err := names(t, s, engine.ListOptions{Delimiter: "/"})
	if err != nil || !slices.Equal(got, want) {
		t.Errorf("%v, %d entries, want %d: %.200q", err, len(got), len(want), got)
	}
}

// minio-go supports only the delimiter /.
func TestMinIOListOtherDelimiter(t *testing.T) {
	r := serve(t, func(w http.ResponseWriter, req *http.Request) {
		if q := req.URL.Query(); q.Get("delimiter") != "" || q.Get("prefix") != "a-" {
			t.Errorf("query %v", q)
		}
		_, _ = io.WriteString(w, objectPage("", contents("", "a-", "a-b", "a-c-d", "a-c-e", "a-f", "a-f-")))
	})
	got, err := names(t, client{url: r.URL}.minio(t), engine.ListOptions{Prefix: "a-", Delimiter: "-"})
	if want := []string{"a-", "a-b", "[a-c-]", "a-f", "[a-f-]"}; err != nil || !slices.Equal(got, want) {
		t.Errorf("%q %v, want %q", got, err, want)
	}
}

func TestMinIOListMetadata(t *testing.T) {
	page := objectPage("", contents(
		"<UserMetadata><X-Amz-Meta-Fence-Token>r1 &amp; &lt;</X-Amz-Meta-Fence-Token><content-type>text/plain</content-type></UserMetadata>", "full")+
		contents("<Internal><K>1</K><M>0</M></Internal>", "none")+contents("", "unsaid"))
	r := serve(t, func(w http.ResponseWriter, req *http.Request) { _, _ = io.WriteString(w, page) })
	s := client{url: r.URL}.minio(t)
	for _, asked := range []bool{false, true} {
		want := map[string]map[string]string{"full": nil, "none": nil, "unsaid": nil}
		if asked {
			want["full"], want["none"] = map[string]string{"fence-token": "r1 & <"}, map[string]string{}
		}
		got := map[string]map[string]string{}
		for l, err := range s.List(t.Context(), engine.ListOptions{Metadata: asked}) {
			if err != nil {
				t.Fatal(err)
			}
			got[l.Key] = l.Metadata
		}
		if fmt.Sprintf("%#v", got) != fmt.Sprintf("%#v", want) {
			t.Errorf("asked %t: %#v, want %#v", asked, got, want)
		}
	}
}

// A metadata name that is not a valid XML name must not break the listing.
func TestMinIOListUnreadableMetadata(t *testing.T) {
	unreadable := "<UserMetadata><X-Amz-Meta-A!b>x</X-Amz-Meta-A!b></UserMetadata>"
	readable := "<UserMetadata><X-Amz-Meta-N>1</X-Amz-Meta-N></UserMetadata>"
	version := func(key, id, inside string) string {
		return fmt.Sprintf(`<Version><Key>%s</Key><VersionId>%s</VersionId><IsLatest>false</IsLatest>%s<ETag>"e"</ETag>%s</Version>`, key, id, entryTime, inside)
	}
	truncated := func(key, id string) string {
		return "<IsTruncated>true</IsTruncated><NextKeyMarker>" + key + "</NextKeyMarker><NextVersionIdMarker>" + id + "</NextVersionIdMarker>"
	}
	for _, refusal := range []int{200, 400, 501} {
		t.Run(fmt.Sprint(refusal), func(t *testing.T) {
			refuse := func(w http.ResponseWriter, body string) {
				if w.WriteHeader(refusal); refusal != 200 {
					body = "<Error><Code>X</Code></Error>"
				}
				_, _ = io.WriteString(w, body)
			}
			r := serve(t, func(w http.ResponseWriter, req *http.Request) {
				q := req.URL.Query()
				switch asked := q.Get("metadata") == "true"; {
				case q.Has("versions") && asked && q.Get("version-id-marker") == "":
					_, _ = io.WriteString(w, "<R>"+truncated("b", "2")+version("a", "1", readable)+version("b", "3", readable)+version("b", "2", readable)+"</R>")
				case q.Has("versions") && asked:
					refuse(w, "<R>"+version("b", "1", unreadable)+version("c", "1", "")+"</R>")
				case q.Has("versions"):
					if q.Get("key-marker") != "a" {
						t.Errorf("query %v", q)
					}
					_, _ = io.WriteString(w, "<R>"+version("b", "3", "")+version("b", "2", "")+version("b", "1", "")+version("c", "1", "")+"</R>")
				case asked && q.Get("continuation-token") == "":
					_, _ = io.WriteString(w, objectPage("1", contents(readable, "a", "b")))
				case asked:
					refuse(w, objectPage("", contents(unreadable, "c", "d")))
				default:
					_, _ = io.WriteString(w, objectPage("", contents("", "b", "c", "d")))
				}
			})
			s := client{url: r.URL}.minio(t)
			got, err := names(t, s, engine.ListOptions{Metadata: true})
			if want := []string{"a", "b", "c", "d"}; err != nil || !slices.Equal(got, want) {
				t.Errorf("%q %v, want %q", got, err, want)
			}
			got, err = names(t, s, engine.ListOptions{Metadata: true, Versions: true})
			if want := []string{"a@1", "b@3", "b@2", "b@1", "c@1"}; err != nil || !slices.Equal(got, want) {
				t.Errorf("versions %q %v, want %q", got, err, want)
			}
			if n := len(r.requests()); n != 6 {
				t.Errorf("%d requests, want three of each listing", n)
			}
		})
	}
}

// A listing that loops still ends.
func TestMinIOListEndless(t *testing.T) {
	for name, page := range map[string]string{
		"empty":   "<R><IsTruncated>true</IsTruncated></R>",
		"same":    objectPage("1", contents("", "a")),
		"circle":  objectPage("1", contents("", "a", "b")),
		"nothing": objectPage("1", ""),
	} {
		t.Run(name, func(t *testing.T) {
			r := serve(t, func(w http.ResponseWriter, req *http.Request) { _, _ = io.WriteString(w, page) })
			s := client{url: r.URL}.minio(t)
			for _, opts := range []engine.ListOptions{{}, {Delimiter: "/"}, {Delimiter: "-"}} {
				opts.Versions = name == "empty" && opts.Delimiter == ""
				got, err := names(t, s, opts)
				only(t, fmt.Sprintf("list %+v", opts), err, nil)
				if len(got) > 2 {
					t.Errorf("list %+v: %q", opts, got)
				}
			}
		})
	}
	r := serve(t, func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, "<R><IsTruncated>true</IsTruncated><Upload><Key>k</Key><UploadId>1</UploadId></Upload></R>")
	})
	only(t, "uploads", drain(client{url: r.URL}.minio(t).Uploads(t.Context(), "")), nil)
	r.one(t)
}

// A start key outside the prefix is not sent to the store.
func TestMinIOListStartsOutsidePrefix(t *testing.T) {
	r := serve(t, func(w http.ResponseWriter, req *http.Request) {
		if q := req.URL.Query(); q.Has("start-after") || q.Has("key-marker") {
			t.Errorf("query %v", q)
		}
		_, _ = io.WriteString(w, objectPage("", contents("", "b/1", "b/2")))
	})
	s := client{url: r.URL}.minio(t)
	for after, want := range map[string][]string{"a": {"b/1", "b/2"}, "b": {"b/1", "b/2"}, "b0": nil, "c": nil} {
		got, err := names(t, s, engine.ListOptions{Prefix: "b/", StartAfter: after})
		if err != nil || !slices.Equal(got, want) {
			t.Errorf("after %q: %q %v, want %q", after, got, err, want)
		}
	}
}

func TestMinIOUploadsPages(t *testing.T) {
	entry := func(key, id string) string {
		return "<Upload><Key>" + url.QueryEscape(key) + "</Key><UploadId>" + id + "</UploadId><Initiated>2026-12-02T10:00:00Z</Initiated></Upload>"
	}
	pages := map[string]string{
		" ":     "<IsTruncated>true</IsTruncated><NextKeyMarker>a+b</NextKeyMarker><NextUploadIdMarker>1</NextUploadIdMarker>" + entry("a b", "1"),
		" 1":    entry("a b", "2") + entry("a b/c", "3") + entry("x", "4"),
		"a b ":  entry("a b", "2") + entry("a b", "5"), // like MinIO: only this key
		"a b/ ": entry("a b/c", "3"),
		"none ": "",
	}
	r := serve(t, func(w http.ResponseWriter, req *http.Request) {
		q := req.URL.Query()
		page, ok := pages[q.Get("prefix")+" "+q.Get("upload-id-marker")]
		if !ok || (q.Get("upload-id-marker") != "") != (q.Get("key-marker") == "a b") {
			t.Errorf("query %v", q)
		}
		_, _ = io.WriteString(w, "<R><EncodingType>url</EncodingType>"+page+"</R>")
	})
	s := client{url: r.URL}.minio(t)
	for prefix, want := range map[string][]string{"": {"1", "2", "3", "4"}, "a b": {"1", "2", "3", "5"}, "a b/": {"3"}, "none": nil} {
		got := map[string]bool{}
		for up, err := range s.Uploads(t.Context(), prefix) {
			if err != nil {
				t.Fatal(err)
			}
			if got[up.ID] || up.Initiated.IsZero() || up.Checksum != "" {
				t.Errorf("uploads of %q: %+v", prefix, up)
			}
			got[up.ID] = true
		}
		if ids := slices.Sorted(maps.Keys(got)); !slices.Equal(ids, want) {
			t.Errorf("uploads of %q: %q, want %q", prefix, ids, want)
		}
	}
}

func TestMinIOListCancelledBetweenPages(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	r := serve(t, func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, objectPage("1", contents("", "a")))
	})
	n := 0
	for l, err := range (client{url: r.URL}).minio(t).List(ctx, engine.ListOptions{}) {
		if n++; n == 1 {
			cancel()
			continue
		}
		if !errors.Is(err, context.Canceled) {
			t.Errorf("%+v %v", l, err)
		}
	}
	cancel()
	if n != 2 {
		t.Errorf("yielded %d times, want an entry and the error", n)
	}
	r.one(t)
}
