package e2e

import (
	"io"
	"net/http"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/s3fence/s3fence/internal/base/scopename"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/installed"
	"github.com/s3fence/s3fence/internal/testhelp/proven"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/internal/testhelp/tier"
)

// These tests cover the results of runs that need signals, a server or the last release. script/results.txtar has the rest.

// alertOf returns the alert for one scope, which asks no default table for other scopes.
func alertOf(scope string) []string { return []string{"status", "--max-age", "26h", "--scope", scope} }

// A resultsUser has a URL scope whose first run has succeeded.
type resultsUser struct {
	user
	t     *testing.T
	scope string
}

// onEachCounter runs a test with the scope's counter in its bucket, and in a table.
func onEachCounter(t *testing.T, test func(u resultsUser)) {
	t.Helper()
	for _, counter := range []string{"bucket", "table"} {
		t.Run(counter, func(t *testing.T) {
			t.Parallel()
			u := aUser(t)
			url := u.url + "day=1/"
			if counter == "table" {
				u = u.with("AWS_ENDPOINT_URL_DYNAMODB", serverstest.SharedDynalite(t).URL)
				u.run(t, 0, "", "init", "--scope", url, "--issuer", "dynamodb://"+u.bucket)
			}
			u.run(t, 0, "", "run", url, "--", "true")
			test(resultsUser{u, t, url})
		})
	}
}

// job starts a run whose command waits for a line, and then runs a shell command.
func (u resultsUser) job(then string) *running {
	u.t.Helper()
	job := u.begin(u.t, "run", u.scope, "--ttl", "1h", "--", "sh", "-c", "echo begun; read line && "+then)
	job.line("begun")
	return job
}

func (u resultsUser) shows(text string, alert int) {
	u.t.Helper()
	u.run(u.t, 0, text, "status", "--scope", u.scope)
	u.run(u.t, alert, text, alertOf(u.scope)...)
}

// backdate moves the times in the list of owners into the past.
func (u resultsUser) backdate(by time.Duration) {
	u.t.Helper()
	key := engine.ScopeKey("", "claims", scopename.Of(u.scope))
	_, text, _ := runIn(u.t, u.env, "cat", u.url+key)
	text = regexp.MustCompile(`\d{4}-\d\d-\d\dT[\d:]+Z`).ReplaceAllStringFunc(text, func(s string) string {
		at, _ := time.Parse(time.RFC3339, s)
		return at.Add(-by).Format(time.RFC3339)
	})
	if _, err := u.client().PutObject(u.t.Context(), &s3.PutObjectInput{Bucket: &u.bucket, Key: &key, Body: strings.NewReader(text)}); err != nil {
		u.t.Fatal(err)
	}
}

func TestResultOfAKilledRun(t *testing.T) {
	t.Parallel()
	onEachCounter(t, func(u resultsUser) {
		job := u.job("true")
		job.send(syscall.SIGKILL)
		job.in.Close()
		job.end(-1)
		u.shows(`last run   2: began at \S+ and has not ended(.*\n)+.*: the last run of 1 scope has not ended`, 0)
		u.backdate(27 * time.Hour)
		u.shows(`has not ended`, 1)
		u.run(u.t, 0, "", "lease", "break", "--yes", u.scope)
		u.shows(`last run   2: began at \S+ and was replaced`, 1)
		u.run(u.t, 0, "", "run", u.scope, "--", "true")
		u.shows(`last run   4: succeeded(.*\n)+.*: nothing is wrong`, 0)
	})
}

func TestResultOfATerminatedRun(t *testing.T) {
	t.Parallel()
	onEachCounter(t, func(u resultsUser) {
		job := u.job("true")
		job.send(syscall.SIGTERM)
		job.end(143)
		u.shows(`last run   2: failed with exit code 143 `, 1)
	})
}

func TestResultOfAJobThatExitsWithZeroAtASignal(t *testing.T) {
	t.Parallel()
	onEachCounter(t, func(u resultsUser) {
		for _, c := range []struct {
			signal syscall.Signal
			result string
			alert  int
		}{
			{syscall.SIGTERM, "2: failed at ", 1},
			{syscall.SIGHUP, "3: succeeded at ", 0}, // a request to reload
			{syscall.SIGINT, "4: failed at ", 1},
		} {
			job := u.begin(u.t, "run", u.scope, "--", "sh", "-c", `trap "exit 0" TERM HUP INT; echo begun; read line; exit 1`)
			job.line("begun")
			job.send(c.signal)
			job.end(0)
			u.run(u.t, c.alert, "last run   "+c.result, alertOf(u.scope)...)
		}
	})
}

func TestSignalAfterTheJobKeepsItsSuccess(t *testing.T) {
	t.Parallel()
	var ending atomic.Pointer[running]
	u := aNewUser(t).behind(t, func(r *http.Request) bool {
		if r.URL.Query().Has("list-type") { // the bypass check
			if job := ending.Swap(nil); job != nil {
				job.send(syscall.SIGTERM)
				<-r.Context().Done()
				return true
			}
		}
		return false
	})
	proven.At(t, u.minio, u.bucket, u.env["AWS_ENDPOINT_URL"])
	url := u.url + "out/"
	job := u.begin(t, "run", url, "--", "sh", "-c", "echo begun; read line")
	job.line("begun")
	ending.Store(job)
	io.WriteString(job.in, "\n")
	job.end(0)
	if ending.Load() != nil {
		t.Fatal("the run got no signal")
	}
	u.run(t, 0, "last run   1: succeeded", alertOf(url)...)
}

func TestAlertForAKilledRun(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	dir := t.TempDir()
	env := []string{"S3FENCE_LOCAL=" + dir}
	says(t, env, 0, "init", "--scope", "named", "--exclusive", "s3://demo/named/") // its lease has no dates, as in a table
	for scope, name := range map[string]string{"named": "named", onCallURL: scopename.Of(onCallURL)} {
		says(t, env, 0, "run", "--scope", scope, "--", "true")
		job := begin(t, nil, env, "run", "--scope", scope, "--ttl", "1h", "--", "sh", "-c", "echo begun; "+whileRunLives)
		job.line("begun")
		job.send(syscall.SIGKILL)
		job.end(-1)
		says(t, env, 0, alertOf(scope)...)
		ageLease(t, dir, name)
		said := says(t, env, 1, alertOf(scope)...)
		if !strings.Contains(said, "the owner's heartbeat has stopped") || !strings.Contains(said, "has not ended, but its heartbeat has stopped") {
			t.Errorf("%s:\n%s", scope, said)
		}
	}
}

func TestResultAfterLeaseBreak(t *testing.T) {
	t.Parallel()
	onEachCounter(t, func(u resultsUser) {
		job := u.job("s3fence put main_test.go " + u.scope + "k")
		u.run(u.t, 0, "", "lease", "break", "--yes", u.scope)
		u.shows(`last run   2: began at \S+ and was replaced`, 1)
		io.WriteString(job.in, "\n")
		job.end(10)
		u.shows(`last run   2: was replaced by a newer owner, and ended at(.*\n)+.*: (the last run of 1 scope did not succeed|1 problem)`, 1)
	})
}

// The older run ends last, with or without noticing its successor.
func TestResultOfASuspendedRun(t *testing.T) {
	t.Parallel()
	onEachCounter(t, func(u resultsUser) {
		for _, c := range []struct {
			older            string
			olderEnds, newer int
			shows            string
		}{
			{"s3fence put main_test.go " + u.scope + "k", 10, 0, "3: succeeded"},
			{"true", 0, 3, "5: failed with exit code 3 "},
		} {
			job := u.job(c.older)
			job.send(syscall.SIGSTOP)
			u.run(u.t, c.newer, "", "run", u.scope, "--take-over", "--", "sh", "-c", "exit "+strconv.Itoa(c.newer))
			job.send(syscall.SIGCONT)
			io.WriteString(job.in, "\n")
			job.end(c.olderEnds)
			u.shows("last run   "+c.shows, min(c.newer, 1))
		}
	})
}

func TestResultOfABypass(t *testing.T) {
	t.Parallel()
	u := aUser(t)
	url := u.url + "out/"
	job := u.begin(t, "run", url, "--check-bypass", "--", "sh", "-c", "echo begun; read line")
	job.line("begun")
	if _, err := u.client().PutObject(t.Context(), &s3.PutObjectInput{Bucket: &u.bucket, Key: new("out/k"), Body: strings.NewReader("x")}); err != nil {
		t.Fatal(err)
	}
	io.WriteString(job.in, "\n")
	job.end(21)
	u.run(t, 1, "run 1 .* failed with exit code 21 ", alertOf(url)...)
}

// denying returns the user behind a proxy that denies the PUTs of keys that contain a text, while that is not empty.
func denying(t *testing.T, u user) (user, *atomic.Value) {
	t.Helper()
	text := new(atomic.Value)
	text.Store("")
	u = u.behind(t, func(r *http.Request) bool {
		denied := text.Load().(string)
		return r.Method == http.MethodPut && denied != "" && strings.Contains(r.URL.Path, denied)
	})
	proven.At(t, u.minio, u.bucket, u.env["AWS_ENDPOINT_URL"])
	return u, text
}

func TestResultThatCannotBeRecorded(t *testing.T) {
	t.Parallel()
	u, denied := denying(t, aNewUser(t))
	url := u.url + "out/"
	denied.Store("/claims/")
	for _, args := range [][]string{{"run", url, "--", "true"}, {"put", "--scope", url, "-", url + "k"}} {
		if said := u.run(t, 0, "", args...); strings.Count(said, "the result of this run was not recorded") != 1 {
			t.Errorf("%s does not warn once", args[0])
		}
	}
	u.run(t, 1, "no success is recorded", alertOf(url)...)
}

func TestResultOfAResumedUpload(t *testing.T) {
	t.Parallel()
	u, denied := denying(t, aNewUser(t))
	url := u.url + "out/"
	put := []string{"put", "-r", "--resume", filepath.Join(t.TempDir(), "journal"), "--scope", url, "testdata/roles", url}
	denied.Store("/out/url.txtar")
	u.run(t, 1, "", put...)
	u.run(t, 1, "run 1 .* failed with exit code 1 ", alertOf(url)...)
	denied.Store("")
	u.run(t, 0, "", put...)
	u.run(t, 0, "last run   1: succeeded", alertOf(url)...)
}

// The job's later steps have not run.
func TestResumedUploadIsNoSuccessOfItsJob(t *testing.T) {
	t.Parallel()
	u, denied := denying(t, aNewUser(t))
	url := u.url + "out/"
	put := []string{"put", "-r", "--resume", filepath.Join(t.TempDir(), "journal"), "testdata/roles", url}
	denied.Store("/out/url.txtar")
	u.run(t, 1, "", append([]string{"run", url, "--", exe()}, put...)...)
	denied.Store("")
	u.run(t, 0, "token 1 ", append(put, "--scope", url)...)
	u.run(t, 1, "run 1 .* failed with exit code 1 ", alertOf(url)...)
}

func TestAlertIgnoresSuccessesOutsideItsURL(t *testing.T) {
	t.Parallel()
	u := aNewUser(t)
	root := u.url + "team/"
	u = u.with("S3FENCE_NO_PROOF", "1", "S3FENCE_ISSUER", u.url, "S3FENCE_ROOT", root)
	u.run(t, 0, "", "init", "--scope", "other", "--exclusive", u.url+"other/")
	u.run(t, 0, "", "put", "--scope", "other", "-", u.url+"other/k")
	u.run(t, 1, "no success is recorded", "status", "--max-age", "26h", root)
	u.run(t, 0, "", "status", "--max-age", "26h", u.url+"other/")
	u.run(t, 0, "", "status", "--max-age", "26h", "--scope", "other")
}

// By this machine's clock, one of the two alerts would have the opposite result.
func TestAgesAreByTheStoresClock(t *testing.T) {
	t.Parallel()
	const maxAge = "2h"
	for _, ahead := range []time.Duration{-3 * time.Hour, 3 * time.Hour} {
		t.Run(ahead.String(), func(t *testing.T) {
			t.Parallel()
			u := resultsUser{user: withStoreAhead(t, ahead), t: t}
			u.scope = u.url + "out/"
			u.run(t, 0, "", "put", "--scope", u.scope, "-", u.scope+"k")
			u.run(t, 0, "", "status", "--max-age", maxAge, "--scope", u.scope)
			u.backdate(4 * time.Hour)
			u.run(t, 1, "the last success was at", "status", "--max-age", maxAge, "--scope", u.scope)
		})
	}
}

func TestAuditSinceADuration(t *testing.T) {
	t.Parallel()
	// The proxy does not shift the times in listings, so an object is three hours old on the store that is ahead.
	for ahead, code := range map[time.Duration]int{0: 1, 3 * time.Hour: 0} {
		u := withStoreAhead(t, ahead)
		_, err := serverstest.S3Client(u.minio).PutObject(t.Context(), &s3.PutObjectInput{Bucket: &u.bucket, Key: new("out/k"), Body: strings.NewReader("x")})
		if err != nil {
			t.Fatal(err)
		}
		u.run(t, code, "", "audit", "--since", "2h", u.url+"out/")
		u.run(t, 1, "unfenced", "audit", "--since", "1d", u.url+"out/")
		u.run(t, 2, "must be positive", "audit", "--since", "-2h", u.url+"out/")
		u.run(t, 2, "nor a duration such as 26h", "audit", "--since", "26", u.url+"out/")
	}
}

// runRelease runs a command of the release in dir, which must succeed.
func runRelease(t *testing.T, u user, dir string, args ...string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), filepath.Join(dir, "s3fence"), args...)
	cmd.Env = environment(t, u.environ()...)
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%q: %v\n%s", args, err, out)
	}
	return string(out)
}

func TestResultsBesideRelease017(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	old := func(u resultsUser, args ...string) string {
		return runRelease(u.t, u.user, installed.Release(u.t, "928cae8b"), args...)
	}
	onEachCounter(t, func(u resultsUser) {
		if said := old(u, "status", "--scope", u.scope); !strings.Contains(said, "owner      1: ") {
			u.t.Errorf("it does not read the list:\n%s", said)
		}
		old(u, "run", u.scope, "--", "true")
		u.shows(`last run   unknown\n(.*\n)*.*: (nothing is wrong|1 problem)`, 1)

		// A run that it has replaced ends later, and seems to succeed.
		job := u.job("true")
		old(u, "run", u.scope, "--take-over", "--", "true")
		io.WriteString(job.in, "\n")
		job.end(0)
		u.shows(`last run   unknown\n`, 1)

		u.run(u.t, 0, "", "run", u.scope, "--", "true")
		u.shows(`last run   5: succeeded`, 0)
	})
}

func TestStatusTakesNoMoreRequestsForEachScope(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	var requests atomic.Int64
	u := aNewUser(t).behind(t, func(*http.Request) bool { return requests.Add(1) < 0 }).with("S3FENCE_NO_PROOF", "1")
	u = u.with("S3FENCE_ISSUER", u.url)
	table := u.url + "table/"
	commands := []func(){
		func() { runRelease(t, u, installed.Release(t), "status", table) },
		func() { u.run(t, 0, "", "status", table) },
		func() { u.run(t, 0, "", "status", "--max-age", "26h", table) },
	}
	// Each command's cost is what 20 more scopes add.
	costs := make([]int64, len(commands))
	for day := range 22 {
		url := table + "day=" + strconv.Itoa(day) + "/"
		u.run(t, 0, "", "put", "--scope", url, "-", url+"k")
		for i, command := range commands {
			if day == 1 || day == 21 {
				requests.Store(0)
				command()
				costs[i] = requests.Load() - costs[i]
			}
		}
	}
	t.Log(costs)
	if costs[0] < 20 || costs[1] > costs[0] || costs[2] > costs[0] {
		t.Errorf("requests of the last release, of status and of the alert: %d", costs)
	}
}

// The README's set-up, in which only the table shows that the bucket has a scope.
func TestStatusWithoutAURL(t *testing.T) {
	t.Parallel()
	u := anUploader(t).asAdmin()
	url := u.url + "reports/"
	u.run(t, 0, "", "init", "--scope", url, "--issuer", "dynamodb://s3fence")
	u.run(t, 0, "", "put", "--scope", url, "-", url+"k")
	u.run(t, 0, `(?s)^`+url+`: exclusive.*last run   1: succeeded.*\n1 scope `, "status")
	remove := func(folder string) {
		key := engine.ScopeKey("", folder, scopename.Of(url))
		if _, err := u.client().DeleteObject(t.Context(), &s3.DeleteObjectInput{Bucket: &u.bucket, Key: &key}); err != nil {
			t.Fatal(err)
		}
	}
	remove("scopes")
	u.run(t, 1, `(?s)problem .*1 scope .*: 1 problem`, "status")

	// The table's item outlasts the removal of the bucket's state.
	remove("counters")
	remove("claims")
	u.run(t, 1, "the issuer has no scope", "status")
	u.run(t, 0, "", "init", "--scope", "named", "--exclusive", u.url+"named/")
	u.run(t, 0, `\n1 scope `, "status")
}

// The account enforces the policy for AWS on the store and on the table.
func TestMonitorOfAURLInATable(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	a := aTableAccount(t)
	table := a.url + "table/"
	day := table + "day=1/"
	policyOf := func(role string) string {
		return a.paste(t, "s3fence policy --role "+role+" --scope "+table+" --issuer "+fences)
	}
	a.run(t, 0, "", "init", "--scope", day, "--issuer", fences)
	a.run(t, 0, "", "run", a.url+"other/", "--issuer", fences, "--", "true")

	a.assume(t, policyOf("writer"))
	lacks(t, a.run(t, 0, "", "run", day, "--", "s3fence", "put", "-", day+"k"), "warning:")

	a.assume(t, policyOf("monitor"))
	for _, args := range [][]string{{"status", "--max-age", "26h", table}, alertOf(day), {"status", a.url}, {"status"}, {"audit", "--since", "26h", table}, {"lease", "show", day}} {
		lacks(t, a.run(t, 0, "", append(args, "--issuer", fences)...), "warning:")
	}
	for _, args := range [][]string{{"put", "--scope", day, "-", day + "k"}, {"claim", day}, {"leave", "--yes", day}} {
		a.run(t, 1, "", args...)
	}
	a.run(t, 0, "last run   1: succeeded", "status", "--scope", day)
}
