package s3fence_test

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/feature/s3/transfermanager"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	"github.com/aws/smithy-go"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"github.com/s3fence/s3fence"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/testhelp/loopback"
)

func putInput(key string) *s3.PutObjectInput {
	return &s3.PutObjectInput{Bucket: new("bucket"), Key: &key, Body: strings.NewReader("x")}
}

// failedCondition reports whether a program would take err for the failure of its own condition.
func failedCondition(err error) bool {
	api, coded := errors.AsType[smithy.APIError](err)
	answer, answered := errors.AsType[*smithyhttp.ResponseError](err)
	return (coded && api.ErrorCode() == "PreconditionFailed") || (answered && answer.HTTPStatusCode() == http.StatusPreconditionFailed) ||
		(err != nil && strings.Contains(err.Error(), "PreconditionFailed"))
}

// A late write matches a sentinel, and no program takes it for the failure of its own condition.
func TestLateWriteIsNoFailedCondition(t *testing.T) {
	createOnce := func(key string) func(context.Context, *s3.Client) error {
		return func(ctx context.Context, c *s3.Client) error {
			in := putInput(key)
			in.IfNoneMatch = new("*")
			_, err := c.PutObject(ctx, in)
			return err
		}
	}
	for name, write := range map[string]func(context.Context, *s3.Client) error{
		"create a new key":       createOnce("reports/new"),
		"create an existing key": createOnce("reports/k"),
		"a long answer":          createOnce("reports/" + strings.Repeat("'", 1000)),
		"compare and swap": func(ctx context.Context, c *s3.Client) error {
			in := putInput("reports/k")
			in.IfMatch = new(`"0123456789abcdef0123456789abcdef"`)
			_, err := c.PutObject(ctx, in)
			return err
		},
		"delete": func(ctx context.Context, c *s3.Client) error {
			_, err := c.DeleteObjects(ctx, &s3.DeleteObjectsInput{Bucket: new("bucket"), Delete: &types.Delete{
				Objects: []types.ObjectIdentifier{{Key: new("reports/k"), ETag: new("*")}},
			}})
			return err
		},
		"upload": func(ctx context.Context, c *s3.Client) error { // its condition comes with the last request
			_, err := c.CreateMultipartUpload(ctx, &s3.CreateMultipartUploadInput{Bucket: new("bucket"), Key: new("reports/k")})
			return err
		},
	} {
		for _, ownContext := range []bool{false, true} {
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				l := open(t)
				old := own(t, s3fence.Options{Embedded: l, Number: engine.Number{Run: 1}})
				next := own(t, s3fence.Options{Embedded: l, Number: engine.Number{Run: 2}})
				if code := put(t.Context(), next, "bucket", "reports/k", "new"); code != "" {
					t.Fatal(code)
				}
				ctx := t.Context()
				if ownContext {
					ctx = old.Context()
				}
				for _, when := range []string{"first", "again"} {
					if err := write(ctx, old.Client()); !errors.Is(err, s3fence.ErrStale) || failedCondition(err) {
						t.Errorf("%s: %.300v", when, err)
					}
				}
			})
		}
	}
}

// The program's own failed condition stays what it is, and so does a fenced-out owner's failed read.
func TestOwnConditionIsNotLate(t *testing.T) {
	ctx := t.Context()
	l := open(t)
	o := own(t, s3fence.Options{Embedded: l})
	in := putInput("reports/k")
	in.IfNoneMatch = new("*")
	code := put(ctx, o, "bucket", "reports/k", "x")
	_, err := o.Client().PutObject(ctx, in)
	if code != "" || !failedCondition(err) || errors.Is(err, s3fence.ErrStale) || o.Context().Err() != nil {
		t.Errorf("%q, then %v", code, err)
	}

	own(t, s3fence.Options{Embedded: l, TakeOver: true})
	_, err = o.Client().PutObject(ctx, putInput("reports/k"))
	if !errors.Is(err, s3fence.ErrStale) && !errors.Is(err, s3fence.ErrLeaseLost) {
		t.Errorf("a late write without a condition: %v", err)
	}
	_, err = o.Client().GetObject(ctx, &s3.GetObjectInput{Bucket: new("bucket"), Key: new("reports/missing")})
	if !errors.As(err, new(*types.NoSuchKey)) || errors.Is(err, s3fence.ErrStale) || errors.Is(err, s3fence.ErrLeaseLost) {
		t.Errorf("a read: %v", err)
	}
}

func TestWritesAfterClose(t *testing.T) {
	ctx := t.Context()
	l := open(t)
	o := own(t, s3fence.Options{Embedded: l})
	for want := range int64(2) {
		if res, err := o.Session().Put(ctx, "reports/k", engine.Bytes(nil), nil); err != nil || res.Record.Sequence != want+1 {
			t.Fatalf("%+v, %v", res.Record, err)
		}
	}
	if err := o.Close(); err != nil {
		t.Fatal(err)
	}
	_, viaClient := o.Client().PutObject(ctx, putInput("reports/late"))
	_, viaSession := o.Session().Put(ctx, "reports/late", engine.Bytes(nil), nil)
	_, deleted := o.Session().Delete(ctx, "reports/k", nil)
	for i, err := range []error{viaClient, viaSession, deleted} {
		if !errors.Is(err, s3fence.ErrLeaseLost) || !strings.Contains(err.Error(), "closed") {
			t.Errorf("write %d: %v", i, err)
		}
	}
	if _, err := front.Unseal(l.Store("bucket")).Head(ctx, "reports/late", engine.HeadOptions{}); !errors.Is(err, engine.ErrNotFound) {
		t.Errorf("the late key: %v", err)
	}
	if err := o.Close(); err != nil {
		t.Errorf("a second Close: %v", err)
	}
}

func TestClientDoesNotPresign(t *testing.T) {
	ctx := t.Context()
	presigner := s3.NewPresignClient(own(t, s3fence.Options{Embedded: open(t)}).Client())
	_, get := presigner.PresignGetObject(ctx, &s3.GetObjectInput{Bucket: new("bucket"), Key: new("reports/k")})
	_, put := presigner.PresignPutObject(ctx, putInput("reports/k"))
	_, post := presigner.PresignPostObject(ctx, putInput("reports/k"))
	for i, err := range []error{get, put, post} {
		if !errors.Is(err, engine.ErrUnsupported) {
			t.Errorf("request %d: %v", i, err)
		}
	}
}

func TestUploadLocationOfEmbeddedStore(t *testing.T) {
	o := own(t, s3fence.Options{Embedded: open(t)})
	out, err := transfermanager.New(o.Client()).UploadObject(t.Context(), &transfermanager.UploadObjectInput{
		Bucket: new("bucket"), Key: new("reports/k"), Body: strings.NewReader("x"),
	})
	if err != nil {
		t.Fatal(err)
	}
	if *out.Location != "s3://bucket/reports/k" {
		t.Error(*out.Location)
	}
}

// A call with an endpoint of its own goes neither there nor to the owner's store.
func TestCallWithAnotherEndpoint(t *testing.T) {
	ctx := t.Context()
	l := open(t)
	o := own(t, s3fence.Options{Embedded: l})
	other := loopback.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { t.Errorf("%s left the process", r.Method) }))
	defer other.Close()
	for name, option := range map[string]func(*s3.Options){
		"http":  func(o *s3.Options) { o.BaseEndpoint = &other.URL },
		"https": func(o *s3.Options) { o.BaseEndpoint = new(strings.Replace(other.URL, "http:", "https:", 1)) },
		"older resolver": func(o *s3.Options) {
			o.EndpointResolver = s3.EndpointResolverFromURL(other.URL) //nolint:staticcheck // deprecated, and still in use
		},
		"own transport": func(o *s3.Options) {
			o.BaseEndpoint = &other.URL
			o.HTTPClient = other.Client()
		},
		"no middleware": func(o *s3.Options) {
			o.BaseEndpoint = &other.URL
			o.APIOptions = nil
		},
	} {
		_, write := o.Client().PutObject(ctx, putInput("reports/k"), option)
		_, read := o.Client().HeadObject(ctx, &s3.HeadObjectInput{Bucket: new("bucket"), Key: new("reports/k")}, option)
		if !errors.Is(write, engine.ErrInvalid) || !errors.Is(read, engine.ErrInvalid) {
			t.Errorf("%s: %v; %v", name, write, read)
		}
	}
	if _, err := front.Unseal(l.Store("bucket")).Head(ctx, "reports/k", engine.HeadOptions{}); !errors.Is(err, engine.ErrNotFound) {
		t.Errorf("the owner's store: %v", err)
	}
	if _, err := o.Client().PutObject(ctx, putInput("reports/k"), func(o *s3.Options) { o.UsePathStyle = false }); err != nil {
		t.Errorf("with the bucket in the host: %v", err)
	}
}

func TestClientListsEveryBucket(t *testing.T) {
	l := open(t)
	if _, err := front.Unseal(l.Store("input")).Put(t.Context(), "k", engine.PutRequest{Condition: engine.IfAbsent(), Body: engine.Bytes(nil)}); err != nil {
		t.Fatal(err)
	}
	out, err := own(t, s3fence.Options{Embedded: l}).Client().ListBuckets(t.Context(), nil)
	if err != nil {
		t.Fatal(err)
	}
	var names []string
	for _, b := range out.Buckets {
		names = append(names, *b.Name)
	}
	if !slices.Equal(names, []string{"bucket", "input"}) {
		t.Errorf("it lists %v", names)
	}
}
