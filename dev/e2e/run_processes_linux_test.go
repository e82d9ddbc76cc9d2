package e2e

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/s3fence/s3fence/internal/testhelp/installed"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/internal/testhelp/tier"
)

// descendants returns the processes below pid, parents first.
func descendants(pid int) []int {
	children := make(map[string][]int)
	entries, _ := os.ReadDir("/proc")
	for _, e := range entries {
		if child, err := strconv.Atoi(e.Name()); err == nil {
			if stat := statOf(child); len(stat) > 1 {
				children[stat[1]] = append(children[stat[1]], child)
			}
		}
	}
	all := []int{pid}
	for i := 0; i < len(all); i++ {
		all = append(all, children[strconv.Itoa(all[i])]...)
	}
	return all[1:]
}

func awaitWitnesses(t *testing.T, run int) {
	t.Helper()
	serverstest.Until(t, "run has its two witnesses", func() bool {
		n := 0
		for _, pid := range descendants(run) {
			if name, _ := os.ReadFile(fmt.Sprintf("/proc/%d/comm", pid)); string(name) == "cat\n" {
				n++
			}
		}
		return n == 2
	})
}

// isPending reports whether a signal waits for a process.
func isPending(pid int, s syscall.Signal) bool {
	status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	_, rest, _ := strings.Cut(string(status), "ShdPnd:")
	var mask uint64
	_, _ = fmt.Sscanf(rest, "%x", &mask) // it stays 0
	return mask&(1<<(s-1)) != 0
}

// signalNamer is a job that names the signals that it gets, and ends with a file. It exits 0
// even if a signal has ended its last sleep.
const signalNamer = `for s in TERM USR1 WINCH; do trap "echo $0 $s" $s; done; echo $0 ready $$ $PPID
	until [ -e $S3FENCE_LOCAL/end ]; do sleep 0.05; done; exit 0`

// systemd stops a unit with a TERM for each of its processes. None gets a second one from run.
func TestTermForEveryProcess(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	const script = `setsid sh -c "$NAMER" stray >$S3FENCE_LOCAL/stray & exec sh -c "$NAMER" job`
	story := func(t *testing.T, dir string, run int, expect func(string)) {
		stray := func() string {
			text, _ := os.ReadFile(filepath.Join(dir, "stray"))
			return string(text)
		}
		serverstest.Until(t, "the stray is ready", func() bool { return strings.Contains(stray(), "ready") })
		awaitWitnesses(t, run)
		// run is stopped meanwhile, so that this test may be as slow as it likes.
		kill(t, run, syscall.SIGSTOP)
		wantStopped(t, run)
		kill(t, run, syscall.SIGTERM)
		for _, pid := range descendants(run) {
			_ = syscall.Kill(pid, syscall.SIGTERM) // a sleep may be over
		}
		expect("job TERM")
		serverstest.Until(t, "the stray has got TERM", func() bool { return strings.Contains(stray(), "TERM") })
		kill(t, run, syscall.SIGCONT)
		for range 2 { // the first may overtake the TERM
			kill(t, run, syscall.SIGUSR1)
			expect("job USR1")
		}
		if n := strings.Count(stray(), "TERM"); n != 1 {
			t.Errorf("the stray got TERM %d times", n)
		}
		kill(t, run, syscall.SIGTERM) // for run alone
		expect("job TERM")
		if err := os.WriteFile(filepath.Join(dir, "end"), nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	t.Run("without a terminal", func(t *testing.T) {
		t.Parallel()
		dir := jobStore(t)
		r := begin(t, nil, []string{"S3FENCE_LOCAL=" + dir, "NAMER=" + signalNamer}, "run", "--guard-s3=false", "--scope", "s", "--ttl", "1h", "--grace", "10m", "--", "sh", "-c", script)
		r.line("job ready")
		story(t, dir, r.Process.Pid, func(want string) { r.line(want) })
		r.end(0)
	})
	t.Run("with a terminal", func(t *testing.T) {
		t.Parallel()
		s, dir := scripted(t, `s3fence run --ttl 1h --grace 10m -- sh -c '`+script+`'; echo code $?`, "NAMER="+signalNamer)
		s.waitFor("job ready ")
		_, run, _ := strings.Cut(s.waitFor("\r\n"), " ")
		story(t, dir, number(t, run), func(want string) {
			if said := s.waitFor(want); strings.Contains(said, "job ") {
				t.Fatalf("%q before %s", said, want)
			}
		})
		s.waitFor("code 0")
	})
}

// run passes signals on one at a time, so the TERM for every process may have to wait for its turn. However
// long that takes, the job gets no second one.
func TestTermBehindOtherSignals(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	dir := jobStore(t)
	r := begin(t, nil, []string{"S3FENCE_LOCAL=" + dir}, "run", "--guard-s3=false", "--scope", "s", "--ttl", "1h", "--single-child", "--",
		"sh", "-c", `trap : HUP INT QUIT USR2; `+signalNamer, "job")
	r.line("job ready")
	run := r.Process.Pid
	awaitWitnesses(t, run)
	kill(t, run, syscall.SIGSTOP)
	wantStopped(t, run)
	for _, s := range []syscall.Signal{syscall.SIGHUP, syscall.SIGINT, syscall.SIGQUIT, syscall.SIGUSR1, syscall.SIGUSR2, syscall.SIGTERM} {
		kill(t, run, s)
	}
	for _, pid := range descendants(run) {
		_ = syscall.Kill(pid, syscall.SIGTERM) // a sleep may be over
	}
	r.line("job TERM")
	kill(t, run, syscall.SIGCONT)
	r.line("job USR1")
	kill(t, run, syscall.SIGUSR1) // it waits behind the TERM
	r.line("job USR1")
	if err := os.WriteFile(filepath.Join(dir, "end"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if said := r.end(0); said != "" {
		t.Errorf("it also said %q", said)
	}
}

// A program that manages its workers gets the signals, and they don't.
func TestSingleChild(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	const script = `sh -c "$NAMER" worker & exec sh -c "$NAMER" main`
	start := func(t *testing.T) (r *running, dir string, main int) {
		dir = jobStore(t)
		r = begin(t, nil, []string{"S3FENCE_LOCAL=" + dir, "NAMER=" + signalNamer},
			"run", "--guard-s3=false", "--scope", "s", "--ttl", liveTTL, "--grace", "10m", "--single-child", "--", "sh", "-c", script)
		for range 2 {
			if words := strings.Fields(r.line("")); words[0] == "main" {
				main = number(t, words[2])
			}
		}
		return r, dir, main
	}
	finish := func(r *running, dir string, exit int) {
		if err := os.WriteFile(filepath.Join(dir, "end"), nil, 0o600); err != nil {
			r.t.Fatal(err)
		}
		if said := r.end(exit); said != "" {
			r.t.Errorf("it also said %q", said)
		}
	}
	t.Run("signals", func(t *testing.T) {
		t.Parallel()
		r, dir, _ := start(t)
		for name, s := range map[string]syscall.Signal{"TERM": syscall.SIGTERM, "USR1": syscall.SIGUSR1, "WINCH": syscall.SIGWINCH} {
			r.send(s)
			r.line("main " + name)
		}
		finish(r, dir, 0)
	})
	t.Run("the lease is lost", func(t *testing.T) {
		t.Parallel()
		r, dir, main := start(t)
		endLocalLease(t, dir, "s")
		r.line("main TERM")
		kill(t, main, syscall.SIGKILL)
		r.line("worker TERM")
		finish(r, dir, 10)
	})
}

// An upload that outlives its script keeps the endpoint and the lease, and gets no signal.
func TestUploadOutlivesItsScript(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	const upload = `exec 3<&0 4>&1; echo rows | tee >(exec >&4; text=$(cat); while kill -0 $$ 2>/dev/null; do sleep 0.05; done
		echo alone; read go <&3; $JOB put s3://demo/out/log $text; echo done) >/dev/null`
	start := func(t *testing.T, flags ...string) (*running, []string) {
		env := exclusiveEnv(t)
		r := begin(t, nil, env, append(append([]string{"run", "--guard-s3"}, flags...), "--", "bash", "-c", upload)...)
		r.line("alone")
		return r, env
	}
	const left = "a background process of the command was"
	t.Run("in time", func(t *testing.T) {
		t.Parallel()
		r, env := start(t, "--grace", "10m")
		if said := s3fenceSays(t, env, "lease", "show"); !strings.Contains(said, "is held by") {
			t.Errorf("the lease: %s", said)
		}
		fmt.Fprintln(r.in)
		r.end(0)
		if got := s3fenceSays(t, env, "cat", "s3://demo/out/log"); got != "rows" || strings.Contains(r.stderr(), left) {
			t.Errorf("the object is %q, and it said:\n%s", got, r.stderr())
		}
	})
	isStopped := func(r *running) {
		if said := r.end(1); said != "" {
			r.t.Errorf("the upload said %q", said)
		}
		r.says(left)
	}
	t.Run("too late", func(t *testing.T) {
		t.Parallel()
		r, _ := start(t, "--grace", "100ms", "-q")
		isStopped(r)
	})
	t.Run("the wait is ended", func(t *testing.T) {
		t.Parallel()
		r, _ := start(t, "--grace", "10m", "-v")
		r.says("the command has ended")
		r.send(syscall.SIGTERM)
		r.says("repeat the signal")
		r.send(syscall.SIGTERM)
		isStopped(r)
	})
}

// publicDir returns a folder that every user may write.
func publicDir(t *testing.T) string {
	t.Helper()
	dir, err := os.MkdirTemp("/tmp", "s3fence-public-")
	if err = errors.Join(err, os.Chmod(dir, 0o777|os.ModeSticky)); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	return dir
}

// A job writes with lent credentials, through the endpoint and with s3fence, before and after the
// temporary files are cleaned. If the test is root's, the job becomes another user first.
func TestDroppedRootAndCleanedFolder(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	m := serverstest.SharedMinIO(t)
	makeBuckets(t, m, "run-dropped")
	source := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintf(w, `{"Version":1,"AccessKeyId":%q,"SecretAccessKey":%q}`, m.AccessKey, m.SecretKey)
	}))
	defer source.Close()
	home := publicDir(t)
	tmp := publicDir(t)
	config := "[profile job]\nregion = us-east-1\ncredential_process = env " + clientVariable + "=1 " + testClient(t) + " fetch " + source.URL + "\n"
	s := &story{t: t}
	s.write(filepath.Join(home, "config"), config)
	env := []string{
		"HOME=" + home, "TMPDIR=" + tmp, "AWS_CONFIG_FILE=" + home + "/config", "AWS_PROFILE=job", "AWS_ENDPOINT_URL_S3=" + m.URL,
		"AWS_EC2_METADATA_DISABLED=true", "S3FENCE_NO_PROOF=1", "S3FENCE_ISSUER=s3://run-dropped", "S3FENCE_SCOPE=s",
	}
	begin(t, nil, env, "init", "--exclusive", "s3://run-dropped/out/").end(0)
	// The other user can't enter the folders of the programs, so it gets them as open files.
	drop := `exec 5<` + testClient(t) + ` 6<` + exe() + `; exec `
	if os.Geteuid() == 0 {
		drop += installed.OnPath(t, "setpriv") + " --reuid 65534 --regid 65534 --clear-groups "
	}
	if err := os.Chmod(filepath.Join(home, "config"), 0o644); err != nil {
		t.Fatal(err)
	}
	job := `write() { ` + clientVariable + `=1 /dev/fd/5 put $0 $1; echo $1 | /dev/fd/6 put -q - $0; }
		write before; echo ready; read go
		until [ -e $AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE ] && [ -e $AWS_CONFIG_FILE ]; do sleep 0.05; done
		write after; echo x | /dev/fd/6 put - s3://run-dropped/elsewhere || true`
	r := begin(t, nil, append(env, "JOB="+job), "run", "--guard-s3", "--fail-on-refused", "--", "sh", "-c", drop+`sh -ec "$JOB" s3://run-dropped/out/k`)
	r.line("ready")
	folders, _ := filepath.Glob(tmp + "/s3fence-run-*")
	if len(folders) != 1 {
		t.Fatalf("the folders are %v", folders)
	}
	if err := os.Rename(folders[0], filepath.Join(home, "cleaned")); err != nil {
		t.Fatal(err)
	}
	fmt.Fprintln(r.in)
	r.end(22) // the note of the refusal has arrived
	if got := s3fenceSays(t, env, "stat", "--json", "s3://run-dropped/out/k"); !strings.Contains(got, `"sequence":4,`) {
		t.Errorf("the object is %s; it said:\n%s", got, r.stderr())
	}
	if left, _ := os.ReadDir(tmp); len(left) > 0 {
		t.Errorf("it left %v", left)
	}
}
