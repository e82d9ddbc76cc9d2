package e2e

import (
	"bytes"
	"context"
	"errors"
	"net/http"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/s3fence/s3fence"
	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/testhelp/faultproxy"
	"github.com/s3fence/s3fence/internal/testhelp/installed"
	"github.com/s3fence/s3fence/internal/testhelp/policytest"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/internal/testhelp/tier"
)

// A worker that took its token before a put or an rm can't undo it.
func TestCommandsSupersedeAPausedWorker(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	p, _ := withWorkersScope(t)
	dir := folderOf(t, map[string][]byte{"k": []byte("x")})
	for i, step := range []struct {
		want string
		args []string
	}{
		{"x", []string{"put", "-", p.file}},
		{"", []string{"rm", p.file}},
		{"", []string{"rm", "--absent", p.file}},
		{"x", []string{"put", "-r", dir, p.scope}},
		{"x", []string{"put", "--from-command", p.file, "--", "printf", "x"}},
		{"", []string{"rm", "-r", p.scope}},
	} {
		paused := p.beginEvent(strings.Repeat("e", i+1))
		p.exporting("S3FENCE_SCOPE", p.scope).run(t, 0, "", step.args...)
		res, err := paused.Put(t.Context(), "out/k", s3fence.Bytes([]byte("old")), nil)
		if got := p.read("out/k"); err != nil || res.Outcome != "superseded" || got != step.want {
			t.Errorf("after %q, the worker gets %q, %v, and the key holds %q", step.args, res.Outcome, err, got)
		}
	}
	if left := p.objects("out/"); len(left) > 0 {
		t.Errorf("a listing shows %v", left)
	}
}

// The token comes before the command's output and before the listing, so a worker that begins later wins.
func TestLaterWorkerSupersedesACommand(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	p, _ := withWorkersScope(t)
	overtake := func(event string) {
		_, err := p.beginEvent(event).Put(t.Context(), "out/k", s3fence.Bytes([]byte(event)), nil)
		p.check(err)
	}
	put := p.begin(t, "put", "--scope", p.scope, "--from-command", p.file, "--", "sh", "-c", "echo begun >&2; read line; echo old")
	serverstest.Until(t, "the command has begun", func() bool { return strings.Contains(put.stderr(), "begun") })
	overtake("first")
	_, err := put.in.Write([]byte("\n"))
	p.check(err)
	put.end(10)

	held := p.toStore.Add(faultproxy.Rule{Method: http.MethodGet, Query: "prefix=out/", Fault: faultproxy.Fault{Kind: faultproxy.Hold}})
	rm := p.begin(t, "rm", "-r", "--scope", p.scope, p.scope)
	reached(t, held)
	overtake("second")
	held.Release()
	rm.end(10)
	if got := p.read("out/k"); got != "second" {
		t.Errorf("the key holds %q", got)
	}
}

// The hint for an unknown outcome repeats the write with its token, so it can't replace a newer write.
func TestUnknownOutcomeAmongWorkers(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	p, _ := withWorkersScope(t)
	failing := p.toStore.Add(faultproxy.Rule{
		Method: http.MethodPut, Key: "out/k", Times: faultproxy.Forever, Fault: faultproxy.Fault{Kind: faultproxy.Status, Status: http.StatusInternalServerError},
	})
	_, _, said := runIn(t, p.env, p.args("put", "")...)
	failing.Remove()
	again := strings.Fields(submatch(t, `hint: to repeat .* run: s3fence (.*--token .*--write-id .*)`, said))
	p.run(t, 0, "created .*: token 1 ", again...)
	p.run(t, 0, "replaced", p.args("put", "")...)
	p.run(t, 10, "stale token 1", again...)
}

// ownersOfWorkers returns the commands that would own the scope at url, which has the key k.
func ownersOfWorkers(t *testing.T, url string) [][]string {
	t.Helper()
	dir := folderOf(t, map[string][]byte{"a": {1}})
	return [][]string{
		{"run", "--scope", url, "--", "true"},
		{"run", "--scope", url, "--take-over", "--", "true"},
		{"serve", "--scope", url, "--listen", "127.0.0.1:0", "--credentials-file", filepath.Join(t.TempDir(), "credentials")},
		{"sync", "--scope", url, "--delete", dir, url},
		{"adopt", "--scope", url, url + "k"},
		{"claim", "--scope", url},
		{"lease", "break", "--yes", "--scope", url},
		{"put", "--scope", url, "--number", "7", "-", url + "k"},
	}
}

func TestOwnersAreRefusedAmongWorkers(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	p, table := withWorkersScope(t)
	p.do(0, "", "put", "")
	token := p.beginEvent("event").Token().String()
	p.changesNothing(table, func() {
		for _, args := range ownersOfWorkers(t, p.scope) {
			p.run(t, 14, "workers share its scope", args...)
			if args[0] != "lease" {
				args[slices.Index(args, "--scope")+1] = p.name()
				p.run(t, 14, "workers share its scope.*\n(.*\n)?.*hint: (use a prefix|to write in scope)", args...)
			}
		}
		for _, args := range [][]string{
			{"claim", p.url}, {"run", "--", "true"},
			{"serve", "--listen", "127.0.0.1:0", "--credentials-file", filepath.Join(t.TempDir(), "credentials")},
		} {
			p.run(t, 14, "workers share its scope", slices.Insert(args, 1, "--token", token)...)
		}
	})
}

func TestStatusOfWorkers(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	for name, tt := range map[string]struct {
		damage             func(p pointerUser, table string, early tableItems)
		status, audit, put string
		auditExit          int
	}{
		"lost fence": {
			func(p pointerUser, _ string, _ tableItems) { p.remove(p.fenceKey()) },
			": shared(?s:.*)problem .*fence", "fence-lost", "fence", 1,
		},
		"lost pointer": {
			func(p pointerUser, _ string, _ tableItems) { p.remove(p.pointerKey()) },
			": shared(?s:.*)problem .*no counter", "no-counter", "pointer", 0,
		},
		"lost counter": {
			func(p pointerUser, table string, _ tableItems) { p.dropTable(table); p.makeTable(table) },
			": shared(?s:.*)problem .*counter", "no-counter", "counter", 0,
		},
		"restored counter": {
			func(p pointerUser, table string, early tableItems) { p.restore(table, early) },
			": shared(?s:.*)problem .*rolled back", "above-counter", "rolled back", 1,
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p, table := withWorkersScope(t)
			p.run(t, 0, ": shared(?s:.*)nothing is wrong", "status", p.url)
			early := p.backUp(table)
			for range 3 {
				p.do(0, "", "put", "")
			}
			p.run(t, 0, `"kind":"shared","counter":\{"token":3,.*"floor":1,`, "status", "--json", p.url)
			p.run(t, 0, `"warnings":0,.*"worker_scopes":\["`+p.scope+`"\]`, "audit", "--json", p.scope)

			tt.damage(p, table, early)
			p.run(t, 1, tt.status+"(?s:.*)token reconcile --scope "+p.scope, "status", p.scope)
			p.run(t, tt.auditExit, tt.audit, "audit", p.scope)
			code, _, said := runIn(t, p.env, p.args("put", "")...)
			submatch(t, "("+tt.put+"(?s:.*)token reconcile --scope "+p.scope+")", said)
			if code == 0 {
				t.Error("put has succeeded")
			}
		})
	}
}

// The policies that init names allow every request of the workers, and the bucket's policy denies none.
func TestRolesOfWorkers(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	a := aTableAccount(t)
	url := a.url + "out/"
	of := " --scope " + url + " --issuer " + fences
	bucketPolicy := a.paste(t, "s3fence policy --role bucket --admin-arn arn:aws:iam::111122223333:role/admin"+of)
	admin := a.paste(t, "s3fence policy --role admin"+of)

	a.assume(t, admin)
	said := a.run(t, 0, "created", "init", "--workers", "--scope", url, "--issuer", fences)
	writer := a.paste(t, offered(t, said, 1)[0])
	a.assume(t, writer)

	// A proxy would be another endpoint, so the client itself applies the bucket's policy.
	enforcing, err := policytest.Parse([]byte(bucketPolicy))
	if err != nil {
		t.Fatal(err)
	}
	client := s3.New(serverstest.S3Client(a.front).Options(), func(o *s3.Options) {
		o.HTTPClient = checkedClient{o.HTTPClient, func(r *http.Request) {
			for _, asked := range policytest.Requests(r) {
				optional := asked.Action == "s3:DeleteObjectVersion" && strings.Contains(asked.Resource, "/.s3fence/staging/") // as for any writer
				if d, sid := policytest.Decide(asked, enforcing); d == policytest.Denied && !optional {
					t.Errorf("%s denies %s of %s", sid, asked.Action, asked.Resource)
				}
			}
		}}
	})
	w, err := s3fence.NewWorker(client, url, &s3fence.WorkerOptions{Issuer: a.table(t, "fences")})
	if err != nil {
		t.Fatal(err)
	}
	large := make([]byte, 9<<20)
	tagged := &s3fence.PutOptions{Tags: map[string]string{"a": "b"}}
	put := func(body []byte) func(context.Context, *s3fence.Job) (guard.Result, error) {
		return func(ctx context.Context, job *s3fence.Job) (guard.Result, error) {
			return job.Put(ctx, "out/k", s3fence.Bytes(body), tagged)
		}
	}
	for i, write := range []func(context.Context, *s3fence.Job) (guard.Result, error){
		put([]byte("a")), put([]byte("a")), put(large),
		func(ctx context.Context, job *s3fence.Job) (guard.Result, error) {
			return job.PutStream(ctx, "out/k", bytes.NewReader(large), nil)
		},
		func(ctx context.Context, job *s3fence.Job) (guard.Result, error) {
			return job.Delete(ctx, "out/k", nil)
		},
		func(ctx context.Context, job *s3fence.Job) (guard.Result, error) {
			return job.Update(ctx, "out/k", func(old []byte) ([]byte, error) { return append(old, 'u'), nil }, nil)
		},
		func(ctx context.Context, job *s3fence.Job) (guard.Result, error) {
			fresh, err := job.Fresh(ctx)
			if err != nil {
				return guard.Result{}, err
			}
			return fresh.Delete(ctx, "out/k", nil)
		},
	} {
		job, err := w.Begin(t.Context(), strings.Repeat("e", i+1))
		if err != nil {
			t.Fatal(err)
		}
		if res, err := write(t.Context(), job); err != nil || res.Outcome == "superseded" {
			t.Errorf("write %d: %q, %v", i, res.Outcome, err)
		}
	}
	dir := folderOf(t, map[string][]byte{"small": {1}, "large": large})
	for _, args := range [][]string{{"put", "-r", dir, url}, {"rm", url + "small"}, {"rm", "-r", url}} {
		lacks(t, a.run(t, 0, "", append(args, "--scope", url)...), "warning")
	}

	a.assume(t, admin)
	for _, args := range [][]string{{"status", url}, {"audit", url}, {"init", "--workers", "--scope", url}} {
		lacks(t, a.run(t, 0, "", args...), "warning:")
	}
	query := policytest.Request{
		Action: "dynamodb:Query", Resource: "arn:aws:dynamodb:us-east-1:000000000000:table/fences",
		Context: map[string][]string{"dynamodb:LeadingKeys": {submatch(t, `"scope":"([^"]+)"`, a.run(t, 0, "", "status", "--json", url))}},
	}
	if d, _ := policytest.Decide(query, a.role.Load()); d != policytest.Allowed {
		t.Error("the administrator may not query the key items")
	}

	// Neither Go nor Python can own the prefix.
	a.assume(t, writer)
	a.inPython(t, url, "workers share its scope")
	if err := a.own(t, url, &s3fence.Options{Issuer: a.table(t, "fences")}); !errors.Is(err, guard.ErrScopeMismatch) {
		t.Errorf("Own: %v", err)
	}
}

// A checkedClient shows each request to check before it sends it.
type checkedClient struct {
	s3.HTTPClient
	check func(*http.Request)
}

func (c checkedClient) Do(r *http.Request) (*http.Response, error) {
	c.check(r)
	return c.HTTPClient.Do(r)
}

// 0.17.0 knows no shared scopes with prefixes. It must change nothing in one, and still work beside it.
func TestOlderReleaseAmongWorkers(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	release := filepath.Join(installed.Release(t, "928cae8b"), "s3fence")
	p, table := withWorkersScope(t)
	p.do(0, "", "put", "")
	token := p.beginEvent("event").Token().String()
	run := func(args ...string) error {
		cmd := exec.CommandContext(t.Context(), release, args...)
		cmd.Env = environment(t, p.environ()...)
		cmd.Stdin = strings.NewReader("old")
		out, err := cmd.CombinedOutput()
		t.Logf("%q: %v\n%s", args, err, out)
		return err
	}
	issuer := "dynamodb://" + table
	for _, args := range append(ownersOfWorkers(t, p.scope), [][]string{
		{"cp", "--scope", p.scope, p.file, p.file + "2"},
		{"token", "issue", "--scope", p.scope},
		{"put", "--scope", p.scope, "-", p.file},
		{"put", "--scope", p.name(), "-", p.file},
		{"put", "--token", token, "-", p.file},
		{"put", "--token", token, "-", p.scope + "new"},
		{"claim", "--token", token, p.url},
		{"rm", "--scope", p.scope, p.file},
		{"rm", "-r", "--scope", p.scope, p.scope},
		{"put", "--scope", p.scope + "inner/", "-", p.scope + "inner/k"},
		{"init", "--scope", p.scope},
		{"init", "--scope", p.scope, "--issuer", issuer},
		{"init", "--scope", p.scope, "--numbered", "--number", "9", "--yes"},
		{"token", "reconcile", "--yes", "--scope", p.scope},
		{"token", "reconcile", "--yes", "--scope", p.scope, "--issuer", issuer},
		{"leave", "--yes", "--no-wait", p.scope},
		{"leave", "--yes", "--no-wait", "-r", p.url},
	}...) {
		p.changesNothing(table, func() {
			if err := run(args...); !errors.As(err, new(*exec.ExitError)) {
				t.Errorf("%q: %v", args, err)
			}
		})
	}
	for _, args := range [][]string{
		{"cat", p.file},
		{"put", "--scope", p.url + "job/", "-", p.url + "job/k"},
		{"put", "--scope", p.url + "in-table/", "--issuer", issuer, "-", p.url + "in-table/k"},
		{"init", "--scope", p.bucket, "--issuer", issuer, "--exclusive", p.url + "named/"},
	} {
		if err := run(args...); err != nil {
			t.Errorf("%q: %v", args, err)
		}
	}
	p.servesWorkers(table)
}
