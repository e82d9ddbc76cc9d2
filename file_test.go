package s3fence_test

import (
	"errors"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/s3fence/s3fence"
	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/localstack"
)

func ownFile(t *testing.T, l *localstack.Local, url string) (*s3fence.Owner, error) {
	o, err := s3fence.Own(t.Context(), nil, url, &s3fence.Options{Embedded: l, File: true, Wait: time.Hour, Logger: slog.New(slog.DiscardHandler)})
	if err == nil {
		t.Cleanup(func() { _ = o.Close() })
	}
	return o, err
}

func putPlain(t *testing.T, l *localstack.Local, keys ...string) {
	t.Helper()
	for _, key := range keys {
		if _, err := l.Store("bucket").Put(t.Context(), key, guard.PutRequest{Condition: guard.IfAbsent(), Body: guard.Bytes(nil)}); err != nil {
			t.Fatal(err)
		}
	}
}

// contents returns the key and the ETag of every object, with those of s3fence.
func contents(t *testing.T, l *localstack.Local) (all []string) {
	t.Helper()
	for obj, err := range l.Store("bucket").List(t.Context(), guard.ListOptions{}) {
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, obj.Key+" "+obj.ETag)
	}
	return all
}

func TestWriteOutsideTheScopeNeedsASecondOwner(t *testing.T) {
	t.Parallel()
	l := open(t)
	first, err := ownFile(t, l, "s3://bucket/out/a")
	if err != nil {
		t.Fatal(err)
	}
	for _, bucket := range []string{"bucket", "second"} {
		_, err := first.Client().PutObject(t.Context(), &s3.PutObjectInput{Bucket: &bucket, Key: new("out/b")})
		if err == nil || !strings.Contains(err.Error(), "owns only s3://bucket/out/a") || !strings.Contains(err.Error(), "a second Owner") {
			t.Errorf("a write outside the scope: %v", err)
		}
		second, err := ownFile(t, l, "s3://"+bucket+"/out/b")
		if err != nil {
			t.Fatal(err)
		}
		if code := put(t.Context(), second, bucket, "out/b", "b") + put(t.Context(), first, "bucket", "out/a", "a"); code != "" {
			t.Errorf("with both owners: %s", code)
		}
	}
}

func TestFilesAreOwnedSideBySide(t *testing.T) {
	t.Parallel()
	l := open(t)
	putPlain(t, l, "out/", "out/old.csv")
	keys := []string{
		"top.jpg", "out/old.csv", "out/a", "out/a.jpg", "out/A.jpg", "out/a.jpg.bak", "out/a.json", "out/.hidden",
		"out/a b+c.jpg", "out/a%20b+c.jpg", "out/100%?x=1#y&z", "out/*", "out/a*.jpg", "o*t/a.jpg", "out/blank ", "out/Icon\r", "out/a\nb",
		"out/\u00e9.jpg", "out/e\u0301.jpg", "out/写真", "out/http:x", strings.Repeat("d/", 40) + "a", strings.Repeat("k", guard.MaxKey-1),
	}
	for night := range 2 {
		var owners []*s3fence.Owner
		for _, key := range keys {
			o, err := ownFile(t, l, "s3://bucket/"+key)
			if err != nil {
				t.Fatalf("%q: %v", key, err)
			}
			owners = append(owners, o)
		}
		for i, o := range owners {
			key := keys[i]
			if code := put(t.Context(), o, "bucket", key, key); code != "" || get(t, o, "bucket", key) != key {
				t.Errorf("write %q: %s", key, code)
			}
			if code := put(t.Context(), o, "bucket", key+"2", key); code != "AccessDenied" {
				t.Errorf("write beside %q: %q", key, code)
			}
			var err error
			if night == 1 {
				_, err = o.Client().DeleteObject(t.Context(), &s3.DeleteObjectInput{Bucket: new("bucket"), Key: &key})
			}
			if err := errors.Join(err, o.Close()); err != nil {
				t.Errorf("%q: %v", key, err)
			}
		}
	}
	if left := slices.DeleteFunc(contents(t, l), guard.IsOwn); len(left) != 1 {
		t.Errorf("want only the folder's marker, got %q", left)
	}
}

func TestRefusedFileWritesNothing(t *testing.T) {
	t.Parallel()
	l := open(t)
	putPlain(t, l, "marked/", "full/sub/a.jpg")
	file, err := ownFile(t, l, "s3://bucket/out/a")
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(file.Close(), own(t, s3fence.Options{Embedded: l}).Close()); err != nil {
		t.Fatal(err)
	}
	before := contents(t, l)
	for _, tt := range []struct {
		url    string
		reason error
		words  string
	}{
		{"s3://bucket/new/", guard.ErrInvalid, "end in a slash"},
		{reports, guard.ErrInvalid, "end in a slash"},
		{"s3://bucket", guard.ErrInvalid, "not a file"},
		{"nightly", guard.ErrInvalid, "s3://BUCKET/KEY"},
		{"s3://bucket/marked", guard.ErrInvalid, "is a prefix"},
		{"s3://bucket/full", guard.ErrInvalid, "full/sub/a.jpg"},
		{"s3://bucket/new//a.jpg", guard.ErrInvalid, "empty"},
		{"s3://bucket/new/..", guard.ErrInvalid, "leave that part out"},
		{"s3://bucket/.s3fence", guard.ErrInvalid, "reserved"},
		{"s3://bucket/\xff", guard.ErrInvalid, "UTF-8"},
		{"s3://bucket/" + strings.Repeat("k", guard.MaxKey), guard.ErrInvalid, "may have 1023"},
		{reports + "a*.jpg", guard.ErrScopeMismatch, "to take turns with the jobs of " + reports},
		{reports + "a.jpg", guard.ErrScopeMismatch, "the whole prefix, and go on writing the same keys"},
		{"s3://bucket/out/a/b", guard.ErrScopeMismatch, "overlaps"},
		{"s3://bucket/out", guard.ErrScopeMismatch, "overlaps"},
	} {
		if _, err := ownFile(t, l, tt.url); !errors.Is(err, tt.reason) || !strings.Contains(err.Error(), tt.words) {
			t.Errorf("%q: %v", tt.url, err)
		}
	}
	if after := contents(t, l); !slices.Equal(before, after) {
		t.Errorf("the bucket had %q, and has %q", before, after)
	}
}

func TestFileWithoutTheOptionNamesIt(t *testing.T) {
	t.Parallel()
	l := open(t)
	putPlain(t, l, "out/old", "out/old.jpg")
	for _, key := range []string{"out/new.jpg", "out/old", "out/old.jpg"} {
		_, err := s3fence.Own(t.Context(), nil, "s3://bucket/"+key, &s3fence.Options{Embedded: l})
		if !errors.Is(err, guard.ErrInvalid) || !strings.Contains(err.Error(), "Options.File") {
			t.Errorf("%s: %v", key, err)
		}
	}
}

func TestFirstOwnersOfAFileTakeTurns(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const key, owners = "out/tally.csv", 8
		l := open(t)
		putPlain(t, l, key)
		var racing sync.WaitGroup
		for range owners {
			racing.Go(func() {
				o, err := ownFile(t, l, "s3://bucket/"+key)
				if err != nil {
					t.Error(err)
					return
				}
				code := put(t.Context(), o, "bucket", key, get(t, o, "bucket", key)+"|")
				if err := o.Close(); err != nil || code != "" {
					t.Error(code, err)
				}
			})
		}
		racing.Wait()
		if obj, err := l.Store("bucket").Head(t.Context(), key, guard.HeadOptions{}); err != nil || obj.Size != owners {
			t.Errorf("the tally is %d: %v", obj.Size, err)
		}
	})
}
