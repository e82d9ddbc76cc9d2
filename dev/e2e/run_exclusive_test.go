//go:build unix

package e2e

import (
	"flag"
	"fmt"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/issuer"
	"github.com/s3fence/s3fence/internal/testhelp/faultproxy"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/internal/testhelp/tier"
	"github.com/s3fence/s3fence/s3store"
)

var outwait = flag.Bool("run.outwait", false, "let the tests of held requests wait for them to expire: takes 13 minutes")

// A nightlyScope is an exclusive scope on MinIO, behind a proxy, that owns out/.
type nightlyScope struct {
	t      *testing.T
	proxy  *faultproxy.Proxy
	env    []string
	direct engine.Store
}

func newNightlyScope(t *testing.T, bucket string) *nightlyScope {
	t.Helper()
	m := serverstest.SharedMinIO(t)
	makeBuckets(t, m, bucket)
	p, err := faultproxy.New(m.URL)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { p.Close() })
	s := &nightlyScope{t, p, []string{
		"S3FENCE_SCOPE=nightly", "S3FENCE_ISSUER=s3://" + bucket, "S3FENCE_NO_PROOF=1", "AWS_EC2_METADATA_DISABLED=true",
		"OUT=s3://" + bucket + "/out", "JOB=env " + clientVariable + "=1 " + testClient(t),
	}, front.Unseal(s3store.New(serverstest.S3Client(m), bucket, nil))}
	for k, v := range serverEnv(serverstest.At(m, p.URL()), m) {
		s.env = append(s.env, k+"="+v)
	}
	begin(t, nil, s.env, "init", "--exclusive", "s3://"+bucket+"/out/").end(0)
	return s
}

func (s *nightlyScope) run(script string, flags ...string) *running {
	s.t.Helper()
	return begin(s.t, nil, s.env, slices.Concat([]string{"run", "--guard-s3"}, flags, []string{"--", "sh", "-ec", script})...)
}

// wantObjects checks what a reader without s3fence lists, as KEY:SIZE.
func (s *nightlyScope) wantObjects(want string) {
	s.t.Helper()
	var got []string
	for l, err := range s.direct.List(s.t.Context(), engine.ListOptions{Prefix: "out/"}) {
		if err != nil {
			s.t.Fatal(err)
		}
		got = append(got, fmt.Sprintf("%s:%d", l.Key, l.Size))
	}
	if strings.Join(got, " ") != want {
		s.t.Errorf("the bucket has %q, want %q", got, want)
	}
}

// Clean runs follow each other with no wait, which --no-wait would refuse, and with four requests
// on the fence, beside the HEAD with which the bypass check reads the store's clock.
func TestRunsBackToBack(t *testing.T) {
	t.Parallel()
	s := newNightlyScope(t, "run-nightly")
	for night := 1; night <= 5; night++ {
		s.proxy.ClearRequests()
		began := time.Now()
		r := s.run(fmt.Sprintf(`$JOB rm $OUT/_SUCCESS rm $OUT/part-%d put $OUT/part-%d rows put $OUT/_SUCCESS ""`, night-1, night), "--no-wait")
		r.end(0)
		if said := r.stderr(); said != "s3fence: 4 writes through the gateway, 0 refused, 0 reads\n" {
			t.Errorf("night %d: it said %q", night, said)
		}
		var fence []string
		for _, q := range s.proxy.Requests() {
			if q.Key == engine.ScopeFenceKey("", "nightly") && q.Method != http.MethodHead {
				fence = append(fence, q.Method)
			}
		}
		// On a machine that stalls, the holder looks for a newer owner every second, and renews its permit.
		if night == 1 { // the first claim looks for scopes that overlap
			fence = fence[min(1, len(fence)):]
		}
		if len(fence) == 0 || len(fence) > 4+int(time.Since(began)/time.Second+time.Since(began)/(3*time.Second)) {
			t.Errorf("night %d: the fence got %v", night, fence)
		}
		s.wantObjects(fmt.Sprintf("out/_SUCCESS:0 out/part-%d:4", night))
	}

	// Nor does a run wait after other holders of the token, a failure or a signal.
	s.run(`$JOB put $OUT/k 1; echo 22 | s3fence put - $OUT/k; $JOB rm $OUT/k; s3fence rm $OUT/part-5
		env -u S3FENCE_RUNS -u S3FENCE_SEQUENCE s3fence run --token $S3FENCE_TOKEN --guard-s3 -- $JOB put $OUT/joined x; exit 3`, "--no-wait").end(3)
	r := s.run(`$JOB put $OUT/k 333; echo ready; exec sleep 600`, "--no-wait")
	r.line("ready")
	r.send(syscall.SIGTERM)
	r.end(143)
	r = s.run(`$JOB put ${OUT}side x`, "--no-wait")
	if r.end(1); !strings.Contains(r.stderr(), "hint: correct the key") {
		t.Errorf("outside of its prefix it said %q", r.stderr())
	}
	s.wantObjects("out/_SUCCESS:0 out/joined:1 out/k:3")
}

// An owner is killed while its DELETE and its create of _SUCCESS are on their way. No command
// starts until the store refuses both.
func TestRunAfterKilledOwner(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	s := newNightlyScope(t, "run-killed")
	s.run(`$JOB put $OUT/part old`).end(0)
	held := []*faultproxy.Injection{
		s.proxy.Hold(faultproxy.Rule{Method: http.MethodDelete, Key: "out/part", Fault: faultproxy.Fault{Kind: faultproxy.Hold}}),
		s.proxy.Hold(faultproxy.Rule{Method: http.MethodPut, Key: "out/_SUCCESS", Fault: faultproxy.Fault{Kind: faultproxy.Hold}}),
	}
	first := s.run(`$JOB rm $OUT/part & $JOB put $OUT/_SUCCESS ""; wait`, "--ttl", "1h")
	for _, h := range held {
		reached(t, h)
	}
	first.send(syscall.SIGKILL)
	killed := time.Now()
	first.end(-1)
	expireLease(t, issuer.NewS3(s.direct, ""), "nightly")
	who := fmt.Sprintf("pid %d", first.Process.Pid)

	notStarted := func(r *running, exit int, says string) {
		t.Helper()
		if out := r.end(exit); out != "" || !strings.Contains(r.stderr(), says) {
			t.Errorf("it printed %q, and said %q, want %q", out, r.stderr(), says)
		}
	}
	notStarted(s.run("echo begun", "--no-wait"), 17, who)
	notStarted(s.run("echo begun", "--timeout", "1s"), 130, "--timeout has expired")
	waiting := regexp.MustCompile(who + `.*: waiting up to (\w+),`)
	next := s.run(`$JOB put $OUT/part newer`)
	serverstest.Until(t, "it says for whom it waits", func() bool { return waiting.MatchString(next.stderr()) })
	if d, err := time.ParseDuration(waiting.FindStringSubmatch(next.stderr())[1]); err != nil || d > 766*time.Second {
		t.Errorf("it waits %v, %v", d, err)
	}
	if !*outwait {
		next.send(os.Interrupt)
		notStarted(next, 130, `interrupted before the command "sh" started`)
		s.wantObjects("out/part:3")
		return
	}
	next.end(0)
	t.Logf("the next owner had written %v after the kill", time.Since(killed))
	for _, h := range held {
		h.Release()
	}
	serverstest.Until(t, "both have their answers", func() bool { return !onItsWay(s.proxy) })
	var answers []int
	for _, q := range s.proxy.Requests() {
		if len(q.Faults) > 0 {
			answers = append(answers, q.Upstream)
		}
	}
	if !slices.Equal(answers, []int{http.StatusForbidden, http.StatusForbidden}) {
		t.Errorf("the store answered %v", answers)
	}
	s.wantObjects("out/part:5")
}
