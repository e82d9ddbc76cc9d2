package gateway_test

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	"github.com/aws/smithy-go"

	"github.com/s3fence/s3fence/gateway"
	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/testhelp/bubble"
	"github.com/s3fence/s3fence/localstack"
	"github.com/s3fence/s3fence/localstack/servers"
	"github.com/s3fence/s3fence/localstack/servers/serverstest"
	"github.com/s3fence/s3fence/s3store"
)

// A world is a store and an issuer, shared by the gateways of several owners.
type world struct {
	store   guard.Store
	bucket  string
	forward http.RoundTripper
	issuer  *localstack.Local
	profile guard.ProfileSource
	// Settings for the next owner. Without a token it takes a fresh one.
	guard   guard.Options
	session guard.SessionOptions
	token   guard.Token
	// issue, if set, takes the place of the issuer.
	issue func() (guard.Token, error)
}

var buckets atomic.Int64

// worlds are the stores that all tests run on: the embedded one, and MinIO, with and without
// the staging that AWS needs.
func worlds(t *testing.T, test func(t *testing.T, w *world)) {
	t.Run("embedded", func(t *testing.T) { test(t, localWorld(t)) })
	for name, direct := range map[string]bool{"minio": true, "minio, staged": false} {
		t.Run(name, func(t *testing.T) {
			m := serverstest.SharedMinIO(t)
			test(t, minioWorld(t, m, openLocal(t), direct))
		})
	}
}

func localWorld(t testing.TB) *world {
	t.Helper()
	l := openLocal(t)
	s := l.Store("bucket")
	return &world{store: s, bucket: "bucket", forward: gateway.FromStore(s), issuer: l}
}

// openLocal opens an embedded store, sometimes only for its issuer.
func openLocal(t testing.TB) *localstack.Local {
	t.Helper()
	l, err := localstack.Open(t.TempDir(), nil)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := l.Close(); err != nil {
			t.Error(err)
		}
	})
	return l
}

func minioWorld(t testing.TB, m *servers.Server, l *localstack.Local, direct bool) *world {
	t.Helper()
	w := &world{bucket: fmt.Sprintf("gateway-%d", buckets.Add(1)), issuer: l}
	c := serverstest.S3Client(m)
	if _, err := c.CreateBucket(t.Context(), &s3.CreateBucketInput{Bucket: &w.bucket}); err != nil {
		t.Fatal(err)
	}
	w.store, w.forward = s3store.New(c, w.bucket, nil), s3store.NewForwarder(c, w.bucket, nil)
	w.profile = func(context.Context) (guard.Profile, error) {
		return guard.Profile{Pass: true, TimeLimited: true, CompletesAfterChange: direct}, nil
	}
	return w
}

// kmsWorld is a MinIO bucket that encrypts with KMS by default.
func kmsWorld(t testing.TB, m *servers.Server) *world {
	t.Helper()
	w := minioWorld(t, m, openLocal(t), true)
	if _, err := serverstest.S3Client(m).PutBucketEncryption(t.Context(), &s3.PutBucketEncryptionInput{
		Bucket: &w.bucket, ServerSideEncryptionConfiguration: &types.ServerSideEncryptionConfiguration{Rules: []types.ServerSideEncryptionRule{{
			ApplyServerSideEncryptionByDefault: &types.ServerSideEncryptionByDefault{SSEAlgorithm: types.ServerSideEncryptionAwsKms, KMSMasterKeyID: new("s3fence-key")},
		}}},
	}); err != nil {
		t.Fatal(err)
	}
	return w
}

// An owner is a program with a gateway of its own.
type owner struct {
	*s3.Client
	sender  *http.Client // of raw requests, if not the default
	t       testing.TB
	gateway *gateway.Gateway
	guard   *guard.Guard
	server  *httptest.Server
	url     string
	key     gateway.Key
	token   guard.Token
	bucket  *string
	// attempts counts the requests of a client that loses answers.
	attempts atomic.Int64

	mu     sync.Mutex
	events []gateway.Event
}

// owner starts a gateway under a fresh token and claims the scope with it.
func (w *world) owner(t testing.TB, change ...func(*gateway.Options)) *owner {
	t.Helper()
	o := w.unserved(t, change...)
	srv := httptest.NewServer(o.gateway)
	t.Cleanup(srv.Close)
	o.server, o.url = srv, srv.URL
	o.Client = o.client(o.key)
	return o
}

// inBubble is like owner, for a test on the fake clock.
func (w *world) inBubble(t *testing.T) *owner {
	t.Helper()
	o := w.unserved(t)
	o.url = bubble.URL
	o.sender = &http.Client{Transport: &http.Transport{DialContext: bubble.Serve(t, o.gateway)}}
	o.Client = s3.New(o.client(o.key).Options(), func(options *s3.Options) { options.HTTPClient = o.sender })
	return o
}

// unserved is an owner whose gateway does not listen.
func (w *world) unserved(t testing.TB, change ...func(*gateway.Options)) *owner {
	t.Helper()
	o := &owner{t: t, key: gateway.NewKey(), bucket: &w.bucket, token: w.token}
	options := w.guard
	options.Profile = w.profile
	o.guard = guard.New(w.store, &options)
	var err error
	switch {
	case !o.token.IsZero():
	case w.issue != nil:
		o.token, err = w.issue()
	default:
		o.token, err = o.guard.Issue(t.Context(), w.issuer, "scope")
	}
	must(t, err)
	s, err := o.guard.ResumeSession(t.Context(), o.token, &w.session)
	if err != nil {
		t.Fatal(err)
	}
	opts := gateway.Options{
		Buckets: map[string]gateway.Bucket{w.bucket: {Guard: o.guard, Forward: w.forward}},
		Keys:    []gateway.Key{o.key},
		Scopes:  []gateway.Scope{{Bucket: w.bucket, Session: s}},
		Observe: func(e gateway.Event) {
			o.mu.Lock()
			defer o.mu.Unlock()
			o.events = append(o.events, e)
		},
	}
	for _, f := range change {
		f(&opts)
	}
	if o.gateway, err = gateway.New(opts); err != nil {
		t.Fatal(err)
	}
	return o
}

func (o *owner) client(key gateway.Key) *s3.Client {
	return s3.New(s3.Options{
		Region: "us-east-1", BaseEndpoint: &o.url, UsePathStyle: true, RetryMaxAttempts: 1,
		Credentials: credentials.NewStaticCredentialsProvider(key.Access, key.Secret, key.Session),
	})
}

func (o *owner) put(key, body string, change ...func(*s3.PutObjectInput)) (*s3.PutObjectOutput, error) {
	in := &s3.PutObjectInput{Bucket: o.bucket, Key: &key, Body: strings.NewReader(body)}
	for _, f := range change {
		f(in)
	}
	return o.PutObject(o.t.Context(), in)
}

func (o *owner) get(key string) (string, error) {
	out, err := o.GetObject(o.t.Context(), &s3.GetObjectInput{Bucket: o.bucket, Key: &key})
	if err != nil {
		return "", err
	}
	defer out.Body.Close()
	for name := range out.Metadata {
		if strings.HasPrefix(name, "fence-") {
			o.t.Errorf("the program sees %s", name)
		}
	}
	b, err := io.ReadAll(out.Body)
	return string(b), err
}

// holds checks an object's content, as read by its newest owner.
func (o *owner) holds(key, want string) {
	o.t.Helper()
	if got, err := o.get(key); err != nil || got != want {
		o.t.Errorf("%s holds %d bytes %.40q, %v; want %d %.40q", key, len(got), got, err, len(want), want)
	}
}

// refused checks the code of an error, and a part of its message.
func refused(t *testing.T, err error, code, message string) {
	t.Helper()
	var api smithy.APIError
	if !errors.As(err, &api) || api.ErrorCode() != code || !strings.Contains(api.ErrorMessage(), message) {
		t.Errorf("%v, want %s: ...%s...", err, code, message)
	}
}

// TestStaleProgram: a program of an older owner can't write any more, in any way.
func TestStaleProgram(t *testing.T) {
	worlds(t, func(t *testing.T, w *world) {
		old := w.owner(t)
		if _, err := old.put("k", "old"); err != nil {
			t.Fatal(err)
		}
		old.holds("k", "old")
		newer := w.owner(t)
		if _, err := newer.put("k", "newer"); err != nil {
			t.Fatal(err)
		}
		_, err := old.put("k", "late")
		refused(t, err, "PreconditionFailed", "with 2")
		_, err = old.put("k", strings.Repeat("late", 3<<20))
		refused(t, err, "PreconditionFailed", "with 2")
		_, err = old.DeleteObject(t.Context(), &s3.DeleteObjectInput{Bucket: old.bucket, Key: aws.String("k")})
		refused(t, err, "PreconditionFailed", "with 2")
		_, err = old.CreateMultipartUpload(t.Context(), &s3.CreateMultipartUploadInput{Bucket: old.bucket, Key: aws.String("k")})
		refused(t, err, "PreconditionFailed", "with 2")
		_, err = old.CopyObject(t.Context(), &s3.CopyObjectInput{Bucket: old.bucket, Key: aws.String("k"), CopySource: aws.String(w.bucket + "/k"), MetadataDirective: "REPLACE"})
		refused(t, err, "PreconditionFailed", "with 2")
		_, err = old.deleteAll("k")
		refused(t, err, "PreconditionFailed", "with 2")
		newer.holds("k", "newer")
	})
}

// TestLateUpload: an upload that an older owner's program began in time, and completes late.
func TestLateUpload(t *testing.T) {
	worlds(t, func(t *testing.T, w *world) {
		w.guard.FenceMaxAge = time.Hour // so that the object refuses it, however slow the machine is
		old := w.owner(t)
		up := old.begin("k")
		part := up.part(1, strings.Repeat("a", 5<<20))
		newer := w.owner(t)
		if _, err := newer.put("k", "newer"); err != nil {
			t.Fatal(err)
		}
		last := up.part(2, "z")
		_, err := up.complete(part, last)
		refused(t, err, "PreconditionFailed", "already written with 2")
		newer.holds("k", "newer")
		if err := up.abort(); err != nil {
			refused(t, err, "NoSuchUpload", "")
		}
	})
}

// An upload is a program's multipart upload.
type upload struct {
	o       *owner
	key, id string
}

func (o *owner) begin(key string) *upload {
	o.t.Helper()
	out, err := o.CreateMultipartUpload(o.t.Context(), &s3.CreateMultipartUploadInput{
		Bucket: o.bucket, Key: &key, ContentType: aws.String("text/x-test"), Metadata: map[string]string{"mine": "yes", "fence-token": "forged"},
	})
	if err != nil {
		o.t.Fatal(err)
	}
	return &upload{o, key, *out.UploadId}
}

func (u *upload) part(n int32, body string) types.CompletedPart {
	u.o.t.Helper()
	out, err := u.o.UploadPart(u.o.t.Context(), &s3.UploadPartInput{Bucket: u.o.bucket, Key: &u.key, UploadId: &u.id, PartNumber: &n, Body: strings.NewReader(body)})
	if err != nil {
		u.o.t.Fatal(err)
	}
	return types.CompletedPart{ETag: out.ETag, PartNumber: &n}
}

func (u *upload) complete(parts ...types.CompletedPart) (*s3.CompleteMultipartUploadOutput, error) {
	return u.o.CompleteMultipartUpload(u.o.t.Context(), &s3.CompleteMultipartUploadInput{
		Bucket: u.o.bucket, Key: &u.key, UploadId: &u.id, MultipartUpload: &types.CompletedMultipartUpload{Parts: parts},
	})
}

func (u *upload) abort() error {
	_, err := u.o.AbortMultipartUpload(u.o.t.Context(), &s3.AbortMultipartUploadInput{Bucket: u.o.bucket, Key: &u.key, UploadId: &u.id})
	return err
}

// TestUpload: a program's multipart upload, with all its operations.
func TestUpload(t *testing.T) {
	worlds(t, func(t *testing.T, w *world) {
		o := w.owner(t)
		if _, err := o.put("k", "before"); err != nil {
			t.Fatal(err)
		}
		up := o.begin("k")
		first, second := strings.Repeat("a", 5<<20), strings.Repeat("b", 9<<20)
		two := up.part(2, second)
		up.part(1, "not this")
		one := up.part(1, first)
		src := "source"
		if _, err := o.put(src, "copied part"); err != nil {
			t.Fatal(err)
		}
		copied, err := o.UploadPartCopy(t.Context(), &s3.UploadPartCopyInput{
			Bucket: o.bucket, Key: &up.key, UploadId: &up.id, PartNumber: aws.Int32(3), CopySource: aws.String(w.bucket + "/" + src), CopySourceRange: aws.String("bytes=0-5"),
		})
		if err != nil {
			t.Fatal(err)
		}
		list, err := o.ListMultipartUploads(t.Context(), &s3.ListMultipartUploadsInput{Bucket: o.bucket})
		if err != nil || len(list.Uploads) != 1 || *list.Uploads[0].UploadId != up.id {
			t.Errorf("%+v, %v", list, err)
		}
		if w.profile != nil {
			parts, err := o.ListParts(t.Context(), &s3.ListPartsInput{Bucket: o.bucket, Key: &up.key, UploadId: &up.id})
			if err != nil || len(parts.Parts) != 3 || *parts.Key != up.key || *parts.UploadId != up.id {
				t.Errorf("%+v, %v", parts, err)
			}
		}
		three := types.CompletedPart{ETag: copied.CopyPartResult.ETag, PartNumber: aws.Int32(3)}
		if _, err := up.complete(two, one); err == nil {
			t.Error("parts in the wrong order")
		} else {
			refused(t, err, "InvalidPartOrder", "")
		}
		out, err := up.complete(one, two, three)
		if err != nil {
			t.Fatal(err)
		}
		o.holds("k", first+second+"copied")
		head, err := o.HeadObject(t.Context(), &s3.HeadObjectInput{Bucket: o.bucket, Key: &up.key})
		if err != nil || *head.ETag != *out.ETag || head.Metadata["mine"] != "yes" || len(head.Metadata) != 1 || *head.ContentType != "text/x-test" {
			t.Errorf("%+v, %v", head, err)
		}
		info, err := o.guard.Stat(t.Context(), "k")
		if err != nil || info.Record == nil || info.Record.Number != o.token.Number() {
			t.Errorf("%+v, %v", info.Record, err)
		}
		// A retry is the same write.
		if _, err := up.complete(one, two, three); err != nil {
			t.Error(err)
		}
		for l, err := range w.store.List(t.Context(), guard.ListOptions{Prefix: ".s3fence/staging/"}) {
			t.Errorf("left behind: %+v, %v", l, err)
		}
	})
}

// TestObjects: object operations work as they do without the gateway.
func TestObjects(t *testing.T) {
	worlds(t, func(t *testing.T, w *world) {
		o := w.owner(t)
		ctx := t.Context()
		large := make([]byte, 17<<20)
		_, _ = rand.Read(large)
		if _, err := o.put("large", string(large)); err != nil {
			t.Fatal(err)
		}
		o.holds("large", string(large))
		for _, body := range []string{"", "small", "smaller", "small again"} {
			if _, err := o.put("dir/k", body); err != nil {
				t.Fatal(err)
			}
			o.holds("dir/k", body)
		}
		get, err := o.GetObject(ctx, &s3.GetObjectInput{Bucket: o.bucket, Key: aws.String("dir/k"), Range: aws.String("bytes=2-4")})
		if err != nil {
			t.Fatal(err)
		}
		if b, err := io.ReadAll(get.Body); string(b) != "all" || err != nil {
			t.Errorf("%q, %v", b, err)
		}
		if _, err := o.GetObject(ctx, &s3.GetObjectInput{Bucket: o.bucket, Key: aws.String("dir/k"), IfNoneMatch: get.ETag}); err == nil || !strings.Contains(err.Error(), "304") {
			t.Error(err)
		}
		if _, err := o.GetObject(ctx, &s3.GetObjectInput{Bucket: o.bucket, Key: aws.String("none")}); !errors.As(err, new(*types.NoSuchKey)) {
			t.Error(err)
		}
		// The program's own conditions.
		_, err = o.put("dir/k", "x", func(in *s3.PutObjectInput) { in.IfNoneMatch = aws.String("*") })
		refused(t, err, "PreconditionFailed", "")
		_, err = o.put("dir/k", "x", func(in *s3.PutObjectInput) { in.IfMatch = aws.String(`"0123"`) })
		refused(t, err, "PreconditionFailed", "")
		if _, err = o.put("dir/k", "matched", func(in *s3.PutObjectInput) { in.IfMatch = get.ETag }); err != nil {
			t.Error(err)
		}
		// A copy keeps the source's properties, but not its fence record.
		if _, err := o.put("meta", "m", func(in *s3.PutObjectInput) {
			in.Metadata, in.Tagging, in.ContentType = map[string]string{"a": "1"}, aws.String("t=1"), aws.String("text/css")
			in.ServerSideEncryption = types.ServerSideEncryptionAwsKms
		}); err != nil {
			t.Fatal(err)
		}
		if head, err := o.HeadObject(ctx, &s3.HeadObjectInput{Bucket: o.bucket, Key: aws.String("meta")}); err != nil || head.ServerSideEncryption != types.ServerSideEncryptionAwsKms {
			t.Errorf("%+v, %v", head, err)
		}
		if _, err := o.CopyObject(ctx, &s3.CopyObjectInput{Bucket: o.bucket, Key: aws.String("copy"), CopySource: aws.String(w.bucket + "/meta")}); err != nil {
			t.Fatal(err)
		}
		o.holds("copy", "m")
		head, err := o.HeadObject(ctx, &s3.HeadObjectInput{Bucket: o.bucket, Key: aws.String("copy")})
		if err != nil || head.Metadata["a"] != "1" || len(head.Metadata) != 1 || *head.ContentType != "text/css" {
			t.Errorf("%+v, %v", head, err)
		}
		tags, err := o.GetObjectTagging(ctx, &s3.GetObjectTaggingInput{Bucket: o.bucket, Key: aws.String("copy")})
		if err != nil || len(tags.TagSet) != 1 {
			t.Errorf("%+v, %v", tags, err)
		}
		// Deleted objects are not there.
		del, err := o.DeleteObjects(ctx, &s3.DeleteObjectsInput{Bucket: o.bucket, Delete: &types.Delete{Objects: []types.ObjectIdentifier{
			{Key: aws.String("copy")}, {Key: aws.String("dir/k")}, {Key: aws.String("never there")}, {Key: aws.String(".s3fence/x")},
		}}})
		if err != nil || len(del.Deleted) != 3 || len(del.Errors) != 1 || *del.Errors[0].Code != "AccessDenied" {
			t.Errorf("%+v, %v", del, err)
		}
		for _, key := range []string{"copy", "dir/k"} {
			if _, err := o.HeadObject(ctx, &s3.HeadObjectInput{Bucket: o.bucket, Key: &key}); !errors.As(err, new(*types.NotFound)) {
				t.Error(err)
			}
			if _, err := o.get(key); !errors.As(err, new(*types.NoSuchKey)) {
				t.Error(err)
			}
			info, err := o.guard.Stat(ctx, key)
			if err != nil || info.Record.State != guard.Deleted {
				t.Errorf("%+v, %v", info.Record, err)
			}
		}
		if _, err := o.DeleteObject(ctx, &s3.DeleteObjectInput{Bucket: o.bucket, Key: aws.String("dir/k")}); err != nil {
			t.Error(err)
		}
	})
}

// TestLists: listings leave out tombstones and s3fence's own objects, and no page loses or
// repeats a key, whatever its size.
func TestLists(t *testing.T) {
	worlds(t, func(t *testing.T, w *world) {
		o := w.owner(t)
		var want, rolled []string
		for i := range 12 {
			for _, key := range []string{fmt.Sprintf("a%02d", i), fmt.Sprintf("d%d/x", i%4), fmt.Sprintf("d%d/y%d", i%4, i), fmt.Sprintf("z ü+%02d", i)} {
				if _, err := o.put(key, fmt.Sprint(key, i)); err != nil {
					t.Fatal(err)
				}
				if strings.HasPrefix(key, "a") && i%3 == 0 || strings.HasPrefix(key, "z") && i%2 == 0 {
					if _, err := o.DeleteObject(t.Context(), &s3.DeleteObjectInput{Bucket: o.bucket, Key: &key}); err != nil {
						t.Fatal(err)
					}
					continue
				}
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

func entries(objects []types.Object, prefixes []types.CommonPrefix) (all []string) {
	for _, o := range objects {
		all = append(all, *o.Key)
	}
	for _, p := range prefixes {
		all = append(all, *p.Prefix)
	}
	return all
}

// TestRepeatedRequest: an SDK retry is the same write. A new call is a different write.
func TestRepeatedRequest(t *testing.T) {
	worlds(t, func(t *testing.T, w *world) {
		o := w.owner(t)
		drop := &dropAnswers{}
		drop.times.Store(1)
		c := s3.New(o.Options(), func(so *s3.Options) {
			so.RetryMaxAttempts, so.HTTPClient = 3, drop
		})
		before := o.token
		if _, err := c.PutObject(t.Context(), &s3.PutObjectInput{Bucket: o.bucket, Key: aws.String("k"), Body: strings.NewReader("once")}); err != nil {
			t.Fatal(err)
		}
		info, err := o.guard.Stat(t.Context(), "k")
		if err != nil || info.Record.Number != before.Number() || info.Record.Sequence != 1 {
			t.Errorf("%+v, %v", info.Record, err)
		}
		o.mu.Lock()
		defer o.mu.Unlock()
		var outcomes []guard.Outcome
		for _, e := range o.events {
			outcomes = append(outcomes, e.Outcome)
		}
		if !slices.Equal(outcomes, []guard.Outcome{guard.Created, guard.AlreadyApplied}) {
			t.Errorf("%q", outcomes)
		}
	})
}

// dropAnswers is a client whose first answers get lost.
type dropAnswers struct{ times atomic.Int64 }

func (d *dropAnswers) Do(r *http.Request) (*http.Response, error) {
	resp, err := http.DefaultClient.Do(r)
	if err == nil && d.times.Add(-1) >= 0 {
		resp.Body.Close()
		return nil, io.ErrUnexpectedEOF
	}
	return resp, err
}

// raw sends a request as it is, signed by the SDK's signer, and returns the answer.
func (o *owner) raw(t *testing.T, method, path string, body io.Reader, size int64) *http.Response {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), method, o.url+path, body)
	if err != nil {
		t.Fatal(err)
	}
	r.ContentLength = size
	return o.do(t, r)
}

// do signs a request and sends it.
func (o *owner) do(t *testing.T, r *http.Request) *http.Response {
	t.Helper()
	r.Header.Set("X-Amz-Content-Sha256", "UNSIGNED-PAYLOAD")
	creds := aws.Credentials{AccessKeyID: o.key.Access, SecretAccessKey: o.key.Secret}
	signer := v4.NewSigner(func(o *v4.SignerOptions) { o.DisableURIPathEscaping = true })
	if err := signer.SignHTTP(t.Context(), creds, r, "UNSIGNED-PAYLOAD", "s3", "us-east-1", time.Now()); err != nil {
		t.Fatal(err)
	}
	resp, err := cmp.Or(o.sender, http.DefaultClient).Do(r)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { resp.Body.Close() })
	return resp
}

// The timeout cancels the request before the read returns. The answer is the same if the guard
// notices the cancellation first.
func TestSilentBodyCancelsFirst(t *testing.T) {
	l := openLocal(t)
	o := (&world{store: l.Store("bucket"), bucket: "bucket", forward: gateway.FromStore(l.Store("bucket")), issuer: l}).unserved(t)
	o.gateway.SetTimes(0, time.Millisecond)
	srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		answered := make(chan struct{})
		defer close(answered)
		r = r.Clone(r.Context())
		r.Body = &heldError{ReadCloser: r.Body, until: answered}
		o.gateway.ServeHTTP(w, r)
	}))
	defer srv.Close()
	o.url = srv.URL
	r, pipe := io.Pipe()
	defer pipe.Close()
	b, err := io.ReadAll(o.raw(t, http.MethodPut, "/bucket/silent", r, 20<<20).Body)
	if !strings.Contains(string(b), "<Code>RequestTimeout</Code>") || err != nil {
		t.Errorf("%s, %v", b, err)
	}
}

// heldError delays the first read that fails.
type heldError struct {
	io.ReadCloser
	until <-chan struct{}
	held  atomic.Bool
}

func (h *heldError) Read(p []byte) (int, error) {
	n, err := h.ReadCloser.Read(p)
	if err != nil && !h.held.Swap(true) {
		<-h.until
	}
	return n, err
}

// TestSilentBody: a client that stalls in the middle of a body blocks nothing, and a client
// that is merely slow is served.
func TestSilentBody(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := openLocal(t)
		s := l.Store("bucket")
		w := &world{store: s, bucket: "bucket", forward: gateway.FromStore(s), issuer: l}
		o := w.inBubble(t)
		o.gateway.SetTimes(0, 300*time.Millisecond)
		for _, size := range []int64{1 << 20, 20 << 20} {
			r, pipe := io.Pipe()
			go func() { _, _ = pipe.Write(make([]byte, 1000)) }()
			resp := o.raw(t, http.MethodPut, "/bucket/silent", r, size)
			b, err := io.ReadAll(resp.Body)
			if resp.StatusCode != http.StatusBadRequest || !strings.Contains(string(b), "<Code>RequestTimeout</Code>") || err != nil {
				t.Errorf("%d bytes: %d %s, %v", size, resp.StatusCode, b, err)
			}
			pipe.Close()
		}
		r, pipe := io.Pipe()
		go func() {
			for range 8 {
				_, _ = pipe.Write(make([]byte, 1000))
				time.Sleep(100 * time.Millisecond)
			}
			pipe.Close()
		}()
		if resp := o.raw(t, http.MethodPut, "/bucket/slow", r, 8000); resp.StatusCode != http.StatusOK {
			t.Error(resp.Status)
		}
		time.Sleep(500 * time.Millisecond) // longer than the idle timeout: the connection stays open
		if resp := o.raw(t, http.MethodGet, "/bucket/slow", nil, 0); resp.StatusCode != http.StatusOK || resp.ContentLength != 8000 {
			t.Error(resp.Status)
		}
		if resp := o.raw(t, http.MethodGet, "/bucket/silent", nil, 0); resp.StatusCode != http.StatusNotFound {
			t.Error(resp.Status)
		}
	})
}

// TestSlowAnswer: a slow operation sends its status early, and any error is then in the body.
func TestSlowAnswer(t *testing.T) {
	l := openLocal(t)
	s := &slowStore{Store: l.Store("bucket")}
	w := &world{store: s, bucket: "bucket", forward: gateway.FromStore(s.Store), issuer: l}
	old := w.owner(t)
	old.gateway.SetTimes(10*time.Millisecond, 0)
	if _, err := old.put("src", "source"); err != nil {
		t.Fatal(err)
	}
	s.slow.Store(true)
	copied := func() error {
		_, err := old.CopyObject(t.Context(), &s3.CopyObjectInput{Bucket: old.bucket, Key: aws.String("k"), CopySource: aws.String("bucket/src")})
		return err
	}
	if err := copied(); err != nil {
		t.Error(err)
	}
	newer := w.owner(t)
	if _, err := newer.put("k", "newer"); err != nil {
		t.Fatal(err)
	}
	refused(t, copied(), "PreconditionFailed", "stale token")
	serverstest.Until(t, "the refusal is observed as one", func() bool {
		old.mu.Lock()
		defer old.mu.Unlock()
		return old.events[len(old.events)-1].Status == http.StatusPreconditionFailed
	})
	newer.holds("k", "newer")
}

// In a bucket that encrypts with KMS, the same bytes get a new ETag each time, and no write
// waits. The library needs no staging there.
func TestUnstagedWithKMS(t *testing.T) {
	w := kmsWorld(t, serverstest.SharedMinIO(t))
	etags := make(map[string]bool)
	for range 3 {
		o := w.owner(t)
		if err := o.inOnePart("k", "same"); err != nil {
			t.Fatal(err)
		}
		info, err := o.guard.Stat(t.Context(), "k")
		if err != nil || etags[info.ETag] {
			t.Errorf("ETag %s after %v, %v", info.ETag, etags, err)
		}
		etags[info.ETag] = true
	}
	o := w.owner(t)
	if _, err := o.put("k", "small"); err != nil {
		t.Error(err)
	}
	for sse, staged := range map[string]bool{"": false, "aws:kms": false, "AES256": true} {
		if p, err := o.guard.NewParts(t.Context(), o.token, "other", &guard.PutOptions{SSE: sse}); err != nil || p.Staged() != staged {
			t.Errorf("encryption %q: %+v, %v", sse, p, err)
		}
	}
}

// Over TLS, the certificate says which names the gateway has.
func TestHostOverTLS(t *testing.T) {
	g := localWorld(t).unserved(t).gateway
	for url, served := range map[string]bool{"http://fence.example/": false, "https://fence.example/": true} {
		r := httptest.NewRequest(http.MethodGet, url, nil)
		if err := g.CheckOrigin(r); (err == nil) != served {
			t.Errorf("%s: %v", url, err)
		}
		if r.Header.Set("Origin", "https://evil.example"); g.CheckOrigin(r) == nil {
			t.Errorf("%s is served to a web page", url)
		}
	}
}

// slowStore delays its requests.
type slowStore struct {
	guard.Store
	slow atomic.Bool
}

func (s *slowStore) Head(ctx context.Context, key string, o guard.HeadOptions) (guard.Object, error) {
	if s.slow.Load() {
		time.Sleep(50 * time.Millisecond) // longer than the beat, which is real time
	}
	return s.Store.Head(ctx, key, o)
}

// TestBadRequests: malformed or misdirected requests are refused.
func TestBadRequests(t *testing.T) {
	l := openLocal(t)
	s := l.Store("bucket")
	w := &world{store: s, bucket: "bucket", forward: gateway.FromStore(s), issuer: l}
	o := w.owner(t)
	send := func(method, path, body string) (int, string) {
		resp := o.raw(t, method, path, strings.NewReader(body), int64(len(body)))
		b, err := io.ReadAll(resp.Body)
		if err != nil {
			t.Error(err)
		}
		return resp.StatusCode, string(b)
	}
	for _, tt := range []struct {
		method, path, body string
		status             int
		code               string
	}{
		{"POST", "/bucket?delete", "<Delete>", 400, "MalformedXML"},
		{"POST", "/bucket?delete", "<Delete></Delete>", 400, "MalformedXML"},
		{"POST", "/bucket?delete", strings.Repeat(" ", 3<<20), 400, "MalformedXML"},
		{"POST", "/bucket/k?uploadId=x", "<CompleteMultipartUpload/>", 404, "NoSuchUpload"},
		{"PUT", "/bucket/k?partNumber=0&uploadId=x", "x", 400, "InvalidArgument"},
		{"PUT", "/bucket/k?partNumber=10001&uploadId=x", "x", 400, "InvalidArgument"},
		{"PUT", "/bucket/k?tagging", "<Tagging/>", 403, "AccessDenied"},
		{"PUT", "/bucket/k?acl", "", 403, "AccessDenied"},
		{"PUT", "/bucket?policy", "{}", 403, "AccessDenied"},
		{"DELETE", "/bucket", "", 403, "AccessDenied"},
		{"DELETE", "/bucket/k?versionId=1", "", 403, "AccessDenied"},
		{"POST", "/bucket", "form", 501, "NotImplemented"},
		{"POST", "/bucket/k?select&select-type=2", "", 501, "NotImplemented"},
		{"GET", "/bucket/k?unheard-of", "", 501, "NotImplemented"},
		{"PATCH", "/bucket/k", "", 501, "NotImplemented"},
		{"GET", "/other/k", "", 404, "NoSuchBucket"},
		{"GET", "/bucket/.s3fence/profile.json", "", 404, "NoSuchKey"},
		{"PUT", "/bucket/.s3fence/x", "x", 400, "InvalidArgument"},
		{"PUT", "/bucket/" + strings.Repeat("k", 1025), "x", 400, "InvalidArgument"},
		{"PUT", "/bucket/a%00b", "x", 400, "InvalidArgument"},
		{"GET", "/bucket?list-type=2&max-keys=x", "", 400, "InvalidArgument"},
		{"GET", "/bucket?list-type=2&continuation-token=x", "", 400, "InvalidArgument"},
		{"GET", "/bucket?encoding-type=x", "", 400, "InvalidArgument"},
		{"GET", "/bucket?uploads&max-uploads=-1", "", 400, "InvalidArgument"},
	} {
		if status, body := send(tt.method, tt.path, tt.body); status != tt.status || !strings.Contains(body, "<Code>"+tt.code+"</Code>") {
			t.Errorf("%s %.60s: %d %.300s, want %d %s", tt.method, tt.path, status, body, tt.status, tt.code)
		}
	}
	// Keys that look like paths are treated as plain keys.
	for _, path := range []string{"/bucket/../../etc/passwd", "/bucket//double", "/bucket/a/./b"} {
		if status, body := send("PUT", path, "x"); status != 200 {
			t.Errorf("%s: %d %s", path, status, body)
		}
	}
	// Requests from web pages, and for other host names.
	for name, change := range map[string]func(*http.Request){
		"origin": func(r *http.Request) { r.Header.Set("Origin", "https://evil.example") },
		"fetch":  func(r *http.Request) { r.Header.Set("Sec-Fetch-Site", "cross-site") },
		"host":   func(r *http.Request) { r.Host = "evil.example" },
	} {
		r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, o.url+"/bucket/k", nil)
		if err != nil {
			t.Fatal(err)
		}
		change(r)
		resp, err := http.DefaultClient.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		resp.Body.Close()
		if resp.StatusCode != http.StatusForbidden {
			t.Errorf("%s: %s", name, resp.Status)
		}
	}
}

// TestStop: when the lease is lost, writes in progress end and later writes are refused.
func TestStop(t *testing.T) {
	worlds(t, func(t *testing.T, w *world) {
		o := w.owner(t)
		r, pipe := io.Pipe()
		done := make(chan error, 1)
		go func() {
			_, err := o.PutObject(t.Context(), &s3.PutObjectInput{
				Bucket: o.bucket, Key: aws.String("k"), Body: struct{ io.Reader }{r}, ContentLength: aws.Int64(64 << 20),
			}, s3.WithAPIOptions(v4.SwapComputePayloadSHA256ForUnsignedPayloadMiddleware), func(o *s3.Options) {
				o.RequestChecksumCalculation = aws.RequestChecksumCalculationWhenRequired
			})
			done <- err
		}()
		sent := make(chan error, 1)
		go func() {
			_, err := pipe.Write(bytes.Repeat([]byte("x"), 20<<20))
			sent <- err
		}()
		select {
		case err := <-sent:
			if err != nil {
				t.Fatal(err)
			}
		case err := <-done:
			t.Fatal(err)
		}
		if err := o.gateway.Stop(t.Context(), fmt.Errorf("%w: not renewed in time", guard.ErrLeaseLost)); err != nil {
			t.Error(err)
		}
		go func() {
			for { // the program keeps sending
				if _, err := pipe.Write(make([]byte, 64<<10)); err != nil {
					return
				}
			}
		}()
		err := <-done
		r.Close()
		refused(t, err, "PreconditionFailed", "lease lost")
		_, err = o.put("k", "later")
		refused(t, err, "PreconditionFailed", "lease lost")
		if _, err := o.get("k"); !errors.As(err, new(*types.NoSuchKey)) {
			t.Error(err)
		}
	})
}
