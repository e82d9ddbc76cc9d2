//go:build unix

package e2e

import (
	"bufio"
	"cmp"
	"context"
	"crypto/rand"
	"database/sql"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/s3fence/s3fence/internal/issuer"
	"github.com/s3fence/s3fence/internal/testhelp/faultproxy"
	"github.com/s3fence/s3fence/internal/testhelp/servers"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/internal/testhelp/tier"
	"github.com/s3fence/s3fence/localstack"
)

// A running is a running s3fence process.
type running struct {
	*exec.Cmd
	t   *testing.T
	in  io.WriteCloser
	out *bufio.Reader
	log string // the file with its standard error
}

// markVariable tells the processes of one command from all others.
const markVariable = "E2E_MARK"

// environment returns an environment with s3fence on its PATH.
func environment(t *testing.T, env ...string) []string {
	t.Helper()
	all := slices.DeleteFunc(os.Environ(), func(kv string) bool {
		return strings.HasPrefix(kv, "S3FENCE_") || strings.HasPrefix(kv, "AWS_")
	})
	all = append(all, "TMPDIR="+t.TempDir(), markVariable+"="+rand.Text())
	return append(all, env...)
}

// begin starts s3fence.
func begin(t *testing.T, attr *syscall.SysProcAttr, env []string, args ...string) *running {
	t.Helper()
	r := &running{t: t, Cmd: exec.CommandContext(t.Context(), exe(), args...)}
	r.Env = environment(t, env...)
	r.log = filepath.Join(t.TempDir(), "log")
	log, err := os.Create(r.log)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { log.Close() })
	r.Stderr = log
	in, err := r.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	out, err := r.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	r.in, r.out = in, bufio.NewReader(timeoutReader{out.(*os.File)})
	// Without the terminal of whoever runs the tests.
	r.SysProcAttr = cmp.Or(attr, &syscall.SysProcAttr{})
	r.SysProcAttr.Setsid = !r.SysProcAttr.Setpgid
	if err := r.Start(); err != nil {
		t.Fatal(err)
	}
	sweepOnFailure(t, r.Cmd)
	return r
}

// timeoutReader fails a Read that gets nothing for too long.
type timeoutReader struct{ f *os.File }

func (p timeoutReader) Read(b []byte) (int, error) {
	_ = p.f.SetReadDeadline(time.Now().Add(processTimeout))
	return p.f.Read(b)
}

// sweepOnFailure kills what a started command has left, if the test fails.
func sweepOnFailure(t *testing.T, cmd *exec.Cmd) {
	t.Cleanup(func() {
		if t.Failed() {
			sweep(cmd)
		}
	})
}

// sweep kills the processes that have the mark which environment gave to cmd, and the others of
// their sessions, unless that is ours.
func sweep(cmd *exec.Cmd) {
	var mark string
	for _, kv := range cmd.Env {
		if strings.HasPrefix(kv, markVariable+"=") {
			mark = kv
		}
	}
	out, _ := exec.Command("ps", "axeww", "-o", "pid=", "-o", "command=").Output()
	ours, _ := unix.Getsid(0)
	sessions, doomed := make(map[int]int), make(map[int]bool)
	var pids []int
	for line := range strings.Lines(string(out)) {
		words := strings.Fields(line)
		pid, _ := strconv.Atoi(words[0])
		session, err := unix.Getsid(pid)
		if err != nil || pid <= 0 {
			continue
		}
		if sessions[pid] = session; slices.Contains(words, mark) {
			pids, doomed[session] = append(pids, pid), session != ours && session != 0
		}
	}
	for pid, session := range sessions {
		if doomed[session] || slices.Contains(pids, pid) {
			_ = syscall.Kill(pid, syscall.SIGKILL)
		}
	}
}

// A test that fails leaves no process behind, wherever it has gone.
func TestSweep(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	r := begin(t, nil, jobEnv(t), "run", "--guard-s3=false", "--scope", "s", "--", "sh", "-c", `trap '' TERM HUP; (env -i sleep 600 &); echo ready; kill -STOP $$`)
	r.line("ready")
	sweep(r.Cmd)
	if _, err := io.ReadAll(r.out); err != nil { // it ends when all of them have
		t.Error(err)
	}
	if r.Wait() == nil { // run is killed, or sees its command killed
		t.Error("it succeeded")
	}
}

func (r *running) stderr() string {
	r.t.Helper()
	b, err := os.ReadFile(r.log)
	if err != nil {
		r.t.Fatal(err)
	}
	return string(b)
}

// line waits for the next line and returns the text after its first word.
func (r *running) line(word string) string {
	r.t.Helper()
	s, err := r.out.ReadString('\n')
	rest, ok := strings.CutPrefix(strings.TrimSuffix(s, "\n"), word)
	if err != nil || !ok {
		r.t.Fatalf("got %q, %v, want %s; standard error:\n%s", s, err, word, r.stderr())
	}
	return strings.TrimSpace(rest)
}

// end waits for the process and all processes that share its output.
func (r *running) end(want int) (rest string) {
	r.t.Helper()
	b, err := io.ReadAll(r.out)
	if err != nil {
		r.t.Fatalf("%v, after %q; standard error:\n%s", err, b, r.stderr())
	}
	err = r.Wait()
	if exit := new(exec.ExitError); err != nil && !errors.As(err, &exit) {
		r.t.Error(err)
	}
	if got := r.ProcessState.ExitCode(); got != want {
		r.t.Errorf("exit code %d, want %d; said %q and\n%s", got, want, b, r.stderr())
	}
	return string(b)
}

func (r *running) send(s os.Signal) {
	r.t.Helper()
	if err := r.Process.Signal(s); err != nil {
		r.t.Fatal(err)
	}
}

func number(t *testing.T, s string) int {
	t.Helper()
	n, err := strconv.Atoi(s)
	if err != nil {
		t.Fatal(err)
	}
	return n
}

func kill(t *testing.T, pid int, s syscall.Signal) {
	t.Helper()
	if err := syscall.Kill(pid, s); err != nil {
		t.Fatalf("kill %d %v: %v", pid, s, err)
	}
}

func groupOf(t *testing.T, pid int) int {
	t.Helper()
	group, err := syscall.Getpgid(pid)
	if err != nil {
		t.Fatal(err)
	}
	return group
}

// wantStopped waits until the process is stopped.
func wantStopped(t *testing.T, pid int) {
	t.Helper()
	serverstest.Until(t, fmt.Sprintf("process %d is stopped", pid), func() bool {
		b, err := exec.CommandContext(t.Context(), "ps", "-o", "stat=", "-p", strconv.Itoa(pid)).Output()
		if err != nil {
			t.Fatalf("ps: %v", err)
		}
		return strings.HasPrefix(string(b), "T")
	})
}

func leaseOf(t *testing.T, dir, scope string) issuer.LeaseRecord {
	t.Helper()
	l, err := localstack.Open(dir, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	r, err := l.Lease(t.Context(), scope)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

func wantReleased(t *testing.T, dir string) {
	t.Helper()
	if r := leaseOf(t, dir, "s"); !r.Released {
		t.Errorf("the lease was not given back: %+v", r)
	}
}

// Case 19: the holder and its command are stopped until the lease expires, and another
// owner takes over and writes. When the holder wakes, its first write is refused, whether
// or not the new owner wrote that key. The command and its children are terminated.
func TestRunStopped(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	dir := jobStore(t)
	env := []string{"S3FENCE_LOCAL=" + dir, "S3FENCE_ROOT=s3://demo"}
	one := begin(t, nil, env, "run", "--scope", "s", "--ttl", liveTTL, "--grace", "100ms", "--", "sh", "-c", `
		trap '' TERM
		echo old | s3fence put - s3://demo/k >/dev/null || exit 1
		echo ready $$
		read go
		echo late | s3fence put --sequence 2 - s3://demo/k; echo put $?
		echo late | s3fence put - s3://demo/other; echo put $?
		sleep 600`)
	group := -groupOf(t, number(t, one.line("ready")))
	// Not in the middle of a heartbeat, while it holds the folder's lock.
	v := leaseOf(t, dir, "s").Version
	serverstest.Until(t, "a heartbeat is there", func() bool { return leaseOf(t, dir, "s").Version != v })
	kill(t, one.Process.Pid, syscall.SIGSTOP)
	kill(t, group, syscall.SIGSTOP)

	two := begin(t, nil, env, "run", "--scope", "s", "--wait", "10m", "--", "sh", "-c",
		`echo new | s3fence put - s3://demo/k; echo put $?`)
	two.line("replaced s3://demo/k: token 2 ")
	two.line("put 0")
	two.end(0)

	kill(t, group, syscall.SIGCONT)
	if _, err := io.WriteString(one.in, "go\n"); err != nil {
		t.Fatal(err)
	}
	one.line("put 10")
	one.line("put 10")
	one.send(syscall.SIGCONT)
	one.end(10)
	if s := one.stderr(); !strings.Contains(s, "stale token 1 for s3://demo/k: ") || !strings.Contains(s, "s3fence: lease lost: scope s, token 1: ") {
		t.Errorf("it said:\n%s", s)
	}
	three := begin(t, nil, env, "cat", "s3://demo/k")
	three.line("new")
	three.end(0)
	wantReleased(t, dir)
}

// lockFolder blocks all other writers of the embedded folder.
func lockFolder(t *testing.T, dir string) (unlock func()) {
	t.Helper()
	db, err := sql.Open("sqlite", filepath.Join(dir, "s3fence.db"))
	if err != nil {
		t.Fatal(err)
	}
	db.SetMaxOpenConns(1)
	if _, err := db.ExecContext(t.Context(), "PRAGMA busy_timeout = 30000; BEGIN IMMEDIATE"); err != nil {
		t.Fatal(err)
	}
	return sync.OnceFunc(func() {
		if _, err := db.ExecContext(context.Background(), "ROLLBACK"); err != nil {
			t.Error(err)
		}
		if err := db.Close(); err != nil {
			t.Error(err)
		}
	})
}

// Case 20: renewal fails for longer than the lease, and another process ends it. The command gets
// TERM. If it or its children do not exit, they get KILL.
func TestRunLosesLease(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	// The cases spend their time waiting, so they share this test's place among the parallel ones.
	var cases sync.WaitGroup
	defer cases.Wait()
	for name, tt := range map[string]struct{ script, last string }{
		"ends":                {`trap 'echo TERM; exit 0' TERM; echo ready; while :; do sleep 0.05; done`, ""},
		"begins again":        {`[ -e "$S3FENCE_LOCAL/begun" ] && { echo again; exit 0; }; touch "$S3FENCE_LOCAL/begun"; trap 'echo TERM; exit 0' TERM; echo ready; while :; do sleep 0.05; done`, ""},
		"does not end":        {`trap 'echo TERM' TERM; echo ready; while :; do sleep 0.05; done`, ""},
		"its child does not":  {`sh -c 'trap "" TERM; exec sleep 600' & trap 'echo TERM; exit 0' TERM; echo ready; while :; do sleep 0.05; done`, ""},
		"is stopped":          {`trap 'echo TERM; exit 0' TERM; echo ready; kill -STOP $$; while :; do sleep 0.05; done`, ""},
		"goes on for a while": {`trap 'echo TERM; sleep 0.2; echo done; exit 0' TERM; echo ready; while :; do sleep 0.05; done`, "done\n"},
	} {
		test := func(t *testing.T) {
			dir := jobStore(t)
			grace := "10m"
			if strings.Contains(name, "does not") { // only KILL ends these
				grace = liveTTL
			}
			r := begin(t, nil, []string{"S3FENCE_LOCAL=" + dir}, "run", "--guard-s3=false", "--scope", "s", "--ttl", liveTTL, "--grace", grace, "--", "sh", "-c", tt.script)
			r.line("ready")
			endLocalLease(t, dir, "s")
			r.line("TERM")
			if rest := r.end(10); rest != tt.last {
				t.Errorf("it said %q, want %q", rest, tt.last)
			}
			if s := r.stderr(); !strings.Contains(s, "s3fence: lease lost: scope s, token 1: it was not renewed in time") {
				t.Errorf("it said:\n%s", s)
			}
			if s := r.stderr(); strings.Contains(s, "sh -c") {
				t.Errorf("it has logged the job's arguments:\n%s", s)
			}
			wantReleased(t, dir)
			if name == "begins again" {
				said := strings.Replace(r.stderr(), " -- CMD\n", ` -- sh -c "$JOB"`+"\n", 1)
				if exit, stdout, _ := runHint(t, "new-lease", said, "", "S3FENCE_LOCAL="+dir, "JOB="+tt.script); exit != 0 || stdout != "again\n" {
					t.Errorf("exit code %d, %q", exit, stdout)
				}
			}
		}
		cases.Go(func() { t.Run(name, test) })
	}
}

// Every signal reaches the command exactly once, and its exit code is passed on.
func TestRunSignals(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	dir := jobStore(t)
	env := []string{"S3FENCE_LOCAL=" + dir}
	t.Run("caught", func(t *testing.T) {
		script := `for s in INT TERM HUP USR1 USR2 WINCH; do trap "echo $s" $s; done; trap 'exit 42' QUIT; echo ready; while :; do sleep 0.05; done`
		r := begin(t, nil, env, "run", "--guard-s3=false", "--scope", "s", "--", "sh", "-c", script)
		r.line("ready")
		for _, s := range []struct {
			signal syscall.Signal
			name   string
		}{
			{syscall.SIGINT, "INT"}, {syscall.SIGINT, "INT"}, {syscall.SIGTERM, "TERM"}, {syscall.SIGTERM, "TERM"}, {syscall.SIGHUP, "HUP"},
			{syscall.SIGUSR1, "USR1"}, {syscall.SIGUSR2, "USR2"}, {syscall.SIGWINCH, "WINCH"}, {syscall.SIGINT, "INT"},
		} {
			r.send(s.signal)
			r.line(s.name)
		}
		if leaseOf(t, dir, "s").Released {
			t.Error("the lease was given back while the command ran")
		}
		r.send(syscall.SIGQUIT)
		if rest := r.end(42); rest != "" {
			t.Errorf("more than was sent: %q", rest)
		}
		wantReleased(t, dir)
	})
	for _, s := range []syscall.Signal{syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP, syscall.SIGUSR1, syscall.SIGQUIT} {
		t.Run(s.String(), func(t *testing.T) {
			r := begin(t, nil, env, "run", "--guard-s3=false", "--scope", "s", "--", "sh", "-c", "ulimit -c 0; echo ready; exec sleep 600")
			r.line("ready")
			r.send(s)
			r.end(128 + int(s))
			wantReleased(t, dir)
		})
	}
	for _, s := range []syscall.Signal{syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP, syscall.SIGQUIT} {
		t.Run(s.String()+" to one that is stopped", func(t *testing.T) {
			r := begin(t, nil, env, "run", "--guard-s3=false", "--scope", "s", "--", "sh", "-c", "ulimit -c 0; echo ready $$; kill -STOP $$; exit 5")
			wantStopped(t, number(t, r.line("ready")))
			r.send(s)
			r.end(128 + int(s))
			wantReleased(t, dir)
		})
	}
	t.Run("in vain", func(t *testing.T) { // while it waits for the lease
		one := begin(t, nil, env, "run", "--guard-s3=false", "--scope", "s", "--", "sh", "-c", "echo ready; read go")
		one.line("ready")
		two := begin(t, nil, env, "run", "--guard-s3=false", "--scope", "s", "--wait", "10m", "-v", "--", "echo", "not run")
		serverstest.Until(t, "it waits", func() bool { return strings.Contains(two.stderr(), "lease is held") })
		two.send(syscall.SIGTERM)
		if out := two.end(130); out != "" {
			t.Errorf("it said %q", out)
		}
		if s := two.stderr(); !strings.Contains(s, `s3fence: interrupted before the command "echo" started: `) {
			t.Errorf("it said:\n%s", s)
		}
		if err := one.in.Close(); err != nil {
			t.Error(err)
		}
		one.end(1)
	})
}

// Under nohup a hangup ends neither run nor its command.
func TestRunNohup(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), processTimeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, "nohup", exe(), "run", "--guard-s3=false", "-q", "--scope", "s", "--", "sh", "-c", "kill -HUP $PPID $$; sleep 0.2; echo survived")
	cmd.Env = environment(t, "S3FENCE_LOCAL="+jobStore(t))
	if out, err := cmd.CombinedOutput(); err != nil || string(out) != "survived\n" {
		t.Errorf("%v: %s", err, out)
	}
}

// checkpoint is a job below a wrapper. After a signal it waits until the wrapper is gone, and
// writes once more.
const checkpoint = `
	trap 'while kill -0 $PPID 2>/dev/null; do sleep 0.05; done; sleep 0.3
		` + clientVariable + `=1 "$CLIENT" put s3://demo/checkpoint last && echo saved; s3fence lease show; exit' TERM INT
	echo ready; while :; do sleep 0.05; done`

func testClient(t *testing.T) string {
	t.Helper()
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	return self
}

// After TERM, the processes below the command keep the endpoint and the lease for --grace.
func TestRunWaitsForTheGroup(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	wrapped := func(t *testing.T, grace, job string) (*running, string) {
		t.Helper()
		dir := jobStore(t)
		r := begin(t, nil, []string{"S3FENCE_LOCAL=" + dir, "JOB=" + job, "CLIENT=" + testClient(t), "AWS_EC2_METADATA_DISABLED=true"},
			"run", "--scope", "s", "--root", "s3://demo", "--guard-s3", "--grace", grace, "--", "sh", "-c", `sh -c "$JOB"; echo not reached`)
		r.line("ready")
		r.send(syscall.SIGTERM)
		return r, dir
	}
	t.Run("it saves", func(t *testing.T) {
		r, dir := wrapped(t, "10m", checkpoint)
		r.line("saved")
		r.line("scope s is held by")
		r.end(143)
		wantReleased(t, dir)
	})
	t.Run("it does not end", func(t *testing.T) {
		r, dir := wrapped(t, "100ms", "trap '' TERM; echo ready; exec sleep 600")
		r.end(143)
		wantReleased(t, dir)
	})
}

// A killed run leaves its lease to expire. The lease can't be taken before then.
func TestRunKilled(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	dir := jobStore(t)
	env := []string{"S3FENCE_LOCAL=" + dir}
	one := begin(t, nil, env, "run", "--guard-s3=false", "--scope", "s", "--ttl", "1h", "--", "sh", "-c", "echo ready; read go")
	one.line("ready")
	one.send(syscall.SIGKILL)
	two := begin(t, nil, env, "run", "--guard-s3=false", "--scope", "s", "--wait", "-1s", "--", "true")
	two.end(17)
	if s := two.stderr(); !strings.Contains(s, leaseOf(t, dir, "s").Owner) || !strings.Contains(s, "with token 1 since ") {
		t.Errorf("it does not say who holds it:\n%s", s)
	}
	if err := one.in.Close(); err != nil { // ends the orphan
		t.Error(err)
	}
	one.end(-1)
	expireLocalLease(t, dir, "s")
	three := begin(t, nil, env, "run", "--guard-s3=false", "--scope", "s", "--", "sh", "-c", "echo $S3FENCE_TOKEN")
	if got := three.line("x1:"); !strings.Contains(got, ":s:00000000000000000002:") {
		t.Errorf("token x1:%s", got)
	}
	three.end(0)
}

// Case 20 with DynamoDB, behind a proxy that makes it stop responding. The job is suspended before a
// successor starts, and never wakes up.
func TestRunRenewalFails(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	d := serverstest.SharedDynalite(t)
	m := serverstest.SharedMinIO(t)
	dynamoEnv := func(s *servers.Server) []string {
		env := []string{"S3FENCE_NO_PROOF=1"}
		for k, v := range serverEnv(m, s) {
			env = append(env, k+"="+v)
		}
		return env
	}
	for name, kind := range map[string]faultproxy.Kind{"resets": faultproxy.Reset, "hangs": faultproxy.Hold} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			bucket := serverstest.Name(t)
			makeBuckets(t, m, bucket)
			table := "dynamodb://" + bucket
			begin(t, nil, dynamoEnv(d), "init", "--issuer", table, "--scope", "s", "--exclusive", "s3://"+bucket+"/out/").end(0)
			p, err := faultproxy.New(d.URL)
			if err != nil {
				t.Fatal(err)
			}
			defer p.Close()
			r := begin(t, nil, dynamoEnv(serverstest.At(d, p.URL())), "run", "--guard-s3=false", "--issuer", table, "--scope", "s", "--ttl", briefTTL, "--grace", "10m", "--", "sh", "-c",
				`trap 'echo TERM; exit' TERM; echo ready $S3FENCE_ISSUER; echo job $$; read go`)
			if got := r.line("ready"); got != table {
				t.Errorf("the command's issuer is %q", got)
			}
			job := number(t, r.line("job"))
			cut := p.Add(faultproxy.Rule{Op: "UpdateItem", Times: faultproxy.Forever, Fault: faultproxy.Fault{Kind: kind}})
			wantStopped(t, job)
			begin(t, nil, dynamoEnv(d), "run", "--guard-s3=false", "--issuer", table, "--scope", "s", "--wait", "10m", "--", "true").end(0)
			// If run has found the successor's claim, it has already killed the job, and ps prints nothing.
			state, _ := exec.CommandContext(t.Context(), "ps", "-o", "stat=", "-p", strconv.Itoa(job)).Output()
			if len(state) > 0 && state[0] != 'T' && state[0] != 'Z' {
				t.Errorf("the job has the state %s", state)
			}
			cut.Remove()
			if said := r.end(10); said != "" {
				t.Errorf("the job woke up, and said %q", said)
			}
			// Either a heartbeat or a read of the fence is the first to find the successor.
			submatch(t, `s3fence: lease lost: scope s, token 1: (taken over|the scope is claimed with 2) by `, r.stderr())
		})
	}
}
