//go:build unix

package main

import (
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/localstack/faultproxy"
	"github.com/s3fence/s3fence/localstack/servers"
	"github.com/s3fence/s3fence/localstack/servers/serverstest"
	"github.com/s3fence/s3fence/s3store"
)

// A writer is stopped between reading the object and sending its request, while two owners
// write other bytes and then the original bytes. The writer is refused when it resumes:
// immediately because the same bytes got another ETag, and later because MinIO refuses its
// request.
func TestStoppedBeforePut(t *testing.T) {
	t.Parallel()
	m := serverstest.SharedMinIONoKMS(t)
	for name, stopped := range map[string]time.Duration{"for a moment": 0, "until its limit is over": 37 * time.Second} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			bucket := serverstest.Name(t)
			makeBuckets(t, m, bucket)
			store := s3store.New(serverstest.S3Client(m), bucket, nil)
			profile := guard.Profile{Endpoint: strings.TrimPrefix(m.URL, "http://"), Bucket: bucket, Pass: true, TimeLimited: true, Probe: 2, Quick: true}
			tok, err := guard.NewToken(guard.IssuerID{1}, guard.ProfileScope, 1)
			if err != nil {
				t.Fatal(err)
			}
			if _, err := guard.New(store, nil).SaveProfile(t.Context(), tok, "", profile); err != nil {
				t.Fatal(err) // as doctor --save does; nokms.txtar proves this server
			}
			env := func(s *servers.Server) (env []string) {
				for k, v := range serverEnv(s, s) {
					env = append(env, k+"="+v)
				}
				return env
			}
			dir := t.TempDir()
			put := func(s *servers.Server, number int64, body string, more ...string) *running {
				tok, err := guard.NewToken(guard.IssuerID{1}, "s", number)
				if err != nil {
					t.Fatal(err)
				}
				file := filepath.Join(dir, body)
				if err := os.WriteFile(file, []byte(body), 0o600); err != nil {
					t.Fatal(err)
				}
				return begin(t, nil, env(s), append([]string{"put", "--token", tok.String(), file, "s3://" + bucket + "/k"}, more...)...)
			}
			put(m, 1, "A").end(0)
			p, err := faultproxy.New(m.URL)
			if err != nil {
				t.Fatal(err)
			}
			defer p.Close()
			// The scope's fence is read after the object, before the PUT.
			held := p.Hold(faultproxy.Rule{Method: "HEAD", Key: ".s3fence/scopes/s.json"})
			// The proxy is another name of the store, which the profile does not vouch for.
			late := put(serverstest.At(m, p.URL()), 2, "late", "--no-profile", "--fence-max-age", "0")
			<-held.Reached()
			late.send(syscall.SIGSTOP)
			put(m, 3, "B").end(0)
			put(m, 4, "A").end(0)
			before, err := store.Head(t.Context(), "k", guard.HeadOptions{})
			if err != nil {
				t.Fatal(err)
			}
			held.Release()
			time.Sleep(stopped) // as long as MinIO's own clock takes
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
				if q.Method == http.MethodPut {
					if puts++; q.Upstream != status {
						t.Errorf("MinIO answered %d, not %d", q.Upstream, status)
					}
				}
			}
			if after, err := store.Head(t.Context(), "k", guard.HeadOptions{}); err != nil || puts != 1 || after.ETag != before.ETag || after.Metadata[guard.RecordKey] != before.Metadata[guard.RecordKey] {
				t.Errorf("after %d requests: %+v, %v, before them %+v", puts, after, err, before)
			}
		})
	}
}
