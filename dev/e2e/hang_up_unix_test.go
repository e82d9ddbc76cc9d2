//go:build unix

package e2e

import (
	"context"
	"net/http"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/s3fence/s3fence/internal/testhelp/proven"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/internal/testhelp/tier"
)

// A writeKind names the requests that match a pattern for "METHOD key?query".
type writeKind struct{ name, pattern string }

// writeKinds are all that the command may send, except for reads. The first match counts. Those without a
// name change no object, and may be cut.
var writeKinds = []writeKind{
	{"", `^POST .*[?&]uploads`},
	{"", `^(PUT|DELETE) .*[?&]uploadId=`},
	{"counter", `^PUT \.s3fence/counters/`},
	{"old counter", `^DELETE \.s3fence/counters/.*versionId=`},
	{"fence", `^PUT \.s3fence/scopes/`},
	{"owners", `^PUT \.s3fence/claims/`},
	{"item", `^PUT \.s3fence/items/`},
	{"marker", `^PUT \.s3fence/staging/check/tested\?`},
	{"canary", `^PUT \.s3fence/staging/check/\d\?`},
	{"race", `^PUT \.s3fence/staging/check/race-`},
	{"race's delete", `^DELETE \.s3fence/staging/check/race-`},
	{"staged completion", `^POST \.s3fence/staging/.*[?&]uploadId=`},
	{"staged delete", `^DELETE \.s3fence/staging/[^/]*\?`},
	{"tags", `^DELETE out/.*[?&]tagging`},
	{"completion", `^POST out/.*[?&]uploadId=`},
	{"object", `^PUT out/`},
	{"delete", `^DELETE out/`},
}

// An interruption is a command that gets TERM while the store keeps back the answer to its nth write of a kind.
type interruption struct {
	scope, kind string
	nth         int
	// command is for a shell. $OUT is the scope's folder, in which the object "old" exists.
	command string
}

const (
	putsSmall = "put small $OUT/old"
	runsTrue  = "run -- true"
	runsLong  = "run --ttl " + briefTTL + " -- sleep 600"
)

var interruptions = []interruption{
	{"shared", "counter", 1, putsSmall},
	{"shared", "marker", 1, putsSmall},
	{"shared", "canary", 1, putsSmall},
	{"shared", "race", 1, putsSmall},
	{"shared", "race's delete", 1, putsSmall},
	{"shared", "item", 1, putsSmall}, // announces the write
	{"shared", "item", 2, putsSmall}, // records its end
	{"shared", "object", 1, putsSmall},
	{"shared", "delete", 1, "rm $OUT/old"},
	{"exclusive", "object", 1, "run -- $JOB put $OUT/old new"},
	{"shared", "completion", 1, "put large $OUT/old"},
	{"shared", "completion", 1, "cp $OUT/source $OUT/old"},
	{"shared", "staged completion", 1, "put --stage large $OUT/old"},
	{"shared", "staged delete", 1, "put --stage large $OUT/old"},

	{"exclusive", "counter", 1, runsTrue}, // takes the lease
	{"exclusive", "counter", 2, runsTrue}, // releases it
	{"exclusive", "counter", 2, runsLong}, // a heartbeat
	{"exclusive", "counter", 1, "serve --listen 127.0.0.1:0 --credentials-file $KEYS"},
	{"exclusive", "fence", 1, putsSmall}, // the claim, with a permit
	{"exclusive", "fence", 2, putsSmall}, // releases the permit
	{"exclusive", "owners", 1, putsSmall},
	{"exclusive", "owners", 2, putsSmall}, // records the result
	{"exclusive", "object", 1, putsSmall},
	{"exclusive", "completion", 1, "put large $OUT/old"},
	{"exclusive", "delete", 1, "rm $OUT/old"},
	{"exclusive", "tags", 1, "run --guard-s3 -- $JOB untag $OUT/old"},
	{"versioned", "old counter", 1, runsLong},
}

// A MinIO with several drives may damage an object if its writer disconnects, so no command hangs up on a write.
// Nor does it leave a lease, a permit or an upload behind.
func TestNoHangUpOnAWrite(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	for _, kind := range writeKinds {
		if kind.name != "" && !slices.ContainsFunc(interruptions, func(i interruption) bool { return i.kind == kind.name }) {
			t.Errorf("no command is interrupted at the kind %s", kind.name)
		}
	}
	m := serverstest.SharedMinIO(t)
	files := t.TempDir()
	for name, size := range map[string]int{"small": 1, "large": 7 << 20} {
		if err := os.WriteFile(filepath.Join(files, name), make([]byte, size), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	interrupt := func(t *testing.T, i interruption) {
		bucket := serverstest.Name(t)
		makeBuckets(t, m, bucket)
		if i.scope == "versioned" {
			serverstest.KeepVersions(t, m, bucket)
		}
		store := newAnswerHolder(t, m.URL)
		proven.At(t, m, bucket, store.url)
		env := []string{"S3FENCE_SCOPE=nightly", "S3FENCE_ISSUER=s3://" + bucket, "AWS_EC2_METADATA_DISABLED=true"}
		for name, value := range serverEnv(serverstest.At(m, store.url), m) {
			env = append(env, name+"="+value)
		}
		start := func(command string, more ...string) *running {
			command = strings.NewReplacer("$OUT", "s3://"+bucket+"/out", "$BUCKET", bucket, "$JOB", "env "+clientVariable+"=1 "+testClient(t),
				"$KEYS", filepath.Join(files, "keys"), "small", filepath.Join(files, "small"), "large", filepath.Join(files, "large")).Replace(command)
			return begin(t, nil, slices.Concat(env, more), strings.Fields(command)...)
		}
		// Without the profile there is no check, which is thus left to the command that is interrupted.
		const unchecked = "S3FENCE_NO_PROOF=1"
		if i.scope == "shared" {
			start("init --workers $OUT/", unchecked).end(0)
		} else {
			start("init --exclusive $OUT/", unchecked).end(0)
		}
		start("put hang_up_unix_test.go $OUT/old", unchecked).end(0)
		if strings.Contains(i.command, "$OUT/source") {
			start("put large $OUT/source", unchecked).end(0)
		}

		h := store.hold(i.kind, i.nth)
		r := start(i.command)
		select {
		case <-h.reached:
		case <-time.After(processTimeout):
			t.Fatal("the write was not sent")
		}
		r.send(syscall.SIGTERM)
		time.Sleep(time.Second) // the command's chance to hang up
		close(h.release)
		if code, _ := r.endsWith(); code < 0 {
			t.Error("the command was killed")
		}

		nothingLeft(t, m, bucket)
		start("put --no-wait small $OUT/next").end(0)
	}
	var all sync.WaitGroup
	room := make(chan struct{}, 6) // most of their time is waiting
	for _, i := range interruptions {
		room <- struct{}{}
		all.Go(func() {
			defer func() { <-room }()
			t.Run(i.scope+"/"+i.kind+"/"+strings.Fields(i.command)[0], func(t *testing.T) { interrupt(t, i) })
		})
	}
	all.Wait()
}

// An answerHolder is a proxy that keeps one answer back, and fails the test if the client disconnects meanwhile.
// It also does so for a write of an unknown kind.
type answerHolder struct {
	t   *testing.T
	url string

	mu   sync.Mutex
	next *heldAnswer
	// lastAnswer is when the latest answer was passed on.
	lastAnswer time.Time
}

// A heldAnswer is the answer to the nth write of a kind.
type heldAnswer struct {
	kind             string
	nth              int
	reached, release chan struct{}
}

func newAnswerHolder(t *testing.T, store string) *answerHolder {
	target, err := url.Parse(store)
	if err != nil {
		t.Fatal(err)
	}
	p := &answerHolder{t: t}
	p.url = listenWith(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		wait := p.arrive(r)
		proxy := httputil.NewSingleHostReverseProxy(target)
		proxy.ErrorHandler = func(http.ResponseWriter, *http.Request, error) { panic(http.ErrAbortHandler) }
		proxy.ModifyResponse = func(*http.Response) error {
			wait()
			p.mu.Lock()
			defer p.mu.Unlock()
			p.lastAnswer = time.Now()
			return nil
		}
		proxy.ServeHTTP(w, r.WithContext(context.WithoutCancel(r.Context())))
	}))
	return p
}

func (p *answerHolder) hold(kind string, nth int) *heldAnswer {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.next = &heldAnswer{kind, nth, make(chan struct{}), make(chan struct{})}
	return p.next
}

// arrive returns what to call before the answer to r is passed on.
func (p *answerHolder) arrive(r *http.Request) (wait func()) {
	pass := func() {}
	if r.Method == http.MethodGet || r.Method == http.MethodHead {
		return pass
	}
	_, key, _ := strings.Cut(r.URL.Path[1:], "/")
	line := r.Method + " " + key + "?" + r.URL.RawQuery
	known := slices.IndexFunc(writeKinds, func(k writeKind) bool { return regexp.MustCompile(k.pattern).MatchString(line) })
	if known < 0 {
		p.t.Errorf("%s %s is an unknown kind of write: add it to writeKinds and to interruptions", r.Method, key)
		return pass
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	h := p.next
	if h == nil || h.kind != writeKinds[known].name {
		return pass
	}
	h.nth--
	if h.nth != 0 {
		return pass
	}
	// A command may give up after three seconds, which a machine that stalls can reach before the release.
	mayGiveUp := p.lastAnswer.Add(3 * time.Second)
	return func() {
		close(h.reached)
		select {
		case <-h.release:
		case <-r.Context().Done():
			if time.Now().Before(mayGiveUp) {
				p.t.Errorf("the command has hung up on %s %s", r.Method, key)
			}
		}
	}
}
