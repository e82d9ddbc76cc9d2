package main

import (
	"errors"
	"io"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/s3fence/s3fence"
	"github.com/s3fence/s3fence/internal/testhelp/proven"
	"github.com/s3fence/s3fence/localstack/servers"
	"github.com/s3fence/s3fence/localstack/servers/serverstest"
)

// For each key, two first owners race to add a byte to a file that a plain client wrote.
func TestOwnFilesOnMinIO(t *testing.T) {
	t.Parallel()
	m := serverstest.MinIO(t, &servers.MinIOOptions{NoKMS: true, NoScanner: true})
	plain := serverstest.S3Client(m)
	if _, err := plain.CreateBucket(t.Context(), &s3.CreateBucketInput{Bucket: new("events")}); err != nil {
		t.Fatal(err)
	}
	proven.At(t, m, "events", m.URL)
	read := func(c *s3.Client, key string) (string, error) {
		out, err := c.GetObject(t.Context(), &s3.GetObjectInput{Bucket: new("events"), Key: &key})
		if err != nil {
			return "", err
		}
		defer out.Body.Close()
		b, err := io.ReadAll(out.Body)
		return string(b), err
	}
	add := func(key string) error {
		o, err := s3fence.Own(t.Context(), plain, "s3://events/"+key, &s3fence.Options{File: true, Wait: time.Hour, TTL: time.Hour, Logger: slog.New(slog.DiscardHandler)})
		if err != nil {
			return err
		}
		text, err := read(o.Client(), key)
		if err == nil {
			_, err = o.Client().PutObject(o.Context(), &s3.PutObjectInput{Bucket: new("events"), Key: &key, Body: strings.NewReader(text + "!")})
		}
		return errors.Join(err, o.Close())
	}
	keys := []string{"top", "out/a", "out/a.json", "out/a ", "out/größe 100%?#+&*.csv", "out/Icon\r", "out/" + strings.Repeat("n", 255), strings.Repeat(strings.Repeat("d", 200)+"/", 4) + "a"}
	var owners sync.WaitGroup
	for _, key := range keys {
		if err := putEvent(t.Context(), plain, key); err != nil {
			t.Errorf("%q, without the guard: %v", key, err)
		}
		for range 2 {
			owners.Go(func() {
				if err := add(key); err != nil {
					t.Errorf("%q: %v", key, err)
				}
			})
		}
	}
	owners.Wait()
	for _, key := range keys {
		if text, err := read(plain, key); text != "done!!" {
			t.Errorf("%q has %q: %v", key, text, err)
		}
	}
}
