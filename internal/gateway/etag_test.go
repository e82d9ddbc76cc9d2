package gateway_test

import (
	"context"
	"crypto/md5"
	"encoding/base64"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/gateway"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/localstack"
)

func md5Of(body string) string {
	sum := md5.Sum([]byte(body))
	return base64.StdEncoding.EncodeToString(sum[:])
}

func withMD5Of(body string) func(*s3.PutObjectInput) {
	return func(in *s3.PutObjectInput) { in.ContentMD5 = new(md5Of(body)) }
}

// hasMD5 checks the metadata md5chksum that a reader of the store finds.
func (w *gatewayFixture) hasMD5(t *testing.T, key, want string) {
	t.Helper()
	obj, err := w.store.Head(t.Context(), key, engine.HeadOptions{})
	must(t, err)
	if got := obj.Metadata["md5chksum"]; got != want {
		t.Errorf("%s has md5chksum %q, want %q", key, got, want)
	}
}

func (o *owner) copyWith(from, to string, metadata map[string]string) error {
	return ok(o.CopyObject(o.t.Context(), &s3.CopyObjectInput{
		Bucket: o.bucket, Key: &to, CopySource: &from, MetadataDirective: "REPLACE", Metadata: metadata,
	}))
}

func TestObjectInPartsKeepsItsMD5(t *testing.T) {
	m := serverstest.SharedMinIO(t)
	w := minioFixture(t, m, nil, true).exclusive(t, "")
	other := minioFixture(t, m, nil, true)
	encrypted := kmsFixture(t, m)
	o := w.owner(t, func(o *gateway.Options) {
		for _, b := range []*gatewayFixture{other, encrypted} {
			o.Buckets[b.bucket] = gateway.Bucket{Guard: engine.New(b.store, nil), Forward: b.forward, ReadOnly: true}
		}
	})
	for _, size := range []int{6<<20 - 1, 6 << 20, 8<<20 + 1} {
		body := strings.Repeat("A", size)
		key := fmt.Sprint(size)
		want := md5Of(body)
		if size < 6<<20 {
			want = "" // the ETag has it
		}
		must(t, ok(o.put("put", body, withMD5Of(body))))
		refused(t, ok(o.put("put", body, withMD5Of("other bytes"))), "BadDigest", "")
		w.hasMD5(t, "put", want)
		must(t, o.copy("put", "copy"))
		w.hasMD5(t, "copy", want)

		for from, want := range map[*gatewayFixture]string{w: want, other: want, encrypted: ""} {
			from.plain(t, key, body)
			must(t, o.copyWith(from.bucket+"/"+key, "copy", nil))
			w.hasMD5(t, "copy", want)
			must(t, ok(o.guard.Copy(t.Context(), o.token, key+from.bucket, engine.CopyFrom{Key: key, Store: from.store}, nil)))
			w.hasMD5(t, key+from.bucket, want)
		}
		must(t, ok(o.guard.Adopt(t.Context(), o.token, key, nil)))
		w.hasMD5(t, key, md5Of(body))
	}
}

// boto3 and the AWS CLI send a file of under 8 MiB as one PUT, without Content-MD5.
func TestPutThatIsReadFirstKeepsItsMD5(t *testing.T) {
	w := localFixture(t).exclusive(t, "")
	o := w.owner(t)
	for _, size := range []int{6 << 20, 8 << 20} {
		body := strings.Repeat("A", size)
		must(t, ok(o.put("k", body)))
		w.hasMD5(t, "k", md5Of(body))
	}
}

func TestUniqueETagIsNoMD5(t *testing.T) {
	var o engine.PutOptions
	if engine.New(localFixture(t).store, nil).CarryMD5(engine.Object{ETag: strings.Repeat("a", 32)}, &o); o.KnownMD5 != "" {
		t.Error(o.KnownMD5)
	}
}

// The destination's profile shows whether an ETag is random. The profile of a read-only bucket is never requested.
func TestRandomETagInAnotherBucketIsNoMD5(t *testing.T) {
	l, err := localstack.Open(t.TempDir(), &localstack.Options{MD5ETags: true})
	must(t, err)
	defer l.Close()
	body := strings.Repeat("A", 8<<20) + "93" // its MD5 has the form of a UUID, and the gateway does not hash so large a body
	source := &gatewayFixture{store: front.Unseal(l.Store("source"))}
	source.plain(t, "k", body)
	from := engine.New(source.store, &engine.Options{Profile: func(context.Context) (engine.Profile, error) {
		t.Error("the source's profile was requested, which may write to its bucket")
		return engine.Profile{Pass: true}, nil
	}})
	for kind, want := range map[string]string{"unique": "", "repeatable": md5Of(body)} {
		store := front.Unseal(l.Store(kind))
		w := &gatewayFixture{store: store, bucket: kind, forward: gateway.FromStore(store), issuer: openLocal(t)}
		w.profile = func(context.Context) (engine.Profile, error) {
			return engine.Profile{Pass: true, TimeLimited: true, UniqueETags: kind == "unique"}, nil
		}
		o := w.owner(t, func(o *gateway.Options) {
			unused := engine.New(store, &engine.Options{Profile: w.profile}) // it has not read the profile yet
			o.Buckets[w.bucket] = gateway.Bucket{Guard: unused, Forward: w.forward}
			o.Buckets["source"] = gateway.Bucket{Guard: from, Forward: gateway.FromStore(source.store), ReadOnly: true}
		})
		must(t, o.copyWith("source/k", "copy", nil))
		w.hasMD5(t, "copy", want)
	}
}

// A program reads an object, changes its bytes, and writes them with the metadata that it has read.
func TestMD5CarriedOverToNewBytes(t *testing.T) {
	m := serverstest.SharedMinIO(t)
	for name, w := range map[string]*gatewayFixture{
		"direct": minioFixture(t, m, nil, true),
		"staged": minioFixture(t, m, nil, false),
	} {
		t.Run(name, func(t *testing.T) {
			ctx := t.Context()
			o := w.owner(t)
			carried := map[string]string{"md5chksum": md5Of("old bytes")}
			carry := func(in *s3.PutObjectInput) { in.Metadata = carried }
			options := engine.PutOptions{Headers: engine.Headers{Metadata: carried}}
			for _, size := range []int{0, 1, 8<<20 + 1} {
				body := strings.Repeat("B", size)
				source := fmt.Sprint("source ", size)
				must(t, o.inOnePart(source, body))
				var edited string
				for way, write := range map[string]func(key string) error{
					"PUT":                  func(key string) error { return ok(o.put(key, body, carry)) },
					"PUT with Content-MD5": func(key string) error { return ok(o.put(key, body, carry, withMD5Of(body))) },
					"copy":                 func(key string) error { return o.copyWith(w.bucket+"/"+source, key, carried) },
					"upload": func(key string) error {
						return o.inOnePart(key, body, func(in *s3.CreateMultipartUploadInput) { in.Metadata = carried })
					},
					"Guard.Put": func(key string) error {
						return ok(o.guard.Put(ctx, o.token, key, engine.Bytes([]byte(body)), &options))
					},
					"Guard.Edit": func(key string) error {
						edit := func(_ context.Context, e *engine.Editing) ([]byte, error) {
							edited = body + e.Record.WriteID.String()
							return []byte(edited), nil
						}
						return ok(o.guard.Edit(ctx, o.token, key, edit, &engine.EditOptions{PutOptions: options}))
					},
					"Guard.Copy": func(key string) error {
						from := engine.CopyFrom{Key: source, Store: w.store}
						return ok(o.guard.Copy(ctx, o.token, key, from, &engine.CopyOptions{PutOptions: options, ReplaceHeaders: true}))
					},
				} {
					key := fmt.Sprint(way, " of ", size)
					must(t, write(key))
					want := md5Of(body)
					if way == "Guard.Edit" {
						want = md5Of(edited)
					}
					// The copy of a small staged upload, like any small copy, goes through the guard.
					inStore := size > 1 || (way == "upload" && name == "direct")
					if inStore && (way == "copy" || way == "upload") {
						want = carried["md5chksum"] // only a download could tell
					}
					w.hasMD5(t, key, want)
				}
			}
			if carried["md5chksum"] != md5Of("old bytes") {
				t.Error("the caller's map was changed")
			}
			for l := range w.store.List(ctx, engine.ListOptions{Prefix: ".s3fence/staging/"}) {
				t.Errorf("%s stays", l.Key)
			}
		})
	}
}

func TestCopyWithNewMetadataInheritsNoWrongMD5(t *testing.T) {
	w := localFixture(t).exclusive(t, "")
	o := w.owner(t)
	body := strings.Repeat("C", 6<<20)
	must(t, ok(o.guard.Put(t.Context(), o.token, "wrong", engine.Bytes([]byte(body)), &engine.PutOptions{KnownMD5: md5Of("old bytes")})))
	w.hasMD5(t, "wrong", md5Of("old bytes"))
	for name, metadata := range map[string]map[string]string{"dropped": nil, "corrected": {"md5chksum": md5Of(body)}} {
		must(t, o.copyWith(w.bucket+"/wrong", name, metadata))
		w.hasMD5(t, name, metadata["md5chksum"])
		options := engine.CopyOptions{ReplaceHeaders: true}
		options.Metadata = metadata
		must(t, ok(o.guard.Copy(t.Context(), o.token, name+" in Go", engine.CopyFrom{Key: "wrong", Store: w.store}, &options)))
		w.hasMD5(t, name+" in Go", metadata["md5chksum"])
	}
}

func TestMD5YieldsToOtherMetadata(t *testing.T) {
	w := localFixture(t).exclusive(t, "")
	o := w.owner(t)
	body := strings.Repeat("A", 6<<20)
	full := strings.Repeat("x", engine.MaxMetadata)
	for engine.CheckPut("scope", "k", &engine.PutOptions{Headers: engine.Headers{Metadata: map[string]string{"a": full}}}) != nil {
		full = full[1:]
	}
	for _, c := range []struct {
		metadata map[string]string
		want     string
	}{
		{map[string]string{"a": full[44:]}, md5Of(body)},
		{map[string]string{"a": full[43:]}, ""},
		{map[string]string{"a": full, "md5chksum": md5Of("old bytes")}, ""},
		{map[string]string{"md5chksum": "the program's own"}, "the program's own"},
	} {
		must(t, ok(o.put("k", body, withMD5Of(body), func(in *s3.PutObjectInput) { in.Metadata = c.metadata })))
		w.hasMD5(t, "k", c.want)
	}
}

// countedReads is a store that counts the bytes which are downloaded from it, and the uploads that are staged.
type countedReads struct {
	engine.Store
	bytes, staged atomic.Int64
}

func (s *countedReads) Get(ctx context.Context, key string, o engine.ReadOptions) (engine.Object, io.ReadCloser, error) {
	obj, r, err := s.Store.Get(ctx, key, o)
	if err != nil {
		return obj, r, err
	}
	return obj, struct {
		io.Reader
		io.Closer
	}{io.TeeReader(r, s), r}, nil
}

func (s *countedReads) Write(p []byte) (int, error) {
	s.bytes.Add(int64(len(p)))
	return len(p), nil
}

func (s *countedReads) CreateUpload(ctx context.Context, key string, req engine.UploadRequest) (engine.Upload, error) {
	if engine.IsOwn(key) {
		s.staged.Add(1)
	}
	return s.Store.CreateUpload(ctx, key, req)
}

func TestNoObjectIsDownloadedForItsMD5(t *testing.T) {
	w := localFixture(t).exclusive(t, "")
	store := &countedReads{Store: w.store}
	w.store = store
	o := w.owner(t)
	body := strings.Repeat("A", 8<<20+1)
	given := map[string]string{"md5chksum": md5Of(body)}

	// The AWS CLI copies a large object in parts, and gives the upload the source's metadata.
	must(t, o.inOnePart("upload", body, func(in *s3.CreateMultipartUploadInput) { in.Metadata = given }))
	if n := store.staged.Load(); n > 0 {
		t.Errorf("%d uploads were staged", n)
	}
	must(t, ok(o.put("put", body, func(in *s3.PutObjectInput) { in.Metadata = given })))
	must(t, o.inOnePart("plain", body))
	must(t, o.copyWith(w.bucket+"/plain", "copy", given))
	for _, key := range []string{"upload", "put", "copy"} {
		w.hasMD5(t, key, md5Of(body))
	}
	if n := store.bytes.Load(); n > 1<<20 { // the scope's fence is read
		t.Errorf("%d bytes were downloaded", n)
	}
}

// TestETagForJava: the SDK for Java fails a PutObject without a checksum unless its ETag is the
// MD5 of the body. The program may then use that ETag in a condition.
func TestETagForJava(t *testing.T) {
	onEachStore(t, func(t *testing.T, w *gatewayFixture) {
		o := w.exclusive(t, "").owner(t)
		etag := ""
		for _, size := range []int{6 << 20, 9 << 20, 1} {
			body := strings.Repeat("x", size)
			r, err := http.NewRequestWithContext(t.Context(), http.MethodPut, o.url+"/"+w.bucket+"/k", strings.NewReader(body))
			must(t, err)
			if r.Header.Set("User-Agent", "aws-sdk-java/2.29.52 md/io#sync"); etag != "" {
				r.Header.Set("If-Match", etag)
			}
			resp, old := o.do(t, r), etag
			if etag = resp.Header.Get("ETag"); etag != fmt.Sprintf(`"%x"`, md5.Sum([]byte(body))) {
				t.Fatalf("%d bytes: %s, ETag %s", size, resp.Status, etag)
			}
			same, _ := o.ask(t, "HEAD", "/k", "", "If-Match", etag)
			copied, _ := o.ask(t, "PUT", "/copy", "", "X-Amz-Copy-Source", w.bucket+"/k", "X-Amz-Copy-Source-If-Match", etag)
			if other, _ := o.ask(t, "HEAD", "/k", "", "If-Match", old); same != 200 || copied != 200 || old != "" && other != 412 {
				t.Errorf("%d bytes: %d and %d for its ETag, %d for the one before", size, same, copied, other)
			}
		}
	})
}
