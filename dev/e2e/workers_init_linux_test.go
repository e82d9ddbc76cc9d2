package e2e

import (
	"fmt"
	"net/http"
	"syscall"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/s3fence/s3fence/internal/testhelp/faultproxy"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/internal/testhelp/tier"
)

// creationSteps are the writes of init --workers. The floor is the second write of the fence.
var creationSteps = []string{"item", "pointer", "fence", "floor"}

func (p pointerUser) failCreation(step string, kind faultproxy.Kind) *faultproxy.Injection {
	if step == "floor" {
		return p.toStore.Add(faultproxy.Rule{Method: http.MethodPut, Key: p.fenceKey(), Nth: 2, Fault: faultproxy.Fault{Kind: kind}})
	}
	return p.failStep(step, kind)
}

// servesWorkers checks that the scope is a sound shared one, with its counter in table.
func (p pointerUser) servesWorkers(table string) {
	p.t.Helper()
	p.pointsTo(p.name(), table)
	p.do(0, "", "put", "")
	p.do(0, `"kind":"shared".*"floor":1,`, "status --json", "")
}

func TestInitWorkersAgain(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	p, table := withWorkersScope(t)
	p.servesWorkers(table)
	other := p.newTable()
	p.changesNothing(table, func() {
		p.do(0, "already exists", initWorkers, table)
		p.do(0, `"created_scope":false,"workers":true`, initWorkers+" --json", "")
		p.exporting("S3FENCE_ISSUER", "dynamodb://"+other).do(0, "already exists", initWorkers, "")
		p.do(2, "keeps its counter in", initWorkers, other)
		p.do(14, "repeat this with --workers", "init", "")
		p.do(14, "repeat this with --workers", "init --numbered", "")
	})
}

func TestInitWorkersRefuses(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	p, table := onSharedServers(t)
	job := p.in("job/")
	job.do(0, "", "put", "")

	job.refuses(14, "it is a job's scope", initWorkers, table, table)
	p.in("job/inner/").refuses(14, "hint: use a prefix that does not overlap", initWorkers, table, table)
	p.refuses(2, "bucket", initWorkers+" --issuer "+p.url+"counters", "", table)
	for flags, says := range map[string]string{"--numbered": "numbered", "--number 1": "numbered", "--quick": "--quick", "--exclusive " + p.scope: "exclusive"} {
		p.refuses(2, says, initWorkers+" "+flags, table, table)
	}

	policy := fmt.Sprintf(`{"Version": "2012-10-17", "Statement": [
		{"Effect": "Allow", "Principal": "*", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::%s/*"}]}`, p.bucket)
	_, err := serverstest.S3Client(p.minio).PutBucketPolicy(t.Context(), &s3.PutBucketPolicyInput{Bucket: &p.bucket, Policy: &policy})
	p.check(err)
	p.refuses(15, "lets everybody read", initWorkers, table, table)
}

func TestInitWorkersOverPlainObjects(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	p, table := onSharedServers(t)
	for _, key := range []string{"out/k", "out/gone", "out/old"} {
		p.write(key, "plain")
	}
	p.do(0, "will also replace and delete .* such as "+p.scope, initWorkers, table)
	p.do(0, "replaced", "put", "")
	p.run(t, 0, "deleted", "rm", "--scope", p.scope, p.scope+"gone")
	p.run(t, 0, "out/old.* older than shared scope", "audit", p.scope)
	p.write("out/new", "plain")
	p.run(t, 1, "out/new.* after shared scope .* was created", "audit", p.scope)
}

// One init --workers is paused before a step, while another command runs from start to end. The first to write the
// pointer decides the kind of scope.
func TestInitWorkersRaces(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	for i, step := range creationSteps {
		t.Run("another init before the "+step, func(t *testing.T) {
			t.Parallel()
			p, table := onSharedServers(t)
			held := p.failCreation(step, faultproxy.Hold)
			paused := p.begin(t, p.args(initWorkers, table)...)
			reached(t, held)
			p.do(0, "", initWorkers, table)
			held.Release()
			paused.end(0)
			p.servesWorkers(table)
		})
		t.Run("a job before the "+step, func(t *testing.T) {
			t.Parallel()
			p, table := onSharedServers(t)
			held := p.failCreation(step, faultproxy.Hold)
			paused := p.begin(t, p.args(initWorkers, table)...)
			reached(t, held)
			if jobWins := i < 2; jobWins {
				p.token()
				held.Release()
				paused.end(14)
				p.putWith(0, p.countsIn(""))
				return
			}
			p.do(map[string]int{"fence": 18, "floor": 14}[step], "workers", "claim", "")
			held.Release()
			paused.end(0)
			p.servesWorkers(table)
		})
		t.Run("an inner job before the "+step, func(t *testing.T) {
			t.Parallel()
			p, table := onSharedServers(t)
			inner := p.in("out/inner/")
			held := p.failCreation(step, faultproxy.Hold)
			paused := p.begin(t, p.args(initWorkers, table)...)
			reached(t, held)
			code, _, _ := runIn(t, p.env, inner.args("token issue", "")...)
			held.Release()
			if code != 0 {
				paused.end(0)
				p.servesWorkers(table)
				return
			}
			paused.end(14)
			if code, _, _ := runIn(t, p.env, p.args("put", "")...); code == 0 {
				t.Error("both scopes can write")
			}
			inner.do(0, "", "put", "")
		})
	}
	t.Run("a job is paused before its counter", func(t *testing.T) {
		t.Parallel()
		p, table := onSharedServers(t)
		held := p.failStep("pointer", faultproxy.Hold)
		paused := p.begin(t, p.args("token issue", "")...)
		reached(t, held)
		p.do(0, "created", initWorkers, table)
		held.Release()
		paused.end(14)
		p.servesWorkers(table)
	})
}

func TestInitWorkersInterrupted(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	for _, step := range creationSteps {
		t.Run("a lost response for the "+step, func(t *testing.T) {
			t.Parallel()
			p, table := onSharedServers(t)
			lost := p.failCreation(step, faultproxy.DropAnswer)
			p.do(0, "created", initWorkers, table)
			if n := len(p.items(table)); lost.Fired() != 1 || n != 1 {
				t.Errorf("%d lost responses, and %d items", lost.Fired(), n)
			}
			p.servesWorkers(table)
		})
		t.Run("a crash after the "+step, func(t *testing.T) {
			t.Parallel()
			p, table := onSharedServers(t)
			held := p.failCreation(step, faultproxy.HoldAnswer)
			crashing := p.begin(t, p.args(initWorkers, table)...)
			reached(t, held)
			crashing.send(syscall.SIGKILL)
			crashing.end(-1)
			held.Remove()
			if step == "pointer" || step == "fence" {
				finish := "not complete.* s3fence init --workers --scope " + p.scope + "\n"
				p.refuses(18, finish, "put", "", table)
				p.refuses(18, finish, "put --dryrun", "", table)
				p.do(1, finish, "status", "")
				p.run(t, 1, finish, "status", p.url)
			}
			p.do(0, "", initWorkers, table)
			p.servesWorkers(table)
		})
	}
}
