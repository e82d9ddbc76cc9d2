//go:build linux

package stores

import (
	"crypto/rand"
	"fmt"
	mathrand "math/rand/v2"
	"net/http"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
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
		newBucket := func(t *testing.T, node int) bucket {
			b := m.newBucket(t).through(node) // the reader asks another node than the writer
			if kind == "shared" {
				b.runUntil(t, stuck, []string{"init", "--issuer", b.url(""), "--workers", "--scope", "shared", b.url("shared/")}, 0)
			}
			return b
		}
		t.Run(kind, func(t *testing.T) {
			each(t, "lane", lanes, func(t *testing.T, lane int) {
				newBucket(t, lane).interrupt(t, (*tries+lanes-1)/lanes, commands[0], commands[lane%len(commands)])
			})
			t.Run("multipart", func(t *testing.T) { newBucket(t, 1).interruptCompletions(t, max(*tries/10, 1), commands[0]) })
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

// interruptCompletions interrupts the upload of a large file n times at each kind of completion, which a random
// moment would seldom meet. No object may be damaged, and no staged copy may stay.
func (b bucket) interruptCompletions(t *testing.T, n int, upload commandLine) {
	files := t.TempDir()
	withNewFile := func(flags ...string) []string {
		content := make([]byte, 7<<20)
		rand.Read(content)
		check(t, os.WriteFile(filepath.Join(files, "large"), content, 0o600))
		return append(upload(b, files), flags...)
	}
	b.runUntil(t, stuck, withNewFile(), 0)
	keys := b.keys(t)
	for range n {
		b.runUntilCompletion(t, 1, withNewFile())
		b.replaceAll(t, keys)
		for _, nth := range []int32{1, 2} { // of the staged object, and of its copy
			b.runUntilCompletion(t, nth, withNewFile("--stage"))
			b.replaceAll(t, keys)
		}
	}
	b.runUntil(t, stuck, withNewFile(), 0)
}

// runUntilCompletion runs s3fence, and sends it TERM while its nth completion of an upload is on its way.
// Unless the command has had the time to give up on the answer, it must leave no staged copy.
func (b bucket) runUntilCompletion(t *testing.T, nth int32, args []string) {
	t.Helper()
	reached := make(chan struct{})
	var completions atomic.Int32
	relay := b.store.relay(t, func(r *http.Request) {
		if r.Method == http.MethodPost && r.URL.Query().Has("uploadId") && completions.Add(1) == nth {
			close(reached)
			time.Sleep(mathrand.N(300 * time.Millisecond)) // a link on which later requests can overtake it
		}
	})
	defer relay.Close()
	b.endpoint = relay.URL
	proven.At(t, b.store.node(0), b.name, b.endpoint)
	before := b.stagedCopies(t)
	p := b.start(t, args...)
	select {
	case <-reached:
	case <-p.Gone():
	}
	interrupted := time.Now()
	_ = p.cmd.Process.Signal(syscall.SIGTERM) // it may have ended
	said := p.exits(t, 0, 16, 130, 143)
	mayHaveGivenUp := time.Since(interrupted) >= grace
	relay.Close()
	if completions.Load() < nth {
		t.Errorf("the command has sent only %d completions:\n%s", completions.Load(), said)
	}
	if after := b.stagedCopies(t); len(after) > len(before) && !mayHaveGivenUp {
		t.Errorf("the staged copies were %q, and are now %q:\n%s", before, after, said)
	}
}

// stagedCopies lists the objects that staged uploads have left.
func (b bucket) stagedCopies(t *testing.T) []string {
	return slices.DeleteFunc(b.keys(t), func(key string) bool { return path.Dir(key) != ".s3fence/staging" })
}

// runUntil runs s3fence behind a relay, and sends it TERM at the timeout. It returns the exit code, which
// must be one of these, once the store has answered all requests.
func (b bucket) runUntil(t *testing.T, timeout time.Duration, args []string, codes ...int) int {
	t.Helper()
	relay := b.store.relay(t, func(*http.Request) {})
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
