//go:build unix

package e2e

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/faultproxy"
	"github.com/s3fence/s3fence/internal/testhelp/installed"
	"github.com/s3fence/s3fence/internal/testhelp/servers"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/internal/testhelp/tier"
)

// consumerBuilds has a function for each source and program, which builds that consumer once.
var consumerBuilds sync.Map

// buildConsumer builds the program text against the module in the directory source.
func buildConsumer(source string, text []byte) (string, error) {
	dir, err := os.MkdirTemp(scratch, "consumer")
	if err != nil {
		return "", err
	}
	program := filepath.Join(dir, "consumer")
	if err := os.WriteFile(program+".go", text, 0o600); err != nil {
		return "", err
	}
	compile := exec.Command("go", "build", "-buildvcs=false", "-ldflags=-s -w", "-o", program, program+".go")
	compile.Dir = source
	compile.Env = append(compile.Environ(), "CGO_ENABLED=0", "GOWORK=off")
	if out, err := compile.CombinedOutput(); err != nil {
		return "", fmt.Errorf("build against %s: %w\n%s", source, err, out)
	}
	return program, nil
}

// A runningConsumer is a process of testdata/consumer.
type runningConsumer struct {
	// send gives it a line, and returns its response.
	send func(line string) string
	// stop ends its input, and waits for it.
	stop func()
}

// startConsumer starts a consumer with the module in the directory source. For a named scope, the program is that
// module's own. For a URL it is this source's, because the one in 0.18.0 accepts only names.
func startConsumer(t *testing.T, source, scope string, env []string) runningConsumer {
	t.Helper()
	watchSources()
	file := "testdata/consumer/main.go"
	if !strings.HasPrefix(scope, "s3://") {
		file = filepath.Join(source, "dev/e2e", file)
	}
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	build := sync.OnceValues(func() (string, error) { return buildConsumer(source, text) })
	once, _ := consumerBuilds.LoadOrStore([2]string{source, string(text)}, build)
	program, err := once.(func() (string, error))()
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(t.Context(), program, scope)
	cmd.Env = environment(t, env...)
	cmd.Stderr = t.Output()
	in, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	stop := func() {
		_ = in.Close()
		_ = cmd.Wait() // send reports an early end
	}
	t.Cleanup(stop)
	answers := bufio.NewScanner(out)
	return runningConsumer{stop: stop, send: func(line string) string {
		fmt.Fprintln(in, line)
		if !answers.Scan() {
			t.Fatalf("the consumer of %s ended at %q", source, line)
		}
		return answers.Text()
	}}
}

// serverVariables returns serverEnv in the form of os.Environ.
func serverVariables(m, dynamo *servers.Server) (env []string) {
	for name, value := range serverEnv(m, dynamo) {
		env = append(env, name+"="+value)
	}
	return env
}

// releaseNames describe the consumers of a twoReleases, in order.
var releaseNames = []string{"the last release", "this source"}

// twoReleases is a bucket that the last release has set up, with a shared scope at out/.
type twoReleases struct {
	bucket, release string
	m               *servers.Server
	env             []string
}

func setUpTwoReleases(t *testing.T, bucket string, m, dynamo *servers.Server) twoReleases {
	t.Helper()
	r := twoReleases{bucket: bucket, release: installed.Release(t), m: m}
	r.env = append(serverVariables(m, dynamo), "S3FENCE_ISSUER=dynamodb://"+bucket, "AWS_EC2_METADATA_DISABLED=true")
	makeBuckets(t, m, bucket)
	cmd := exec.CommandContext(t.Context(), filepath.Join(r.release, "s3fence"), "init", "--workers", "--scope", r.url())
	cmd.Env = environment(t, r.env...)
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	return r
}

// url returns the shared scope.
func (r twoReleases) url() string { return "s3://" + r.bucket + "/out/" }

// start starts a consumer of each release.
func (r twoReleases) start(t *testing.T, scope string) []runningConsumer {
	t.Helper()
	return []runningConsumer{startConsumer(t, r.release, scope, r.env), startConsumer(t, "../..", scope, r.env)}
}

// noObject stands for the body of a missing object.
const noObject = "no object"

func (r twoReleases) read(t *testing.T, key string) string {
	t.Helper()
	object, err := serverstest.S3Client(r.m).GetObject(t.Context(), &s3.GetObjectInput{Bucket: &r.bucket, Key: &key})
	if _, missing := errors.AsType[*types.NoSuchKey](err); missing {
		return noObject
	}
	if err != nil {
		t.Fatal(err)
	}
	defer object.Body.Close()
	body, err := io.ReadAll(object.Body)
	if err != nil {
		t.Fatal(err)
	}
	return string(body)
}

// A releaseTurn is an event, the response that it must get, and how its object must begin afterwards.
type releaseTurn struct{ event, answer, bodyStart string }

// takeTurns gives the events to the two consumers alternately. Each consumer begins once, on its own key.
func (r twoReleases) takeTurns(t *testing.T, consumers []runningConsumer, source, keyPrefix string, turns []releaseTurn) {
	t.Helper()
	for first := range consumers {
		key := fmt.Sprint(keyPrefix, source, first)
		for n, want := range turns {
			who := (first + n) % len(consumers)
			line := source + " " + want.event + " " + key
			answer := consumers[who].send(line)
			if body := r.read(t, key); answer != want.answer || !strings.HasPrefix(body, want.bodyStart) {
				t.Errorf("turn %d, %q: %s answered %q and left %q, want %q and %q", n, line, releaseNames[who], answer, body, want.answer, want.bodyStart)
			}
		}
	}
}

// During an upgrade or a rollback, the workers of two releases share the events and the keys. Here they take turns in
// a bucket without KMS, so each meets what the other has stored.
func TestWorkersOfTwoReleases(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	r := setUpTwoReleases(t, "two-releases", serverstest.SharedMinIONoKMS(t), serverstest.SharedDynalite(t))

	// They meet event records, fence records, delete marks and positions.
	t.Run("URL scope", func(t *testing.T) {
		t.Parallel()
		consumers := r.start(t, r.url())
		for source, ordered := range map[string]bool{"sqs": false, "fifo": false, "s3": false, "upload": true, "kinesis": true} {
			turns := []releaseTurn{
				{"3 put", "created", "event 3."},
				{"3 put", "already-applied", "event 3."},
				{"4 same", "replaced", "same bytes"},
				{"5 same", "replaced", "same bytes"},
				{"6 same", "replaced", "same bytes"},
				{"7 delete", "deleted", noObject},
				{"3 put", "superseded", noObject},
				{"6 same", "superseded", noObject},
				{"8 put", "created", "event 8."},
				{"7 delete", "superseded", "event 8."},
				{"9 put", "replaced", "event 9."},
			}
			if ordered { // early events whose first deliveries come last
				turns = append(turns, []releaseTurn{
					{"2 put", "superseded", "event 9."},
					{"10 delete", "deleted", noObject},
					{"1 put", "superseded", noObject},
				}...)
			}
			r.takeTurns(t, consumers, source, "out/", turns)
		}
	})

	for crashing, name := range releaseNames {
		t.Run("open attempt of "+name, func(t *testing.T) {
			t.Parallel()
			consumers := r.start(t, r.url())
			key := fmt.Sprint("out/crashed", crashing)
			for _, step := range []struct {
				who           int
				event, answer string
			}{
				{crashing, "1 same", "created"},
				{crashing, "2 crash", "crashed"},
				{1 - crashing, "3 put", "replaced"},
				{1 - crashing, "4 same", string(engine.ErrLeaseHeld)}, // the open attempt names that ETag
			} {
				if answer := consumers[step.who].send("sqs " + step.event + " " + key); answer != step.answer {
					t.Fatalf("%q: %s answered %q, want %q", step.event, releaseNames[step.who], answer, step.answer)
				}
			}
		})
	}
}

// A process repeats some reads on a timer, so the test compares the cheapest of several events. It counts every
// request of that event, to S3 and to DynamoDB.
func TestRequestsOfTwoReleases(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	var proxies []*faultproxy.Proxy
	proxied := func(s *servers.Server) *servers.Server {
		p, err := faultproxy.New(s.URL)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = p.Close() })
		proxies = append(proxies, p)
		return serverstest.At(s, p.URL())
	}
	r := setUpTwoReleases(t, "two-releases-counted", proxied(serverstest.SharedMinIO(t)), proxied(serverstest.SharedDynalite(t)))
	count := func(c runningConsumer, line string) (requests int) {
		for _, p := range proxies {
			p.ClearRequests()
		}
		if answer := c.send(line); !slices.Contains([]string{"created", "replaced", "deleted"}, answer) {
			t.Fatalf("%q: %s", line, answer)
		}
		for _, p := range proxies {
			requests += len(p.Requests())
		}
		return requests
	}
	consumers := r.start(t, r.url())
	for _, source := range []string{"upload", "sqs", "fifo", "kinesis"} {
		for _, action := range []string{"put", "delete"} {
			for _, keys := range []string{"one", "new"} {
				fewest := []int{math.MaxInt, math.MaxInt}
				for who, c := range consumers {
					key := fmt.Sprint("out/", source, "-", action, "-", keys, who)
					for n := range 6 {
						if keys == "new" {
							key += "x"
						}
						fewest[who] = min(fewest[who], count(c, fmt.Sprintf("%s %d %s %s", source, n+1, action, key)))
					}
				}
				name := fmt.Sprintf("%s, %s, %s key", source, action, keys)
				t.Logf("%s: %v requests", name, fewest)
				if fewest[1] > fewest[0] {
					t.Errorf("%s: an event takes %d requests, and %d with the last release", name, fewest[1], fewest[0])
				}
			}
		}
	}
}
