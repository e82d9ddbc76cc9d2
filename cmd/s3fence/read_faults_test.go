package main

import (
	"bytes"
	"context"
	"crypto/md5"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/fstest"
	"testing/iotest"
	"testing/synctest"
	"time"

	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/s3fence/s3fence"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/site"
	"github.com/s3fence/s3fence/internal/storetest/probe"
	"github.com/s3fence/s3fence/internal/testhelp/locked"
	"github.com/s3fence/s3fence/internal/testhelp/vouched"
	"github.com/s3fence/s3fence/s3store"
)

// readFaults are the ways in which one request fails.
var readFaults = map[string]func(s *memoryS3, r *http.Request) (*http.Response, error){
	"500": func(_ *memoryS3, r *http.Request) (*http.Response, error) {
		return rejection(r, 500, "InternalError"), nil
	},
	"SlowDown": func(_ *memoryS3, r *http.Request) (*http.Response, error) { return rejection(r, 503, "SlowDown"), nil },
	"reset":    func(*memoryS3, *http.Request) (*http.Response, error) { return nil, syscall.ECONNRESET },
	"cut": func(s *memoryS3, r *http.Request) (*http.Response, error) {
		resp, err := s.Do(r)
		if err == nil && r.Method == http.MethodGet && resp.StatusCode < 300 {
			body, _ := io.ReadAll(resp.Body)
			resp.Body = io.NopCloser(io.MultiReader(bytes.NewReader(body[:len(body)/2]), iotest.ErrReader(io.ErrUnexpectedEOF)))
		}
		return resp, err
	},
}

func rejection(r *http.Request, status int, code string) *http.Response {
	w := httptest.NewRecorder()
	rejectWith(w, status, code)
	resp := w.Result()
	resp.Request = r
	return resp
}

// varying matches the random ids and the times in keys and in output.
var varying = regexp.MustCompile(`[0-9a-f]{8,}|\d{4}-\d\d-\d\d[T ]\d\d:\d\d:\d\d\S*|\b[\d.]+ ?m?s\b|\d+ objects a second`)

// A flakyS3 names the reads of one command, and fails one of them.
type flakyS3 struct {
	*memoryS3
	read, fault string

	mu    sync.Mutex
	reads []string
	count map[string]int
}

// Do implements aws.HTTPClient.
func (s *flakyS3) Do(r *http.Request) (*http.Response, error) {
	if (r.Method == http.MethodGet || r.Method == http.MethodHead) && s.name(r) == s.read {
		return readFaults[s.fault](s.memoryS3, r)
	}
	return s.memoryS3.Do(r)
}

// name returns a name that does not depend on the order of concurrent requests for different keys.
func (s *flakyS3) name(r *http.Request) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	request := r.Method + " " + varying.ReplaceAllString(r.URL.RequestURI(), "*")
	s.count[request]++
	name := fmt.Sprintf("%s #%d", request, s.count[request])
	s.reads = append(s.reads, name)
	return name
}

const memoryEndpoint = "http://127.0.0.1:1"

func (s *flakyS3) client() *s3.Client {
	return s3.New(s3.Options{
		Region: "us-east-1", BaseEndpoint: new(memoryEndpoint), UsePathStyle: true, HTTPClient: s,
		Credentials: credentials.NewStaticCredentialsProvider("key", "secret", ""),
	})
}

// command runs a command line, and returns its exit code and its standard output.
func (s *flakyS3) command(ctx context.Context, line string, stderr io.Writer) string {
	var stdout locked.Buffer
	a := newApp(strings.NewReader("piped"), &stdout, stderr, nil)
	a.adapt = func(*site.Site) { a.stores.Clients.HTTP = s }
	code := a.main(ctx, append(strings.Fields(line), "--endpoint-url", memoryEndpoint))
	lines := strings.Split(varying.ReplaceAllString(stdout.String(), "*"), "\n")
	slices.Sort(lines) // objects finish in any order
	return fmt.Sprintf("exit code %d%s\n", code, strings.Join(lines, "\n"))
}

const succeeded = "exit code 0\n"

// job takes the lease, and does its work through the gateway, as a job under run does.
func (s *flakyS3) job(ctx context.Context, stderr io.Writer, work func(context.Context, *s3.Client) error) string {
	owner, err := s3fence.Own(ctx, s.client(), "s3://data/out/", &s3fence.Options{Logger: slog.New(slog.NewTextHandler(stderr, nil))})
	if err == nil {
		err = errors.Join(work(ctx, owner.Client()), owner.Close())
	}
	if err != nil {
		return err.Error()
	}
	return succeeded
}

// writeAndCopy retries nothing itself, which would hide a failure of the gateway.
func writeAndCopy(ctx context.Context, client *s3.Client) error {
	bucket := new("data")
	once := func(o *s3.Options) { o.RetryMaxAttempts = 1 }
	_, put := client.PutObject(ctx, &s3.PutObjectInput{Bucket: bucket, Key: new("out/a"), Body: strings.NewReader("job")}, once)
	_, near := client.CopyObject(ctx, &s3.CopyObjectInput{Bucket: bucket, Key: new("out/near"), CopySource: new("data/out/b")}, once)
	_, far := client.CopyObject(ctx, &s3.CopyObjectInput{Bucket: bucket, Key: new("out/far"), CopySource: new("other/k")}, once)
	_, deleted := client.DeleteObject(ctx, &s3.DeleteObjectInput{Bucket: bucket, Key: new("out/b")}, once)
	return errors.Join(put, near, far, deleted)
}

// result runs a command line in which NEW is an empty directory, and describes all that the user can see afterwards.
func (s *flakyS3) result(t *testing.T, line string, stderr io.Writer) string {
	t.Helper()
	const dir = "downloads"
	if err := os.RemoveAll(dir); err != nil {
		t.Fatal(err)
	}
	var out string
	if line == "Own" {
		out = s.job(t.Context(), stderr, writeAndCopy)
	} else {
		out = s.command(t.Context(), strings.ReplaceAll(line, "NEW", dir), stderr)
	}
	objects := s.clone().objects
	var state []string
	for path, o := range objects {
		if !strings.Contains(path, engine.OwnPrefix) {
			record, _ := engine.ParseRecord(o.header.Get("X-Amz-Meta-" + engine.RecordKey))
			state = append(state, varying.ReplaceAllString(fmt.Sprintf("%s %d %v %.16q", path, record.Number, record.State, o.body), "*"))
		}
	}
	_ = filepath.WalkDir(dir, func(path string, _ fs.DirEntry, _ error) error {
		if text, err := os.ReadFile(path); err == nil {
			state = append(state, fmt.Sprintf("%s %x", path, md5.Sum(text)))
		}
		return nil
	})
	slices.Sort(state)
	return out + strings.Join(state, "\n")
}

// busyStore returns a tested store with an exclusive scope, a shared scope, and objects in both.
func busyStore(t *testing.T) *memoryS3 {
	t.Helper()
	s := &flakyS3{memoryS3: new(memoryS3).clone(), count: map[string]int{}}
	g := vouched.Guard(front.Unseal(s3store.New(s.client(), "data", nil)), nil)
	tok, _, err := g.ProfileToken(t.Context(), "")
	if err == nil {
		_, err = g.SaveProfile(t.Context(), tok, "", engine.Profile{
			Endpoint: "127.0.0.1:1", Bucket: "data", Probe: probe.Version, Pass: true, TimeLimited: true, LimitedWrites: true, Proven: time.Now(),
		})
	}
	if err != nil {
		t.Fatal(err)
	}
	for _, path := range []string{"/other/k", "/data/logs/plain", "/data/out/plain"} {
		s.store(path, []byte(path), nil, fmt.Sprintf(`"%x"`, md5.Sum([]byte(path))))
	}
	for _, line := range []string{
		"init --workers " + sharedLogs + " s3://data/logs/",
		"put -r " + sharedLogs + " files s3://data/logs/",
		"put -r " + exclusiveOut + " files s3://data/out/",
		"publish --scope s3://data/sets/ files s3://data/sets",
	} {
		if out := s.command(t.Context(), line, t.Output()); !strings.HasPrefix(out, "exit code 0") {
			t.Fatalf("%s: %s", line, out)
		}
	}
	if out := s.job(t.Context(), t.Output(), func(context.Context, *s3.Client) error { return nil }); out != succeeded {
		t.Fatal(out)
	}
	time.Sleep(time.Hour)
	return s.memoryS3
}

const (
	exclusiveOut = "--scope s3://data/out/"
	sharedLogs   = "--scope logs --issuer s3://data"
)

func ordinaryCommands() []string {
	lines := []string{
		"Own",
		"init --scope s3://data/new/",
		"init --scope named --issuer s3://data --exclusive s3://data/new/",
		"init --workers --scope more --issuer s3://data s3://data/more/",
		"put --scope s3://data/new/ files/a s3://data/new/a",
		"put --scope s3://data/www/ --number 1 files/a s3://data/www/a",
		"publish --append --scope s3://data/sets/ files s3://data/sets",
		"publish resolve s3://data/sets",
		"publish get s3://data/sets NEW",
		"cat s3://data/out/a",
		"stat s3://data/out/a",
		"ls -r s3://data/out/",
		"get -r s3://data/out/ NEW",
		"sync s3://data/logs/ NEW",
		"status --issuer s3://data s3://data",
		"audit s3://data/sets/",
		"token issue " + exclusiveOut,
		"claim " + exclusiveOut,
		"lease show s3://data/out/",
		"leave --yes s3://data/out/",
		"sync --delete files s3://data/out/sub/ " + exclusiveOut,
		"adopt " + exclusiveOut + " s3://data/out/plain",
	}
	for scope, prefix := range map[string]string{exclusiveOut: "s3://data/out/", sharedLogs: "s3://data/logs/"} {
		for _, line := range []string{
			"put - @a", "put -r files @", "cp @a @b", "cp s3://other/k @c", "mv @a @c", "rm @a", "rm -r @sub/",
		} {
			lines = append(lines, strings.ReplaceAll(line, "@", prefix)+" "+scope)
		}
	}
	return lines
}

// If any one read fails in a way that may pass, the result is that of a run without faults.
func TestOneFailedRead(t *testing.T) {
	for name, value := range map[string]string{
		"AWS_ACCESS_KEY_ID": "key", "AWS_SECRET_ACCESS_KEY": "secret", "AWS_REGION": "us-east-1", "AWS_PROFILE": "", "AWS_CA_BUNDLE": "",
		"AWS_CONFIG_FILE": "nofile", "AWS_SHARED_CREDENTIALS_FILE": "nofile", "AWS_EC2_METADATA_DISABLED": "true", "GOMEMLIMIT": "off",
	} {
		t.Setenv(name, value)
	}
	t.Chdir(t.TempDir())
	if err := os.CopyFS("files", fstest.MapFS{"a": {Data: []byte("first")}, "b": {Data: []byte("second")}, "sub/c": {Data: []byte("third")}}); err != nil {
		t.Fatal(err)
	}
	var start *memoryS3
	var startAt time.Time
	synctest.Test(t, func(t *testing.T) {
		start = busyStore(t)
		startAt = time.Now()
	})
	try := func(t *testing.T, line, read, fault string) (result, stderr string, reads []string) {
		synctest.Test(t, func(t *testing.T) {
			time.Sleep(time.Until(startAt))
			s := &flakyS3{memoryS3: start.clone(), read: read, fault: fault, count: map[string]int{}}
			var log locked.Buffer
			result = s.result(t, line, &log)
			time.Sleep(time.Hour) // a bubble must end empty
			stderr = log.String()
			reads = s.reads
		})
		return result, stderr, reads
	}
	faults := slices.Sorted(maps.Keys(readFaults))
	if testing.Short() {
		faults = faults[:1]
	}
	for _, line := range ordinaryCommands() {
		t.Run(line, func(t *testing.T) {
			want, stderr, reads := try(t, line, "", "")
			if !strings.HasPrefix(want, "exit code 0") || len(reads) == 0 {
				t.Fatalf("without a fault, after %d reads: %s\n%s", len(reads), want, stderr)
			}
			for _, read := range reads {
				for _, fault := range faults {
					if got, stderr, _ := try(t, line, read, fault); got != want {
						t.Errorf("%s for %s:\n%s%s", fault, read, stderr, differences(want, got))
					}
				}
			}
		})
	}
}

// differences returns the lines that only one of the texts has.
func differences(want, got string) string {
	var b strings.Builder
	for _, side := range [][3]string{{"-", want, got}, {"+", got, want}} {
		for line := range strings.SplitSeq(side[1], "\n") {
			if !slices.Contains(strings.Split(side[2], "\n"), line) {
				fmt.Fprintln(&b, side[0], line)
			}
		}
	}
	return b.String()
}
