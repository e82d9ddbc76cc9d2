package main

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/s3fence/s3fence"
	"github.com/s3fence/s3fence/cmd/s3fence/internal/endpoint"
	"github.com/s3fence/s3fence/cmd/s3fence/internal/jobs"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/site"
	"github.com/s3fence/s3fence/internal/testhelp/bubble"
	"github.com/s3fence/s3fence/internal/testhelp/loopback"
	"github.com/s3fence/s3fence/internal/testhelp/proven"
	"github.com/s3fence/s3fence/internal/testhelp/servers"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
)

// A roundProxy answers the requests of a round only when all of them have come, so a command that
// sent them one after the other would hang.
type roundProxy struct {
	store http.Handler
	want  [][]string

	mu       sync.Mutex
	got      [][]string
	open     []string // the round that is not complete yet
	complete chan struct{}
	alone    []string // what has waited in vain
}

var ownFolder = regexp.MustCompile(`/\.s3fence/(\w+)`)

func (p *roundProxy) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	what := r.Method + " object"
	if own := ownFolder.FindStringSubmatch(r.URL.Path); own != nil {
		what = r.Method + " " + own[1]
	} else if r.URL.Query().Has("prefix") {
		what = "GET listing"
	}
	select {
	case <-p.join(what):
	case <-time.After(2 * time.Minute):
		p.mu.Lock()
		p.alone = append(p.alone, what)
		p.mu.Unlock()
	}
	w.Header().Set("Connection", "close") // a bubble ends only when its connections have
	p.store.ServeHTTP(w, r)
}

// join adds a request to its round, and returns a channel that is closed when that is complete.
func (p *roundProxy) join(what string) <-chan struct{} {
	p.mu.Lock()
	defer p.mu.Unlock()
	complete := p.complete
	p.open = append(p.open, what)
	if round := len(p.got); round >= len(p.want) || len(p.open) == len(p.want[round]) {
		slices.Sort(p.open)
		p.got = append(p.got, p.open)
		p.open = nil
		close(complete)
		p.complete = make(chan struct{})
	}
	return complete
}

func TestPutTakesSixRoundTrips(t *testing.T) { putRoundTrips(t, false) }

func TestCheckOfTheStoreTakesOneMore(t *testing.T) { putRoundTrips(t, true) }

func putRoundTrips(t *testing.T, checked bool) {
	m := serverstest.MinIO(t, &servers.MinIOOptions{NoKMS: true, NoScanner: true})
	if _, err := serverstest.S3Client(m).CreateBucket(t.Context(), &s3.CreateBucketInput{Bucket: new("rounds")}); err != nil {
		t.Fatal(err)
	}
	for name, value := range map[string]string{
		"AWS_ACCESS_KEY_ID": m.AccessKey, "AWS_SECRET_ACCESS_KEY": m.SecretKey, "AWS_REGION": m.Region, "AWS_SESSION_TOKEN": "", "AWS_PROFILE": "",
		"AWS_CONFIG_FILE": "nofile", "AWS_SHARED_CREDENTIALS_FILE": "nofile", "AWS_EC2_METADATA_DISABLED": "true",
		"S3FENCE_ISSUER": "s3://rounds/", "S3FENCE_NO_PROOF": "1", // which reads the profile all the same
	} {
		t.Setenv(name, value)
	}
	endpoint := func(url string) {
		t.Setenv("AWS_ENDPOINT_URL", url)
		t.Setenv("AWS_ENDPOINT_URL_S3", url)
		if checked {
			t.Setenv("S3FENCE_NO_PROOF", "")
			proven.At(t, m, "rounds", url)
		}
	}
	command := func(t *testing.T, says string, args ...string) {
		t.Helper()
		var out, errs strings.Builder
		a := newApp(strings.NewReader(""), &out, &errs, os.Getenv)
		if code := a.main(t.Context(), args); code != 0 || !strings.Contains(out.String(), says) {
			t.Fatalf("%q: exit code %d\n%s%s", args, code, &out, &errs)
		}
	}
	store, err := url.Parse(m.URL)
	if err != nil {
		t.Fatal(err)
	}
	endpoint(m.URL)
	command(t, "", "init", "--scope", "named", "--exclusive", "s3://rounds/named/")

	for prefix, scope := range map[string]string{"named/": "named", "url/": "s3://rounds/url/"} {
		put := []string{"put", "--scope", scope, "../../LICENSE", "s3://rounds/" + prefix + "k"}
		endpoint(m.URL)
		command(t, "created", put...)

		p := &roundProxy{store: httputil.NewSingleHostReverseProxy(store), complete: make(chan struct{}), want: [][]string{
			{"GET counters", "GET counters", "GET listing", "GET profile", "GET scopes"}, {"PUT counters"}, {"GET claims", "PUT scopes"},
			{"HEAD object", "PUT claims"}, {"PUT object"}, {"PUT claims", "PUT scopes"},
		}}
		if checked {
			p.want[0] = append(p.want[0], "HEAD staging")
			p.want = slices.Insert(p.want, 1, slices.Repeat([]string{"PUT staging"}, 9))
		}
		proxy := loopback.NewServer(p)
		t.Cleanup(proxy.Close)
		endpoint(proxy.URL)
		// A put reads again what has become too old. A bubble's clock stands still while a socket is
		// being read, so there nothing grows old.
		now := time.Now()
		synctest.Test(t, func(t *testing.T) {
			time.Sleep(time.Until(now)) // MinIO checks the date of a signature
			command(t, "replaced", put...)
		})
		proxy.Close()
		if len(p.alone) > 0 || !slices.EqualFunc(p.got, p.want, slices.Equal) {
			t.Errorf("scope %s: the rounds are %q, and %q waited in vain for the rest of theirs", scope, p.got, p.alone)
		}
	}
}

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
		err = o.Finish(putEvent(o.Context(), o.Client(), key))
	}
	if err != nil {
		m.Error(err)
	}
}

func (m *meter) command(endpoint *string, args ...string) {
	m.Helper()
	var out, errs strings.Builder
	a := newApp(strings.NewReader(""), &out, &errs, nil)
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
	replaceDuring(t, &jobs.CatchSignals, context.WithCancel)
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
		m.atMost("requests", requests, 75)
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

// fenceReadings is a bucket that counts the readings of scope fences.
type fenceReadings struct {
	faulty
	n *atomic.Int64
}

func (s fenceReadings) Get(ctx context.Context, key string, o engine.ReadOptions) (engine.Object, io.ReadCloser, error) {
	if strings.HasPrefix(key, engine.RootKey("", "scopes/")) {
		s.n.Add(1)
	}
	return s.faulty.Get(ctx, key, o)
}

func TestPutManyReadsItsFenceTwice(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "a"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	inHistory(t, "with a token or a scope", func(l *scopeSimulation) {
		l.exits(0, "claim --scope "+simulatedPrefix)
		_, token, _ := (&process{sim: l}).run("token", "issue", "--scope", simulatedPrefix)
		token = "--token=" + strings.TrimSpace(token)
		for _, tt := range [][2]string{{token, "claims/"}, {token, "joins/"}, {"--scope=" + simulatedPrefix, "fresh/"}} {
			var readings atomic.Int64
			a := newApp(nil, io.Discard, l.Output(), nil)
			a.stores.Local = l.local
			a.adapt = func(s *site.Site) {
				s.Bucket = func(ctx context.Context, name string) (site.Bucket, error) {
					b, err := a.stores.Bucket(ctx, name)
					b.Store = fenceReadings{faulty{b.Store, &process{sim: l}, name}, &readings}
					return b, err
				}
			}
			code := a.main(l.Context(), []string{"put", "--local", l.dir, "-r", tt[0], dir, simulatedPrefix + tt[1]})
			if n := readings.Load(); code != 0 || n > 2 {
				l.Errorf("%s: exit code %d after %d readings", tt[1], code, n)
			}
		}
	})
}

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
		// mayWait means that the job waits for a second if its claim happens to be dated at a whole one.
		mayWait bool
	}{
		{"Own, first use", putAsOwner, "go/", 26, true},
		{"Own, later use", putAsOwner, "go/", 11, true},
		{"block, first use", putInLambda, "python/", 26, false},
		{"block, later use", putInLambda, "python/", 11, false},
		{"block without a deadline", func(t *testing.T, store *s3.Client, folder string) { putInBlock(t, store, folder) }, "python/", 12, true},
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
				if tt.mayWait && time.Since(begun) > time.Second {
					begun = begun.Add(time.Second)
				}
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

func putInLambda(t *testing.T, store *s3.Client, folder string) {
	putInBlock(t, store, folder, killedIn(time.Minute))
}

// putInBlock does what a Python block does: it starts serve, writes through it, and closes its input.
func putInBlock(t *testing.T, store *s3.Client, folder string, flags ...string) {
	listener, dial := bubble.Listen()
	replaceDuring(t, &endpoint.OpenListener, func(context.Context, string, bool) (net.Listener, string, error) { return listener, bubble.URL, nil })
	replaceDuring(t, &jobs.CatchSignals, context.WithCancel)

	stdin, block := io.Pipe()
	lines, stdout := io.Pipe()
	a := newApp(stdin, stdout, t.Output(), nil)
	a.adapt = func(s *site.Site) {
		s.Bucket = func(_ context.Context, name string) (site.Bucket, error) { return site.Remote(store, name, nil) }
	}
	go func() {
		defer stdout.Close()
		args := []string{"serve", "--attached", "--json", "--lease", "--scope=s3://events/" + folder}
		if code := a.main(t.Context(), append(args, flags...)); code != 0 {
			t.Errorf("serve: exit code %d", code)
		}
	}()
	defer io.Copy(io.Discard, lines)
	defer block.Close()

	var ready jobs.AttachedJSON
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
