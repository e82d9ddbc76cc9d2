package e2e

import (
	"fmt"
	"net/http"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/s3fence/s3fence/internal/testhelp/faultproxy"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/internal/testhelp/tier"
)

// outageWarning follows the attempts that any command makes.
const outageWarning = "waiting for the outage to end"

// cutOff resets the requests that match rule until end is called.
func cutOff(p *faultproxy.Proxy, rule faultproxy.Rule) (end func()) {
	rule.Times = faultproxy.Forever
	rule.Fault = faultproxy.Fault{Kind: faultproxy.Reset}
	return p.Add(rule).Remove
}

// outlasts ends an outage once r has begun to wait for it, and expects success.
func (r *running) outlasts(end func()) string {
	r.t.Helper()
	r.says(outageWarning)
	end()
	return r.end(0)
}

// Each case spends ten seconds or so on its first attempts, so they all run at once.
func TestOutageOutsideTheJob(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	listings := faultproxy.Rule{Query: "list-type"}
	var all sync.WaitGroup
	defer all.Wait()
	for name, test := range map[string]func(t *testing.T, s *nightlyScope){
		"start": func(_ *testing.T, s *nightlyScope) {
			end := s.outage()
			s.run(`$JOB put $OUT/k x`, "--wait", "1h").outlasts(end)
			s.wantObjects("out/k:1")
		},
		"start-without-wait": func(_ *testing.T, s *nightlyScope) {
			s.outage()
			r := s.run("true")
			r.end(1)
			r.says("gave up after 10 failed attempts")
		},
		"start-with-timeout": func(t *testing.T, s *nightlyScope) {
			s.outage()
			begin(t, nil, s.env, "run", s.direct.URL("other/"), "--wait", "1h", "--timeout", "1s", "--", "true").end(130)
		},
		"start-of-a-block-that-is-left": func(t *testing.T, s *nightlyScope) {
			s.outage()
			r := begin(t, nil, s.env, "serve", "--attached", "--json", "--listen=127.0.0.1:0", "--lease", "--wait=1h", "--scope", s.direct.URL("other/"))
			r.in.Close()
			r.end(1)
		},
		"dynamodb": func(t *testing.T, s *nightlyScope) {
			p, err := faultproxy.New(serverstest.SharedDynalite(t).URL)
			if err != nil {
				t.Fatal(err)
			}
			defer p.Close()
			s.env = append(s.env, "AWS_ENDPOINT_URL_DYNAMODB="+p.URL(), "S3FENCE_ISSUER=dynamodb://patience", "S3FENCE_SCOPE=table")
			begin(t, nil, s.env, "init", "--exclusive", s.direct.URL("table/")).end(0)
			end := cutOff(p, faultproxy.Rule{})
			s.run("true", "--wait", "1h").outlasts(end)
		},
		"claim": func(_ *testing.T, s *nightlyScope) {
			end := cutOff(s.proxy, faultproxy.Rule{Method: http.MethodPut, Prefix: ".s3fence/scopes/"})
			s.run("true").outlasts(end)
		},
		"full-wait": func(_ *testing.T, s *nightlyScope) {
			s.proxy.Add(faultproxy.Rule{Method: http.MethodPut, Key: "out/k", Fault: faultproxy.Fault{Kind: faultproxy.DropAnswer}})
			s.run(`$JOB put $OUT/k x`).end(0)
			r := s.run("true")
			r.says("until every older request has expired")
			end := s.outage()
			r.says(outageWarning)
			end()
			r.send(syscall.SIGTERM)
			r.end(130)
		},
		"replaced-before-the-job": func(t *testing.T, s *nightlyScope) {
			end := cutOff(s.proxy, faultproxy.Rule{Method: http.MethodHead, Prefix: ".s3fence/scopes/"}) // for the store's clock
			r := s.run("echo begun", "--check-bypass", "--ttl", briefTTL, "-v")
			r.says("head " + s.direct.URL(".s3fence/scopes/"))
			s.run("true", "--take-over", "--check-bypass=false").end(0) // a check would wait for the clock too
			r.says("lease-lost")
			end()
			if said := r.end(17); said != "" || strings.Contains(r.stderr(), "terminating the command") {
				t.Errorf("the job was started: %q\n%s", said, r.stderr())
			}
		},
		"end": func(_ *testing.T, s *nightlyScope) {
			end := cutOff(s.proxy, listings)
			s.run(`$JOB put $OUT/k x`, "--check-bypass").outlasts(end)
		},
		"end-after-a-reload": func(_ *testing.T, s *nightlyScope) {
			end := cutOff(s.proxy, listings)
			r := s.run(`trap "exit 0" HUP; echo ready; while :; do sleep 0.1; done 2>/dev/null`, "--check-bypass")
			r.line("ready")
			r.send(syscall.SIGHUP)
			r.outlasts(end)
		},
		"end-and-term": func(_ *testing.T, s *nightlyScope) {
			cutOff(s.proxy, listings)
			r := s.run("true", "--check-bypass")
			r.says(outageWarning)
			r.send(syscall.SIGTERM)
			r.end(130)
		},
		"end-of-a-stopped-job": func(_ *testing.T, s *nightlyScope) {
			cutOff(s.proxy, listings)
			r := s.run(`trap "exit 0" TERM; echo ready; while :; do sleep 0.1; done`, "--check-bypass")
			r.line("ready")
			r.send(syscall.SIGTERM)
			r.end(1)
		},
		"end-of-a-failed-job": func(_ *testing.T, s *nightlyScope) {
			cutOff(s.proxy, listings)
			s.run("exit 3", "--check-bypass").end(3)
		},
		"end-of-a-block": func(t *testing.T, s *nightlyScope) {
			r := begin(t, nil, s.env, "serve", "--attached", "--json", "--listen=127.0.0.1:0", "--lease", "--ttl=1h", "--check-bypass")
			r.line("{")
			end := s.outage()
			r.in.Close()
			if said := r.outlasts(end); strings.Contains(said, "incomplete") {
				t.Error(said)
			}
		},
		"silence-after-max-runtime": func(_ *testing.T, s *nightlyScope) {
			silence := s.proxy.Hold(faultproxy.Rule{Query: listings.Query, Times: faultproxy.Forever})
			defer silence.Remove()
			r := s.run("exec sleep 600", "--check-bypass", "--max-runtime", "100ms")
			r.end(124)
			r.says("the server was silent for 15s")
		},
	} {
		all.Go(func() {
			t.Run(name, func(t *testing.T) {
				s := newNightlyScope(t, "patience-"+name)
				s.run("true").end(0) // the first claim lists too
				test(t, s)
			})
		})
	}
}

// A quota refuses the lease, at the start and in a heartbeat. Both say so, and raising it helps.
func TestRunAtQuota(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	s := newNightlyScope(t, "run-quota")
	const cause = "s3://run-quota is at its quota: raise the quota, or delete objects without s3fence"
	quota := func(size string) {
		runMC(t, serverstest.SharedMinIO(t), "quota", "set", "minio/run-quota", "--size", size)
	}
	s.run(`$JOB put $OUT/old x`).end(0)
	quota("10B")
	r := s.run(`$JOB rm $OUT/old`, "-q")
	r.end(1)
	r.says(cause)
	r.says("hint: even a job that only deletes")

	quota("1GB")
	r = s.run(`echo ready; read go; $JOB rm $OUT/old`, "--ttl", liveTTL)
	r.line("ready")
	quota("10B")
	r.says(cause)
	quota("1GB")
	fmt.Fprintln(r.in)
	r.end(0)
	s.wantObjects("")
}
