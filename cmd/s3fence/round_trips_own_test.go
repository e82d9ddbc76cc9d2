package main

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/s3fence/s3fence"
	"github.com/s3fence/s3fence/cmd/s3fence/internal/endpoint"
	"github.com/s3fence/s3fence/internal/site"
	"github.com/s3fence/s3fence/internal/testhelp/bubble"
	"github.com/s3fence/s3fence/internal/testhelp/proven"
	"github.com/s3fence/s3fence/localstack/servers"
	"github.com/s3fence/s3fence/localstack/servers/serverstest"
)

// With -v, this test lists the requests of each round trip.
func TestRoundTripsOfOwning(t *testing.T) {
	m := serverstest.MinIO(t, &servers.MinIOOptions{NoKMS: true, NoScanner: true})
	if _, err := serverstest.S3Client(m).CreateBucket(t.Context(), &s3.CreateBucketInput{Bucket: new("events")}); err != nil {
		t.Fatal(err)
	}
	proven.At(t, m, "events", m.URL)
	putAsOwner(t, serverstest.S3Client(m), "other/") // the bucket is in use
	for name, value := range map[string]string{
		"AWS_ACCESS_KEY_ID": m.AccessKey, "AWS_SECRET_ACCESS_KEY": m.SecretKey, "AWS_REGION": m.Region, "AWS_PROFILE": "",
		"AWS_CONFIG_FILE": "nofile", "AWS_SHARED_CREDENTIALS_FILE": "nofile", "AWS_EC2_METADATA_DISABLED": "true",
		"AWS_ENDPOINT_URL": m.URL, "GOMEMLIMIT": "off",
	} {
		t.Setenv(name, value)
	}
	for _, tt := range []struct {
		name   string
		job    func(t *testing.T, store *s3.Client, folder string)
		folder string
		most   int
	}{
		{"Own, first use", putAsOwner, "go/", 25},
		{"Own, later use", putAsOwner, "go/", 10},
		{"block, first use", putInBlock, "python/", 26},
		{"block, later use", putInBlock, "python/", 11},
	} {
		t.Run(tt.name, func(t *testing.T) {
			outside := bubble.Outside(t)
			now := time.Now()
			synctest.Test(t, func(t *testing.T) {
				time.Sleep(time.Until(now)) // MinIO checks the date of a signature
				begun := time.Now()
				trips := func() int { return int(time.Since(begun) / bubble.RoundTrip) }
				store := bubble.Client{Outside: outside, Arrives: func(r *http.Request) { t.Log(trips(), r.Method, r.URL.Path, r.URL.Query().Get("prefix")) }}
				tt.job(t, s3.New(serverstest.S3Client(m).Options(), func(o *s3.Options) { o.HTTPClient = store }), tt.folder)
				if n := trips(); n > tt.most {
					t.Errorf("%d round trips in a row, want at most %d", n, tt.most)
				}
				time.Sleep(time.Minute) // a bubble must end empty
			})
		})
	}
}

func putEvent(ctx context.Context, client *s3.Client, key string) error {
	_, err := client.PutObject(ctx, &s3.PutObjectInput{Bucket: new("events"), Key: &key, Body: strings.NewReader("done")})
	return err
}

func putAsOwner(t *testing.T, store *s3.Client, folder string) {
	o, err := s3fence.Own(t.Context(), store, "s3://events/"+folder, &s3fence.Options{Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	err = putEvent(o.Context(), o.Client(), folder+"out")
	if err := errors.Join(err, o.Close()); err != nil {
		t.Fatal(err)
	}
}

func replaceDuring[T any](t *testing.T, variable *T, with T) {
	usual := *variable
	*variable = with
	t.Cleanup(func() { *variable = usual })
}

// putInBlock does what a Python block does: it starts serve, writes through it, and closes its input.
func putInBlock(t *testing.T, store *s3.Client, folder string) {
	listener, dial := bubble.Listen()
	replaceDuring(t, &endpoint.OpenListener, func(context.Context, string, bool) (net.Listener, string, error) { return listener, bubble.URL, nil })
	replaceDuring(t, &catchSignals, context.WithCancel)

	stdin, block := io.Pipe()
	lines, stdout := io.Pipe()
	a := &app{streams: streams{stdin: stdin, stdout: stdout, stderr: t.Output()}, settings: settings{getenv: func(string) string { return "" }}}
	a.adapt = func(s *site.Site) {
		s.Bucket = func(_ context.Context, name string) (site.Bucket, error) { return site.Remote(store, name, nil) }
	}
	go func() {
		defer stdout.Close()
		if code := a.main(t.Context(), []string{"serve", "--attached", "--json", "--lease", "--scope=s3://events/" + folder}); code != 0 {
			t.Errorf("serve: exit code %d", code)
		}
	}()
	defer io.Copy(io.Discard, lines)
	defer block.Close()

	var ready attachedJSON
	if err := json.NewDecoder(lines).Decode(&ready); err != nil {
		t.Fatal(err)
	}
	client := s3.New(s3.Options{
		Region: "us-east-1", BaseEndpoint: new(bubble.URL), UsePathStyle: true,
		Credentials: credentials.NewStaticCredentialsProvider(ready.Credentials.AccessKeyID, ready.Credentials.SecretAccessKey, ""),
		HTTPClient:  &http.Client{Transport: &http.Transport{DialContext: dial}},
	})
	if err := putEvent(t.Context(), client, folder+"out"); err != nil {
		t.Fatal(err)
	}
	synctest.Wait() // or serve may find the connection still busy, and pause
}
