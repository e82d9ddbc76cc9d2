package main

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/s3fence/s3fence"
	"github.com/s3fence/s3fence/internal/site"
	"github.com/s3fence/s3fence/internal/testhelp/bubble"
	"github.com/s3fence/s3fence/internal/testhelp/proven"
	"github.com/s3fence/s3fence/localstack/servers"
	"github.com/s3fence/s3fence/localstack/servers/serverstest"
)

const meteredLatency = 25 * time.Millisecond

// A meter is an HTTP client that records each request, and sends it to the test's MinIO whatever its host is.
type meter struct {
	*testing.T
	minio *servers.Server
	via   bubble.Client

	mu    sync.Mutex
	paths []string
}

func (m *meter) Do(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	r.Host = r.URL.Host // it is signed
	r.URL.Scheme, r.URL.Host, _ = strings.Cut(m.minio.URL, "://")
	return m.via.Do(r)
}

func (m *meter) arrives(r *http.Request) {
	time.Sleep(meteredLatency - bubble.RoundTrip)
	m.mu.Lock()
	defer m.mu.Unlock()
	m.paths = append(m.paths, r.URL.Path)
}

// measure returns the number of f's requests whose path contains part, and how long f takes.
func (m *meter) measure(part string, f func()) (requests int, took time.Duration) {
	synctest.Wait()
	m.paths = nil
	begun := time.Now()
	f()
	synctest.Wait()
	for _, path := range m.paths {
		if strings.Contains(path, part) {
			requests++
		}
	}
	return requests, time.Since(begun)
}

func (m *meter) atMost(what string, got, most int) {
	m.Helper()
	m.Log(got, what)
	if got > most {
		m.Errorf("want at most %d %s", most, what)
	}
}

// client returns a client for an endpoint. Without one, s3fence treats the store as AWS.
func (m *meter) client(endpoint *string) *s3.Client {
	return s3.New(serverstest.S3Client(m.minio).Options(), func(o *s3.Options) {
		o.HTTPClient = m
		o.BaseEndpoint = endpoint
	})
}

// handle owns a file as on AWS, works, writes the file and releases it.
func (m *meter) handle(key string, work time.Duration) {
	opts := &s3fence.Options{File: true, Wait: time.Minute, Logger: slog.New(slog.DiscardHandler)}
	o, err := s3fence.Own(m.Context(), m.client(nil), "s3://events/"+key, opts)
	if err == nil {
		time.Sleep(work)
		err = errors.Join(putEvent(o.Context(), o.Client(), key), o.Close())
	}
	if err != nil {
		m.Error(err)
	}
}

func (m *meter) command(endpoint *string, args ...string) {
	m.Helper()
	var out, errs strings.Builder
	a := &app{streams: streams{stdin: strings.NewReader(""), stdout: &out, stderr: &errs}, settings: settings{getenv: func(string) string { return "" }}}
	a.adapt = func(s *site.Site) {
		s.Bucket = func(_ context.Context, name string) (site.Bucket, error) {
			return site.Remote(m.client(endpoint), name, nil)
		}
	}
	if code := a.main(m.Context(), append(args, "--issuer=s3://events")); code != 0 {
		m.Errorf("%q: exit code %d\n%s%s", args, code, &out, &errs)
	}
}

// With -v, this test prints the figures for file scopes in docs/internals/performance.md.
func TestCostsOfFileScopes(t *testing.T) {
	minio := serverstest.MinIO(t, &servers.MinIOOptions{NoKMS: true, NoScanner: true})
	if _, err := serverstest.S3Client(minio).CreateBucket(t.Context(), &s3.CreateBucketInput{Bucket: new("events")}); err != nil {
		t.Fatal(err)
	}
	proven.At(t, minio, "events", minio.URL)
	putAsOwner(t, serverstest.S3Client(minio), "other/") // the bucket is in use
	for name, value := range map[string]string{
		"AWS_ACCESS_KEY_ID": minio.AccessKey, "AWS_SECRET_ACCESS_KEY": minio.SecretKey, "AWS_REGION": minio.Region, "AWS_PROFILE": "",
		"AWS_CONFIG_FILE": "nofile", "AWS_SHARED_CREDENTIALS_FILE": "nofile", "AWS_EC2_METADATA_DISABLED": "true",
		"AWS_ENDPOINT_URL": minio.URL, "GOMEMLIMIT": "off",
	} {
		t.Setenv(name, value)
	}
	replaceDuring(t, &catchSignals, context.WithCancel)
	metered := func(name string, test func(m *meter)) {
		t.Run(name, func(t *testing.T) {
			outside := bubble.Outside(t)
			now := time.Now()
			synctest.Test(t, func(t *testing.T) {
				time.Sleep(time.Until(now)) // MinIO checks the date of a signature
				m := &meter{T: t, minio: minio}
				m.via = bubble.Client{Outside: outside, Arrives: m.arrives}
				test(m)
				time.Sleep(time.Minute) // a bubble must end empty
			})
		})
	}
	metered("a new file", func(m *meter) {
		requests, took := m.measure("", func() { m.handle("new/a.jpg", 0) })
		m.atMost("requests", requests, 70)
		m.atMost("round trips", int(took/meteredLatency), 26)
	})
	metered("two handlers on one file", func(m *meter) {
		m.handle("busy/a.jpg", 0)
		_, took := m.measure("", func() {
			var both sync.WaitGroup
			for range 2 {
				both.Go(func() { m.handle("busy/a.jpg", 50*time.Millisecond) })
			}
			both.Wait()
		})
		m.atMost("ms", int(took.Milliseconds()), 999)
	})
	metered("status on AWS", func(m *meter) {
		status := func() { m.command(nil, "status", "s3://events") }
		before, _ := m.measure("", status)
		m.command(&minio.URL, "rm", "--scope", "s3://events/status/", "-r", "s3://events/status/") // a scope without objects
		after, _ := m.measure("", status)
		m.atMost("requests per scope", after-before, 5)
	})
	metered("status on MinIO looks for split objects", func(m *meter) {
		reads := func(endpoint *string) int {
			n, _ := m.measure("/events/other/", func() { m.command(endpoint, "status", "--scope", "s3://events/other/") })
			return n
		}
		if more := reads(&minio.URL) - reads(nil); more < 1 {
			m.Errorf("%d more reads than on AWS", more)
		}
	})
}
