//go:build unix

package e2e

import (
	"bytes"
	"context"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	"github.com/aws/smithy-go/middleware"
	smithyhttp "github.com/aws/smithy-go/transport/http"
	"github.com/minio/minio-go/v7"

	"github.com/s3fence/s3fence"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/testhelp/proven"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/internal/testhelp/sharedscope"
	"github.com/s3fence/s3fence/s3store"
)

// proxied returns an administrator whose requests a proxy passes to admit, which may change them.
func proxied(t *testing.T, admit func(*http.Request) bool) (_ user, endpoint string) {
	u := aNewUser(t).asAdmin().behind(t, func(r *http.Request) bool { return !admit(r) })
	endpoint = u.env["AWS_ENDPOINT_URL"]
	proven.At(t, u.minio, u.bucket, endpoint)
	return u, endpoint
}

// asCloudflare rewrites Accept-Encoding.
func asCloudflare(r *http.Request) bool {
	r.Header.Set("Accept-Encoding", "br")
	return true
}

// demands returns a proxy's rule that admits only requests with a header, which it removes if consumes is set.
func demands(header string, consumes bool) func(*http.Request) bool {
	return func(r *http.Request) bool {
		has := len(r.Header.Values(header)) == 1
		if consumes {
			r.Header.Del(header)
		}
		return has
	}
}

func TestCommandBehindAProxyThatRewritesAcceptEncoding(t *testing.T) {
	t.Parallel()
	u, endpoint := proxied(t, func(r *http.Request) bool {
		if r.Header.Get("Accept-Encoding") != "identity" && !strings.Contains(r.UserAgent(), "minio-go") {
			t.Errorf("%s %s accepts %q", r.Method, r.URL.Path, r.Header.Get("Accept-Encoding"))
		}
		return asCloudflare(r)
	})
	unguarded := serverstest.MinIOClient(t, serverstest.At(u.minio, endpoint))
	if _, err := unguarded.PutObject(t.Context(), u.bucket, "plain", strings.NewReader("x"), 1, minio.PutObjectOptions{}); err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(file, []byte("content"), 0o600); err != nil {
		t.Fatal(err)
	}
	u.run(t, 0, "", "put", "--scope", u.url+"out/", file, u.url+"out/k")
	u.run(t, 0, "content", "get", u.url+"out/k", "-")
	u.run(t, 0, "", "rm", "--scope", u.url+"out/", u.url+"out/k")
}

// everyCall makes a call of each kind for keys under prefix, and returns their errors.
func everyCall(ctx context.Context, c *s3.Client, bucket, prefix string) error {
	var errs []error
	note := func(_ any, err error) { errs = append(errs, err) }
	key := new(prefix + "k")
	copied := new(prefix + "copy")
	note(c.PutObject(ctx, &s3.PutObjectInput{Bucket: &bucket, Key: key, Body: strings.NewReader("first")}))
	note(c.PutObject(ctx, &s3.PutObjectInput{Bucket: &bucket, Key: key, Body: strings.NewReader("second"), ExpectedBucketOwner: new("111122223333")}))
	note(c.HeadObject(ctx, &s3.HeadObjectInput{Bucket: &bucket, Key: key}))
	note(c.CopyObject(ctx, &s3.CopyObjectInput{Bucket: &bucket, Key: copied, CopySource: new(bucket + "/" + *key)}))
	note(c.PutObjectTagging(ctx, &s3.PutObjectTaggingInput{Bucket: &bucket, Key: key, Tagging: &types.Tagging{TagSet: []types.Tag{{Key: new("a"), Value: new("b")}}}}))
	if out, err := c.GetObjectTagging(ctx, &s3.GetObjectTaggingInput{Bucket: &bucket, Key: key}); err != nil || len(out.TagSet) != 1 {
		errs = append(errs, errors.New("the tag is missing"), err)
	}
	note(c.DeleteObjectTagging(ctx, &s3.DeleteObjectTaggingInput{Bucket: &bucket, Key: key}))
	note(c.PutObjectAcl(ctx, &s3.PutObjectAclInput{Bucket: &bucket, Key: key, ACL: types.ObjectCannedACLPrivate}))
	note(c.ListObjectsV2(ctx, &s3.ListObjectsV2Input{Bucket: &bucket, Prefix: &prefix}))
	note(c.ListObjectVersions(ctx, &s3.ListObjectVersionsInput{Bucket: &bucket, Prefix: &prefix}))
	if out, err := c.ListBuckets(ctx, nil); err != nil || len(out.Buckets) == 0 || out.Buckets[0].CreationDate.Unix() == 0 {
		errs = append(errs, errors.New("the store has not listed its buckets"), err)
	}
	note(c.DeleteObject(ctx, &s3.DeleteObjectInput{Bucket: &bucket, Key: copied}))
	up, err := c.CreateMultipartUpload(ctx, &s3.CreateMultipartUploadInput{Bucket: &bucket, Key: key})
	if err != nil {
		return errors.Join(append(errs, err)...)
	}
	part, err := c.UploadPart(ctx, &s3.UploadPartInput{Bucket: &bucket, Key: key, UploadId: up.UploadId, PartNumber: new(int32(1)), Body: strings.NewReader("third")})
	if err != nil {
		return errors.Join(append(errs, err)...)
	}
	note(c.ListParts(ctx, &s3.ListPartsInput{Bucket: &bucket, Key: key, UploadId: up.UploadId}))
	note(c.CompleteMultipartUpload(ctx, &s3.CompleteMultipartUploadInput{
		Bucket: &bucket, Key: key, UploadId: up.UploadId,
		MultipartUpload: &types.CompletedMultipartUpload{Parts: []types.CompletedPart{{PartNumber: new(int32(1)), ETag: part.ETag}}},
	}))
	got, err := c.GetObject(ctx, &s3.GetObjectInput{Bucket: &bucket, Key: key})
	if err != nil {
		return errors.Join(append(errs, err)...)
	}
	defer got.Body.Close()
	if body, err := io.ReadAll(got.Body); !bytes.Equal(body, []byte("third")) {
		errs = append(errs, errors.New("the object has other content"), err)
	}
	return errors.Join(errs...)
}

// aroundSigning returns an option with middleware that changes a request's headers before or after it is signed.
func aroundSigning(where middleware.RelativePosition, change func(http.Header)) func(*middleware.Stack) error {
	return func(stack *middleware.Stack) error {
		id := map[middleware.RelativePosition]string{middleware.Before: "before", middleware.After: "after"}[where]
		return stack.Finalize.Insert(middleware.FinalizeMiddlewareFunc(id, func(
			ctx context.Context, in middleware.FinalizeInput, next middleware.FinalizeHandler,
		) (middleware.FinalizeOutput, middleware.Metadata, error) {
			change(in.Request.(*smithyhttp.Request).Header)
			return next.HandleFinalize(ctx, in)
		}), "Signing", where)
	}
}

func assignMetadata(stack *middleware.Stack) error {
	return stack.Initialize.Add(middleware.InitializeMiddlewareFunc("team", func(
		ctx context.Context, in middleware.InitializeInput, next middleware.InitializeHandler,
	) (middleware.InitializeOutput, middleware.Metadata, error) {
		switch p := in.Parameters.(type) {
		case *s3.PutObjectInput:
			p.Metadata = map[string]string{"team": "a"}
		case *s3.CreateMultipartUploadInput:
			p.Metadata = map[string]string{"team": "a"}
		}
		return next.HandleInitialize(ctx, in)
	}), middleware.Before)
}

// inTransport returns an option whose HTTP client changes each request before it sends it.
func inTransport(change func(*s3.Options, *http.Request) error) func(*s3.Options) {
	return func(o *s3.Options) {
		next := o.HTTPClient
		o.HTTPClient = smithyhttp.ClientDoFunc(func(r *http.Request) (*http.Response, error) {
			if err := change(o, r); err != nil {
				return nil, err
			}
			return next.Do(r)
		})
	}
}

// A program that works behind its proxy also works as an owner, and its writes stay guarded.
func TestOwnWithWorkaroundsForProxies(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		proxy  func(*http.Request) bool
		client func(*s3.Options)
		team   string
	}{
		"middleware adds a header": {proxy: demands("Proxy-Key", false), client: s3.WithAPIOptions(smithyhttp.AddHeaderValue("Proxy-Key", "1"))},
		"middleware adds a header that the proxy removes": {
			proxy:  demands("Proxy-Key", true),
			client: s3.WithAPIOptions(aroundSigning(middleware.After, func(h http.Header) { h.Add("Proxy-Key", "1") })),
		},
		"middleware logs in to the proxy": {
			proxy:  demands("Proxy-Authorization", true),
			client: s3.WithAPIOptions(aroundSigning(middleware.After, func(h http.Header) { h.Add("Proxy-Authorization", "Bearer 1") })),
		},
		"middleware hides Accept-Encoding from the signer": {proxy: asCloudflare, client: s3.WithAPIOptions(
			aroundSigning(middleware.Before, func(h http.Header) { h.Del("Accept-Encoding") }),
			aroundSigning(middleware.After, func(h http.Header) { h.Set("Accept-Encoding", "identity") }),
		)},
		"middleware assigns metadata":                             {proxy: func(*http.Request) bool { return true }, client: s3.WithAPIOptions(assignMetadata), team: "a"},
		"a transport signs again, but not a time-limited request": {proxy: asCloudflare, client: signAgain(dateOf, true)},
		"a transport adds a header": {proxy: demands("Proxy-Key", true), client: inTransport(func(_ *s3.Options, r *http.Request) error {
			r.Header.Add("Proxy-Key", "1")
			return nil
		})},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			ctx := t.Context()
			u, endpoint := proxied(t, func(r *http.Request) bool {
				if r.Method != http.MethodGet && r.Method != http.MethodHead && strings.Contains(r.URL.Path, "/out/") && !engine.IsOwn(r.URL.Path) {
					checkSigned(t, r)
				}
				return c.proxy(r)
			})
			client := s3.New(serverstest.S3Client(serverstest.At(u.minio, endpoint)).Options(), c.client)
			if err := everyCall(ctx, client, u.bucket, "plain/"); err != nil {
				t.Fatalf("without s3fence: %v", err)
			}
			ownTwice(ctx, t, client, u)
			stored, err := u.client().HeadObject(ctx, &s3.HeadObjectInput{Bucket: &u.bucket, Key: new("out/k")})
			if err != nil {
				t.Fatal(err)
			}
			if r, err := engine.ParseRecord(stored.Metadata[engine.RecordKey]); err != nil || r.Number != 2 || stored.Metadata["team"] != c.team {
				t.Errorf("the object has the metadata %v", stored.Metadata)
			}
		})
	}
}

// In a shared scope, middleware can't let an older token win.
func TestSharedScopeWithMiddleware(t *testing.T) {
	t.Parallel()
	m := serverstest.SharedMinIONoKMS(t)
	client := s3.New(serverstest.S3Client(m).Options(), s3.WithAPIOptions(assignMetadata))
	bucket := serverstest.Name(t)
	makeBuckets(t, m, bucket)
	store := front.Unseal(s3store.New(client, bucket, nil))
	iss := sharedscope.New(t, store, engine.IssuerID{1}, "s")
	g := engine.New(store, &engine.Options{Profile: front.EngineProfile(s3store.AWSProfile(bucket)), Issuer: iss.Of})
	for _, number := range []int64{2, 3, 4, 1} {
		tok, _ := engine.NewToken(engine.IssuerID{1}, "s", number)
		_, err := g.Put(t.Context(), tok, "k", engine.Bytes([]byte{byte(number)}), nil)
		if (number == 1) != errors.Is(err, engine.ErrStale) || (number > 1 && err != nil) {
			t.Errorf("token %d: %v", number, err)
		}
	}
}

// checkSigned fails the test if r changes an object without a time limit, or has an unsigned condition.
func checkSigned(t *testing.T, r *http.Request) {
	query := r.URL.Query()
	if query.Has("uploads") || query.Has("partNumber") {
		return
	}
	signed := query.Get("X-Amz-SignedHeaders")
	for name := range r.Header {
		if strings.HasPrefix(name, "If-") && !strings.Contains(signed, strings.ToLower(name)) {
			t.Errorf("%s %s: %s is not signed", r.Method, r.URL.Path, name)
		}
	}
	if !query.Has("X-Amz-Expires") || r.Header.Get("Authorization") != "" {
		t.Errorf("%s %s has no time limit", r.Method, r.URL.Path)
	}
}

// signAgain is a common workaround for a proxy that rewrites Accept-Encoding. date returns the time of signing.
func signAgain(date func(*http.Request) time.Time, skipsPresigned bool) func(*s3.Options) {
	return inTransport(func(o *s3.Options, r *http.Request) error {
		if skipsPresigned && r.URL.Query().Has("X-Amz-Signature") {
			return nil
		}
		creds, err := o.Credentials.Retrieve(r.Context())
		if err != nil {
			return err
		}
		r.Header.Del("Accept-Encoding")
		defer r.Header.Set("Accept-Encoding", "identity")
		return v4.NewSigner().SignHTTP(r.Context(), creds, r, r.Header.Get("X-Amz-Content-Sha256"), "s3", o.Region, date(r),
			func(o *v4.SignerOptions) { o.DisableURIPathEscaping = true })
	})
}

func dateOf(r *http.Request) time.Time {
	at, _ := time.Parse("20060102T150405Z", r.Header.Get("X-Amz-Date"))
	return at
}

func TestOwnWithATransportThatSignsAgain(t *testing.T) {
	t.Parallel()
	const cause = "transport signs requests again"
	for name, c := range map[string]struct {
		date func(*http.Request) time.Time
	}{
		"with the request's date": {date: dateOf},
		"with the time of day":    {date: func(*http.Request) time.Time { return time.Now() }},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			ctx := t.Context()
			u, endpoint := proxied(t, asCloudflare)
			client := s3.New(serverstest.S3Client(serverstest.At(u.minio, endpoint)).Options(), signAgain(c.date, false))
			if err := everyCall(ctx, client, u.bucket, "plain/"); err != nil {
				t.Fatalf("without s3fence: %v", err)
			}
			opts := &s3fence.Options{TTL: time.Hour, Logger: slog.New(slog.DiscardHandler)}
			_, err := s3fence.Own(ctx, client, u.url+"out/", opts)
			if !errors.Is(err, engine.ErrUnsupported) || !strings.Contains(err.Error(), cause) || strings.Contains(err.Error(), "gave up") {
				t.Fatal(err)
			}
			corrected := s3.New(serverstest.S3Client(serverstest.At(u.minio, endpoint)).Options(), signAgain(c.date, true))
			owner, err := s3fence.Own(ctx, corrected, u.url+"out/", opts)
			if err == nil {
				err = owner.Close()
			}
			if err != nil {
				t.Errorf("after the error's fix: %v", err)
			}
		})
	}
}

// ownTwice makes every kind of call as two successive owners of one prefix.
func ownTwice(ctx context.Context, t *testing.T, client *s3.Client, u user) {
	t.Helper()
	for _, turn := range []string{"first", "second"} {
		owner, err := s3fence.Own(ctx, client, u.url+"out/", &s3fence.Options{TTL: time.Hour, Logger: slog.New(slog.DiscardHandler)})
		if err == nil {
			err = errors.Join(everyCall(ctx, owner.Client(), u.bucket, "out/"), owner.Close())
		}
		if err != nil {
			t.Fatalf("the %s owner: %v", turn, err)
		}
	}
}
