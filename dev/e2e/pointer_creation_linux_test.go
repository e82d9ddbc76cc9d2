package e2e

import (
	"maps"
	"net/http"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/faultproxy"
	"github.com/s3fence/s3fence/internal/testhelp/installed"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/internal/testhelp/tier"
)

// onSharedServers returns a user of the shared servers, and a new table.
func onSharedServers(t *testing.T) (p pointerUser, table string) {
	t.Helper()
	p = aPointerUser(t, serverstest.SharedMinIONoKMS(t), serverstest.SharedDynalite(t))
	return p, p.newTable()
}

// failStep applies a fault to the next write of the scope's "item", "pointer" or "fence". A counter in the bucket has
// the pointer's key.
func (p pointerUser) failStep(step string, kind faultproxy.Kind) *faultproxy.Injection {
	fault := faultproxy.Fault{Kind: kind}
	if step == "item" {
		return p.toDynamoDB.Add(faultproxy.Rule{Op: "UpdateItem", Fault: fault})
	}
	key := map[string]string{"pointer": p.pointerKey(), "fence": p.fenceKey()}[step]
	return p.toStore.Add(faultproxy.Rule{Method: http.MethodPut, Key: key, Fault: fault})
}

// One first use is paused before a step, while another runs from start to end. The one that writes the pointer's key
// first chooses where the counter is.
func TestPointerRaces(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	type use struct {
		command, issuer string // the issuer is a, b or "" for the bucket
		exit            int
	}
	for _, tt := range []struct {
		step          string
		paused, other use
		winner        string
	}{
		{"pointer", use{"put", "a", 2}, use{"put", "b", 0}, "b"},
		{"pointer", use{"put", "a", 0}, use{"put", "a", 0}, "a"},
		{"pointer", use{"put", "a", 0}, use{"put", "", 0}, ""},
		{"pointer", use{"put", "", 0}, use{"put", "a", 0}, "a"},
		{"pointer", use{"put", "", 0}, use{"init", "a", 0}, "a"},
		{"pointer", use{"put", "a", 0}, use{"init", "", 0}, ""},
		{"pointer", use{"init", "a", 2}, use{"put", "b", 0}, "b"},
		{"pointer", use{"init", "a", 0}, use{"put", "a", 0}, "a"},
		{"pointer", use{"init", "a", 2}, use{"put", "", 0}, ""},
		{"pointer", use{"init", "", 0}, use{"put", "a", 0}, "a"},
		{"fence", use{"put", "a", 0}, use{"put", "b", 2}, "a"},
		{"fence", use{"put", "a", 0}, use{"put", "", 0}, "a"},
		{"fence", use{"put", "a", 0}, use{"init", "", 0}, "a"},
		{"fence", use{"put", "", 0}, use{"put", "a", 0}, ""},
		{"fence", use{"put", "", 0}, use{"init", "a", 2}, ""},
		{"fence", use{"init", "a", 0}, use{"put", "", 0}, "a"},
	} {
		t.Run(strings.Join([]string{tt.step, tt.paused.command, tt.paused.issuer, tt.other.command, tt.other.issuer}, "-"), func(t *testing.T) {
			t.Parallel()
			p, a := onSharedServers(t)
			tables := map[string]string{"a": a, "b": p.newTable()}
			held := p.failStep(tt.step, faultproxy.Hold)
			paused := p.begin(t, p.args(tt.paused.command, tables[tt.paused.issuer])...)
			reached(t, held)
			p.do(tt.other.exit, "", tt.other.command, tables[tt.other.issuer])
			held.Release()
			paused.end(tt.paused.exit)
			p.putWith(0, p.countsIn(tables[tt.winner]))
		})
	}
}

// 0.16.0 knows no pointers. It must refuse them, and its counter must count if that comes first.
func TestPointerRacesWithRelease016(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	release := filepath.Join(installed.Release(t, "f1893f36"), "s3fence")
	for _, command := range []string{"put", "init"} {
		start := func(p pointerUser, command string) (wait func(exit int)) {
			cmd := exec.CommandContext(p.t.Context(), release, p.args(command, "")...)
			cmd.Env = environment(p.t, p.environ()...)
			var out strings.Builder
			cmd.Stdout = &out
			cmd.Stderr = &out
			p.check(cmd.Start())
			return func(exit int) {
				p.t.Helper()
				_ = cmd.Wait() // the exit code is checked
				if got := cmd.ProcessState.ExitCode(); got != exit || strings.Contains(out.String(), "has format 3") != (exit != 0) {
					p.t.Fatalf("the release's %s exits with %d, want %d:\n%s", command, got, exit, &out)
				}
			}
		}
		t.Run(command+" is paused", func(t *testing.T) {
			t.Parallel()
			p, table := onSharedServers(t)
			held := p.failStep("pointer", faultproxy.Hold)
			wait := start(p, command)
			reached(t, held)
			p.do(0, "", "put", table)
			held.Release()
			wait(18)
			start(p, reconcileScope)(18)
			p.putWith(0, p.countsIn(table))
		})
		for step, exit := range map[string]int{"pointer": 0, "fence": 18} {
			t.Run(command+" before the "+step, func(t *testing.T) {
				t.Parallel()
				p, table := onSharedServers(t)
				held := p.failStep(step, faultproxy.Hold)
				paused := p.begin(t, p.args("put", table)...)
				reached(t, held)
				start(p, command)(exit)
				held.Release()
				paused.end(0)
				if exit == 0 {
					table = ""
				}
				p.putWith(0, p.countsIn(table))
			})
		}
	}
}

func TestPointerCreationInterrupted(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	for _, step := range []string{"item", "pointer", "fence"} {
		for _, command := range []string{"put", "init"} {
			t.Run(command+" loses the response for the "+step, func(t *testing.T) {
				t.Parallel()
				p, table := onSharedServers(t)
				lost := p.failStep(step, faultproxy.DropAnswer)
				p.do(0, "", command, table)
				if n := len(p.items(table)); lost.Fired() != 1 || n != 1 {
					t.Errorf("%d lost responses, and %d items", lost.Fired(), n)
				}
				p.putWith(0, p.countsIn(table))
			})
			t.Run(command+" follows a crash after the "+step, func(t *testing.T) {
				t.Parallel()
				p, table := onSharedServers(t)
				for i, given := range []string{table, ""} {
					p := p.in([]string{"with/", "without.csv"}[i])
					held := p.failStep(step, faultproxy.HoldAnswer)
					crashing := p.begin(t, p.args([]string{"put", "init"}[i], table)...)
					reached(t, held)
					crashing.send(syscall.SIGKILL)
					crashing.end(-1)
					held.Remove()

					p.do(0, "", command, given)
					want := table
					if step == "item" { // an item without a pointer decides nothing
						want = given
					}
					p.putWith(0, p.countsIn(want))
				}
			})
		}
	}
}

func TestPointerCreationFails(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	p, table := onSharedServers(t)
	before := p.objects("")
	p.do(18, "does not exist", "put", serverstest.Name(t))
	for _, operation := range []string{"DescribeTable", "GetItem", "UpdateItem"} {
		denied := p.toDynamoDB.Add(faultproxy.Rule{
			Op: operation, Times: faultproxy.Forever, Fault: faultproxy.Fault{Kind: faultproxy.Status, Status: http.StatusForbidden},
		})
		p.do(1, "status 403", "put", table)
		p.do(1, "status 403", "init", table)
		denied.Remove()
	}
	if after := p.objects(""); !maps.Equal(before, after) {
		t.Errorf("the bucket has changed from %v to %v", before, after)
	}

	// Nor does a scope that exists use its bucket while its table fails.
	p.do(0, "", "init", table)
	before = p.objects(engine.OwnPrefix)
	p.dropTable(table)
	p.do(18, "does not exist", "put", "")
	p.do(18, "does not exist", "init", "")
	if after := p.objects(engine.OwnPrefix); !maps.Equal(before, after) {
		t.Errorf("the state has changed from %v to %v", before, after)
	}
}
