package s3fence_test

import (
	"bytes"
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
	"testing/fstest"
	"testing/synctest"
	"time"

	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/s3fence/s3fence"
	"github.com/s3fence/s3fence/internal/dirsync"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
)

// everyCall returns the errors of the calls that a program can make with o and ctx. g is another Guard of the bucket.
func everyCall(ctx context.Context, t *testing.T, o *s3fence.Owner, g *engine.Guard) map[string]error {
	const key = "reports/a"
	bucket := new("bucket")
	s := o.Session()
	errs := make(map[string]error)
	_, errs["Put"] = s.Put(ctx, key, engine.Bytes([]byte("x")), nil)
	_, errs["Put in parts"] = s.Put(ctx, key, engine.Bytes(make([]byte, 20<<20)), nil)
	_, errs["Delete"] = s.Delete(ctx, key, nil)
	_, errs["a Guard's Put"] = g.Put(ctx, s.Token(), key, engine.Bytes(nil), nil)
	_, errs["Stat"] = g.Stat(ctx, key)
	_, _, errs["Get"] = g.Get(ctx, key, nil)
	for _, errs["Walk"] = range g.Walk(ctx, "reports/", nil) {
	}
	dir := t.TempDir()
	if err := os.CopyFS(dir, fstest.MapFS{"b": {}}); err != nil {
		t.Fatal(err)
	}
	for _, errs["Upload"] = range dirsync.Upload(ctx, g, s.Token(), dirsync.Dir(dir), "reports/", nil) {
	}
	_, errs["PutObject"] = o.Client().PutObject(ctx, &s3.PutObjectInput{Bucket: bucket, Key: new(key), Body: bytes.NewReader(nil)})
	_, errs["GetObject"] = o.Client().GetObject(ctx, &s3.GetObjectInput{Bucket: bucket, Key: new(key)})
	_, errs["ListObjectsV2"] = o.Client().ListObjectsV2(ctx, &s3.ListObjectsV2Input{Bucket: bucket})
	return errs
}

func TestCallsOfAFencedOutOwnerAreStale(t *testing.T) {
	for name, owners := range map[string][2]s3fence.Options{
		"a takeover":      {{}, {TakeOver: true}},
		"a higher number": {{Number: engine.Number{Run: 1}}, {Number: engine.Number{Run: 2}}},
	} {
		synctest.Test(t, func(t *testing.T) {
			l := open(t)
			owners[0].Embedded = l
			owners[1].Embedded = l
			old := own(t, owners[0])
			own(t, owners[1])
			<-old.Context().Done()
			derived, cancel := context.WithCancel(old.Context())
			defer cancel()
			for call, err := range everyCall(derived, t, old, engine.New(front.Unseal(l.Store("bucket")), nil)) {
				if !errors.Is(err, s3fence.ErrStale) {
					t.Errorf("after %s, %s: %v", name, call, err)
				}
			}
			if err := old.Close(); !errors.Is(err, s3fence.ErrStale) {
				t.Errorf("after %s, Close: %v", name, err)
			}
		})
	}
}

// Under errgroup, the cause of a context is the error of another call, which says nothing about this owner.
func TestCallsIgnoreAnotherCause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := open(t)
		o := own(t, s3fence.Options{Embedded: l})
		ctx, cancel := context.WithCancelCause(o.Context())
		cancel(s3fence.ErrStale)
		for call, err := range everyCall(ctx, t, o, engine.New(front.Unseal(l.Store("bucket")), nil)) {
			if errors.Is(err, s3fence.ErrStale) || !errors.Is(err, context.Canceled) {
				t.Errorf("%s: %v", call, err)
			}
		}
	})
}

func TestOwnTakesALeaseThatIsReleasedWhileItWatches(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		opts := &s3fence.Options{Embedded: open(t), File: true}
		first, err := s3fence.Own(t.Context(), nil, reports+"a", opts)
		if err != nil {
			t.Fatal(err)
		}
		time.AfterFunc(time.Second, func() { _ = first.Close() })
		second, err := s3fence.Own(t.Context(), nil, reports+"a", opts)
		if err != nil {
			t.Fatal(err)
		}
		if err := second.Close(); err != nil {
			t.Error(err)
		}
	})
}

func TestOwnGivesUpOnASilentStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := httptest.NewTestServer(t, http.HandlerFunc(func(http.ResponseWriter, *http.Request) { <-t.Context().Done() }))
		client := s3.New(s3.Options{
			Region: "us-east-1", BaseEndpoint: new("http://minio.test"), UsePathStyle: true,
			Credentials: credentials.NewStaticCredentialsProvider("key", "secret", ""),
			HTTPClient:  server.Client(),
		})
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
		defer cancel()
		_, err := s3fence.Own(ctx, client, reports, nil)
		if !errors.Is(err, engine.ErrSilent) || ctx.Err() != nil || !strings.Contains(err.Error(), "silent for 2m") {
			t.Error(err)
		}
	})
}
