//go:build linux

package stores

import (
	"crypto/rand"
	"fmt"
	mathrand "math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/s3fence/s3fence/internal/testhelp/proven"
)

// A commandLine returns the arguments of a command, which may upload a folder of new files.
type commandLine func(b bucket, files string) []string

// interruptible are the commands of each kind of scope, which share the lanes. The first of each uploads
// the files, and ends by itself.
var interruptible = map[string][]commandLine{
	"shared": {
		func(b bucket, files string) []string {
			return []string{"put", "-r", "--issuer", b.url(""), "--scope", "shared", files, b.url("shared/")}
		},
	},
	"exclusive": {
		func(b bucket, files string) []string {
			return []string{"put", "-r", "--scope", b.url("out/"), files, b.url("out/")}
		},
		func(b bucket, _ string) []string { // its heartbeats are often late
			return []string{"run", "--ttl", "1s", b.url("out/"), "--", "sleep", "3600"}
		},
	},
}

// Without versioning, a MinIO with several drives damages an object whose writer disconnects at the wrong moment.
// The test runs alone, since beside the others most commands would outlive the grace of [store.relay].
func TestMinIOInterrupted(t *testing.T) {
	const lanes = 4
	m := startMinIO(t, "minio", 4)
	for kind, commands := range interruptible {
		t.Run(kind, func(t *testing.T) {
			each(t, "lane", lanes, func(t *testing.T, lane int) {
				b := m.newBucket(t).through(lane) // the reader asks another node than the writer
				if kind == "shared" {
					b.runUntil(t, stuck, []string{"init", "--issuer", b.url(""), "--scope", "shared", b.url("")}, 0)
				}
				b.interrupt(t, (*tries+lanes-1)/lanes, commands[0], commands[lane%len(commands)])
			})
		})
	}
}

// interrupt repeats the victim until TERM has ended it n times, at random moments. No object may be damaged,
// and the upload must succeed before and afterwards.
func (b bucket) interrupt(t *testing.T, n int, upload, victim commandLine) {
	files := t.TempDir()
	withNewFiles := func(args commandLine) []string {
		for i := range 8 {
			check(t, os.WriteFile(filepath.Join(files, fmt.Sprint(i)), []byte(rand.Text()), 0o600))
		}
		return args(b, files)
	}
	b.runUntil(t, stuck, withNewFiles(upload), 0) // a first use takes longer
	begun := time.Now()
	b.runUntil(t, stuck, withNewFiles(upload), 0)
	takes := time.Since(begun)
	keys := b.keys(t)
	codes := map[int]int{}
	for interrupted := 0; interrupted < n; {
		const tooEarly = -1   // to be caught, and so before the first request
		const suspended = 137 // run kills a job whose lease has lapsed
		begun = time.Now()
		code := b.runUntil(t, mathrand.N(takes), withNewFiles(victim), 0, tooEarly, 16, 130, suspended, 143)
		codes[code]++
		switch code {
		case 0:
			takes = time.Since(begun)
		case tooEarly:
			takes += takes / 2
		default:
			interrupted++
			takes += takes / 20
			b.replaceAll(t, keys)
		}
	}
	b.runUntil(t, stuck, withNewFiles(upload), 0)
	b.replaceAll(t, b.keys(t))
	t.Logf("%d objects are sound; the exit codes and their counts were %v", len(keys), codes)
}

// runUntil runs s3fence behind a relay, and sends it TERM at the timeout. It returns the exit code, which
// must be one of these, once the store has answered all requests.
func (b bucket) runUntil(t *testing.T, timeout time.Duration, args []string, codes ...int) int {
	t.Helper()
	relay := b.store.relay(t)
	defer relay.Close()
	b.endpoint = relay.URL
	proven.At(t, b.store.node(0), b.name, b.endpoint)
	p := b.start(t, args...)
	select {
	case <-time.After(timeout):
		_ = p.cmd.Process.Signal(syscall.SIGTERM) // it may have ended
	case <-p.Gone():
	}
	p.exits(t, codes...)
	return p.cmd.ProcessState.ExitCode()
}

// keys lists the objects that commands replace. Canaries and the profile are only created.
func (b bucket) keys(t *testing.T) (keys []string) {
	list, err := b.s3.ListObjectsV2(t.Context(), &s3.ListObjectsV2Input{Bucket: &b.name})
	check(t, err)
	for _, o := range list.Contents {
		keys = append(keys, *o.Key)
	}
	return slices.DeleteFunc(keys, func(key string) bool {
		scratch := strings.Contains(key, "/staging/check/") && !strings.HasSuffix(key, "/tested")
		return scratch || strings.HasSuffix(key, "/profile.json")
	})
}

// replaceAll reads each object without s3fence, and writes it again under its ETag. A fence is only read, since
// s3fence would refuse it as a copy. The next command replaces that.
func (b bucket) replaceAll(t *testing.T, keys []string) {
	t.Helper()
	for _, key := range keys {
		head, err := b.s3.HeadObject(t.Context(), &s3.HeadObjectInput{Bucket: &b.name, Key: &key})
		if err != nil {
			t.Fatalf("%s is lost: %v", key, err)
		}
		body, metadata := b.get(t, key)
		if strings.Contains(key, ".s3fence/scopes/") {
			continue
		}
		_, err = b.s3.PutObject(t.Context(), &s3.PutObjectInput{Bucket: &b.name, Key: &key, IfMatch: head.ETag, Metadata: metadata, Body: strings.NewReader(body)})
		if err != nil {
			t.Fatalf("%s is stuck: %v", key, err)
		}
	}
}
