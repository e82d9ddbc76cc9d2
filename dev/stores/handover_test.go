//go:build linux

package stores

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/s3fence/s3fence/internal/testhelp/servers"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
)

// A job is an s3fence run, for whose command the test writes. So it heeds no signal, and writes for
// as long as its endpoint lets it.
type job struct {
	*process
	gateway *s3.Client
	writers sync.WaitGroup
	// acknowledged counts the successful writes to each key.
	acknowledged [3]atomic.Int64
}

// takeOver starts a job, and returns once its command runs.
func (b bucket) takeOver(t *testing.T, folder string) *job {
	const script = `trap "" TERM; echo "gateway: $S3FENCE_ENDPOINT $S3FENCE_ACCESS_KEY_ID $S3FENCE_SECRET_ACCESS_KEY" >"$0"; exec cat`
	file := filepath.Join(t.TempDir(), "gateway")
	check(t, os.WriteFile(file, nil, 0o600))
	j := &job{process: b.start(t, "run", b.url(folder), "--take-over", "--ttl", "1h", "--grace", "2s", "--", "sh", "-c", script, file)}
	j.until(t, func() bool { return strings.HasSuffix(readFile(t, file), "\n") })
	words := strings.Fields(readFile(t, file))
	j.gateway = serverstest.S3Client(&servers.Server{URL: words[1], AccessKey: words[2], SecretKey: words[3], Region: region})
	return j
}

// until waits for something that must happen while the job runs.
func (j *job) until(t *testing.T, happened func() bool) {
	t.Helper()
	for !happened() {
		select {
		case <-j.Gone():
			t.Fatalf("the job has ended early:\n%s", readFile(t, j.log))
		case <-time.After(50 * time.Millisecond):
		}
	}
}

// write replaces each key again and again, until the job has ended. A body is the job's number, and
// the count that its write will have.
func (j *job) write(t *testing.T, b bucket, folder string, number int) {
	for key := range j.acknowledged {
		j.writers.Go(func() {
			for j.Alive() {
				_, err := j.gateway.PutObject(t.Context(), &s3.PutObjectInput{
					Bucket: &b.name, Key: new(fmt.Sprint(folder, key)), Body: strings.NewReader(fmt.Sprint(number, j.acknowledged[key].Load()+1)),
				}, func(o *s3.Options) { o.RetryMaxAttempts = 1 })
				if err != nil {
					time.Sleep(50 * time.Millisecond) // a client backs off
					continue
				}
				j.acknowledged[key].Add(1)
			}
		})
	}
	j.progress(t)
}

// progress waits until each key has had a write that began after the call.
func (j *job) progress(t *testing.T) {
	t.Helper()
	for key := range j.acknowledged {
		enough := j.acknowledged[key].Load() + 2
		j.until(t, func() bool { return j.acknowledged[key].Load() >= enough })
	}
}

// handOver lets each job replace one that writes through another node. Nothing of the older job may
// land once the newer one runs, and nothing that was acknowledged may be missing. An event happens
// while the job with its number writes.
func (b bucket) handOver(t *testing.T, jobs int, events map[int]func()) {
	folder := serverstest.Name(t) + "/"
	older := b.takeOver(t, folder)
	for n := range jobs {
		older.write(t, b, folder, n)
		begin := time.Now()
		if event := events[n]; event != nil {
			event()
			older.progress(t)
			t.Logf("job %d wrote again %s after its event", n, time.Since(begin).Round(time.Millisecond))
			begin = time.Now()
		}
		newer := b.through((n+1)%2).takeOver(t, folder)
		t.Logf("job %d took over in %s", n+1, time.Since(begin).Round(time.Millisecond))
		found := b.contents(t, folder)
		older.exits(t, 10)
		older.writers.Wait()
		if later := b.contents(t, folder); !maps.Equal(later, found) {
			t.Fatalf("job %d found %v, which job %d changed to %v", n+1, found, n, later)
		}
		for key := range older.acknowledged {
			last := older.acknowledged[key].Load()
			got := found[strconv.Itoa(key)]
			if got != fmt.Sprint(n, last) && got != fmt.Sprint(n, last+1) { // the answer to one more may be lost
				t.Fatalf("key %d holds %q after write %d of job %d", key, got, last, n)
			}
		}
		older = newer
	}
	check(t, older.stdin.Close())
	older.exits(t, 0)
}

// waitAfterCrash kills a job while it writes, and returns how long the next one is told to wait.
func (b bucket) waitAfterCrash(t *testing.T) time.Duration {
	const folder = "crash/"
	j := b.takeOver(t, folder)
	j.write(t, b, folder, 0)
	j.Kill()
	killed := time.Now()
	said := b.run(t, 17, "run", b.url(folder), "--take-over", "--no-wait", "--", "true")
	from, err := time.Parse(time.RFC3339, find(t, `possible from (\S+) on`, said))
	check(t, err)
	return from.Sub(killed).Round(time.Second)
}

// site returns the files of a build, of which one is in no other build.
func site(build int) map[string]string {
	files := map[string]string{fmt.Sprint("asset-", build): "asset"}
	for page := range 3 {
		files[fmt.Sprint("page-", page)] = fmt.Sprint("build ", build)
	}
	return files
}

func (b bucket) deploy(t *testing.T, folder string, build int) *process {
	dir := t.TempDir()
	for name, text := range site(build) {
		check(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	}
	return b.start(t, "sync", "--delete", "--number", strconv.Itoa(build), dir, b.url(folder))
}

// testBuilds deploys four builds at a time, through two nodes, and then an older one.
func (b bucket) testBuilds(t *testing.T) {
	folder := serverstest.Name(t) + "/"
	for newest := 4; newest <= 12; newest += 4 {
		var older []*process
		for build := newest - 3; build < newest; build++ {
			older = append(older, b.through(build%2).deploy(t, folder, build))
		}
		b.deploy(t, folder, newest).exits(t, 0)
		for _, p := range older {
			p.exits(t, 0, 10)
		}
		b.through(1).deploy(t, folder, newest-1).exits(t, 10)
		if got := b.contents(t, folder); !maps.Equal(got, site(newest)) {
			t.Fatalf("the site is %v after build %d", got, newest)
		}
	}
}
