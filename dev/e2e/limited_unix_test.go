//go:build unix

package e2e

import (
	"net/http"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/testhelp/faultproxy"
	"github.com/s3fence/s3fence/internal/testhelp/loopback"
	"github.com/s3fence/s3fence/internal/testhelp/servers"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/internal/testhelp/tier"
	"github.com/s3fence/s3fence/s3store"
)

// A writer is stopped after it has opened its attempt, while a newer one writes. The original content must wait, because its
// ETag would let the delayed request through. That request is refused when it arrives: at first because the ETag has changed,
// and later because it has expired.
func TestStoppedBeforePut(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	m := serverstest.SharedMinIONoKMS(t)
	for name, stopped := range map[string]time.Duration{"for a moment": 0, "until its limit is over": 37 * time.Second} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			bucket := serverstest.Name(t)
			shareBucket(t, m, bucket)
			store := front.Unseal(s3store.New(serverstest.S3Client(m), bucket, nil))
			p, err := faultproxy.New(m.URL)
			if err != nil {
				t.Fatal(err)
			}
			defer p.Close()
			profile := engine.Profile{Endpoint: strings.TrimPrefix(m.URL, "http://"), Bucket: bucket, Pass: true, TimeLimited: true, LimitedWrites: true, Probe: 2, Quick: true}
			profile.AlsoEndpoints = []string{strings.TrimPrefix(p.URL(), "http://")}
			tok, err := engine.NewToken(engine.IssuerID{1}, engine.ProfileScope, 1)
			if err != nil {
				t.Fatal(err)
			}
			if _, err := engine.New(store, nil).SaveProfile(t.Context(), tok, "", profile); err != nil {
				t.Fatal(err) // as doctor --save does; nokms.txtar proves this server
			}
			env := func(s *servers.Server) (env []string) {
				for k, v := range withTableOf(t, serverEnv(s, s)) {
					env = append(env, k+"="+v)
				}
				return env
			}
			dir := t.TempDir()
			put := func(s *servers.Server, number int64, body string, more ...string) *running {
				file := filepath.Join(dir, body)
				if err := os.WriteFile(file, []byte(body), 0o600); err != nil {
					t.Fatal(err)
				}
				return begin(t, nil, env(s), append([]string{"put", "--token", nthToken(t, number).String(), file, "s3://" + bucket + "/k"}, more...)...)
			}
			put(m, 1, "A").end(0)
			held := p.Hold(faultproxy.Rule{Method: http.MethodPut, Key: "k"})
			late := put(serverstest.At(m, p.URL()), 2, "late")
			<-held.Reached()
			late.send(syscall.SIGSTOP)
			put(m, 3, "B").end(0)
			put(m, 4, "A", "--no-wait").end(17)
			before, err := store.Head(t.Context(), "k", engine.HeadOptions{})
			if err != nil {
				t.Fatal(err)
			}
			time.Sleep(stopped) // as long as MinIO's own clock takes
			letArrive(t, p, held)
			late.send(syscall.SIGCONT)
			late.end(10)
			if s := late.stderr(); !strings.Contains(s, "refused: stale token 2") {
				t.Errorf("it said:\n%s", s)
			}
			status := 412
			if stopped > 0 {
				status = 403
			}
			puts := 0
			for _, q := range p.Requests() {
				if q.Method == http.MethodPut && !strings.Contains("/"+q.Key, checkFolder) {
					if puts++; q.Upstream != status {
						t.Errorf("MinIO answered %d, not %d", q.Upstream, status)
					}
				}
			}
			if after, err := store.Head(t.Context(), "k", engine.HeadOptions{}); err != nil || puts != 1 || after.ETag != before.ETag || after.Metadata[engine.RecordKey] != before.Metadata[engine.RecordKey] {
				t.Errorf("after %d requests: %+v, %v, before them %+v", puts, after, err, before)
			}
		})
	}
}

// The hint after --no-wait waits, and then writes. A proxy moves the store's Date forward, so
// that the wait lasts seconds, not minutes.
func TestHintToWait(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	m := serverstest.SharedMinIONoKMS(t)
	target, err := url.Parse(m.URL)
	if err != nil {
		t.Fatal(err)
	}
	var (
		mu     sync.Mutex
		jumpTo time.Time // the Date of the object's next HEAD
		ahead  time.Duration
	)
	proxy := loopback.NewServer(&httputil.ReverseProxy{
		Rewrite: func(r *httputil.ProxyRequest) { r.SetURL(target); r.Out.Host = r.In.Host },
		ModifyResponse: func(r *http.Response) error {
			mu.Lock()
			defer mu.Unlock()
			date, err := http.ParseTime(r.Header.Get("Date"))
			if !jumpTo.IsZero() && strings.HasSuffix(r.Request.URL.Path, "/k") {
				ahead, jumpTo = jumpTo.Sub(date), time.Time{}
			}
			r.Header.Set("Date", date.Add(ahead).Format(http.TimeFormat))
			return err
		},
	})
	defer proxy.Close()
	s, bucket := serverstest.At(m, proxy.URL), serverstest.Name(t)
	shareBucket(t, m, bucket)
	saveProfileOn(t, s, bucket, 1, engine.Profile{Pass: true, TimeLimited: true, LimitedWrites: true})
	env := []string{"S3FENCE_LOCAL="}
	for k, v := range withTableOf(t, serverEnv(s, s)) {
		env = append(env, k+"="+v)
	}
	put := func(n int64, exit int) string {
		r := begin(t, nil, env, "put", "--no-wait", "--token", nthToken(t, n).String(), "../../LICENSE", "s3://"+bucket+"/k")
		r.end(exit)
		return r.stderr()
	}
	put(1, 0)
	blockKey(t, m, "s3://"+bucket+"/k", 2)
	said := put(3, 17)
	from, err := time.Parse(time.RFC3339, regexp.MustCompile(`\d{4}-[\d-]+T[\d:]+Z`).FindString(said))
	if err != nil {
		t.Fatal(err, said)
	}
	found := hintsOf(said, "write-later")
	if len(found) != 1 || !strings.HasPrefix(found[0], "s3fence ") {
		t.Fatalf("want one hint with a command that waits:\n%s", said)
	}
	r := begin(t, nil, env, strings.Fields(found[0])[1:]...)
	serverstest.Until(t, "the write announces its wait", func() bool { return strings.Contains(r.stderr(), ": waiting ") })
	mu.Lock()
	jumpTo = from
	mu.Unlock()
	if out := r.end(0); !strings.HasPrefix(out, "replaced ") {
		t.Errorf("it said %s%s", r.stderr(), out)
	}
}
