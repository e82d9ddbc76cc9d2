package s3fence_test

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"strings"
	"sync"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/s3fence/s3fence"
	"github.com/s3fence/s3fence/internal/base/scopename"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/localstack"
)

// wantRuns compares the outcomes of the runs in the scope of url, newest first.
func wantRuns(t *testing.T, l *localstack.Local, url, want string) {
	t.Helper()
	h, err := engine.New(front.Unseal(l.Store("bucket")), nil).History(t.Context(), "", scopename.Of(url))
	var outcomes []string
	for _, r := range h.Runs {
		outcomes = append(outcomes, string(r.Outcome))
	}
	if got := strings.Join(outcomes, " "); err != nil || got != want || len(h.Owners) == 0 {
		t.Errorf("the runs are %q, want %q: %v, %v", got, want, h.Owners, err)
	}
}

// refuse makes a write that s3fence refuses, and ignores its error.
func refuse(ctx context.Context, c *s3.Client, key string) {
	_, _ = c.PutObject(ctx, &s3.PutObjectInput{Bucket: new("bucket"), Key: &key, Body: strings.NewReader("x"), WriteOffsetBytes: new(int64(1))})
}

func TestFinish(t *testing.T) {
	t.Parallel()
	l := open(t)
	options := s3fence.Options{Embedded: l}

	o := own(t, options)
	wantRuns(t, l, reports, "unfinished")
	if err := errors.Join(o.Finish(nil), o.Close(), o.Finish(nil)); err != nil {
		t.Error(err)
	}
	wantRuns(t, l, reports, "succeeded")

	// The error may be about another scope.
	if err := own(t, options).Finish(s3fence.ErrStale); !errors.Is(err, s3fence.ErrStale) {
		t.Errorf("got %v", err)
	}
	wantRuns(t, l, reports, "failed succeeded")

	o = own(t, options)
	if err := errors.Join(o.Close(), o.Finish(nil)); err != nil {
		t.Error(err)
	}
	wantRuns(t, l, reports, "unknown failed succeeded")
}

func TestFinishAfterARefusedWrite(t *testing.T) {
	t.Parallel()
	l := open(t)
	o := own(t, s3fence.Options{Embedded: l})
	refuse(t.Context(), o.Client(), "reports/k")
	if err := o.Finish(nil); err == nil || !strings.Contains(err.Error(), "s3://bucket/reports/k") {
		t.Errorf("got %v", err)
	}
	o = own(t, s3fence.Options{Embedded: l})
	refuse(t.Context(), o.Client(), "reports/k")
	if code, err := put(t.Context(), o, "bucket", "reports/k", "again"), o.Finish(nil); code != "" || err != nil {
		t.Errorf("after a repeated write: %q, %v", code, err)
	}
	wantRuns(t, l, reports, "succeeded failed")
}

func TestFinishDuringAWrite(t *testing.T) {
	t.Parallel()
	l := open(t)
	o := own(t, s3fence.Options{Embedded: l, Logger: slog.New(slog.DiscardHandler)})
	body, feed := io.Pipe()
	var writer sync.WaitGroup
	writer.Go(func() {
		in := &s3.PutObjectInput{Bucket: new("bucket"), Key: new("reports/k"), Body: body, ContentLength: new(int64(2))}
		if _, err := o.Client().PutObject(t.Context(), in); err == nil {
			t.Error("half of the body was stored")
		}
	})
	if _, err := feed.Write([]byte("x")); err != nil {
		t.Fatal(err)
	}
	if err := o.Finish(nil); err == nil || !strings.Contains(err.Error(), "during a write") {
		t.Errorf("got %v", err)
	}
	feed.Close()
	writer.Wait()
	wantRuns(t, l, reports, "failed")
}

func beginUpload(ctx context.Context, c *s3.Client) (*s3.CreateMultipartUploadOutput, error) {
	return c.CreateMultipartUpload(ctx, &s3.CreateMultipartUploadInput{Bucket: new("bucket"), Key: new("reports/k")})
}

func TestFinishWithAnOpenUpload(t *testing.T) {
	t.Parallel()
	l := open(t)
	for _, then := range []string{"nothing", "abort", "put"} {
		o := own(t, s3fence.Options{Embedded: l})
		up, err := beginUpload(t.Context(), o.Client())
		if err != nil {
			t.Fatal(err)
		}
		switch then {
		case "abort":
			_, err = o.Client().AbortMultipartUpload(t.Context(), &s3.AbortMultipartUploadInput{Bucket: up.Bucket, Key: up.Key, UploadId: up.UploadId})
		case "put":
			put(t.Context(), o, "bucket", "reports/k", "whole")
		}
		if err = o.Finish(err); (err != nil) != (then == "nothing") || (err != nil && !strings.Contains(err.Error(), "s3://bucket/reports/k")) {
			t.Errorf("after %s: %v", then, err)
		}
	}
	wantRuns(t, l, reports, "succeeded succeeded failed")
}

func TestFinishOfAReplacedOwner(t *testing.T) {
	t.Parallel()
	l := open(t)
	quiet := slog.New(slog.DiscardHandler)
	older := own(t, s3fence.Options{Embedded: l, Logger: quiet})
	if err := own(t, s3fence.Options{Embedded: l, Logger: quiet, TakeOver: true}).Finish(nil); err != nil {
		t.Fatal(err)
	}
	put(t.Context(), older, "bucket", "reports/k", "stale")
	if err := older.Finish(nil); !errors.Is(err, s3fence.ErrStale) {
		t.Errorf("got %v", err)
	}
	wantRuns(t, l, reports, "succeeded replaced")
}

func TestFileRecordsNoRun(t *testing.T) {
	t.Parallel()
	l := open(t)
	o, err := s3fence.Own(t.Context(), nil, reports+"a.csv", &s3fence.Options{Embedded: l, File: true})
	if err == nil {
		err = o.Finish(nil)
	}
	if err != nil {
		t.Fatal(err)
	}
	wantRuns(t, l, reports+"a.csv/", "")
}

func TestResultOfAnInvocation(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		work  func(ctx context.Context, cutOff func(), c *s3.Client) error
		fails bool
		want  string
	}{
		"success": {func(context.Context, func(), *s3.Client) error { return nil }, false, "succeeded"},
		"error":   {func(context.Context, func(), *s3.Client) error { return errors.New("no") }, true, "failed"},
		"panic":   {func(context.Context, func(), *s3.Client) error { panic("no") }, true, "failed"},
		"cut-off": {func(_ context.Context, cutOff func(), _ *s3.Client) error { cutOff(); return nil }, true, "failed"},
		"its own condition": {func(ctx context.Context, _ func(), c *s3.Client) error {
			for range 2 { // the second create fails, which the work expects
				_, _ = c.PutObject(ctx, &s3.PutObjectInput{Bucket: new("bucket"), Key: new("reports/k"), Body: strings.NewReader("x"), IfNoneMatch: new("*")})
			}
			return nil
		}, false, "succeeded"},
		"open upload": {func(ctx context.Context, _ func(), c *s3.Client) error {
			_, err := beginUpload(ctx, c)
			return err
		}, true, "failed"},
		"during a write": {func(ctx context.Context, _ func(), c *s3.Client) error {
			body, feed := io.Pipe()
			context.AfterFunc(ctx, func() { feed.Close() })
			go func() {
				_, _ = c.PutObject(ctx, &s3.PutObjectInput{Bucket: new("bucket"), Key: new("reports/k"), Body: body, ContentLength: new(int64(2))})
			}()
			_, err := feed.Write([]byte("x"))
			return err
		}, true, "failed"},
		"a refusal in a batch": {func(ctx context.Context, _ func(), c *s3.Client) error {
			// The batch deletes this object, so it succeeds and only lists its other key as an error.
			if _, err := c.PutObject(ctx, &s3.PutObjectInput{Bucket: new("bucket"), Key: new("reports/k"), Body: strings.NewReader("x")}); err != nil {
				panic(err)
			}
			keys := []types.ObjectIdentifier{{Key: new("reports/k")}, {Key: new(".s3fence/k")}}
			_, err := c.DeleteObjects(ctx, &s3.DeleteObjectsInput{Bucket: new("bucket"), Delete: &types.Delete{Objects: keys}})
			return err
		}, true, "failed"},
		"refusal": {func(ctx context.Context, _ func(), c *s3.Client) error { refuse(ctx, c, "other/k"); return nil }, true, "failed"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			l := open(t)
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			var err error
			defer func() {
				if failed := recover() != nil || err != nil; failed != c.fails {
					t.Errorf("failed: %t, with %v", failed, err)
				}
				wantRuns(t, l, reports, c.want)
			}()
			options := &s3fence.Options{Embedded: l, Logger: slog.New(slog.DiscardHandler)}
			err = s3fence.OwnForInvocation(ctx, nil, reports, options, func(ctx context.Context, client *s3.Client) error { return c.work(ctx, cancel, client) })
		})
	}
}
