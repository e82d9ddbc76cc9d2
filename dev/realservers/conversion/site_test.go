//go:build unix

package conversion

// This file has the servers of one scope, and runs programs there.

import (
	"bufio"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"net/http"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/issuer"
	"github.com/s3fence/s3fence/internal/testhelp/loopback"
	"github.com/s3fence/s3fence/internal/testhelp/proven"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/internal/testhelp/storeclock"
	"github.com/s3fence/s3fence/localstack"
	"github.com/s3fence/s3fence/s3store"
)

const scope = "uploads"

// A setUp says where a scope keeps its state.
type setUp struct {
	name string
	// issuer is "table", "bucket" or "embedded".
	issuer    string
	versioned bool
	// otherRoot puts the root into a bucket without data. twoBuckets gives the scope a prefix in a further bucket.
	otherRoot, twoBuckets bool
}

// A site is a set-up with buckets of its own.
type site struct {
	*testing.T
	setUp
	dir string
	env []string
	// buckets have the scope's objects, under out/.
	buckets []string
	// store returns a bucket as a reader without s3fence sees it.
	store func(bucket string) engine.Store
	// clock is nil for the embedded store.
	clock *storeclock.Clock

	mu sync.Mutex
	// onChange, unless nil, is called for each request that has changed something, before its sender gets the response.
	onChange func(request string)
}

func newSite(t *testing.T, u setUp) *site {
	buildReleases(t)
	s := &site{T: t, setUp: u, dir: t.TempDir(), buckets: []string{serverstest.Name(t)}}
	s.env = []string{"PATH=" + os.Getenv("PATH"), "HOME=" + s.dir, "AWS_EC2_METADATA_DISABLED=true"}
	if u.twoBuckets {
		s.buckets = append(s.buckets, serverstest.Name(t))
	}
	if u.issuer == "embedded" {
		s.env = append(s.env, "S3FENCE_LOCAL="+s.dir+"/store")
		opened := sync.OnceValue(func() *localstack.Local { // only after 0.18.0 has created the directory
			l, err := localstack.Open(s.dir+"/store", nil)
			s.check(err)
			t.Cleanup(func() { s.check(l.Close()) })
			return l
		})
		s.store = func(bucket string) engine.Store { return front.Unseal(opened().Store(bucket)) }
	} else {
		s.startServers()
	}
	return s
}

func (s *site) check(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

func (s *site) startServers() {
	minio, dynalite := serverstest.SharedMinIONoKMS(s.T), serverstest.SharedDynalite(s.T)
	client := serverstest.S3Client(minio)
	s.store = func(bucket string) engine.Store { return front.Unseal(s3store.New(client, bucket, nil)) }
	s.clock = storeclock.Start(s.T, minio, storeclock.Hooks{After: func(r *http.Request, _ http.Header, _ []byte) {
		if r.Method != http.MethodGet && r.Method != http.MethodHead && !strings.Contains(r.URL.Path, "/staging/") {
			s.changed(r.Method + " " + r.URL.Path)
		}
	}})
	target, err := url.Parse(dynalite.URL)
	s.check(err)
	toTable := httputil.NewSingleHostReverseProxy(target)
	toTable.ErrorHandler = func(http.ResponseWriter, *http.Request, error) { panic(http.ErrAbortHandler) } // its client was killed
	toTable.ModifyResponse = func(r *http.Response) error {
		if _, op, _ := strings.Cut(r.Request.Header.Get("X-Amz-Target"), "."); slices.Contains([]string{"PutItem", "UpdateItem", "DeleteItem"}, op) {
			s.changed(op)
		}
		return nil
	}
	tables := loopback.NewServer(toTable)
	s.Cleanup(tables.Close)

	counters := "s3://" + s.buckets[0]
	if s.issuer == "table" {
		counters = "dynamodb://" + s.buckets[0]
		_, _, err := issuer.InitDynamoDB(s.Context(), serverstest.DynamoDBClient(dynalite), s.buckets[0])
		s.check(err)
	}
	s.env = append(s.env, "S3FENCE_ISSUER="+counters, "AWS_ENDPOINT_URL="+s.clock.URL, "AWS_ENDPOINT_URL_DYNAMODB="+tables.URL,
		"AWS_REGION="+minio.Region, "AWS_ACCESS_KEY_ID="+minio.AccessKey, "AWS_SECRET_ACCESS_KEY="+minio.SecretKey)

	create := func(bucket string) string {
		_, err := client.CreateBucket(s.Context(), &s3.CreateBucketInput{Bucket: &bucket})
		s.check(err)
		if s.versioned {
			serverstest.KeepVersions(s.T, minio, bucket)
		}
		proven.At(s.T, minio, bucket, s.clock.URL)
		return bucket
	}
	for _, bucket := range s.buckets {
		create(bucket)
	}
	root, prefix := s.buckets[0], ""
	if s.otherRoot {
		root, prefix = create(serverstest.Name(s.T)), "team/"
		s.env = append(s.env, "S3FENCE_ROOT=s3://"+root+"/"+prefix)
	}
	// The root has a profile for its own bucket, and one for each other.
	for _, bucket := range append([]string{root}, s.buckets...) {
		from, to := engine.RootKey("", "profile.json"), engine.RootKey(prefix+bucket, "profile.json")
		if bucket == root {
			to = engine.RootKey(prefix, "profile.json")
		}
		if to != from {
			_, err := client.CopyObject(s.Context(), &s3.CopyObjectInput{Bucket: &root, Key: &to, CopySource: new(bucket + "/" + from)})
			s.check(err)
		}
	}
}

func (s *site) changed(request string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.onChange != nil {
		s.onChange(request)
	}
}

func (s *site) watch(onChange func(request string)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.onChange = onChange
}

// url returns the URL of a key under out/ in the first bucket.
func (s *site) url(name string) string { return "s3://" + s.buckets[0] + "/out/" + name }

// read returns the content of the object at url, and whether there is one.
func (s *site) read(url string) (content string, found bool) {
	s.Helper()
	bucket, key, _ := strings.Cut(strings.TrimPrefix(url, "s3://"), "/")
	_, body, err := s.store(bucket).Get(s.Context(), key, engine.ReadOptions{})
	if errors.Is(err, engine.ErrNotFound) {
		return "", false
	}
	s.check(err)
	defer body.Close()
	text, err := io.ReadAll(body)
	s.check(err)
	return string(text), true
}

// pass lets more time pass than any wait takes. The embedded store has the machine's clock, so its fence is edited instead.
func (s *site) pass() {
	if s.clock != nil {
		s.clock.Skip(20 * time.Minute)
		return
	}
	store, key := s.store(s.buckets[0]), engine.ScopeFenceKey("", scope)
	obj, err := store.Head(s.Context(), key, engine.HeadOptions{})
	s.check(err)
	text, _ := s.read(store.URL(key))
	body := []byte(regexp.MustCompile(`"quiet":"[^"]*"`).ReplaceAllString(text, `"quiet":"2020-01-01T00:00:00Z"`))
	obj.Metadata["fence-exclusive"] = fmt.Sprintf("%08x", crc32.Checksum(body, crc32.MakeTable(crc32.Castagnoli)))
	_, err = store.Put(s.Context(), key, engine.PutRequest{Condition: engine.IfMatch(obj.ETag), Body: engine.Bytes(body), Headers: obj.Headers})
	s.check(err)
}

func (s *site) command(program string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(s.Context(), program, args...)
	cmd.Env, cmd.Dir = s.env, s.dir
	return cmd
}

// try runs a release's command, and returns its exit code and its standard output.
func (s *site) try(r release, stdin string, args ...string) (code int, stdout string) {
	s.Helper()
	cmd := s.command(r.command, args...)
	var stderr strings.Builder
	cmd.Stdin, cmd.Stderr = strings.NewReader(stdin), &stderr
	out, err := cmd.Output()
	if !errors.As(err, new(*exec.ExitError)) {
		s.check(err)
	}
	s.Logf("%s %q: %s\n%s%s", r.command, args, cmd.ProcessState, out, &stderr)
	return cmd.ProcessState.ExitCode(), strings.TrimSpace(string(out))
}

// run is [site.try] for a command that must succeed.
func (s *site) run(r release, stdin string, args ...string) (stdout string) {
	s.Helper()
	code, stdout := s.try(r, stdin, args...)
	if code != 0 {
		s.Fatalf("exit code %d", code)
	}
	return stdout
}

// startWriter starts a release's writer. It returns a function that gives it a line, and returns its response.
func (s *site) startWriter(r release) (send func(line string) string) {
	cmd := s.command(r.writer, s.buckets[0])
	cmd.Stderr = s.Output()
	in, err := cmd.StdinPipe()
	s.check(err)
	out, err := cmd.StdoutPipe()
	s.check(err)
	s.check(cmd.Start())
	s.Cleanup(func() { _ = cmd.Wait() }) // the test's context has killed it
	responses := bufio.NewScanner(out)
	return func(line string) string {
		s.Helper()
		fmt.Fprintln(in, line)
		if !responses.Scan() {
			s.Fatalf("%s has ended at %q", r.writer, line)
		}
		return responses.Text()
	}
}

// A killer decides whether the conversion is killed after a step: a request that has changed something, or [waiting].
type killer func(step string) bool

// waiting is the step at which the command says that it waits.
const waiting = "the start of the wait"

func never(string) bool { return false }

// convert runs the conversion, and reports whether it has finished instead of being killed. Its waits end immediately.
func (s *site) convert(kills killer) (finished bool) {
	s.Helper()
	args := []string{"init", "--workers", "--yes", "--scope", scope}
	for _, bucket := range s.buckets {
		args = append(args, "s3://"+bucket+"/out/")
	}
	cmd := s.command(current.command, args...)
	said, err := cmd.StderrPipe()
	s.check(err)
	cmd.Stdout = cmd.Stderr

	killed := false
	s.mu.Lock()
	s.onChange = func(step string) {
		if !killed && kills(step) {
			s.Log("killed after " + step)
			killed = cmd.Process.Kill() == nil
		}
	}
	err = cmd.Start()
	s.mu.Unlock()
	s.check(err)

	for lines := bufio.NewScanner(said); lines.Scan(); {
		s.Log(lines.Text())
		if strings.Contains(lines.Text(), "waiting") {
			s.changed(waiting)
			s.pass()
		}
	}
	err = cmd.Wait()
	s.watch(nil)
	if !killed {
		s.check(err)
	}
	return !killed
}
