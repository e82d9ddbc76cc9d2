package e2e

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/s3fence/s3fence/internal/base/scopename"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/issuer"
	"github.com/s3fence/s3fence/internal/testhelp/tier"
	"github.com/s3fence/s3fence/localstack"
)

const onCallURL = "s3://demo/nightly/"

// whileRunLives is the end of a job that does not outlive a run which is killed.
const whileRunLives = `exec >/dev/null 2>&1; while kill -0 $PPID; do sleep 0.2; done`

// writingJob starts a run whose job has written an object and goes on, so that the run holds a permit.
func writingJob(t *testing.T, env []string, ttl string) *running {
	t.Helper()
	client, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	job := begin(t, nil, env, "run", onCallURL, "--ttl", ttl, "--", "sh", "-c",
		clientVariable+`=1 "$0" put $1part x >/dev/null && echo written; `+whileRunLives, client, onCallURL)
	job.line("written")
	return job
}

// says returns all that a command prints, and checks its exit code.
func says(t *testing.T, env []string, exit int, args ...string) string {
	t.Helper()
	r := begin(t, nil, env, args...)
	return r.end(exit) + r.stderr()
}

// ageLease stores the lease of a scope in the embedded store as if its last heartbeat were two hours old.
func ageLease(t *testing.T, dir, scope string) {
	t.Helper()
	then := func() time.Time { return time.Now().Add(-2 * time.Hour) }
	l, err := localstack.Open(dir, &localstack.Options{Now: then})
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	var leases issuer.LeaseStore = l
	if bucket, ofURL := scopename.Bucket(scope); ofURL {
		leases = issuer.NewS3(front.Unseal(l.Store(bucket)), "")
	}
	r, err := leases.Lease(t.Context(), scope)
	if err != nil {
		t.Fatal(err)
	}
	over := r.Version
	r.Version[0]++
	r.Beat = then()
	if _, err := leases.SwapLease(t.Context(), scope, over, r, engine.Record{}); err != nil {
		t.Fatal(err)
	}
}

// A job was killed while it wrote, and the next run is in the full wait. Every command tells whoever
// is on call the same, and none advises them to break the lease.
func TestOnCall(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	dir := t.TempDir()
	env := []string{"S3FENCE_LOCAL=" + dir}
	killed := writingJob(t, env, "1h")
	killed.send(syscall.SIGKILL)
	killed.end(-1)
	ageLease(t, dir, scopename.Of(onCallURL))
	afterKill := says(t, env, 0, "status", "s3://demo")
	for _, args := range [][]string{{"status", "s3://demo"}, {"lease", "show", onCallURL}} {
		if said := says(t, env, 0, args...); !strings.Contains(said, "expired; it was held by") {
			t.Errorf("%v before the next run:\n%s", args, said)
		}
	}

	if said := says(t, env, 2, "lease", "break", onCallURL); !strings.Contains(said, "the next run takes it without a break") {
		t.Errorf("lease break before the next run:\n%s", said)
	}

	next := begin(t, nil, env, "run", onCallURL, "--ttl", liveTTL, "--", "echo", "begun")
	next.says("nothing needs doing")
	end := regexp.MustCompile(`ends by itself at (\d\d:\d\d:\d\d UTC)`).FindStringSubmatch(next.stderr())
	if end == nil {
		t.Fatalf("the waiting run names no time:\n%s", next.stderr())
	}
	if !strings.Contains(afterKill, "heartbeat has stopped; the next owner can start at "+end[1]) || strings.Contains(afterKill, "nothing is wrong") {
		t.Errorf("the wait ends at %s, but status said:\n%s", end[1], afterKill)
	}
	sentence := regexp.MustCompile(fmt.Sprintf(`:%d waits until %s for the last writes of token 1 \(.* pid %d\) to expire, and then starts by itself`,
		next.Process.Pid, end[1], killed.Process.Pid))
	for _, tt := range []struct {
		exit int
		args []string
	}{
		{0, []string{"status", "s3://demo"}},
		{0, []string{"status", "--scope", onCallURL}},
		{0, []string{"lease", "show", onCallURL}},
		{17, []string{"run", onCallURL, "--", "true"}},
		{17, []string{"run", onCallURL, "--wait", "-1s", "--", "true"}},
		{17, []string{"token", "issue", "--scope", onCallURL}},
		{17, []string{"rm", "--no-wait", "--scope", onCallURL, onCallURL + "part"}},
		{17, []string{"put", "--no-wait", "--scope", onCallURL, "on_call_linux_test.go", onCallURL + "part"}},
		{2, []string{"lease", "break", onCallURL}},
	} {
		said := says(t, env, tt.exit, tt.args...)
		if !sentence.MatchString(said) || regexp.MustCompile(`s3fence lease break [-s]|--yes|nothing is wrong|hangs`).MatchString(said) {
			t.Errorf("%v:\n%s", tt.args, said)
		}
		refused := tt.exit == 17 // its own work is not done
		if strings.Contains(said, "nothing needs doing") == refused || strings.Contains(said, "try again") != refused {
			t.Errorf("%v has the wrong advice:\n%s", tt.args, said)
		}
	}
	if said := says(t, env, 0, "lease", "show", "--json", onCallURL); !strings.Contains(said, `"waits_for":"token 1 `) {
		t.Errorf("lease show --json:\n%s", said)
	}
	terminal := openShell(t, env...)
	terminal.enter("s3fence lease break " + onCallURL)
	terminal.waitFor("so nothing needs doing")
	terminal.waitFor("would not shorten the wait")
	terminal.waitFor("[y/N]")
	terminal.enter("n")
	terminal.waitFor("not confirmed")

	// The wait outlasts the run that began it.
	next.send(os.Interrupt)
	next.end(130)
	if said := says(t, env, 0, "status", "s3://demo"); !strings.Contains(said, "every new owner waits until "+end[1]) || strings.Contains(said, "needs doing") {
		t.Errorf("status without a run:\n%s", said)
	}
}

// A run that gives up before the wait ends, or is killed in it, never starts its job.
func TestOnCallWhenNobodyWillStart(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	dir := t.TempDir()
	env := []string{"S3FENCE_LOCAL=" + dir}
	says(t, env, 0, "init", "--scope", "s", "--exclusive", onCallURL) // its lease has no dates that show an expiry
	killed := writingJob(t, env, "1h")
	killed.send(syscall.SIGKILL)
	killed.end(-1)

	next := begin(t, nil, env, "run", onCallURL, "--take-over", "--ttl", "1h", "--timeout", "90s", "--", "true")
	next.says("but --timeout may stop this command first")
	next.send(syscall.SIGKILL)
	next.end(-1)
	ageLease(t, dir, "s")
	for _, tt := range []struct {
		exit int
		args []string
		want string
	}{
		{0, []string{"status", "s3://demo"}, "every new owner waits"},
		{0, []string{"lease", "show", onCallURL}, "every new owner waits"},
		{17, []string{"run", onCallURL, "--wait", "-1s", "--", "true"}, "check whether the owner is alive"},
		{2, []string{"lease", "break", onCallURL}, "--yes"},
	} {
		if said := says(t, env, tt.exit, tt.args...); !strings.Contains(said, tt.want) || strings.Contains(said, "needs doing") {
			t.Errorf("%v:\n%s", tt.args, said)
		}
	}
}

func TestWaitingRunSaysWhenTheJobStarts(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	env := embedded(t)
	frozen := writingJob(t, env, liveTTL)
	frozen.send(syscall.SIGSTOP)
	next := begin(t, nil, env, "run", onCallURL, "--take-over", "--", "echo", "begun")
	next.says("nothing needs doing")
	frozen.send(syscall.SIGCONT)
	next.line("begun")
	next.end(0)
	frozen.end(10)
	if !regexp.MustCompile(`the wait is over, and the job starts at \d\d:\d\d:\d\d UTC`).MatchString(next.stderr()) {
		t.Errorf("it said:\n%s", next.stderr())
	}
}

// An issuer without dates of its own, such as DynamoDB, can't show that a lease has expired.
func TestOverdueLeaseShowsItsAge(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	dir := jobStore(t)
	env := []string{"S3FENCE_LOCAL=" + dir, "S3FENCE_SCOPE=s"}
	killed := begin(t, nil, env, "run", "--guard-s3=false", "--ttl", "1h", "--", "sh", "-c", "echo begun; "+whileRunLives)
	killed.line("begun")
	killed.send(syscall.SIGKILL)
	killed.end(-1)
	ageLease(t, dir, "s")
	for _, args := range [][]string{{"status"}, {"lease", "show"}} {
		if said := says(t, env, 0, args...); !regexp.MustCompile(`\(2h\w+ ago\), ttl 1h`).MatchString(said) || strings.Contains(said, "expired") {
			t.Errorf("%v:\n%s", args, said)
		}
	}
}
