package e2e

import (
	"net/http"
	"os"
	"testing"

	"github.com/s3fence/s3fence/internal/testhelp/faultproxy"
	"github.com/s3fence/s3fence/internal/testhelp/tier"
)

// An interrupted command that has changed an object does not say that nothing was written.
func TestInterruptedAfterAChange(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	dir := folderOf(t, map[string][]byte{"a": {1}, "b": {1}})
	for name, tt := range map[string]struct {
		workers bool
		args    []string
	}{
		"rm -r":  {true, []string{"rm", "-r"}},
		"put -r": {false, []string{"put", "-r", dir}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p, table := onSharedServers(t)
			if tt.workers {
				p.do(0, "created", initWorkers, table)
			}
			p.run(t, 0, "created 2,", "put", "-r", "--scope", p.scope, dir, p.scope)
			held := p.toStore.Add(faultproxy.Rule{Method: http.MethodHead, Key: "out/b", Fault: faultproxy.Fault{Kind: faultproxy.Hold}})
			r := p.begin(t, append(tt.args, "--concurrency", "1", "--scope", p.scope, p.scope)...)
			reached(t, held)
			p.check(r.Process.Signal(os.Interrupt))
			r.says("s3fence: interrupted")
			held.Release()
			r.end(130)
			submatch(t, "(changes that were already made remain)", r.stderr())
			lacks(t, r.stderr(), "nothing was written")
		})
	}
}

// Neither does mv, once it has made its copy.
func TestMoveInterruptedAfterTheCopy(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	p, _ := onSharedServers(t)
	p.do(0, "", "put", "")
	copying := p.toStore.Add(faultproxy.Rule{Method: http.MethodPut, Key: "out/moved", Fault: faultproxy.Fault{Kind: faultproxy.Hold}})
	r := p.begin(t, "mv", "--scope", p.scope, p.file, p.scope+"moved")
	reached(t, copying)
	deleting := p.toStore.Add(faultproxy.Rule{Method: http.MethodHead, Key: "out/k", Fault: faultproxy.Fault{Kind: faultproxy.Hold}})
	copying.Release()
	reached(t, deleting)
	p.check(r.Process.Signal(os.Interrupt))
	r.says("the copy was made, but deleting")
	deleting.Release()
	r.end(130)
	lacks(t, r.stderr(), "nothing was written")
}
