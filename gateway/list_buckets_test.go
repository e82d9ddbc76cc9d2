package gateway_test

// These tests compare the answers that a gateway could make up with those of its store.

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/s3fence/s3fence/gateway"
	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/localstack/servers/serverstest"
	"github.com/s3fence/s3fence/s3store"
)

// readsAllOf lets a gateway's programs read every bucket of the store.
func readsAllOf(store *s3.Client) func(*gateway.Options) {
	return func(o *gateway.Options) {
		o.OtherBucket = func(_ context.Context, name string) (gateway.Bucket, error) {
			return gateway.Bucket{Guard: guard.New(s3store.New(store, name, nil), nil), Forward: s3store.NewForwarder(store, name, nil)}, nil
		}
	}
}

// bucketsOf returns the name and the date of each bucket that c lists.
func bucketsOf(t *testing.T, c *s3.Client) map[string]string {
	t.Helper()
	out, err := c.ListBuckets(t.Context(), nil)
	must(t, err)
	dates := make(map[string]string)
	for _, b := range out.Buckets {
		dates[*b.Name] = b.CreationDate.String()
	}
	return dates
}

func TestAnswersAreTheStores(t *testing.T) {
	m := serverstest.SharedMinIO(t)
	store := serverstest.S3Client(m)
	w := minioWorld(t, m, nil, true).exclusive(t, "out/")
	other := minioWorld(t, m, nil, true)
	o := w.owner(t, readsAllOf(store), func(o *gateway.Options) { o.Scopes[0].Prefix = "out/" })
	must(t, o.writes("out/k"))
	other.plain(t, "k", "bytes")
	ctx := t.Context()
	uploads := make(map[string]*string)
	for _, bucket := range []string{w.bucket, other.bucket} {
		begun, err := store.CreateMultipartUpload(ctx, &s3.CreateMultipartUploadInput{Bucket: &bucket, Key: new("in/large")})
		must(t, err)
		must(t, ok(store.UploadPart(ctx, &s3.UploadPartInput{Bucket: &bucket, Key: begun.Key, UploadId: begun.UploadId, PartNumber: new(int32(1)), Body: strings.NewReader("A")})))
		uploads[bucket] = begun.UploadId
	}
	for name, ask := range map[string]func(c *s3.Client, bucket string) (any, error){
		"ListBuckets": func(c *s3.Client, bucket string) (any, error) { return bucketsOf(t, c)[bucket], nil },
		"ListMultipartUploads": func(c *s3.Client, bucket string) (any, error) {
			out, err := c.ListMultipartUploads(ctx, &s3.ListMultipartUploadsInput{Bucket: &bucket, Prefix: new("in/large")})
			if err != nil {
				return nil, err
			}
			return len(out.Uploads), nil
		},
		"ListParts": func(c *s3.Client, bucket string) (any, error) {
			id, begun := uploads[bucket]
			if !begun {
				id = new("unknown")
			}
			out, err := c.ListParts(ctx, &s3.ListPartsInput{Bucket: &bucket, Key: new("in/large"), UploadId: id})
			if err != nil {
				return nil, err
			}
			return len(out.Parts), nil
		},
		"a listing of no keys": func(c *s3.Client, bucket string) (any, error) {
			out, err := c.ListObjectsV2(ctx, &s3.ListObjectsV2Input{Bucket: &bucket, MaxKeys: new(int32(0))})
			if err != nil {
				return nil, err
			}
			return len(out.Contents), nil
		},
		"the owner of an object": func(c *s3.Client, bucket string) (any, error) {
			out, err := c.ListObjectsV2(ctx, &s3.ListObjectsV2Input{Bucket: &bucket, FetchOwner: new(true)})
			if err != nil {
				return nil, err
			}
			return aws.ToString(out.Contents[len(out.Contents)-1].Owner.ID), nil
		},
	} {
		for _, bucket := range []string{w.bucket, other.bucket, "missing"} {
			want, wantErr := ask(store, bucket)
			got, err := ask(o.Client, bucket)
			if got != want || (err == nil) != (wantErr == nil) {
				t.Errorf("%s in %s: %v, %v; the store says %v, %v", name, bucket, got, err, want, wantErr)
			}
		}
	}
	if closed := bucketsOf(t, minioWorld(t, m, openLocal(t), true).owner(t).Client); len(closed) != 1 {
		t.Errorf("a program that may read no other bucket sees %v", closed)
	}
}

// answering returns a gateway's option that forwards the requests for the bucket "bucket" to h.
func answering(t *testing.T, h http.HandlerFunc) func(*gateway.Options) {
	server := httptest.NewServer(h)
	t.Cleanup(server.Close)
	store := s3.New(s3.Options{
		Region: "us-east-1", BaseEndpoint: &server.URL, UsePathStyle: true, Credentials: credentials.NewStaticCredentialsProvider("a", "b", ""),
	})
	return func(o *gateway.Options) {
		readsAllOf(store)(o)
		o.Buckets["bucket"] = gateway.Bucket{Guard: o.Buckets["bucket"].Guard, Forward: s3store.NewForwarder(store, "bucket", nil)}
	}
}

func TestListOfBucketsThatTheStoreRefuses(t *testing.T) {
	for code, status := range map[string]int{"AccessDenied": 403, "InvalidAccessKeyId": 403, "SlowDown": 503} {
		var log strings.Builder
		o := localWorld(t).owner(t, answering(t, func(w http.ResponseWriter, _ *http.Request) {
			http.Error(w, "<Error><Code>"+code+"</Code></Error>", status)
		}), func(o *gateway.Options) {
			o.Logger = slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelWarn}))
		})
		if code != "AccessDenied" { // a short list would be a false answer
			refused(t, ok(o.ListBuckets(t.Context(), nil)), code, "")
			continue
		}
		for range 2 {
			if got := bucketsOf(t, o.Client); len(got) != 1 || got["bucket"] == "" {
				t.Errorf("it lists %v", got)
			}
		}
		if strings.Count(log.String(), "s3:ListAllMyBuckets") != 1 {
			t.Errorf("it logged %q", log.String())
		}
	}
}

func TestListOfEmbeddedBuckets(t *testing.T) {
	w := localWorld(t)
	(&world{store: w.issuer.Store("input")}).plain(t, "k", "bytes")
	if got := bucketsOf(t, w.owner(t, readsAllOf(nil)).Client); len(got) != 2 || got["input"] == "" {
		t.Errorf("it lists %v", got)
	}
}

func TestCreateBucketInAnOutage(t *testing.T) {
	o := localWorld(t).owner(t, answering(t, func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusBadGateway) }))
	refused(t, ok(o.CreateBucket(t.Context(), &s3.CreateBucketInput{Bucket: new("other")})), "ServiceUnavailable", "status 502")
}

// MinIO answers such a listing without a look at the bucket, but AWS does not.
func TestListingOfNoKeysInAMissingBucket(t *testing.T) {
	o := localWorld(t).owner(t, answering(t, func(w http.ResponseWriter, _ *http.Request) {
		http.Error(w, "<Error><Code>NoSuchBucket</Code></Error>", http.StatusNotFound)
	}))
	refused(t, ok(o.ListObjectsV2(t.Context(), &s3.ListObjectsV2Input{Bucket: new("missing"), MaxKeys: new(int32(0))})), "NoSuchBucket", "")
}

// rclone backend restore-status shows the objects that have this attribute.
func TestListingHasTheRestoreStatus(t *testing.T) {
	o := localWorld(t).exclusive(t, "").owner(t, answering(t, func(w http.ResponseWriter, r *http.Request) {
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

func TestAnnotationsCanBeRead(t *testing.T) {
	w := localWorld(t)
	var asked []string
	o := w.owner(t, answering(t, func(w http.ResponseWriter, r *http.Request) {
		asked = append(asked, r.URL.RequestURI())
		fmt.Fprint(w, "<ListObjectAnnotationsOutput></ListObjectAnnotationsOutput>")
	}))
	must(t, o.writes("k"))
	must(t, ok(o.ListObjectAnnotations(t.Context(), &s3.ListObjectAnnotationsInput{Bucket: o.bucket, Key: new("k"), AnnotationPrefix: new("a")})))
	got, err := o.GetObjectAnnotation(t.Context(), &s3.GetObjectAnnotationInput{Bucket: o.bucket, Key: new("k"), AnnotationName: new("author")})
	must(t, err)
	must(t, got.AnnotationPayload.Close())
	if want := []string{"/bucket/k?annotation=&annotation-prefix=a", "/bucket/k?annotation=&annotationName=author"}; !slices.Equal(asked, want) {
		t.Errorf("the store was asked for %q, want %q", asked, want)
	}
	// The embedded store has none, and must not answer with the object.
	refused(t, ok(w.owner(t).GetObjectAnnotation(t.Context(), &s3.GetObjectAnnotationInput{Bucket: o.bucket, Key: new("k"), AnnotationName: new("a")})), "NotImplemented", "")
}
