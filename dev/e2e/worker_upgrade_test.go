//go:build unix

package e2e

import (
	"bufio"
	"fmt"
	"io"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/faultproxy"
	"github.com/s3fence/s3fence/internal/testhelp/installed"
	"github.com/s3fence/s3fence/internal/testhelp/servers"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/internal/testhelp/tier"
)

// startConsumer builds testdata/consumer against the module in the folder source, and starts it. The
// returned function gives it a line, and returns its answer.
func startConsumer(t *testing.T, source, name string, env []string) func(line string) string {
	t.Helper()
	program := filepath.Join(t.TempDir(), "consumer")
	if err := os.WriteFile(program+".go", []byte(readDocs(t, "dev/e2e/testdata/consumer/main.go")), 0o600); err != nil {
		t.Fatal(err)
	}
	compile := exec.CommandContext(t.Context(), "go", "build", "-buildvcs=false", "-ldflags=-s -w", "-o", program, program+".go")
	compile.Dir = source
	compile.Env = append(compile.Environ(), "CGO_ENABLED=0", "GOWORK=off")
	if out, err := compile.CombinedOutput(); err != nil {
		t.Fatalf("build against %s: %v\n%s", source, err, out)
	}
	cmd := exec.CommandContext(t.Context(), program, name)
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
	t.Cleanup(func() { _ = cmd.Wait() })
	answers := bufio.NewScanner(out)
	return func(line string) string {
		fmt.Fprintln(in, line)
		if !answers.Scan() {
			t.Fatalf("the consumer of %s ended at %q", source, line)
		}
		return answers.Text()
	}
}

// startTwoReleases sets up a bucket with the last release, and starts that release's consumer and this source's.
func startTwoReleases(t *testing.T, bucket string, m, dynamo *servers.Server) []func(string) string {
	release := installed.Release(t)
	makeBuckets(t, m, bucket)
	env := []string{"S3FENCE_ISSUER=dynamodb://" + bucket, "AWS_EC2_METADATA_DISABLED=true"}
	for k, v := range serverEnv(m, dynamo) {
		env = append(env, k+"="+v)
	}
	setUp := exec.CommandContext(t.Context(), filepath.Join(release, "s3fence"), "init", "--scope", bucket, "s3://"+bucket)
	setUp.Env = environment(t, env...)
	if out, err := setUp.CombinedOutput(); err != nil {
		t.Fatalf("init: %v\n%s", err, out)
	}
	watchSources()
	return []func(string) string{startConsumer(t, release, bucket, env), startConsumer(t, "../..", bucket, env)}
}

// During an upgrade or a rollback, the workers of two releases share the events and the keys. Here they
// take turns in a bucket without KMS, so each meets the other's event records, fence records, ledgers,
// tombstones and positions.
func TestWorkersOfTwoReleases(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	const bucket = "two-releases"
	m := serverstest.SharedMinIONoKMS(t)
	names := []string{"the last release", "this source"}
	consumers := startTwoReleases(t, bucket, m, serverstest.SharedDynalite(t))

	client := serverstest.S3Client(m)
	read := func(key string) string {
		object, err := client.GetObject(t.Context(), &s3.GetObjectInput{Bucket: new(bucket), Key: &key})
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

	const tombstone = `{"s3fence_tombstone":1`
	type turn struct{ event, answer, bodyStart string }
	for source, ordered := range map[string]bool{"sqs": false, "s3": false, "upload": true, "kinesis": true, "fifo": true, "sequencer": true} {
		late := turn{"1 put", "replaced", "event 1."} // an early event whose first delivery comes last
		if ordered {
			late = turn{"1 put", "superseded", "event 9."}
		}
		turns := []turn{
			{"2 put", "created", "event 2."},
			{"2 put", "already-applied", "event 2."},
			{"3 same", "replaced", "same bytes"},
			{"4 same", "replaced", "same bytes"},
			{"5 same", string(engine.ErrRepeatableETag), "same bytes"},
			{"6 stamp", "replaced", "event 6."},
			{"6 stamp", "kept", "event 6."},
			{"7 delete", "deleted", tombstone},
			{"6 stamp", "superseded", tombstone},
			{"2 put", "superseded", tombstone},
			{"8 stamp", "replaced", "event 8."},
			{"7 delete", "superseded", "event 8."},
			{"9 stamp", "replaced", "event 9."},
			late,
		}
		for first := range consumers {
			key := fmt.Sprint(source, first)
			for n, want := range turns {
				who := (first + n) % len(consumers)
				line := source + " " + want.event + " " + key
				answer := consumers[who](line)
				if body := read(key); answer != want.answer || !strings.HasPrefix(body, want.bodyStart) {
					t.Errorf("turn %d, %q: %s answered %q and left %q, want %q and %q", n, line, names[who], answer, body, want.answer, want.bodyStart)
				}
			}
		}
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
	consumers := startTwoReleases(t, "two-releases-counted", proxied(serverstest.SharedMinIO(t)), proxied(serverstest.SharedDynalite(t)))
	count := func(who int, line string) (requests int) {
		for _, p := range proxies {
			p.ClearRequests()
		}
		if answer := consumers[who](line); !slices.Contains([]string{"created", "replaced", "deleted"}, answer) {
			t.Fatalf("%q: %s", line, answer)
		}
		for _, p := range proxies {
			requests += len(p.Requests())
		}
		return requests
	}
	for _, source := range []string{"upload", "sqs", "fifo", "kinesis"} {
		for _, action := range []string{"put", "adopt", "kms", "delete"} {
			for _, keys := range []string{"one", "new"} {
				fewest := []int{math.MaxInt, math.MaxInt}
				for who := range consumers {
					key := fmt.Sprint(source, "-", action, "-", keys, who)
					for n := range 6 {
						if keys == "new" {
							key += "x"
						}
						fewest[who] = min(fewest[who], count(who, fmt.Sprintf("%s %d %s %s", source, n+1, action, key)))
					}
				}
				t.Logf("%s, %s, %s key: %v requests", source, action, keys, fewest)
				if fewest[1] > fewest[0] {
					t.Errorf("%s, %s, %s key: an event takes %d requests, and %d with the last release", source, action, keys, fewest[1], fewest[0])
				}
			}
		}
	}
}
