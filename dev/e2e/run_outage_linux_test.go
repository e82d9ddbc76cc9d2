package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/s3fence/s3fence/internal/testhelp/faultproxy"
	"github.com/s3fence/s3fence/internal/testhelp/installed"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/internal/testhelp/tier"
)

// statOf returns the fields of a process after its name: its state, its parent and so on. There are
// none if it is gone.
func statOf(pid int) []string {
	text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	return strings.Fields(string(text[strings.LastIndex(string(text), ")")+1:]))
}

// wantEnded waits until the processes have ended.
func wantEnded(t *testing.T, pids ...int) {
	t.Helper()
	for _, pid := range pids {
		serverstest.Until(t, fmt.Sprintf("process %d has ended", pid), func() bool {
			stat := statOf(pid)
			return len(stat) == 0 || stat[0] == "Z"
		})
	}
}

func (r *running) says(text string) {
	r.t.Helper()
	serverstest.Until(r.t, "it says "+text, func() bool { return strings.Contains(r.stderr(), text) })
}

// outage cuts the scope's store off until end is called.
func (s *nightlyScope) outage() (end func()) {
	return s.proxy.Add(faultproxy.Rule{Times: faultproxy.Forever, Fault: faultproxy.Fault{Kind: faultproxy.Reset}}).Remove
}

// awaitExpiry returns when the lease has had no heartbeat for its whole TTL.
func awaitExpiry(t *testing.T, env []string) {
	t.Helper()
	serverstest.Until(t, "the lease has expired", func() bool {
		return !strings.Contains(s3fenceSays(t, env, "lease", "show", "--watch"), "it was renewed")
	})
}

// withStray is a job that names its shell, and a step that has left its group.
const withStray = `setsid sh -c 'echo stray $$; exec sleep 600' & stray=$!; read go; echo job $$; `

func (r *running) jobAndStray() []int {
	r.t.Helper()
	stray := number(r.t, r.line("stray"))
	fmt.Fprintln(r.in)
	return []int{number(r.t, r.line("job")), stray}
}

// A job without a competitor is suspended while the store is away, and then finishes its work.
func TestRunOutlastsAnOutage(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	s := newNightlyScope(t, "run-outage")
	r := s.run(`$JOB put $OUT/before x; `+withStray+`read go; $JOB put $OUT/after xx; kill $stray`, "--ttl", briefTTL)
	pids := r.jobAndStray()
	end := s.outage()
	for _, pid := range pids {
		wantStopped(t, pid)
	}
	kill(t, pids[0], syscall.SIGCONT) // which is not ours
	wantStopped(t, pids[0])
	fmt.Fprintln(r.in)
	end()
	r.end(0)
	r.says("the lease is confirmed: the command goes on")
	s.wantObjects("out/after:2 out/before:1")
}

// Unbuffered Python would drop the rest of the write in which it was suspended, and still succeed.
func TestSuspensionCutsAWriteOfPython(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	s := newNightlyScope(t, "run-unbuffered")
	r := s.run(`exec 3<&0; `+installed.Boto3(t)+` -uc 'print("x" * 1000000)' |
		{ head -c 1 >/dev/null; echo job $$; read go <&3; $JOB put $OUT/size $(wc -c); }`, "-q", "--ttl", briefTTL)
	pid := number(t, r.line("job"))
	end := s.outage()
	wantStopped(t, pid)
	fmt.Fprintln(r.in)
	end()
	r.end(1)
	r.says("was suspended in the middle of a write")
	s.wantObjects("")
}

// A job whose run was paused for longer than its lease goes on, if nobody has taken over.
func TestRunOutlastsAPause(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	s := newNightlyScope(t, "run-pause")
	r := s.run(`echo ready; read go; $JOB put $OUT/after x`, "--ttl", briefTTL)
	r.line("ready")
	r.send(syscall.SIGSTOP)
	wantStopped(t, r.Process.Pid)
	awaitExpiry(t, s.env)
	r.send(syscall.SIGCONT)
	// Its next heartbeat may be accepted before it has noticed the lapse, so it need not say anything.
	serverstest.Until(t, "the lease is renewed", func() bool {
		return strings.Contains(s3fenceSays(t, s.env, "lease", "show", "--watch"), "it was renewed")
	})
	fmt.Fprintln(r.in)
	r.end(0)
	s.wantObjects("out/after:1")
}

// A numbered scope has no lease to confirm.
func TestNumberedRunIgnoresAnOutage(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	s := newNightlyScope(t, "run-outage-numbered")
	env := append(slices.Clone(s.env), "S3FENCE_SCOPE=", "OUT=s3://run-outage-numbered/site")
	r := begin(t, nil, env, "run", "s3://run-outage-numbered/site/", "--number", "1", "--ttl", briefTTL, "-v", "--",
		"sh", "-ec", `echo ready; read go; $JOB put $OUT/k x`)
	r.line("ready")
	end := s.outage()
	r.says("the fence could not be read")
	end()
	fmt.Fprintln(r.in)
	if r.end(0); strings.Contains(r.stderr(), "suspended") {
		t.Errorf("it said:\n%s", r.stderr())
	}
}

// The endpoint holds the writes of what suspension does not reach. They land if the job goes on. If
// a successor has come, they are refused, and the job never wakes up.
func TestSuspendedRunHoldsWrites(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	for _, successor := range []bool{false, true} {
		t.Run(fmt.Sprint("successor=", successor), func(t *testing.T) {
			t.Parallel()
			bucket := fmt.Sprint("run-holds-", successor)
			s := newNightlyScope(t, bucket)
			r := s.run(`trap 'echo TERM; exit' TERM; echo ready $$ $S3FENCE_ENDPOINT; read go || read go`, "--ttl", briefTTL, "--grace", "10m")
			job, endpoint, _ := strings.Cut(r.line("ready"), " ")
			cut := s.proxy.Add(faultproxy.Rule{Prefix: ".s3fence/counters/", Times: faultproxy.Forever, Fault: faultproxy.Fault{Kind: faultproxy.Reset}})
			direct := append(slices.Clone(s.env), "AWS_ENDPOINT_URL_S3="+serverstest.SharedMinIO(t).URL)
			awaitExpiry(t, direct)
			wantStopped(t, number(t, job))
			container := machine{&story{t: t, env: s.env}, t.TempDir()}.start("AWS_ENDPOINT_URL_S3="+endpoint, "sh", "-c",
				`$JOB ls $OUT/ && echo read && $JOB put $OUT/outside x`)
			container.line("read")
			fired := cut.Fired()
			serverstest.Until(t, "more heartbeats have failed", func() bool { return cut.Fired() > fired+20 })
			s.wantObjects("")
			if !successor {
				cut.Remove()
				container.end(0)
				fmt.Fprintln(r.in)
				r.end(0)
				s.wantObjects("out/outside:1")
				return
			}
			begin(t, nil, direct, "run", "--wait", "10m", "--", "true").end(0)
			cut.Remove()
			container.end(1)
			if said := r.end(10); said != "" {
				t.Errorf("the job woke up, and said %q", said)
			}
			s.wantObjects("")
		})
	}
}

// However its run ends, a suspended job is killed without waking up. end waits for all its processes.
func TestSuspendedJobEnds(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	for name, tt := range map[string]struct {
		signal syscall.Signal
		exit   int
	}{
		"killed":       {syscall.SIGKILL, -1},
		"group killed": {syscall.SIGKILL, -1},
		"TERM":         {syscall.SIGTERM, 137},
		"INT":          {syscall.SIGINT, 137},
		"TERM nested":  {syscall.SIGTERM, 137},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newNightlyScope(t, "run-suspended-"+strings.ToLower(strings.ReplaceAll(name, " ", "-")))
			// When run is killed, the system may send HUP and CONT first.
			script := "trap '' HUP; trap 'echo woken' TERM INT; " + withStray + "read go"
			if name == "TERM nested" {
				s.env = append(s.env, "INNER="+script)
				script = `exec s3fence run -- sh -c "$INNER"`
			}
			r := s.run(script, "--ttl", briefTTL, "--grace", "10m")
			pids := r.jobAndStray()
			end := s.outage()
			for _, pid := range pids {
				wantStopped(t, pid)
			}
			target := r.Process.Pid
			if name == "group killed" {
				target = -target
			}
			kill(t, target, tt.signal)
			wantEnded(t, pids...)
			end()
			if said := r.end(tt.exit); said != "" {
				t.Errorf("the job said %q", said)
			}
		})
	}
}

// With a terminal, the job shares its group with run and the calling script, which go on.
func TestSuspensionWithTerminal(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	s, dir := scripted(t, `s3fence run --ttl `+briefTTL+` -- sh -c 'echo job $$; read word; echo got $word'; echo code $?`)
	job := s.number("job")
	unlock := lockFolder(t, dir)
	defer unlock()
	wantStopped(t, job)
	unlock()
	s.enter("sesame")
	s.waitFor("got sesame")
	if got := s.number("code"); got != 0 {
		t.Errorf("exit code %d", got)
	}
}

// With a terminal, nested runs share one group. The outer one does not wake what the inner one has suspended.
func TestNestedSuspensionWithTerminal(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	s, dir := scripted(t, `s3fence run --ttl 1h --grace 10m -- sh -c 'echo outer $PPID; S3FENCE_ROOT= exec s3fence run s3://inner/job/ --ttl `+briefTTL+` -- sh -c "$JOB"'; echo code $?`,
		`JOB=trap 'echo woken' TERM; echo job $$; read word`)
	outer := s.number("outer")
	job := s.number("job")
	unlock := lockFolder(t, dir)
	defer unlock()
	wantStopped(t, job)
	kill(t, outer, syscall.SIGTERM)
	wantEnded(t, job)
	unlock()
	if said := s.waitFor("code "); strings.Contains(said, "woken") {
		t.Errorf("the terminal shows %q", said)
	}
}

// The time of a suspension counts.
func TestSuspendedJobIsOverdue(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	dir := jobStore(t)
	r := begin(t, nil, []string{"S3FENCE_LOCAL=" + dir}, "run", "--guard-s3=false", "--scope", "s", "--ttl", "1s", "--max-runtime", "4s", "--grace", "10m", "--",
		"sh", "-c", "touch $S3FENCE_LOCAL/begun; exec sleep 600")
	overdue := func() bool {
		return strings.Contains(r.stderr(), "killing the suspended command") || strings.Contains(r.stderr(), "terminating the command")
	}
	serverstest.Until(t, "the job has begun", func() bool {
		_, err := os.Stat(filepath.Join(dir, "begun"))
		return err == nil || overdue() // a machine that stalls shows less
	})
	unlock := lockFolder(t, dir)
	defer unlock()
	serverstest.Until(t, "its time is up", overdue)
	unlock()
	r.end(124)
}
